//! `kubectl chain options`: lists the global flags, which the help of other commands omits.

use clap::{Args, Command, CommandFactory as _};

use super::Context;
use crate::cli::Cli;

/// List the flags that every command accepts
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # List the connection flags
  kubectl chain options")]
pub struct Options;

impl Options {
    /// Prints the flags.
    pub fn run(context: &Context) -> anyhow::Result<bool> {
        let help = Command::new("options")
            .args(Cli::command().get_arguments().cloned())
            .disable_help_flag(true)
            .max_term_width(80)
            .help_template("Every command accepts these flags.\n\n{all-args}")
            .render_help();
        context.printer.data(help.to_string().as_bytes())?;
        Ok(true)
    }
}
