//! Tracks which values of a spec come from the user. Only these values may name a local file or an environment variable.
//!
//! Every spec from a cluster, a backup or a plugin is read by [`ChainSpec::from_json`], which marks all its strings as foreign. The mark is
//! attached to the string's value, not to its position in the spec. So the mark survives when an option is renamed, inherited or merged
//! with a flag.

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;
use std::sync::Arc;

use serde_json::{Value, json};

use super::{ChainSpec, LoadedSpec, Nodes, Services};
use crate::state::{Head, Revision};

/// Where the keys and values of a spec come from. It is not stored, and does not affect whether two specs are equal.
#[derive(Debug, Clone, Default)]
pub struct Origins {
    /// The original values of the shared keys that were parsed as host settings. If the stack declares such a key, it gets that value.
    pub(super) undecided: BTreeMap<String, Value>,
    /// The shared keys that the stack declares.
    pub(super) of_stack: BTreeSet<String>,
    pub(super) foreign: ForeignTexts,
    local_inputs: Vec<LocalInput>,
}

impl PartialEq for Origins {
    fn eq(&self, _: &Self) -> bool {
        true
    }
}

/// The untrusted (foreign) strings in a spec. They come from stored state or from a plugin, so they must not be used as local file paths.
#[derive(Debug, Clone, Default)]
pub(super) struct ForeignTexts(Arc<BTreeSet<String>>);

impl ForeignTexts {
    pub(super) fn of(spec: &Value) -> Self {
        let (mut texts, mut pending) = (BTreeSet::new(), vec![spec]);
        while let Some(value) = pending.pop() {
            match value {
                Value::Array(items) => pending.extend(items),
                Value::Object(fields) => pending.extend(fields.values()),
                Value::String(text) => texts.extend((!text.contains('\n')).then(|| text.clone())),
                scalar => texts.extend([scalar.to_string()]),
            }
        }
        Self(Arc::new(texts))
    }

    /// Returns whether a string is untrusted (foreign). A multi-line string always counts as untrusted, so the set does not store it. Such
    /// a string is file content, and cannot be a path.
    fn contains(&self, text: &str) -> bool {
        text.contains('\n') || self.0.contains(text)
    }
}

/// A value that the user wrote in a flag or in the chain file of the current command. Such a value may name a local file or an environment
/// variable. Only [`LoadedSpec::user_input`] creates this type.
#[derive(Debug)]
pub struct UserInput<'a> {
    text: &'a str,
    folder: PathBuf,
}

impl UserInput<'_> {
    /// Returns the value as the user wrote it.
    pub fn text(&self) -> &str {
        self.text
    }

    /// Returns the value as a path, relative to the chain file. Expands `~/`, because a shell does not expand it in `--flag name=~/path`.
    pub fn path(&self) -> PathBuf {
        match (self.text.strip_prefix("~/"), std::env::home_dir()) {
            (Some(rest), Some(home)) => home.join(rest),
            _ => self.folder.join(self.text),
        }
    }

    /// Reads the environment variable that the value names.
    pub fn variable(&self) -> Option<String> {
        std::env::var(self.text).ok()
    }
}

/// Describes data that is read on the user's behalf and passed to a plugin. The source is a file, a folder, an environment variable or a
/// Kubernetes object.
#[derive(Debug, Clone, Default)]
#[non_exhaustive]
pub struct LocalInput {
    /// The plugin's name.
    pub plugin: String,
    /// The key in the spec, as the user wrote it.
    pub key: String,
    /// The path, or the name of the variable or object.
    pub source: String,
    /// The kind of a Kubernetes object. Empty for a file, a folder or a variable.
    pub kind: &'static str,
    /// Whether the value comes from stored state or a plugin.
    pub is_foreign: bool,
    /// Whether the value is a secret. Secrets are never stored in a revision.
    pub is_secret: bool,
    /// Whether a flag of this command has set the value.
    pub is_flag: bool,
    /// Whether the chain file pins a different build of the plugin than the build in use. The pinned build may have treated the value as
    /// plain text, so the user may not expect a file to be read.
    pub is_for_other_build: bool,
}

impl LoadedSpec {
    /// Returns `text` as trusted user input, or `None` if it did not come from the user. `text` is the value of `key` in this spec.
    pub fn user_input<'a>(&self, key: &str, text: &'a str) -> Option<UserInput<'a>> {
        // Trust a value that the user has passed in a flag, even if the stored spec happens to contain the same string elsewhere.
        let is_typed = || {
            let file = json!(self.file);
            self.flags.keys().any(|pointer| {
                pointer.rsplit('/').next() == Some(key)
                    && file.pointer(pointer).and_then(Value::as_str) == Some(text)
            })
        };
        (!self.file.spec.origins.foreign.contains(text) || is_typed()).then(|| UserInput {
            text,
            folder: self.folder(),
        })
    }
}

impl ChainSpec {
    /// Returns the user's inputs, such as local files, that were read for third-party plugins while the spec was resolved.
    pub fn local_inputs(&self) -> &[LocalInput] {
        &self.origins.local_inputs
    }

    /// Returns whether any string in the spec comes from stored state or a plugin, rather than from the user.
    pub fn has_foreign_texts(&self) -> bool {
        !self.origins.foreign.0.is_empty()
    }

    /// Stores the list that [`Self::local_inputs`] returns.
    pub fn set_local_inputs(&mut self, inputs: Vec<LocalInput>) {
        self.origins.local_inputs = inputs;
    }

    /// Returns whether the user chose the plugin `name` for the stack, a service or an add-on. A name that comes from stored state or from
    /// a plugin does not count.
    pub fn user_names_plugin(&self, name: &str) -> bool {
        let nodes = match &self.nodes {
            Some(Nodes::List(nodes)) => nodes.as_slice(),
            _ => &[],
        };
        let of_nodes = nodes
            .iter()
            .flat_map(|node| node.services.values().cloned());
        let mut services = self
            .services
            .values()
            .flat_map(Services::instances)
            .chain(of_nodes);
        !self.origins.foreign.contains(name)
            && (self.stack.as_deref() == Some(name)
                || self.addons.iter().any(|addon| addon.plugin() == Some(name))
                || services.any(|service| service.plugin.as_deref() == Some(name)))
    }

    /// Replaces the spec with an edited copy. Strings that came from stored state or a plugin stay untrusted. New strings count as user
    /// input.
    pub fn replace_keeping_origins(&mut self, mut edited: Self) {
        edited.origins.foreign = std::mem::take(&mut self.origins.foreign);
        *self = edited;
    }

    /// Marks all strings in `value` as untrusted, so that they are never used as local file paths. Use this for data from another party.
    pub fn mark_foreign(&mut self, value: &Value) {
        let texts = ForeignTexts::of(value);
        Arc::make_mut(&mut self.origins.foreign.0).extend(texts.0.iter().cloned());
    }

    /// Marks the strings that `is_from_user` selects as trusted user input. Use this for strings that a plugin has only copied from the
    /// user's file.
    pub fn attribute_to_user(&mut self, is_from_user: impl Fn(&str) -> bool) {
        Arc::make_mut(&mut self.origins.foreign.0).retain(|text| !is_from_user(text));
    }
}

/// What the user has approved for the plugins of a chain. The default value describes a new chain without grants.
#[derive(Debug, Clone, Default)]
pub struct Approvals {
    /// The chain's state record and its current revision.
    pub state: Option<Arc<(Head, Revision)>>,
    /// The granted permissions, by the name or the digest of the plugin.
    pub grants: BTreeMap<String, BTreeSet<String>>,
}
