//! `kubectl chain plugin new`: creates a plugin project.

use std::path::PathBuf;

use chain_authoring::scaffold;
use clap::{Args, ValueEnum};

use crate::commands::Context;
use crate::ui::{Level, Message};

/// Create a new plugin project
///
/// The project implements one role of a stack. It contains example values, such
/// as the facts that other plugins need, so it builds and renders a chain
/// without changes. Existing files are never overwritten.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Create a Rust project that uses the SDK from a local checkout
  kubectl chain plugin new my_kms --stack cita-cloud --role kms --sdk ../chain

  # Create a JavaScript project
  kubectl chain plugin new gauge --stack quorum --role monitor --language js")]
pub struct New {
    /// Name of the plugin: lowercase letters, digits and _
    #[arg(value_name = "NAME")]
    pub name: String,
    /// Stack name, or path of the stack's .wasm file
    #[arg(long, value_name = "STACK")]
    pub stack: String,
    /// Role that the plugin implements
    #[arg(long, value_name = "ROLE")]
    pub role: String,
    /// Project directory (default: the plugin name)
    #[arg(long, value_name = "DIR")]
    pub dir: Option<PathBuf>,
    /// Location of the Rust SDK: a checkout or a Git repository URL
    #[arg(long, value_name = "PATH|URL")]
    pub sdk: Option<String>,
    /// Programming language
    #[arg(long, value_enum, default_value = "rust")]
    pub language: Language,
}

/// `--language` of `plugin new`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Language {
    /// Rust, with the plugin SDK
    Rust,
    /// JavaScript, compiled to a component
    #[value(name = "javascript", alias = "js")]
    JavaScript,
}

impl New {
    /// Writes the project.
    pub fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        let Context {
            engine, printer, ..
        } = context;
        let stack = scaffold::find_stack(&self.stack, &mut engine.catalog)?;
        let request = scaffold::Request {
            name: &self.name,
            stack: &stack.descriptor,
            role: &self.role,
            language: match self.language {
                Language::Rust => scaffold::Language::Rust {
                    sdk: self.sdk.as_deref(),
                },
                Language::JavaScript => scaffold::Language::JavaScript,
            },
        };
        let project = scaffold::generate(&request, &engine.catalog, &engine.runtime()?)?;
        if let Some(error) = &project.sample_error {
            let text = format!(
                "the example values match the schemas of stack {}, but may be inconsistent with each other: {}",
                stack.descriptor.stack,
                error.to_string().lines().next().unwrap_or_default()
            );
            let hint = "to get example values from a working chain, install the other plugins of the stack first";
            printer.message(&Message::new(Level::Warning, text).hint(Some(hint)));
        }
        let folder = self.dir.unwrap_or_else(|| PathBuf::from(&self.name));
        for path in scaffold::write(&folder, &project.files)? {
            printer.line(&format!("{} written", path.display()))?;
        }
        let readme = folder.join("README.md");
        printer.note(&format!("see {} for the next steps", readme.display()));
        Ok(true)
    }
}
