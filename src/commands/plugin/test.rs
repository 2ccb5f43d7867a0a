//! `kubectl chain plugin test`: compares the output of a plugin with golden files.

mod difference;

use std::path::{Path, PathBuf};

use anyhow::Context as _;
use chain_authoring::golden::{self, Case, Outcome};
use chain_model::spec::LoadedSpec;
use chain_runtime::{Catalog, Runtime, SharedPlugin};
use clap::{ArgMatches, Args, FromArgMatches as _};

use self::difference::difference;
use super::run::load;
use crate::cli::spec_flags::Overlay;
use crate::commands::Context;
use crate::commands::create::Create;
use crate::ui::Printer;

/// Parses a whole command line, with the flags of the plugins in a catalog.
pub type Parser = fn(&[&str], &Catalog) -> Result<ArgMatches, clap::Error>;

/// Compare a plugin's rendered output with golden files
///
/// Each subdirectory of --dir is a test case. It contains a chain.yaml, or a
/// file named `flags` with flags of the `create` command. The plugin renders
/// that chain with a fixed time and random seed, and the output is compared
/// with rendered.yaml. The exit code is 1 if they differ.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Test the built plugin in the current directory
  kubectl chain plugin test

  # Update the golden files after you review the differences
  kubectl chain plugin test --bless")]
pub struct Test {
    /// Plugin to test (default: the templates or .wasm file in the current
    /// directory), followed by other plugins that the chains need
    #[arg(value_name = "FILE.wasm")]
    pub files: Vec<PathBuf>,
    /// Directory of the test cases
    #[arg(long, value_name = "DIR", default_value = "tests/golden")]
    pub dir: PathBuf,
    /// Overwrite the golden files with the current output
    #[arg(long)]
    pub bless: bool,
}

impl Test {
    /// Runs all cases. `parse` reads their `flags` files.
    pub async fn run(self, context: &Context, parse: Parser) -> anyhow::Result<bool> {
        let file = match self.files.first() {
            Some(file) => file.clone(),
            None => golden::only_plugin(Path::new("."))?,
        };
        let others = self.files.get(1..).unwrap_or_default();
        let (plugin, catalog) = load(&file.display().to_string(), others, context)?;
        let printer = &context.printer;
        let runner = Runner {
            plugin,
            catalog,
            runtime: context.engine.runtime()?,
            printer,
            parse,
            bless: self.bless,
        };
        let mut all_passed = true;
        for folder in golden::case_folders(&self.dir)? {
            let name = folder.display();
            let result = match runner.run(&folder).await {
                Ok(Outcome::Passed) => "passed",
                Ok(Outcome::Written) => "written",
                Ok(Outcome::Failed {
                    path,
                    expected,
                    actual,
                }) => {
                    all_passed = false;
                    printer.styled_note(&match expected {
                        Some(expected) => {
                            difference(&expected, &actual, &path, printer.err_color())
                        }
                        None => format!("{} is missing; pass --bless to create it", path.display()),
                    });
                    "failed"
                }
                Err(error) => {
                    all_passed = false;
                    printer.error(error.context(name.to_string()).as_ref());
                    "failed"
                }
            };
            printer.line(format!("{name} {result}"))?;
        }
        Ok(all_passed)
    }
}

/// The settings that all cases share.
struct Runner<'a> {
    plugin: SharedPlugin,
    catalog: Catalog,
    runtime: Runtime,
    printer: &'a Printer,
    parse: Parser,
    bless: bool,
}

impl Runner<'_> {
    async fn run(&self, folder: &Path) -> anyhow::Result<Outcome> {
        let mut case = Case::read(folder, &self.plugin, &self.catalog)?;
        if let Some(flags) = &case.flags {
            self.apply_flags(flags, &mut case.spec)?;
        }
        Ok(case.run(&self.runtime, self.bless).await?)
    }

    /// Applies flags of the `create` command to a spec.
    fn apply_flags(&self, flags: &[String], spec: &mut LoadedSpec) -> anyhow::Result<()> {
        let mut words = vec!["kubectl-chain", "create"];
        words.extend(flags.iter().map(String::as_str));
        let is_stack = |word: &&str| *word == "--stack" || word.starts_with("--stack=");
        let stack = spec.file.spec.stack.clone().unwrap_or_default();
        if !words.iter().any(is_stack) {
            // The stack determines which plugin flags exist.
            words.extend(["--stack", &stack]);
        }
        let matches = (self.parse)(&words, &self.catalog)?;
        let matches = matches.subcommand_matches("create");
        let matches = matches.context("flags: expected flags of the `create` command")?;
        let create = Create::from_arg_matches(matches)?;
        if create.name.is_some() {
            spec.file.metadata.name = create.name;
        }
        let overlay = Overlay::new(create.change.spec, matches);
        for warning in overlay.set(spec, &mut self.catalog.clone())? {
            self.printer.warning(&warning);
        }
        Ok(())
    }
}
