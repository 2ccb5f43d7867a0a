//! Computes the status of a chain and its nodes by comparing the chain's state and current revision with the live objects.
//!
//! There are two rounds of concurrent requests. The first reads chain states, workloads, pods and Services. The second reads revisions, the
//! metadata of all other objects and, if a workload is not ready, events.
//!
//! The `view` role is sufficient, and no cluster-wide permission is needed. For this reason, a `NodePort` address has the placeholder
//! `<node>` instead of a Kubernetes node's address. If the user may not list a kind of object, the status reports that, and still shows all
//! other information.

mod endpoint;
mod namespace_objects;
mod node;
mod record;
mod schedule;
mod tolerance;

use std::collections::{BTreeMap, BTreeSet};

use chain_diagnostic::with_causes;
use futures::future::{join, join_all, try_join, try_join_all};
use serde::Serialize;
use serde_json::Value;

use self::record::RecordedChain;
use crate::connect::Connection;
use crate::error::ClusterError;
use crate::labels::meta;
use crate::state::heads::{OtherNamespace, OtherNamespaces};
use crate::store::ClusterStore;
use chain_model::finding::Finding;
use chain_model::state::{Head, ObjectId, Store as _};

pub use endpoint::EndpointStatus;
pub use namespace_objects::NamespaceObjects;
pub use node::{ContainerStatus, NodeStatus};
pub use schedule::{ScheduleState, ScheduleStatus};
pub use tolerance::{DomainTolerance, FaultTolerance};

/// The status of a chain.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ChainStatus {
    /// The chain's name.
    pub name: String,
    /// The namespace from which the status was read.
    pub namespace: String,
    /// The stack's name, from the chain's state.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stack: Option<String>,
    /// The stack's release, from the chain's state.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub release: Option<String>,
    /// The phase from the chain's state: `forming`, `formed`, `stopped` or `tombstone`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phase: Option<String>,
    /// The command that is currently changing the chain, such as `apply by alice@laptop`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub activity: Option<String>,
    /// The errors of unreachable clusters. The status omits their nodes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unreached: Vec<String>,
    /// Problems with the chain, apart from the state of individual nodes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<Finding>,
    /// Objects of the current revision that do not exist.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<ObjectId>,
    /// The kinds that the user may not list, such as `secrets`.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub not_listed: BTreeSet<String>,
    /// The names of the plugins that produced the current revision.
    #[serde(skip)]
    pub plugins: BTreeSet<String>,
    /// How many more failures the chain can tolerate now. Only the chain's plugins can compute this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fault_tolerance: Option<FaultTolerance>,
    /// The number of ready nodes.
    pub ready: usize,
    /// The nodes in natural order (`node2` before `node10`), followed by the pods of add-ons.
    pub nodes: Vec<NodeStatus>,
    /// The schedules, by name. They do not affect [`is_ready`](Self::is_ready).
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub schedules: Vec<ScheduleStatus>,
}

/// The former name of [`Finding`].
pub type Fault = Finding;

/// Returns the command that repairs a node. `home` is the chain's primary namespace.
pub fn repair_command(node: &str, chain: &str, home: &str) -> String {
    let repair = chain_diagnostic::suggest!("repair", node, "--chain", chain);
    repair.in_namespace(home).to_string()
}

impl ChainStatus {
    /// Creates a status without nodes.
    fn empty(name: &str, namespace: &str) -> Self {
        Self {
            name: name.to_owned(),
            namespace: namespace.to_owned(),
            ..Self::default()
        }
    }

    /// Returns whether all nodes are ready or stopped, and the chain has no other problems.
    pub fn is_ready(&self) -> bool {
        let fine = |node: &NodeStatus| !node.is_unavailable();
        self.unreached.is_empty() && self.faults.is_empty() && self.nodes.iter().all(fine)
    }

    /// Adds the chain's nodes from one namespace.
    fn add(&mut self, place: &NamespaceObjects) {
        self.nodes.extend(node::nodes(place, &self.name));
    }

    /// Reports failed Kubernetes nodes. For each affected blockchain node, the hint about this failure replaces any other hint.
    fn add_outages(&mut self, places: &[&NamespaceObjects]) {
        let mut affected = Vec::new();
        for outage in places.iter().flat_map(|place| &place.outages) {
            let is_own = |node: &NodeStatus| {
                node.pod.as_deref() == Some(meta(&outage.pod, "name"))
                    && node.name
                        == crate::labels::label(&outage.pod, chain_model::state::labels::NODE)
            };
            if let Some(node) = self.nodes.iter_mut().find(|node| is_own(node)) {
                if outage.host.is_some() {
                    node.mark_unreachable();
                }
                affected.push((node.name.clone(), outage));
            }
        }
        let (names, outages): (Vec<_>, Vec<_>) = affected.into_iter().unzip();
        if outages.is_empty() {
            return;
        }
        let mut advice = crate::outage::Advice::default();
        for place in places {
            advice.merge(&place.advice);
            advice.has_other_copy |= place.all("", "Pod").any(|pod| {
                let mut nodes = self
                    .nodes
                    .iter()
                    .filter(|node| node.is_ready && !node.is_addon);
                crate::scheduling::claims(pod).next().is_some()
                    && nodes.any(|node| node.pod.as_deref() == Some(meta(pod, "name")))
            });
        }
        let findings = advice.findings(&outages, &self.name, &self.namespace);
        for node in self
            .nodes
            .iter_mut()
            .filter(|node| names.contains(&node.name))
        {
            node.hints = findings
                .first()
                .map(|finding| finding.hints.clone())
                .unwrap_or_default();
            node.remedy = chain_model::finding::Remedy::Manual;
        }
        self.faults.splice(..0, findings);
    }

    /// Sorts the nodes and counts the ready nodes.
    fn finish(&mut self) {
        self.nodes
            .sort_by_cached_key(|node| (node.is_addon, natural(&node.name)));
        self.ready = self.nodes.iter().filter(|node| node.is_ready).count();
    }
}

/// The input for reading the status of chains.
#[derive(Debug, Clone, Copy)]
pub struct StatusReader<'a> {
    /// The connection to the chains' primary namespace.
    pub connection: &'a Connection,
    /// The chain's name, or `None` for all chains.
    pub chain: Option<&'a str>,
    /// The chain states in the primary namespace.
    pub heads: &'a [Head],
    /// The other namespaces in which these chains have nodes or organizations.
    pub other_namespaces: &'a OtherNamespaces,
    /// The current time, in milliseconds since the Unix epoch.
    pub now_ms: u64,
}

/// Reads the status of `chain`, or of every chain with workloads in the connection's namespace. Includes their workloads in other
/// namespaces. The result is empty if there is no chain.
///
/// The chain's state is not read, so missing objects go undetected. Fails if the user may not list `StatefulSet`s or pods. Other
/// forbidden kinds are skipped.
pub async fn read(
    connection: &Connection,
    chain: Option<&str>,
    other_namespaces: &OtherNamespaces,
) -> Result<Vec<ChainStatus>, ClusterError> {
    let view = StatusReader {
        connection,
        chain,
        heads: &[],
        other_namespaces,
        now_ms: 0,
    };
    view.read(None).await
}

impl StatusReader<'_> {
    /// Reads the status of each chain that has a state `ConfigMap` or workloads in the namespace. If the namespace's objects are already
    /// listed, pass them as the argument `here`. Fails in the same cases as [`read`].
    pub async fn read(
        &self,
        here: Option<NamespaceObjects>,
    ) -> Result<Vec<ChainStatus>, ClusterError> {
        let home = self.connection.namespace.as_str();
        let mut kinds: BTreeSet<String> = BTreeSet::new();
        for head in self.heads {
            kinds.extend(head.group_kinds.iter().cloned());
            // List Jobs too, because only a Job shows that a manual run of a schedule has failed.
            if head.group_kinds.contains("CronJob.batch") {
                kinds.insert("Job.batch".to_owned());
            }
            if head
                .subjects
                .values()
                .any(|record| !record.vaults.is_empty())
            {
                kinds.insert("Secret".to_owned());
            }
        }
        let here = self.complete(here, self.connection, ("", home), &kinds);
        let others = self
            .other_namespaces
            .iter()
            .map(|other| self.read_other(other, &kinds));
        let revisions = self.heads.iter().map(|head| async {
            if head.revision == 0 {
                return (None, None);
            }
            let store =
                ClusterStore::new(self.connection, &head.chain, &head.uid, home).abridging(true);
            let applied = if (1..head.revision).contains(&head.applied) {
                store.read_revision(head.applied).await.ok()
            } else {
                None
            };
            (Some(store.read_revision(head.revision).await), applied)
        });
        let asked = try_join(here, try_join_all(others));
        let (asked, revisions) = join(asked, join_all(revisions)).await;
        let (here, others) = asked?;
        let mut chains: BTreeMap<&str, ChainStatus> = here
            .chains()
            .into_iter()
            .chain(self.heads.iter().map(|head| head.chain.as_str()))
            .chain(
                self.other_namespaces
                    .iter()
                    .flat_map(|other| other.chains.iter().map(String::as_str)),
            )
            .map(|name| (name, ChainStatus::empty(name, home)))
            .collect();
        let mut recorded: BTreeMap<&str, RecordedChain<'_>> = BTreeMap::new();
        for (head, (revision, applied)) in self.heads.iter().zip(revisions) {
            let record = RecordedChain {
                head,
                home,
                revision,
                applied_objects: applied.map(|revision| revision.inventory),
                now_ms: self.now_ms,
            };
            recorded.insert(&head.chain, record);
        }
        for (name, chain) in &mut chains {
            let mut places = vec![&here];
            for (other, found) in self.other_namespaces.iter().zip(&others) {
                match found {
                    _ if !other.chains.contains(*name) => {}
                    Ok(place) => places.push(place),
                    Err(why) => chain.unreached.push(why.clone()),
                }
            }
            for place in &places {
                chain.add(place);
                chain.not_listed.extend(place.forbidden_kinds());
            }
            if let Some(recorded) = recorded.get(name) {
                chain.schedules = schedule::schedules(&here, name, self.now_ms);
                recorded.compare(chain, &places);
            }
            for node in &mut chain.nodes {
                node.follow_predecessor(self.connection).await;
            }
            chain.add_outages(&places);
            chain.finish();
        }
        let is_seen = |status: &ChainStatus| {
            let is_known = recorded.contains_key(status.name.as_str());
            is_known || !status.nodes.is_empty() || !status.unreached.is_empty()
        };
        Ok(chains.into_values().filter(is_seen).collect())
    }

    /// Calls [`NamespaceObjects::complete`] with this reader's chains.
    async fn complete(
        &self,
        known: Option<NamespaceObjects>,
        connection: &Connection,
        location: (&str, &str),
        kinds: &BTreeSet<String>,
    ) -> Result<NamespaceObjects, ClusterError> {
        let recorded = self.heads.iter().map(|head| head.chain.as_str()).collect();
        NamespaceObjects::complete(known, connection, location, self.chain, kinds, &recorded).await
    }

    /// Reads the objects in a non-primary namespace. An error from another cluster becomes the inner `Err`, so the rest of the status
    /// is still shown.
    async fn read_other(
        &self,
        other: &OtherNamespace,
        kinds: &BTreeSet<String>,
    ) -> Result<Result<NamespaceObjects, String>, ClusterError> {
        let connection = match &other.reach {
            Ok(connection) => connection,
            Err(error) => return Ok(Err(with_causes(error).to_string())),
        };
        let location = (other.cluster.as_str(), other.namespace.as_str());
        match self.complete(None, connection, location, kinds).await {
            Err(error) if !other.cluster.is_empty() => Ok(Err(with_causes(
                &error.of_cluster(&other.cluster),
            )
            .to_string())),
            found => Ok(Ok(found?)),
        }
    }
}

/// Returns the string at a JSON pointer, or "" if it is missing.
fn text<'a>(object: &'a Value, pointer: &str) -> &'a str {
    object
        .pointer(pointer)
        .and_then(Value::as_str)
        .unwrap_or_default()
}

/// Iterates over the array at a JSON pointer.
fn entries<'a>(object: &'a Value, pointer: &str) -> impl Iterator<Item = &'a Value> + use<'a> {
    object
        .pointer(pointer)
        .and_then(Value::as_array)
        .into_iter()
        .flatten()
}

/// Returns when a Job reached the condition `Failed` or `Complete`.
fn job_ended(job: &Value, outcome: &str) -> Option<jiff::Timestamp> {
    let field = |name| crate::scheduling::condition(job, outcome, name);
    let time = field("lastTransitionTime").parse().ok();
    time.filter(|_| field("status") == "True")
}

/// Returns a sort key that orders the numbers within names by value.
fn natural(name: &str) -> Vec<(String, u64)> {
    let mut parts = Vec::new();
    let mut rest = name;
    while !rest.is_empty() {
        let digits = rest
            .find(|c: char| c.is_ascii_digit())
            .unwrap_or(rest.len());
        let (word, tail) = rest.split_at(digits);
        let end = tail
            .find(|c: char| !c.is_ascii_digit())
            .unwrap_or(tail.len());
        let (number, tail) = tail.split_at(end);
        parts.push((word.to_owned(), number.parse().unwrap_or(0)));
        rest = tail;
    }
    parts
}

/// Additional columns for the node table. Each column has a header and a value per node name.
pub type ExtraColumns = Vec<(String, BTreeMap<String, String>)>;

/// Additional columns by chain name, because two chains may have nodes of the same name.
pub type ChainColumns = BTreeMap<String, ExtraColumns>;

#[cfg(test)]
mod tests;
