//! The organizations, channels and chaincodes that the user defines in `chain.yaml` or with flags.

mod variables;

use std::collections::BTreeMap;

use chain_plugin_sdk::Diagnostics;
use chain_plugin_sdk::folder::Folder;
use chain_plugin_sdk::spec::ExpandSpec;
use fabric_service::extra::{Collection, Resources};
use fabric_service::fault::{refuse, refuse_with};
use plugin_yaml::{CountOrList, DeserializeError, Node as Tree};
use serde::de::DeserializeOwned;
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::Value;

pub use self::variables::Variables;

/// Keys under `spec` that the stack reads.
pub mod key {
    /// The organizations: a count, or a list of [`Org`](super::Org).
    pub const ORGS: &str = "orgs";
    /// The default number of orderers per ordering organization.
    pub const ORDERERS: &str = "orderers";
    /// The default number of peers per organization.
    pub const PEERS: &str = "peers";
    /// The default number of users per organization, besides the admin.
    pub const USERS: &str = "users";
    /// The channels: a list of [`Channel`](super::Channel).
    pub const CHANNELS: &str = "channels";
    /// The chaincodes: a list of [`Chaincode`](super::Chaincode).
    pub const CHAINCODES: &str = "chaincodes";
    /// The number of Kafka brokers.
    pub const KAFKAS: &str = "kafkas";
    /// The number of `ZooKeeper` servers.
    pub const ZOOKEEPERS: &str = "zookeepers";
}

/// Either a count or an explicit list.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(untagged)]
pub enum Several<T> {
    /// A number of entries with default settings.
    Count(u32),
    /// An explicit list of entries.
    List(Vec<T>),
}

impl<'de, T: Deserialize<'de>> Deserialize<'de> for Several<T> {
    fn deserialize<D: Deserializer<'de>>(from: D) -> Result<Self, D::Error> {
        Ok(match CountOrList::deserialize(from)? {
            CountOrList::Count(count) => Self::Count(u32::try_from(count).unwrap_or(u32::MAX)),
            CountOrList::List(entries) => Self::List(entries),
        })
    }
}

/// Maximum number of orderers, peers and users of a chain. Each takes about 56 bytes of the chain's compressed state, which must
/// fit into a `ConfigMap` (1 MiB).
const MAX_IDENTITIES: usize = 20_000;

/// Counts orderers, peers and users, so that too many are refused before they are created.
#[derive(Debug, Default)]
pub struct IdentityCount(usize);

impl IdentityCount {
    /// Adds one organization's orderers, peers or users to the total, and fails if the total is too large.
    /// Adds the number in `default` if `entries` is `None`. `path` and `key` locate the list in the user's file, for the error message.
    pub fn add<T>(
        &mut self,
        entries: Option<&Several<T>>,
        default: u32,
        key: &str,
        path: &str,
    ) -> Result<(), Diagnostics> {
        let widen = |count: u32| usize::try_from(count).unwrap_or(usize::MAX);
        self.0 = self.0.saturating_add(match entries {
            Some(Several::List(entries)) => entries.len(),
            Some(Several::Count(count)) => widen(*count),
            None => widen(default),
        });
        if self.0 > MAX_IDENTITIES {
            let message = format!(
                "too many {key}: a chain has at most {MAX_IDENTITIES} orderers, peers and users in total"
            );
            return Err(refuse("limit", &format!("{path}/{key}"), message));
        }
        Ok(())
    }
}

/// An organization in the user's file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Org {
    /// The name, which must be a DNS label. It is also the default namespace.
    pub name: String,
    /// The MSP ID. The default for `org1` is `Org1MSP`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub msp_id: Option<String>,
    /// The Kubernetes namespace.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub namespace: Option<String>,
    /// The domain in the organization's certificates. Defaults to the namespace.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub domain: Option<String>,
    /// The default `host` of the organization's orderers and peers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// Whether this is an ordering organization.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub ordering: bool,
    /// The orderers of an ordering organization.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub orderers: Option<Several<Node>>,
    /// The peers, as a count or a list.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub peers: Option<Several<Node>>,
    /// The users besides the admin.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub users: Option<Several<String>>,
    /// The administrators besides `Admin`.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub admins: Vec<String>,
    /// Whether certificates encode roles as organizational units (node OUs).
    #[serde(skip_serializing_if = "Option::is_none")]
    pub node_ous: Option<bool>,
    /// The country in the certificates' subject.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub country: Option<String>,
    /// The province or state in the certificates' subject.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub province: Option<String>,
    /// The locality in the certificates' subject.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub locality: Option<String>,
}

/// A user, as the flag `--users` lists it.
#[derive(Debug, Clone, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct User {
    /// The user's name.
    pub name: String,
}

/// An orderer or a peer.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Node {
    /// The name within the organization, such as `peer0`.
    pub name: String,
    /// Additional names for the TLS certificate.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub sans: Vec<String>,
    /// Whether this is an anchor peer. If no peer sets this, the first peer is the anchor.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub anchor: bool,
    /// The address at which the node is reachable from outside the cluster.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
}

/// A channel in the user's file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Channel {
    /// The channel name in Fabric.
    pub name: String,
    /// The peer organizations that are members. An empty list means all.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub orgs: Vec<String>,
    /// The channel policies that override the defaults, by name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub policies: BTreeMap<String, String>,
    /// A config block of an existing channel to join. The host replaces the path with the content in base64.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub block: Option<String>,
    /// The peers, such as `peer0.org1`, that join from a ledger snapshot instead of block 0.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub snapshot_peers: Vec<String>,
}

/// A chaincode in the user's file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Chaincode {
    /// The chaincode's name on the channel.
    pub name: String,
    /// The container image.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub image: Option<String>,
    /// The folder with its source code, instead of an image.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source: Option<Folder>,
    /// The channel. May be omitted if the chain has only one.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub channel: Option<String>,
    /// The version in the chaincode definition. Defaults to `1.0`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub version: Option<String>,
    /// The chaincode version that is already committed on the channel. Set it when another tool applies the rendered manifests.
    /// When it equals `version`, the servers of earlier versions are removed without querying the peers.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub committed_version: Option<String>,
    /// The endorsement policy, as a signature policy. Defaults to the channel's policy.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub policy: Option<String>,
    /// Whether the chaincode must be initialized before any other transaction.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub init_required: bool,
    /// The arguments of the initialization call.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub init_args: Vec<String>,
    /// The private data collections.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub collections: Option<Vec<Collection>>,
    /// The text of a `collections_config.json`, instead of `collections`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub collections_file: Option<String>,
    /// A `META-INF` folder with further indexes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub meta_inf: Option<Folder>,
    /// The `CouchDB` indexes on the public state, by name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub indexes: BTreeMap<String, Value>,
    /// Whether peers connect to the chaincode servers over TLS.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub tls: bool,
    /// The environment variables of the chaincode servers.
    #[serde(skip_serializing_if = "Variables::is_empty")]
    pub env: Variables,
    /// The resource requests and limits of each chaincode server.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resources: Option<Resources>,
    /// The port on which the chaincode servers listen, for an image that does not read `CHAINCODE_SERVER_ADDRESS`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub port: Option<u16>,
    /// The command of the chaincode servers, instead of the image's entrypoint.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub command: Vec<String>,
}

/// An example for each key, as shown in the documentation.
const EXAMPLES: [(&str, &str); 8] = [
    (key::ORGS, "orgs: [{name: bank, peers: 2}]"),
    (key::ORDERERS, "orderers: 3"),
    (key::PEERS, "peers: 2` or `peers: [peer0, peer1]"),
    (key::USERS, "users: 1` or `users: [Alice, Bob]"),
    (
        key::CHANNELS,
        "channels: [{name: mychannel, orgs: [org1, org2]}]",
    ),
    (
        key::CHAINCODES,
        "chaincodes: [{name: basic, image: registry.example/basic:1}]",
    ),
    (key::KAFKAS, "kafkas: 4"),
    (key::ZOOKEEPERS, "zookeepers: 3"),
];

/// Returns the error for an invalid value under `key`.
fn refused(key: &str, fault: &DeserializeError) -> Diagnostics {
    let dot = if fault.field().starts_with(['[', ':']) || fault.pointer.is_empty() {
        ""
    } else {
        "."
    };
    let colon = if fault.pointer.is_empty() { ": " } else { "" };
    let message = format!("{key}{dot}{colon}{fault}");
    let path = format!("/{key}{}", fault.pointer);
    if let Some(near) = &fault.near {
        return refuse_with(key, &path, message, format!("did you mean `{near}`?"));
    }
    // Prefer the example for the innermost field, if there is one.
    let field = fault.field();
    let inner = field.rsplit(['.', ']']).next().unwrap_or_default();
    let like = |key: &str| EXAMPLES.into_iter().find(|(name, _)| *name == key);
    match like(inner).or_else(|| like(key)) {
        Some((_, like)) => refuse_with(key, &path, message, format!("for example, `{like}`")),
        None => refuse(key, &path, message),
    }
}

/// Reads a key as a count or a list. Returns `None` if the key is absent.
pub fn several<T: DeserializeOwned>(
    spec: &ExpandSpec,
    key: &str,
) -> Result<Option<Several<T>>, Diagnostics> {
    let Some(said) = spec.kinds.get(key).filter(|said| !said.is_null()) else {
        return Ok(None);
    };
    let read = Tree::of_json(said).read();
    let read: Several<T> = read.map_err(|fault| refused(key, &fault))?;
    if matches!(read, Several::Count(count) if u64::from(count) > MOST) {
        let message = format!("{key}: expected a number from 0 to {MOST}");
        return Err(refuse(key, &format!("/{key}"), message));
    }
    Ok(Some(read))
}

/// Reads a key as a list, and expands a count with `numbered`. Returns `None` if the key is absent.
pub fn list<T: DeserializeOwned>(
    spec: &ExpandSpec,
    key: &str,
    numbered: impl Fn(u32) -> T,
) -> Result<Option<Vec<T>>, Diagnostics> {
    Ok(several(spec, key)?.map(|said| match said {
        Several::Count(count) => (0..count).map(numbered).collect(),
        Several::List(entries) => entries,
    }))
}

/// The maximum number of nodes of one kind in an organization.
const MOST: u64 = 1000;

/// Reads a key as a count. Returns `None` if the key is absent.
pub fn count(spec: &ExpandSpec, key: &str) -> Result<Option<u32>, Diagnostics> {
    match spec.kinds.get(key) {
        None | Some(Value::Null) => Ok(None),
        Some(value) => match Tree::of_json(value).single().number() {
            Some(number) if number <= MOST => Ok(u32::try_from(number).ok()),
            _ => Err(refuse_with(
                key,
                &format!("/{key}"),
                format!("{key}: expected a number from 0 to {MOST}"),
                format!(
                    "to configure nodes individually, list them under their organization: `orgs[].{key}`"
                ),
            )),
        },
    }
}
