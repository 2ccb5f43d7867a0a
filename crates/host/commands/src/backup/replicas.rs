//! Selects the nodes that a minimal backup skips. A skipped node is called a replica. A restore fills the replica's volumes from the copy
//! of another node, which is called its source.

use std::collections::{BTreeMap, BTreeSet};

use chain_model::object::{list, text};
use chain_plugin_sdk::backup::Replicas;
use serde::{Deserialize, Serialize};
use serde_json::Value;

use super::BackupError;
use super::volumes::NodeVolumes;
use chain_engine::operate::network_hooks::{Heights, lag, raise};

/// The file of the archive that lists the replicas.
pub const FILE: &str = "replicas.json";
/// The maximum number of blocks by which the node to copy may lag behind the other nodes. With a greater lag, the backup would have
/// to wait for that node to catch up.
const MAX_LAG: u64 = 100;

/// A node that is restored from the copy of another node.
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct Replica {
    pub id: String,
    /// The ID of the node that was copied.
    pub source: String,
    /// The volumes of this node. Each map key is the name of the source node's PVC from which the volume is restored.
    pub volumes: BTreeMap<String, ReplicaVolume>,
}

/// A PVC of a node that the backup skips (a replica).
#[derive(Debug, Clone, Serialize, Deserialize)]
pub struct ReplicaVolume {
    pub claim: String,
    /// The paths that are specific to the source node, and are not restored to the replica.
    pub exclude: Vec<String>,
}

/// The input for choosing which nodes to copy. Lists the groups of nodes that store the same data, and the nodes whose data must not
/// be used to restore other nodes.
#[derive(Default)]
pub struct Sources {
    pub groups: Vec<Replicas>,
    /// The nodes for which the health check reports an error, such as a fork.
    pub unhealthy: BTreeSet<String>,
    /// The nodes whose copy has failed, with their heights before the attempt.
    pub failed: BTreeMap<String, Heights>,
}

impl Sources {
    pub fn allows(&self, node: &str) -> bool {
        !self.unhealthy.contains(node) && !self.failed.contains_key(node)
    }
}

/// Returns the nodes that the backup can skip, because they can be restored from another node's copy. If a node has no entry in
/// `heights`, its ledgers are unknown. Such a node is never skipped, and is never used to restore another node.
pub fn select(
    sources: &Sources,
    nodes: &[&NodeVolumes],
    heights: &BTreeMap<String, Heights>,
    voters: &BTreeSet<String>,
) -> Result<Vec<Replica>, BackupError> {
    let (mut replicas, mut seen) = (Vec::new(), BTreeSet::new());
    for group in &sources.groups {
        let mut paths = group.volumes.values().flatten();
        if let Some(path) =
            paths.find(|path| path.split('/').any(|name| matches!(name, "" | "." | "..")))
        {
            return Err(BackupError::InvalidPath(path.clone()));
        }
        let mut classes: BTreeMap<_, Vec<(&NodeVolumes, &Heights)>> = BTreeMap::new();
        for &node in nodes.iter().filter(|node| group.nodes.contains(&node.id)) {
            let volumes: Vec<_> = group
                .volumes
                .keys()
                .filter(|name| node.claim(name).is_some())
                .collect();
            if let Some(own) = sources
                .failed
                .get(&node.id)
                .or(heights.get(&node.id))
                .filter(|own| !own.is_empty())
                && volumes.len() == node.volumes.len()
                && seen.insert(&node.id)
            {
                let ledgers: Vec<_> = own.keys().collect();
                let key = (ledgers, volumes, storage_settings(&node.workload, group));
                classes.entry(key).or_default().push((node, own));
            }
        }
        for members in classes.into_values() {
            let is_voter = |(node, _): &(&NodeVolumes, _)| voters.contains(&node.id);
            let mut voting = members.iter().filter(|member| is_voter(member)).peekable();
            // If all voters in this group are unhealthy, copy every node of the group. The voters may only look unhealthy because a
            // non-voting node is ahead of them. That node has blocks that the voters did not produce, so it must not be used to
            // restore other nodes.
            if voting.peek().is_some()
                && voting.all(|(node, _)| sources.unhealthy.contains(&node.id))
            {
                continue;
            }
            let allowed = members.iter().filter(|(node, _)| sources.allows(&node.id));
            let candidates: Vec<_> = allowed
                .clone()
                .map(|member| (is_voter(member), member.1))
                .collect();
            let Some((source, _)) = allowed.clone().nth(best_source(&candidates)) else {
                continue;
            };
            replicas.extend(
                members
                    .iter()
                    .filter(|(node, _)| node.id != source.id)
                    .map(|(node, _)| Replica::new(node, source, group)),
            );
        }
    }
    Ok(replicas)
}

impl Replica {
    /// Describes how `node` is filled from the volumes of `source`.
    pub fn new(node: &NodeVolumes, source: &NodeVolumes, group: &Replicas) -> Self {
        let volumes = group.volumes.iter().filter_map(|(name, exclude)| {
            let (claim, exclude) = (node.claim(name)?.to_owned(), exclude.clone());
            Some((
                source.claim(name)?.to_owned(),
                ReplicaVolume { claim, exclude },
            ))
        });
        Self {
            id: node.id.clone(),
            source: source.id.clone(),
            volumes: volumes.collect(),
        }
    }
}

/// Chooses the best node to copy, and returns its index in `candidates`. Each candidate is a pair: whether the node votes, and the
/// node's block heights.
fn best_source(candidates: &[(bool, &Heights)]) -> usize {
    let mut newest = Heights::new();
    for (_, heights) in candidates {
        raise(&mut newest, heights);
    }
    let mut recent = newest.clone();
    for height in recent.values_mut() {
        *height = height.saturating_sub(MAX_LAG);
    }
    let best = candidates
        .iter()
        .enumerate()
        .min_by_key(|(_, (votes, heights))| {
            (
                lag(heights, &recent).is_some(),
                *votes,
                lag(heights, &newest).is_some(),
            )
        });
    best.map_or(0, |(index, _)| index)
}

/// Returns the settings that affect how a node stores its data. Only containers that mount a volume of `group` are considered. The
/// result has each container's image, and the command-line flags that are listed in `group.flags`, with their values.
fn storage_settings<'a>(workload: &'a Value, group: &Replicas) -> Vec<&'a str> {
    let mut settings = Vec::new();
    for container in list(workload, &["spec", "template", "spec", "containers"]) {
        let mut mounts = list(container, &["volumeMounts"]).iter();
        if !mounts.any(|mount| group.volumes.contains_key(text(mount, &["name"]))) {
            continue;
        }
        settings.push(text(container, &["image"]));
        let mut is_listed = false;
        for argument in list(container, &["args"]).iter().filter_map(Value::as_str) {
            if argument.starts_with('-') {
                is_listed = group
                    .flags
                    .iter()
                    .any(|flag| argument.starts_with(flag.as_str()));
            }
            settings.extend(is_listed.then_some(argument));
        }
    }
    settings
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_node_without_a_vote_is_the_source_unless_it_is_far_behind() {
        let [stale, recent, newest] =
            [899, 900, 1000].map(|height| Heights::from([(String::new(), height)]));
        assert_eq!(best_source(&[(true, &newest), (false, &recent)]), 1);
        assert_eq!(
            best_source(&[(false, &stale), (true, &recent), (true, &newest)]),
            2
        );
    }

    #[test]
    fn only_images_and_listed_flags_distinguish_nodes() {
        let workload = json!({"spec": {"template": {"spec": {"containers": [
            {"image": "proxy:1"},
            {"image": "node:1", "volumeMounts": [{"name": "data"}], "args": ["--db", "full", "--id", "7", "--db-format=a"]},
        ]}}}});
        let group: Replicas =
            serde_json::from_value(json!({"volumes": {"data": []}, "flags": ["--db"]})).unwrap();
        assert_eq!(
            storage_settings(&workload, &group),
            ["node:1", "--db", "full", "--db-format=a"]
        );
    }
}
