//! Where a chain runs.

use serde::{Deserialize, Serialize};

/// The cluster and namespace of a chain at the time of its backup. The chain may still run there.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Origin {
    /// The kubeconfig context, or "" if no context was used.
    pub context: String,
    /// The URL of the API server.
    pub server: String,
    /// The chain's primary namespace.
    pub namespace: String,
    /// The UID of the namespace, which identifies the cluster. Empty if it could not be read.
    pub namespace_uid: String,
    /// The result of `preflight::cluster_uid`, which identifies the cluster regardless of its URL. Empty if it could not be read.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub cluster_uid: String,
}

impl Origin {
    /// Returns whether the backup was made in the given cluster. Compares the cluster UIDs. Falls back to the API server URLs only
    /// if a UID is unknown, because many clusters share a local URL such as `https://127.0.0.1:6443`.
    pub fn is_in(&self, server: &str, cluster_uid: &str) -> bool {
        if cluster_uid.is_empty() || self.cluster_uid.is_empty() {
            self.server == server
        } else {
            self.cluster_uid == cluster_uid
        }
    }
}
