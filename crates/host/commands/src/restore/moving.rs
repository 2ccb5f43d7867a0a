//! Adapts a chain's stored records to the namespace and cluster in which it is restored. The chain keeps its identity, including its UID.

use chain_model::spec::{ChainSpec, Nodes};
use chain_model::state::journal::Restore;
use chain_model::state::{Head, Phase};
use chain_render::exclusive::FIRST_PORT;
use chain_render::exclusive::is_node_port;

use super::RestoreError;
use crate::backup::Records;
use crate::backup::places::fixed_address;
use chain_engine::origin::Origin;

/// Returns the state record to store in the new primary namespace (`home`). The record marks the chain as stopped, and as being restored
/// from the backup with the ID `id`.
pub(super) fn head(saved: &Head, origin: &Origin, home: &str, id: &str) -> Head {
    let mut head = saved.clone();
    head.phase = Phase::Stopped;
    head.lock = None;
    head.applied = 0;
    // Forget the node ports that the original chain reserved. If those ports are already in use in this cluster, the restored chain can
    // then choose other ports.
    head.claims.retain(|claim| !is_node_port(claim));
    for cluster in head.clusters.values_mut() {
        // Forget the UID of the chain's namespace in this cluster. If the namespace was recreated, it has a different UID.
        cluster.uid.clear();
    }
    for record in head.subjects.values_mut() {
        if record.cluster.is_empty() && record.namespace == origin.namespace {
            home.clone_into(&mut record.namespace);
        }
        record.observed.clear();
        record.due.clear();
    }
    for subject in head.stopped_for_backup() {
        head.mark_for_backup(&subject, false);
    }
    let nodes = saved
        .subjects
        .iter()
        .filter(|(_, record)| record.pod && !record.retired);
    head.mark_outdated_spec(false);
    head.edit_journal(|journal| {
        journal.keep_only_repairs();
        journal.untouched = nodes.map(|(id, _)| id.clone()).collect();
        journal.restore = Some(Restore::Filling(id.to_owned()));
    });
    head.forget_other_copies();
    head.set_quorums_at_backup(None);
    head
}

/// Refuses to restore into a different namespace if immutable data, such as a certificate, contains an address in the original namespace.
pub(super) fn check_address(
    records: &Records,
    saved: &Head,
    origin: &Origin,
    home: &str,
) -> Result<(), RestoreError> {
    let old = &origin.namespace;
    let mut revisions = records.revisions.iter();
    let revision = revisions.find(|revision| revision.number == saved.revision && home != old);
    let public = revision.and_then(|revision| records.public.get(&revision.public));
    match public.and_then(|public| fixed_address(public, old)) {
        None => Ok(()),
        Some(item) => Err(RestoreError::FixedAddress {
            chain: saved.chain.clone(),
            old: old.clone(),
            new: home.to_owned(),
            item,
        }),
    }
}

/// Lets the host replace taken node ports, even if the user has set them, unless the ledger has recorded them (`is_fixed`). Nodes would
/// then keep dialing the old ports, which can belong to the original.
pub(super) fn choose_ports(head: &mut Head, spec: &mut ChainSpec, is_fixed: bool) {
    if is_fixed {
        head.chosen.remove(FIRST_PORT);
    } else if let Some(port) = spec.expose.port.take() {
        head.chosen.insert(FIRST_PORT.to_owned(), port.into());
    }
}

/// Sets one storage class for all volumes, and removes any overrides.
pub(super) fn set_storage_class(spec: &mut ChainSpec, class: &str) {
    let mut own = vec![&mut spec.storage];
    if let Some(Nodes::List(nodes)) = &mut spec.nodes {
        own.extend(nodes.iter_mut().map(|node| &mut node.storage));
    }
    for storage in own {
        for of_kind in storage.by_kind.values_mut() {
            of_kind.class = None;
        }
        storage.class = None;
    }
    spec.storage.class = Some(class.to_owned());
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn the_state_record_moves_and_keeps_its_identity() {
        let subject = |namespace: &str| json!({"kind": "node", "ordinal": 0, "bornMs": 1, "namespace": namespace, "due": ["gate"]});
        let saved: Head = serde_json::from_value(json!({
            "schema": 1, "minimumHost": "0.1.0", "uid": "u", "chain": "c", "stack": "s", "release": "r",
            "phase": "formed", "next": {}, "bornMs": 1, "revision": 4, "applied": 4,
            "claims": ["nodeport//30004", "number/7"],
            "clusters": {"west": {"context": "w", "namespace": "old", "uid": "x"}},
            "subjects": {"chain": subject("old"), "node/a": subject("own")},
        }))
        .unwrap();
        let origin = Origin {
            namespace: "old".to_owned(),
            ..Origin::default()
        };
        let moved = head(&saved, &origin, "new", "id");
        let place = |id: &str| moved.subjects[id].namespace.as_str();
        assert_eq!((place("chain"), place("node/a")), ("new", "own"));
        assert_eq!((moved.phase, moved.applied), (Phase::Stopped, 0));
        assert_eq!(moved.claims, ["number/7"]);
        assert_eq!(moved.restored_backup(), Some("id"));
        assert_eq!((&moved.uid, moved.revision), (&saved.uid, 4));
        assert_eq!(moved.clusters["west"].uid, "");
    }

    #[test]
    fn one_class_applies_to_all_volumes() {
        let mut spec: ChainSpec = serde_json::from_value(json!({
            "storage": {"class": "a", "byKind": {"peer": {"class": "b"}}},
            "nodes": [{"name": "x", "storage": {"class": "c", "size": "1Gi"}}],
        }))
        .unwrap();
        set_storage_class(&mut spec, "d");
        let text = serde_json::to_string(&spec).unwrap();
        assert_eq!(text.matches("\"class\"").count(), 1, "{text}");
        assert!(text.contains(r#""class":"d""#) && text.contains("1Gi"));
    }
}
