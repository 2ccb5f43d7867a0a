//! `kubectl chain plugin new`: a project for a plugin of a role, which builds, tests and renders as it is.

mod javascript;
mod name;
mod project;
mod rust;
mod sdk;
mod template;
#[cfg(test)]
mod tests;

use std::collections::BTreeSet;
use std::io::Write as _;
use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use chain_plugin_sdk::descriptor::Descriptor;
use clap::{Args, ValueEnum};

use self::project::{Files, Project};
use crate::commands::Context;
use crate::ui::{Level, Message};
use chain_authoring::role_example::{RoleExample, RoleOfStack};
use chain_runtime::{SharedPlugin, is_file_name, nearest};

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
        let stack = self.stack(context)?;
        let Some(role) = RoleOfStack::find(&stack.descriptor, &self.role) else {
            return Err(unknown_role(&stack.descriptor, &self.role));
        };
        name::check(&self.name, &context.engine.catalog)?;
        let sdk = match self.language {
            Language::Rust => sdk::dependency(self.sdk.as_deref())?,
            Language::JavaScript => String::new(),
        };
        let (example, fault) =
            RoleExample::begin(role, &context.engine.catalog, &context.engine.runtime()?);
        if let Some(fault) = fault {
            let why = fault.to_string();
            let text = format!(
                "the example values match the schemas of stack {}, but may be inconsistent with each other: {}",
                stack.descriptor.stack,
                why.lines().next().unwrap_or_default()
            );
            let hint = "to get example values from a working chain, install the other plugins of the stack first";
            let message = Message::new(Level::Warning, text).hint(Some(hint));
            context.printer.message(&message);
        }
        let project = Project {
            descriptor: example.descriptor(&self.name),
            example,
            default_release: stack.descriptor.default_release.clone(),
        };
        let files = match self.language {
            Language::Rust => rust::files(&project, &sdk),
            Language::JavaScript => javascript::files(&project),
        };
        let folder = self.dir.unwrap_or_else(|| PathBuf::from(&self.name));
        for path in write(&folder, &files)? {
            context
                .printer
                .line(&format!("{} written", path.display()))?;
        }
        let readme = folder.join("README.md");
        let next = format!("see {} for the next steps", readme.display());
        context.printer.note(&next);
        Ok(true)
    }

    fn stack(&self, context: &mut Context) -> anyhow::Result<SharedPlugin> {
        let stack = if is_file_name(&self.stack) {
            context.engine.catalog.find(&self.stack)?
        } else {
            context.engine.catalog.stack(&self.stack)?
        };
        let Descriptor { name, role, .. } = &stack.descriptor;
        if !role.is_empty() {
            bail!("{name} is not a stack: it implements the role `{role}`");
        }
        Ok(stack)
    }
}

fn unknown_role(stack: &Descriptor, role: &str) -> anyhow::Error {
    let releases = stack.releases.values();
    let known: BTreeSet<&str> = releases
        .flat_map(|release| &release.roles)
        .map(|role| role.name.as_str())
        .collect();
    let hint = match nearest(role, known.iter().copied()) {
        Some(near) => format!("did you mean `{near}`?"),
        None => format!("available roles: {}", Vec::from_iter(known).join(", ")),
    };
    anyhow::anyhow!("stack `{}` has no role `{role}`\nhint: {hint}", stack.stack)
}

/// Writes all files, or none if one of them exists. Returns their paths.
fn write(folder: &Path, files: &Files) -> anyhow::Result<Vec<PathBuf>> {
    let paths: Vec<PathBuf> = files.keys().map(|path| folder.join(path)).collect();
    if let Some(taken) = paths.iter().find(|path| path.symlink_metadata().is_ok()) {
        bail!(
            "{} already exists\nhint: choose another directory with --dir",
            taken.display()
        );
    }
    for (path, text) in paths.iter().zip(files.values()) {
        let parent = path.parent().unwrap_or(folder);
        std::fs::create_dir_all(parent)
            .with_context(|| format!("cannot create {}", parent.display()))?;
        // Another program may have made it since.
        std::fs::File::create_new(path)
            .and_then(|mut file| file.write_all(text.as_bytes()))
            .with_context(|| format!("cannot write {}", path.display()))?;
    }
    Ok(paths)
}
