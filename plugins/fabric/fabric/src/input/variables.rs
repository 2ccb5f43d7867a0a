//! The `env` of a chaincode: a map of values, or a list as in a Kubernetes container or in Docker Compose.

use std::collections::BTreeMap;
use std::fmt;

use fabric_service::extra::SecretKey;
use serde::de::value::MapAccessDeserializer;
use serde::de::{Error, MapAccess, SeqAccess, Visitor};
use serde::{Deserialize, Deserializer, Serialize, Serializer};
use serde_json::json;

/// The environment variables of a chaincode's servers.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Variables {
    /// Values by name.
    pub plain: BTreeMap<String, String>,
    /// The variables whose values come from Kubernetes Secrets. Maps each variable name to a Secret and a key in that Secret.
    pub secret: BTreeMap<String, SecretKey>,
}

impl Variables {
    /// Whether there is no variable.
    pub fn is_empty(&self) -> bool {
        self.plain.is_empty() && self.secret.is_empty()
    }
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Entry {
    name: String,
    value: Option<String>,
    value_from: Option<Source>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
struct Source {
    secret_key_ref: SecretKey,
}

impl Serialize for Variables {
    fn serialize<S: Serializer>(&self, to: S) -> Result<S::Ok, S::Error> {
        if self.secret.is_empty() {
            return self.plain.serialize(to);
        }
        let plain = self
            .plain
            .iter()
            .map(|(name, value)| json!({"name": name, "value": value}));
        let secret = self.secret.iter();
        to.collect_seq(plain.chain(
            secret.map(|(name, key)| json!({"name": name, "valueFrom": {"secretKeyRef": key}})),
        ))
    }
}

impl<'de> Deserialize<'de> for Variables {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        from.deserialize_any(Self::default())
    }
}

impl<'de> Visitor<'de> for Variables {
    type Value = Self;

    fn expecting(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(
            "a map of values, or a list of variables with `name` and `value` or `valueFrom`",
        )
    }

    fn visit_unit<E: Error>(self) -> Result<Self, E> {
        Ok(self)
    }

    fn visit_map<A: MapAccess<'de>>(self, map: A) -> Result<Self, A::Error> {
        let plain = BTreeMap::deserialize(MapAccessDeserializer::new(map))?;
        Ok(Self { plain, ..self })
    }

    fn visit_seq<A: SeqAccess<'de>>(mut self, mut list: A) -> Result<Self, A::Error> {
        while let Some(Entry {
            name,
            value,
            value_from,
        }) = list.next_element()?
        {
            // The YAML reader passes a whole `NAME=VALUE` entry as the name, so split it here.
            let (name, value) = match name.split_once('=').filter(|_| value.is_none()) {
                Some((name, value)) => (name.to_owned(), Some(value.to_owned())),
                None => (name, value),
            };
            if self.plain.contains_key(&name)
                || self.secret.contains_key(&name)
                || (value.is_some() && value_from.is_some())
            {
                return Err(A::Error::custom(format!(
                    "the variable `{name}` has two values"
                )));
            }
            if let Some(source) = value_from {
                self.secret.insert(name, source.secret_key_ref);
            } else {
                self.plain.insert(name, value.unwrap_or_default());
            }
        }
        Ok(self)
    }
}
