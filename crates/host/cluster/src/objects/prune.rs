//! Deletes the objects that the previous revision applied and the current revision omits.
//!
//! An object is deleted only if it is in the previous inventory and has the chain's UID. In addition, one of these must be true: our field
//! manager applied it, a GitOps tool applied it, or another tool recreated it. Its UID and resource version are preconditions of the
//! deletion. Volumes, key Secrets and namespaces are never pruned. Only `delete --purge` removes volumes and key Secrets, and no command
//! removes a namespace.

use std::collections::BTreeSet;
use std::time::Duration;

use futures::stream::{self, StreamExt as _};
use serde_json::Value;

use crate::apply::{Hooks, Outcome};
use crate::compare::git_managers::is_applied_from_git;
use crate::compare::is_applied_by_us;
use crate::compare::recreated::is_recreated;
use crate::connect::{Connection, DEFAULT_CONCURRENCY};
use crate::error::ClusterError;
use crate::labels::{KEEP, annotation, meta};
use crate::live::{LiveObjects, is_of_chain, is_terminating};
use crate::object_api::ApiKind;
use crate::request::Preconditions;
use chain_model::state::{Inventory, ObjectId};

/// The number of deletion attempts if the object is modified concurrently.
const ATTEMPTS: u32 = 8;

/// The input for pruning in one cluster.
#[derive(Debug, Clone)]
pub struct PrunePlan<'a> {
    /// The cluster's name in the spec, or "" for the primary cluster.
    pub cluster: &'a str,
    /// The chain's name.
    pub chain: &'a str,
    /// The chain's UID.
    pub uid: &'a str,
    /// The objects that the previous revision applied.
    pub previous: &'a Inventory,
    /// The objects that the current revision applies.
    pub current: &'a Inventory,
}

/// Returns whether an object's kind holds data. Such objects are never pruned.
pub fn holds_data(id: &ObjectId) -> bool {
    id.group.is_empty()
        && matches!(
            id.kind.as_str(),
            "PersistentVolumeClaim" | "PersistentVolume" | "Namespace"
        )
}

/// Finds the objects that are in the previous revision but not in the current revision. Returns two lists: the objects to keep because they
/// hold data, and the objects to delete.
fn left_over<'a>(plan: &PrunePlan<'a>) -> (Vec<&'a ObjectId>, Vec<&'a ObjectId>) {
    let left = plan.previous.difference(plan.current);
    left.filter(|id| id.cluster == plan.cluster)
        .partition(|id| holds_data(id))
}

async fn list(
    connection: &Connection,
    plan: &PrunePlan<'_>,
    over: &[&ObjectId],
) -> Result<LiveObjects, ClusterError> {
    let mut kinds = BTreeSet::new();
    for id in over {
        kinds.insert((connection.kind_of_id(id).await?, id.namespace.clone()));
    }
    LiveObjects::list(connection, plan.cluster, plan.chain, &kinds).await
}

/// Returns the outcome that [`prune`] would report for each object. Writes nothing.
pub async fn planned_outcomes(
    connection: &Connection,
    plan: &PrunePlan<'_>,
) -> Result<Vec<(ObjectId, Outcome)>, ClusterError> {
    let (kept, over) = left_over(plan);
    let kept = kept.into_iter().map(|id| (id.clone(), Outcome::Kept));
    let mut outcomes: Vec<_> = kept.collect();
    if over.is_empty() {
        return Ok(outcomes);
    }
    let live = list(connection, plan, &over).await?;
    for id in over {
        let Some(there) = live.get(id) else { continue };
        let goes = is_terminating(there) || may_prune(there, plan.uid);
        let outcome = if goes { Outcome::Pruned } else { Outcome::Kept };
        outcomes.push((id.clone(), outcome));
    }
    Ok(outcomes)
}

/// Deletes the obsolete objects and returns their number. Sends no request if there is nothing to delete. Fails if the operation lock
/// is lost.
pub async fn prune<H: Hooks>(
    connection: &Connection,
    plan: &PrunePlan<'_>,
    hooks: &H,
) -> Result<usize, ClusterError> {
    let (kept, over) = left_over(plan);
    for id in kept {
        hooks.done(id, Outcome::Kept);
    }
    if over.is_empty() {
        return Ok(0);
    }
    hooks.fence().await?;
    let live = list(connection, plan, &over).await?;
    let mut work = Vec::new();
    for id in over {
        // The object was already deleted, or its chain label was removed.
        let Some(there) = live.get(id) else { continue };
        let kind = connection.kind_of_id(id).await?;
        work.push(delete_one(connection, kind, id, there, plan.uid, hooks));
    }
    let mut results = stream::iter(work).buffer_unordered(DEFAULT_CONCURRENCY);
    let mut pruned = 0;
    while let Some(outcome) = results.next().await {
        if outcome? == Outcome::Pruned {
            pruned += 1;
        }
    }
    Ok(pruned)
}

/// Returns whether an object belongs to the chain and may be deleted.
pub(crate) fn may_delete(object: &Value, uid: &str) -> bool {
    let is_applied = is_applied_by_us(object) || is_applied_from_git(object);
    is_of_chain(object, uid) && is_applied && !is_kept(object)
}

/// Like [`may_delete`], but also accepts an object that another tool has recreated. Use this only for objects that a revision lists. Such
/// an object cannot be a copy that the user made under another name.
fn may_prune(object: &Value, uid: &str) -> bool {
    may_delete(object, uid)
        || (is_of_chain(object, uid) && is_recreated(object) && !is_kept(object))
}

/// Whether the user asked to keep an object.
pub(crate) fn is_kept(object: &Value) -> bool {
    annotation(object, KEEP) == "true"
}

async fn delete_one<H: Hooks>(
    connection: &Connection,
    kind: ApiKind,
    id: &ObjectId,
    there: &Value,
    uid: &str,
    hooks: &H,
) -> Result<Outcome, ClusterError> {
    let outcome = if delete_if(connection, &kind, id, there, |object| {
        may_prune(object, uid)
    })
    .await?
    {
        Outcome::Pruned
    } else {
        Outcome::Kept
    };
    hooks.done(id, outcome);
    Ok(outcome)
}

/// Deletes an object if the predicate `allowed` returns true for it. After a concurrent change, evaluates the predicate again. Returns
/// `false` if the predicate rejects the object. Returns `true` if the object is deleted or terminating.
pub(crate) async fn delete_if(
    connection: &Connection,
    kind: &ApiKind,
    id: &ObjectId,
    there: &Value,
    allowed: impl Fn(&Value) -> bool,
) -> Result<bool, ClusterError> {
    let mut there = there.clone();
    let mut attempt = 1;
    loop {
        if is_terminating(&there) {
            return Ok(true);
        }
        if !allowed(&there) {
            return Ok(false);
        }
        let conditions = Preconditions {
            uid: Some(meta(&there, "uid").to_owned()),
            resource_version: Some(meta(&there, "resourceVersion").to_owned()),
        };
        match connection
            .delete(kind, &id.namespace, &id.name, &conditions)
            .await
        {
            Ok(_) => return Ok(true),
            Err(ClusterError::Conflict { .. }) if attempt < ATTEMPTS => {}
            Err(error) => return Err(error),
        }
        attempt += 1;
        tokio::time::sleep(Duration::from_millis(20)).await;
        match connection.get(kind, &id.namespace, &id.name).await? {
            Some(now) => there = now,
            None => return Ok(true),
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn only_what_we_applied_and_nobody_wants_to_keep_goes() {
        let mut object = json!({"metadata": {
            "labels": {"chain.dev/uid": "u"},
            "managedFields": [{"manager": "kubectl-chain", "operation": "Apply"}],
        }});
        assert!(may_delete(&object, "u"));
        assert!(!may_delete(&object, "other"));
        object["metadata"]["annotations"] = json!({"chain.dev/keep": "true"});
        assert!(!may_delete(&object, "u"));
        let stranger = json!({"metadata": {
            "labels": {"chain.dev/uid": "u"},
            "managedFields": [{"manager": "kubectl-create", "operation": "Update"}],
        }});
        assert!(
            !may_delete(&stranger, "u"),
            "somebody put our label on his own object"
        );
    }
}
