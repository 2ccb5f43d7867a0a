//! The genesis file of a third-party client, in the format of go-ethereum.

use chain_plugin_sdk::{Blob, CallContext, Configured, Diagnostics, reference};
use quorum_formats::genesis::block::Block;
use quorum_service::facts::{ConsensusFacts, ProposerPolicy, known};
use quorum_service::fault::{at as fault_at, refuse, refuse_with};
use quorum_service::funded_account::{self, GENESIS_FILE};
use quorum_service::genesis_header::later_fields;
use quorum_service::genesis_settings::default_chain_id;
use quorum_service::member::MILLIS_PER_SECOND;
use quorum_service::{CHAIN, CLIENT, CONSENSUS, Nodes, gas_limit};
use serde_json::{Map, Value, json};

/// The balance of each funded account, in wei.
const BALANCE: &str = "1000000000000000000000000000";

/// Returns the genesis file that is already stored for the chain, if any. It comes from a client that the chain used before, or from
/// another party's client.
pub fn existing(at: &CallContext<'_>) -> Option<Vec<u8>> {
    at.host.kept(&reference(CLIENT, CHAIN, GENESIS_FILE))
}

/// Generates the genesis file, unless the chain has one.
pub fn configure(nodes: &Nodes, at: &CallContext<'_>) -> Result<Configured, Diagnostics> {
    let configured = |bytes, facts: Value, fingerprint| Configured {
        files: vec![Blob {
            name: GENESIS_FILE.to_owned(),
            bytes,
        }],
        facts: facts.to_string(),
        fingerprint,
        notes: Vec::new(),
    };
    if let Some(bytes) = existing(at) {
        return Ok(configured(bytes, json!({}), None));
    }
    if nodes.all().any(|node| node.foreign) {
        let message = "the other party's bundle has no genesis file";
        return Err(refuse_with(
            "genesis",
            "",
            message,
            "use the same client plugin as that party",
        ));
    }
    let genesis = generate(nodes, at)?;
    let text = format!("{genesis:#}\n");
    let block = Block::parse(&text).map_err(fault_at("genesis", ""))?;
    let hash = block.hash_with(later_fields(&genesis, &block)?).to_string();
    let facts = json!({"chainId": genesis.pointer("/config/chainId"), "genesis": genesis, "genesisHash": hash});
    Ok(configured(text.into_bytes(), facts, Some(hash)))
}

fn generate(nodes: &Nodes, at: &CallContext<'_>) -> Result<Value, Diagnostics> {
    let consensus: ConsensusFacts = at.fact(CHAIN, CONSENSUS)?;
    if consensus.qbft_from_block.is_some() {
        return Err(refuse(
            "genesis",
            "",
            "this client cannot switch to QBFT at a later block",
        ));
    }
    let alloc: Map<String, Value> = funded_account::addresses(at)?
        .iter()
        .map(|address| (address.to_string(), json!({"balance": BALANCE})))
        .collect();
    let mut genesis = json!({
        "alloc": alloc,
        "config": {
            "chainId": default_chain_id(&nodes.topology.chain),
            "homesteadBlock": 0, "eip150Block": 0, "eip155Block": 0, "eip158Block": 0,
            "byzantiumBlock": 0, "constantinopleBlock": 0, "petersburgBlock": 0, "istanbulBlock": 0,
        },
        "gasLimit": format!("{:#x}", gas_limit::DEFAULT),
        "nonce": "0x0",
        "timestamp": "0x0",
    });
    merge(&mut genesis, &json!(consensus.genesis));
    merge(
        &mut genesis,
        &json!({"config": consensus_config(&consensus)}),
    );
    let client = nodes
        .own()
        .find_map(|node| known::<Value>(at.host, &node.id, CLIENT));
    if let Some(overrides) = client
        .as_ref()
        .and_then(|facts| facts.get("genesisOverrides"))
    {
        merge(&mut genesis, overrides);
    }
    Ok(genesis)
}

/// Returns the consensus section for the `config` of the genesis file. If the stack does not know the protocol, the client plugin must add
/// the section itself.
fn consensus_config(consensus: &ConsensusFacts) -> Value {
    let seconds = |millis: u64| millis / MILLIS_PER_SECOND;
    let (period, epoch) = (seconds(consensus.block_period_ms), consensus.epoch_length);
    let bft = json!({
        "blockperiodseconds": period,
        "emptyblockperiodseconds": consensus.empty_block_period_ms.map(seconds),
        "epochlength": epoch,
        "policy": u8::from(consensus.proposer_policy == Some(ProposerPolicy::Sticky)),
        "requesttimeoutseconds": consensus.request_timeout_ms.map(seconds),
    });
    match consensus.kind.as_str() {
        "clique" => json!({"clique": {"period": period, "epoch": epoch}}),
        "istanbul" => json!({"ibft": bft}),
        kind @ ("qbft" | "ibft2") => json!({kind: bft}),
        _ => Value::Null,
    }
}

/// Merges `overrides` into `target` recursively. A null override leaves the value in `target` unchanged, so that a template can pass an
/// option that is not set.
fn merge(target: &mut Value, overrides: &Value) {
    match (target, overrides) {
        (Value::Object(target), Value::Object(overrides)) => {
            for (key, value) in overrides.iter().filter(|(_, value)| !value.is_null()) {
                merge(target.entry(key).or_insert_with(|| json!({})), value);
            }
        }
        (target, value) => target.clone_from(value),
    }
}
