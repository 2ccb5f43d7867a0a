//! Records where the parts of each volume are in a backup, so that a restore knows when a volume is complete.

use std::collections::BTreeMap;

use crate::backup::SavedVolume;
use crate::backup::parallel::MAX_NODES;
use chain_engine::encryption::AgeError;

/// The data of one node in a backup.
#[derive(Debug)]
pub(super) struct NodeData {
    pub id: String,
    /// The volumes that have data, in the order of the backup, each with its number of parts.
    pub volumes: Vec<(SavedVolume, u64)>,
    /// The index of the node's last data part, counted over all volume parts in the backup.
    end: u64,
}

/// The location of one volume in the backup: the indexes of its first and last data parts, and the number of its parts.
struct Span {
    start: u64,
    end: u64,
    parts: u64,
}

/// Tracks where the data parts of each volume are in the backup archive. Each volume has its own folder in the archive.
#[derive(Default)]
pub(super) struct Layout {
    spans: BTreeMap<String, Span>,
    position: u64,
}

/// The folder of an archive entry.
pub(super) fn folder_of(path: &str) -> &str {
    path.rsplit_once('/').map_or("", |(folder, _)| folder)
}

impl Layout {
    /// Records that the next volume part in the archive has this path.
    pub fn add(&mut self, path: &str) {
        self.position += 1;
        let (start, end) = (self.position, self.position);
        let span = self.spans.entry(folder_of(path).to_owned());
        let span = span.or_insert(Span {
            start,
            end,
            parts: 0,
        });
        (span.end, span.parts) = (end, span.parts + 1);
    }

    /// Returns the nodes in the order in which their data begins in the archive.
    ///
    /// Fails if the parts of two volumes of the same node are interleaved. Also fails if the parts of more than [`MAX_NODES`] nodes are
    /// interleaved. The command `backup` never writes such an archive.
    pub fn nodes(mut self, volumes: &[SavedVolume]) -> Result<Vec<NodeData>, AgeError> {
        let mut spans: Vec<_> = volumes
            .iter()
            .filter_map(|volume| Some((volume, self.spans.remove(&volume.folder)?)))
            .collect();
        spans.sort_by_key(|(_, span)| span.start);
        let mut by_id = BTreeMap::new();
        for (volume, span) in spans {
            let (id, volumes) = (volume.subject.clone(), Vec::new());
            let entry = by_id.entry(&volume.subject);
            let (_, node) = entry.or_insert((
                span.start,
                NodeData {
                    id,
                    volumes,
                    end: 0,
                },
            ));
            if span.start < node.end {
                return Err(AgeError::Damaged);
            }
            node.end = span.end;
            node.volumes.push((volume.clone(), span.parts));
        }
        let by_start: BTreeMap<u64, NodeData> = by_id.into_values().collect();
        let mut open = Vec::new();
        for (start, node) in &by_start {
            open.retain(|end| end > start);
            open.push(node.end);
            if open.len() > MAX_NODES {
                return Err(AgeError::Damaged);
            }
        }
        Ok(by_start.into_values().collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Builds a layout from a string and summarizes it. Each letter in `parts` stands for one data part of a volume. For example, `a` and
    /// `A` are parts of the two volumes of node `a`.
    fn nodes(parts: &str) -> Option<String> {
        let volume = |claim: char| {
            SavedVolume::new(&claim.to_lowercase().to_string(), "n", &claim.to_string())
        };
        let mut layout = Layout::default();
        for claim in parts.chars() {
            layout.add(&format!("{}/1.tar.gz", volume(claim).folder));
        }
        let volumes: Vec<_> = "aAbcde".chars().map(volume).collect();
        let nodes = layout.nodes(&volumes).ok()?.into_iter();
        let volumes = nodes.flat_map(|node| node.volumes);
        let counts: Vec<_> = volumes
            .map(|(volume, parts)| format!("{}{parts}", volume.claim))
            .collect();
        Some(counts.join(" "))
    }

    #[test]
    fn sequential_and_interleaved_nodes_keep_the_order_of_the_backup() {
        assert_eq!(nodes("eeAaadcb").unwrap(), "e2 A1 a2 d1 c1 b1");
        assert_eq!(nodes("bacdbeAcde").unwrap(), "b2 a1 A1 c2 d2 e2");
        assert_eq!(nodes("x").unwrap(), "");
    }

    #[test]
    fn layouts_that_cannot_be_restored_in_one_pass_are_refused() {
        assert_eq!(nodes("aAa"), None);
        assert_eq!(nodes("abcdeAbcd"), None);
    }
}
