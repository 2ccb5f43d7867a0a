//! Implements the spec key `nodeClaims`, which lets a node use an existing PVC as its volume.
//!
//! Unlike with `storage.claim`, the node uses the root of the PVC. Backups and repairs treat the PVC as the node's own. The host does not
//! mark the volume as belonging to this chain. If the user abandons a migration to this chain, another chain can therefore still use the
//! PVC.

use std::collections::BTreeMap;

use chain_diagnostic::Diagnostic;
use chain_model::reasons;
use chain_model::spec::ChainSpec;
use chain_runtime::Note;
use chain_runtime::contract::Subject;

use crate::manifest::input::ChainLayout;
use crate::manifest::volumes::KIND;
use crate::resolve::Resolved;

/// Returns the name of the PVC that `nodeClaims` assigns to a node, if any.
pub fn of<'a>(spec: &'a ChainSpec, node: &Subject) -> Option<&'a String> {
    let is_node = !node.foreign && chain_runtime::addon::addon_of(node).is_none();
    let claim = spec.node_claims.get(&node.name);
    claim.filter(|_| is_node && node.workload.is_some())
}

pub(crate) fn add_to_layout(layout: &mut ChainLayout, spec: &ChainSpec) {
    for node in &mut layout.subjects {
        if let Some((claim, settings)) = of(spec, node).zip(layout.settings.get_mut(&node.id)) {
            settings.storage.claim = Some(claim.clone());
            node.folder.clear();
            layout.existing.insert((String::new(), KIND, claim.clone()));
        }
    }
}

/// Validates `nodeClaims`. Fails if a PVC has an invalid name, or if more than one node would use the PVC. Returns a warning if an entry
/// names a node that does not exist.
pub(crate) fn check(
    resolved: &Resolved,
    subjects: &[Subject],
) -> Result<Vec<(String, Note)>, Diagnostic> {
    let spec = &resolved.spec;
    let mut unused = spec.node_claims.clone();
    let mut users = BTreeMap::new();
    // The other pods get PVCs that are named after their workloads and volumes.
    for node in subjects
        .iter()
        .filter(|node| !unused.is_empty() && of(spec, node).is_none())
    {
        if let Some((_, workload)) = node
            .workload
            .as_deref()
            .and_then(|text| text.split_once('/'))
        {
            for volume in resolved
                .all()
                .flat_map(|service| &service.plugin.descriptor.volumes)
            {
                users.insert(
                    (
                        &node.cluster,
                        &node.namespace,
                        format!("{workload}-{}", volume.name),
                    ),
                    &node.name,
                );
            }
        }
    }
    for (node, claim) in subjects
        .iter()
        .filter_map(|node| Some((node, of(spec, node)?)))
    {
        unused.remove(&node.name);
        let other = users.insert((&node.cluster, &node.namespace, claim.clone()), &node.name);
        let message = match other {
            Some(other) => format!(
                "`nodeClaims` gives PVC {claim} to {} and {other}",
                node.name
            ),
            None if spec.storage.claim.as_ref() == Some(claim) => {
                format!("PVC {claim} is in both `nodeClaims` and `storage.claim`")
            }
            None if chain_model::spec::names::invalid_subdomain(claim).is_some() => {
                format!("`nodeClaims.{}` is not a valid PVC name", node.name)
            }
            None => continue,
        };
        let hint =
            "name one PVC for each node; to share a PVC, use `storage.claim` instead".to_owned();
        return Err(Diagnostic::from(message).hint(hint));
    }
    let names: Vec<&str> = unused.keys().map(String::as_str).collect();
    let note = (!names.is_empty()).then(|| {
        Note::warning(
            "unused",
            format!(
                "`nodeClaims` names {}, but the chain has no such node",
                reasons::list(&names)
            ),
        )
        .hint("remove the entry, or correct the name")
    });
    let stack = resolved.stack.plugin.name();
    Ok(Vec::from_iter(note.map(|note| (stack.to_owned(), note))))
}
