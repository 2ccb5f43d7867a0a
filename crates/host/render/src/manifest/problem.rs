//! What can be wrong with what plugins rendered, or with the user's patches.
//!
//! Problems are collected, never only the first, and each names plugin, object and field. No value of a Secret is
//! shown.

use std::collections::BTreeMap;

use chain_model::state::ObjectId;
use chain_process::suggestion::suggest;
use thiserror::Error;

/// One problem; all of them are reported together.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Error)]
pub enum Problem {
    /// Two plugins say different things about one field.
    #[error(
        "{object}: {path}: plugin {first} sets {first_value}, plugin {second} sets {second_value}"
    )]
    Conflict {
        /// `statefulset.apps/name`.
        object: String,
        /// Field path.
        path: String,
        /// The plugin whose container comes first.
        first: String,
        /// What it says, as JSON.
        first_value: String,
        /// The other plugin.
        second: String,
        /// What that one says.
        second_value: String,
    },
    /// A plugin reaches into a container or volume of another.
    #[error("{object}: {path} belongs to plugin {owner}; plugin {plugin} cannot change it")]
    NotOwner {
        /// `statefulset.apps/name`.
        object: String,
        /// Path of the entry.
        path: String,
        /// Who has it.
        owner: String,
        /// Who wants to change it.
        plugin: String,
    },
    /// A raw fragment refers to an object or volume that only a binding may refer to.
    #[error("{object}: {path}: plugin {plugin} cannot refer directly to {what}")]
    NeedsBinding {
        /// The object.
        object: String,
        /// Field path.
        path: String,
        /// The plugin.
        plugin: String,
        /// What it refers to, e.g. `a Secret`.
        what: String,
    },
    /// A fragment that cannot be read.
    #[error("{object}: plugin {plugin} rendered an invalid manifest: {why}")]
    Fragment {
        /// The object, or the subject when the object has no name.
        object: String,
        /// The plugin.
        plugin: String,
        /// Why.
        why: String,
    },
    /// A file that cannot be used.
    #[error("{subject}: plugin {plugin} rendered file {name}: {why}")]
    File {
        /// The subject.
        subject: String,
        /// The plugin.
        plugin: String,
        /// The file.
        name: String,
        /// Why.
        why: String,
    },
    /// A binding that cannot be used.
    #[error(
        "{subject}: plugin {plugin} mounts {source_name} at {target} in container {container}: {why}"
    )]
    Binding {
        /// The subject.
        subject: String,
        /// The plugin.
        plugin: String,
        /// What it binds.
        source_name: String,
        /// Where to.
        target: String,
        /// In which container.
        container: String,
        /// Why it cannot be.
        why: String,
    },
    /// A name that Kubernetes would refuse, or accept and then never run.
    #[error("{object}: {why}")]
    Name {
        /// The object.
        object: String,
        /// Why.
        why: String,
    },
    /// The chain's layout cannot be rendered: a subject, a workload or a volume is wrong.
    #[error("{subject}: {why}")]
    Layout {
        /// The subject, or the chain.
        subject: String,
        /// Why.
        why: String,
    },
    /// A patch that changes nothing, or what must not change.
    #[error("patches[{index}] ({target}): {why}")]
    Patch {
        /// Its place in the list.
        index: usize,
        /// Kind and name.
        target: String,
        /// Why.
        why: String,
    },
    /// Something that needs a permission which was not granted, or that is never allowed.
    #[error("{object}: {path}: {}{why}{}", plugin_prefix(.plugin), permission_suffix(.permission.as_ref()))]
    Forbidden {
        /// The object.
        object: String,
        /// Field path.
        path: String,
        /// Who asks for it; `patches` for the user's own; empty when nobody is known.
        plugin: String,
        /// What it is.
        why: String,
        /// The permission that would allow it.
        permission: Option<String>,
    },
    /// A secret stands in an object that everybody may read.
    #[error(
        "{object}: {path} contains the chain's secret {secret} ({encoding}); anyone with read access to the namespace could read it"
    )]
    Leak {
        /// The object.
        object: String,
        /// Field path.
        path: String,
        /// Which secret: its name, never its bytes.
        secret: String,
        /// raw, hex or base64.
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

/// How the user grants a permission to whoever asks for it.
fn grant_hint(plugin: &str, permission: &str, files: &BTreeMap<String, String>) -> Option<String> {
    match plugin {
        "" => None,
        // There is no plugin to grant it to: the user's own patches ask.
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

    /// What to do about it, when that can be said in one line. `files` has the paths of plugins that are files, by their names:
    /// the user names them so.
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

/// [`chain_process::parallel::map`] for work that finds problems: they are added in the order of the entries.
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
