//! `kubectl chain completion`: completion for shells and for kubectl.
//!
//! kubectl's own completion also covers plugins: for `kubectl chain …` it runs `kubectl_complete-chain` from PATH. The module `script`
//! generates that file, the module `install` installs it, and the module `answer` computes the completions.

pub mod answer;
pub mod install;
pub mod script;

use chain_runtime::Catalog;
use clap::{Args, Command, Subcommand};
use clap_complete::Shell;

use super::Context;
use crate::ui::program;

pub use script::script;

/// Set up shell completion
///
/// The `install` subcommand enables completion through kubectl, in every shell
/// that kubectl supports (see `kubectl completion --help`). With a shell name, the
/// command prints a script that completes only `kubectl-chain`.
#[derive(Debug, Clone, Args)]
#[command(
    args_conflicts_with_subcommands = true,
    subcommand_negates_reqs = true,
    disable_help_subcommand = true,
    after_help = "Examples:
  # Enable completion through kubectl
  kubectl chain completion install

  # Complete `kubectl-chain` in the current Bash session
  source <(kubectl chain completion bash)"
)]
pub struct Completion {
    /// The shell to print a script for
    #[arg(value_enum, required = true)]
    pub shell: Option<Shell>,
    #[command(subcommand)]
    #[allow(missing_docs)]
    pub script: Option<KubectlScript>,
}

/// What can be done with the script that kubectl asks.
#[derive(Debug, Clone, Subcommand)]
pub enum KubectlScript {
    #[allow(missing_docs)]
    Install(install::Install),
    /// Print the script that `install` writes, for packagers
    #[command(after_help = "Examples:
  # Write the script next to the packaged executable
  kubectl chain completion script > kubectl_complete-chain")]
    Script,
}

impl Completion {
    /// Prints or installs a script. `root` builds the parser of the whole command line.
    pub fn run(self, context: &Context, root: fn(&Catalog) -> Command) -> anyhow::Result<bool> {
        match (self.script, self.shell) {
            (Some(KubectlScript::Install(install)), _) => install.run(&context.printer)?,
            (Some(KubectlScript::Script), _) => {
                let text = script(program::binary());
                context.printer.data(text.as_bytes())?;
            }
            (None, Some(shell)) => {
                let mut text = Vec::new();
                let mut command = root(&context.engine.catalog);
                clap_complete::generate(shell, &mut command, program::binary(), &mut text);
                context.printer.data(&text)?;
            }
            (None, None) => anyhow::bail!("expected a shell name or `install`"),
        }
        Ok(true)
    }
}
