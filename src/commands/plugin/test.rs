//! `kubectl chain plugin test`: what a plugin gives to chains that its author described, compared with what it gave before.

mod difference;

use std::path::{Path, PathBuf};

use anyhow::{Context as _, bail};
use clap::Args;

use self::difference::difference;
use super::run::load;
use crate::cli;
use crate::commands::Context;
use crate::ui::Printer;
use chain_authoring::plugin_output;
use chain_authoring::sample_chain::{SEED, SampleChain};
use chain_model::spec::{LoadedSpec, RawFile};
use chain_process::suggestion::suggest;
use chain_render::manifest::yaml;
use chain_runtime::{Catalog, Runtime, SharedPlugin, is_file_name};

/// The chain of a case.
const CHAIN: &str = "chain.yaml";
/// Flags of `create`, for the chain of a case or in its place.
const FLAGS: &str = "flags";
/// What the plugin gave.
const RENDERED: &str = "rendered.yaml";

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
    /// Plugin to test (default: the .wasm file in the current directory),
    /// followed by other plugins that the chains need
    #[arg(value_name = "FILE.wasm")]
    pub files: Vec<PathBuf>,
    /// Directory of the test cases
    #[arg(long, value_name = "DIR", default_value = "tests/golden")]
    pub dir: PathBuf,
    /// Overwrite the golden files with the current output
    #[arg(long)]
    pub bless: bool,
}

/// How a case ended.
enum Outcome {
    Passed,
    Written,
    /// With what is printed about it.
    Failed(String),
}

impl Test {
    /// Runs all cases.
    pub async fn run(self, context: &Context) -> anyhow::Result<bool> {
        let file = match self.files.first() {
            Some(file) => file.clone(),
            None => only_plugin(Path::new("."))?,
        };
        let others = self.files.get(1..).unwrap_or_default();
        let (plugin, catalog) = load(&file.display().to_string(), others, context)?;
        let cases = Cases {
            plugin,
            catalog,
            runtime: context.engine.runtime()?,
            printer: &context.printer,
            bless: self.bless,
        };
        let mut all_passed = true;
        for folder in folders(&self.dir)? {
            let name = folder.display();
            let result = match cases.run(&folder).await {
                Ok(Outcome::Passed) => "passed",
                Ok(Outcome::Written) => "written",
                Ok(Outcome::Failed(why)) => {
                    all_passed = false;
                    context.printer.note(&why);
                    "failed"
                }
                Err(fault) => {
                    all_passed = false;
                    let fault = fault.context(name.to_string());
                    context.printer.error(fault.as_ref());
                    "failed"
                }
            };
            context.printer.line(&format!("{name} {result}"))?;
        }
        Ok(all_passed)
    }
}

/// The only plugin in a folder.
fn only_plugin(folder: &Path) -> anyhow::Result<PathBuf> {
    let mut found: Vec<PathBuf> = entries(folder)?
        .into_iter()
        .filter(|path| path.to_str().is_some_and(is_file_name))
        .collect();
    match (found.pop(), found.len()) {
        (Some(only), 0) => Ok(only),
        (None, _) => {
            bail!(
                "no .wasm file in the current directory\nhint: to build the plugin, run: {}",
                suggest!("plugin", "build")
            )
        }
        (Some(_), _) => {
            bail!("the current directory has several .wasm files\nhint: specify the file to test")
        }
    }
}

/// The folders of the cases, by name.
fn folders(dir: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let mut folders = entries(dir)?;
    folders.retain(|path| path.is_dir());
    if folders.is_empty() {
        bail!(
            "no test cases in {}\nhint: create a subdirectory that contains a {CHAIN}",
            dir.display()
        );
    }
    Ok(folders)
}

fn entries(folder: &Path) -> anyhow::Result<Vec<PathBuf>> {
    let refuse = || format!("cannot read directory {}", folder.display());
    let entries = std::fs::read_dir(folder).with_context(refuse)?;
    let paths = entries.map(|entry| entry.map(|it| it.path()));
    let mut paths = paths.collect::<Result<Vec<_>, _>>().with_context(refuse)?;
    paths.sort();
    Ok(paths)
}

/// What all cases have in common.
struct Cases<'a> {
    plugin: SharedPlugin,
    catalog: Catalog,
    runtime: Runtime,
    printer: &'a Printer,
    bless: bool,
}

impl Cases<'_> {
    async fn run(&self, folder: &Path) -> anyhow::Result<Outcome> {
        let loaded = self.chain(folder)?;
        let chain = SampleChain::make(loaded, &self.catalog, SEED, &self.runtime)?;
        chain.check_objects(&self.runtime).await?;
        let output = plugin_output::of_plugin(&chain.outcome, self.plugin.name());
        let rendered = yaml::value(&output)?;
        let path = folder.join(RENDERED);
        let before = match std::fs::read_to_string(&path) {
            Ok(text) => Some(text),
            Err(fault) if fault.kind() == std::io::ErrorKind::NotFound => None,
            Err(fault) => {
                return Err(fault).with_context(|| format!("cannot read {}", path.display()));
            }
        };
        if before.as_ref() == Some(&rendered) {
            return Ok(Outcome::Passed);
        }
        if self.bless {
            std::fs::write(&path, &rendered)
                .with_context(|| format!("cannot write {}", path.display()))?;
            return Ok(Outcome::Written);
        }
        Ok(Outcome::Failed(match before {
            Some(before) => difference(&before, &rendered, &path, self.printer.err_color()),
            None => format!("{} is missing; pass --bless to create it", path.display()),
        }))
    }

    /// The chain of a case, with the plugin in its role.
    fn chain(&self, folder: &Path) -> anyhow::Result<LoadedSpec> {
        let (file, flags) = (folder.join(CHAIN), folder.join(FLAGS));
        let mut loaded = if file.exists() {
            LoadedSpec::parse(RawFile::read(&file)?)?
        } else if flags.exists() {
            LoadedSpec::default()
        } else {
            bail!("the test case needs a {CHAIN} or a file named {FLAGS}");
        };
        SampleChain::fill_in(&self.plugin, &self.catalog, &mut loaded);
        if flags.exists() {
            let text = std::fs::read_to_string(&flags)
                .with_context(|| format!("cannot read {}", flags.display()))?;
            self.add_flags(&text, &mut loaded)?;
        }
        Ok(loaded)
    }

    /// Sets what the flags of `create` say. They stand between blanks, on as many lines as their author likes.
    fn add_flags(&self, text: &str, loaded: &mut LoadedSpec) -> anyhow::Result<()> {
        let lines = text
            .lines()
            .filter(|line| !line.trim_start().starts_with('#'));
        let mut words = vec!["kubectl-chain", "create"];
        words.extend(lines.flat_map(str::split_whitespace));
        let is_stack = |word: &&str| *word == "--stack" || word.starts_with("--stack=");
        let stack = loaded.file.spec.stack.clone().unwrap_or_default();
        if !words.iter().any(is_stack) {
            // Its flags are those that are known.
            words.extend(["--stack", &stack]);
        }
        let (parsed, matches) = cli::parse(words, &self.catalog)?;
        let cli::Command::Create(create) = parsed.command else {
            bail!("{FLAGS}: expected flags of the `create` command");
        };
        if create.name.is_some() {
            loaded.file.metadata.name = create.name;
        }
        let of_command = matches.subcommand().map_or(&matches, |(_, it)| it);
        let mut catalog = self.catalog.clone();
        let spec = create.change.spec;
        for warning in spec.overlay_flags(loaded, of_command, &mut catalog)? {
            self.printer.warning(&warning);
        }
        Ok(())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_plugin_need_not_be_named_where_there_is_one() {
        let folder = tempfile::tempdir().unwrap();
        let said = || only_plugin(folder.path()).unwrap_err().to_string();
        assert!(said().contains("kubectl chain plugin build"));
        let write = |name: &str| std::fs::write(folder.path().join(name), "").unwrap();
        write("Cargo.toml");
        write("one.wasm");
        assert!(only_plugin(folder.path()).unwrap().ends_with("one.wasm"));
        write("two.wasm");
        assert!(said().contains("several"));
    }
}
