//! How the files of Sigstore write bytes, numbers and times: as JSON does for messages of protocol buffers, see
//! <https://protobuf.dev/programming-guides/json/>.

use jiff::Timestamp;
use serde::Deserialize;
use serde_json::Value;

use crate::plugin::signature::decode;

/// Bytes, in base64.
#[derive(Debug, Clone, Default, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub(super) struct Bytes(pub Vec<u8>);

/// A number of 64 bits, as a text or a number.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(try_from = "Value")]
pub(super) struct Number(pub i64);

/// A point in time.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Deserialize)]
#[serde(try_from = "String")]
pub(super) struct Time(pub Timestamp);

impl TryFrom<String> for Bytes {
    type Error = &'static str;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        decode(&text).map(Self).ok_or("invalid base64")
    }
}

impl TryFrom<Value> for Number {
    type Error = String;

    fn try_from(value: Value) -> Result<Self, Self::Error> {
        let number = match &value {
            Value::String(text) => text.parse().ok(),
            value => value.as_i64(),
        };
        number
            .map(Self)
            .ok_or_else(|| format!("{value} is not an integer"))
    }
}

impl TryFrom<String> for Time {
    type Error = String;

    fn try_from(text: String) -> Result<Self, Self::Error> {
        text.parse().map(Self).map_err(|_| {
            format!("invalid time `{text}`: expected a time such as 2026-08-01T12:00:00Z")
        })
    }
}

#[cfg(test)]
mod tests {
    use serde::de::DeserializeOwned;
    use serde_json::json;

    use super::*;

    fn read<T: DeserializeOwned>(value: Value) -> Result<T, String> {
        serde_json::from_value(value).map_err(|fault| fault.to_string())
    }

    #[test]
    fn values_are_read_as_they_are_written() {
        assert_eq!(read(json!("AQI=")), Ok(Bytes(vec![1, 2])));
        assert_eq!(read(json!("12")), Ok(Number(12)));
        assert_eq!(read(json!(12)), Ok(Number(12)));
        let time = read::<Time>(json!("2021-01-12T11:53:27.000Z")).unwrap();
        assert_eq!(time.0.to_string(), "2021-01-12T11:53:27Z");
    }

    #[test]
    fn other_values_are_named() {
        for (fault, said) in [
            (read::<Bytes>(json!("?")).unwrap_err(), "base64"),
            (read::<Number>(json!("x")).unwrap_err(), "not an integer"),
            (
                read::<Number>(json!(1.5)).unwrap_err(),
                "1.5 is not an integer",
            ),
            (read::<Time>(json!("today")).unwrap_err(), "`today`"),
        ] {
            assert!(fault.contains(said), "{fault}");
        }
    }
}
