//! Large JSON files as options. `x-chain-bulk` lists the top-level keys that make such a file large.
//!
//! Only calls about the chain get these keys, so the cost of a call about a node does not depend on the size of the file.

use serde::de::{DeserializeOwned, IgnoredAny};
use serde_json::{Deserializer, Value};

use super::{file, is_secret};

const KEYWORD: &str = "x-chain-bulk";

/// Maximum size of such a file. In base64, it still fits into the chain's public data.
pub(super) const MAX_BYTES: usize = 32 << 20;

/// Returns the maximum size of the file of an option.
pub(super) fn size_limit(property: &Value) -> usize {
    if property.get(KEYWORD).is_some() && !is_secret(property) {
        MAX_BYTES
    } else {
        file::MAX_BYTES
    }
}

/// Returns a large file without its bulk keys. The other keys keep their exact text, so no number loses precision.
///
/// Returns `None` for a small file, and for a file that is not a JSON object. The plugin gets such a file unchanged.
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
