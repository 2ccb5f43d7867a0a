//! Separates large files, such as a genesis file, from the records that contain them, so that all records share one copy of each file.
//!
//! A record keeps an abridged copy in place of each JSON file. That copy is enough to stop and start nodes.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde::de::{DeserializeOwned, IgnoredAny};
use serde::{Deserialize, Serialize};
use serde_json::{Deserializer, Value};

use super::store::digest_of;

/// The size in bytes above which a file counts as large.
pub const LARGE: usize = 1 << 20;

/// The size in bytes above which a record's abridged copy omits a top-level entry of a JSON file.
const LARGE_ENTRY: usize = LARGE / 4;

/// The files that a record lacks, by the JSON pointer of their place in the record.
pub type Omitted = BTreeMap<String, OmittedFile>;

/// A file that is stored apart from its record.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct OmittedFile {
    /// The SHA-256 digest of the file.
    pub digest: String,
    /// Whether the record holds the file in Base64.
    is_base64: bool,
    /// Whether the record has an abridged copy. Otherwise, it has an empty string.
    pub is_abridged: bool,
}

impl OmittedFile {
    /// Returns the text that the record has for this content. Returns `None` if the record needs UTF-8 and `content` is not UTF-8.
    pub fn text(&self, content: &[u8]) -> Option<String> {
        if self.is_base64 {
            Some(BASE64.encode(content))
        } else {
            str::from_utf8(content).ok().map(str::to_owned)
        }
    }
}

/// The stored form of a record with large files. No reader can mistake it for a complete record, because it has other keys.
#[derive(Debug, Serialize, Deserialize)]
pub struct Separated {
    /// The files that `record` lacks.
    pub omitted: Omitted,
    /// The record.
    pub record: Value,
}

impl Separated {
    /// The start of this type's JSON.
    pub const PREFIX: &'static [u8] = b"{\"omitted\":";

    /// Takes the large files out of the record, and returns them by digest.
    pub fn take_files(&mut self) -> BTreeMap<String, Vec<u8>> {
        let mut files = BTreeMap::new();
        let mut pending = vec![(String::new(), &mut self.record)];
        while let Some((pointer, value)) = pending.pop() {
            let child =
                |key: &str| format!("{pointer}/{}", key.replace('~', "~0").replace('/', "~1"));
            match value {
                Value::Object(entries) => {
                    pending.extend(entries.iter_mut().map(|(key, value)| (child(key), value)));
                }
                Value::Array(items) => {
                    let items = items.iter_mut().enumerate();
                    pending.extend(items.map(|(index, item)| (child(&index.to_string()), item)));
                }
                Value::String(text) if text.len() > LARGE => {
                    let (file, content) = take_file(text);
                    files.insert(file.digest.clone(), content);
                    self.omitted.insert(pointer, file);
                }
                _ => {}
            }
        }
        files
    }
}

/// Replaces a file with its abridged copy. Decodes Base64, so that a spec's file and a plugin's unchanged copy have the same digest.
fn take_file(text: &mut String) -> (OmittedFile, Vec<u8>) {
    let decoded = BASE64.decode(&*text).ok();
    let is_base64 = decoded.is_some();
    let content = decoded.unwrap_or_else(|| std::mem::take(text).into_bytes());
    let abridged = str::from_utf8(&content)
        .ok()
        .and_then(|json| abridge(json, |_, size| size > LARGE_ENTRY))
        .filter(|abridged| abridged.len() <= LARGE / 2);
    let file = OmittedFile {
        digest: digest_of(&content),
        is_base64,
        is_abridged: abridged.is_some(),
    };
    *text = abridged
        .and_then(|abridged| file.text(abridged.as_bytes()))
        .unwrap_or_default();
    (file, content)
}

/// Returns a copy of a large JSON object without the entries that `omits` selects by key and size. The other entries keep their exact
/// text, so no number loses precision. Returns `None` if the file is small or is not a JSON object.
pub fn abridge(text: &str, omits: impl Fn(&Value, usize) -> bool) -> Option<String> {
    if text.len() <= LARGE {
        return None;
    }
    let mut kept = Vec::new();
    let mut member = text.trim_start().strip_prefix('{')?;
    loop {
        let (key, rest) = next_value::<Value>(member)?;
        let (IgnoredAny, rest) = next_value(rest.trim_start().strip_prefix(':')?)?;
        let size = member.len() - rest.len();
        if !omits(&key, size) {
            kept.push(member.get(..size)?);
        }
        match rest.trim_start().split_at_checked(1)? {
            (",", next) => member = next,
            ("}", _) => return Some(format!("{{{}\n}}\n", kept.join(","))),
            _ => return None,
        }
    }
}

/// Parses the JSON value at the start of `text`, and returns it with the remaining text.
pub fn next_value<T: DeserializeOwned>(text: &str) -> Option<(T, &str)> {
    let mut values = Deserializer::from_str(text).into_iter();
    let value = values.next()?.ok()?;
    Some((value, text.get(values.byte_offset()..)?))
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_file_and_its_base64_copy_are_taken_once_and_fit_back() {
        let file = format!(r#"{{"id": 1e400, "rows": "{}"}}"#, "x".repeat(LARGE));
        let other = "not JSON ".repeat(LARGE / 8);
        let record =
            json!({"a/b": [file], "copy": BASE64.encode(&file), "other": other, "small": "{}"});
        let mut separated = Separated {
            omitted: Omitted::new(),
            record: record.clone(),
        };
        let files = separated.take_files();
        assert_eq!(files.len(), 2);
        let abridged = "{\"id\": 1e400\n}\n";
        assert_eq!(
            separated.record,
            json!({"a/b": [abridged], "copy": BASE64.encode(abridged), "other": "", "small": "{}"})
        );
        assert!(!separated.omitted["/other"].is_abridged);
        assert!(
            serde_json::to_vec(&separated)
                .unwrap()
                .starts_with(Separated::PREFIX)
        );
        for (pointer, file) in &separated.omitted {
            *separated.record.pointer_mut(pointer).unwrap() =
                file.text(&files[&file.digest]).into();
        }
        assert!(separated.record == record, "the records differ");
    }
}
