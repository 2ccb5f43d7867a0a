//! `kubectl chain plugin new`: creates a plugin project.

use std::path::PathBuf;

use anyhow::bail;
use chain_authoring::scaffold::{self, Files};
use chain_diagnostic::{diagnostic, text};
use clap::{Args, ValueEnum};

use crate::cli::spec_flags::stack_name;
use crate::commands::Context;
use crate::ui::{Level, Message};

/// Create a new plugin project
///
/// The project implements one role of a stack, an add-on, or a whole stack. It
/// renders a chain without changes; set your image and command to run it.
/// Existing files are never overwritten.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Create an add-on from templates, which needs no compiler
  kubectl chain plugin new hello --language template

  # Create templates for one role of a stack
  kubectl chain plugin new geth --language template --stack evm --role client

  # Create a stack from templates; as generated, it runs CometBFT
  kubectl chain plugin new brook --kind stack --language template

  # Create a Rust project that uses the SDK from a local checkout
  kubectl chain plugin new my_kms --stack cita-cloud --role kms --sdk ../chain

  # Create a JavaScript project
  kubectl chain plugin new gauge --stack quorum --role monitor --language js")]
pub struct New {
    /// Name of the plugin: lowercase letters, digits and _
    #[arg(value_name = "NAME")]
    pub name: String,
    /// What the plugin implements; templates without --role are an add-on
    #[arg(long, value_enum, default_value = "role")]
    pub kind: Kind,
    /// Stack name, or path of the stack's .wasm file
    #[arg(long, value_name = "STACK")]
    pub stack: Option<String>,
    /// Role that the plugin implements
    #[arg(long, value_name = "ROLE")]
    pub role: Option<String>,
    /// Release of the stack (default: its default release, if that has the role)
    #[arg(long, value_name = "RELEASE", requires_all = ["stack", "role"])]
    pub release: Option<String>,
    /// Project directory (default: the plugin name)
    #[arg(long, value_name = "DIR")]
    pub dir: Option<PathBuf>,
    /// Location of the Rust SDK: a checkout or a Git repository URL
    #[arg(long, value_name = "PATH|URL")]
    pub sdk: Option<String>,
    /// Language of the project (default: rust, or template for an add-on)
    #[arg(long, value_enum)]
    pub language: Option<Language>,
}

/// The values of `--language` for `plugin new`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Language {
    /// Rust, with the plugin SDK
    Rust,
    /// JavaScript, compiled to a component
    #[value(name = "javascript", alias = "js")]
    JavaScript,
    /// YAML and Jinja templates, without a compiler
    Template,
}

/// The values of `--kind` for `plugin new`.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Kind {
    /// One role of an existing stack
    Role,
    /// A service that can be added to any chain, as templates
    Addon,
    /// A whole blockchain stack, as templates or in Rust
    Stack,
}

impl New {
    /// Writes the project.
    pub fn run(mut self, context: &mut Context) -> anyhow::Result<bool> {
        self.stack = self
            .stack
            .map(|typed| stack_name(&typed, &context.engine.catalog));
        let stack = self
            .stack
            .as_ref()
            .and_then(|name| scaffold::find_stack(name, &mut context.engine.catalog).ok());
        let has_own_role =
            stack.is_some_and(|stack| chain_runtime::addon::is_role_of(&stack.descriptor));
        let files = match (self.kind, self.role.as_deref()) {
            (Kind::Role, role @ Some(_)) if has_own_role => self.role_files(role, context)?,
            (Kind::Stack, _) => self.stack_files(context)?,
            (Kind::Addon, None) | (_, Some("addon")) => self.addon_files(context)?,
            (Kind::Addon, Some(_)) => {
                bail!(diagnostic!("an add-on has no role").hint("remove --role"))
            }
            (Kind::Role, role) => self.role_files(role, context)?,
        };
        let printer = &context.printer;
        let folder = self.dir.unwrap_or_else(|| PathBuf::from(&self.name));
        for path in scaffold::write(&folder, &files)? {
            printer.line(format!("{} written", path.display()))?;
        }
        let readme = folder.join("README.md");
        printer.note(format!("see {} for the next steps", readme.display()));
        Ok(true)
    }

    fn sdk(&self) -> scaffold::Sdk<'_> {
        scaffold::Sdk {
            location: self.sdk.as_deref(),
            commit: option_env!("CHAIN_COMMIT"),
        }
    }

    fn stack_files(&self, context: &Context) -> anyhow::Result<Files> {
        if self.stack.is_some() || self.role.is_some() {
            bail!(
                diagnostic!("--kind stack creates a new stack").hint("remove --stack and --role")
            );
        }
        let catalog = &context.engine.catalog;
        Ok(match self.language {
            None | Some(Language::Rust) => {
                scaffold::generate_stack(&self.name, self.sdk(), catalog)?
            }
            Some(Language::Template) => scaffold::generate_template_stack(&self.name, catalog)?,
            Some(Language::JavaScript) => {
                bail!(
                    diagnostic!("--kind stack supports only templates and Rust")
                        .hint("use --language template")
                )
            }
        })
    }

    fn addon_files(&self, context: &mut Context) -> anyhow::Result<Files> {
        if self
            .language
            .is_some_and(|language| language != Language::Template)
        {
            bail!(
                diagnostic!("this command creates add-ons only as templates")
                    .hint("use --language template")
            );
        }
        let catalog = &mut context.engine.catalog;
        let stack = self
            .stack
            .as_deref()
            .map(|name| scaffold::find_stack(name, catalog));
        let stack = stack.transpose()?;
        let stack = stack.as_ref().map(|plugin| &plugin.descriptor);
        Ok(scaffold::generate_addon(&self.name, stack, catalog)?)
    }

    fn role_files(&self, role: Option<&str>, context: &mut Context) -> anyhow::Result<Files> {
        let (stack, role) = match (&self.stack, role) {
            (Some(stack), Some(role)) => (stack, role),
            // Most template plugins are add-ons.
            (_, None) if self.language == Some(Language::Template) => {
                return self.addon_files(context);
            }
            _ => bail!(
                diagnostic!("a plugin for a role requires --stack and --role")
                    .hint("for other plugins, use --kind addon or --kind stack")
            ),
        };
        let Context {
            engine, printer, ..
        } = context;
        let stack = scaffold::find_stack(stack, &mut engine.catalog)?;
        let mut descriptor = stack.descriptor.clone();
        if let Some(release) = &self.release {
            descriptor.releases.retain(|name, _| name == release);
            if descriptor.releases.is_empty() {
                let known: Vec<&str> = stack
                    .descriptor
                    .releases
                    .keys()
                    .map(String::as_str)
                    .collect();
                bail!(
                    diagnostic!("stack `{}` has no release `{release}`", descriptor.stack)
                        .hint(text!("known releases: {}", known.join(", ")))
                );
            }
        }
        let request = scaffold::Request {
            name: &self.name,
            stack: &descriptor,
            role,
            language: match self.language {
                None | Some(Language::Rust) => scaffold::Language::Rust { sdk: self.sdk() },
                Some(Language::JavaScript) => scaffold::Language::JavaScript,
                Some(Language::Template) => scaffold::Language::Template,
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
            printer.message(&Message::new(Level::Warning, text).hint(hint));
        }
        Ok(project.files)
    }
}
