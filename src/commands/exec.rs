//! `kubectl chain exec`: runs a command in a node's container, like `kubectl exec`.

use clap::Args;

use super::{Context, Exit};
use crate::commands::node_pod;
use crate::ui::terminal::Stdio;
use chain_cluster::attach::{Streams, attach};
use chain_cluster::exec::ExecRequest;
use chain_diagnostic::{diagnostic, suggest, text};

/// Run a command in a container of a node
///
/// Works like `kubectl exec`, but takes a node name instead of a pod name. Exits
/// with the exit code of the command.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Open a shell in the main container of node0
  kubectl chain exec -it node0 -- sh

  # List files in the network container
  kubectl chain exec node0 -c network -- ls -l /data")]
pub struct Exec {
    /// Name of the node, optionally preceded by the name of its chain
    #[arg(value_name = "NODE", required = true, num_args = 1..=2)]
    pub nodes: Vec<String>,
    /// Container to run the command in (default: the main container)
    #[arg(short, long, value_name = "NAME")]
    pub container: Option<String>,
    /// Pass standard input to the command
    #[arg(short = 'i', long)]
    pub stdin: bool,
    /// Allocate a TTY for the command
    #[arg(short = 't', long)]
    pub tty: bool,
    /// Name of the chain; required if several chains have this node
    #[arg(long, value_name = "NAME")]
    pub chain: Option<String>,
    /// The command and its arguments
    #[arg(value_name = "COMMAND", last = true, required = true)]
    pub command: Vec<String>,
}

impl Exec {
    /// Runs the command. Fails with [`Exit`] if its exit code is not 0.
    pub async fn run(self, context: &Context) -> anyhow::Result<bool> {
        let found = node_pod::find(context, self.chain.as_deref(), &self.nodes).await?;
        let container = found.container(self.container.as_deref())?;
        let printer = &context.printer;
        let is_chosen = self.container.is_some() || found.pod.default_container.is_some();
        if !is_chosen && found.pod.containers.len() > 1 {
            let all = found.pod.containers.join(", ");
            printer.note(format!("Defaulted container {container:?} out of: {all}"));
        }
        // Like kubectl, allocate a TTY only if stdin is attached.
        let wants_tty = self.tty && self.stdin;
        let tty = wants_tty && printer.in_and_out_are_terminals();
        if wants_tty && !tty {
            printer.note("Unable to use a TTY - input is not a terminal or the right kind of file");
        }
        let request = ExecRequest {
            namespace: found.pod.namespace.clone(),
            pod: found.pod.pod.clone(),
            container,
            command: self.command,
            stdin: Vec::new(),
            timeout: std::time::Duration::MAX,
        };
        printer.flush()?;
        let streams = Streams {
            stdin: self.stdin,
            tty,
        };
        let terminal = Stdio { printer, streams };
        match attach(&found.connection.client, &request, &terminal).await {
            Err(error) if error.kind() == "not-found" => {
                anyhow::bail!(diagnostic!("{error}").hint(text!(
                    "node {} is not running; to see why, run: {}",
                    found.pod.node,
                    suggest!("status", found.pod.chain)
                )))
            }
            Err(error) => Err(error.into()),
            Ok(0) => Ok(true),
            Ok(code) => Err(Exit {
                code: u8::try_from(code).unwrap_or(1),
                message: format!("command terminated with exit code {code}"),
            }
            .into()),
        }
    }
}
