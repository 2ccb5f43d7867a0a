//! Keeps a chain's keys out of other people's namespaces. A stack may derive a namespace from a common name, such as `org1`, and anyone who
//! can read the Secrets there could act as that organization.

use std::collections::BTreeSet;

use chain_cluster::lost_record::places_of;
use chain_cluster::preflight::NamespaceState;
use chain_model::object::objects_with;
use chain_model::state::{ClusterNamespace, Head};

use super::checks;
use super::checks::NamespaceStates;
use super::{ChangeError, Plan};

/// Returns the value that marks the namespaces which a chain creates. It has no UID, because they outlive a purge.
pub fn created_for(head: &Head, home: &str) -> String {
    format!("{home}/{}", head.chain)
}

/// Refuses to start using a namespace that exists or cannot be read, unless the chain has created it, or the user has chosen it.
pub(super) fn check_namespaces(plan: &Plan, states: &NamespaceStates) -> Result<(), ChangeError> {
    let (prepared, clusters) = (&plan.prepared, &plan.chain.clusters);
    let own = created_for(&prepared.head, &plan.chain.primary.namespace);
    let stored = prepared.stored.as_ref();
    let used = stored
        .map(|stored| places_of(&stored.head))
        .unwrap_or_default();
    let entries = objects_with(&prepared.revision.spec, "namespace").into_iter();
    let chosen: BTreeSet<_> = entries
        .filter_map(|entry| entry.get("namespace")?.as_str())
        .collect();
    let foreign = states.iter().filter(|(place @ (cluster, name), state)| {
        let is_free = match state {
            NamespaceState::Missing => true,
            NamespaceState::Exists { created_for, .. } => *created_for == own,
            NamespaceState::Unknown => false,
        };
        let is_primary = clusters
            .of(cluster)
            .is_ok_and(|connection| connection.namespace == *name);
        !(is_free || is_primary || used.contains(*place) || chosen.contains(name.as_str()))
    });
    let places: Vec<String> = foreign
        .map(|((cluster, namespace), _)| ClusterNamespace { cluster, namespace }.to_string())
        .collect();
    if places.is_empty() || plan.request.options.adopt {
        return Ok(());
    }
    Err(ChangeError::ForeignNamespaces {
        places,
        alternative: checks::single_namespace_flag(plan),
    })
}
