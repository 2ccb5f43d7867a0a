//! Determines which failures a chain survives, such as the loss of a Kubernetes node or a zone. Also moves pods so that the chain survives
//! more failures.

pub mod advice;
mod first;
pub mod layout;

#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use anyhow::Result;
use chain_cluster::labels::{label, meta};
use chain_cluster::scheduling;
use chain_cluster::status::{ChainStatus, FaultTolerance};
use chain_diagnostic::text;
use chain_model::finding::{Finding, Severity};
use chain_model::state::labels::ZONE;
use chain_plugin_sdk::quorum::SPREAD_GROUP;
use chain_render::quorum::Needs;
use chain_verdict::{Change, Outcome};
use futures::future::try_join_all;

pub use self::first::FirstPlacement;
pub use self::layout::Layout;
use self::layout::{Host, Member};
use crate::network_view::{Liveness, NetworkView};
use crate::operate::network_hooks::NetworkHooks;
use crate::status::network::stopped_quorum_faults;
use crate::stored::chain_context::ChainContext;
use crate::stored::live_nodes::LiveNode;

/// Returns the warnings about lost fault tolerance.
pub async fn check(
    chain: &ChainContext,
    status: &ChainStatus,
    nodes: &[LiveNode<'_>],
    probe: bool,
) -> Result<Vec<Finding>> {
    let (name, home) = (&chain.head.chain, &chain.resolved.namespace);
    let mut layout = Layout::of_hosts(chain, false)
        .await?
        .with_members(chain, status);
    let view = layout.view(chain, probe).await?;
    // Check whether stopped nodes have broken the quorum. Skip this check during a probe, because the probe already reports a lost quorum.
    let mut findings = if probe {
        Vec::new()
    } else {
        stopped_quorum_faults(chain, &view).await
    };
    for finding in findings.iter_mut().filter(|_| view.is_shared) {
        finding.severity = Severity::Warning;
        finding.message = text!(
            "{}; other parties may have changed the voters",
            finding.message
        );
    }
    // Count a node as down if its pod is ready but it does not participate in the network. Other findings already report such nodes.
    layout.down.extend(view.broken());
    let needs = view.needs;
    let mut stopped = chain.stopped()?;
    // Do not report the nodes that a command has paused, for example for a repair. A separate finding reports these nodes.
    for id in chain.head.journal().nodes() {
        stopped.remove(id);
    }
    findings.extend(advice::stopped_nodes(&layout, &needs, &stopped, name, home));
    // Warn about too few voters only if no node is stopped or down, because the findings above already describe that risk.
    if findings.is_empty() {
        let mut records = chain.head.subjects.values();
        let has_shrunk = records.any(|record| record.retired && record.pod && !record.is_addon());
        findings.extend(advice::too_few_voters(&needs, has_shrunk, |quorum| {
            advice::add_voters(chain, quorum)
        }));
    }
    if advice::has_critical_domain(&layout, &needs) {
        layout.add_constraints(nodes, &needs).await?;
        findings.extend(advice::placement(&layout, &needs, name, home, false));
    }
    Ok(findings)
}

fn host_name(cluster: &str, name: &str) -> String {
    if cluster.is_empty() {
        name.to_owned()
    } else {
        format!("{cluster}/{name}")
    }
}

impl Layout {
    /// Reads the Kubernetes nodes of all the chain's clusters. If `labels_only` is true, reads less detail: the result shows the zone of
    /// each Kubernetes node, but cannot predict where pods can move.
    pub async fn of_hosts(chain: &ChainContext, labels_only: bool) -> Result<Self> {
        let mut layout = Self::default();
        for (cluster, connection) in chain.clusters.all() {
            let hosts = scheduling::hosts(connection, labels_only).await?;
            layout.is_partial |= hosts.is_none();
            for object in hosts.into_iter().flatten() {
                let (name, zone) = (
                    host_name(cluster, meta(&object, "name")),
                    label(&object, ZONE).to_owned(),
                );
                layout.hosts.insert(
                    name,
                    Host {
                        cluster: cluster.to_owned(),
                        zone,
                        object,
                    },
                );
            }
        }
        Ok(layout)
    }

    /// Adds the nodes of a chain, with the Kubernetes nodes on which they run.
    #[must_use]
    pub fn with_members(mut self, chain: &ChainContext, status: &ChainStatus) -> Self {
        let working = status
            .nodes
            .iter()
            .filter(|node| node.is_ready && node.status == "Running");
        let hosts: BTreeMap<_, _> = working
            .filter_map(|node| Some(((&node.kind, &node.name), node.host.as_ref()?)))
            .collect();
        for node in chain
            .nodes()
            .filter(|node| chain_runtime::addon::addon_of(node).is_none())
        {
            // Ignore hosts that no longer exist. A pod stays ready for a minute after its Kubernetes node is deleted.
            let host = hosts
                .get(&(&node.kind, &node.name))
                .map(|host| host_name(&node.cluster, host))
                .filter(|host| self.is_partial || self.hosts.contains_key(host));
            match host.filter(|_| chain.head.lost_volumes(&node.id).is_empty()) {
                Some(host) => {
                    self.hosts.entry(host.clone()).or_insert_with(|| Host {
                        cluster: node.cluster.clone(),
                        ..Host::default()
                    });
                    self.members.insert(
                        node.id.clone(),
                        Member {
                            host,
                            ..Member::default()
                        },
                    );
                }
                None => drop(self.down.insert(node.id.clone())),
            }
        }
        self
    }

    /// Computes the chain's fault tolerance: whether it survives the loss of voters, a Kubernetes node or a zone. A member that does not
    /// participate in the network counts as down.
    pub(crate) fn tolerance_in(mut self, view: &NetworkView) -> Option<FaultTolerance> {
        let ids = view
            .own
            .keys()
            .chain(view.parties.members.iter().map(|member| &member.id));
        let absent = ids.filter(|id| view.state(id).is_some_and(|state| state != Liveness::Alive));
        self.down.extend(absent.cloned());
        let mut tolerance = self.tolerance(&view.needs)?;
        let shortages = view.judge(&Change::default()).shortages.into_iter();
        let halted = shortages.filter(|shortage| shortage.outcome == Outcome::Halts);
        tolerance.unavailable = halted.map(|shortage| shortage.need.name()).collect();
        Some(tolerance)
    }

    /// Returns the voters. If `probe` is true, queries the nodes for them.
    pub async fn view(&self, chain: &ChainContext, probe: bool) -> Result<NetworkView> {
        let ready: Vec<String> = self.members.keys().filter(|_| probe).cloned().collect();
        Ok(Box::pin(NetworkHooks::new(chain)?.view(&ready)).await?)
    }

    /// Adds the constraints that determine where each pod can move.
    pub async fn add_constraints(&mut self, nodes: &[LiveNode<'_>], needs: &Needs) -> Result<()> {
        let volumes = try_join_all(
            nodes
                .iter()
                .map(|node| scheduling::volume_affinities(node.connection, &node.pod)),
        )
        .await?;
        for (node, volumes) in nodes.iter().zip(volumes) {
            if let Some(member) = self.members.get_mut(&node.subject.id) {
                label(&node.pod, SPREAD_GROUP).clone_into(&mut member.group);
                member.votes = needs
                    .quorums
                    .iter()
                    .any(|quorum| quorum.voters.contains(&node.subject.id));
                (member.pod, member.volumes) = (node.pod.clone(), volumes.unwrap_or_default());
            }
        }
        Ok(())
    }
}
