//! Errors of all cluster operations. A message names the object, and a hint gives the next step.
//!
//! [`crate::request`] converts every failed response to one of these errors, so the wording is consistent across commands. Errors quote
//! the API server's messages but never request bodies, so they contain no Secret data.

mod client;
mod conflict;
mod denial;

use std::time::Duration;

use self::conflict::field_conflicts;
use crate::api::kubeconfig::SERVER_FORMAT;
use crate::rights::role_yaml;
use chain_diagnostic::{
    Diagnose, Diagnostic, Suggestion, Text, indented, suggest, text, with_causes,
};
use chain_model::state::Head;
use chain_model::state::HomeLocation;
use chain_model::state::lock::LockError;
use chain_model::state::store::StoreError;
use chain_process::proxy::ProxyError;

pub use client::ClientError;
pub use conflict::FieldConflict;
pub use denial::Denial;

/// The group name for workloads without a disruption group, such as add-ons.
pub(crate) const NO_GROUP: &str = "(no group)";

fn update_of(group: &str) -> String {
    if group == NO_GROUP {
        "the update".to_owned()
    } else {
        format!("update of group {group:?}")
    }
}

/// An error from a cluster operation.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum ClusterError {
    /// Neither a kubeconfig nor an in-cluster configuration was found.
    #[error(
        "no kubeconfig found: {searched} does not exist, and the command is not running in a pod"
    )]
    #[hint(
        "set KUBECONFIG or pass --kubeconfig; to render without a cluster, use `create --dry-run=client`"
    )]
    NoKubeconfig {
        /// The path that was searched.
        searched: String,
    },
    /// A kubeconfig exists but is unusable.
    #[error("cannot use the kubeconfig")]
    Kubeconfig(#[source] Box<kube::config::KubeconfigError>),
    /// The requested context is not in the kubeconfig.
    #[error(
        "context {context:?} is not in the kubeconfig; available: {}",
        list(known)
    )]
    #[hint("pass --context; to list the contexts, run: {}", Suggestion::kubectl(["config", "get-contexts"]))]
    UnknownContext { context: String, known: Vec<String> },
    /// The requested cluster or user is not in the kubeconfig.
    #[error("{what} {name:?} is not in the kubeconfig; available: {}", list(known))]
    UnknownEntry {
        /// Either `cluster` or `user`.
        what: &'static str,
        name: String,
        known: Vec<String>,
    },
    /// No context was requested, and the kubeconfig has no current context.
    #[error("the kubeconfig has no current context; available: {}", list(known))]
    #[hint("pass --context; to list the contexts, run: {}", Suggestion::kubectl(["config", "get-contexts"]))]
    NoCurrentContext { known: Vec<String> },
    /// A node or organization is assigned to a cluster that the chain file does not list.
    #[error("the chain spec has no entry for cluster {cluster:?}")]
    #[hint("add the cluster to chain.yaml: clusters: {{{cluster}: {{context: NAME}}}}")]
    UnknownCluster {
        /// The cluster's name in the spec.
        cluster: String,
    },
    /// An error occurred in one of the chain's additional clusters.
    #[error("cluster {cluster:?}")]
    InCluster {
        /// The cluster's name in the spec.
        cluster: String,
        #[source]
        source: Box<ClusterError>,
    },
    /// A context no longer points to the cluster that holds the chain's objects.
    #[error(
        "context {context:?} now points to a different cluster: namespace {namespace:?} of cluster {cluster:?} has the \
         UID {found}, expected {recorded}"
    )]
    #[hint(
        "change context {context:?} in the kubeconfig so that it points to the original cluster"
    )]
    WrongCluster {
        /// The cluster's name in the spec.
        cluster: String,
        context: String,
        /// The chain's namespace in that cluster.
        namespace: String,
        /// The UID of the namespace that was found.
        found: String,
        /// The namespace UID recorded in the chain's state.
        recorded: String,
    },
    /// Two entries in the chain file refer to the same namespace.
    #[error("{one} and {other} are the same namespace of the same cluster")]
    #[hint(
        "give each cluster its own context or namespace; a chain in a single cluster needs no entry under `clusters`"
    )]
    DuplicateCluster {
        /// The first entry, such as `cluster "west"`.
        one: String,
        /// The second entry, or `the chain's primary namespace`.
        other: String,
    },
    /// The chain is managed from a namespace in another cluster. This namespace has only a `ConfigMap` that refers to that primary
    /// namespace.
    #[error("chain {chain:?} is managed from {home}")]
    #[hint(home.hint())]
    HomeInOtherCluster {
        chain: String,
        /// The location of the primary namespace, according to the reference `ConfigMap`.
        home: HomeLocation,
    },
    /// The chain is managed from another namespace, and the user may not read the chain's state `ConfigMap` there.
    #[error(
        "chain {chain:?} is managed from namespace {home:?}, which you do not have permission to read"
    )]
    HomeForbidden {
        chain: String,
        /// The chain's primary namespace.
        home: String,
        #[source]
        source: Box<ClusterError>,
    },
    /// A reference `ConfigMap` in this namespace points to the primary namespace of a chain, but the chain does not exist there.
    #[error(
        "configmap/chain-{chain} in namespace {place:?} refers to chain {chain:?} in namespace {home:?}, but its state is missing"
    )]
    #[hint(Head::lost_state_hint(chain, home))]
    HomeMissing {
        chain: String,
        /// The namespace of the reference `ConfigMap`.
        place: String,
        /// The chain's primary namespace, according to the reference `ConfigMap`.
        home: String,
    },
    /// A connection flag has an invalid value.
    #[error("{flag}: {reason}")]
    Flag {
        /// The flag, e.g. `--server`.
        flag: &'static str,
        /// Why the value is invalid. Never contains a token.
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
    #[hint(source.is_missing_executable().then(|| install_hint.clone().unwrap_or_else(|| format!("install {command:?}, or correct `exec.command` in the kubeconfig"))))]
    CredentialPlugin {
        /// The plugin's executable.
        command: String,
        /// The kubeconfig's `installHint`.
        install_hint: Option<String>,
        #[source]
        source: ClientError,
    },
    /// The client could not be created, for example because a certificate is invalid.
    #[error("cannot set up a connection to {server}")]
    Setup {
        server: String,
        #[source]
        source: ClientError,
    },
    /// All attempts to reach the API server failed.
    #[error("cannot reach the API server {server} ({what}; {attempts} attempts)")]
    #[hint(check_server(server))]
    Unreachable {
        server: String,
        what: String,
        /// The number of attempts.
        attempts: u32,
        #[source]
        source: ClientError,
    },
    /// The request timed out, and no retries are left.
    #[error("the API server {server} did not respond to {what} within {} s", after.as_secs())]
    #[hint(check_server(server))]
    Timeout {
        server: String,
        what: String,
        /// The timeout for one attempt.
        after: Duration,
    },
    /// The API server rejected the credentials (HTTP 401).
    #[error(
        "the API server {server} does not accept the credentials of context {context:?} (401 Unauthorized)"
    )]
    #[hint(
        "log in again (the token or certificate may have expired), or pass --context or --token"
    )]
    Unauthorized {
        server: String,
        /// The context's name, or "" when running in a pod.
        context: String,
    },
    /// The user lacks an RBAC permission (HTTP 403).
    #[error("not allowed to {} {}{}: {}", .0.verb, .0.qualified(), in_namespace(&.0.namespace), .0.message)]
    #[hint("ask an administrator for these permissions:\n{}", role_yaml("kubectl-chain", &.0.namespace, [.0.right()]))]
    Forbidden(Box<Denial>),
    /// The API server rejected the object because it is invalid, exceeds a quota or violates an admission rule.
    #[error("{what}: rejected by the API server ({code}): {message}")]
    #[hint(self.is_about_node_ports().then_some("choose another first port with --expose-port"))]
    Refused {
        what: String,
        code: u16,
        message: String,
    },
    /// The object does not exist (HTTP 404).
    #[error("{what} not found: {message}")]
    NotFound { what: String, message: String },
    /// The object to create already exists (HTTP 409).
    #[error("{what} already exists")]
    AlreadyExists { what: String },
    /// Another client modified the object first (HTTP 409).
    #[error("{what} was modified by another client at the same time: {message}")]
    #[hint("run the same command again")]
    Conflict { what: String, message: String },
    /// A server-side apply conflicts with fields that other managers own (HTTP 409).
    #[error("{}", field_conflicts(what, conflicts))]
    #[hint(conflict::conflict_hint(conflicts))]
    FieldConflict {
        what: String,
        /// The fields and their owners.
        conflicts: Vec<FieldConflict>,
    },
    /// The API server responded with HTTP 429 or 5xx, and no retries are left.
    #[error("{what}: the server failed {attempts} times ({code}): {message}")]
    #[hint("run the same command again")]
    ServerFailure {
        what: String,
        code: u16,
        message: String,
        /// The number of attempts.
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
        /// A description of the incomplete object.
        what: String,
    },
    /// The cluster does not serve this kind.
    #[error("the cluster has no kind {kind} in {api_version}")]
    UnknownKind {
        /// For example, `monitoring.coreos.com/v1`.
        api_version: String,
        /// For example, `ServiceMonitor`.
        kind: String,
    },
    /// An object with this name exists and belongs to no chain. Taking it over requires `--adopt`.
    #[error(
        "{what} in namespace {namespace:?} already exists and does not belong to chain {chain:?} ({owner})"
    )]
    #[hint("choose another name for the chain, delete the object, or pass --adopt to take it over")]
    NotOwnedByChain {
        what: String,
        namespace: String,
        /// The chain that needs this object name.
        chain: String,
        /// The object's owner, according to its labels.
        owner: String,
    },
    /// An object with this name belongs to another chain, and can never be taken over.
    #[error(
        "{what} in namespace {namespace:?} cannot be used by chain {chain:?}: it belongs to {owner}"
    )]
    #[hint(hint)]
    OwnedByOtherChain {
        what: String,
        namespace: String,
        /// The chain that needs this object name.
        chain: String,
        /// The other chain, its primary namespace, and whether it was deleted.
        owner: String,
        /// How to choose another name.
        hint: String,
    },
    /// The deletion of an object did not complete in time.
    #[error("{what} in namespace {namespace:?} is still being deleted after {} s{}", after.as_secs(), held_by(finalizers))]
    #[hint(
        "find what blocks the deletion with `{}`, then run the same command again",
        Suggestion::kubectl(["describe", what]).in_namespace(namespace)
    )]
    Terminating {
        what: String,
        namespace: String,
        after: Duration,
        finalizers: Vec<String>,
    },
    /// A workload did not become ready in time.
    #[error("{what} did not become ready within {} s: {why}", after.as_secs())]
    #[hint(RESUME)]
    NotReady {
        what: String,
        after: Duration,
        /// The reason, as far as the cluster reports it.
        why: String,
    },
    /// Several workloads did not become ready in time.
    #[error("{count} of {total} workloads are not ready after {} s:{}", after.as_secs(), indented(unready))]
    #[hint(RESUME)]
    ManyNotReady {
        count: usize,
        /// Each distinct reason, with the names of the affected workloads.
        unready: Vec<String>,
        /// The total number of workloads.
        total: usize,
        after: Duration,
    },
    /// A container failed. The plugin that defines the container has declared that a retry does not help.
    #[error("{}", .0.describe())]
    #[hint(
        "fix the cause, then run the same command again; for the full output, run: {}",
        Suggestion::kubectl(["logs", &.0.pod, "-c", &.0.container]).in_namespace(&.0.namespace)
    )]
    ContainerFailed(Box<crate::watch::FailedContainer>),
    /// A workload was deleted before it became ready.
    #[error("{what} was deleted before it became ready")]
    #[hint("to recreate the workload, run: {}", suggest!("apply", chain))]
    DeletedWhileWaiting {
        /// The workload's chain.
        chain: String,
        what: String,
    },
    /// A rolling update stopped because too many workloads of a disruption group are down.
    #[error("{} stopped before {member}: {reason}", update_of(group))]
    #[hint(RESUME)]
    GroupStopped {
        group: String,
        /// The workload that was to be updated next, or that did not become ready.
        member: String,
        reason: Diagnostic,
    },
    /// A plugin's health check between restarts failed.
    #[error("{} stopped after {member}: the health check failed", update_of(group))]
    #[hint(RESUME)]
    HealthGate {
        group: String,
        /// The member that was just updated.
        member: String,
        #[source]
        source: Box<dyn std::error::Error + Send + Sync>,
    },
    /// A plugin could not determine the update order, or how many members may be down.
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
    /// Reading or writing a state `ConfigMap`, key Secret or revision failed.
    #[error(transparent)]
    Store(#[from] StoreError),
    /// Several objects failed while they were applied in parallel.
    #[error("{} objects failed:{}", .0.len(), indented(.0.iter().map(|error| with_causes(error))))]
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

    /// Returns whether the requested object does not exist.
    pub(crate) fn is_not_found(&self) -> bool {
        matches!(self, Self::NotFound { .. })
    }

    /// Returns whether the user lacks a permission.
    pub fn is_forbidden(&self) -> bool {
        matches!(self, Self::Forbidden(_))
    }

    /// Returns whether the error means that the chain's primary namespace cannot be reached from the current namespace. The chain's objects
    /// in the current namespace can still be shown.
    pub fn is_home_unavailable(&self) -> bool {
        matches!(
            self,
            Self::HomeInOtherCluster { .. } | Self::HomeForbidden { .. } | Self::HomeMissing { .. }
        )
    }

    /// Returns whether the API server rejected a Service because a node port is in use or out of range.
    pub fn is_about_node_ports(&self) -> bool {
        match self {
            Self::Refused { message, .. } => message.contains("provided port is "),
            Self::InCluster { source, .. } => source.is_about_node_ports(),
            Self::Multiple(errors) => errors.iter().any(Self::is_about_node_ports),
            _ => false,
        }
    }

    /// Returns whether other objects would fail in the same way, so that the operation should stop.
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

/// The hint after a rollout has stopped.
pub const RESUME: &str = "to continue once the cause is fixed, run the same command again";

fn check_server(server: &str) -> Text {
    let test = Suggestion::kubectl(["version"]);
    text!(
        "check that {server} is the right server (see --context, --server); to test the connection, run: {test}"
    )
}
