//! What a backup is of: the first record in it.

use serde::{Deserialize, Serialize};

/// The latest format of the archive. In format 3, some nodes are restored from the copy of another node.
pub const FORMAT: u32 = 3;
/// The format of a backup in which the parts of several nodes can be interleaved.
pub const INTERLEAVED_FORMAT: u32 = 2;
/// The format of a backup whose nodes follow each other. All releases read it.
pub const SEQUENTIAL_FORMAT: u32 = 1;

/// The last file of the archive: the block heights that each node had just before it was copied, by node id and ledger. Backups
/// without this file were not copied in a consistent order.
pub const HEIGHTS: &str = "heights.json";

/// What a backup is of.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Contents {
    /// The format of the archive; see [`FORMAT`].
    pub format: u32,
    /// Random: an interrupted restore goes on with the same backup only.
    pub id: String,
    /// The chain's name.
    pub chain: String,
    /// Its UID.
    pub uid: String,
    /// When it was made, in milliseconds since 1970.
    pub created_ms: u64,
    /// By whom: user@host.
    pub by: String,
    /// Version of the host.
    pub tool: String,
    /// Where the chain was.
    pub origin: Origin,
    /// The volumes in it.
    pub volumes: Vec<SavedVolume>,
}

/// Where a chain was when it was saved: there it may still run.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Origin {
    /// Context of the kubeconfig, "" if there was none.
    pub context: String,
    /// URL of the API server.
    pub server: String,
    /// The home namespace.
    pub namespace: String,
    /// Its UID, by which the cluster is known again; "" where it could not be read.
    pub namespace_uid: String,
    /// What tells the cluster from others whatever its URL is, as `preflight::cluster_uid` says; "" where it could not be
    /// read.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cluster_uid: String,
}

/// A volume in a backup.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SavedVolume {
    /// The folder in the archive.
    pub folder: String,
    /// Id of the subject whose pod uses it.
    pub subject: String,
    /// Name of the claim.
    pub claim: String,
}

impl Origin {
    /// Whether a cluster is the one in which the chain was saved. Its URL tells only where one of the UIDs is not known: many
    /// clusters are called `https://127.0.0.1:6443` by whoever stands beside them.
    pub fn is_in(&self, server: &str, cluster_uid: &str) -> bool {
        if cluster_uid.is_empty() || self.cluster_uid.is_empty() {
            self.server == server
        } else {
            self.cluster_uid == cluster_uid
        }
    }
}

impl SavedVolume {
    /// A volume of a subject; `place` tells namespaces of several clusters apart.
    pub fn new(subject: &str, place: &str, claim: &str) -> Self {
        Self {
            folder: format!("volumes/{place}/{claim}"),
            subject: subject.to_owned(),
            claim: claim.to_owned(),
        }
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
