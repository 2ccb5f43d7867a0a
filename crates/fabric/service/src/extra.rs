//! The Fabric settings of each subject, such as an organization, a node or a channel. The stack plugin writes these settings to the
//! subject's `extra` field, and the other Fabric plugins read them.

use std::collections::BTreeMap;

use chain_plugin_sdk::{Diagnostics, Subject};
use fabric_transaction::package;
use serde::{Deserialize, Serialize, de::DeserializeOwned};
use serde_json::Value;

use crate::fault::refuse;
use crate::{Network, kind};

/// The settings of an organization.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Org {
    /// The MSP ID, such as `Org1MSP`.
    pub msp_id: String,
    /// The domain used in names and certificates. With `org1`, the first peer is `peer0.org1` and the CA is `ca.org1`.
    pub domain: String,
    /// The default host name or IP address at which clients outside the cluster reach the organization's orderers and peers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub host: Option<String>,
    /// Whether the organization runs orderers.
    pub ordering: bool,
    /// Whether the organization runs peers, which makes it a member of channels.
    pub application: bool,
    /// Whether `NodeOUs` is enabled. If not, the MSP lists the certificates of its administrators.
    pub node_ous: bool,
    /// The country in certificate subjects. An empty country, province or locality uses the `cryptogen` default.
    pub country: String,
    /// The province or state in certificate subjects.
    pub province: String,
    /// The locality in certificate subjects.
    pub locality: String,
}

/// The settings of an orderer or a peer.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Node {
    /// The node's name in certificates and its in-cluster address, as `<service>.<namespace>`. For example, `peer0.org1`.
    pub host: String,
    /// Additional subject alternative names for the TLS certificate.
    pub sans: Vec<String>,
    /// Subject alternative names that are added when a TLS certificate is issued or renewed. An existing certificate may lack these
    /// names.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub optional_sans: Vec<String>,
    /// Whether the node is an anchor peer, which other organizations in the channel contact for gossip.
    pub anchor: bool,
}

/// The settings of a user.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct User {
    /// The user's role: `admin` or `client`.
    pub role: String,
}

/// The settings of a channel.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Channel {
    /// The IDs of the organizations that have peers in the channel.
    pub orgs: Vec<String>,
    /// The IDs of the ordering organizations.
    pub ordering: Vec<String>,
    /// The policies that override the defaults, by name. For example, `Endorsement: "MAJORITY Endorsement"`.
    pub policies: BTreeMap<String, String>,
    /// A config block of the channel, in base64. It is set only while other tools manage some of the channel's nodes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub block: Option<String>,
    /// The names of the peers that join from a ledger snapshot instead of block 0.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub snapshot_peers: Vec<String>,
}

/// The settings of a chaincode.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Chaincode {
    /// The name of the chaincode in the channel.
    pub name: String,
    /// The ID of the channel.
    pub channel: String,
    /// The version in the chaincode definition.
    pub version: String,
    /// The image for the chaincode's pods. Empty if `source` is set.
    pub image: String,
    /// The source directory from which the servers build the chaincode.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source: Option<Source>,
    /// The original file-related settings of this chaincode in the chain spec, such as `source`, with its inline collections and indexes.
    /// An operation that rewrites the spec restores these settings, so that the spec still refers to the files. `None` if the chaincode
    /// refers to no local files.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub file_keys: Option<Value>,
    /// The endorsement policy, such as `OR('Org1MSP.peer','Org2MSP.peer')`. If empty, the channel's policy applies.
    pub policy: String,
    /// Whether the first transaction must initialize the chaincode.
    pub init_required: bool,
    /// The arguments for initialization, or for instantiation in Fabric 1.4.
    pub init_args: Vec<String>,
    /// The private data collections.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub collections: Vec<Collection>,
    /// The indexes on the public state, keyed by file name without `.json`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub indexes: BTreeMap<String, Value>,
    /// Whether peers connect to the chaincode's servers over TLS.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub tls: bool,
    /// The environment variables for the chaincode servers. They may contain passwords, so this field is serialized under the name
    /// `private`. The `export` command omits fields with that name.
    #[serde(rename = "private", skip_serializing_if = "BTreeMap::is_empty")]
    pub env: BTreeMap<String, String>,
    /// The environment variables that get their values from user-provided Kubernetes Secrets.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub secret_env: BTreeMap<String, SecretKey>,
    /// The resource requests and limits of each chaincode server container.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resources: Option<Resources>,
    /// The port of the server, if it is not the plugin's default.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub port: Option<u16>,
    /// The command that replaces the image's entrypoint.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub command: Vec<String>,
    /// A hash of all chaincode settings that the organizations must approve. When the hash changes, `kubectl chain` calls the plugin's
    /// `after-ready` hook.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub digest: String,
}

impl Chaincode {
    /// Returns the index files for the chaincode's package, including the indexes of its collections.
    pub fn packaged_indexes(&self) -> Vec<Index> {
        let of = |collection: Option<&Collection>, all: &BTreeMap<String, Value>| {
            let index = |(name, definition): (&String, &Value)| Index {
                collection: collection.map(|collection| collection.name.clone()),
                name: format!("{name}.json"),
                definition: definition.clone(),
            };
            all.iter().map(index).collect::<Vec<_>>()
        };
        let mut all = of(None, &self.indexes);
        for collection in &self.collections {
            all.extend(of(Some(collection), &collection.indexes));
        }
        all
    }
}

/// The source code of a chaincode.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Source {
    /// The programming language.
    pub language: Language,
    /// The content hash of the source folder. `kubectl chain` stores an archive of the folder, and finds the archive by this hash.
    pub digest: String,
}

/// A language in which chaincode can be built from source.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Language {
    /// A Go module.
    Go,
    /// A JavaScript or TypeScript package.
    Node,
    /// A Go package that is packed together with its enclosing module or workspace.
    #[serde(rename = "go-project")]
    GoProject,
    /// Java with `pom.xml`.
    Maven,
    /// Java with `build.gradle` or `build.gradle.kts`.
    Gradle,
}

/// A private data collection. The field names match the JSON file that the `peer` command reads with `--collections-config`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Collection {
    /// The name of the collection.
    pub name: String,
    /// A signature policy that lists the organizations whose peers store the data, such as `OR('Org1MSP.member')`.
    pub policy: String,
    /// The number of peers that must receive the data before an endorser responds.
    pub required_peer_count: i32,
    /// The maximum number of peers that an endorser sends the data to.
    pub max_peer_count: i32,
    /// The number of blocks after which peers purge the data. 0 keeps the data forever.
    pub block_to_live: u64,
    /// Whether only clients of member organizations may read.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub member_only_read: bool,
    /// Whether only clients of member organizations may write.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub member_only_write: bool,
    /// The endorsement policy for writes to the collection. If absent, the chaincode's policy applies.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub endorsement_policy: Option<CollectionEndorsement>,
    /// The indexes on the collection, keyed by file name without `.json`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub indexes: BTreeMap<String, Value>,
}

impl Default for Collection {
    /// Returns the default collection settings. `required_peer_count` and `max_peer_count` have the same defaults as in Fabric's `peer`
    /// command.
    fn default() -> Self {
        Self {
            name: String::new(),
            policy: String::new(),
            required_peer_count: 0,
            max_peer_count: 1,
            block_to_live: 0,
            member_only_read: false,
            member_only_write: false,
            endorsement_policy: None,
            indexes: BTreeMap::new(),
        }
    }
}

/// The endorsement policy for writes to a collection. Only one of the two fields may be set.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct CollectionEndorsement {
    /// An inline signature policy.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub signature_policy: String,
    /// A reference to a channel policy.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub channel_config_policy: String,
}

/// An index file in a chaincode package, from which the peer creates a `CouchDB` index.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Index {
    /// The collection to index, or `None` for the public state.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub collection: Option<String>,
    /// The file name.
    pub name: String,
    /// The index definition, which is the content of the file.
    pub definition: Value,
}

impl From<&Index> for package::Index {
    fn from(said: &Index) -> Self {
        Self::new(said.collection.as_deref(), &said.name, &said.definition)
    }
}

/// A reference to one key in a user-provided Secret.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct SecretKey {
    /// The name of the Secret.
    pub name: String,
    /// The key in the Secret's `data` that holds the value.
    pub key: String,
}

/// The resources of a container.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Resources {
    /// The container's resource requests, by resource name, such as `cpu`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub requests: BTreeMap<String, String>,
    /// The container's resource limits, by resource name, such as `memory`.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub limits: BTreeMap<String, String>,
}

/// The settings of a chaincode server pod.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Server {
    /// The ID of the chaincode.
    pub chaincode: String,
    /// The container image. Empty if `source` is set.
    pub image: String,
    /// The source directory from which the pod builds the chaincode.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub source: Option<Source>,
    /// The package label, such as `basic_1.0`.
    pub label: String,
    /// The address that peers connect to, such as `basic:9999`.
    pub address: String,
    /// The indexes in the package.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub indexes: Vec<Index>,
    /// Whether peers connect to the server over TLS.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub tls: bool,
    /// Additional environment variables. They may contain passwords, so this field is serialized under the name `private`. The `export`
    /// command omits fields with that name.
    #[serde(rename = "private", skip_serializing_if = "BTreeMap::is_empty")]
    pub env: BTreeMap<String, String>,
    /// The environment variables that get their values from user-provided Kubernetes Secrets.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub secret_env: BTreeMap<String, SecretKey>,
    /// The resource requests and limits of each chaincode server container.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub resources: Option<Resources>,
    /// The port of the server, if it is not the plugin's default.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub port: Option<u16>,
    /// The command that replaces the image's entrypoint.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub command: Vec<String>,
    /// The TLS CA certificate to put in the chaincode package, as PEM. It is set only after the organization's TLS CA certificate has been
    /// renewed or replaced.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub tls_root: Option<String>,
    /// A hash of the settings that determine the chaincode's package ID. Because this field is named `digest`, `kubectl chain` keeps a
    /// record of this server in the chain's state.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub digest: String,
    /// Whether this server runs an outdated chaincode package. Such a server exists only until the peers have switched to the new package.
    #[serde(skip_serializing_if = "std::ops::Not::not")]
    pub draining: bool,
}

/// Deserializes the Fabric settings in the `extra` field of a subject, such as a peer or a channel.
pub fn of<T: DeserializeOwned>(subject: &Subject) -> Result<T, Diagnostics> {
    serde_json::from_str(&subject.extra).map_err(|fault| {
        let message = format!("invalid `extra` field for {}: {fault}", subject.id);
        refuse("extra", "", message)
    })
}

/// Returns the IDs of an organization's administrators. [`identity`](crate::container::identity) needs them if `NodeOUs` is disabled.
pub fn administrators<'a>(network: &'a Network, org: &str) -> Result<Vec<&'a str>, Diagnostics> {
    let mut all = Vec::new();
    for user in network.of_kind(kind::USER) {
        if user.parent.as_deref() == Some(org) && of::<User>(user)?.role == "admin" {
            all.push(user.id.as_str());
        }
    }
    Ok(all)
}
