//! `kubectl chain connect`: gives an application the endpoints and credentials of a chain.

mod child;
mod output;

use std::ffi::OsString;
use std::path::PathBuf;
use std::time::Duration;

use chain_cluster::Connection;
use chain_commands::connect;
use chain_commands::connect::{Folder, Forwarder};
use chain_engine::stored::ChainContext;
use chain_model::spec::ConnectSecret;
use chain_plugin_sdk::connect::{Arguments, Location};
use clap::{Args, ValueEnum};

use self::child::Signals;
use super::Context;
use crate::cli::plugin_files::PluginFiles;
use crate::ui::events::{self, change::Style};

/// Connect an application to a chain
///
/// Forwards local ports to the chain, and prints the settings that applications
/// need. Each connection goes to a ready node, so forwarding survives restarts.
/// With a command, sets the environment variables, runs the command, and exits
/// with its exit code.
///
/// The flags -o, --dir and --secret provide the settings without forwarding.
/// Keys of nodes and administrators are provided only if --user names them.
#[derive(Debug, Clone, Args)]
#[command(group = clap::ArgGroup::new("saved").args(["output", "dir"]).multiple(true))]
#[command(after_help = "Examples:
  # Print the settings, and forward ports until Ctrl-C
  kubectl chain connect demo

  # Run a command with forwarded ports and the variables set
  kubectl chain connect demo -- npx hardhat test

  # Print the in-cluster endpoints and the credentials
  kubectl chain connect demo -o env

  # Save the certificates and key of one identity
  kubectl chain connect demo --user User1@org1 --dir ./wallet

  # Create the Secret demo-app for pods in the cluster
  kubectl chain connect demo --secret app")]
pub struct Connect {
    /// Name of the chain; required if the namespace has several chains
    #[arg(value_name = "CHAIN")]
    pub chain: Option<String>,
    /// Identity in the chain to connect as; defaults to an ordinary user or account
    #[arg(long, value_name = "NAME")]
    pub user: Option<String>,
    /// Print the endpoints and credentials in this format, and exit
    #[arg(
        short,
        long,
        value_enum,
        value_name = "FORMAT",
        conflicts_with = "command"
    )]
    pub output: Option<Format>,
    /// Write the files and connect.env to this folder, and keep them
    #[arg(long, value_name = "DIR")]
    pub dir: Option<PathBuf>,
    /// Addresses for -o and --dir; defaults to local with --dir, or else to cluster
    #[arg(
        long,
        value_enum,
        value_name = "WHERE",
        conflicts_with = "command",
        requires = "saved"
    )]
    pub addresses: Option<Addresses>,
    /// Create the Secret CHAIN-NAME for pods, and update it with every change of the chain
    #[arg(long, value_name = "NAME", conflicts_with_all = ["saved", "command"])]
    pub secret: Option<String>,
    /// Delete a Secret that --secret created
    #[arg(long, value_name = "NAME", conflicts_with_all = ["saved", "command", "secret", "user"])]
    pub remove_secret: Option<String>,
    /// How long a connection waits for a ready node, e.g. 90s or 10m
    #[arg(long, value_name = "DURATION", default_value = "2m", value_parser = crate::cli::number::duration)]
    pub timeout: Duration,
    /// The name of the kubeconfig user to use, which other commands take as --user
    #[arg(long, value_name = "NAME")]
    pub kube_user: Option<String>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub plugins: PluginFiles,
    /// The command to run, and its arguments
    #[arg(value_name = "COMMAND", last = true)]
    pub command: Vec<OsString>,
}

/// An output format.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Format {
    /// Export commands for a POSIX shell
    Env,
    /// Endpoints, variables, files and snippets
    Json,
}

/// The kind of addresses in the settings.
#[derive(Debug, Clone, Copy, PartialEq, Eq, ValueEnum)]
pub enum Addresses {
    /// Services, for pods in the cluster
    Cluster,
    /// The ports on 127.0.0.1 that this command forwards
    Local,
}

impl Connect {
    /// Prints, saves or forwards the connection settings, depending on the flags.
    ///
    /// If the user passed a command to run and that command fails, returns an [`Exit`](super::Exit) error.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        self.plugins.add_to(&mut context.engine.catalog)?;
        let connection = Connection::open(&context.engine.connect).await?;
        let name = self.chain.as_deref();
        let chain = context.read_chain(&connection, name).await?;
        context.warn_of_unavailable(&chain, "its connection settings are omitted");
        let (engine, printer) = (&context.engine, &context.printer);
        let progress = &events::styled(printer, Style::default());
        if let Some(name) = &self.secret {
            let entry = ConnectSecret { user: self.user };
            let adding = connect::add_connect_secret(engine, &chain, name, entry, progress);
            output::print_secret(&Box::pin(adding).await?, printer)?;
        } else if let Some(name) = &self.remove_secret {
            Box::pin(connect::remove_connect_secret(
                engine, &chain, name, progress,
            ))
            .await?;
        } else if self.command.is_empty() && (self.output.is_some() || self.dir.is_some()) {
            self.save(&chain, context).await?;
        } else {
            self.forward(&chain, context).await?;
        }
        Ok(true)
    }

    fn arguments(&self, location: Location, folder: Option<&Folder>) -> Arguments {
        let dir = folder.map(|folder| folder.path().display().to_string());
        Arguments {
            location,
            user: self.user.clone(),
            credentials: true,
            dir: dir.unwrap_or_default(),
            ..Arguments::default()
        }
    }

    /// Prints the settings or writes them to a folder.
    async fn save(&self, chain: &ChainContext, context: &Context) -> anyhow::Result<()> {
        let printer = &context.printer;
        let folder = self.dir.as_deref().map(Folder::at).transpose()?;
        let location = match (self.addresses, &folder) {
            (Some(Addresses::Cluster), _) | (None, None) => Location::Cluster,
            (Some(Addresses::Local), _) | (None, Some(_)) => Location::Local,
        };
        let arguments = self.arguments(location, folder.as_ref());
        let reading = connect::connection_settings(chain, &arguments, &context.progress);
        let answer = reading.await?;
        let settings = output::Settings {
            chain,
            arguments: &arguments,
            answer: &answer,
        };
        if let Some(folder) = &folder {
            folder.write(&answer)?;
            settings.note_written(folder, printer);
        }
        match self.output {
            Some(Format::Env) => settings.print_env(printer)?,
            Some(Format::Json) => settings.print_json(printer)?,
            None => {}
        }
        settings.note_addresses(printer);
        Ok(())
    }

    /// Forwards ports until the user's command exits. If the user passed no command, forwards until a signal arrives.
    async fn forward(&self, chain: &ChainContext, context: &Context) -> anyhow::Result<()> {
        let (printer, progress) = (&context.printer, &context.progress);
        let endpoints = connect::endpoints(chain, self.user.as_deref()).await?;
        let forwarder = Forwarder::open(chain, endpoints, self.timeout, progress).await?;
        // Catch signals before the folder with the credentials is created. A signal could otherwise end the process without deleting that
        // folder.
        let mut signals = Signals::listen()?;
        let folder = self.dir.as_deref();
        let folder = folder.map_or_else(Folder::temporary, Folder::at)?;
        let arguments = Arguments {
            local_ports: forwarder.local_ports(),
            ..self.arguments(Location::Local, Some(&folder))
        };
        let answer = tokio::select! {
            answer = connect::connection_settings(chain, &arguments, progress) => answer?,
            _ = signals.next() => return Err(chain_engine::Interrupted.into()),
        };
        folder.write(&answer)?;
        let foreground = async {
            if let Some((program, args)) = self.command.split_first() {
                printer.flush()?;
                return child::run(program, args, &answer.variables, &mut signals).await;
            }
            let settings = output::Settings {
                chain,
                arguments: &arguments,
                answer: &answer,
            };
            settings.print_overview(&folder, printer)?;
            signals.next().await;
            Ok(())
        };
        tokio::select! {
            result = foreground => result,
            never = forwarder.serve(progress) => match never {},
        }
    }
}
