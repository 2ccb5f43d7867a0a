//! Reads each node's past settings from the stored revisions of the chain.
//!
//! A node keeps its volume across revisions. Older revisions are therefore needed to find every plugin and version that has used the data.

use std::collections::BTreeMap;

use chain_model::spec::{ChainSpec, NodeEntry, Service, Stopped};
use chain_model::state::{Revision, Store, StoreError};
use chain_runtime::contract::Subject;

use crate::resolve::{ResolvedService, service_key};

/// The settings of all nodes in one stored revision of the chain.
#[derive(Debug)]
pub struct NodeSpecs {
    /// The revision.
    pub revision: Revision,
    stopped: Option<Stopped>,
    /// The chain-wide settings of each service, by service key (`ROLE` or `ROLE/INSTANCE`).
    services: BTreeMap<String, Service>,
    entries: Vec<NodeEntry>,
    indexes: BTreeMap<String, usize>,
}

/// One service of one node in one revision.
#[derive(Debug, Clone, Copy)]
pub struct NodeService<'a> {
    shared: &'a Service,
    own: Option<&'a Service>,
}

impl NodeSpecs {
    /// Parses a revision's spec, and indexes its nodes and services. If the spec cannot be parsed, the result has no services.
    pub fn new(revision: Revision) -> Self {
        let spec = ChainSpec::from_json(revision.spec.clone()).unwrap_or_default();
        let entries = spec.node_entries();
        let names = entries.iter().enumerate();
        let indexes = names
            .filter_map(|(index, entry)| Some((entry.name.clone()?, index)))
            .collect();
        let services = spec.services.iter().flat_map(|(role, services)| {
            let instances = services.instances().into_iter();
            instances.map(move |service| {
                (
                    service_key(role, service.name.as_ref().unwrap_or(role)),
                    service,
                )
            })
        });
        Self {
            revision,
            services: services.collect(),
            stopped: spec.stopped,
            entries,
            indexes,
        }
    }

    /// Reads all stored revisions up to revision number `current`. Returns the newest revision first.
    pub async fn read_all<S: Store>(store: &S, current: u32) -> Result<Vec<Self>, StoreError> {
        let mut all = Vec::new();
        for &number in store.list_revisions().await?.range(..=current).rev() {
            all.push(Self::new(store.read_revision(number).await?));
        }
        Ok(all)
    }

    /// Returns the settings of one service of a node, or `None` if the revision lacks the node or the service.
    ///
    /// Looks up the node by name first. If the revision does not list that name, uses the unnamed node entry at position `index`. A
    /// node without an `index`, which an option of the stack adds, has the chain-wide settings.
    pub fn service(
        &self,
        node: &Subject,
        index: Option<usize>,
        service: &ResolvedService,
    ) -> Option<NodeService<'_>> {
        let shared = self.services.get(&service.key())?;
        let Some(index) = index else {
            return (node.kind == "node").then_some(NodeService { shared, own: None });
        };
        let entry = match self.indexes.get(&node.name) {
            Some(index) => self.entries.get(*index),
            None => self.entries.get(index).filter(|entry| entry.name.is_none()),
        }?;
        Some(NodeService {
            shared,
            own: entry.services.get(&service.key()),
        })
    }

    /// Returns whether the revision's `stopped` setting covers this node.
    pub fn stops(&self, node: &Subject) -> bool {
        match &self.stopped {
            Some(Stopped::All(all)) => *all,
            Some(Stopped::Some(names)) => names.contains(&node.id) || names.contains(&node.name),
            None => false,
        }
    }
}

impl<'a> NodeService<'a> {
    /// Returns the node's own value of a setting, and falls back to the chain-wide value. There is no fallback if the node uses a different
    /// plugin than the chain.
    pub fn get<T>(self, setting: impl Fn(&'a Service) -> Option<T>) -> Option<T> {
        let inherits = self
            .own
            .is_none_or(|own| own.plugin.is_none() || own.plugin == self.shared.plugin);
        self.own
            .and_then(&setting)
            .or_else(|| setting(self.shared).filter(|_| inherits))
    }

    /// Returns whether the service has the same settings in both revisions. Compares the chain-wide settings and the node's overrides.
    pub fn is_same(self, other: NodeService<'_>) -> bool {
        self.shared == other.shared && self.own == other.own
    }

    /// Returns whether the node sets its own main image.
    pub fn has_own_image(self) -> bool {
        self.own.is_some_and(|own| own.image.is_some())
    }
}
