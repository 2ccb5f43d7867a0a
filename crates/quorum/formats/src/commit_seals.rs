//! The validators that have sealed a block of QBFT or IBFT 2. Besu has no JSON-RPC method that lists them.

use k256::ecdsa::{RecoveryId, Signature, VerifyingKey};
use k256::elliptic_curve::sec1::ToSec1Point;
use serde_json::Value;

use crate::address::Address;
use crate::extra_data::bft::{Bft, Dialect};
use crate::keccak::keccak256;
use crate::quantity::Quantity;
use crate::rlp::Item;

/// The fields of a block header, in order. The boolean is true if the field is a number. Headers from earlier forks lack the last fields.
const FIELDS: [(&str, bool); 21] = [
    ("parentHash", false),
    ("sha3Uncles", false),
    ("miner", false),
    ("stateRoot", false),
    ("transactionsRoot", false),
    ("receiptsRoot", false),
    ("logsBloom", false),
    ("difficulty", true),
    ("number", true),
    ("gasLimit", true),
    ("gasUsed", true),
    ("timestamp", true),
    ("extraData", false),
    ("mixHash", false),
    ("nonce", false),
    ("baseFeePerGas", true),
    ("withdrawalsRoot", false),
    ("blobGasUsed", true),
    ("excessBlobGas", true),
    ("parentBeaconBlockRoot", false),
    ("requestsHash", false),
];

/// Returns the validators that a result of `eth_getBlockByNumber` lists in its header.
#[must_use]
pub fn validators(block: &Value) -> Option<Vec<Address>> {
    let extra_data = hex::decode(block.get("extraData")?.as_str()?.strip_prefix("0x")?).ok()?;
    Some(Bft::decode(&extra_data).ok()?.validators)
}

/// Recovers the signers from a result of `eth_getBlockByNumber`. Returns `None` for a block of another consensus.
#[must_use]
pub fn signers(block: &Value) -> Option<Vec<Address>> {
    let text = |key: &str| block.get(key)?.as_str();
    let bytes = |key: &str| hex::decode(text(key)?.strip_prefix("0x")?).ok();
    let extra_data = bytes("extraData")?;
    let Bft { dialect, seals, .. } = Bft::decode(&extra_data).ok()?;
    // Rebuild the header that the validators signed, which is the block header without its commit seals. In QBFT, an empty list takes the
    // place of the seals.
    let mut unsealed = Item::decode(&extra_data).ok()?.as_list().ok()?.to_vec();
    unsealed.pop();
    if dialect == Dialect::Qbft {
        unsealed.push(Item::List(Vec::new()));
    }
    let unsealed = Item::List(unsealed).encode();
    let header = FIELDS.into_iter().map_while(|(key, is_number)| match key {
        "extraData" => Some(Item::bytes(unsealed.clone())),
        _ if is_number => Some(Item::number(
            text(key)?.parse::<Quantity>().ok()?.as_bytes(),
        )),
        _ => bytes(key).map(Item::bytes),
    });
    let hash = keccak256(&Item::List(header.collect()).encode());
    Some(
        seals
            .iter()
            .filter_map(|seal| recover(&hash, seal))
            .collect(),
    )
}

fn recover(hash: &[u8], seal: &[u8]) -> Option<Address> {
    let (recovery, signature) = seal.split_last()?;
    let signature = Signature::from_slice(signature).ok()?;
    let key =
        VerifyingKey::recover_from_prehash(hash, &signature, RecoveryId::from_byte(*recovery)?)
            .ok()?;
    let point = k256::PublicKey::from(key).to_uncompressed_point();
    Some(Address::of_hashed(point.get(1..)?))
}

#[cfg(test)]
mod tests {
    use super::*;

    /// The blocks are from Besu 26.8.0: QBFT with Berlin, and IBFT 2 with Osaka.
    #[test]
    fn the_seals_of_real_blocks_belong_to_a_quorum_of_their_validators() {
        let blocks = include_str!("../../../../tests/fixtures/quorum/besu-blocks.json");
        for block in serde_json::from_str::<Vec<Value>>(blocks).unwrap() {
            let extra_data = hex::decode(&block["extraData"].as_str().unwrap()[2..]).unwrap();
            let validators = Bft::decode(&extra_data).unwrap().validators;
            let signers = signers(&block).unwrap();
            let sealed = validators
                .iter()
                .filter(|address| signers.contains(address));
            assert_eq!(
                sealed.count(),
                (2 * validators.len()).div_ceil(3),
                "{block}"
            );
        }
    }
}
