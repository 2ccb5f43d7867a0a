//! Checks that a copy has its namespaces to itself, and removes unfinished copies.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::Result;
use chain_cluster::labels::{label, meta};
use chain_cluster::request::ListQuery;
use chain_cluster::{ClusterStore, Connection, network_policy};
use chain_diagnostic::suggest;
use chain_engine::{Engine, Progress};
use chain_model::object::list;
use chain_model::spec::names::{invalid_namespace, is_system_namespace};
use chain_model::state::labels::{RECORD, UID};
use chain_model::state::{Head, Store as _, StoreError};
use serde_json::Value;

use super::CloneError;
use crate::delete;

/// Returns the namespaces of a chain.
pub(super) fn namespaces(head: &Head) -> BTreeSet<&str> {
    head.subjects
        .values()
        .map(|record| record.namespace.as_str())
        .collect()
}

/// Returns the chain with this name whose primary namespace the connection uses.
pub(super) async fn existing(connection: &Connection, chain: &str) -> Result<Option<Head>> {
    match ClusterStore::new(connection, chain, "", &connection.namespace)
        .load_head()
        .await
    {
        Err(StoreError::HomeElsewhere { .. }) => Ok(None),
        stored => Ok(stored?.map(|stored| stored.head)),
    }
}

/// Fails if the copy's policies would cut off another workload, or if another policy would open the copy. Returns whether the
/// namespaces contain an unfinished copy of the same chain.
pub(super) async fn check(connection: &Connection, head: &Head) -> Result<bool> {
    for name in namespaces(head) {
        let reserved = || is_system_namespace(name).then(|| "Kubernetes uses it".to_owned());
        if let Some(reason) = invalid_namespace(name).or_else(reserved) {
            return Err(CloneError::InvalidNamespace(name.to_owned(), reason).into());
        }
    }
    let earlier = existing(connection, &head.chain)
        .await?
        .filter(|earlier| earlier.copy().is_some());
    if earlier
        .as_ref()
        .is_some_and(|earlier| !earlier.is_unfinished_copy())
    {
        let (namespace, chain) = (connection.namespace.clone(), head.chain.clone());
        let purge = suggest!("delete", chain, "--purge")
            .in_context(&connection.context_name)
            .in_namespace(&namespace);
        return Err(CloneError::Exists {
            namespace,
            chain,
            purge: Box::new(purge),
        }
        .into());
    }
    let is_foreign = |object: &&Value| {
        earlier
            .as_ref()
            .is_none_or(|earlier| label(object, UID) != earlier.uid)
    };
    for name in namespaces(head) {
        let namespace = name.to_owned();
        // The pods of an unfinished copy have no UID label.
        let pods = if earlier.is_some() {
            "!chain.dev/chain"
        } else {
            ""
        };
        for (version, kind, labels) in [
            ("v1", "ConfigMap", RECORD),
            ("apps/v1", "StatefulSet", ""),
            ("v1", "Pod", pods),
        ] {
            let kind = connection.kind_of(version, kind).await?;
            let objects = connection
                .list(
                    &kind,
                    name,
                    ListQuery {
                        labels,
                        metadata_only: true,
                        ..ListQuery::default()
                    },
                )
                .await?;
            if let Some(object) = objects.iter().find(is_foreign) {
                return Err(CloneError::NamespaceInUse {
                    namespace,
                    object: kind.show(meta(object, "name")),
                }
                .into());
            }
        }
        let policies = network_policy::in_namespace(connection, name)
            .await?
            .unwrap_or_default();
        if let Some(policy) = policies
            .iter()
            .filter(is_foreign)
            .find(|policy| is_open(policy))
        {
            return Err(CloneError::OpenPolicy {
                namespace,
                policy: meta(policy, "name").to_owned(),
            }
            .into());
        }
    }
    Ok(earlier.is_some())
}

/// Returns whether a policy allows anything but DNS to cross the border of its namespace.
fn is_open(policy: &Value) -> bool {
    [("ingress", "from"), ("egress", "to")]
        .into_iter()
        .any(|(direction, side)| {
            list(policy, &["spec", direction]).iter().any(|rule| {
                let (peers, ports) = (list(rule, &[side]), list(rule, &["ports"]));
                let is_dns = !ports.is_empty()
                    && ports.iter().all(|port| {
                        port.get("port").is_some_and(|port| *port == 53)
                            && port.get("endPort").is_none()
                    });
                let is_far = |peer: &Value| {
                    peer.get("namespaceSelector")
                        .or(peer.get("ipBlock"))
                        .is_some()
                };
                !is_dns && (peers.is_empty() || peers.iter().any(is_far))
            })
        })
}

/// Purges the chain in the engine's namespace, but only if it is an unfinished copy.
pub(super) async fn purge(engine: &Engine, chain: &str, timeout: Duration) -> Result<()> {
    let connection = Connection::open(&engine.connect).await?;
    if existing(&connection, chain)
        .await?
        .is_some_and(|head| head.is_unfinished_copy())
    {
        let request = delete::Request {
            chain: chain.to_owned(),
            purge: true,
            timeout,
            allow_quorum_loss: true,
        };
        let mut plan = Box::pin(delete::plan(engine, request)).await?;
        Box::pin(delete::run(engine, &mut plan, &Progress::default())).await?;
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn only_a_policy_that_crosses_the_namespace_is_open() {
        for (spec, expected) in [
            (json!({"policyTypes": ["Ingress", "Egress"]}), false),
            (json!({"ingress": [{"from": [{"podSelector": {}}]}]}), false),
            (json!({"egress": [{"ports": [{"port": 53}]}]}), false),
            (
                json!({"egress": [{"ports": [{"port": 53, "endPort": 8000}]}]}),
                true,
            ),
            (json!({"egress": [{}]}), true),
            (
                json!({"ingress": [{"from": [{"namespaceSelector": {}}]}]}),
                true,
            ),
            (
                json!({"egress": [{"to": [{"ipBlock": {"cidr": "192.0.2.0/24"}}]}]}),
                true,
            ),
        ] {
            assert_eq!(is_open(&json!({"spec": spec})), expected, "{spec}");
        }
    }
}
