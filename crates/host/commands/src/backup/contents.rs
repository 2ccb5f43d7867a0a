//! Defines `backup.json`, the first file in a backup. That file describes the backup.

use serde::{Deserialize, Serialize};

use super::UnsavedVolume;
use chain_engine::origin::Origin;

/// The latest format of the archive. In format 4, the data of some nodes is a folder of a shared PVC.
pub const FORMAT: u32 = 4;
/// The format of a backup in which some nodes are restored from the copy of another node.
pub(crate) const REPLICAS_FORMAT: u32 = 3;
/// The format of a backup in which the parts of several nodes can be interleaved.
pub(crate) const INTERLEAVED_FORMAT: u32 = 2;
/// The format of a backup that stores its nodes sequentially, without interleaving. All releases can read this format.
pub(crate) const SEQUENTIAL_FORMAT: u32 = 1;

/// The name of the last file in the archive. For each node and ledger, the file lists the block height just before the node was
/// copied. If a backup lacks this file, its nodes were not copied in a consistent order.
pub(crate) const HEIGHTS: &str = "heights.json";

/// The description of a backup: its chain, origin and volumes.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Contents {
    /// The format of the archive; see [`FORMAT`].
    pub format: u32,
    /// A random ID. An interrupted restore can resume only from the backup with the same ID.
    pub id: String,
    /// The chain's name.
    pub chain: String,
    /// The chain's UID.
    pub uid: String,
    /// The backup's creation time in milliseconds since 1970.
    pub created_ms: u64,
    /// The user who created the backup, as `user@host`.
    pub by: String,
    /// The version of the program that created the backup.
    pub tool: String,
    /// The chain's location at the time of the backup.
    pub origin: Origin,
    /// The volumes in the backup.
    pub volumes: Vec<SavedVolume>,
    /// The volumes that the user requested, but that could not be copied.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub unsaved_volumes: Vec<UnsavedVolume>,
}

/// A volume in a backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SavedVolume {
    /// The volume's folder in the archive.
    pub folder: String,
    /// The ID of the node (or other subject) that uses the volume.
    pub subject: String,
    /// The name of the PVC.
    pub claim: String,
    /// The node's folder on a shared PVC, or "" for the whole PVC.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub path: String,
}

impl SavedVolume {
    /// Describes a node's volume in the backup. `place` is the node's namespace. Outside the primary cluster, `place` is
    /// `CLUSTER.NAMESPACE`.
    pub fn new(subject: &str, place: &str, claim: &str) -> Self {
        Self {
            folder: format!("volumes/{place}/{claim}"),
            subject: subject.to_owned(),
            claim: claim.to_owned(),
            path: String::new(),
        }
    }

    /// Limits the volume to a folder of its PVC.
    #[must_use]
    pub fn below(mut self, path: String) -> Self {
        if !path.is_empty() {
            self.folder = format!("{}/{path}", self.folder);
        }
        Self { path, ..self }
    }

    /// Returns the place of the data in the pod that copies it, which mounts each PVC under its name.
    pub fn directory(&self) -> String {
        let directory = format!("{}/{}", self.claim, self.path);
        directory.trim_end_matches('/').to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clusters_of_one_url_are_told_apart() {
        let url = "https://127.0.0.1:6443";
        let old = format!(
            r#"{{"context": "default", "server": "{url}", "namespace": "n", "namespaceUid": ""}}"#
        );
        let mut origin: Origin = serde_json::from_str(&old).unwrap();
        assert!(origin.is_in(url, "a") && !origin.is_in("https://other", "a"));
        origin.cluster_uid = "a".to_owned();
        assert!(origin.is_in("https://other", "a") && !origin.is_in(url, "b"));
        assert!(origin.is_in(url, ""));
    }
}
