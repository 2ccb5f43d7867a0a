//! Lets a chain keep the permissions that its `patches` already use, such as running privileged containers.
//!
//! Only the live objects can prove that a permission was granted. The stored spec is not proof, because a user who may not create
//! privileged pods could still have edited the spec.

use std::collections::BTreeSet;

use anyhow::Result;
use chain_cluster::Connection;
use chain_cluster::object_api::ApiKind;
use chain_render::Resolved;
use chain_render::manifest::{PATCHES, Problem, uses_permission};

use crate::Engine;
use crate::stored::ChainContext;

/// Checks whether `problems` only report permissions that the chain's patches already use. If so, returns these permissions. A
/// permission is already in use if the patches are unchanged and a live object already has the patched field.
pub(super) async fn in_use(
    engine: &Engine,
    wanted: &Resolved,
    problems: &[Problem],
) -> Result<Option<BTreeSet<String>>> {
    let (mut fields, mut names) = (BTreeSet::new(), BTreeSet::new());
    for problem in problems {
        match problem {
            Problem::Forbidden {
                object,
                path,
                plugin,
                permission: Some(permission),
                ..
            } if plugin == PATCHES => {
                fields.insert((path, permission));
                names.insert(object);
            }
            _ => return Ok(None),
        }
    }
    let home = Connection::open(&engine.connect)
        .await?
        .in_namespace(&wanted.namespace);
    let chain = ChainContext::current(engine, &home, &wanted.chain).await?;
    if chain.resolved.spec.patches != wanted.spec.patches {
        return Ok(None);
    }
    let permissions = fields.iter().map(|(_, name)| (*name).clone()).collect();
    let ids = chain.revision.inventory.iter();
    for id in ids.filter(|id| names.contains(&id.to_string())) {
        let (connection, kind) = (
            chain.clusters.of(&id.cluster)?,
            ApiKind::known(&id.group, &id.kind),
        );
        if let Some(kind) = kind
            && let Some(live) = connection.get(&kind, &id.namespace, &id.name).await?
        {
            fields.retain(|(path, permission)| !uses_permission(&id.kind, &live, path, permission));
        }
        if fields.is_empty() {
            return Ok(Some(permissions));
        }
    }
    Ok(None)
}
