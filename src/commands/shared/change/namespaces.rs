//! The namespaces of a chain: missing ones are created before anything is written into them.

use std::collections::{BTreeMap, BTreeSet};

use super::part::Part;
use crate::commands::cluster_suffix;
use crate::ui::Printer;
use chain_cluster::preflight::{self, NamespaceState};
use chain_cluster::{Clusters, Connection};

/// Namespaces, as (cluster, namespace), that do not exist or are not known to.
pub(super) type MissingNamespaces = BTreeSet<(String, String)>;

/// All namespaces in which the chain has something.
pub(super) fn every_namespace(parts: &[Part]) -> MissingNamespaces {
    let of = |part: &Part| {
        let cluster = part.cluster.clone();
        let names = part.namespaces.clone().into_iter();
        names.map(move |name| (cluster.clone(), name))
    };
    parts.iter().flat_map(of).collect()
}

/// Creates those that do not exist. Returns the state of all.
pub(super) async fn create_namespaces(
    clusters: &Clusters,
    missing: &MissingNamespaces,
    printer: &Printer,
) -> anyhow::Result<BTreeMap<(String, String), NamespaceState>> {
    let mut states = BTreeMap::new();
    for (cluster, name) in missing {
        let ensured = preflight::ensure_namespace(clusters.of(cluster)?, name).await;
        let (state, made) = ensured.map_err(|error| error.of_cluster(cluster))?;
        if made {
            let suffix = cluster_suffix(cluster);
            printer.line(&format!("namespace/{name} created{suffix}"))?;
        }
        states.insert((cluster.clone(), name.clone()), state);
    }
    Ok(states)
}

/// The home of a chain, as (cluster, namespace).
pub(super) fn home_key(connection: &Connection) -> (String, String) {
    (String::new(), connection.namespace.clone())
}

/// The UID of a namespace that exists and may be read.
pub(super) fn namespace_uid(state: Option<&NamespaceState>) -> Option<String> {
    match state {
        Some(NamespaceState::Exists { uid, .. }) => Some(uid.clone()),
        _ => None,
    }
}
