//! Reads the status of chains from their objects, and from their nodes.

pub mod certificates;
mod everywhere;
pub(crate) mod network;
mod overview;
pub mod probe;
mod selection;
pub mod survey;
pub mod volumes;

use std::time::Duration;

use crate::{Engine, Progress};
use anyhow::Result;

use chain_cluster::Connection;
use chain_diagnostic::{Diagnose, Diagnostic, suggest};
use chain_model::state::{Head, Phase};

pub use self::overview::Surveys;
pub use self::probe::{Examination, Probe};
pub use self::selection::{SeenChains, Selection, has_labels};
pub use self::survey::{CommitState, Commits, Survey};
pub use chain_cluster::status::*;

/// An error from reading a status, or from waiting for a status.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum StatusError {
    #[error("{0}")]
    NoChain(Diagnostic),
    #[error("timed out after {timeout:?}: {reason}")]
    #[hint("for details, run: {}", suggest!("status").with(chain))]
    Timeout {
        timeout: Duration,
        reason: String,
        chain: Option<String>,
    },
}

impl Engine {
    /// Reads the selected chains without querying their nodes. Fails if no chain matches.
    pub async fn status(
        &self,
        connection: &Connection,
        selection: &Selection,
        progress: &Progress,
    ) -> Result<SeenChains> {
        let seen = Box::pin(selection.read_matching(&self.connect, connection, progress)).await?;
        if seen.chains.is_empty() {
            return Err(selection.no_chain(connection, &seen.deleted));
        }
        Ok(seen)
    }
}

/// Returns the name and version of the software that a chain runs, as a plugin name followed by an image tag. In the stack's options
/// schema, the keyword `x-chain-program` names the service role to report. Returns `None` if the schema lacks that keyword.
pub fn program(resolved: &chain_render::Resolved) -> Option<String> {
    let role = resolved.stack.plugin.keywords().program.as_ref()?;
    let service = resolved
        .services
        .iter()
        .find(|service| *role == service.role)?;
    let plugin = &service.plugin.descriptor;
    let (_, image) = service
        .images
        .iter()
        .find(|(name, _)| *name == plugin.container)?;
    Some(
        match image.split('@').next()?.rsplit('/').next()?.split_once(':') {
            Some((_, tag)) => format!("{} {tag}", plugin.name),
            None => plugin.name.clone(),
        },
    )
}

/// Returns whether a chain was created completely and is not deleted.
pub fn can_be_probed(head: &Head) -> bool {
    head.revision > 0 && head.phase != Phase::Tombstone
}

/// Returns the subject ID of a node.
pub fn id_of(node: &NodeStatus) -> String {
    format!("{}/{}", node.kind, node.name)
}
