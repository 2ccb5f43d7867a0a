//! The facts that plugins of different roles exchange, and their JSON schemas.
//!
//! Facts are client-neutral values, such as a block period or a public key. The client plugin turns them into flags and files, so one
//! consensus plugin works with several clients.

use std::collections::BTreeMap;

use chain_plugin_sdk::quorum::Rule;
use chain_plugin_sdk::schema::{JsonSchema, schemars};
use chain_plugin_sdk::{CallContext, Diagnostics, Host, Provisioned};
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::{Value, json};

use crate::{CHAIN, CONSENSUS, PRIVACY};

/// The identity of a node (its public key, addresses and enode URL), as reported by the client plugin.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ClientFacts {
    /// The public key that identifies the node to its peers: 128 hex digits.
    pub node_id: String,
    /// The address of the node key, which identifies the node as a validator.
    pub node_address: String,
    /// The address of the node's account, which the genesis block funds and which signs Clique blocks. `None` if the node belongs to
    /// another party and was imported from a foreign file format.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub account_address: Option<String>,
    /// The URL that the other nodes of the chain connect to.
    pub enode: String,
}

/// Chain-wide values that the client plugin reports to other plugins, such as the chain ID and the genesis hash.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ClientChain {
    /// The chain ID, which transaction signatures include.
    pub chain_id: u64,
    /// The network ID, which peers compare when they connect.
    pub network_id: u64,
    /// Hash of block 0: `0x` and 64 hex digits.
    pub genesis_hash: String,
    /// Whether the genesis block enables privacy enhancements. If so, a client starts only with a privacy manager that supports them.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub privacy_enhancements: Option<bool>,
    /// Whether the chain's existing genesis file sets the block period. `None` if the genesis file was generated for the current client
    /// version.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub period_in_genesis: Option<bool>,
    /// The JSON-RPC method that lists the consensus members, as addresses or as objects with a `nodeId`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub members_method: Option<String>,
}

/// A client's JSON-RPC methods for voting on consensus members.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct VoteMethods {
    /// The JSON-RPC method that lists the addresses of the validators at a given block.
    pub list: String,
    /// The JSON-RPC method that returns a node's pending votes. Its result maps each address to `true` (add) or `false` (remove).
    pub pending: String,
    /// The JSON-RPC method that casts a vote. It takes an address and `true` (add) or `false` (remove).
    pub propose: String,
    /// The JSON-RPC method that discards the pending vote for an address.
    pub discard: String,
    /// The method that counts each member's recent blocks. Only older releases of kubectl-chain call this method, but other parties may
    /// still run those releases.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub activity: Option<String>,
}

/// Optional client facts about the chain, in addition to [`ClientChain`].
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClientVotes {
    /// The voting methods. Defaults to GoQuorum's methods.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub votes: Option<VoteMethods>,
}

/// Optional client facts about a node, in addition to [`ClientFacts`]: the consensus protocols and roles that the client supports.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct ClientSupport {
    /// The supported consensus protocols. If `None`, the client plugin rejects an unsupported protocol itself.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub consensus: Option<Vec<String>>,
    /// The plugin roles, such as `privacy`, that the client can be combined with. The consensus role is not listed. `None` means that the
    /// client supports all roles.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub roles: Option<Vec<String>>,
    /// Whether QBFT may default to blocks of one second, because the client delays empty blocks without delaying transactions.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub short_blocks: bool,
}

/// How the consensus identifies a node.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Identity {
    /// A member is identified by its node key.
    Node,
    /// A member is identified by its account.
    Account,
    /// A member is identified by a number, such as a Raft ID.
    Number,
}

/// How the proposer of the next block is chosen.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "kebab-case")]
pub enum ProposerPolicy {
    /// The validators take turns.
    RoundRobin,
    /// The same validator proposes until it fails.
    Sticky,
}

/// The fields of the genesis block that belong to the consensus.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct GenesisFields {
    /// The difficulty, as `0x` and hex digits.
    pub difficulty: String,
    /// The mix hash, as `0x` and 64 hex digits.
    pub mix_hash: String,
    /// The extra data, as `0x` and hex digits.
    pub extra_data: String,
}

/// The consensus plugin's facts about the chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ConsensusFacts {
    /// The protocol, such as `istanbul`, `qbft`, `raft` or `clique`.
    pub kind: String,
    /// Milliseconds between blocks, or 0 if only transactions trigger a block.
    pub block_period_ms: u64,
    /// Milliseconds before an empty block is produced.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub empty_block_period_ms: Option<u64>,
    /// The round timeout in milliseconds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub request_timeout_ms: Option<u64>,
    /// The number of blocks after which pending votes are dropped.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub epoch_length: Option<u64>,
    /// How the proposer of the next block is chosen.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub proposer_policy: Option<ProposerPolicy>,
    /// How the consensus identifies its members.
    pub identity: Identity,
    /// The addresses of the initial members, in the order of the extra data. Empty if members are identified by number.
    pub members: Vec<String>,
    /// The first QBFT block, if the chain switches to QBFT.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub qbft_from_block: Option<u64>,
    /// The initial members' numbers, by node ID, if members are identified by number.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub numbers: BTreeMap<String, u16>,
    /// The fields of the genesis block that the consensus determines.
    pub genesis: GenesisFields,
    /// The rule that gives the number of members needed for a quorum. A plugin sets it only if the rule cannot be derived from the protocol
    /// name (`kind`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub quorum: Option<Rule>,
}

impl ConsensusFacts {
    /// Returns the rule that gives the number of members needed for a quorum. If the protocol is unknown and its plugin declares no rule,
    /// returns the strictest rule.
    pub fn rule(&self) -> Rule {
        self.quorum.unwrap_or(match self.kind.as_str() {
            "istanbul" | "qbft" | "ibft2" => Rule::TwoThirds,
            "clique" | "raft" => Rule::Majority,
            _ => Rule::MoreThanTwoThirds,
        })
    }

    /// Returns how many of `members` must run, according to the [quorum rule](Self::rule).
    pub fn needed(&self, members: usize) -> usize {
        usize::try_from(self.rule().of(members as u128)).unwrap_or(usize::MAX)
    }

    /// Returns whether enough members are running to form a quorum. `members` is the total count, and `running` is the count of running
    /// members.
    pub fn has_quorum(&self, members: usize, running: usize) -> bool {
        chain_verdict::has_quorum(self.rule(), members, running)
    }
}

/// The consensus plugin's facts about a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct ConsensusNode {
    /// The node's consensus protocol, which must match the chain's.
    pub kind: String,
    /// Whether the node is in the genesis block or the initial member list.
    pub founder: bool,
    /// The member number of a node that joined after the chain was created. Set only if the consensus identifies members by number.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub member_number: Option<u16>,
}

/// The privacy manager's facts about the chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PrivacyChain {
    /// Whether all privacy managers support party protection and private state validation.
    pub privacy_enhancements: bool,
}

/// The privacy manager's facts about a node.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct PrivacyNode {
    /// The public key that private payloads are addressed to: 32 bytes in base64.
    pub public_key: String,
    /// The file name of the privacy manager's Unix socket on the shared socket volume. Empty if the privacy manager has no socket. In that
    /// case, it cannot work with a client that connects only through a socket.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub socket: String,
}

/// Builds a result for the `provision` phase that publishes `facts` to other plugins and stores no new keys.
pub fn provisioned<T: Serialize>(facts: &T) -> Provisioned {
    Provisioned {
        keep: Vec::new(),
        facts: text(facts),
        notes: Vec::new(),
    }
}

/// Serializes facts as JSON with sorted keys.
pub fn text<T: Serialize>(facts: &T) -> String {
    // Converting to a `Value` first sorts the keys.
    serde_json::to_value(facts).unwrap_or_default().to_string()
}

/// Reads the facts that the plugin in a role has published about a subject, such as a node. Returns `None` if the chain has no plugin in
/// that role, or if the plugin published nothing.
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

/// Reads the facts that the plugin in `role` has published about a subject, such as a node. For use in operations. Returns `None` if the
/// facts are missing or do not deserialize as `T`.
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

/// Returns the schema of an integer with a minimum value (`least`).
fn number(least: u8, description: &str) -> Value {
    json!({"type": "integer", "minimum": least, "description": description})
}

/// Returns the JSON schema of the facts that a plugin in `role` publishes about a `kind` of subject, such as a node. Returns null if there
/// are no such facts. The schema allows extra properties.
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
                "shortBlocks": boolean("whether QBFT may default to blocks of one second, with an empty block every five seconds"),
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

/// Returns the schema of [`VoteMethods`].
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

/// Returns the schema properties of [`ConsensusFacts`].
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
