//! What of a chain's records changes when it is restored: where it is. Its identity stays.

use anyhow::bail;

use chain_engine::backup::places::fixed_address;
use chain_engine::backup::{Origin, Records};
use chain_model::spec::{ChainSpec, Nodes};
use chain_model::state::{Head, Phase};
use chain_render::exclusive::is_node_port;

/// The head for the namespace `home`. The chain is stopped, and says that it is being restored from the backup `id`.
pub(super) fn head(saved: &Head, origin: &Origin, home: &str, id: &str) -> Head {
    let mut head = saved.clone();
    head.phase = Phase::Stopped;
    head.lock = None;
    head.applied = 0;
    // Node ports that others have here are chosen anew.
    head.claims.retain(|claim| !is_node_port(claim));
    for cluster in head.clusters.values_mut() {
        // A namespace that was made again has another.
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
    head.forget_other_copies();
    head.mark_starting(None);
    head.mark_restored(Some(id));
    head
}

/// The records for any other place. What was applied there is not the restored chain's to remove.
pub(super) fn records(mut records: Records) -> Records {
    for revision in &mut records.revisions {
        revision.inventory.clear();
    }
    records
}

/// Refuses another namespace where something that never changes has an address in the old one.
pub(super) fn check_address(
    records: &Records,
    saved: &Head,
    origin: &Origin,
    home: &str,
) -> anyhow::Result<()> {
    let old = &origin.namespace;
    let revision = records.revisions.iter();
    let revision = revision.clone().find(|it| it.number == saved.revision);
    let public = revision.and_then(|it| records.public.get(&it.public));
    let found = public
        .filter(|_| home != old)
        .and_then(|it| fixed_address(it, old));
    if let Some(what) = found {
        bail!(
            "chain `{}` cannot move from namespace `{old}` to `{home}`: {what} is immutable and has an address in the old \
             namespace\nhint: restore with `-n {old}`, in this cluster or another cluster",
            saved.chain
        );
    }
    Ok(())
}

/// Gives all volumes one storage class.
pub(super) fn set_storage_class(spec: &mut ChainSpec, class: &str) {
    let mut own = vec![&mut spec.storage];
    if let Some(Nodes::List(nodes)) = &mut spec.nodes {
        own.extend(nodes.iter_mut().map(|it| &mut it.storage));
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
    fn a_head_moves_with_its_home_and_keeps_who_it_is() {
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
    fn one_class_is_for_all_volumes() {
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
