//! The Kubernetes layer: connections, stored state, apply, prune, logs and watches.
//!
//! Only this crate talks to an API server. All requests except streams go through [`request`], which retries them, limits their
//! concurrency and describes them in errors. The crate prints nothing. Callers observe progress through [`apply::Hooks`] and
//! [`watch::Progress`].

mod api;
mod checks;
pub mod error;
mod monitoring;
mod network;
mod objects;
mod pods;
mod state;
mod volumes;

// The source folders group the modules by topic. Re-export the modules here, so that other crates import them from the crate root.
pub use api::{clock, clusters, connect, object_api, request, silence, write_guard};
pub use checks::{capacity, platform, preflight, rights, scheduling, spread};
pub use monitoring::{changes, events, outage, readiness, status, wait, watch};
pub use network::{addresses, assigned_ports, network_policy, routes};
pub use objects::{
    apply, compare, delete, difference, labels, live, live_files, predecessor, prune, stop_order,
};
pub use pods::{attach, copy, exec, forward, logs, relay};
pub use state::{lost_record, store, vaults};
pub use volumes::{checkpoint, snapshots, volume_pod, volume_stream, volume_usage};
pub use {pods::crash_logs, state::mounted_keys};

pub use api::kubeconfig::read_kubeconfig_file;
pub use chain_model::reasons;
pub use clusters::Clusters;
pub use connect::{ConnectFlags, Connection, namespace_of};
pub use error::ClusterError;
pub use state::heads::{
    OtherNamespace, OtherNamespaces, Records, heads, list_other_namespaces, records,
};
pub use state::home_references::{KindsByNamespace, home_of};
pub use state::record_manifests::record_manifests;
pub use store::ClusterStore;

/// Builds the key Secret that `create` would write, for rendering manifests without a cluster.
pub fn vault_manifest(
    chain: &str,
    namespace: &str,
    name: &str,
    vault: &chain_model::state::Vault,
) -> Result<serde_json::Value, chain_model::state::StoreError> {
    state::vault_object::to_object(chain, namespace, name, vault)
}

/// Parses a key Secret from its manifest, such as one in a backup.
pub fn vault_from_manifest(
    object: &serde_json::Value,
) -> Result<chain_model::state::Vault, chain_model::state::StoreError> {
    state::vault_object::from_object(object)
}
