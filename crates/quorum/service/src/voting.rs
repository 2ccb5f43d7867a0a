//! Shared code for the voting operations: the client's methods, each node's voting address, and the stored validator list.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::quorum::Wait;
use chain_plugin_sdk::{Act, Diagnostics, Host};
use quorum_formats::address::Address;
use quorum_formats::enode::Enode;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::facts::{ClientFacts, ClientVotes, Identity, VoteMethods, known};
use crate::fault::refuse_with;
use crate::operation::step;
use crate::quorum::hook;
use crate::{CHAIN, CLIENT, Nodes, timeout};
use chain_plugin_sdk::descriptor::Changes;

impl VoteMethods {
    /// Returns the names of the voting methods in a JSON-RPC namespace. Uses GoQuorum's method names for `istanbul` and `clique`, and
    /// Besu's method names for any other namespace.
    pub fn in_namespace(namespace: &str) -> Self {
        let names = match namespace {
            "istanbul" => [
                "getValidators",
                "status",
                "candidates",
                "propose",
                "discard",
            ],
            "clique" => ["getSigners", "status", "proposals", "propose", "discard"],
            _ => [
                "getValidatorsByBlockNumber",
                "getSignerMetrics",
                "getPendingVotes",
                "proposeValidatorVote",
                "discardValidatorVote",
            ],
        };
        let [list, activity, pending, propose, discard] =
            names.map(|name| format!("{namespace}_{name}"));
        Self {
            list,
            activity: Some(activity),
            pending,
            propose,
            discard,
        }
    }
}

/// Returns the JSON-RPC namespace of the consensus methods, such as `qbft`. The client plugin publishes it as `rpcNamespace`.
pub(crate) fn namespace(host: &dyn Host) -> Option<String> {
    let facts: Value = known(host, CHAIN, CLIENT)?;
    Some(facts.get("rpcNamespace")?.as_str()?.to_owned())
}

/// Returns the voting methods from the client's facts, with GoQuorum's methods as the default. Returns `None` if the consensus has no
/// voting.
pub(crate) fn methods(host: &dyn Host, identity: Identity) -> Option<VoteMethods> {
    let default = match identity {
        Identity::Node => "istanbul",
        Identity::Account => "clique",
        Identity::Number => return None,
    };
    let named = known::<ClientVotes>(host, CHAIN, CLIENT).and_then(|client| client.votes);
    Some(named.unwrap_or_else(|| {
        VoteMethods::in_namespace(namespace(host).as_deref().unwrap_or(default))
    }))
}

/// Returns a client's descriptor entries for the voting operations and for the `quorum` hook, which lists the validators.
pub fn operations() -> Vec<Operation> {
    let vote = |name: &str, summary: &str| {
        Operation {
        name: name.to_owned(),
        summary: summary.to_owned(),
        args: json!({
            "type": "object", "additionalProperties": false, "required": ["validator"], "x-chain-undo": true,
            "properties": {
                "validator": {
                    "type": "string", "description": "node name, or the address or enode URL of another party's validator",
                },
                "timeout": timeout::schema(),
                "allowQuorumLoss": {
                    "type": "boolean", "default": false,
                    "description": "proceed even if the chain loses quorum and halts",
                },
            },
        }),
        ..Operation::default() }.changing(Changes::Network)
    };
    vec![
        vote(
            "add-validator",
            "vote to add a validator, and wait for the result",
        ),
        vote(
            "remove-validator",
            "vote to remove a validator, and wait for the result",
        ),
        hook("validators", "list the validators and the quorum size"),
    ]
}

/// Returns the address that a node votes with.
pub fn voting_address(host: &dyn Host, node: &str, identity: Identity) -> Option<Address> {
    let facts: ClientFacts = known(host, node, CLIENT)?;
    let text = match identity {
        Identity::Account => facts.account_address?,
        _ => facts.node_address,
    };
    text.parse().ok()
}

/// Resolves the argument `validator` to an address. The argument may be a node name, an address, an enode URL or a node's public key.
pub(crate) fn parse_validator(
    text: &str,
    nodes: &Nodes,
    host: &dyn Host,
    identity: Identity,
) -> Result<Address, Diagnostics> {
    let refuse = |message: String| {
        let known: Vec<&str> = nodes.all().map(|node| node.name.as_str()).collect();
        let hint = format!("use an address or one of these nodes: {}", known.join(", "));
        refuse_with("validator", "/validator", message, hint)
    };
    let named = nodes.all().find(|node| node.name == text);
    if let Some(address) = named.and_then(|node| voting_address(host, &node.id, identity)) {
        return Ok(address);
    }
    // Only the key matters, so the rest of a URL may be incomplete.
    let key = text.trim().split('@').next().unwrap_or_default();
    match Enode::parse_lenient(key) {
        Ok(_) if identity == Identity::Account => Err(refuse(
            "this consensus identifies a validator by its account, which an enode URL does not contain".to_owned(),
        )),
        Ok(enode) => Ok(enode.id.address()),
        Err(error) if key.starts_with("enode:") => Err(refuse(error.to_string())),
        Err(_) => Address::checked(text).map_err(|error| refuse(error.to_string())),
    }
}

/// The stored state of the chain.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct StoredChain {
    /// The addresses of the validators. An operation stores this list each time it observes that a vote has passed.
    pub validators: Vec<String>,
    /// The old node IDs that key rotations have replaced. Stored only if the client has no list of permitted nodes.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub banned_nodes: BTreeSet<String>,
    /// The node IDs of removed parties.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub former_nodes: BTreeSet<String>,
    /// The votes that still need other parties to vote. The map key is the lowercase address of the validator to add or remove.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub(crate) open_votes: BTreeMap<String, OpenVote>,
    /// Where the new keys of a copy continue the ledger.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub handover: Option<Handover>,
}

/// The point at which a copy's validators replace those of the original.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
#[serde(default, rename_all = "camelCase")]
pub struct Handover {
    /// The number of the last copied block.
    pub block: u64,
    /// The hash of that block.
    pub hash: String,
    /// The timestamp of that block, in seconds since 1970.
    pub time: u64,
    /// The time of the handover, in seconds since 1970.
    pub now: u64,
    /// The time until which blocks pay a reward to the first of `accounts`, in seconds since 1970.
    pub reward_until: u64,
    /// The addresses of the copy's first validators.
    pub validators: Vec<String>,
    /// The addresses of the test account and the funded accounts.
    pub accounts: Vec<String>,
}

/// A vote that this party cannot decide alone.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub(crate) struct OpenVote {
    /// Whether the address is to become a validator.
    pub join: bool,
    pub waits: Vec<Wait>,
}

impl StoredChain {
    /// Reads the state.
    pub fn read(host: &dyn Host) -> Self {
        host.state(CHAIN)
            .and_then(|text| serde_json::from_str(&text).ok())
            .unwrap_or_default()
    }

    /// Replaces the state.
    pub async fn store(&self, runner: &StepRunner) -> Result<(), Diagnostics> {
        let store = step(CHAIN, "", 0, Act::Remember(json!(self).to_string()));
        runner.act(store).await.answer.map(drop).map_err(|failure| {
            let message = format!("cannot store the state of the chain: {}", failure.message);
            refuse_with("remember", "", message, "run the same command again")
        })
    }
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::TestHost;

    use super::*;

    #[test]
    fn a_validator_may_be_named_by_its_node_key() {
        let (nodes, host) = (Nodes::new(crate::fixture::topology(1, 0)), TestHost::new());
        let parse = |text: &str, identity| parse_validator(text, &nodes, &host, identity);
        let id = crate::fixture::key(5).id();
        let url = format!("enode://{id}@192.0.2.1:30303?discport=0");
        for text in [
            &url,
            &format!("enode://0x{id}@a"),
            &format!("0x{id}"),
            &id.address().to_string(),
        ] {
            assert_eq!(parse(text, Identity::Node).unwrap(), id.address(), "{text}");
        }
        let error = |text: &str, identity| parse(text, identity).unwrap_err().remove(0).message;
        assert!(error(&url, Identity::Account).contains("by its account"));
        assert!(error("enode://12@a:1", Identity::Node).contains("not a node ID"));
        assert!(error("nod0", Identity::Node).contains("invalid address"));
    }

    #[test]
    fn a_client_names_its_methods_and_goquorum_need_not() {
        let host = TestHost::new();
        let usual = methods(&host, Identity::Node).unwrap();
        assert_eq!(usual.propose, "istanbul_propose");
        assert_eq!(usual.activity.as_deref(), Some("istanbul_status"));
        assert_eq!(
            methods(&host, Identity::Account).unwrap().list,
            "clique_getSigners"
        );
        assert_eq!(methods(&host, Identity::Number), None);
        let besu = TestHost::new().fact(CHAIN, CLIENT, &json!({"rpcNamespace": "qbft"}));
        assert_eq!(
            methods(&besu, Identity::Node).unwrap().propose,
            "qbft_proposeValidatorVote"
        );
        let votes = json!({"list": "a", "pending": "b", "propose": "c", "discard": "d"});
        let host = host.fact(CHAIN, CLIENT, &json!({"chainId": 1, "votes": votes}));
        let named = methods(&host, Identity::Node).unwrap();
        assert_eq!((named.discard.as_str(), named.activity), ("d", None));
        assert_eq!(methods(&host, Identity::Number), None);
    }
}
