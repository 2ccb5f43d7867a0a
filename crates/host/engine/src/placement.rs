//! Finds the failures that a chain survives, and moves pods to improve that.

mod advice;
mod first;
mod layout;
#[cfg(test)]
mod tests;

use std::collections::{BTreeMap, BTreeSet};

use chain_cluster::labels::{label, meta};
use chain_cluster::status::{ChainStatus, FaultTolerance};
use chain_cluster::{Connection, scheduling};
use chain_model::finding::{Finding, Severity};
use chain_model::state::Head;
use chain_model::state::labels::ZONE;
use chain_plugin_sdk::quorum::SPREAD_GROUP;
use chain_render::quorum::Needs;
use futures::future::try_join_all;
use futures::{StreamExt as _, stream};

pub(crate) use self::first::FirstPlacement;
use self::layout::{Freedom, Host, Layout, Member};
use crate::change::{ChangeError, Options, Request};
use crate::network_view::{Liveness, NetworkView, PartiesByChain};
use crate::operate::OperationEvent;
use crate::operate::network_hooks::NetworkHooks;
use crate::status::network::stopped_quorum_faults;
use crate::status::survey::{add_party_faults, live_view, party_findings};
use crate::status::{SeenChains, Selection};
use crate::stored::chain_context::ChainContext;
use crate::stored::live_nodes::{self, LiveNode};
use crate::transaction::exclusive;
use crate::{Engine, Progress, Result};

impl Engine {
    /// Like [`Engine::status`], with the fault tolerance that follows from the stored voters. Nodes are asked only about other
    /// parties. A user who lacks the plugins of a chain still gets the rest of its status.
    pub async fn status_with_tolerance(
        &self,
        connection: &Connection,
        selection: &Selection,
        progress: &Progress,
    ) -> Result<SeenChains> {
        Ok(self
            .status_with_parties(connection, selection, progress)
            .await?
            .0)
    }

    /// Like [`Engine::status_with_tolerance`], with the other parties and the program of each chain.
    pub async fn status_with_parties(
        &self,
        connection: &Connection,
        selection: &Selection,
        progress: &Progress,
    ) -> Result<(SeenChains, PartiesByChain, crate::status::Programs)> {
        // The plugins of a single chain run while the API server lists its objects.
        let early = async {
            let mut heads = chain_cluster::heads(connection, Some(&connection.namespace))
                .await
                .ok()?;
            heads.retain(|(_, head)| {
                selection
                    .chain
                    .as_ref()
                    .is_none_or(|name| *name == head.chain)
            });
            let [(_, head)] = <[_; 1]>::try_from(heads).ok()?;
            Box::pin(self.stored_view(connection, head)).await
        };
        let (mut early, seen) = tokio::join!(early, self.status(connection, selection, progress));
        let mut seen = seen?;
        let mut chains = std::mem::take(&mut seen.chains);
        let reached = chains
            .iter_mut()
            .filter(|status| status.unreached.is_empty());
        let completions = reached.filter_map(|status| {
            let (home, head) = seen.head_of(status)?;
            let early = early.take_if(|(chain, ..)| chain.head == *head);
            Some(async move {
                let found = match early {
                    None if status.ready > 0 || !head.journal().rotations.is_empty() => {
                        Box::pin(self.stored_view(home, head.clone())).await
                    }
                    found => found,
                };
                let (chain, hosts, mut view) = found?;
                // No Kubernetes object shows whether other parties vote, run or have acted.
                if view.involves_parties()
                    && let Ok(live) = Box::pin(live_view(&chain, status, &view, true)).await
                {
                    view = live;
                }
                if status.ready > 0 {
                    let mut faults = stopped_quorum_faults(&chain, &view).await;
                    add_party_faults(&mut faults, &party_findings(&view, status));
                    status.faults.extend(faults);
                    status.fault_tolerance = hosts.with_members(&chain, status).tolerance_in(&view);
                }
                let key = (status.namespace.clone(), status.name.clone());
                Some((
                    (key.clone(), view.parties),
                    (key, crate::status::program(&chain.resolved)),
                ))
            })
        });
        let details: Vec<_> = stream::iter(completions)
            .buffer_unordered(8)
            .collect()
            .await;
        let (parties, programs) = details.into_iter().flatten().unzip();
        Ok((SeenChains { chains, ..seen }, parties, programs))
    }

    async fn stored_view(
        &self,
        home: &Connection,
        head: Head,
    ) -> Option<(ChainContext, Layout, NetworkView)> {
        let reading = async {
            let chain = ChainContext::quietly(self, home, head).await?;
            let hooks = NetworkHooks::new(&chain)?;
            let (hosts, view) = tokio::join!(Layout::of_hosts(&chain, true), hooks.view(&[]));
            Result::<_>::Ok((chain, hosts?, view?))
        };
        reading.await.inspect_err(|error| tracing::info!(target: chain_process::log_target::STEP, "cannot determine the fault tolerance: {error}")).ok()
    }

    /// Restarts each pod that shares a zone or a Kubernetes node with its group although a better place exists, one at a time.
    /// The scheduler chooses the new place. Returns the IDs of the restarted nodes, and the remaining warnings.
    pub async fn rebalance(
        &self,
        chain: &ChainContext,
        options: &Options,
        progress: &Progress,
    ) -> Result<(BTreeSet<String>, Vec<Finding>)> {
        exclusive(async {
            let chain = &self.own(chain, "restart", progress).await?;
            let (name, quiet) = (&chain.head.chain, &Progress::default());
            let request =
                async || Result::<_>::Ok(Request::new(chain.file().await?, options.clone()));
            let plan = Box::pin(self.plan_nodes(chain, options.clone(), quiet)).await?;
            // An interrupted command may have restarted a node that has not caught up.
            plan.finish_health_checks(true, progress).await?;
            let mut restarted = BTreeSet::new();
            loop {
                let status = self
                    .status(chain.clusters.of("")?, &Selection::named(Some(name)), quiet)
                    .await?
                    .chains
                    .pop()
                    .unwrap_or_default();
                let mut layout = Layout::of_hosts(chain, false)
                    .await?
                    .with_members(chain, &status);
                let needs = layout.view(chain, true).await?.needs;
                layout
                    .add_constraints(&live_nodes::read(chain, &|_| true).await?, &needs)
                    .await?;
                if layout.is_outdated() {
                    return Err(ChangeError::UpgradePending(name.clone()).into());
                }
                let next = layout.next_move(Freedom::Restart, &restarted);
                let Some(node) = next.and_then(|(id, _)| chain.nodes().find(|node| node.id == id))
                else {
                    return Ok((
                        restarted,
                        advice::placement(&layout, &needs, name, &chain.resolved.namespace, true),
                    ));
                };
                progress.emit(OperationEvent::Step {
                    subject: node,
                    text: "moving the pod away from the others of its group",
                });
                let moving = BTreeSet::from([node.id.clone()]);
                Box::pin(self.restart(request().await?, &moving, progress)).await?;
                // A restart does not wait for a Deployment outside a rollout group.
                if crate::backup::volumes::workload_id(node)
                    .is_some_and(|id| id.kind == "Deployment")
                {
                    plan.pass_health_checks(&moving, progress).await?;
                }
                restarted.extend(moving);
            }
        })
        .await
    }
}

/// Returns the failures that a chain survives according to a view.
pub(crate) async fn tolerance(
    chain: &ChainContext,
    status: &ChainStatus,
    view: &NetworkView,
) -> Result<Option<FaultTolerance>> {
    Ok(Layout::of_hosts(chain, true)
        .await?
        .with_members(chain, status)
        .tolerance_in(view))
}

/// Returns the warnings about lost fault tolerance.
pub(crate) async fn check(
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
    // A probe reports a lost quorum itself.
    let mut findings = if probe {
        Vec::new()
    } else {
        stopped_quorum_faults(chain, &view).await
    };
    for finding in findings.iter_mut().filter(|_| view.is_shared) {
        finding.severity = Severity::Warning;
        finding
            .message
            .push_str("; other parties may have changed the voters");
    }
    let needs = view.needs;
    let mut stopped = chain.stopped()?;
    // A paused node has its own finding.
    for id in chain.head.journal().nodes() {
        stopped.remove(id);
    }
    findings.extend(advice::stopped_nodes(&layout, &needs, &stopped, name, home));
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
    /// Reads the Kubernetes nodes. With `labels_only`, the result cannot predict moves.
    async fn of_hosts(chain: &ChainContext, labels_only: bool) -> Result<Self> {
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

    fn with_members(mut self, chain: &ChainContext, status: &ChainStatus) -> Self {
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
            // A pod stays ready for a minute after its Node is deleted.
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

    fn tolerance_in(mut self, view: &NetworkView) -> Option<FaultTolerance> {
        let down = view
            .parties
            .members
            .iter()
            .filter(|member| member.state == Liveness::Down);
        self.down.extend(down.map(|member| member.id.clone()));
        self.tolerance(&view.needs)
    }

    async fn view(&self, chain: &ChainContext, probe: bool) -> Result<NetworkView> {
        let ready: Vec<String> = self.members.keys().filter(|_| probe).cloned().collect();
        Ok(Box::pin(NetworkHooks::new(chain)?.view(&ready)).await?)
    }

    /// Adds what decides where each pod can move.
    async fn add_constraints(&mut self, nodes: &[LiveNode<'_>], needs: &Needs) -> Result<()> {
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
