//! Pairs each object of a plan with its kind and its live object.

use std::borrow::Cow;
use std::collections::BTreeSet;

use serde_json::Value;

use super::ApplyPlan;
use crate::compare::is_unchanged;
use crate::connect::Connection;
use crate::error::ClusterError;
use crate::labels::meta;
use crate::live::{LiveObjects, is_of_chain, is_terminating};
use crate::object_api::{ApiKind, identify};
use chain_model::state::ObjectId;
use chain_process::parallel;

/// An object of the plan, and the live object of the same name if it exists.
pub(crate) struct Item<'a> {
    pub id: ObjectId,
    pub kind: ApiKind,
    pub object: &'a Value,
    pub live: Option<&'a Value>,
    /// Whether applying would change nothing. The values of Secrets are not read, so Secrets are always applied.
    pub is_unchanged: bool,
}

pub(super) async fn kinds_of(
    connection: &Connection,
    plan: &ApplyPlan<'_>,
) -> Result<Vec<ApiKind>, ClusterError> {
    let mut kinds = Vec::with_capacity(plan.objects.len());
    for object in plan.objects {
        let text = |key: &str| object.get(key).and_then(Value::as_str).unwrap_or_default();
        kinds.push(connection.kind_of(text("apiVersion"), text("kind")).await?);
    }
    Ok(kinds)
}

pub(super) async fn list_live<'a>(
    connection: &Connection,
    plan: &ApplyPlan<'a>,
    kinds: &[ApiKind],
) -> Result<Cow<'a, LiveObjects>, ClusterError> {
    if plan.options.fresh {
        return Ok(Cow::default());
    }
    if let Some(listed) = plan.listed {
        return Ok(Cow::Borrowed(listed));
    }
    let mut wanted = BTreeSet::new();
    for (object, kind) in plan.objects.iter().zip(kinds) {
        let namespace = match (kind.namespaced, meta(object, "namespace")) {
            (false, _) => "",
            (true, "") => &connection.namespace,
            (true, given) => given,
        };
        wanted.insert((kind.clone(), namespace.to_owned()));
    }
    let listed = LiveObjects::list(connection, plan.cluster, plan.chain, &wanted);
    Ok(Cow::Owned(listed.await?))
}

pub(super) fn items<'a>(
    connection: &Connection,
    plan: &ApplyPlan<'a>,
    kinds: &[ApiKind],
    live: &'a LiveObjects,
) -> Result<Vec<Item<'a>>, ClusterError> {
    let pairs = plan.objects.iter().zip(kinds);
    let items = parallel::map(pairs, 64, |(object, kind)| {
        let mut id = identify(object, plan.cluster, &connection.namespace)?;
        if !kind.namespaced {
            id.namespace.clear();
        }
        let live = live.get(&id);
        let is_secret = kind.group.is_empty() && kind.kind == "Secret";
        Ok(Item {
            is_unchanged: live.is_some_and(|live| {
                !is_secret
                    && is_of_chain(live, plan.uid)
                    && !is_terminating(live)
                    && is_unchanged(object, live)
            }),
            live,
            id,
            kind: kind.clone(),
            object,
        })
    });
    items.into_iter().collect()
}
