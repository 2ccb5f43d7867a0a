//! Supports options that hold a large JSON file, such as a genesis file. The schema keyword `x-chain-bulk` lists the top-level JSON keys
//! that make the file large.
//!
//! A plugin receives the whole file only when it is called for the chain as a whole. When it is called for a node, it receives the file
//! without those keys. The cost of each node therefore does not depend on the size of the file.

use serde_json::Value;

use super::file;
use chain_model::state::large_files;
use chain_runtime::keywords::is_secret;

const KEYWORD: &str = "x-chain-bulk";

/// The maximum size of a file for an option with `x-chain-bulk`. A file of this size still fits into the chain's stored public data after
/// base64 encoding.
pub(super) const MAX_BYTES: usize = 32 << 20;

/// Returns the maximum file size, in bytes, that an option accepts.
pub(super) fn size_limit(property: &Value) -> usize {
    if property.get(KEYWORD).is_some() && !is_secret(property) {
        MAX_BYTES
    } else {
        file::MAX_BYTES
    }
}

/// Returns a copy of a large JSON file without the keys that `x-chain-bulk` lists.
///
/// Returns `None` if the file is small or is not a JSON object. The plugin then receives the file unchanged.
pub(super) fn abridge(property: &Value, text: &str) -> Option<String> {
    let omitted = property.get(KEYWORD)?.as_array()?;
    large_files::abridge(text, |key, _| omitted.contains(key))
}
