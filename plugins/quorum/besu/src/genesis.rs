//! The genesis block: the consensus plugin gives some of its fields, and the file has Besu's own names for the rest.
//!
//! Block 0 has the header of the time before London whatever the fork, so that its hash is that of other clients, too. Later rules
//! begin with block 1.

use chain_plugin_sdk::{Blob, CallContext, Configured, Diagnostics};
use quorum_formats::address::Address;
use quorum_formats::genesis::block::Block;
use quorum_formats::version::Version;
use quorum_service::facts::{
    self, ClientChain, ClientVotes, ConsensusFacts, ProposerPolicy, VoteMethods,
};
use quorum_service::fault::{at as fault_at, refuse, refuse_with};
use quorum_service::{CHAIN, CONSENSUS, Nodes};
use serde::Serialize;
use serde_json::{Map, Value, json};

use crate::options::{CONTAINER, Fork, Options};
use crate::{existing_genesis, goquorum_genesis};

/// The file.
pub const FILE: &str = "genesis.json";

/// When block 0 was made, in seconds since 1970: the time that Besu's own examples have.
const TIMESTAMP: u64 = 0x58ee_40ba;

/// The first release that reads `emptyblockperiodseconds`; those before call it `xemptyblockperiodseconds`.
const FIRST_WITH_EMPTY_PERIOD: Version = Version::new(26, 5, 0);

/// What the plugin says about the chain.
#[derive(Serialize)]
struct ChainFacts {
    #[serde(flatten)]
    client: ClientChain,
    #[serde(flatten)]
    votes: ClientVotes,
}

/// The configuration of the chain: the genesis file and the facts.
pub fn configured(nodes: &Nodes, at: &CallContext<'_>) -> Result<Configured, Diagnostics> {
    let options = Options::of(at)?;
    let consensus: ConsensusFacts = at.fact(CHAIN, CONSENSUS)?;
    let (text, chain_id, hash) = match &options.genesis {
        Some(text) => {
            let text = if options.from_goquorum {
                goquorum_genesis::translate(text, &consensus)?
            } else {
                text.clone()
            };
            let (chain_id, hash) = existing_genesis::read(&text, nodes, &options, &consensus)?;
            (text, chain_id, hash)
        }
        None if options.from_goquorum => {
            return Err(refuse_with(
                "genesis",
                "/fromGoquorum",
                "migrating from GoQuorum requires the chain's genesis file",
                "add `--client-genesis FILE`; see docs/guides/migrate-qubernetes.md",
            ));
        }
        None => generate(nodes, at, &options, &consensus)?,
    };
    let methods = methods(&consensus.kind);
    let facts = ChainFacts {
        client: ClientChain {
            chain_id,
            network_id: options.network_id.unwrap_or(chain_id),
            genesis_hash: hash.clone(),
            privacy_enhancements: None,
            period_in_genesis: None,
            members_method: Some(methods.list.clone()),
        },
        votes: ClientVotes {
            votes: Some(methods),
        },
    };
    Ok(Configured {
        files: vec![Blob {
            name: FILE.to_owned(),
            bytes: text.into_bytes(),
        }],
        facts: facts::text(&facts),
        fingerprint: Some(hash),
        notes: Vec::new(),
    })
}

/// The namespace of the consensus in JSON-RPC.
pub fn namespace(kind: &str) -> &'static str {
    if kind == "ibft2" { "ibft" } else { "qbft" }
}

fn methods(kind: &str) -> VoteMethods {
    let method = |name: &str| format!("{}_{name}", namespace(kind));
    VoteMethods {
        list: method("getValidatorsByBlockNumber"),
        pending: method("getPendingVotes"),
        propose: method("proposeValidatorVote"),
        discard: method("discardValidatorVote"),
        activity: Some(method("getSignerMetrics")),
    }
}

/// Makes a new genesis file: its text, the chain id, and the hash of its block.
fn generate(
    nodes: &Nodes,
    at: &CallContext<'_>,
    options: &Options,
    consensus: &ConsensusFacts,
) -> Result<(String, u64, String), Diagnostics> {
    if nodes.all().any(|node| node.foreign) {
        return Err(refuse_with(
            "genesis",
            "/genesis",
            "the chain has nodes of another party but not their genesis file; a new genesis block would start a separate chain",
            "pass their genesis file with `--client-genesis FILE`, or ask that party for the output of: kubectl chain export -n NAMESPACE",
        ));
    }
    let chain_id = options.chain_id(&nodes.topology.chain);
    let version = Version::of_image(&at.image(CONTAINER)).ok();
    let mut config = json!({"chainId": chain_id, "berlinBlock": 0});
    if let Some(config) = config.as_object_mut() {
        config.insert(
            consensus.kind.clone(),
            Value::Object(bft(consensus, version.as_ref())?),
        );
        if options.fork == Fork::Shanghai {
            config.insert("londonBlock".to_owned(), json!(1));
            config.insert("shanghaiTime".to_owned(), json!(TIMESTAMP + 1));
            if options.min_gas_price == 0 {
                config.insert("zeroBaseFee".to_owned(), json!(true));
            }
        }
    }
    let balance = options.balance()?;
    let mut alloc = Map::new();
    for account in &options.accounts {
        let address = Address::checked(account).map_err(fault_at("account", "/accounts"))?;
        alloc.insert(address.to_string(), json!({"balance": balance.to_string()}));
    }
    let fields = &consensus.genesis;
    let genesis = json!({
        "config": config,
        "nonce": "0x0",
        "timestamp": format!("{TIMESTAMP:#x}"),
        "gasLimit": format!("{:#x}", options.gas_limit),
        "difficulty": fields.difficulty,
        "mixHash": fields.mix_hash,
        "coinbase": format!("0x{}", "0".repeat(40)),
        "alloc": alloc,
        "extraData": fields.extra_data,
    });
    let text = format!("{genesis:#}\n");
    let block = Block::parse(&text).map_err(fault_at("genesis", ""))?;
    Ok((text, chain_id, block.hash().to_string()))
}

/// The name under which a release reads the period of empty blocks; the newest when the release is not known.
pub fn empty_period_key(version: Option<&Version>) -> &'static str {
    if version.is_some_and(|version| *version < FIRST_WITH_EMPTY_PERIOD) {
        "xemptyblockperiodseconds"
    } else {
        "emptyblockperiodseconds"
    }
}

/// The settings of the consensus under Besu's names.
fn bft(
    facts: &ConsensusFacts,
    version: Option<&Version>,
) -> Result<Map<String, Value>, Diagnostics> {
    if facts.proposer_policy == Some(ProposerPolicy::Sticky) {
        return Err(refuse_with(
            "consensus",
            "",
            "Besu does not support `proposerPolicy: sticky`: its validators always propose in turn",
            "use `--consensus-proposer-policy round-robin`",
        ));
    }
    let seconds = |milliseconds: u64, what: &str| {
        if milliseconds > 0 && milliseconds.is_multiple_of(1000) {
            return Ok(json!(milliseconds / 1000));
        }
        let message = format!("{what} must be a whole number of seconds, found {milliseconds} ms");
        Err(refuse("consensus", "", message))
    };
    let mut config = Map::new();
    let period = seconds(facts.block_period_ms, "the block period")?;
    config.insert("blockperiodseconds".to_owned(), period);
    if let Some(blocks) = facts.epoch_length {
        config.insert("epochlength".to_owned(), json!(blocks));
    }
    if let Some(timeout) = facts.request_timeout_ms {
        let timeout = seconds(timeout, "the request timeout")?;
        config.insert("requesttimeoutseconds".to_owned(), timeout);
    }
    if let Some(period) = facts.empty_block_period_ms {
        let period = seconds(period, "the empty block period")?;
        // The file outlives the release that it is made for, and those after 26.8 read the newer name alone.
        for key in [empty_period_key(version), empty_period_key(None)] {
            config.insert(key.to_owned(), period.clone());
        }
    }
    Ok(config)
}
