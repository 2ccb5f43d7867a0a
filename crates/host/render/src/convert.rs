//! Reads other tools' files through a plugin's `convert` function.
//!
//! The host only determines which plugin understands a file, and the plugin interprets it. The plugin receives unparsed text, because
//! type inference would corrupt values: an unquoted `0x` address would become a number. The text is a single document in valid UTF-8,
//! with the original line numbers.

mod beside;
pub mod layout;
pub mod partial;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::path::{Component, Path, PathBuf};
use std::sync::Arc;

use chain_plugin_sdk::descriptor::{Format, Phase};
use serde_json::Value;

use super::expand::topology;
use super::resolve::Resolved;
use crate::run::restore_state::restore_facts;
use chain_diagnostic::{Diagnose, suggest};
use chain_model::spec::{ChainFile, ChainSpec};
use chain_model::spec::{LoadedSpec, RawFile, SpecError};
use chain_model::state::bundle::{self, Bundle};
use chain_operate::run_state::{RunState, ServiceView};
use chain_operate::secrets::Consents;
use chain_runtime::Note;
use chain_runtime::contract::{Blob, Subject};
use chain_runtime::sandbox::EmptyView;
use chain_runtime::{Catalog, PluginError, Runtime, Sandbox, SharedPlugin};

/// An error from reading or writing another tool's file.
#[derive(Debug, thiserror::Error, Diagnose)]
pub enum ConvertError {
    /// No plugin reads the format.
    #[error("{file}: no plugin reads the format `{format}`{}", shown(.known))]
    #[hint("pass a plugin's .wasm file with --stack, or list the available plugins: {}", suggest!("plugin", "list"))]
    Unknown {
        /// The file's path.
        file: String,
        /// The name of the requested format. If the user named no format, this is the text "of this file".
        format: String,
        /// The supported formats.
        known: Vec<String>,
    },
    /// The plugin rejected the file.
    #[error("{file}: {source}")]
    Plugin {
        /// The file's path.
        file: String,
        /// The plugin's error.
        #[source]
        source: PluginError,
    },
    /// The plugin's output is not a valid chain or bundle.
    #[error("{file}: plugin {plugin} did not convert the file to a valid chain or bundle: {cause}")]
    NoChain {
        /// The file's path.
        file: String,
        /// The plugin's name.
        plugin: String,
        /// The reason why the output is invalid.
        cause: String,
    },
    /// The stack cannot write the requested format.
    #[error("stack `{stack}` cannot write the format `{format}`{}", shown(.known))]
    Unwritten {
        /// The stack's name.
        stack: String,
        /// The requested format.
        format: String,
        /// The formats that the stack can write.
        known: Vec<String>,
    },
    /// The file is unreadable or invalid.
    #[error(transparent)]
    Spec(#[from] SpecError),
}

fn shown(formats: &[String]) -> String {
    if formats.is_empty() {
        String::new()
    } else {
        format!("; supported formats: {}", formats.join(", "))
    }
}

/// The result of a conversion.
pub enum ConvertedFile {
    /// A chain, equivalent to a parsed chain.yaml.
    Chain(Box<LoadedSpec>),
    /// A bundle, which is a file that describes another party's nodes.
    Bundle(Box<Bundle>),
}

/// A converted file and the plugin's notes.
pub struct Converted {
    /// A chain or a bundle.
    pub made: ConvertedFile,
    /// The plugin's notes, such as warnings about ignored keys.
    pub notes: Vec<Note>,
    /// The name of the plugin that converted the file.
    pub plugin: String,
}

/// A plugin and one format that it reads.
pub type Reader<'a> = (&'a SharedPlugin, &'a Format);

/// Returns every pair of a plugin and a file format that the plugin can read. If several pairs match a file, the first pair is used.
pub fn readers(catalog: &Catalog) -> impl Iterator<Item = Reader<'_>> {
    recognizers(catalog).filter(|(_, format)| format.read)
}

/// Returns the [`readers`], and also the formats that a plugin recognizes but cannot convert. For a file in such a format, the plugin
/// returns an error that tells the user how to get started.
pub fn recognizers(catalog: &Catalog) -> impl Iterator<Item = Reader<'_>> {
    catalog.built_in_first().flat_map(|plugin| {
        let formats = plugin.descriptor.formats.iter();
        formats
            .filter(|format| format.read || !format.write)
            .map(move |format| (plugin, format))
    })
}

/// Switches to a plugin of the given `stack`, if one can read the same file format as `reader`. Otherwise, returns `reader` unchanged.
pub fn prefer_stack<'a>(reader: Reader<'a>, stack: &str, catalog: &'a Catalog) -> Reader<'a> {
    readers(catalog)
        .find(|(plugin, format)| plugin.descriptor.stack == stack && format.name == reader.1.name)
        .unwrap_or(reader)
}

/// Returns the reader for the format `name`. Fails if no plugin reads that format.
pub fn reader<'a>(
    name: &str,
    file: &Path,
    catalog: &'a Catalog,
) -> Result<Reader<'a>, ConvertError> {
    readers(catalog)
        .find(|(_, format)| format.name == name)
        .ok_or_else(|| ConvertError::Unknown {
            file: file.display().to_string(),
            format: name.to_owned(),
            known: formats(catalog),
        })
}

/// Returns the names of all readable formats.
pub fn formats(catalog: &Catalog) -> Vec<String> {
    let mut names: Vec<String> = readers(catalog)
        .map(|(_, format)| format.name.clone())
        .collect();
    names.sort();
    names.dedup();
    names
}

/// Converts `files` with the plugin. The first file is the one that the user named, and the rest are its companion files. Fails if the
/// plugin rejects the files or returns an invalid chain.
/// Also returns whether the result is only a part of a chain.
pub fn convert(
    (plugin, format): Reader<'_>,
    files: Vec<RawFile>,
    runtime: &Runtime,
) -> Result<(Converted, bool), ConvertError> {
    let nested = |raw: &RawFile| layout::locate((plugin, format), &raw.path);
    // Choose the base path. Relative paths in the converted spec are resolved against the parent folder of this path.
    let path = match files.iter().find_map(nested) {
        Some(nested) => nested.root.join("*"),
        None => files
            .first()
            .map(|raw| raw.path.clone())
            .unwrap_or_default(),
    };
    let file = path.display().to_string();
    let name = |raw: &RawFile| {
        if let Some(nested) = nested(raw) {
            return nested.name.to_owned();
        }
        let name = raw.path.file_name().unwrap_or(raw.path.as_os_str());
        name.to_string_lossy().into_owned()
    };
    let listing = beside::listing((plugin, format), &path, &files)?;
    let mut blobs: Vec<Blob> = files
        .into_iter()
        .map(|raw| Blob {
            name: name(&raw),
            bytes: raw.text.into_bytes(),
        })
        .collect();
    let words = (!plugin.is_built_in()).then(|| words(&blobs));
    blobs.extend(listing);
    let refused = |source| ConvertError::Plugin {
        file: file.clone(),
        source,
    };
    let mut sandbox = Sandbox::new(runtime, plugin, Arc::new(EmptyView)).map_err(refused)?;
    let (json, notes) = sandbox
        .convert_read(&format.name, &blobs)
        .map_err(refused)?;
    let no_chain = |fault: serde_json::Error| ConvertError::NoChain {
        file: file.clone(),
        plugin: plugin.name().to_owned(),
        cause: fault.to_string(),
    };
    let mut tree: Value = serde_json::from_str(&json).map_err(no_chain)?;
    let partial = tree.as_object_mut().and_then(|file| file.remove("partial"));
    let made = if tree.get("kind").and_then(Value::as_str) == Some(bundle::KIND) {
        ConvertedFile::Bundle(Box::new(serde_json::from_value(tree).map_err(no_chain)?))
    } else {
        let spec = tree.as_object_mut().and_then(|file| file.remove("spec"));
        let mut spec = spec
            .map(ChainSpec::from_json)
            .transpose()
            .map_err(no_chain)?
            .unwrap_or_default();
        spec.attribute_to_user(|text| words.as_ref().is_none_or(|words| is_named(text, words)));
        ConvertedFile::Chain(Box::new(LoadedSpec {
            file: ChainFile {
                spec,
                ..serde_json::from_value(tree).map_err(no_chain)?
            },
            path: Some(path),
            ..LoadedSpec::default()
        }))
    };
    if matches!(&made, ConvertedFile::Chain(chain) if !chain.file.spec.schedules.is_empty()) {
        return Err(no_chain(serde::de::Error::custom(
            "plugins cannot set `schedules`",
        )));
    }
    let converted = Converted {
        made,
        notes: notes.into_iter().map(Into::into).collect(),
        plugin: plugin.name().to_owned(),
    };
    Ok((converted, partial == Some(Value::Bool(true))))
}

/// Splits the text of the user's files into words, and returns each word that could be a file path.
fn words(files: &[Blob]) -> BTreeSet<PathBuf> {
    let texts = files
        .iter()
        .filter_map(|file| str::from_utf8(&file.bytes).ok());
    let lines = texts
        .flat_map(str::lines)
        .filter_map(|line| line.split('#').next());
    let words = lines
        .flat_map(|line| line.split(": "))
        .flat_map(|part| part.split(['"', '\'', ',', '=', '[', ']', '{', '}']));
    words
        .filter(|word| word.contains(char::is_alphanumeric))
        .map(|word| Path::new(".").join(word.trim().trim_start_matches("- ")))
        .collect()
}

/// Returns whether the user's files mention `path` or one of its parent folders. `words` holds the words from those files.
fn is_named(path: &str, words: &BTreeSet<PathBuf>) -> bool {
    let path = Path::new(".").join(path);
    let depth = path
        .components()
        .rev()
        .take_while(|part| matches!(part, Component::Normal(_)))
        .count();
    path.ancestors()
        .take(depth + 1)
        .any(|named| words.contains(named))
}

/// Exports the chain's `subjects` and their public data (`facts`) in another tool's file format. The stack plugin generates the files.
/// Fails if the plugin does not support `format` or returns an error.
pub fn write(
    format: &str,
    resolved: &Resolved,
    subjects: Vec<Subject>,
    facts: &BTreeMap<String, BTreeMap<String, Value>>,
    runtime: &Runtime,
) -> Result<Vec<Blob>, ConvertError> {
    let stack = &resolved.stack;
    let formats = &stack.plugin.descriptor.formats;
    let Some(known) = formats
        .iter()
        .find(|candidate| candidate.write && candidate.name == format)
    else {
        return Err(ConvertError::Unwritten {
            stack: stack.plugin.descriptor.stack.clone(),
            format: format.to_owned(),
            known: formats
                .iter()
                .filter(|candidate| candidate.write)
                .map(|writable| writable.name.clone())
                .collect(),
        });
    };
    let refused = |source| ConvertError::Plugin {
        file: format.to_owned(),
        source,
    };
    let run_state = RunState::new(&subjects, HashMap::new(), None);
    for (subject, all) in facts {
        // Ignore conflict errors. They cannot occur, because all these facts come from the same revision.
        restore_facts(&run_state, subject, all).ok();
    }
    let view = ServiceView::new(
        Arc::new(run_state),
        stack,
        Phase::Render,
        &Consents::default(),
    );
    let mut sandbox = Sandbox::new(runtime, &stack.plugin, Arc::new(view)).map_err(refused)?;
    sandbox
        .convert_write(&known.name, &topology(resolved, subjects))
        .map_err(refused)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_converter_can_only_repeat_the_paths_of_the_users_file() {
        let bytes = b"keys: ./my keys # or /etc\nroot: /\nlist:\n  - ../genesis.json\n".to_vec();
        let words = words(&[Blob {
            name: String::new(),
            bytes,
        }]);
        for path in ["my keys", "./my keys/node0/key", "../genesis.json"] {
            assert!(is_named(path, &words), "{path}");
        }
        for path in [
            "note.txt",
            "/etc/hosts",
            "my keys/../note.txt",
            "../note.txt",
            "~/keys",
            "-",
        ] {
            assert!(!is_named(path, &words), "{path}");
        }
    }
}
