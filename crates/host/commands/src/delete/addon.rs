//! Deletes the volumes and keys that a removed add-on has left.

use std::collections::BTreeSet;

use anyhow::Result;
use chain_cluster::delete::purge_object;
use chain_cluster::labels::{annotation, label};
use chain_cluster::object_api::{ApiKind, identify};
use chain_cluster::request::ListQuery;
use chain_cluster::{ClusterStore, Connection};
use chain_model::addon::{LABEL, owner_of_id};
use chain_model::state::head::name_of_id;
use chain_model::state::labels::{SUBJECT, UID};
use chain_model::state::{Head, ObjectId, Store, SubjectRecord};
use serde_json::Value;

use super::{DeleteError, Request};
use chain_engine::consent::Step;
use chain_engine::event::commands::DeleteEvent;
use chain_engine::stored::chain_context::connect_clusters;
use chain_engine::transaction::{edit_head, exclusive};
use chain_engine::{Engine, Progress};

/// Builds the confirmation step for purging an add-on's data. Pass the result to [`Consent::guard`](chain_engine::Consent::guard). `objects`
/// is the result of `addon_data`.
pub fn addon_purge(addon: &str, objects: &[ObjectId]) -> Step {
    let effects = objects.iter().map(|id| format!("deletes {id}"));
    Step {
        question: "PERMANENTLY delete these objects? Type the add-on's name to confirm:".into(),
        name: Some(addon.to_owned()),
        ..Step::deletion(format!("the purge of add-on {addon}"), effects.collect())
    }
}

/// Lists the PVCs and key Secrets of a removed add-on. Fails if the chain still has the add-on.
pub async fn addon_data(engine: &Engine, chain: &str, addon: &str) -> Result<Vec<ObjectId>> {
    let home = Connection::open(&engine.connect).await?;
    let found = find_addon_data(engine, &home, chain, addon).await?;
    Ok(found.into_iter().map(|(_, id, _)| id).collect())
}

/// Permanently deletes what `addon_data` lists. This is idempotent.
pub async fn purge_addon(
    engine: &Engine,
    request: &Request,
    addon: &str,
    progress: &Progress,
) -> Result<()> {
    exclusive(async {
        let (home, chain) = (Connection::open(&engine.connect).await?, &request.chain);
        engine
            .take_lock(&home, chain, "purge add-on", progress)
            .await?;
        let found = find_addon_data(engine, &home, chain, addon).await?;
        let objects: Vec<_> = found.iter().map(|(_, id, _)| id.clone()).collect();
        engine
            .consent
            .preview(&addon_purge(addon, &objects), progress)?;
        let (keys, volumes): (Vec<_>, Vec<_>) = found
            .into_iter()
            .partition(|(_, id, _)| id.kind == "Secret");
        let delete = async |objects: Vec<(Connection, ObjectId, Value)>| {
            for (connection, id, object) in objects {
                let outcome = purge_object(
                    &connection,
                    &id,
                    &object,
                    label(&object, UID),
                    request.timeout,
                )
                .await?;
                progress.emit(DeleteEvent::Object(&id, outcome));
            }
            Result::<()>::Ok(())
        };
        delete(volumes).await?;
        // Update the state first, because it must never list a key Secret that is missing.
        let store = ClusterStore::new(&home, chain, "", &home.namespace);
        edit_head(&store, |head| {
            head.subjects.retain(|id, record| !is_of(addon, id, record));
        })
        .await?;
        delete(keys).await
    })
    .await
}

async fn find_addon_data(
    engine: &Engine,
    home: &Connection,
    chain: &str,
    addon: &str,
) -> Result<Vec<(Connection, ObjectId, Value)>> {
    let store = ClusterStore::new(home, chain, "", &home.namespace);
    let (chain, namespace) = (chain.to_owned(), home.namespace.clone());
    let Some(stored) = store.load_head().await? else {
        return Err(DeleteError::NotFound { chain, namespace }.into());
    };
    let head = &stored.head;
    if head
        .subjects
        .iter()
        .any(|(id, record)| is_of(addon, id, record) && !record.retired)
    {
        return Err(DeleteError::AddonInUse {
            chain,
            addon: addon.to_owned(),
        }
        .into());
    } else if stored.version.is_from_git() {
        return Err(chain_render::chain_update::ChainUpdateError::FromGit { chain }.into());
    }
    let revision = store.read_revision(head.revision).await?;
    // Refuse if the removal of the add-on was interrupted. The removal first marks the add-on as removed in the chain's state,
    // and then stores a new revision. So the latest revision may still contain the add-on.
    if head.is_unfinished() || revision.lock.contains_key(&format!("addon/{addon}")) {
        return Err(DeleteError::Unfinished(chain).into());
    }
    let (clusters, labels) = (
        connect_clusters(engine, home, head).await?,
        format!("{UID}={}", head.uid),
    );
    let mut found = Vec::new();
    for place in head
        .subjects
        .values()
        .map(SubjectRecord::location)
        .collect::<BTreeSet<_>>()
    {
        let connection = clusters.of(place.cluster)?;
        for kind in ["PersistentVolumeClaim", "Secret"]
            .into_iter()
            .filter_map(|kind| ApiKind::known("", kind))
        {
            let query = ListQuery {
                labels: &labels,
                metadata_only: true,
                ..ListQuery::default()
            };
            for object in connection.list(&kind, place.namespace, query).await? {
                let id = identify(
                    &serde_json::json!({"apiVersion": "v1", "kind": kind.kind, "metadata": object.get("metadata")}),
                    place.cluster,
                    place.namespace,
                )?;
                if !revision.inventory.contains(&id) && holds_data_of(addon, head, &id, &object) {
                    found.push((connection.clone(), id, object));
                }
            }
        }
    }
    Ok(found)
}

fn is_of(addon: &str, id: &str, record: &SubjectRecord) -> bool {
    record.is_addon() && owner_of_id(id) == Some(addon)
}

fn holds_data_of(addon: &str, head: &Head, id: &ObjectId, object: &Value) -> bool {
    if id.kind == "Secret" {
        let subject = annotation(object, SUBJECT);
        return owner_of_id(subject) == Some(addon)
            && head
                .subjects
                .get(subject)
                .is_none_or(SubjectRecord::is_addon);
    }
    // Identify the add-on's PVCs by their label. Earlier releases did not set that label, so match an unlabeled PVC by its name.
    let mut subjects = head
        .subjects
        .iter()
        .filter(|(id, record)| is_of(addon, id, record));
    match label(object, LABEL) {
        "" => subjects.any(|(subject, _)| {
            id.name
                .starts_with(&format!("{}-{}-{addon}-", head.chain, name_of_id(subject)))
        }),
        owner => owner == addon,
    }
}
