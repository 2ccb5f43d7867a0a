//! `kubectl chain convert`: another tool's file as chain.yaml.

use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::Value;

use super::Context;
use crate::cli::files;
use chain_render::convert::ConvertedFile;
use chain_render::manifest::yaml;

/// Convert another tool's files to chain.yaml
///
/// Plugins provide the supported formats. `create -f` and `apply -f` also
/// accept these files directly. The command reports settings that it cannot
/// convert.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Convert another tool's file to chain.yaml
  kubectl chain convert network.yaml > chain.yaml

  # Convert all files in a directory together
  kubectl chain convert ./network")]
pub struct Convert {
    /// Files or a directory to convert, or - for standard input
    #[arg(value_name = "FILE", required_unless_present = "filename")]
    pub files: Vec<PathBuf>,
    /// Same as the FILE argument
    #[arg(short, long, value_name = "FILE")]
    pub filename: Vec<PathBuf>,
    /// Input format (default: detected from the file name and content)
    #[arg(long, value_name = "FORMAT")]
    pub from: Option<String>,
    /// Path to the stack's .wasm file, if the stack is not built in
    #[arg(long, value_name = "STACK")]
    pub stack: Option<String>,
}

impl Convert {
    /// Converts them.
    pub fn run(mut self, context: &Context) -> anyhow::Result<bool> {
        self.files.append(&mut self.filename);
        let tree = match files::read(
            &self.files,
            self.from.as_deref(),
            &context.engine,
            &context.printer,
        )? {
            ConvertedFile::Chain(loaded) => serde_json::to_value(&loaded.file)?,
            ConvertedFile::Bundle(bundle) => serde_json::to_value(&bundle)?,
        };
        context.printer.data(yaml::value(&tree)?.as_bytes())?;
        let folder = match self.files.first() {
            Some(place) if place.is_dir() => place,
            place => place
                .and_then(|file| file.parent())
                .unwrap_or(Path::new("")),
        };
        if folder != Path::new("") && names_a_file(&tree, folder) {
            let message = format!(
                "the output has file paths that are relative to {}; save it in that directory",
                folder.display()
            );
            context.printer.note(&message);
        }
        Ok(true)
    }
}

/// Whether a text of the chain is the path of a file in `folder`.
fn names_a_file(tree: &Value, folder: &Path) -> bool {
    match tree {
        Value::String(path) => path.contains('/') && folder.join(path).is_file(),
        Value::Array(all) => all.iter().any(|it| names_a_file(it, folder)),
        Value::Object(all) => all.values().any(|it| names_a_file(it, folder)),
        _ => false,
    }
}
