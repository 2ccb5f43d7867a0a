//! The order in which nodes are copied, and the block heights of the copies.
//!
//! Nodes are copied at different times, while the chain keeps adding blocks. For a consistent restore, the voter that is copied last must
//! have all blocks of all other copies. So non-voting nodes are copied first. Each voter is copied only after it has caught up with all
//! earlier copies.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Result;
use chain_diagnostic::suggest;
use chain_model::state::Store as _;
use chain_plugin_sdk::backup::Answer;
use tokio::time::Instant;

use super::Request;
use super::nodes::{Method, Node};
use crate::backup::BackupError;
use crate::backup::replicas::{self, Replica, Sources};
use chain_engine::network_view::NetworkView;
use chain_engine::operate::network_hooks::{Heights, NetworkHooks, lag, raise};
use chain_engine::stored::ChainContext;

/// Pause between two requests for a node's height.
const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The number of attempts to query the heights of a node that has responded before.
const ATTEMPTS: usize = 5;

/// Decides when each node is copied.
pub(super) struct CopyOrder<'a> {
    chain: &'a ChainContext,
    hooks: NetworkHooks<'a>,
    timeout: Duration,
    /// Whether the timeout also applies while a node imports blocks.
    pub is_timeout_hard: bool,
    /// The kinds of nodes, such as `peer` and `orderer`, in the order in which the plugins want them to be copied.
    kinds: Vec<String>,
    /// The voting nodes, and the nodes whose data will be used to restore a voting node.
    voters: BTreeSet<String>,
    /// The state of the network (its voters and quorums) at the start of the backup.
    pub view: NetworkView,
    /// The nodes that the backup skips, because they can be restored from another node's copy.
    pub replicas: Vec<Replica>,
    /// The minimum block heights for the next voter to be copied. A node at these heights has every block of the earlier copies. The
    /// values may be higher than necessary, and are never lower than the heights at the start of the backup.
    floor: Heights,
    /// The heights of each node when the backup began.
    initial: BTreeMap<String, Heights>,
    /// The running node that was copied last.
    previous: Option<String>,
    /// The heights of each node just before it was copied.
    pub heights: BTreeMap<String, Heights>,
}

impl<'a> CopyOrder<'a> {
    /// Plans the copy order. Asks the running nodes whether they vote and which heights they have. Then decides which nodes can be restored
    /// from the copy of another node.
    ///
    /// Fails if the plugins require a stopped chain, but `request` would copy the nodes at different times.
    pub(super) async fn new(
        chain: &'a ChainContext,
        nodes: &[Node],
        request: &Request,
        rules: Answer,
        sources: &Sources,
    ) -> Result<Self> {
        let hooks = NetworkHooks::new(chain)?;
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
        let view = hooks.view(&running).await?;
        let view = view.with_pods(|id| running.iter().any(|node| node == id));
        let quorums = &view.needs.quorums;
        let mut voters: BTreeSet<String> = quorums
            .iter()
            .flat_map(|quorum| quorum.voters.clone())
            .collect();
        let (current, mut floor) = (hooks.heights(running).await?, Heights::new());
        let candidates: Vec<_> = nodes
            .iter()
            .filter(|node| node.method != Method::Stopped)
            .map(|node| &node.own)
            .collect();
        let replicas = replicas::select(sources, &candidates, &current, &voters)?;
        for (id, heights) in &current {
            // Ignore the heights of an unhealthy node that is not copied. It may be on a fork, and no other node can catch up with a fork.
            if !(sources.unhealthy.contains(id) && replicas.iter().any(|replica| replica.id == *id))
            {
                raise(&mut floor, heights);
            }
        }
        for replica in &replicas {
            if voters.contains(&replica.id) {
                voters.insert(replica.source.clone());
            }
        }
        Ok(Self {
            chain,
            hooks,
            timeout: request.timeout,
            is_timeout_hard: false,
            kinds: rules.order,
            voters,
            view,
            replicas,
            floor,
            initial: current,
            previous: None,
            heights: BTreeMap::new(),
        })
    }

    /// Returns the ID of the node that is being copied, and its block heights at the start of the backup. Returns `None` unless one
    /// of the skipped nodes could be copied instead of this node.
    pub(super) fn replaceable_source(&self, sources: &Sources) -> Option<(String, Heights)> {
        let id = self.previous.as_ref()?;
        self.replicas
            .iter()
            .find(|replica| replica.source == *id && sources.allows(&replica.id))?;
        Some((id.clone(), self.initial.get(id)?.clone()))
    }

    /// Groups the running nodes by node kind and by whether they vote. Returns the groups in the order in which they must be copied.
    pub(super) fn groups<'n>(&self, nodes: &'n [Node]) -> Vec<Vec<&'n Node>> {
        let mut groups: BTreeMap<_, Vec<&Node>> = BTreeMap::new();
        for node in nodes.iter().filter(|node| node.method != Method::Stopped) {
            let id = &node.own.id;
            let kind = self.chain.head.subjects.get(id).map(|record| &record.kind);
            let position = self.kinds.iter().position(|listed| Some(listed) == kind);
            // A voter that does not respond may be behind, so it must not be the last copy.
            let votes = self.voters.contains(id);
            let key = (position, votes, votes && self.initial.contains_key(id));
            groups.entry(key).or_default().push(node);
        }
        groups.into_values().collect()
    }

    /// Queries a node's block heights. If the node responded at the start of the backup, a failed query is retried. Otherwise, one
    /// lost request could break the copy order.
    async fn heights_of(&self, id: &str) -> Result<Option<Heights>> {
        for _ in 0..ATTEMPTS {
            let heights = self.hooks.heights(vec![id.to_owned()]).await?.remove(id);
            if heights.is_some() || !self.initial.contains_key(id) {
                return Ok(heights);
            }
            // Read the chain's state only to wait out an outage. If the API server is unreachable, this request blocks until the
            // server is back.
            self.chain.store.load_head().await?;
            tokio::time::sleep(POLL_INTERVAL).await;
        }
        Ok(None)
    }

    /// Prepares the copy of a node, and records the node's block heights. Two kinds of nodes must first catch up with all earlier
    /// copies: voters, and nodes whose copy will restore other nodes. Fails if such a node does not catch up in time.
    pub(super) async fn before_copy(&mut self, node: &Node) -> Result<()> {
        let id = &node.own.id;
        if let Some(previous) = self.previous.replace(id.clone()) {
            // Raise the required heights (`floor`) to the current heights of the previously copied node. That node is running again,
            // so it has at least the blocks of its copy.
            if let Some(heights) = self.heights_of(&previous).await? {
                raise(&mut self.floor, &heights);
            }
        }
        let (mut deadline, mut last) = (Instant::now() + self.timeout, None);
        let is_source = self.replicas.iter().any(|replica| replica.source == *id);
        let must_catch_up = is_source || self.voters.contains(id);
        loop {
            let error = match self.heights_of(id).await? {
                None if must_catch_up && self.initial.contains_key(id) => {
                    BackupError::SourceLost(node.own.name.clone())
                }
                None => return Ok(()),
                Some(heights) => {
                    let Some(lag) = lag(&heights, &self.floor).filter(|_| must_catch_up) else {
                        self.heights.insert(id.clone(), heights);
                        return Ok(());
                    };
                    if !self.is_timeout_hard && last.replace(heights.clone()) != Some(heights) {
                        deadline = Instant::now() + self.timeout;
                    }
                    let (node, chain) = (node.own.name.clone(), &self.chain.resolved);
                    let doctor = suggest!("doctor", chain.chain).in_namespace(&chain.namespace);
                    BackupError::Lagging { node, lag, doctor }
                }
            };
            if Instant::now() >= deadline {
                return Err(error.into());
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}
