//! The extra data of a block header, in which each consensus protocol stores its validators.
//!
//! In a genesis block, only the extra data lists the initial validators. Istanbul and QBFT list the addresses of node keys. Clique lists
//! account addresses, and Raft has no list. This module never sorts the addresses. They stay in the order of the configuration, with the
//! local party's nodes first.

pub mod bft;
pub mod clique;
pub mod istanbul;

use thiserror::Error;

use crate::address::Address;
use crate::rlp::{Item, RlpError};

/// The length of the vanity, an arbitrary prefix that the consensus ignores.
pub const VANITY_LENGTH: usize = 32;

/// The length of a seal, which is a signature with its recovery ID.
pub const SEAL_LENGTH: usize = 65;

/// The extra data of a Raft genesis block: 32 zero bytes.
pub const RAFT: [u8; VANITY_LENGTH] = [0; VANITY_LENGTH];

/// An error from decoding extra data.
#[derive(Debug, Clone, PartialEq, Eq, Error)]
pub enum ExtraDataError {
    /// The data is too short to hold the vanity and the seal.
    #[error("extra data has {0} bytes, too few for its vanity and seal")]
    TooShort(usize),
    /// The data is not the RLP structure that the consensus expects.
    #[error("extra data is not valid RLP for {0}")]
    Rlp(&'static str, #[source] RlpError),
    /// The Clique signer list ends with an incomplete address.
    #[error("extra data has {0} bytes of signers, not a multiple of 20")]
    Signers(usize),
    /// The vanity is not hex, or is longer than 32 bytes.
    #[error("invalid vanity {0:?}: expected at most 32 bytes of hex")]
    Vanity(String),
}

/// Parses a hex vanity with an optional `0x`, and pads it with zeros on the right to 32 bytes.
///
/// Fails if the text is not hex or is longer than 32 bytes. Other tools silently truncate a long vanity.
pub fn vanity(text: &str) -> Result<[u8; VANITY_LENGTH], ExtraDataError> {
    let refused = || ExtraDataError::Vanity(text.to_owned());
    let given = hex::decode(text.strip_prefix("0x").unwrap_or(text)).map_err(|_| refused())?;
    let mut padded = [0; VANITY_LENGTH];
    let (start, _) = padded
        .split_at_mut_checked(given.len())
        .ok_or_else(refused)?;
    start.copy_from_slice(&given);
    Ok(padded)
}

fn address_list(addresses: &[Address]) -> Item {
    let items = addresses.iter().map(|a| Item::bytes(*a.as_bytes()));
    Item::List(items.collect())
}

fn read_addresses(item: &Item) -> Result<Vec<Address>, RlpError> {
    let items = item.as_list()?.iter();
    items
        .map(|item| item.as_array().map(Address::from_bytes))
        .collect()
}

fn byte_strings(strings: &[Vec<u8>]) -> Item {
    let items = strings.iter().map(|bytes| Item::bytes(bytes.as_slice()));
    Item::List(items.collect())
}

fn read_byte_strings(item: &Item) -> Result<Vec<Vec<u8>>, RlpError> {
    let items = item.as_list()?.iter();
    items
        .map(|item| item.as_bytes().map(<[u8]>::to_vec))
        .collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_vanity_is_filled_up_on_the_right() {
        assert_eq!(vanity("0x00"), Ok([0; 32]));
        assert_eq!(&vanity("0xabcd").unwrap()[..3], &[0xab, 0xcd, 0]);
        assert_eq!(vanity(""), Ok([0; 32]));
        assert!(vanity(&"00".repeat(33)).is_err());
        assert!(vanity("0xa").is_err());
    }
}
