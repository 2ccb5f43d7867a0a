//! The structure of chain.yaml. Every field has a default, so an empty spec is equivalent to a plain `kubectl chain create`.

// Allow names without backticks in doc comments, because the field comments become descriptions in the JSON schema.
#![allow(clippy::doc_markdown)]

use std::collections::{BTreeMap, BTreeSet};

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::{Map, Value, json};

pub use super::placement::{Placement, Spread};
use super::platform::{Platform, Routes};
use super::schema::{NameOr, by_kind};
use super::{Addon, Expose};

/// The `apiVersion` of chain.yaml.
pub const API_VERSION: &str = "chain.dev/v1alpha1";
/// The maximum number of nodes in a chain.
pub const MAX_NODES: usize = 10_000;

/// The keys of [`ChainSpec`] that a stack may also declare, because they are newer than the contract. List every new key here.
pub const SHARED_KEYS: [&str; 7] = [
    "addons",
    "connectSecrets",
    "nodeClaims",
    "platform",
    "plugins",
    "routes",
    "schedules",
];

/// The top level of chain.yaml.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ChainFile {
    /// version of the file format
    #[serde(default = "api_version")]
    #[schemars(example = API_VERSION, extend("const" = API_VERSION))]
    pub api_version: String,
    /// type of object that the file describes
    #[serde(default = "kind")]
    #[schemars(example = &"Chain", extend("const" = "Chain"))]
    pub kind: String,
    /// name, namespace, labels and annotations of the chain
    #[serde(default)]
    #[schemars(example = json!({"name": "demo"}))]
    pub metadata: Metadata,
    /// desired configuration of the chain
    #[serde(default)]
    #[schemars(example = json!({"nodes": 4}))]
    pub spec: ChainSpec,
}

fn api_version() -> String {
    API_VERSION.to_owned()
}

fn kind() -> String {
    "Chain".to_owned()
}

impl Default for ChainFile {
    fn default() -> Self {
        Self {
            api_version: api_version(),
            kind: kind(),
            metadata: Metadata::default(),
            spec: ChainSpec::default(),
        }
    }
}

/// The `metadata` section of chain.yaml.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Metadata {
    /// name of the chain, used as the prefix of its object names
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"demo", extend("default" = "test-chain"))]
    pub name: Option<String>,
    /// namespace of the chain; defaults to the namespace from `-n` or the kubeconfig context
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"team")]
    pub namespace: Option<String>,
    /// labels to add to every object except pods, which need a patch
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(example = json!({"team": "blue"}))]
    pub labels: BTreeMap<String, String>,
    /// annotations to add to every object except pods, which need a patch
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(example = json!({"example.com/owner": "ann"}))]
    pub annotations: BTreeMap<String, String>,
}

/// The desired state of a chain.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", remote = "Self")]
#[schemars(rename = "ChainSpec")]
pub struct ChainSpec {
    /// type of blockchain network; cannot be changed after the chain is created
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"NAME")]
    pub stack: Option<String>,
    /// release of the stack's software; defaults to the stack's default release
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"2.5", extend("type" = ["string", "number"]))]
    pub release: Option<String>,
    /// number of nodes, or a list of nodes
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(example = json!([{"name": "east"}, {"name": "west"}]), extend("default" = 3))]
    pub nodes: Option<Nodes>,
    /// options of the stack
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    #[schemars(example = json!({"NAME": "value"}))]
    pub options: Map<String, Value>,
    /// plugin and settings for each role
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(example = json!({"ROLE": {"plugin": "NAME"}}))]
    pub services: BTreeMap<String, Services>,
    /// plugins that run beside the nodes, such as a gateway or an explorer; each entry is a plugin name or a map
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[serde(alias = "chain.dev/addons")]
    #[schemars(example = json!(["gateway"]), with = "Vec<NameOr<Addon>>")]
    pub addons: Vec<Addon>,
    /// pinned builds of the plugins that are not built in
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[serde(alias = "chain.dev/plugins")]
    #[schemars(example = json!([{"name": "mine", "version": "0.1.0"}]))]
    pub plugins: Vec<OutsidePlugin>,
    /// storage settings for all nodes
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(example = json!({"class": "fast", "size": "20Gi"}), transform = by_kind(json!({"class": "fast"})))]
    pub storage: Storage,
    /// access to the chain from outside the cluster
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(example = json!({"type": "NodePort", "port": 30004}))]
    pub expose: Expose,
    /// objects that replace the Ingresses of the chain
    #[serde(default, skip_serializing_if = "is_default")]
    #[serde(alias = "chain.dev/routes")]
    #[schemars(example = json!({"gateway": "infra/public"}))]
    pub routes: Routes,
    /// type of the primary cluster; with `openshift`, pods set no user or group ID; if omitted, it is detected once and then kept
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(alias = "chain.dev/platform")]
    #[schemars(example = &"openshift")]
    pub platform: Option<Platform>,
    /// image registry and pull settings
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(example = json!({"prefix": "mirror.example/", "pullSecrets": ["regcred"]}))]
    pub images: Images,
    /// scheduling constraints for all pods
    #[serde(default, skip_serializing_if = "is_default")]
    #[schemars(example = json!({"nodeSelector": {"disk": "fast"}}))]
    #[schemars(transform = by_kind(json!({"nodeSelector": {"disk": "fast"}})))]
    pub placement: Placement,
    /// additional clusters that run nodes, keyed by a name that you choose
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(example = json!({"west": {"context": "west"}}))]
    pub clusters: BTreeMap<String, ClusterEntry>,
    /// nodes to stop: a list of names, `true` for all or `false` for none; if omitted, nodes keep their current state
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(example = json!(["node0"]))]
    pub stopped: Option<Stopped>,
    /// Secrets with connection settings for pods, each named CHAIN-KEY; if omitted, existing Secrets are kept; `{}` deletes them
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[serde(alias = "chain.dev/connectSecrets")]
    #[schemars(example = json!({"app": {}}))]
    pub connect_secrets: Option<BTreeMap<String, ConnectSecret>>,
    /// backups and certificate renewals that run in the cluster, each as a CronJob named CHAIN-KEY
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[serde(alias = "chain.dev/schedules")]
    #[schemars(example = json!({"nightly": {"cron": "0 2 * * *", "backup": {"claim": "backups", "recipients": ["age1…"]}}}))]
    pub schedules: super::schedule::Schedules,
    /// patches for object fields that have no chain.yaml key; patches are applied last, and `null` deletes a field
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    #[schemars(example = json!([{"target": {"kind": "StatefulSet"}, "patch": {"metadata": {"annotations": {"example.com/tier": "gold"}}}}]))]
    pub patches: Vec<Patch>,
    /// existing PVCs by node name; each node uses the root of its PVC as its own volume, and a purge keeps that PVC
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    #[serde(alias = "chain.dev/nodeClaims")]
    #[schemars(example = json!({"node0": "data-besu-node-validator-1-0"}))]
    pub node_claims: BTreeMap<String, String>,
    /// Where the keys and values come from.
    #[serde(skip)]
    pub origins: super::origin::Origins,
    /// The values of the keys that the stack's kinds declare, such as `orgs`.
    #[serde(flatten)]
    #[schemars(skip)]
    pub kinds: BTreeMap<String, Value>,
}

fn is_default<T: Default + PartialEq>(value: &T) -> bool {
    *value == T::default()
}

/// The stopped subjects: `true` for the whole chain, or a list of IDs (`node/node0`) or names (`node0`). Stopping a subject also stops
/// its descendants.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, JsonSchema)]
#[serde(untagged)]
pub enum Stopped {
    /// Whether the whole chain is stopped.
    All(bool),
    /// The IDs or names of the stopped subjects.
    Some(#[schemars(with = "Vec<String>")] BTreeSet<String>),
}

impl Default for Stopped {
    fn default() -> Self {
        Self::All(false)
    }
}

/// A Secret with the connection settings of one identity.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(default, deny_unknown_fields)]
pub struct ConnectSecret {
    /// identity whose credentials the Secret holds; defaults to an ordinary user or account
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"NAME")]
    pub user: Option<String>,
}

/// A number of nodes, or a list of them.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[serde(untagged)]
pub enum Nodes {
    /// A number of identically configured nodes.
    Count(#[schemars(range(min = 1, max = MAX_NODES))] u64),
    /// One entry per node.
    List(#[schemars(with = "Vec<NameOr<NodeEntry>>")] Vec<NodeEntry>),
}

/// An additional cluster that runs nodes of the chain.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct ClusterEntry {
    /// kubeconfig context of the cluster
    #[schemars(example = &"west")]
    pub context: String,
    /// namespace in this cluster; defaults to the chain's namespace
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"team")]
    pub namespace: Option<String>,
    /// external address of the nodes in this cluster that do not set their own `host`
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"west.example.com")]
    pub host: Option<String>,
    /// type of the cluster; with `openshift`, pods set no user or group ID; if omitted, it is detected once and then kept
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"openshift")]
    pub platform: Option<Platform>,
    /// stack options for this cluster
    #[serde(default, skip_serializing_if = "Map::is_empty")]
    #[schemars(example = json!({"NAME": "value"}))]
    pub options: Map<String, Value>,
}

/// The settings of one node.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct NodeEntry {
    /// name of the node; defaults to the stack's naming pattern
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"east")]
    pub name: Option<String>,
    /// organization that the node belongs to
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"org1")]
    pub org: Option<String>,
    /// cluster that runs the node, as named under `clusters`; defaults to the chain's primary cluster
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"west")]
    pub cluster: Option<String>,
    /// external hostname or IP address of the node
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"east.example.com")]
    pub host: Option<String>,
    /// stack options for this node
    #[serde(skip_serializing_if = "Map::is_empty")]
    #[schemars(example = json!({"NAME": "value"}))]
    pub options: Map<String, Value>,
    // The overrides apply to `provision` and `render`, but not to `configure`.
    /// service overrides for this node, keyed by role
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(example = json!({"ROLE": {"resources": {"requests": {"cpu": "1"}}}}))]
    #[schemars(with = "BTreeMap<String, NameOr<Service>>")]
    pub services: BTreeMap<String, Service>,
    /// scheduling constraints for this node's pod
    #[serde(skip_serializing_if = "is_default")]
    #[schemars(example = json!({"nodeSelector": {"zone": "a"}}))]
    pub placement: Placement,
    /// storage settings for this node
    #[serde(skip_serializing_if = "is_default")]
    #[schemars(example = json!({"size": "100Gi"}))]
    pub storage: Storage,
}

/// The service or services that fill a role.
#[derive(Debug, Clone, PartialEq, Serialize, JsonSchema)]
#[serde(untagged)]
pub enum Services {
    /// Only a plugin name: `kms: kms_sm`.
    Name(String),
    /// A plugin with settings: `kms: {plugin: kms_sm, options: {...}}`.
    One(Box<Service>),
    /// Several instances, each with a unique name.
    Many(Vec<Service>),
}

/// A plugin that fills a role, and the user's settings for that plugin.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(
    rename_all = "camelCase",
    default,
    deny_unknown_fields,
    remote = "Self"
)]
#[schemars(rename = "Service")]
pub struct Service {
    /// instance name, for a role with several services; defaults to the role name
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"second")]
    pub name: Option<String>,
    /// plugin for the role: a name or the path of a .wasm file; defaults to the stack's plugin for the role
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"./mine.wasm")]
    pub plugin: Option<String>,
    /// options of the plugin
    #[serde(skip_serializing_if = "Map::is_empty")]
    #[schemars(example = json!({"NAME": "value"}))]
    pub options: Map<String, Value>,
    /// image of the main container; `images.prefix` does not apply to it
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"mirror.example/node:v1")]
    pub image: Option<String>,
    /// additional images, keyed by the names that `plugin info` shows
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(example = json!({"NAME": "mirror.example/tool:v1"}))]
    pub images: BTreeMap<String, String>,
    /// resource requests and limits of the main container; defaults to the plugin's values
    #[serde(skip_serializing_if = "Value::is_null")]
    #[schemars(example = json!({"requests": {"cpu": "500m", "memory": "1Gi"}, "limits": {"memory": "2Gi"}}))]
    #[schemars(schema_with = "super::schema::resources")]
    pub resources: Value,
    /// additional environment variables of the main container
    #[serde(
        skip_serializing_if = "Vec::is_empty",
        deserialize_with = "super::env::deserialize"
    )]
    #[schemars(schema_with = "super::env::schema")]
    pub env: Vec<Value>,
}

/// A plugin that is not built in.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct OutsidePlugin {
    /// name of the plugin
    #[schemars(example = &"mine")]
    pub name: String,
    /// version of the plugin; informational only
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"0.1.0")]
    pub version: Option<String>,
    /// digest of the required build; if omitted, any build is accepted
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"sha256:…")]
    pub digest: Option<String>,
    /// location from which `plugin install` can get this build; informational only
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"oci://registry.example/mine:0.1.0")]
    pub source: Option<String>,
    /// public key or certificate identity that signed this build
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"ann@acme.example (https://accounts.example)")]
    pub signed_by: Option<String>,
}

/// The settings for persistent volumes.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Storage {
    /// StorageClass of the volumes; defaults to the cluster's default StorageClass
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"fast")]
    pub class: Option<String>,
    /// size of each volume; defaults to the plugin's value
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"20Gi", extend("type" = ["string", "number"]))]
    pub size: Option<String>,
    /// existing PVC that all nodes share, each in a separate directory; no other PVC is created
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"local-pvc")]
    pub claim: Option<String>,
    /// access modes of the PVCs
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(example = json!(["ReadWriteOnce"]), extend("default" = ["ReadWriteOnce"]))]
    #[schemars(extend("items" = {"enum": ["ReadWriteOnce", "ReadWriteOncePod", "ReadWriteMany", "ReadOnlyMany"]}))]
    pub access_modes: Vec<String>,
    /// annotations to add to the PVCs
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(example = json!({"example.com/backup": "daily"}))]
    pub annotations: BTreeMap<String, String>,
    /// Overrides by subject kind: `{"orderer": {"class": …}}`. Allowed only at the chain level.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(skip)]
    pub by_kind: BTreeMap<String, Storage>,
}

/// The settings for pulling images.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Images {
    /// prefix for every image that is not set explicitly, such as a registry mirror
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"mirror.example/")]
    pub prefix: Option<String>,
    /// image pull Secrets in the namespace
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(example = json!(["regcred"]))]
    pub pull_secrets: Vec<String>,
    /// image pull policy
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"Always", extend("enum" = ["Always", "IfNotPresent", "Never"], "default" = "IfNotPresent"))]
    pub pull_policy: Option<String>,
    /// image of the init container that populates volumes before a node starts; defaults to the node's image
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"mirror.example/busybox:1.37")]
    pub seed: Option<String>,
}

/// A patch for rendered objects. Lists are merged by their Kubernetes merge keys, and `null` deletes a field.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Patch {
    /// objects to patch
    #[schemars(example = json!({"kind": "Service", "name": "demo-0"}))]
    pub target: PatchTarget,
    /// fields to merge into the objects; lists are merged by their Kubernetes merge keys
    #[schemars(example = json!({"spec": {"minReadySeconds": 10}}), with = "Map<String, Value>")]
    pub patch: Value,
}

/// Selects objects by kind and, optionally, by name.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct PatchTarget {
    /// kind of the objects to patch
    #[schemars(example = &"StatefulSet")]
    pub kind: String,
    /// name of the object to patch, where `{chain}` expands to the chain name and one `*` matches any text; if omitted, all
    /// objects of the kind are patched
    #[serde(default, skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"demo-0")]
    pub name: Option<String>,
}

impl ChainSpec {
    /// Returns the add-on with this name. Every entry of a resolved spec has a name.
    pub fn addon(&self, name: &str) -> Option<&Addon> {
        let mut addons = self.addons.iter();
        addons.find(|addon| addon.name.as_deref() == Some(name))
    }

    /// Returns the nodes as a list. A count expands to that many unnamed entries.
    pub fn node_entries(&self) -> Vec<NodeEntry> {
        match &self.nodes {
            None => vec![NodeEntry::default(); 3],
            Some(Nodes::Count(count)) => {
                vec![
                    NodeEntry::default();
                    usize::try_from(*count)
                        .unwrap_or(usize::MAX)
                        .min(MAX_NODES + 1)
                ]
            }
            Some(Nodes::List(entries)) => entries.clone(),
        }
    }
}

impl Services {
    /// Returns the service instances as a list.
    pub fn instances(&self) -> Vec<Service> {
        match self {
            Self::Name(name) => vec![Service {
                plugin: Some(name.clone()),
                ..Service::default()
            }],
            Self::One(service) => vec![(**service).clone()],
            Self::Many(services) => services.clone(),
        }
    }
}
