//! Problems in the plugins' rendered output or in the user's patches.
//!
//! All problems are collected, not only the first. Each names the plugin, object and field, and never shows a Secret's values.

use std::collections::BTreeMap;

use chain_diagnostic::suggest;
use chain_model::state::ObjectId;
use thiserror::Error;

/// A problem in the rendered output. All problems are reported together.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Error)]
pub enum Problem {
    /// Two plugins set different values for one field.
    #[error(
        "{object}: {path}: plugin {first} sets {first_value}, plugin {second} sets {second_value}"
    )]
    Conflict {
        /// The object, such as `statefulset.apps/name`.
        object: String,
        /// The path of the field.
        path: String,
        /// The first of the two plugins, in the order of their containers.
        first: String,
        /// The first plugin's value, as JSON.
        first_value: String,
        /// The other plugin.
        second: String,
        /// The other plugin's value, as JSON.
        second_value: String,
    },
    /// A plugin changes another plugin's container or volume.
    #[error("{object}: {path} belongs to plugin {owner}; plugin {plugin} cannot change it")]
    NotOwner {
        /// The object, such as `statefulset.apps/name`.
        object: String,
        /// The path of the container or volume.
        path: String,
        /// The plugin that owns the entry.
        owner: String,
        /// The plugin that tries to change the entry.
        plugin: String,
    },
    /// A plugin's manifest refers directly to a Secret, a volume or a similar object. The plugin must ask the host to mount it instead
    /// (a binding).
    #[error("{object}: {path}: plugin {plugin} cannot refer directly to {what}")]
    NeedsBinding {
        /// The object that contains the reference.
        object: String,
        /// The path of the field.
        path: String,
        /// The plugin that rendered the fragment.
        plugin: String,
        /// The target of the reference, such as `a Secret`.
        what: String,
    },
    /// A plugin rendered an invalid manifest.
    #[error("{object}: plugin {plugin} rendered an invalid manifest: {why}")]
    Fragment {
        /// The object, or the subject when the object has no name.
        object: String,
        /// The plugin that rendered the fragment.
        plugin: String,
        /// A description of the problem.
        why: String,
    },
    /// A rendered file is invalid.
    #[error("{subject}: plugin {plugin} rendered file {name}: {why}")]
    File {
        /// The subject that the file was rendered for.
        subject: String,
        /// The plugin that rendered the file.
        plugin: String,
        /// The file's name.
        name: String,
        /// A description of the problem.
        why: String,
    },
    /// A plugin made an invalid request to mount a file or volume, or to set an environment variable.
    #[error(
        "{subject}: plugin {plugin} mounts {source_name} at {target} in container {container}: {why}"
    )]
    Binding {
        /// The subject that the binding was rendered for.
        subject: String,
        /// The plugin that rendered the binding.
        plugin: String,
        /// The file, item or volume that is bound.
        source_name: String,
        /// The target path or variable.
        target: String,
        /// The target container.
        container: String,
        /// A description of the problem.
        why: String,
    },
    /// Kubernetes would reject a name, or accept it and then never run the pod.
    #[error("{object}: {why}")]
    Name {
        /// The object with the invalid name.
        object: String,
        /// A description of the problem.
        why: String,
    },
    /// The chain's layout has an invalid subject, workload or volume.
    #[error("{subject}: {why}")]
    Layout {
        /// The subject, or the chain.
        subject: String,
        /// A description of the problem.
        why: String,
    },
    /// A patch has no effect, or changes a field that must not change.
    #[error("patches[{index}] ({target}): {why}")]
    Patch {
        /// The patch's index in the user's list.
        index: usize,
        /// The kind and name that the patch targets.
        target: String,
        /// A description of the problem.
        why: String,
    },
    /// A field needs a permission that was not granted, or is never allowed.
    #[error("{object}: {path}: {}{why}{}", plugin_prefix(.plugin), permission_suffix(.permission.as_ref()))]
    Forbidden {
        /// The object that contains the field.
        object: String,
        /// The path of the field.
        path: String,
        /// The plugin that set the field. This is `patches` for the user's patches, and empty if the source is unknown.
        plugin: String,
        /// A description of the forbidden feature.
        why: String,
        /// The permission that would allow the field, if any.
        permission: Option<String>,
    },
    /// An object other than a Secret contains a secret.
    #[error(
        "{object}: {path} contains the chain's secret {secret} ({encoding}); anyone with read access to the namespace could read it"
    )]
    Leak {
        /// The object that contains the secret.
        object: String,
        /// The path of the field.
        path: String,
        /// The name of the secret, never its bytes.
        secret: String,
        /// The encoding that was found: `raw`, `hex` or `base64`.
        encoding: String,
    },
}

fn plugin_prefix(plugin: &str) -> String {
    match plugin {
        "" => String::new(),
        "patches" => "patches: ".to_owned(),
        name => format!("plugin {name}: "),
    }
}

fn permission_suffix(permission: Option<&String>) -> String {
    permission.map_or_else(
        || " is never allowed".to_owned(),
        |name| match super::unchecked_effect(name) {
            Some(effect) => format!(" requires the permission {name}, which {effect}"),
            None => format!(" requires the permission {name}"),
        },
    )
}

/// Returns a hint on how to grant `permission` to a plugin or to patches.
fn grant_hint(plugin: &str, permission: &str, files: &BTreeMap<String, String>) -> Option<String> {
    match plugin {
        "" => None,
        // For the user's own patches, suggest `--grant`. The command `plugin grant` works only for plugins.
        "patches" => Some(format!(
            "run the command again with `--grant patches={permission}`"
        )),
        name => {
            let name = files.get(name).map_or(name, String::as_str);
            Some(suggest!("plugin", "grant", name, permission).to_string())
        }
    }
}

impl Problem {
    /// Creates the problem for an action that no permission allows.
    pub(super) fn never(object: &ObjectId, path: &str, plugin: &str, action: &str) -> Self {
        Self::Forbidden {
            object: object.to_string(),
            path: path.to_owned(),
            plugin: plugin.to_owned(),
            why: action.to_owned(),
            permission: None,
        }
    }

    /// Returns a one-line suggested fix, if any. `files` maps plugin names to paths for the plugins that were loaded from files,
    /// because the user refers to those by path.
    pub fn hint(&self, files: &BTreeMap<String, String>) -> Option<String> {
        match self {
            Self::Forbidden {
                plugin,
                permission: Some(permission),
                ..
            } => grant_hint(plugin, permission, files),
            Self::NeedsBinding { .. } => Some(
                "mount a file, key or volume with `mounts` in a template, or with `RenderedBuilder` in Rust; for an object of the \
                 user, declare an option with `format: existing-secret` or `format: existing-configmap` and no default"
                    .to_owned(),
            ),
            Self::NotOwner { path, .. } if path == "spec.replicas" => {
                Some("only an add-on's pod without a disk volume can set replicas, to 1 or more".to_owned())
            }
            Self::NotOwner { owner, .. } if owner == "kubectl-chain" => {
                Some("give the object another name; to change the pod, use a document with `kind: Pod`".to_owned())
            }
            Self::NotOwner { owner, .. } => Some(format!(
                "provide the value as a fact that {owner} consumes, or mount a file into your own container"
            )),
            _ => None,
        }
    }
}

/// Runs `work` on each entry in parallel, like [`chain_process::parallel::map`]. Collects the problems that each call reports, and
/// appends them to `problems` in the order of the entries.
pub(super) fn in_parallel<T: Send, R: Send>(
    entries: impl IntoIterator<Item = T>,
    per_thread: usize,
    problems: &mut Vec<Problem>,
    work: impl Fn(T, &mut Vec<Problem>) -> R + Sync,
) -> Vec<R> {
    let done = chain_process::parallel::map(entries, per_thread, |entry| {
        let mut found = Vec::new();
        (work(entry, &mut found), found)
    });
    let (results, found): (Vec<R>, Vec<_>) = done.into_iter().unzip();
    problems.extend(found.into_iter().flatten());
    results
}
