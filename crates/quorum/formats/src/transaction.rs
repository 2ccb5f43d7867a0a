//! Signed transactions: legacy transactions with replay protection (EIP-155), which both clients accept on every fork.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use k256::ecdsa::SigningKey;
use plugin_ethereum::keccak::keccak256;

use crate::address::Address;
use crate::key_pair::{InvalidPrivateKey, KeyPair};
use crate::rlp::Item;

/// The gas that a transfer to an account without code uses.
pub const TRANSFER_GAS: u64 = 21_000;

/// A transfer without data. Amounts are in wei.
#[derive(Debug, Clone, Copy)]
pub struct Transfer {
    /// The chain on which the signature is valid.
    pub chain_id: u64,
    /// The number of earlier transactions of the sender.
    pub nonce: u64,
    /// The price of one unit of gas.
    pub gas_price: u128,
    /// The recipient.
    pub to: Address,
    /// The amount.
    pub value: u128,
}

impl Transfer {
    /// Signs the transfer with a deterministic signature (RFC 6979). Fails if the key is invalid.
    pub fn sign(&self, sender: &KeyPair) -> Result<Signed, InvalidPrivateKey> {
        let number = |number: u128| Item::number(&number.to_be_bytes());
        let encode = |v: u128, r: &[u8], s: &[u8]| {
            let fields = vec![
                number(self.nonce.into()),
                number(self.gas_price),
                number(TRANSFER_GAS.into()),
                Item::bytes(*self.to.as_bytes()),
                number(self.value),
                Item::bytes([]),
                number(v),
                Item::number(r),
                Item::number(s),
            ];
            Item::List(fields).encode()
        };
        let chain_id = u128::from(self.chain_id);
        let key = SigningKey::from_slice(sender.private()).map_err(|_| InvalidPrivateKey)?;
        let (signature, recovery) =
            key.sign_prehash_recoverable(&keccak256(&encode(chain_id, &[], &[])));
        let (r, s) = signature.split_bytes();
        Ok(Signed(encode(
            35 + 2 * chain_id + u128::from(recovery.is_y_odd()),
            &r,
            &s,
        )))
    }
}

/// A signed transaction of any type.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Signed(Vec<u8>);

impl Signed {
    /// Reads `0x` and at least one byte in hex.
    #[must_use]
    pub fn from_hex(text: &str) -> Option<Self> {
        let bytes = hex::decode(text.strip_prefix("0x")?).ok()?;
        (!bytes.is_empty()).then_some(Self(bytes))
    }

    /// The parameter of `eth_sendRawTransaction`.
    #[must_use]
    pub fn to_hex(&self) -> String {
        format!("0x{}", hex::encode(&self.0))
    }

    /// The hash that identifies the transaction.
    #[must_use]
    pub fn hash(&self) -> String {
        format!("0x{}", hex::encode(keccak256(&self.0)))
    }

    /// The transaction's text in Besu's `txpool.dump`.
    #[must_use]
    pub fn dump_entry(&self) -> String {
        STANDARD.encode(self.rlp_item())
    }

    /// The transaction's bytes in GoQuorum's `transactions.rlp`, in hex.
    #[must_use]
    pub fn journal_entry(&self) -> String {
        hex::encode(self.rlp_item())
    }

    /// Encodes the transaction as one RLP item: a list for a legacy transaction, or a string for a typed transaction (EIP-2718).
    fn rlp_item(&self) -> Vec<u8> {
        match self.0.first() {
            Some(..0x80) => Item::bytes(self.0.clone()).encode(),
            _ => self.0.clone(),
        }
    }
}

/// Derives the private key of an account for test transactions from the secret bytes in `seed`. The derived key must be kept secret too,
/// but does not reveal those bytes. Fails with a probability of 2^-128.
pub fn test_key(seed: &[u8]) -> Result<KeyPair, InvalidPrivateKey> {
    KeyPair::from_private(&keccak256(&[b"kubectl chain test", seed].concat()))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_example_of_eip_155_has_the_published_bytes() {
        let transfer = Transfer {
            chain_id: 1,
            nonce: 9,
            gas_price: 20_000_000_000,
            to: format!("0x{}", "35".repeat(20)).parse().unwrap(),
            value: 10_u128.pow(18),
        };
        let signed = transfer.sign(&KeyPair::from_private(&[0x46; 32]).unwrap());
        assert_eq!(
            signed.unwrap().to_hex(),
            "0xf86c098504a817c800825208943535353535353535353535353535353535353535880de0b6b3a76400008025a028ef61340bd939bc2195fe\
             537567866003e1a15d3c71ff63e1590620aa636276a067cbe9d8997f761aecb703304b3800ccf555c9f3dc64214b297fb1966a3b6d83"
        );
    }

    #[test]
    fn saved_pools_wrap_only_typed_transactions() {
        let [legacy, typed] = ["0xc101", "0x02c0"].map(|text| Signed::from_hex(text).unwrap());
        assert_eq!(legacy.journal_entry(), "c101");
        assert_eq!(typed.journal_entry(), "8202c0");
        assert_eq!(typed.dump_entry(), "ggLA");
    }
}
