//! Edits the list of stopped nodes in a spec.

use anyhow::Result;
use chain_diagnostic::{Diagnose, suggest};
use chain_model::spec::Stopped;
use chain_render::stopped::{find, stopped};
use chain_runtime::contract::Subject;
use std::collections::BTreeSet;

/// Why nodes cannot be stopped or started.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum SelectionError {
    #[error("{} has no pods", .0.join(", "))]
    NoPods(Vec<String>),
    #[error("{node} cannot start alone because it belongs to a stopped group (stopped: {})", .stopped.join(", "))]
    #[hint("start the group instead")]
    InStoppedGroup { node: String, stopped: Vec<String> },
    #[error("--all selects the whole chain `{chain}` and cannot be combined with {}", nodes.join(", "))]
    #[hint("pass either --all or node names")]
    AllWithNodes { chain: String, nodes: Vec<String> },
    #[error("`{chain}` is the whole chain: all its {pods} pods would stop")]
    #[hint("to stop the whole chain, run: {}", suggest!("stop", chain, "--all").in_namespace(home))]
    WholeChain {
        chain: String,
        pods: usize,
        home: String,
    },
    #[error("--all would stop all of chain `{chain}`, including nodes outside namespace `{place}`")]
    #[hint("to stop the whole chain, run: {}", suggest!("stop", "--all", "--chain", chain).in_namespace(home))]
    OutsideNamespace {
        chain: String,
        place: String,
        home: String,
    },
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
            // If some nodes of a fully stopped chain are started, the other nodes stay stopped.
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

/// Returns whether the spec stops the whole chain. That is the case if the field `stopped` is `true`, or if it lists the name of the chain
/// itself.
pub fn is_whole(current: &Stopped, subjects: &[Subject]) -> bool {
    match current {
        Stopped::All(is_all) => *is_all,
        Stopped::Some(names) => names.iter().any(|name| is_chain(name, subjects)),
    }
}

/// Returns whether `name` refers to the chain itself.
pub fn is_chain(name: &str, subjects: &[Subject]) -> bool {
    let mut chains = subjects.iter().filter(|subject| subject.kind == "chain");
    chains.any(|chain| find(name, subjects) == Ok(&chain.id))
}
