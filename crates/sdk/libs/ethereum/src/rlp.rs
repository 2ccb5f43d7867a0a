//! Recursive length prefix (RLP), the encoding of headers, states and extra data.
//!
//! An item is a byte string or a list of items. `alloy-rlp` reads and writes the encoding; this module adds a tree of items
//! and a nesting limit. Decoding is as strict as in the clients: it accepts only the canonical form, without trailing bytes.

use alloy_rlp::Header;
use thiserror::Error;

/// The maximum nesting depth of lists. Real data nests at most four levels deep.
const MAX_DEPTH: u8 = 16;

/// An error from decoding RLP.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Error)]
pub enum RlpError {
    /// The data ends in the middle of an item.
    #[error("RLP data is truncated")]
    Truncated,
    /// Extra bytes follow the item.
    #[error("RLP data has {0} trailing bytes")]
    Trailing(usize),
    /// A length, or a single byte, is not in its shortest form.
    #[error("RLP data is not in canonical form")]
    NotCanonical,
    /// Lists are nested more than 16 levels deep.
    #[error("RLP data is nested too deeply")]
    TooDeep,
    /// The item has an unexpected type (list or string) or length.
    #[error("RLP data is not a {0}")]
    Shape(&'static str),
}

/// A string of bytes, or a list.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum Item {
    /// A string of bytes. Numbers are big-endian without leading zeros.
    Bytes(Vec<u8>),
    /// A list of items.
    List(Vec<Item>),
}

impl Item {
    /// Creates a byte string.
    pub fn bytes(bytes: impl Into<Vec<u8>>) -> Self {
        Self::Bytes(bytes.into())
    }

    /// Creates a number from big-endian bytes. Leading zeros are removed, so 0 becomes the empty string.
    #[must_use]
    pub fn number(big_endian: &[u8]) -> Self {
        let zeros = big_endian.iter().take_while(|byte| **byte == 0).count();
        Self::Bytes(big_endian.iter().skip(zeros).copied().collect())
    }

    /// Encodes the item as RLP.
    #[must_use]
    pub fn encode(&self) -> Vec<u8> {
        match self {
            Self::Bytes(bytes) => alloy_rlp::encode(bytes.as_slice()),
            Self::List(items) => {
                let payload: Vec<u8> = items.iter().flat_map(Self::encode).collect();
                let header = Header {
                    list: true,
                    payload_length: payload.len(),
                };
                let mut encoded = Vec::new();
                header.encode(&mut encoded);
                encoded.extend(payload);
                encoded
            }
        }
    }

    /// Decodes one item that spans all of `data`.
    ///
    /// Fails if the data is truncated, has trailing bytes, is not canonical, or nests too deeply.
    pub fn decode(data: &[u8]) -> Result<Self, RlpError> {
        let (item, rest) = Self::read(data, 0)?;
        if rest.is_empty() {
            Ok(item)
        } else {
            Err(RlpError::Trailing(rest.len()))
        }
    }

    fn read(mut data: &[u8], depth: u8) -> Result<(Self, &[u8]), RlpError> {
        if depth > MAX_DEPTH {
            return Err(RlpError::TooDeep);
        }
        let header = Header::decode(&mut data).map_err(|error| match error {
            alloy_rlp::Error::LeadingZero
            | alloy_rlp::Error::NonCanonicalSingleByte
            | alloy_rlp::Error::NonCanonicalSize => RlpError::NotCanonical,
            _ => RlpError::Truncated,
        })?;
        let (mut payload, rest) = data
            .split_at_checked(header.payload_length)
            .ok_or(RlpError::Truncated)?;
        if !header.list {
            return Ok((Self::bytes(payload), rest));
        }
        let mut items = Vec::new();
        while !payload.is_empty() {
            let (item, after) = Self::read(payload, depth.saturating_add(1))?;
            items.push(item);
            payload = after;
        }
        Ok((Self::List(items), rest))
    }

    /// Returns the bytes of a string. Fails if the item is a list.
    pub fn as_bytes(&self) -> Result<&[u8], RlpError> {
        match self {
            Self::Bytes(bytes) => Ok(bytes),
            Self::List(_) => Err(RlpError::Shape("string")),
        }
    }

    /// Returns the bytes of a string of length `N`. Fails if the item is a list or has another length.
    pub fn as_array<const N: usize>(&self) -> Result<[u8; N], RlpError> {
        <[u8; N]>::try_from(self.as_bytes()?)
            .map_err(|_| RlpError::Shape("string of the expected length"))
    }

    /// Returns the items of a list. Fails if the item is a string.
    pub fn as_list(&self) -> Result<&[Self], RlpError> {
        match self {
            Self::List(items) => Ok(items),
            Self::Bytes(_) => Err(RlpError::Shape("list")),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn text(text: &str) -> Item {
        Item::bytes(text.as_bytes())
    }

    #[test]
    fn published_examples() {
        let lorem = "Lorem ipsum dolor sit amet, consectetur adipisicing elit";
        let empty = || Item::List(vec![]);
        let set = Item::List(vec![
            empty(),
            Item::List(vec![empty()]),
            Item::List(vec![empty(), Item::List(vec![empty()])]),
        ]);
        for (item, encoded) in [
            (text("dog"), "83646f67".to_owned()),
            (
                Item::List(vec![text("cat"), text("dog")]),
                "c88363617483646f67".to_owned(),
            ),
            (text(""), "80".to_owned()),
            (empty(), "c0".to_owned()),
            (Item::number(&[0, 0]), "80".to_owned()),
            (Item::bytes([0]), "00".to_owned()),
            (Item::number(&[15]), "0f".to_owned()),
            (Item::number(&[4, 0]), "820400".to_owned()),
            (set, "c7c0c1c0c3c0c1c0".to_owned()),
            (text(lorem), format!("b838{}", hex::encode(lorem))),
        ] {
            assert_eq!(hex::encode(item.encode()), encoded);
            assert_eq!(Item::decode(&hex::decode(encoded).unwrap()), Ok(item));
        }
        let long = Item::bytes(vec![7; 70_000]);
        assert!(hex::encode(long.encode()).starts_with("ba011170"));
        assert_eq!(Item::decode(&long.encode()), Ok(long));
    }

    #[test]
    fn what_the_client_refuses_is_refused() {
        for (data, error) in [
            ("", RlpError::Truncated),
            ("83646f", RlpError::Truncated),
            ("8100", RlpError::NotCanonical),
            ("b80180", RlpError::NotCanonical),
            ("b90001", RlpError::NotCanonical),
            ("c0c0", RlpError::Trailing(1)),
            ("ffffffffffffffffff", RlpError::Truncated),
            ("c180c0", RlpError::Trailing(1)),
        ] {
            assert_eq!(
                Item::decode(&hex::decode(data).unwrap()),
                Err(error),
                "{data}"
            );
        }
        let mut deep = Item::List(vec![]);
        for _ in 0..20 {
            deep = Item::List(vec![deep]);
        }
        assert_eq!(Item::decode(&deep.encode()), Err(RlpError::TooDeep));
    }
}
