//! Finds the copies of a ledger that remain after a destructive step, such as deleting a volume. Only a node that currently responds
//! counts as a copy.

use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use chain_model::reasons::list;
use chain_operate::observe::{is_observed, observe};
use chain_plugin_sdk::observe::{Answer, Arguments, Node};
use chain_runtime::addon::addon_of;
use chain_runtime::contract::Subject;

use crate::consent::Copies;
use crate::network_view::{Liveness, Member};
use crate::operate::network_hooks::{Heights, NetworkHooks, raise};
use crate::stored::ChainContext;

/// The name that messages use for the ledger if the chain has only one.
const ONLY_LEDGER: &str = "the ledger";
/// The number of blocks that a node may lag behind and still count as up to date.
const BLOCKS_IN_TRANSIT: u64 = 2;

impl Copies {
    /// Returns a value that says that the ledger has no known copy on any other node.
    pub fn none() -> Self {
        Self([(ONLY_LEDGER.to_owned(), Vec::new())].into())
    }

    /// Records that the step destroys the last copy of some data, such as a key. `what` describes that data.
    pub fn add_last(&mut self, what: String) {
        self.0.insert(what, Vec::new());
    }

    /// Returns the ledgers without another copy.
    pub fn unseen(&self) -> Vec<&str> {
        let unseen = self.0.iter().filter(|(_, copies)| copies.is_empty());
        unseen.map(|(ledger, _)| ledger.as_str()).collect()
    }

    pub(super) fn lines(&self) -> impl Iterator<Item = String> {
        self.0.iter().map(|(ledger, copies)| {
            let copies: Vec<&str> = copies.iter().map(String::as_str).collect();
            match copies.as_slice() {
                [] => format!("no other copy of {ledger} was seen"),
                copies => format!("other copies of {ledger}: {}", list(copies)),
            }
        })
    }
}

/// What the nodes of a network have reported about their ledgers.
#[derive(Default)]
pub struct Holders {
    /// This party's nodes, without add-ons.
    pub nodes: Vec<Subject>,
    /// The IDs of this party's nodes that are ready and do not need a repair.
    pub(super) ready: BTreeSet<String>,
    /// The kinds of nodes that can report their block heights, because their plugin has the hook `observe`.
    pub(super) observed: BTreeSet<String>,
    pub(super) answer: Answer,
    /// The names of the ledgers that the chain's spec declares, such as Fabric channels.
    pub(super) declared: BTreeSet<String>,
    pub(super) members: Vec<Member>,
    /// The latest block height of each ledger. A node counts as a copy only if it is close to this height.
    pub(super) newest: Heights,
}

impl Holders {
    /// Queries the running nodes for their block heights, and for the heights of other parties' nodes. If a plugin fails, the result
    /// lists no copies.
    pub async fn observe(chain: &ChainContext) -> Result<Self> {
        let network = NetworkHooks::new(chain)?;
        let is_intact = |id: &String| chain.head.lost_volumes(id).is_empty();
        let ready = chain.ready_nodes().await?;
        // Also ask running nodes that are not ready. A node that has lost its peers may be unready, but it still has its blocks.
        let asked = &chain.running()? | &ready;
        let arguments = Arguments {
            ready: Some(asked.into_iter().filter(is_intact).collect()),
            peers: false,
        };
        let (scope, executor) = (network.scope(), network.quiet_executor());
        let (services, runtime) = (&chain.services, &chain.runtime);
        let answer = Box::pin(observe(services, &scope, &arguments, runtime, &executor)).await;
        let mut answer = answer.unwrap_or_default();
        answer.nodes.retain(|id, _| is_intact(id));
        let ready = Vec::from_iter(ready);
        let mut members = Vec::new();
        if network.view(&[]).await.is_ok_and(|view| view.has_details())
            && let Ok(view) = Box::pin(network.detailed_view(&ready, true)).await
        {
            members = view.parties.members;
        }
        let nodes = chain.nodes().filter(|node| addon_of(node).is_none());
        let nodes: Vec<Subject> = nodes.cloned().collect();
        let kinds = nodes.iter().map(|node| node.kind.clone());
        let declared = chain.of_kind(&answer.called);
        let declared = declared.map(|ledger| ledger.name.clone()).collect();
        Ok(Self {
            ready: ready.into_iter().filter(is_intact).collect(),
            observed: kinds.filter(|kind| is_observed(services, kind)).collect(),
            nodes,
            answer,
            declared,
            members,
            newest: Heights::new(),
        })
    }

    /// Like [`Self::observe`], but a node counts as a copy only if it has the newest blocks. Use this only if the nodes that will
    /// lose their data are not on a fork.
    pub async fn up_to_date(chain: &ChainContext) -> Result<Self> {
        // Query the heights twice, and take the newest heights from the first round. The nodes answer at different times. Within a
        // single round, a node that answers early would seem to lag behind.
        let mut newest = Heights::new();
        let earlier = NetworkHooks::new(chain)?
            .heights(Vec::from_iter(chain.ready_nodes().await?))
            .await;
        for heights in earlier.unwrap_or_default().values() {
            raise(&mut newest, heights);
        }
        Ok(Self {
            newest,
            ..Box::pin(Self::observe(chain)).await?
        })
    }

    /// Returns the copies that remain if the nodes with these IDs lose their data.
    pub fn without(&self, lost: &BTreeSet<String>) -> Copies {
        let (lost, others): (Vec<_>, Vec<_>) =
            self.nodes.iter().partition(|node| lost.contains(&node.id));
        let mut copies = BTreeMap::new();
        for node in lost {
            if self.observed.contains(&node.kind) {
                let ledgers = self.ledgers_of(node).into_iter();
                copies.extend(ledgers.map(|name| (self.title(name), self.holding(name, &others))));
                continue;
            }
            // Without block heights, a ready node of the same kind is the only evidence of another copy.
            let peers = others.iter();
            let peers =
                peers.filter(|peer| peer.kind == node.kind && self.ready.contains(&peer.id));
            let peers = peers.map(|peer| format!("{} (ready)", peer.name));
            copies.insert(format!("the data of {}", node.name), peers.collect());
        }
        Copies(copies)
    }

    fn reported(&self, node: &Subject) -> Option<&Node> {
        let answer = self.answer.nodes.get(&node.id);
        answer.filter(|answer| answer.fault.is_empty())
    }

    /// Returns the ledgers that a node holds. A node that does not answer may hold any ledger of the chain.
    fn ledgers_of(&self, node: &Subject) -> BTreeSet<&str> {
        if let Some(answer) = self.reported(node).filter(|own| !own.ledgers.is_empty()) {
            return answer.ledgers.keys().map(String::as_str).collect();
        }
        let named = self.answer.nodes.values();
        let named = named.flat_map(|answer| answer.ledgers.keys());
        let mut all: BTreeSet<&str> = named.chain(&self.declared).map(String::as_str).collect();
        if all.is_empty() {
            all.insert("");
        }
        all
    }

    /// Lists the nodes that have a copy of `ledger`, each as `NAME (height N)`. Considers the given `nodes` and the nodes of other
    /// parties.
    fn holding(&self, ledger: &str, nodes: &[&Subject]) -> Vec<String> {
        let height = |node: &Subject| Some(self.reported(node)?.ledgers.get(ledger)?.height);
        let own = nodes.iter();
        let own = own.filter_map(|node| Some((node.name.clone(), height(node)?)));
        let members = self.members.iter();
        let members = members
            .filter(|member| member.state == Liveness::Alive)
            .filter_map(|member| Some((member.to_string(), *member.heights.get(ledger)?)));
        let newest = self.newest.get(ledger).copied().unwrap_or_default();
        // Require at least height 1, because a node that has started on an empty volume has only the genesis block.
        let least = newest.saturating_sub(BLOCKS_IN_TRANSIT).max(1);
        own.chain(members)
            .filter(|(_, height)| *height >= least)
            .map(|(name, height)| format!("{name} (height {height})"))
            .collect()
    }

    fn title(&self, ledger: &str) -> String {
        match (ledger, self.answer.called.as_str()) {
            ("", _) => ONLY_LEDGER.to_owned(),
            (name, "") => format!("ledger {name}"),
            (name, called) => format!("{called} {name}"),
        }
    }
}
