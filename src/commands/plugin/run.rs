//! `kubectl chain plugin run`: calls a single plugin function in isolation.

use std::path::{Path, PathBuf};
use std::time::Instant;

use anyhow::Context as _;
use clap::Args;

use crate::cli::choice;
use crate::commands::Context;
use crate::ui::sanitize;
use chain_authoring::sample_chain::SEED;
use chain_authoring::single_call::{CallInput, Function, call, example};
use chain_runtime::{Catalog, SharedPlugin, is_file_name};

/// Call one function of a plugin
///
/// Without --input, prints an example input: the arguments and host responses
/// for a small chain. With --input, prints the result as JSON to stdout. All
/// plugin logs, the duration and the memory usage go to stderr.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Save an example input, edit it if needed, and call `render` with it
  kubectl chain plugin run ./my_storage.wasm render > input.json
  kubectl chain plugin run ./my_storage.wasm render --input input.json")]
pub struct Run {
    /// Path of a .wasm file, or name of a built-in or installed plugin
    #[arg(value_name = "FILE.wasm")]
    pub plugin: String,
    /// Contract function to call
    #[arg(value_name = "CALL", value_parser = choice::function())]
    pub call: Function,
    /// Other plugins that the example chain needs
    #[arg(value_name = "OTHER.wasm")]
    pub others: Vec<PathBuf>,
    /// JSON input file, or - for standard input
    #[arg(long, value_name = "FILE")]
    pub input: Option<PathBuf>,
    /// Seed for all random bytes
    #[arg(long, value_name = "0-255", default_value_t = SEED)]
    pub seed: u8,
}

impl Run {
    /// Calls the function, or prints an example input for it.
    pub fn run(self, context: &Context) -> anyhow::Result<bool> {
        let (plugin, catalog) = load(&self.plugin, &self.others, context)?;
        let runtime = context.engine.runtime()?;
        let printer = &context.printer;
        let input = match &self.input {
            Some(path) => CallInput::parse(&read(path)?)?,
            None if self.call == Function::Describe => CallInput::default(),
            None => {
                let input = example(&plugin, self.call, &catalog, &runtime)?;
                printer.document(&serde_json::to_string_pretty(&input.to_json())?)?;
                let call = self.call.name();
                printer.note(format!(
                    "this is an example input for `{call}`; to make the call, save it and pass --input FILE"
                ));
                return Ok(true);
            }
        };
        // Compile first, so that the measured time excludes compilation.
        plugin.compile(&runtime)?;
        let begun = Instant::now();
        let output = call(&plugin, self.call, &input, self.seed, &runtime)?;
        let time = begun.elapsed();
        printer.document(&serde_json::to_string_pretty(&output.value)?)?;
        for line in &output.lines {
            printer.note(sanitize::text(line));
        }
        let milliseconds = time.as_secs_f64() * 1000.0;
        let (used, allowed) = (output.memory >> 10, plugin.budget().memory >> 20);
        printer.note(format!(
            "the call took {milliseconds:.1} ms and used {used} KiB of memory (limit: {allowed} MiB)"
        ));
        Ok(true)
    }
}

/// Reads a file, or standard input if `path` is `-`.
fn read(path: &Path) -> anyhow::Result<String> {
    if path == Path::new("-") {
        std::io::read_to_string(std::io::stdin()).context("cannot read standard input")
    } else {
        crate::cli::input_file::text(path)
    }
}

/// Loads a plugin by path or name. Also returns a catalog that contains this plugin and the additional plugins in the argument `others`.
pub(super) fn load(
    plugin: &str,
    others: &[PathBuf],
    context: &Context,
) -> anyhow::Result<(SharedPlugin, Catalog)> {
    let mut catalog = context.engine.catalog.clone();
    catalog.add_files(others)?;
    let plugin = if is_file_name(plugin) {
        catalog.add_file(Path::new(plugin))?
    } else {
        catalog.known(plugin)?
    };
    Ok((plugin, catalog))
}
