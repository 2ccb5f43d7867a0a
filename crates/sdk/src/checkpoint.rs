//! Lets a backup copy a volume while its node runs.
//!
//! During a restart, the host creates a *checkpoint*: a folder on the volume with hard links to the files that stay as they are,
//! and with copies of the other files. A plugin describes its files with [`Rule`]s, in a pod annotation for each volume.
//!
//! ```
//! use chain_plugin_sdk::checkpoint::{self, Rule};
//!
//! let rules = [Rule::omit("cache/*"), Rule::link("*.ldb").older_than("MANIFEST-*")];
//! // Pass this to `RenderedBuilder::pod`.
//! let pod = checkpoint::pod_fragment("data", &rules);
//! assert!(pod["metadata"]["annotations"]["checkpoint.chain.dev/data"].is_string());
//! ```

use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The prefix of the pod annotation that holds a volume's checkpoint rules. The volume's name follows the prefix. The annotation's value
/// is a JSON list of rules.
pub const ANNOTATION: &str = "checkpoint.chain.dev/";

/// What a checkpoint does with a file.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
#[non_exhaustive]
pub enum Action {
    /// Creates a hard link to the file. Use this for a file whose content never changes. The node may still delete or replace the file.
    Link,
    /// Creates a hard link to the file, and records the file's current length. Use this for an append-only file.
    Append,
    /// Leaves the file out of the checkpoint. Use this for a file that the node can rebuild.
    Omit,
}

/// A rule that selects how a checkpoint handles certain files. For each file, the first matching rule applies. A file that matches no
/// rule is copied.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
#[non_exhaustive]
pub struct Rule {
    /// The action for the matching files.
    pub action: Action,
    /// A pattern for the path from the volume's root. `*` matches any text, including slashes.
    pub path: String,
    /// Restricts the rule to old files. The value is a file name pattern, such as `MANIFEST-*`. In each folder, the host finds the newest
    /// file that matches the pattern. The rule applies only to files that are older than that file.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub older_than: Option<String>,
}

impl Rule {
    /// Creates a rule with [`Action::Link`].
    pub fn link(path: &str) -> Self {
        Self::new(Action::Link, path)
    }

    /// Creates a rule with [`Action::Append`].
    pub fn append(path: &str) -> Self {
        Self::new(Action::Append, path)
    }

    /// Creates a rule with [`Action::Omit`].
    pub fn omit(path: &str) -> Self {
        Self::new(Action::Omit, path)
    }

    /// Sets [`Rule::older_than`].
    #[must_use]
    pub fn older_than(mut self, name: &str) -> Self {
        self.older_than = Some(name.to_owned());
        self
    }

    fn new(action: Action, path: &str) -> Self {
        Self {
            action,
            path: path.to_owned(),
            older_than: None,
        }
    }
}

/// Returns the pod fragment that declares the checkpoint rules of a volume. The plugin must mount the volume, or one of its top-level
/// folders, in a container. That container must not have a Kubernetes `postStart` hook.
pub fn pod_fragment(volume: &str, rules: &[Rule]) -> Value {
    let key = format!("{ANNOTATION}{volume}");
    json!({"metadata": {"annotations": {key: json!(rules).to_string()}}})
}
