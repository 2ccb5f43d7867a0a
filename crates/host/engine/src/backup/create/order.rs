//! The order in which nodes are copied, and the block heights of the copies.
//!
//! Nodes are copied at different times while blocks are added. A restore is consistent if the last voter has every block that
//! any other copy has. So nodes without a vote come first, and a voter is copied only when it has the blocks of all earlier copies.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use chain_process::suggestion::suggest;
use tokio::time::Instant;

use super::Request;
use super::nodes::{Method, Node};
use crate::Progress;
use crate::Result;
use crate::backup::BackupError;
use crate::backup::BackupEvent;
use crate::operate::network_hooks::{Heights, NetworkHooks, lag, raise};
use crate::stored::ChainContext;

/// Pause between two requests for a node's height.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// Decides when each node is copied.
pub(super) struct CopyOrder<'a> {
    chain: &'a ChainContext,
    hooks: NetworkHooks<'a>,
    timeout: Duration,
    /// Kinds of nodes in the order that the plugins declare.
    kinds: Vec<String>,
    voters: BTreeSet<String>,
    /// Upper bounds of the heights in the copies so far, and at least the heights when the backup began.
    floor: Heights,
    /// The running node that was copied last.
    previous: Option<String>,
    /// The heights of each node just before it was copied.
    pub heights: BTreeMap<String, Heights>,
}

impl<'a> CopyOrder<'a> {
    /// Asks the plugins for their rules, and the running nodes for their votes and heights.
    ///
    /// # Errors
    /// The plugins require a stopped chain, and `request` would copy the nodes at different times.
    pub(super) async fn new(
        chain: &'a ChainContext,
        nodes: &[Node],
        request: &Request,
        progress: &Progress,
    ) -> Result<Self> {
        let hooks = NetworkHooks::new(chain)?;
        let (rules, risks) = hooks.backup_rules_and_risks().await?;
        let running = nodes.iter().filter(|node| node.method != Method::Stopped);
        let running: Vec<String> = running.map(|node| node.own.id.clone()).collect();
        let is_live = !running.is_empty() && !request.is_consistent();
        if is_live && !rules.requires_stop.is_empty() {
            let (name, home) = (&chain.head.chain, &chain.resolved.namespace);
            return Err(BackupError::RequiresStop {
                chain: name.clone(),
                reason: rules.requires_stop,
                stop: suggest!("stop", name, "--all").in_namespace(home),
            }
            .into());
        }
        for risk in risks.iter().filter(|_| is_live) {
            progress.emit(BackupEvent::MayLoseData(risk));
        }
        let quorums = hooks.quorums(&running).await?.into_iter();
        let mut floor = Heights::new();
        for heights in hooks.heights(running).await?.values() {
            raise(&mut floor, heights);
        }
        Ok(Self {
            chain,
            hooks,
            timeout: request.timeout,
            kinds: rules.order,
            voters: quorums.flat_map(|quorum| quorum.voters).collect(),
            floor,
            previous: None,
            heights: BTreeMap::new(),
        })
    }

    /// The running nodes in groups that are copied one after the other.
    pub(super) fn groups<'n>(&self, nodes: &'n [Node]) -> Vec<Vec<&'n Node>> {
        let mut groups: BTreeMap<_, Vec<&Node>> = BTreeMap::new();
        for node in nodes.iter().filter(|node| node.method != Method::Stopped) {
            let id = &node.own.id;
            let kind = self.chain.head.subjects.get(id).map(|record| &record.kind);
            let position = self.kinds.iter().position(|listed| Some(listed) == kind);
            let key = (position, self.voters.contains(id));
            groups.entry(key).or_default().push(node);
        }
        groups.into_values().collect()
    }

    /// Records the heights of a node that is copied next. For a voter, first waits until it has the blocks of all earlier copies.
    ///
    /// # Errors
    /// The voter does not get those blocks in time.
    pub(super) async fn before_copy(&mut self, node: &Node) -> Result<()> {
        let id = &node.own.id;
        if let Some(previous) = self.previous.replace(id.clone()) {
            // That node runs again, so it has at least the blocks of its copy.
            for heights in self.hooks.heights(vec![previous]).await?.values() {
                raise(&mut self.floor, heights);
            }
        }
        let deadline = Instant::now() + self.timeout;
        while let Some(heights) = self.hooks.heights(vec![id.clone()]).await?.remove(id) {
            let Some(lag) = lag(&heights, &self.floor).filter(|_| self.voters.contains(id)) else {
                self.heights.insert(id.clone(), heights);
                break;
            };
            if Instant::now() >= deadline {
                let (node, chain) = (node.own.name.clone(), &self.chain.resolved);
                let doctor = suggest!("doctor", chain.chain).in_namespace(&chain.namespace);
                return Err(BackupError::Lagging { node, lag, doctor }.into());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(())
    }
}
