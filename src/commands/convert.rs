//! `kubectl chain convert`: converts another tool's files to `chain.yaml`.

mod key_files;

use std::path::{Path, PathBuf};

use clap::Args;
use serde_json::Value;

use self::key_files::KeyFiles;
use super::Context;
use crate::cli::files;
use chain_render::convert::ConvertedFile;
use chain_render::manifest::yaml;
use chain_render::options::private_fields::remove_from_spec;

/// Convert another tool's files to chain.yaml
///
/// Plugins provide the supported formats. `create -f` and `apply -f` also
/// accept these files directly. The command reports settings that it cannot
/// convert. It saves private keys in the directory imported-keys, and prints
/// only their paths.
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
    /// Stack to convert to, if several read the format; or the path to a stack's .wasm file
    #[arg(long, value_name = "STACK")]
    pub stack: Option<String>,
}

impl Convert {
    /// Converts the files and prints the result.
    pub fn run(mut self, context: &Context) -> anyhow::Result<bool> {
        self.files.append(&mut self.filename);
        let mut keys = KeyFiles::default();
        let (mut tree, folder) = match files::read(
            &self.files,
            self.from.as_deref(),
            self.stack.as_deref(),
            &context.engine,
            &context.printer,
        )? {
            ConvertedFile::Chain(mut loaded) => {
                let stack = loaded.file.spec.stack.as_deref();
                if let Some(stack) = stack.and_then(|name| context.engine.catalog.stack(name).ok())
                {
                    loaded.read_declared_scalars(&stack.descriptor.options);
                    let catalog = &context.engine.catalog;
                    for plugin in catalog.all() {
                        let schema = &plugin.descriptor.options;
                        if !catalog.is_of_stack(&plugin.descriptor, &stack.descriptor.stack) {
                            continue;
                        }
                        keys.declare(schema);
                        if remove_from_spec(schema, &mut loaded.file.spec) {
                            context
                                .printer
                                .note("the output omits the private keys in embedded files");
                        }
                    }
                }
                (serde_json::to_value(&loaded.file)?, loaded.folder())
            }
            ConvertedFile::Bundle(bundle) => (serde_json::to_value(&bundle)?, PathBuf::new()),
        };
        let is_here = folder == Path::new("") || folder == Path::new(".");
        let belongs_elsewhere = !is_here && names_a_file(&tree, &folder);
        let base = if belongs_elsewhere {
            std::env::current_dir()?
        } else {
            PathBuf::new()
        };
        if keys.extract(&mut tree, &base)? {
            context.printer.note(format!(
                "the private keys are saved in {}/, which Git ignores",
                key_files::FOLDER
            ));
        }
        context.printer.data(yaml::value(&tree)?.as_bytes())?;
        if belongs_elsewhere {
            let message = format!(
                "the output has file paths that are relative to {}; save it in that directory",
                folder.display()
            );
            context.printer.note(&message);
        }
        Ok(true)
    }
}

/// Returns whether any string in `tree` is the path of a file or folder in `folder`.
fn names_a_file(tree: &Value, folder: &Path) -> bool {
    match tree {
        Value::String(path) => path.contains('/') && folder.join(path).exists(),
        Value::Array(all) => all.iter().any(|item| names_a_file(item, folder)),
        Value::Object(all) => all.values().any(|value| names_a_file(value, folder)),
        _ => false,
    }
}
