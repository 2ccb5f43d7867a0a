//! Validates a chain's additional clusters and the nodes' references to them.

use super::ResolveError;
use chain_model::spec::names::{invalid_label, invalid_namespace};
use chain_model::spec::{ChainSpec, LoadedSpec, Nodes};
use chain_runtime::nearest;

/// The longest name of a cluster, in characters.
const MAX_CLUSTER_NAME: usize = 63;

/// Validates the names and namespaces of the clusters, and checks that every node refers to a declared cluster.
pub(super) fn check_clusters(loaded: &LoadedSpec, spec: &ChainSpec) -> Result<(), ResolveError> {
    for (name, entry) in &spec.clusters {
        let wrong = [
            (String::new(), invalid_label(name, MAX_CLUSTER_NAME)),
            (
                "/namespace".to_owned(),
                entry.namespace.as_deref().and_then(invalid_namespace),
            ),
            (
                "/context".to_owned(),
                entry
                    .context
                    .is_empty()
                    .then(|| "expected the name of a kubeconfig context".to_owned()),
            ),
        ];
        for (key, why) in wrong {
            if let Some(why) = why {
                let pointer = format!("/spec/clusters/{name}{key}");
                let message = format!("clusters.{name}{}: {why}", key.replace('/', "."));
                return Err(loaded.refuse(&pointer, message, None).into());
            }
        }
    }
    let Some(Nodes::List(entries)) = &spec.nodes else {
        return Ok(());
    };
    for (index, entry) in entries.iter().enumerate() {
        let unknown = entry
            .cluster
            .as_ref()
            .filter(|name| !spec.clusters.contains_key(*name));
        let Some(name) = unknown else { continue };
        let hint = nearest(name, spec.clusters.keys().map(String::as_str)).map_or_else(
            || format!("define it under `clusters`: {name}: {{context: NAME}}"),
            |near| format!("did you mean `{near}`?"),
        );
        let pointer = format!("/spec/nodes/{index}/cluster");
        let message = format!("nodes[{index}]: unknown cluster `{name}`");
        return Err(loaded.refuse(&pointer, message, Some(hint)).into());
    }
    Ok(())
}
