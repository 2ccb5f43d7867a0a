//! Reads the status of the chains that a name, a label selector and `-A` select.

use std::collections::BTreeMap;
use std::collections::BTreeSet;

use futures::future::join;
use kube::core::{Selector, SelectorExt as _};

use super::StatusError;
use crate::Progress;
use crate::event::status::StatusEvent;
use crate::stored::home_connection;
use crate::stored::stored_spec::metadata_of;
use chain_cluster::ClusterStore;
use chain_cluster::connect::{ConnectFlags, Connection};
use chain_cluster::status::{ChainStatus, NamespaceObjects, StatusReader};
use chain_cluster::{ClusterError, home_of, list_other_namespaces, records};
use chain_diagnostic::{diagnostic, suggest, text};
use chain_model::finding::{Code, Finding};
use chain_model::state::Store as _;
use chain_model::state::{Head, HomeReference};
use chain_transaction::holder::expire;

/// The chains that a command shows.
#[derive(Debug, Clone, Default)]
pub struct Selection {
    /// The name of one chain.
    pub chain: Option<String>,
    /// Whether to search all namespaces.
    pub all_namespaces: bool,
    /// The labels that a chain must have.
    pub selector: Option<Selector>,
}

/// The chains that were read.
pub struct SeenChains {
    /// The status of each chain, sorted by name.
    pub chains: Vec<ChainStatus>,
    /// The stored state of each chain, together with a connection to the chain's primary namespace.
    pub heads: Vec<(Connection, Head)>,
    /// The names of deleted chains that were left out.
    pub deleted: Vec<String>,
}

impl SeenChains {
    /// The stored state of a chain, with the connection to its primary namespace.
    pub fn head_of(&self, chain: &ChainStatus) -> Option<&(Connection, Head)> {
        let mut heads = self.heads.iter();
        heads.find(|(home, head)| head.chain == chain.name && home.namespace == chain.namespace)
    }

    /// Removes the chains whose labels do not match or are unknown.
    async fn retain_matching(&mut self, selector: &Selector) -> anyhow::Result<()> {
        for (home, head) in std::mem::take(&mut self.heads) {
            if has_labels(selector, &home, &head).await? {
                self.heads.push((home, head));
            }
        }
        let mut chains = std::mem::take(&mut self.chains);
        chains.retain(|chain| self.head_of(chain).is_some());
        self.chains = chains;
        Ok(())
    }
}

/// Reads a chain's full status from its primary namespace. Use this if the current namespace contains only part of the chain. If the
/// primary namespace cannot be read, reports the reason and returns `None`. The caller then shows only the local part.
async fn read_from_home(
    flags: &ConnectFlags,
    connection: &Connection,
    home_reference: &HomeReference,
    progress: &Progress,
) -> anyhow::Result<Option<(Connection, Head, Vec<ChainStatus>)>> {
    let seen = async {
        let (home, mut head) = home_of(connection, home_reference).await?;
        expire(&mut head);
        let shown = read_status(
            flags,
            &home,
            std::slice::from_ref(&head),
            Some(&head.chain),
            None,
        );
        let shown = shown.await?;
        Ok::<_, ClusterError>((home, head, shown))
    };
    match seen.await {
        Ok(seen) => {
            home_connection::note_home(home_reference, progress);
            Ok(Some(seen))
        }
        Err(fault) if fault.is_home_unavailable() || fault.is_forbidden() => {
            progress.emit(StatusEvent::PartialView(&connection.namespace, &fault));
            Ok(None)
        }
        Err(fault) => Err(fault.into()),
    }
}

/// Returns the error for nodes whose chain has no state, unless `reference` leads to a primary namespace that cannot be read.
async fn missing_state(
    connection: &Connection,
    chain: &str,
    reference: Option<&HomeReference>,
) -> Option<Finding> {
    let mut home = &connection.namespace;
    if let Some(reference) = reference {
        home_of(connection, reference)
            .await
            .err()
            .filter(|error| matches!(error, ClusterError::HomeMissing { .. }))?;
        home = &reference.home.namespace;
    }
    let message = format!("the state ConfigMap chain-{chain} is missing from namespace {home}");
    Some(
        Code::ObjectMissing
            .error(message)
            .hint(Head::lost_state_hint(chain, home)),
    )
}

/// Returns the status of each chain that has a state record or workloads in the connection's namespace. If the caller has already read the
/// objects of that namespace, it passes them in the argument `here`.
pub(super) async fn read_status(
    flags: &ConnectFlags,
    connection: &Connection,
    heads: &[Head],
    chain: Option<&str>,
    here: Option<NamespaceObjects>,
) -> Result<Vec<ChainStatus>, ClusterError> {
    let at_home = |head: &Head| (connection.namespace.clone(), head.clone());
    let known: Vec<(String, Head)> = heads.iter().map(at_home).collect();
    let other_namespaces = list_other_namespaces(flags, connection, &known, chain).await;
    let view = StatusReader {
        connection,
        chain,
        heads,
        other_namespaces: &other_namespaces,
        now_ms: chain_process::clock::now_ms_at(&connection.server),
    };
    view.read(here).await
}

impl Selection {
    /// Selects the chain with the given name in the current namespace. If `chain` is `None`, selects all chains in that namespace.
    pub fn named(chain: Option<&str>) -> Self {
        Self {
            chain: chain.map(str::to_owned),
            ..Self::default()
        }
    }

    /// Reads the chains that the name, the label selector and `-A` select.
    pub(crate) async fn read_matching(
        &self,
        flags: &ConnectFlags,
        connection: &Connection,
        progress: &Progress,
    ) -> anyhow::Result<SeenChains> {
        let mut seen = if self.all_namespaces {
            self.read_everywhere(flags, connection, progress).await?
        } else {
            self.read_namespace(flags, connection, progress).await?
        };
        if let Some(selector) = &self.selector {
            seen.retain_matching(selector).await?;
        }
        seen.deleted = self.leave_deleted_out(&mut seen.chains);
        note_not_listed(&seen.chains, progress);
        Ok(seen)
    }

    /// Reads the status of the chains in one namespace. Fetches their stored state and their Kubernetes objects concurrently.
    async fn read_namespace(
        &self,
        flags: &ConnectFlags,
        connection: &Connection,
        progress: &Progress,
    ) -> anyhow::Result<SeenChains> {
        let (name, namespace) = (self.chain.as_deref(), connection.namespace.as_str());
        let here = NamespaceObjects::look(connection, "", namespace, name);
        let (found, here) = join(records(connection, Some(namespace)), here).await;
        let (mut found, here) = (found?, here?);
        found.only(name);
        let (mut chains, mut heads) = (Vec::new(), Vec::new());
        let mut seen = BTreeSet::new();
        for (_, home_reference) in &found.home_references {
            let there = read_from_home(flags, connection, home_reference, progress).await?;
            if let Some((home, head, shown)) = there {
                seen.insert(head.chain.clone());
                heads.push((home, head));
                chains.extend(shown);
            }
        }
        let mut own: Vec<Head> = found.heads.into_iter().map(|(_, head)| head).collect();
        own.iter_mut().for_each(expire);
        if name.is_none_or(|name| !seen.contains(name)) {
            let mut here = read_status(flags, connection, &own, name, Some(here)).await?;
            here.retain(|chain| !seen.contains(&chain.name));
            for chain in here.iter_mut().filter(|chain| chain.phase.is_none()) {
                let mut references = found.home_references.iter().map(|(_, reference)| reference);
                let reference = references.find(|reference| reference.chain == chain.name);
                chain
                    .faults
                    .extend(missing_state(connection, &chain.name, reference).await);
            }
            chains.extend(here);
        }
        heads.extend(own.into_iter().map(|head| (connection.clone(), head)));
        chains.sort_by(|a, b| a.name.cmp(&b.name));
        Ok(SeenChains {
            chains,
            heads,
            deleted: Vec::new(),
        })
    }

    /// Removes from `chains` the deleted chains that have no nodes left, and returns their names. Removes nothing if the user asked for a
    /// chain by name.
    fn leave_deleted_out(&self, chains: &mut Vec<ChainStatus>) -> Vec<String> {
        let is_deleted = |chain: &ChainStatus| {
            let phase = chain.phase.as_deref();
            self.chain.is_none() && phase == Some("tombstone") && chain.nodes.is_empty()
        };
        let deleted = chains.iter().filter(|chain| is_deleted(chain));
        let deleted = deleted.map(|chain| chain.name.clone()).collect();
        chains.retain(|chain| !is_deleted(chain));
        deleted
    }

    /// Builds the error for a selection that matches no chain.
    pub(crate) fn no_chain(&self, connection: &Connection, deleted: &[String]) -> anyhow::Error {
        let namespace = &connection.namespace;
        let names = deleted.join(", ");
        let message = match (&self.chain, deleted) {
            (_, []) if self.selector.is_some() => "no chain matches the label selector".into(),
            (_, []) if self.all_namespaces => "no chain in any namespace".into(),
            _ if self.all_namespaces => {
                diagnostic!("no chain in any namespace (deleted: {names})")
            }
            (Some(chain), _) => {
                diagnostic!("no chain {chain:?} in namespace {namespace:?}").hint(text!(
                    "to list the chains in all namespaces, run: {}",
                    suggest!("get", "-A")
                ))
            }
            (None, []) => diagnostic!("no chain in namespace {namespace:?}").hint(text!(
                "pass -n NAMESPACE, or create a chain with: {}",
                suggest!("create")
            )),
            (None, [one, ..]) => diagnostic!(
                "no chain in namespace {namespace:?} (deleted, with keys and volumes kept: {names})"
            )
            .hint(text!(
                "to recreate it, run: {}",
                suggest!("create", one).in_namespace(namespace)
            )),
        };
        StatusError::NoChain(message).into()
    }
}

/// Returns whether the labels of a chain match. `home` is a connection to the chain's primary namespace.
pub async fn has_labels(
    selector: &Selector,
    home: &Connection,
    head: &Head,
) -> anyhow::Result<bool> {
    if head.revision == 0 {
        return Ok(selector.matches(&BTreeMap::new()));
    }
    let store = ClusterStore::new(home, &head.chain, &head.uid, &home.namespace).abridging(true);
    let revision = store.read_revision(head.revision).await?;
    Ok(selector.matches(&metadata_of(home, head, &revision).await?.labels))
}

/// Reports which kinds of objects are missing from the status because the user may not list them.
fn note_not_listed(chains: &[ChainStatus], progress: &Progress) {
    let kinds: BTreeSet<&str> = chains
        .iter()
        .flat_map(|chain| chain.not_listed.iter().map(String::as_str))
        .collect();
    if !kinds.is_empty() {
        let kinds: Vec<&str> = kinds.into_iter().collect();
        progress.emit(StatusEvent::NotListed(&kinds));
    }
}
