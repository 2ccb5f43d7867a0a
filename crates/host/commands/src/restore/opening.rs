//! Opens a backup and reads it to its end, so that damage is reported before anything is written.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;

use anyhow::{Context as _, Error, Result};
use chain_plugin_sdk::backup::Replicas;
use rayon::prelude::*;

use super::RestoreError;
use super::layout::{Layout, NodeData, folder_of};
use super::tar_end::TarEnd;
use crate::backup::contents::{FORMAT, HEIGHTS};
use crate::backup::replicas::{self, Replica};
use crate::backup::volumes::NodeVolumes;
use crate::backup::{ArchiveReader, Contents, Gaps, Records, UnsavedVolume, part};
use chain_engine::encryption::Identity;
use chain_engine::encryption::{AgeError, Unlock};
use chain_engine::operate::network_hooks::Heights;
use chain_engine::status::certificates;

/// How many parts are verified in parallel.
const BATCH: usize = 8;

/// The contents of a backup, except for the volume data.
pub(super) struct Saved {
    pub contents: Contents,
    pub records: Records,
    /// The nodes whose volumes are in the backup, in the order in which the backup copied them.
    pub copied: Vec<NodeData>,
    /// The IDs of the nodes whose copies are truncated. A restore leaves these nodes stopped.
    pub truncated: BTreeSet<String>,
    /// The nodes that are filled from the copy of another node.
    pub replicas: Vec<Replica>,
    /// The block heights of each node's copy, by node ID. `None` means that the backup did not copy the nodes in a consistent order.
    pub heights: Option<BTreeMap<String, Heights>>,
    /// The uncompressed size of all volumes.
    pub volume_bytes: u64,
}

impl Saved {
    /// Returns the volumes that the backup lacks, or has only in part.
    pub(super) fn unsaved_volumes(&self) -> Vec<UnsavedVolume> {
        let truncated = self.truncated.iter().map(|subject| UnsavedVolume {
            subject: subject.clone(),
            reason: "its copy is truncated".to_owned(),
        });
        let unsaved = self.contents.unsaved_volumes.iter().cloned();
        unsaved.chain(truncated).collect()
    }

    /// Returns the nodes for which the backup has data, in the order in which it was copied.
    pub(super) fn restored_nodes(&self) -> impl Iterator<Item = &String> {
        let targets = self.copied.iter().flat_map(|node| self.targets(node));
        targets.map(|(id, _)| id)
    }

    /// Replaces the PVC names from the backup with the PVC names of the restored nodes. The names differ only if the original node used a
    /// PVC that the user provided through `nodeClaims`.
    pub(super) fn rename_claims(&mut self, nodes: &[NodeVolumes]) {
        let single = nodes
            .iter()
            .filter_map(|node| match node.volumes.as_slice() {
                [only] => Some((&node.id, &only.claim)),
                _ => None,
            });
        let single: BTreeMap<_, _> = single.collect();
        let rename = |id: &String, claim: &mut String| {
            if let Some(own) = single.get(id) {
                claim.clone_from(own);
            }
        };
        for data in &mut self.copied {
            if let [(volume, _)] = data.volumes.as_mut_slice() {
                rename(&data.id, &mut volume.claim);
                let listed = self.contents.volumes.iter_mut();
                listed
                    .filter(|listed| listed.subject == data.id)
                    .for_each(|listed| rename(&data.id, &mut listed.claim));
            }
        }
        for replica in self
            .replicas
            .iter_mut()
            .filter(|replica| replica.volumes.len() == 1)
        {
            if let Some((mut source, mut volume)) = replica.volumes.pop_first() {
                rename(&replica.source, &mut source);
                rename(&replica.id, &mut volume.claim);
                replica.volumes.insert(source, volume);
            }
        }
    }

    /// Returns the nodes that receive the backed-up data of the node `source`. The list starts with that node itself, unless it is restored
    /// from another node's data.
    pub(super) fn targets<'a>(
        &'a self,
        source: &'a NodeData,
    ) -> impl Iterator<Item = (&'a String, Option<&'a Replica>)> {
        let replicas = self
            .replicas
            .iter()
            .filter(move |replica| replica.source == source.id);
        let uses_own_copy = self.replicas.iter().all(|replica| replica.id != source.id);
        let own = uses_own_copy.then_some((&source.id, None));
        own.into_iter()
            .chain(replicas.map(|replica| (&replica.id, Some(replica))))
    }

    /// Fills all nodes of each group from its newest copy, without any key. This includes the node that was copied.
    pub(super) fn share_one_copy(
        &mut self,
        groups: &[Replicas],
        nodes: &[NodeVolumes],
    ) -> Result<()> {
        self.replicas.clear();
        for group in groups {
            let members = || nodes.iter().filter(|node| group.nodes.contains(&node.id));
            let mut whole = self
                .copied
                .iter()
                .rev()
                .filter(|data| !self.truncated.contains(&data.id));
            let source = whole.find_map(|data| members().find(|node| node.id == data.id));
            let source = source.context("the backup has no complete copy of the ledger")?;
            self.replicas
                .extend(members().map(|node| Replica::new(node, source, group)));
        }
        Ok(())
    }

    /// Makes interchangeable nodes use the same backed-up data. For each group of such nodes, selects the newest copy that is not
    /// truncated. All other nodes of the group are then restored from that copy.
    pub(super) fn share_newest_copies(
        &mut self,
        groups: &[Replicas],
        nodes: &[NodeVolumes],
    ) -> Result<()> {
        let Some(heights) = &mut self.heights else {
            return Ok(());
        };
        let nodes: BTreeMap<_, _> = nodes.iter().map(|node| (&node.id, node)).collect();
        let newest_first: Vec<&NodeVolumes> = self
            .copied
            .iter()
            .rev()
            .filter(|data| !self.truncated.contains(&data.id))
            .filter_map(|data| nodes.get(&data.id).copied())
            .collect();
        let sources = replicas::Sources {
            groups: groups.to_vec(),
            ..Default::default()
        };
        for replica in replicas::select(&sources, &newest_first, heights, &BTreeSet::new())? {
            if let Some(newest) = heights.get(&replica.source).cloned() {
                heights.insert(replica.id.clone(), newest);
            }
            self.replicas.push(replica);
        }
        Ok(())
    }
}

/// A backup that is undamaged.
pub struct Verified {
    /// The third-party plugin builds that a restore needs. The flag next to each build is true if the backup contains the build.
    pub plugins: Vec<(chain_model::spec::OutsidePlugin, bool)>,
    /// The chain and the volumes in the backup.
    pub contents: Contents,
    /// The uncompressed size of all volumes.
    pub volume_bytes: u64,
    /// The keys and volumes that the backup lacks.
    pub gaps: Gaps,
    /// The nodes whose copies an earlier release has truncated, and that can get their data from the whole copy of another node.
    pub truncated: BTreeSet<String>,
    /// Messages about node and CA certificates that have expired or will expire soon.
    pub expiries: Vec<String>,
}

/// Decrypts and decompresses a whole backup, and checks that it has the chain's state. Needs no cluster.
pub fn verify(path: &Path, unlock: &Unlock) -> Result<Verified> {
    let mut saved = read(path, unlock)?;
    let mut truncated = BTreeSet::new();
    if saved.copied.len() > saved.truncated.len() {
        truncated = std::mem::take(&mut saved.truncated);
    }
    let head = saved.records.check()?;
    let mut revisions = saved.records.revisions.iter();
    let latest = revisions.find(|revision| revision.number == head.revision);
    let public = latest.and_then(|revision| saved.records.public.get(&revision.public));
    Ok(Verified {
        plugins: saved.records.builds(head.revision),
        gaps: Gaps::new(head, saved.unsaved_volumes()),
        truncated,
        expiries: public.map_or_else(Vec::new, |public| certificates::of_backup(head, public)),
        volume_bytes: saved.volume_bytes,
        contents: saved.contents,
    })
}

/// Checks that one of the private keys in `keys` can decrypt the backup. Returns `None` if `keys` is empty and the backup is encrypted with
/// a passphrase. The caller must then ask for the passphrase.
pub fn unlock(path: &Path, keys: Vec<Identity>) -> Result<Option<Unlock>> {
    let has_keys = !keys.is_empty();
    let unlock = Unlock::keys(keys);
    match ArchiveReader::open(path, &unlock) {
        Ok(_) => Ok(Some(unlock)),
        Err(AgeError::NeedsPassphrase) if !has_keys => Ok(None),
        Err(AgeError::WrongKey) if !has_keys => Err(unreadable(path, AgeError::NeedsKey)),
        Err(error) => Err(unreadable(path, error)),
    }
}

/// Reads a backup from start to end.
pub(super) fn read(path: &Path, unlock: &Unlock) -> Result<Saved> {
    let named = |error| unreadable(path, error);
    let mut archive = ArchiveReader::open(path, unlock).map_err(named)?;
    let mut contents: Option<Contents> = None;
    let mut records = Records::default();
    let (mut layout, mut ends) = (Layout::default(), BTreeMap::new());
    let mut heights: Option<BTreeMap<String, Heights>> = None;
    let mut replicas: Vec<Replica> = Vec::new();
    let (mut parts, mut volume_bytes) = (Vec::new(), 0);
    while let Some((name, length)) = archive.next_file().map_err(named)? {
        if name.starts_with("volumes/") {
            layout.add(&name);
            parts.push((
                folder_of(&name).to_owned(),
                archive.part(length).map_err(named)?,
            ));
            if parts.len() == BATCH {
                volume_bytes +=
                    verify_parts(std::mem::take(&mut parts), &mut ends).map_err(named)?;
            }
            continue;
        }
        let content = archive.content(length).map_err(named)?;
        if name == "backup.json" {
            let found: Contents = serde_json::from_slice(&content)
                .context(format!("{} is not a chain backup", path.display()))?;
            if found.format > FORMAT {
                let (path, version) = (path.to_owned(), found.tool);
                return Err(RestoreError::NewerFormat { path, version }.into());
            }
            contents = Some(found);
        } else if name == HEIGHTS {
            let parsed = serde_json::from_slice(&content);
            heights = Some(parsed.context(format!("{HEIGHTS} in the backup is invalid"))?);
        } else if name == replicas::FILE {
            replicas = serde_json::from_slice(&content)
                .context(format!("{name} in the backup is invalid"))?;
        } else {
            records.take(&name, &content)?;
        }
    }
    volume_bytes += verify_parts(parts, &mut ends).map_err(named)?;
    archive.finish().map_err(named)?;
    let contents = contents.ok_or_else(|| named(AgeError::NoArchive))?;
    let copied = layout.nodes(&contents.volumes).map_err(named)?;
    let truncated = contents
        .volumes
        .iter()
        .filter(|volume| ends.get(&volume.folder).is_some_and(|end| !end.is_reached));
    let truncated = truncated.map(|volume| volume.subject.clone()).collect();
    for replica in &replicas {
        if let Some(heights) = &mut heights
            && let Some(same) = heights.get(&replica.source).cloned()
        {
            heights.insert(replica.id.clone(), same);
        }
    }
    Ok(Saved {
        contents,
        records,
        copied,
        truncated,
        replicas,
        heights,
        volume_bytes,
    })
}

/// Decompresses a batch of volume data parts, and returns their total size. Also feeds the data to the volume's entry in `ends`, which
/// detects a truncated tar archive.
fn verify_parts(
    parts: Vec<(String, Vec<u8>)>,
    ends: &mut BTreeMap<String, TarEnd>,
) -> Result<u64, AgeError> {
    let unpacked: Vec<_> = parts
        .into_par_iter()
        .map(|(folder, packed)| (folder, part::decompress(&packed)))
        .collect();
    let mut bytes = 0;
    for (folder, data) in unpacked {
        let data = data?;
        bytes += data.len() as u64;
        ends.entry(folder).or_default().feed(&data);
    }
    Ok(bytes)
}

/// Adds the name of the backup file to an error.
pub(super) fn unreadable(path: &Path, error: AgeError) -> Error {
    let path = path.to_owned();
    match error {
        AgeError::File(source) => {
            Error::new(source).context(format!("cannot read {}", path.display()))
        }
        error => RestoreError::Unreadable { path, error }.into(),
    }
}
