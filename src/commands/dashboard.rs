//! `kubectl chain dashboard`: serves a live, read-only view of chains on the loopback interface.

mod board;
mod endpoints;
mod events;
mod guard;
mod halt;
mod heartbeat;
mod lookups;
mod node_log;
mod observed;
mod observer;
mod page;
mod probes;
mod search;
mod server;
mod turns;

use std::net::Ipv4Addr;
use std::sync::{Arc, Mutex};

use anyhow::Context as _;
use clap::Args;
use tokio::net::TcpListener;

use self::board::Board;
use self::guard::Guard;
use self::node_log::{Homes, NodeLogs};
use self::observer::Observer;
use super::Context;
use crate::cli::plugin_files::PluginFiles;
use chain_cluster::Connection;

/// Serve a live dashboard for your browser
///
/// The dashboard shows node status, endpoints, connections, blocks,
/// transactions, events and logs. It is read-only and listens on 127.0.0.1. Any
/// local user who has the printed URL can open it.
///
/// Nodes are polled only while the page is open. Press Ctrl-C to stop.
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Show all chains in the namespace
  kubectl chain dashboard

  # Show one chain on a fixed port
  kubectl chain dashboard test-chain --port 8080")]
pub struct Dashboard {
    /// Name of the chain; defaults to all chains in the namespace
    #[arg(value_name = "CHAIN")]
    pub chain: Option<String>,
    /// Local port to listen on; defaults to a free port
    #[arg(long, value_name = "PORT", value_parser = clap::value_parser!(u16).range(1024..))]
    pub port: Option<u16>,
    #[command(flatten)]
    #[allow(missing_docs)]
    pub plugins: PluginFiles,
}

impl Dashboard {
    /// Serves the page until Ctrl-C.
    pub async fn run(self, context: &mut Context) -> anyhow::Result<bool> {
        self.plugins.add_to(&mut context.engine.catalog)?;
        let connection = Connection::open(&context.engine.connect).await?;
        let port = self.port.unwrap_or_default();
        let listener = TcpListener::bind((Ipv4Addr::LOCALHOST, port))
            .await
            .with_context(|| format!("cannot listen on 127.0.0.1:{port}"))?;
        let guard = Guard::new(token()?, listener.local_addr()?.port());
        let (board, requests) = Board::new();
        let board = Arc::new(board);
        let homes = Homes::default();
        let logs = NodeLogs {
            flags: context.engine.connect.clone(),
            homes: Arc::clone(&homes),
            found: Mutex::default(),
        };
        let printer = context.printer.clone();
        printer.document(&guard.url())?;
        printer.note("open this URL in a browser on this computer; press Ctrl-C to stop");
        tokio::spawn(server::serve(listener, guard, Arc::clone(&board)));
        let loaded = lookups::Loaded::default();
        let observer = Observer::new(
            context,
            connection,
            self.chain,
            board,
            homes,
            loaded.clone(),
        );
        tokio::select! {
            () = Box::pin(observer.run()) => {}
            () = Box::pin(lookups::answer_all(logs, loaded, requests)) => {}
            ended = tokio::signal::ctrl_c() => ended?,
        }
        Ok(true)
    }
}

/// Generates a random access token of 32 hex digits.
fn token() -> anyhow::Result<String> {
    let mut bytes = [0_u8; 16];
    getrandom::fill(&mut bytes)
        .map_err(|fault| anyhow::anyhow!("cannot generate a random access token: {fault}"))?;
    Ok(hex::encode(bytes))
}
