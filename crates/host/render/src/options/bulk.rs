//! Supports options that hold a large JSON file, such as a genesis file. The schema keyword `x-chain-bulk` lists the top-level JSON keys
//! that make the file large.
//!
//! A plugin receives the whole file only when it is called for the chain as a whole. When it is called for a node, it receives the file
//! without those keys. The cost of each node therefore does not depend on the size of the file.

use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{Deserializer, Value};

use super::file;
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

/// Returns a copy of a large JSON file without the keys that `x-chain-bulk` lists. The other entries keep their exact text, so no number
/// loses precision.
///
/// Returns `None` if the file is small or is not a JSON object. The plugin then receives the file unchanged.
pub(super) fn abridge(property: &Value, text: &str) -> Option<String> {
    let omitted = property.get(KEYWORD)?.as_array()?;
    if text.len() <= file::MAX_BYTES {
        return None;
    }
    let mut kept = Vec::new();
    let mut member = text.trim_start().strip_prefix('{')?;
    loop {
        let (key, rest) = next_value::<Value>(member)?;
        let (IgnoredAny, rest) = next_value(rest.trim_start().strip_prefix(':')?)?;
        if !omitted.contains(&key) {
            kept.push(member.get(..member.len() - rest.len())?);
        }
        match rest.trim_start().split_at_checked(1)? {
            (",", next) => member = next,
            ("}", _) => return Some(format!("{{{}\n}}\n", kept.join(","))),
            _ => return None,
        }
    }
}

/// Parses the JSON value at the start of `text`, and returns it with the remaining text.
pub(super) fn next_value<T: DeserializeOwned>(text: &str) -> Option<(T, &str)> {
    let mut values = Deserializer::from_str(text).into_iter();
    let value = values.next()?.ok()?;
    Some((value, text.get(values.byte_offset()..)?))
}
