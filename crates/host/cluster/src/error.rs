//! Errors of everything that talks to a cluster. Their messages name the object, their hints the next step.
//!
//! Every request goes through one place ([`crate::request`]), which turns a server's answer into one of these;
//! so the same error reads the same everywhere. [`ClusterError::hint`] is the last line that `ui` prints. No error
//! holds the data of a Secret: they quote the server's messages, never the bodies of requests.

mod client;
mod conflict;
mod denial;
mod hint;

use std::time::Duration;

use self::conflict::field_conflicts;
use crate::kubeconfig::SERVER_FORMAT;
use chain_model::state::HomeLocation;
use chain_model::state::lock::LockError;
use chain_model::state::store::StoreError;
use chain_process::proxy::ProxyError;

pub use client::ClientError;
pub use conflict::FieldConflict;
pub use denial::Denial;

/// The group of the workloads that belong to no disruption group, such as those of add-ons.
pub(crate) const NO_GROUP: &str = "(no group)";

fn update_of(group: &str) -> String {
    if group == NO_GROUP {
        "the update".to_owned()
    } else {
        format!("update of group {group:?}")
    }
}

/// An error of talking to, or working on, a cluster.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum ClusterError {
    /// Neither a kubeconfig nor an in-cluster configuration was found.
    #[error(
        "no kubeconfig found: {searched} does not exist, and the command is not running in a pod"
    )]
    NoKubeconfig {
        /// The path that was looked at.
        searched: String,
    },
    /// A kubeconfig is there and cannot be used.
    #[error("cannot use the kubeconfig")]
    Kubeconfig(#[source] Box<kube::config::KubeconfigError>),
    /// The context that was asked for is in no kubeconfig.
    #[error(
        "context {context:?} is not in the kubeconfig; available: {}",
        list(known)
    )]
    UnknownContext { context: String, known: Vec<String> },
    /// The cluster or the user that was asked for is in no kubeconfig.
    #[error("{what} {name:?} is not in the kubeconfig; available: {}", list(known))]
    UnknownEntry {
        /// `cluster` or `user`.
        what: &'static str,
        name: String,
        known: Vec<String>,
    },
    /// No context was asked for, and the kubeconfig names none.
    #[error("the kubeconfig has no current context; available: {}", list(known))]
    NoCurrentContext { known: Vec<String> },
    /// A subject lives in a cluster that the chain's file does not name.
    #[error("the chain spec has no entry for cluster {cluster:?}")]
    UnknownCluster {
        /// Its name in the spec.
        cluster: String,
    },
    /// One of the clusters of a chain cannot be used.
    #[error("cluster {cluster:?}")]
    InCluster {
        /// Its name in the spec.
        cluster: String,
        #[source]
        source: Box<ClusterError>,
    },
    /// A context leads to another cluster than the one in which the chain has objects.
    #[error(
        "context {context:?} now points to a different cluster: namespace {namespace:?} of cluster {cluster:?} has the \
         UID {found}, expected {recorded}"
    )]
    WrongCluster {
        /// Its name in the spec.
        cluster: String,
        context: String,
        /// The chain's namespace there.
        namespace: String,
        /// UID of the namespace that was found.
        found: String,
        /// UID of the namespace in which the chain lives.
        recorded: String,
    },
    /// Two entries of the chain's file mean the same namespace.
    #[error("{one} and {other} are the same namespace of the same cluster")]
    DuplicateCluster {
        /// The first: `cluster "west"`.
        one: String,
        /// The second, or `the home of the chain`.
        other: String,
    },
    /// The namespace has only a home reference of the chain, and its home is in another cluster.
    #[error("chain {chain:?} is managed from {home}")]
    HomeInOtherCluster {
        chain: String,
        /// Where it is, as the home reference says.
        home: HomeLocation,
    },
    /// The namespace has a home reference of the chain, and the user may not read the head in its home.
    #[error(
        "chain {chain:?} is managed from namespace {home:?}, which you do not have permission to read"
    )]
    HomeForbidden {
        chain: String,
        /// Namespace of its head.
        home: String,
        #[source]
        source: Box<ClusterError>,
    },
    /// The namespace has a home reference of the chain, and there is no such chain where it leads.
    #[error(
        "configmap/chain-{chain} in namespace {place:?} refers to chain {chain:?} in namespace {home:?}, but that chain does not exist"
    )]
    HomeMissing {
        chain: String,
        /// The namespace of the home reference.
        place: String,
        /// The namespace that it names as the home.
        home: String,
    },
    /// A connection flag has a value that cannot be used.
    #[error("{flag}: {reason}")]
    Flag {
        /// The flag, e.g. `--server`.
        flag: &'static str,
        /// Why not; never the value of a token.
        reason: String,
    },
    /// The CA bundle of a kubeconfig cluster cannot be parsed.
    #[error("invalid certificate authority of cluster {cluster:?} in the kubeconfig: expected PEM")]
    InvalidCertificateAuthority {
        /// The cluster's name in the kubeconfig.
        cluster: String,
    },
    /// The `server` of a kubeconfig cluster cannot be parsed.
    #[error("invalid server of cluster {cluster:?} in the kubeconfig: {SERVER_FORMAT}")]
    InvalidServer { cluster: String },
    /// The bearer token is not valid in an HTTP header.
    #[error("invalid bearer token: it contains a line break or a control character")]
    InvalidToken,
    /// The user's `tokenFile` does not contain a token.
    #[error("cannot read the token file {path}")]
    TokenFile {
        path: String,
        #[source]
        source: std::io::Error,
    },
    /// The proxy setting is invalid.
    #[error(transparent)]
    Proxy(#[from] ProxyError),
    /// The kubeconfig's exec plugin is missing, or did not return credentials.
    #[error("cannot get credentials from the kubeconfig's exec plugin {command:?}")]
    CredentialPlugin {
        /// The plugin's executable.
        command: String,
        /// The kubeconfig's `installHint`.
        install_hint: Option<String>,
        #[source]
        source: ClientError,
    },
    /// The client could not be set up, e.g. for its certificates.
    #[error("cannot set up a connection to {server}")]
    Setup {
        server: String,
        #[source]
        source: ClientError,
    },
    /// No answer, after all attempts.
    #[error("cannot reach the API server {server} ({what}; {attempts} attempts)")]
    Unreachable {
        server: String,
        what: String,
        /// How often it was tried.
        attempts: u32,
        #[source]
        source: ClientError,
    },
    /// No answer in time, after all attempts.
    #[error("the API server {server} did not respond to {what} within {} s", after.as_secs())]
    Timeout {
        server: String,
        what: String,
        /// How long one attempt may take.
        after: Duration,
    },
    /// HTTP 401.
    #[error(
        "the API server {server} does not accept the credentials of context {context:?} (401 Unauthorized)"
    )]
    Unauthorized {
        server: String,
        /// The context's name, "" in a pod.
        context: String,
    },
    /// HTTP 403 for want of rights.
    #[error("not allowed to {} {}{}: {}", .0.verb, .0.qualified(), in_namespace(&.0.namespace), .0.message)]
    Forbidden(Box<Denial>),
    /// The server refused the object: it is invalid, over quota, or against an admission rule.
    #[error("{what}: rejected by the API server ({code}): {message}")]
    Refused {
        what: String,
        code: u16,
        message: String,
    },
    /// HTTP 404.
    #[error("{what} not found: {message}")]
    NotFound { what: String, message: String },
    /// HTTP 409 on create.
    #[error("{what} already exists")]
    AlreadyExists { what: String },
    /// HTTP 409: somebody else changed it first.
    #[error("{what} was modified by another client at the same time: {message}")]
    Conflict { what: String, message: String },
    /// HTTP 409 of server-side apply: fields that other managers own.
    #[error("{}", field_conflicts(what, conflicts))]
    FieldConflict {
        what: String,
        /// The fields and their owners.
        conflicts: Vec<FieldConflict>,
    },
    /// 429 or 5xx, after all attempts.
    #[error("{what}: the server failed {attempts} times ({code}): {message}")]
    ServerFailure {
        what: String,
        code: u16,
        message: String,
        /// How often it was tried.
        attempts: u32,
    },
    /// The response is not valid JSON.
    #[error("{what}: cannot read the server's response")]
    InvalidResponse {
        what: String,
        #[source]
        source: serde_json::Error,
    },
    /// An object of the plan has no kind, name or version.
    #[error("an object in the plan has no {field}: {what}")]
    IncompleteObject {
        field: &'static str,
        /// What is known of it.
        what: String,
    },
    /// The cluster does not serve this kind.
    #[error("the cluster has no kind {kind} in {api_version}")]
    UnknownKind {
        /// e.g. `monitoring.coreos.com/v1`.
        api_version: String,
        /// e.g. `ServiceMonitor`.
        kind: String,
    },
    /// An object of that name exists and belongs to no chain, so that only `--adopt` takes it over.
    #[error(
        "{what} in namespace {namespace:?} already exists and does not belong to chain {chain:?} ({owner})"
    )]
    NotOwnedByChain {
        what: String,
        namespace: String,
        /// The chain that has an object of this name in its plan.
        chain: String,
        /// Who owns it, as its labels say.
        owner: String,
    },
    /// An object of that name belongs to another chain, and is never taken over.
    #[error(
        "{what} in namespace {namespace:?} cannot be used by chain {chain:?}: it belongs to {owner}"
    )]
    OwnedByOtherChain {
        what: String,
        namespace: String,
        /// The chain that has an object of this name in its plan.
        chain: String,
        /// The other chain, with its home and whether it was deleted.
        owner: String,
        /// How to choose another name.
        hint: String,
    },
    /// An object is being deleted and does not disappear in time.
    #[error("{what} in namespace {namespace:?} is still being deleted after {} s{}", after.as_secs(), held_by(finalizers))]
    Terminating {
        what: String,
        namespace: String,
        after: Duration,
        finalizers: Vec<String>,
    },
    /// A workload did not become ready in time.
    #[error("{what} did not become ready within {} s: {why}", after.as_secs())]
    NotReady {
        what: String,
        after: Duration,
        /// Why not, as far as the cluster shows.
        why: String,
    },
    /// Several workloads did not become ready in time.
    #[error("{count} of {total} workloads are not ready after {} s:\n{}", after.as_secs(), lines(unready))]
    ManyNotReady {
        count: usize,
        /// Each reason once, with the names of the workloads that it holds for.
        unready: Vec<String>,
        /// How many there are in all.
        total: usize,
        after: Duration,
    },
    /// A container failed, and its plugin does not expect a retry to help.
    #[error("{0}")]
    ContainerFailed(Box<crate::watch::FailedContainer>),
    /// A workload was deleted while it was waited for.
    #[error("{what} was deleted before it became ready")]
    DeletedWhileWaiting {
        /// The workload's chain.
        chain: String,
        what: String,
    },
    /// An update stopped because too many members of a disruption group are down.
    #[error("{} stopped before {member}: {reason}", update_of(group))]
    GroupStopped {
        group: String,
        /// The member that was to be next, or that did not come up.
        member: String,
        reason: String,
    },
    /// A plugin's health gate failed.
    #[error("{} stopped after {member}: the health check failed", update_of(group))]
    HealthGate {
        group: String,
        /// The member that was just updated.
        member: String,
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// A plugin could not tell the order of an update, or how many members may be down.
    #[error(
        "{} stopped: the plugin cannot determine which members to update next",
        update_of(group)
    )]
    UpdateOrder {
        group: String,
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// This run does not hold the operation lock, or has lost it.
    #[error(transparent)]
    Lock(#[from] LockError),
    /// An error of reading or writing a head, vault or revision.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// Several errors of one wave.
    #[error("{} objects failed:\n{}", .0.len(), lines(&.0.iter().map(|it| one_line(it)).collect::<Vec<_>>()))]
    Multiple(Vec<ClusterError>),
}

impl ClusterError {
    /// Returns the error for a failed exec plugin.
    pub(super) fn credential_plugin(
        plugin: &kube::config::ExecConfig,
        source: ClientError,
    ) -> Self {
        Self::CredentialPlugin {
            command: plugin.command.clone().unwrap_or_default(),
            install_hint: plugin.install_hint.clone().filter(|hint| !hint.is_empty()),
            source,
        }
    }

    /// Whether the object that was asked for is not there.
    pub fn is_not_found(&self) -> bool {
        matches!(self, Self::NotFound { .. })
    }

    /// Whether rights are missing.
    pub fn is_forbidden(&self) -> bool {
        matches!(self, Self::Forbidden(_))
    }

    /// Whether the home of a chain cannot be reached from a home reference. The chain's objects in this namespace can
    /// still be shown.
    pub fn is_home_unavailable(&self) -> bool {
        matches!(
            self,
            Self::HomeInOtherCluster { .. } | Self::HomeForbidden { .. } | Self::HomeMissing { .. }
        )
    }

    /// Whether the server refused a Service for its node ports: one is in use, or out of range.
    pub fn is_about_node_ports(&self) -> bool {
        match self {
            Self::Refused { message, .. } => message.contains("provided port is "),
            Self::InCluster { source, .. } => source.is_about_node_ports(),
            Self::Multiple(errors) => errors.iter().any(Self::is_about_node_ports),
            _ => false,
        }
    }

    /// Whether other objects would fail in the same way, so that it is no use to go on.
    pub fn is_fatal(&self) -> bool {
        matches!(
            self,
            Self::InCluster { .. }
                | Self::Unreachable { .. }
                | Self::CredentialPlugin { .. }
                | Self::Timeout { .. }
                | Self::Unauthorized { .. }
                | Self::Lock(_)
        )
    }
}

fn list(names: &[String]) -> String {
    if names.is_empty() {
        "none".to_owned()
    } else {
        names.join(", ")
    }
}

fn in_namespace(namespace: &str) -> String {
    if namespace.is_empty() {
        String::new()
    } else {
        format!(" in namespace {namespace:?}")
    }
}

fn held_by(names: &[String]) -> String {
    if names.is_empty() {
        String::new()
    } else {
        format!(" (blocked by {})", names.join(", "))
    }
}

fn lines(items: &[String]) -> String {
    let mut text = String::new();
    for item in items {
        text.push_str("  ");
        text.push_str(item);
        text.push('\n');
    }
    text.trim_end().to_owned()
}

/// An error with its causes on one line, for lists of errors and warnings.
pub fn one_line(error: &(dyn std::error::Error + 'static)) -> String {
    let mut text = error.to_string();
    let mut source = error.source();
    while let Some(cause) = source {
        let cause_text = cause.to_string();
        if !text.contains(&cause_text) {
            text.push_str(": ");
            text.push_str(&cause_text);
        }
        source = cause.source();
    }
    text
}
