//! The fields that London and later forks add to the header of block 0, which change its hash. Mirrors Besu's `GenesisState`.

use chain_plugin_sdk::Diagnostics;
use quorum_formats::genesis::besu::{self, setting};
use quorum_formats::genesis::block::Block;
use quorum_formats::quantity::Quantity;
use quorum_formats::rlp::Item;
use serde_json::Value;

use crate::fault::{at as fault_at, refuse};

const PATH: &str = "/genesis";

/// The Ethereum forks that activate at a timestamp, oldest first. If the genesis file omits a fork, that fork activates at the same time as
/// the next one.
const FORKS: [&str; 5] = [
    "shanghaiTime",
    "cancunTime",
    "pragueTime",
    "osakaTime",
    "amsterdamTime",
];

/// The default base fee of block 0: 1 gwei (EIP-1559).
const BASE_FEE: u64 = 1_000_000_000;

/// The root of an empty withdrawal list, which is the empty trie root (EIP-4895).
const NO_WITHDRAWALS: &str = "0x56e81f171bcc55a6ff8345e692c0f86e5b48e01b996cadc001622fb5e363b421";

/// The hash of an empty request list, which is the SHA-256 of empty input (EIP-7685).
const NO_REQUESTS: &str = "0xe3b0c44298fc1c149afbf4c8996fb92427ae41e4649b934ca495991b7852b855";

/// Returns the header fields of block 0 that come after the nonce, such as the base fee. The forks in the genesis file determine which
/// fields exist.
pub fn later_fields(file: &Value, block: &Block) -> Result<Vec<Item>, Diagnostics> {
    let fork = |name: &str| setting(setting(file, "config")?, name)?.as_u64();
    let holds = |name: &str| {
        let mut later_forks = FORKS.into_iter().skip_while(|candidate| *candidate != name);
        later_forks
            .find_map(fork)
            .is_some_and(|time| time <= block.timestamp)
    };
    if holds("amsterdamTime") {
        let message = "cannot compute the genesis hash: amsterdamTime is active at block 0";
        return Err(refuse("genesis", PATH, message));
    }
    let usual = (fork("londonBlock") == Some(0)).then_some(BASE_FEE);
    // Besu ends the header at the first field that is absent.
    let fee =
        besu::string_field(file, "baseFeePerGas", besu::long).map_err(fault_at("genesis", PATH))?;
    let Some(fee) = fee.or(usual) else {
        return Ok(Vec::new());
    };
    let mut fields = vec![Item::number(&fee.to_be_bytes())];
    if holds("shanghaiTime") {
        fields.push(Item::bytes(*quantity(NO_WITHDRAWALS)?.as_bytes()));
    }
    if holds("cancunTime") {
        for key in ["blobGasUsed", "excessBlobGas"] {
            let gas = besu::field(file, key, besu::hex_long).map_err(fault_at("genesis", PATH))?;
            fields.push(Item::number(&gas.unwrap_or_default().to_be_bytes()));
        }
        let root = besu::field(file, "parentBeaconBlockRoot", besu::padded::<32>);
        fields.push(Item::bytes(
            root.map_err(fault_at("genesis", PATH))?.unwrap_or_default(),
        ));
    }
    if holds("pragueTime") {
        fields.push(Item::bytes(*quantity(NO_REQUESTS)?.as_bytes()));
    }
    Ok(fields)
}

fn quantity(text: &str) -> Result<Quantity, Diagnostics> {
    text.parse().map_err(fault_at("genesis", PATH))
}
