//! Parses the top level of a genesis file, and keeps the entries in file order. The order matters because Ethereum clients use the last
//! entry if an account is listed twice.

use std::fmt;

use serde::de::{Deserialize, DeserializeSeed, Deserializer, IgnoredAny, MapAccess, Visitor};
use serde_json::{Map, Value};

use super::BlockError;

/// The entries of a JSON object.
pub type Entries = Vec<(String, Value)>;

/// A genesis file whose values are not interpreted yet.
#[derive(Debug, Default)]
pub struct File {
    /// All entries except `alloc`.
    pub fields: Entries,
    /// The file's `alloc` objects, which list the initial accounts. Each pair holds the JSON key with its original spelling, and the
    /// accounts under that key.
    pub allocs: Vec<(String, Entries)>,
}

impl File {
    /// Reads the JSON object at the start of `json`. Like the clients, it ignores the text after the object.
    ///
    /// Fails if the text does not start with an object, or if `alloc` is not an object.
    pub fn parse(json: &str) -> Result<Self, BlockError> {
        Reader { has_accounts: true }.read(json)
    }

    /// Parses the file as a JSON object, but skips `alloc`. The skipped accounts use no memory.
    ///
    /// Fails if the text does not start with an object.
    pub fn fields(json: &str) -> Result<Value, BlockError> {
        let reader = Reader {
            has_accounts: false,
        };
        Ok(Value::Object(reader.read(json)?.merged_fields()))
    }

    /// Returns the fields as a JSON map. If two field names differ only in case, only the later field is kept.
    #[must_use]
    pub fn merged_fields(&self) -> Map<String, Value> {
        let by_lowercase = self
            .fields
            .iter()
            .map(|entry| (entry.0.to_ascii_lowercase(), entry));
        let last: std::collections::BTreeMap<_, _> = by_lowercase.collect();
        last.into_values().cloned().collect()
    }
}

struct Reader {
    has_accounts: bool,
}

impl Reader {
    fn read(self, json: &str) -> Result<File, BlockError> {
        let mut deserializer = serde_json::Deserializer::from_str(json);
        self.deserialize(&mut deserializer)
            .map_err(BlockError::Json)
    }
}

impl<'de> DeserializeSeed<'de> for Reader {
    type Value = File;

    fn deserialize<D: Deserializer<'de>>(self, deserializer: D) -> Result<File, D::Error> {
        deserializer.deserialize_map(self)
    }
}

impl<'de> Visitor<'de> for Reader {
    type Value = File;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object")
    }

    fn visit_map<A: MapAccess<'de>>(self, mut map: A) -> Result<File, A::Error> {
        let mut file = File::default();
        while let Some(key) = map.next_key::<String>()? {
            if !key.eq_ignore_ascii_case("alloc") {
                file.fields.push((key, map.next_value()?));
            } else if !self.has_accounts {
                map.next_value::<IgnoredAny>()?;
            } else if let Some(Accounts(accounts)) = map.next_value()? {
                file.allocs.push((key, accounts));
            }
        }
        Ok(file)
    }
}

struct Accounts(Entries);

impl<'de> Deserialize<'de> for Accounts {
    fn deserialize<D: Deserializer<'de>>(deserializer: D) -> Result<Self, D::Error> {
        deserializer.deserialize_map(Self(Vec::new()))
    }
}

impl<'de> Visitor<'de> for Accounts {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("an object of accounts")
    }

    fn visit_map<A: MapAccess<'de>>(mut self, mut map: A) -> Result<Self, A::Error> {
        while let Some(entry) = map.next_entry()? {
            self.0.push(entry);
        }
        Ok(self)
    }
}
