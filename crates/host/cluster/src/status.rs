//! The status of a chain and its nodes: compares the head and the current revision with the objects in the cluster.
//!
//! There are two rounds of concurrent requests: heads, workloads, pods and Services; then the revisions, the metadata
//! of all other objects, and events where something is not ready. The rights of the role `view` are enough, without any
//! cluster-wide ones: `<node>` stands for the address of a `NodePort`, which would need the right to read nodes. Kinds
//! that may not be listed are named, and all else is shown.

mod endpoint;
mod namespace_objects;
mod node;
mod record;
mod schedule;
mod tolerance;

use std::collections::{BTreeMap, BTreeSet};

use futures::future::{join, join_all, try_join, try_join_all};
use serde::Serialize;
use serde_json::Value;

use self::record::RecordedChain;
use super::connect::Connection;
use super::error::{ClusterError, one_line};
use super::heads::{OtherNamespace, OtherNamespaces};
use super::store::ClusterStore;
use crate::labels::meta;
use chain_model::finding::Finding;
use chain_model::state::{Head, ObjectId, Store as _};

pub use endpoint::EndpointStatus;
pub use namespace_objects::NamespaceObjects;
pub use node::{ContainerStatus, NodeStatus};
pub use schedule::{ScheduleState, ScheduleStatus};
pub use tolerance::{DomainTolerance, FaultTolerance};

/// A chain in one namespace.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ChainStatus {
    /// Name of the chain.
    pub name: String,
    /// Namespace of the objects.
    pub namespace: String,
    /// The stack's name, as the head says.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub stack: Option<String>,
    /// The stack's release, as the head says.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub release: Option<String>,
    /// `forming`, `formed`, `stopped` or `tombstone`, as the head says.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub phase: Option<String>,
    /// Who is changing it right now: `apply by alice@laptop`.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub activity: Option<String>,
    /// The errors of clusters that cannot be reached, whose nodes are missing here.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unreached: Vec<String>,
    /// What is wrong with it, except for its nodes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub faults: Vec<Finding>,
    /// Objects of the current revision that do not exist.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub missing: Vec<ObjectId>,
    /// Kinds that the user may not list: `secrets`.
    #[serde(skip_serializing_if = "BTreeSet::is_empty")]
    pub not_listed: BTreeSet<String>,
    /// Names of the plugins that the current revision was made with.
    #[serde(skip)]
    pub plugins: BTreeSet<String>,
    /// The failures that the chain survives now. Only the chain's plugins can provide this.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub fault_tolerance: Option<FaultTolerance>,
    /// Nodes that are ready.
    pub ready: usize,
    /// Nodes, sorted as people count: node2 before node10. The pods of add-ons come last.
    pub nodes: Vec<NodeStatus>,
    /// The schedules, by name. They do not affect [`is_ready`](Self::is_ready).
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub schedules: Vec<ScheduleStatus>,
}

/// The former name of [`Finding`].
pub type Fault = Finding;

/// The command that repairs a node of a chain whose primary namespace is `home`.
pub fn repair_command(node: &str, chain: &str, home: &str) -> String {
    let repair = chain_process::suggestion::suggest!("repair", node, "--chain", chain);
    repair.in_namespace(home).to_string()
}

impl ChainStatus {
    /// A chain without any nodes yet.
    fn empty(name: &str, namespace: &str) -> Self {
        Self {
            name: name.to_owned(),
            namespace: namespace.to_owned(),
            ..Self::default()
        }
    }

    /// Whether all nodes are ready or stopped, and nothing else is wrong.
    pub fn is_ready(&self) -> bool {
        let fine = |node: &NodeStatus| !node.is_unavailable();
        self.unreached.is_empty() && self.faults.is_empty() && self.nodes.iter().all(fine)
    }

    /// Adds the nodes in one namespace.
    fn add(&mut self, place: &NamespaceObjects) {
        self.nodes.extend(node::nodes(place, &self.name));
    }

    /// Reports failed Kubernetes nodes. Their remedy replaces any other advice for the nodes.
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
            node.hint = findings.first().and_then(|finding| finding.hint.clone());
            node.remedy = chain_model::finding::Remedy::Manual;
        }
        self.faults.splice(..0, findings);
    }

    /// Sorts the nodes and counts those that are ready.
    fn finish(&mut self) {
        self.nodes
            .sort_by_cached_key(|node| (node.is_addon, natural(&node.name)));
        self.ready = self.nodes.iter().filter(|node| node.is_ready).count();
    }
}

/// What to read the status of.
#[derive(Debug, Clone, Copy)]
pub struct StatusReader<'a> {
    /// The connection to the home of the chains.
    pub connection: &'a Connection,
    /// One chain by its name; none for all.
    pub chain: Option<&'a str>,
    /// The heads in that namespace.
    pub heads: &'a [Head],
    /// The other namespaces in which these chains have subjects.
    pub other_namespaces: &'a OtherNamespaces,
    /// Now, in milliseconds since 1970.
    pub now_ms: u64,
}

/// Reads the status of a chain, or without a name of every chain with workloads in the connection's namespace,
/// including its workloads in other namespaces. No head is read, so missing objects do not show. Empty when there is no
/// chain.
///
/// # Errors
/// The cluster could not be asked. Kinds that may not be listed are skipped, except `StatefulSets` and pods.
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
    /// The status of each chain that has a head or workloads here. `here` has the objects of the home if they were
    /// listed already.
    ///
    /// # Errors
    /// As [`read`].
    pub async fn read(
        &self,
        here: Option<NamespaceObjects>,
    ) -> Result<Vec<ChainStatus>, ClusterError> {
        let home = self.connection.namespace.as_str();
        let mut kinds: BTreeSet<String> = BTreeSet::new();
        for head in self.heads {
            kinds.extend(head.group_kinds.iter().cloned());
            // Only its Jobs show that a manual run of a schedule has failed.
            if head.group_kinds.contains("CronJob.batch") {
                kinds.insert("Job.batch".to_owned());
            }
            if head.subjects.values().any(|it| !it.vaults.is_empty()) {
                kinds.insert("Secret".to_owned());
            }
        }
        let here = self.complete(here, self.connection, ("", home), &kinds);
        let others = self
            .other_namespaces
            .iter()
            .map(|it| self.read_other(it, &kinds));
        let revisions = self.heads.iter().map(|head| async {
            if head.revision == 0 {
                return (None, None);
            }
            let store = ClusterStore::new(self.connection, &head.chain, &head.uid, home);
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
                    .flat_map(|it| it.chains.iter().map(String::as_str)),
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
            chain.add_outages(&places);
            chain.finish();
        }
        let is_seen = |it: &ChainStatus| {
            let is_known = recorded.contains_key(it.name.as_str());
            is_known || !it.nodes.is_empty() || !it.unreached.is_empty()
        };
        Ok(chains.into_values().filter(is_seen).collect())
    }

    /// See [`NamespaceObjects::complete`].
    async fn complete(
        &self,
        known: Option<NamespaceObjects>,
        connection: &Connection,
        location: (&str, &str),
        kinds: &BTreeSet<String>,
    ) -> Result<NamespaceObjects, ClusterError> {
        let recorded = self.heads.iter().map(|it| it.chain.as_str()).collect();
        NamespaceObjects::complete(known, connection, location, self.chain, kinds, &recorded).await
    }

    /// The objects in one other namespace. If its cluster does not answer, that is no error for the whole status.
    async fn read_other(
        &self,
        other: &OtherNamespace,
        kinds: &BTreeSet<String>,
    ) -> Result<Result<NamespaceObjects, String>, ClusterError> {
        let connection = match &other.reach {
            Ok(connection) => connection,
            Err(error) => return Ok(Err(one_line(error))),
        };
        let location = (other.cluster.as_str(), other.namespace.as_str());
        match self.complete(None, connection, location, kinds).await {
            Err(error) if !other.cluster.is_empty() => {
                Ok(Err(one_line(&error.of_cluster(&other.cluster))))
            }
            found => Ok(Ok(found?)),
        }
    }
}

/// The string at a JSON pointer, "" if there is none.
fn text<'a>(object: &'a Value, pointer: &str) -> &'a str {
    object
        .pointer(pointer)
        .and_then(Value::as_str)
        .unwrap_or_default()
}

/// The entries of a list at a JSON pointer.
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

/// A key that sorts numbers within names by their value.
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

/// More columns for the table of nodes: a header, and a value by node name.
pub type ExtraColumns = Vec<(String, BTreeMap<String, String>)>;

/// The same by chain, since two chains may have nodes of the same name.
pub type ChainColumns = BTreeMap<String, ExtraColumns>;

#[cfg(test)]
mod tests;
