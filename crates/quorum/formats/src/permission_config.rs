//! `permission-config.json`, which lists the permissioning contracts and their administrators.
//!
//! The client exits at startup if a value is missing. The client and its documentation spell one key differently. This module reads
//! both spellings and writes the client's.

use serde_json::{Map, Value};
use thiserror::Error;

use crate::address::Address;

/// The two spellings of one JSON key. The client uses the first, and the client's documentation uses the second.
const UPGRADABLE: (&str, &str) = ("upgrdableAddress", "upgradableAddress");

/// Why the client would refuse the file.
#[derive(Debug, Error)]
pub enum PermissionConfigError {
    /// The file is not a JSON object.
    #[error("the permission file is not a JSON object")]
    Json(#[source] serde_json::Error),
    /// A value is missing or invalid.
    #[error("the permission file has no valid {key}: expected {expected}")]
    Value {
        /// The key whose value is missing or invalid.
        key: &'static str,
        /// A description of the expected value.
        expected: &'static str,
    },
}

/// A validated `permission-config.json`.
#[derive(Debug, Clone, PartialEq)]
pub struct PermissionConfig(Map<String, Value>);

impl PermissionConfig {
    /// Parses and validates the file. Fails if the client would refuse to start with it.
    pub fn parse(text: &str) -> Result<Self, PermissionConfigError> {
        let mut file: Map<String, Value> =
            serde_json::from_str(text).map_err(PermissionConfigError::Json)?;
        let (read, documented) = UPGRADABLE;
        if !file.contains_key(read)
            && let Some(address) = file.remove(documented)
        {
            file.insert(read.to_owned(), address);
        }
        let is_address = |value: &Value| {
            let address = value.as_str().and_then(|text| text.parse::<Address>().ok());
            address.is_some_and(|address| address != Address::default())
        };
        let model = |value: &Value| {
            value
                .as_str()
                .is_some_and(|text| matches!(text.to_lowercase().as_str(), "v1" | "v2"))
        };
        let accounts = |value: &Value| {
            value
                .as_array()
                .is_some_and(|all| !all.is_empty() && all.iter().all(is_address))
        };
        let depth = |value: &Value| value.as_u64().is_some_and(|depth| depth > 0);
        let checks: [(&'static str, &'static str, &dyn Fn(&Value) -> bool); 6] = [
            ("permissionModel", "v1 or v2", &model),
            (read, "an address", &is_address),
            ("interfaceAddress", "an address", &is_address),
            ("accounts", "a list of addresses", &accounts),
            ("subOrgDepth", "a positive integer", &depth),
            ("subOrgBreadth", "a positive integer", &depth),
        ];
        for (key, expected, fits) in checks {
            if !file.get(key).is_some_and(fits) {
                return Err(PermissionConfigError::Value { key, expected });
            }
        }
        Ok(Self(file))
    }

    /// Renders the file as JSON with a trailing newline.
    #[must_use]
    pub fn render(&self) -> String {
        format!("{:#}\n", Value::Object(self.0.clone()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn file() -> Value {
        let address = |byte: u8| Address::from_bytes([byte; 20]).to_string();
        json!({
            "permissionModel": "v2", "upgradableAddress": address(1), "interfaceAddress": address(2),
            "nwAdminOrg": "ADMINORG", "accounts": [address(3)], "subOrgBreadth": 3, "subOrgDepth": 4,
        })
    }

    #[test]
    fn the_key_of_the_documents_becomes_that_of_the_client() {
        let read = PermissionConfig::parse(&file().to_string()).unwrap();
        let written: Value = serde_json::from_str(&read.render()).unwrap();
        assert_eq!(written["upgrdableAddress"], file()["upgradableAddress"]);
        assert!(written.get("upgradableAddress").is_none());
        assert_eq!(written["nwAdminOrg"], "ADMINORG");
        assert_eq!(PermissionConfig::parse(&read.render()).unwrap(), read);
    }

    #[test]
    fn what_the_client_would_end_at_is_refused() {
        for (key, value) in [
            ("permissionModel", json!("v3")),
            ("interfaceAddress", json!(Address::default().to_string())),
            ("accounts", json!([])),
            ("subOrgDepth", json!(0)),
        ] {
            let mut file = file();
            file[key] = value;
            let error = PermissionConfig::parse(&file.to_string()).unwrap_err();
            assert!(error.to_string().contains(key), "{error}");
        }
        assert!(PermissionConfig::parse("[]").is_err());
    }
}
