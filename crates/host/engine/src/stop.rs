//! Computes the list of stopped nodes in a chain's spec.

use std::collections::BTreeSet;

use chain_model::spec::{ChainFile, Stopped};
use chain_render::stopped::{find, stopped};
use chain_runtime::contract::Subject;

use crate::Result;
use crate::backup::volumes::remove_left_pods;
use crate::head::edit_head;
use crate::stored::ChainContext;

/// Why nodes cannot be stopped or started.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum SelectionError {
    #[error("{} has no pods", .0.join(", "))]
    NoPods(Vec<String>),
    #[error("{node} cannot start alone because it belongs to a stopped group (stopped: {})\nhint: start the group instead", .stopped.join(", "))]
    InStoppedGroup { node: String, stopped: Vec<String> },
}

/// Returns the chain's file with `wanted` as its stopped nodes. Before a start, removes the pods that an interrupted backup has
/// left on the volumes.
pub async fn stopped_file(stored: &ChainContext, wanted: Stopped, stop: bool) -> Result<ChainFile> {
    if !stop {
        remove_left_pods(stored, &stored.head.stopped_for_backup()).await?;
    }
    let mut file = stored.file().await?;
    file.spec.stopped = Some(wanted);
    Ok(file)
}

/// Keeps the next backup from starting nodes that an interrupted backup has stopped, because the user has now stopped or started
/// them. `None` selects the whole chain.
pub async fn forget_backup(nodes: Option<&[String]>, stored: &ChainContext) -> Result<()> {
    let left = stored.head.stopped_for_backup();
    if left.is_empty() {
        return Ok(());
    }
    let named = match nodes {
        None => Stopped::All(true),
        Some(nodes) => Stopped::Some(nodes.iter().cloned().collect()),
    };
    let named = stopped(&named, &stored.topology.subjects)?;
    let forgetting = edit_head(&stored.store, |head| {
        for id in left.iter().filter(|id| named.contains(*id)) {
            head.mark_for_backup(id, false);
        }
    });
    Ok(forgetting.await?)
}

/// Returns the list of stopped nodes for the spec, after these nodes are stopped or started.
pub fn changed(
    nodes: &[String],
    stop: bool,
    current: &Stopped,
    subjects: &[Subject],
) -> Result<Stopped> {
    let mut ids = BTreeSet::new();
    for name in nodes {
        ids.insert(find(name, subjects)?.to_owned());
    }
    let whole = stopped(&Stopped::Some(ids.clone()), subjects)?;
    let has_pods = subjects
        .iter()
        .any(|subject| whole.contains(&subject.id) && subject.workload.is_some());
    if !has_pods {
        return Err(SelectionError::NoPods(nodes.to_vec()).into());
    }
    let mut now: BTreeSet<String> = match current {
        current if is_whole(current, subjects) => {
            if stop {
                return Ok(current.clone());
            }
            // The whole chain is stopped, and some nodes are started: the others stay stopped.
            let own = subjects.iter().filter(|subject| !subject.foreign);
            let pods = own.filter(|subject| subject.workload.is_some());
            pods.map(|subject| subject.id.clone()).collect()
        }
        Stopped::All(_) => BTreeSet::new(),
        Stopped::Some(names) => {
            let ids = names.iter().map(|name| find(name, subjects));
            ids.map(|id| id.map(ToOwned::to_owned))
                .collect::<Result<_, _>>()?
        }
    };
    if stop {
        let before = stopped(&Stopped::Some(now.clone()), subjects)?;
        now.extend(ids.into_iter().filter(|id| !before.contains(id)));
    } else {
        now.retain(|id| !whole.contains(id));
        let left = stopped(&Stopped::Some(now.clone()), subjects)?;
        if let Some(still) = ids.iter().find(|id| left.contains(*id)) {
            let (node, stopped) = (still.clone(), now.into_iter().collect());
            return Err(SelectionError::InStoppedGroup { node, stopped }.into());
        }
    }
    Ok(if now.is_empty() {
        Stopped::All(false)
    } else {
        Stopped::Some(now)
    })
}

/// Whether the whole chain is stopped. A spec may say that with the chain's own name, too.
pub fn is_whole(current: &Stopped, subjects: &[Subject]) -> bool {
    match current {
        Stopped::All(is_all) => *is_all,
        Stopped::Some(names) => names.iter().any(|name| is_chain(name, subjects)),
    }
}

/// Whether this is the name of the chain itself.
pub fn is_chain(name: &str, subjects: &[Subject]) -> bool {
    let mut chains = subjects.iter().filter(|subject| subject.kind == "chain");
    chains.any(|chain| find(name, subjects) == Ok(&chain.id))
}
