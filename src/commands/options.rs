//! `kubectl chain options`: lists the global flags, which the help of other commands omits.

use clap::{Args, Command};

use super::Context;

/// List the flags that every command accepts
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # List the connection flags
  kubectl chain options")]
pub struct Options;

impl Options {
    /// Prints the flags of `root`, the parser of the whole command line.
    pub fn run(context: &Context, root: &Command) -> anyhow::Result<bool> {
        let help = Command::new("options")
            .args(root.get_arguments().cloned())
            .disable_help_flag(true)
            .max_term_width(80)
            .help_template("Every command accepts these flags.\n\n{all-args}")
            .render_help();
        context.printer.data(help.to_string().as_bytes())?;
        Ok(true)
    }
}
