//! The parsed content of `qubernetes.yaml`, with the defaults of qubernetes filled in.

use std::collections::BTreeMap;

use serde_json::Value;

use crate::address::Address;
use crate::enode::Enode;
use crate::qubernetes::IgnoredKey;

/// A parsed `qubernetes.yaml`.
#[derive(Debug, Clone, PartialEq)]
pub struct Qubernetes {
    /// The chain-wide settings.
    pub genesis: Genesis,
    /// The nodes. Their order determines the Raft IDs and the order of the validators.
    pub nodes: Vec<NodeEntry>,
    /// Nodes of the same chain in other clusters.
    pub external_nodes: Vec<ExternalNode>,
    /// The Kubernetes settings.
    pub k8s: Kubernetes,
    /// The Cakeshop explorer, if enabled.
    pub cakeshop: Option<Cakeshop>,
    /// Prometheus monitoring, if enabled.
    pub prometheus: Option<Prometheus>,
    /// The paths of existing files.
    pub existing: ExistingFiles,
    /// Whether the file uses the schema before 0.1.3.
    pub legacy: bool,
    /// The keys that have no effect.
    pub ignored_keys: Vec<IgnoredKey>,
}

/// The consensus, as named in the file.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ConsensusKind {
    /// `istanbul` or `ibft`. Qubernetes documents `ibft`, but its templates do not support it.
    Istanbul,
    /// `qibft`: Istanbul, with a switch to QBFT at `qibftBlock`.
    Qibft,
    /// `qbft`: Istanbul before `Test_QBFT_Block`, then QBFT. The templates have supported it since September 2021.
    Qbft,
    /// `raft`.
    Raft,
    /// `clique`.
    Clique,
}

/// The section `genesis`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Genesis {
    /// The consensus of the chain.
    pub consensus: ConsensusKind,
    /// The block at which `qibft` or `qbft` changes to QBFT: `qibftBlock`, `Test_QBFT_Block`.
    pub qbft_block: Option<u64>,
    /// The client version, which determines the keys of the genesis file.
    pub quorum_version: String,
    /// The version of the privacy manager. It is optional because two example files of qubernetes do not set it.
    pub tm_version: Option<String>,
    /// The chain ID.
    pub chain_id: u64,
}

/// The repository and version of a container image.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Image {
    /// The version, which is also the image tag.
    pub version: String,
    /// The repository. Defaults to `quorumengineering`.
    pub repository: String,
    /// `Docker_Repo_Full`: the complete reference of the image. Qubernetes never pulls an image that is given this way.
    pub full_reference: Option<String>,
}

impl Image {
    /// Returns the image reference that qubernetes runs.
    #[must_use]
    pub fn reference(&self, name: &str) -> String {
        match &self.full_reference {
            Some(full_reference) => full_reference.clone(),
            None => format!("{}/{name}:{}", self.repository, self.version),
        }
    }
}

/// The kind of privacy manager.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Manager {
    /// Tessera. Every name in the file other than Constellation is treated as Tessera.
    Tessera,
    /// Constellation.
    Constellation,
}

/// The privacy manager of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct PrivacyManager {
    /// The kind of privacy manager.
    pub manager: Manager,
    /// The privacy manager's image.
    pub image: Image,
}

/// The section `geth` of a node.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Geth {
    /// Extra arguments as one unsplit string. See [`startup_arguments`](Self::startup_arguments).
    pub startup_params: String,
    /// The log level. Defaults to 9.
    pub verbosity: u8,
    /// The network ID. Defaults to the chain ID.
    pub network_id: u64,
}

impl Geth {
    /// Splits the extra arguments as a shell would. Qubernetes pasted them into a quoted YAML string, so quotation marks appear as
    /// `\"`.
    #[must_use]
    pub fn startup_arguments(&self) -> Vec<String> {
        let text = self.startup_params.replace("\\\"", "\"");
        let mut words = Vec::new();
        let mut word: Option<String> = None;
        let mut quote = None;
        for c in text.chars() {
            match (quote, c) {
                (Some(mark), c) if c == mark => quote = None,
                (None, '"' | '\'') => {
                    quote = Some(c);
                    word.get_or_insert_default();
                }
                (None, c) if c.is_whitespace() => words.extend(word.take()),
                (_, c) => word.get_or_insert_default().push(c),
            }
        }
        words.extend(word);
        words
    }
}

/// An entry of `nodes`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct NodeEntry {
    /// The line on which the entry starts.
    pub line: usize,
    /// The node's name, which is also the name of its Service. Its Deployment is `NAME-deployment`, and its PVC is `NAME-pvc`.
    pub name: String,
    /// The node's key directory, relative to [`ExistingFiles::key_dir_base`].
    pub key_dir: String,
    /// The consensus for the node's command line. It should match the chain's consensus.
    pub consensus: ConsensusKind,
    /// The client's image.
    pub client: Image,
    /// The privacy manager.
    pub tm: PrivacyManager,
    /// Arguments of the client.
    pub geth: Geth,
}

/// An entry of `external_nodes`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExternalNode {
    /// The line on which the entry starts. Rendering ignores it.
    pub line: usize,
    /// A display name. Nodes in different clusters can have the same name.
    pub name: Option<String>,
    /// The node's ID, and its endpoint as seen from this cluster.
    pub enode: Enode,
    /// The `host:port` of the node's privacy manager.
    pub tm_url: Option<String>,
    /// The address of the node key, for Istanbul.
    pub address: Option<Address>,
}

/// The kind of a Service.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum ServiceKind {
    /// `ClusterIP`.
    ClusterIp,
    /// `NodePort`.
    NodePort,
    /// `LoadBalancer`.
    LoadBalancer,
}

/// How an Ingress is laid out.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum IngressStrategy {
    /// One Ingress per node, each with its own host.
    OneToOne,
    /// One Ingress with a path per node.
    OneToMany,
}

/// The section `Ingress`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Ingress {
    /// The layout. If it is not set, qubernetes creates no Ingress.
    pub strategy: Option<IngressStrategy>,
    /// The host name of the Ingress. If each node has its own host name, this is their parent domain.
    pub host: Option<String>,
    /// Whether to add a path for WebSocket connections.
    pub ws: bool,
}

/// The section `storageClass`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct StorageClass {
    /// The template name. Qubernetes includes only `eks-storage-class`.
    pub template: String,
    /// The name of the class.
    pub name: Option<String>,
    /// The ID of the KMS key that encrypts the volumes.
    pub kms_key_id: Option<String>,
    /// The reclaim policy of the volumes. Defaults to `Delete`.
    pub reclaim_policy: String,
}

/// The section `storage`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Storage {
    /// The size of each volume. Defaults to `200Mi`.
    pub capacity: String,
    /// The annotations of each PVC.
    pub annotations: BTreeMap<String, String>,
    /// The storage class of each PVC.
    pub class_name: Option<String>,
    /// A storage class to create.
    pub class: Option<StorageClass>,
}

impl Default for Storage {
    fn default() -> Self {
        Self {
            capacity: "200Mi".to_owned(),
            annotations: BTreeMap::new(),
            class_name: None,
            class: None,
        }
    }
}

/// The section `k8s`.
#[derive(Debug, Clone, PartialEq)]
pub struct Kubernetes {
    /// Whether to write one file per Deployment instead of a single file.
    pub separate_files: bool,
    /// The namespace.
    pub namespace: Option<String>,
    /// The pods' `securityContext`, unchanged.
    pub security_context: Option<Value>,
    /// The kind of the nodes' Services.
    pub service: ServiceKind,
    /// The Ingress settings, if any.
    pub ingress: Option<Ingress>,
    /// Whether to create network policies.
    pub network_policy: bool,
    /// The nodes' volumes.
    pub storage: Storage,
}

impl Default for Kubernetes {
    fn default() -> Self {
        Self {
            separate_files: true,
            namespace: None,
            security_context: None,
            service: ServiceKind::NodePort,
            ingress: None,
            network_policy: false,
            storage: Storage::default(),
        }
    }
}

/// The section `cakeshop`. The explorer is deployed only if it has a version.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Cakeshop {
    /// The Cakeshop version, which is also the image tag.
    pub version: String,
    /// The repository of the image.
    pub repository: String,
    /// The type of the explorer's Service.
    pub service: ServiceKind,
    /// A fixed `nodePort` for the Service.
    pub node_port: Option<u16>,
    /// The explorer's Ingress. `None` means no Ingress. `Some(Some(host))` is an Ingress for that host, and `Some(None)` is an Ingress that
    /// matches every host.
    pub ingress: Option<Option<String>>,
}

/// The section `prometheus`.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Prometheus {
    /// A fixed `nodePort` for the Service.
    pub node_port: Option<u16>,
    /// Arguments of the client.
    pub geth_params: String,
}

/// The section `config`, which lists existing files. Any file that it omits is generated.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct ExistingFiles {
    /// The parent of the nodes' key directories.
    pub key_dir_base: Option<String>,
    /// The path of the node list.
    pub permissioned_nodes_file: Option<String>,
    /// The path of the genesis file.
    pub genesis_file: Option<String>,
    /// The folder of the privacy manager's templates.
    pub tessera_config_dir: Option<String>,
}

/// A file that lists only the nodes of another cluster, as exported by qubernetes.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct ExternalNodes {
    /// The external nodes.
    pub nodes: Vec<ExternalNode>,
    /// The keys that have no effect.
    pub ignored_keys: Vec<IgnoredKey>,
}

impl Qubernetes {
    /// Renders `nodes` as the YAML section `external_nodes`. Another cluster uses that section to connect to these nodes. Addresses are
    /// quoted, so that no YAML parser reads them as numbers.
    #[must_use]
    pub fn render_external(nodes: &[ExternalNode]) -> String {
        let mut lines = vec!["external_nodes:".to_owned()];
        for node in nodes {
            let name = node.name.as_deref().unwrap_or_default();
            lines.push(format!("- Node_UserIdent: {}", Value::from(name)));
            lines.push(format!("  Enode_Url: \"{}\"", node.enode));
            if let Some(url) = &node.tm_url {
                lines.push(format!("  Tm_Url: {}", Value::from(url.as_str())));
            }
            if let Some(address) = node.address {
                lines.push(format!("  Node_Acct_Addr: \"{address}\""));
            }
        }
        lines.join("\n") + "\n"
    }
}
