//! Tracks which values of a spec come from the user. Only those may name a local file or an environment variable.
//!
//! [`ChainSpec::from_json`] reads every spec that comes from a cluster, a backup or a plugin, and marks all its texts as foreign.
//! The mark belongs to the text instead of its position, so it survives when an option is renamed, inherited or merged with a flag.

use std::collections::BTreeSet;
use std::path::PathBuf;
use std::sync::Arc;

use serde_json::{Value, json};

use super::{ChainSpec, LoadedSpec, Nodes, Services};

/// The texts of a spec that come from stored state or from a plugin.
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

    /// A text with several lines is file content and cannot be a path, so it need not be stored here.
    fn contains(&self, text: &str) -> bool {
        text.contains('\n') || self.0.contains(text)
    }
}

/// A value from the flags or the file of this command. Only [`LoadedSpec::user_input`] creates one.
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

    /// Returns the value as a path, relative to the chain file. Expands `~/`, which a shell keeps in `--flag name=~/path`.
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

/// A file, folder, variable or Kubernetes object of the user that a plugin receives.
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
    #[doc(hidden)]
    pub kind: &'static str,
    /// Whether the value comes from stored state or a plugin.
    #[doc(hidden)]
    pub is_foreign: bool,
    /// Whether the value is a secret, which no revision stores.
    pub is_secret: bool,
    /// Whether a flag of this command has set the value.
    pub is_flag: bool,
    /// Whether the chain file pins a different build of the plugin. That build may not have treated the value as a path.
    pub is_for_other_build: bool,
}

impl LoadedSpec {
    /// Returns `text`, which is the value of `key` in this spec, if it comes from the user.
    pub fn user_input<'a>(&self, key: &str, text: &'a str) -> Option<UserInput<'a>> {
        // A flag may repeat a text that the stored spec has elsewhere.
        let is_typed = || {
            let file = json!(self.file);
            self.flags.keys().any(|pointer| {
                pointer.rsplit('/').next() == Some(key)
                    && file.pointer(pointer).and_then(Value::as_str) == Some(text)
            })
        };
        (!self.file.spec.shared.foreign.contains(text) || is_typed()).then(|| UserInput {
            text,
            folder: self.folder(),
        })
    }
}

impl ChainSpec {
    /// Returns what third-party plugins have received from this computer when the spec was resolved.
    pub fn local_inputs(&self) -> &[LocalInput] {
        &self.shared.local_inputs
    }

    /// Returns whether any text comes from stored state or a plugin.
    #[doc(hidden)]
    pub fn has_foreign_texts(&self) -> bool {
        !self.shared.foreign.0.is_empty()
    }

    /// Records [`Self::local_inputs`].
    pub fn set_local_inputs(&mut self, inputs: Vec<LocalInput>) {
        self.shared.local_inputs = inputs;
    }

    /// Returns whether the user has written `name` as the stack, or as the plugin of a service or an add-on.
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
        !self.shared.foreign.contains(name)
            && (self.stack.as_deref() == Some(name)
                || self.addons.iter().any(|addon| addon.plugin() == Some(name))
                || services.any(|service| service.plugin.as_deref() == Some(name)))
    }

    /// Replaces the spec with an edited copy. Existing texts keep their origin, and new texts count as the user's.
    pub fn replace_keeping_origins(&mut self, mut edited: Self) {
        edited.shared.foreign = std::mem::take(&mut self.shared.foreign);
        *self = edited;
    }

    /// Records that the texts in `value` come from another party, so that none of them can name a local file.
    pub fn mark_foreign(&mut self, value: &Value) {
        let texts = ForeignTexts::of(value);
        Arc::make_mut(&mut self.shared.foreign.0).extend(texts.0.iter().cloned());
    }

    /// Attributes the selected texts to the user, because a plugin has only copied them from the user's file.
    pub fn attribute_to_user(&mut self, is_from_user: impl Fn(&str) -> bool) {
        Arc::make_mut(&mut self.shared.foreign.0).retain(|text| !is_from_user(text));
    }
}
