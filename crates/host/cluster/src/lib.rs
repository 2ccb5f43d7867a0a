//! The Kubernetes layer: connections, stored state, apply, prune, logs and watches.
//!
//! Only this crate talks to an API server. All requests except streams go through [`request`], which retries them, limits their
//! concurrency and describes them in errors. The crate prints nothing. Callers observe progress through [`apply::Hooks`] and
//! [`watch::Progress`].

pub mod addresses;
pub mod apply;
pub mod assigned_ports;
pub mod attach;
pub mod capacity;
pub mod changes;
pub mod checkpoint;
pub mod clock;
pub mod clusters;
pub mod compare;
pub mod connect;
pub mod copy;
#[doc(hidden)]
pub mod crash_logs;
pub mod delete;
pub mod difference;
pub mod error;
pub mod events;
pub mod exec;
pub mod forward;
mod git_head;
mod head_object;
mod heads;
mod home_reference_object;
mod home_references;
mod kubeconfig;
pub mod labels;
pub mod live;
pub mod live_files;
pub mod logs;
pub mod lost_record;
#[doc(hidden)]
pub mod mounted_keys;
pub mod network_policy;
pub mod object_api;
pub mod outage;
mod parts;
pub mod platform;
mod pod_security;
pub mod predecessor;
pub mod preflight;
pub mod prune;
mod quota;
pub mod readiness;
mod record_manifests;
mod relay;
pub mod request;
mod request_log;
pub mod rights;
mod rollout;
pub mod routes;
pub mod scheduling;
mod server_warnings;
pub mod silence;
pub mod snapshots;
pub mod spread;
pub mod status;
pub mod stop_order;
mod storage_class;
pub mod store;
mod tar;
mod tar_process;
mod token_file;
mod transport;
mod vault_object;
pub mod vaults;
pub mod volume_pod;
pub mod volume_stream;
pub mod volume_usage;
pub mod wait;
mod wakeup;
pub mod watch;
pub mod write_guard;

pub use chain_model::reasons;
pub use clusters::Clusters;
pub use connect::{ConnectFlags, Connection, namespace_of};
pub use error::ClusterError;
pub use heads::{OtherNamespace, OtherNamespaces, Records, heads, list_other_namespaces, records};
pub use home_references::{KindsByNamespace, home_of};
pub use kubeconfig::read_kubeconfig_file;
pub use record_manifests::record_manifests;
pub use store::ClusterStore;

/// Builds the key Secret that `create` would write, for rendering manifests without a cluster.
pub fn vault_manifest(
    chain: &str,
    namespace: &str,
    name: &str,
    vault: &chain_model::state::Vault,
) -> Result<serde_json::Value, chain_model::state::StoreError> {
    vault_object::to_object(chain, namespace, name, vault)
}

/// Parses a key Secret from its manifest, such as one in a backup.
pub fn vault_from_manifest(
    object: &serde_json::Value,
) -> Result<chain_model::state::Vault, chain_model::state::StoreError> {
    vault_object::from_object(object)
}
