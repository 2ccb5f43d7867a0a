//! The facts by which roles know of each other, and their JSON schemas.
//!
//! They hold general terms: a block period, a vote, a public key. How these become flags or files is up to the plugin of the
//! client, so that another client works with the same consensus.

use std::collections::BTreeMap;

use chain_plugin_sdk::quorum::Rule;
use chain_plugin_sdk::schema::{JsonSchema, schemars};
use chain_plugin_sdk::{CallContext, Diagnostics, Host, Provisioned};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

use crate::{CHAIN, CONSENSUS, PRIVACY};

/// What the client says about a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ClientFacts {
    /// Public key by which peers know it: 128 hex digits.
    pub node_id: String,
    /// Address of the node key: its name as a validator.
    pub node_address: String,
    /// Address of its account: funded in the genesis block, and its name as a signer. Absent for another party's node whose
    /// address was read from a file of another tool.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account_address: Option<String>,
    /// The URL at which the other nodes of the chain reach it.
    pub enode: String,
}

/// What the client says about the chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ClientChain {
    /// The number that transactions are signed for.
    pub chain_id: u64,
    /// The number by which peers know the network.
    pub network_id: u64,
    /// Hash of block 0: `0x` and 64 hex digits.
    pub genesis_hash: String,
    /// Whether the genesis block has privacy enhancements; then a client starts only with a privacy manager that has them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub privacy_enhancements: Option<bool>,
    /// Whether an existing genesis file contains the block period. Absent for a file that was made for the client's version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub period_in_genesis: Option<bool>,
    /// The method of its JSON-RPC that lists the members of the consensus: addresses, or objects with a `nodeId`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub members_method: Option<String>,
}

/// The methods of a client's JSON-RPC with which members of the consensus are voted on.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct VoteMethods {
    /// Takes a block, and lists the addresses of the members.
    pub list: String,
    /// The votes that the node has not cast yet: a map from address to whether it is to become a member.
    pub pending: String,
    /// Takes an address, and whether it is to become a member.
    pub propose: String,
    /// Takes the address whose pending vote is dropped.
    pub discard: String,
    /// How many of the last blocks each member made. Only older releases call it, which other parties may still run.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub activity: Option<String>,
}

/// What the client may say about the chain beside [`ClientChain`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClientVotes {
    /// How members are voted on. Absent: by the methods of GoQuorum.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub votes: Option<VoteMethods>,
}

/// What the client may say about a node beside [`ClientFacts`]: what it works with.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClientSupport {
    /// The kinds of consensus that it knows. Absent: it says so itself when it meets another.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub consensus: Option<Vec<String>>,
    /// The other roles of the stack that it works with, but for the consensus. Absent: all.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub roles: Option<Vec<String>>,
}

/// With which of a node's two identities it takes part in the consensus.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Identity {
    /// With its node key.
    Node,
    /// With its account.
    Account,
    /// With neither: members are known by a number, such as a Raft ID.
    Number,
}

/// Who proposes the next block.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ProposerPolicy {
    /// Each in turn.
    RoundRobin,
    /// The same one until it fails.
    Sticky,
}

/// The fields of the genesis block that belong to the consensus.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct GenesisFields {
    /// `0x` and hex digits.
    pub difficulty: String,
    /// `0x` and 64 hex digits.
    pub mix_hash: String,
    /// `0x` and hex digits.
    pub extra_data: String,
}

/// What the consensus says about the chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ConsensusFacts {
    /// Which one: `istanbul`, `qbft`, `raft`, `clique`, ...
    pub kind: String,
    /// Milliseconds between two blocks; 0 for one only when there are transactions.
    pub block_period_ms: u64,
    /// Milliseconds between two blocks of which the second is empty.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub empty_block_period_ms: Option<u64>,
    /// Milliseconds until a round without a block is given up.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request_timeout_ms: Option<u64>,
    /// Blocks after which pending votes are dropped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epoch_length: Option<u64>,
    /// Who proposes the next block.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proposer_policy: Option<ProposerPolicy>,
    /// With which of its identities a member takes part.
    pub identity: Identity,
    /// The addresses of the first members, in the order of the extra data; none where members are known by a number.
    pub members: Vec<String>,
    /// The first block under QBFT, where the chain changes to it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub qbft_from_block: Option<u64>,
    /// The founders' numbers by the public keys of their nodes, where members are known by a number.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub numbers: BTreeMap<String, u16>,
    /// Its fields of the genesis block.
    pub genesis: GenesisFields,
    /// How many members must run, if `kind` does not imply it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quorum: Option<Rule>,
}

impl ConsensusFacts {
    /// Returns how many members must run. A protocol that is unknown and declares no rule gets the strictest rule.
    pub fn rule(&self) -> Rule {
        self.quorum.unwrap_or(match self.kind.as_str() {
            "istanbul" | "qbft" | "ibft2" => Rule::TwoThirds,
            "clique" | "raft" => Rule::Majority,
            _ => Rule::MoreThanTwoThirds,
        })
    }

    /// Applies the [rule](Self::rule) to a number of members.
    pub fn needed(&self, members: usize) -> usize {
        usize::try_from(self.rule().of(members as u128)).unwrap_or(usize::MAX)
    }
}

/// What the consensus says about a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ConsensusNode {
    /// Which consensus the node is set to; it must be that of the chain.
    pub kind: String,
    /// Whether the genesis block, or the first list of members, names it.
    pub founder: bool,
    /// The number that the members gave to a node that was added later, where members are known by a number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member_number: Option<u16>,
}

/// What the privacy manager says about the chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PrivacyChain {
    /// Whether all of them support party protection and private state validation.
    pub privacy_enhancements: bool,
}

/// What the privacy manager says about a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PrivacyNode {
    /// The key by which private payloads are addressed to the node: 32 bytes in base64.
    pub public_key: String,
    /// The name of its socket on the volume that the stack declares for it; empty for one that has none. A client that speaks to
    /// it by the socket alone cannot use it then.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub socket: String,
}

/// The result of a provision call that has facts and no new items to keep.
pub fn provisioned<T: Serialize>(facts: &T) -> Provisioned {
    Provisioned {
        keep: Vec::new(),
        facts: text(facts),
        notes: Vec::new(),
    }
}

/// Facts as JSON with sorted keys.
pub fn text<T: Serialize>(facts: &T) -> String {
    // Through a value, whose maps are sorted.
    serde_json::to_value(facts).unwrap_or_default().to_string()
}

/// The facts of a role about a subject; nothing when no plugin fills the role, or it gave none.
pub fn optional<T: DeserializeOwned>(
    at: &CallContext<'_>,
    subject: &str,
    role: &str,
) -> Result<Option<T>, Diagnostics> {
    if at.host.facts(subject, role).is_empty() {
        return Ok(None);
    }
    at.fact(subject, role).map(Some)
}

/// The facts of a role about a subject, as an operation sees them; nothing when there are none, or they do not fit.
pub fn known<T: DeserializeOwned>(host: &dyn Host, subject: &str, role: &str) -> Option<T> {
    let (_, text) = host.facts(subject, role).into_iter().next()?;
    serde_json::from_str(&text).ok()
}

fn words(description: &str) -> Value {
    json!({
        "type": "array", "items": {"type": "string", "pattern": "^[a-z][a-z0-9]*$"},
        "description": description,
    })
}

fn string(pattern: &str, description: &str) -> Value {
    json!({"type": "string", "pattern": pattern, "description": description})
}

fn address(description: &str) -> Value {
    string("^0x[0-9a-fA-F]{40}$", description)
}

fn hex(digits: &str, description: &str) -> Value {
    string(&format!("^0x[0-9a-f]{digits}$"), description)
}

fn boolean(description: &str) -> Value {
    json!({"type": "boolean", "description": description})
}

/// A whole number from `least` on.
fn number(least: u8, description: &str) -> Value {
    json!({"type": "integer", "minimum": least, "description": description})
}

/// JSON schema of a role's facts about a kind of subject; null when it has none. Further properties are allowed.
pub fn schema(role: &str, kind: &str) -> Value {
    let (properties, required) = match (role, kind) {
        (crate::CLIENT, "node") => (
            json!({
                "nodeId": string("^[0-9a-f]{128}$", "public key that identifies the node to its peers: 128 hex digits"),
                "nodeAddress": address("address of the node key, which identifies the node as a validator"),
                "accountAddress": address("address of the node's account, which is funded in the genesis block and signs Clique blocks"),
                "enode": string("^enode://[0-9a-f]{128}@.+$", "URL that other nodes use to connect to the node"),
                "consensus": words("consensus protocols that the client supports (default: any)"),
                "roles": words("roles other than consensus that the client supports (default: all)"),
                "dataFolders": {
                    "type": "array", "items": {"type": "string"},
                    "description": "paths on the volume `data` with the blocks and the state, which `repair` discards after a fork",
                },
                "genesisOverrides": {"type": "object", "description": "fields to merge into the genesis file that the stack generates"},
                "externalPeers": boolean("whether the node connects to bootnodes outside the chain"),
                "discovery": boolean("whether the node runs peer discovery over UDP, on the number of its p2p port"),
                "joinsNetwork": boolean("whether the node belongs to a running network with validators outside the chain"),
                "longestPeriodMs": number(1, "longest time between two blocks that transitions or an imported genesis file set, in milliseconds"),
                "blockPeriodMs": number(0, "longest time between blocks with transactions, in milliseconds; 0 if only transactions trigger a block"),
                "requestTimeoutMs": number(1, "longest request timeout that an imported genesis file sets, in milliseconds"),
            }),
            json!(["enode", "nodeAddress", "nodeId"]),
        ),
        (crate::CLIENT, CHAIN) => (
            json!({
                "chainId": number(1, "chain ID used to sign transactions"),
                "networkId": number(1, "network ID that peers must share"),
                "genesisHash": hex("{64}", "hash of block 0: 0x and 64 hex digits"),
                "periodInGenesis": boolean("whether an existing genesis file sets the block period"),
                "privacyEnhancements": boolean("whether the genesis block enables privacy enhancements"),
                "membersMethod": {"type": "string", "description": "JSON-RPC method that lists the consensus members"},
                "rpcNamespace": {
                    "enum": ["istanbul", "clique", "qbft", "ibft"],
                    "description": "JSON-RPC namespace of the methods that list and vote on validators; replaces `membersMethod` and `votes`",
                },
                "votes": votes(),
            }),
            json!(["chainId", "genesisHash", "networkId"]),
        ),
        (CONSENSUS, CHAIN) => (
            consensus(),
            json!(["blockPeriodMs", "genesis", "identity", "kind", "members"]),
        ),
        (CONSENSUS, "node") => (
            json!({
                "kind": {"type": "string", "description": "consensus protocol of the node; must match the chain's"},
                "founder": boolean("whether the node is in the genesis block or the initial member list"),
                "memberNumber": {
                    "type": "integer", "minimum": 1, "maximum": 65535,
                    "description": "member ID assigned to a node that joined later",
                },
            }),
            json!(["founder", "kind"]),
        ),
        (PRIVACY, CHAIN) => (
            json!({"privacyEnhancements": boolean("whether all privacy managers support privacy enhancements")}),
            json!(["privacyEnhancements"]),
        ),
        (PRIVACY, "node") => (
            json!({
                "publicKey": string("^[0-9A-Za-z+/]{43}=$", "public key that private payloads are addressed to: 32 bytes in base64"),
                "socket": string("^[a-z][a-z.]*$", "name of the privacy manager's socket, if any, on the volume that the stack declares"),
            }),
            json!(["publicKey"]),
        ),
        _ => return Value::Null,
    };
    json!({"type": "object", "properties": properties, "required": required})
}

/// How members are voted on.
fn votes() -> Value {
    let method = |description: &str| json!({"type": "string", "description": description});
    json!({
        "type": "object", "required": ["discard", "list", "pending", "propose"],
        "properties": {
            "list": method("returns the member addresses at a given block"),
            "pending": method("returns the node's pending votes, by address"),
            "propose": method("proposes to add or remove an address"),
            "discard": method("discards the pending vote for an address"),
            "activity": method("unused; the stack reads the signers from the blocks"),
        },
        "description": "JSON-RPC methods for voting on members (default: the GoQuorum methods)",
    })
}

/// What the consensus says about the chain.
fn consensus() -> Value {
    json!({
        "kind": string("^[a-z][a-z0-9]*$", "consensus protocol: istanbul, qbft, ibft2, raft or clique"),
        "blockPeriodMs": number(0, "milliseconds between blocks; 0 if only transactions trigger a block"),
        "emptyBlockPeriodMs": number(0, "milliseconds before an empty block is produced"),
        "requestTimeoutMs": number(0, "milliseconds before a consensus round times out"),
        "epochLength": number(1, "number of blocks after which pending votes are discarded"),
        "qbftFromBlock": number(1, "first QBFT block, if the chain switches to QBFT"),
        "quorum": {
            "enum": ["majority", "two-thirds", "more-than-two-thirds"],
            "description": "how many members must run (default for an unknown protocol: more-than-two-thirds)",
        },
        "proposerPolicy": {
            "enum": ["round-robin", "sticky"],
            "description": "how the proposer is chosen: round-robin rotates with each block, sticky keeps the proposer until it fails",
        },
        "identity": {
            "enum": ["node", "account", "number"],
            "description": "what identifies a member: its node key, its account, or an assigned number",
        },
        "members": {
            "type": "array", "items": {"type": "string", "pattern": "^0x[0-9a-fA-F]{40}$"},
            "description": "addresses of the initial members, in extra data order",
        },
        "numbers": {
            "type": "object",
            "additionalProperties": {"type": "integer", "minimum": 1, "maximum": 65535},
            "description": "member IDs of the initial members, by node public key",
        },
        "genesis": {
            "type": "object", "required": ["difficulty", "extraData", "mixHash"],
            "properties": {
                "difficulty": hex("+", "difficulty of block 0"),
                "mixHash": hex("{64}", "mix hash of block 0"),
                "extraData": hex("*", "extra data of block 0, which lists the initial members"),
            },
            "description": "consensus-specific fields of the genesis block",
        },
    })
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn facts_are_written_with_sorted_keys_and_without_what_is_not_there() {
        let facts = ConsensusNode {
            kind: "raft".to_owned(),
            founder: true,
            member_number: None,
        };
        assert_eq!(text(&facts), r#"{"founder":true,"kind":"raft"}"#);
    }

    #[test]
    fn an_unknown_protocol_without_a_rule_gets_the_strictest_rule() {
        for (kind, quorum, expected) in [
            ("qbft", None, 6),
            ("clique", None, 5),
            ("aura", None, 7),
            ("aura", Some("majority"), 5),
        ] {
            let facts = json!({"kind": kind, "quorum": quorum, "blockPeriodMs": 1, "identity": "node", "members": [],
                "genesis": {"difficulty": "", "mixHash": "", "extraData": ""}});
            assert_eq!(
                ConsensusFacts::deserialize(facts).unwrap().needed(9),
                expected,
                "{kind}"
            );
        }
    }

    #[test]
    fn no_fact_is_spelled_like_a_flag() {
        for (role, kind) in [
            (crate::CLIENT, "node"),
            (crate::CLIENT, CHAIN),
            (CONSENSUS, CHAIN),
            (CONSENSUS, "node"),
            (PRIVACY, CHAIN),
            (PRIVACY, "node"),
        ] {
            let schema = schema(role, kind);
            assert_eq!(schema["type"], "object", "{role} {kind}");
            assert!(!schema.to_string().contains("--"), "{role} {kind}");
            for (name, property) in schema["properties"].as_object().unwrap() {
                assert!(property["description"].is_string(), "{role} {kind} {name}");
            }
        }
        assert!(schema("explorer", CHAIN).is_null());
    }
}
