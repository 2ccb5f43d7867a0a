//! `restart --rebalance`, which spreads the nodes of a chain again.

use anyhow::Result;
use chain_engine::Engine;
use chain_engine::Progress;
use chain_engine::change;
use chain_engine::change::{ChangeError, Options, Request};
use chain_engine::event::operation::OperationEvent;
use chain_engine::placement::advice;
use chain_engine::placement::layout::{Freedom, Layout};
use chain_engine::status::Selection;
use chain_engine::stored::chain_context::ChainContext;
use chain_engine::stored::live_nodes;
use chain_engine::transaction::exclusive;
use chain_model::finding::Finding;
use std::collections::BTreeSet;

/// Spreads the pods of each group across zones and Kubernetes nodes. A pod is restarted if it shares its location with another pod of
/// its group and a better location exists. Pods restart one at a time, and the scheduler chooses the new location. Returns the IDs of
/// the restarted nodes, and the remaining warnings.
pub async fn run(
    engine: &Engine,
    chain: &ChainContext,
    options: &Options,
    progress: &Progress,
) -> Result<(BTreeSet<String>, Vec<Finding>)> {
    exclusive(async {
        let chain = &engine.own(chain, "restart", progress).await?;
        let (name, quiet) = (&chain.head.chain, &Progress::default());
        let request = async || Result::<_>::Ok(Request::new(chain.file().await?, options.clone()));
        let plan = Box::pin(engine.plan_nodes(chain, options.clone(), quiet)).await?;
        // First finish any pending health checks. An interrupted command may have restarted a node that has not caught up yet.
        change::finish_health_checks(&plan, true, progress).await?;
        let mut restarted = BTreeSet::new();
        loop {
            let status = engine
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
            Box::pin(engine.restart(request().await?, &moving, progress)).await?;
            // If the node is a Deployment, run its health checks here. The restart above does not wait for a Deployment unless that
            // Deployment is part of a rollout group.
            if chain_engine::workloads::workload_id(node).is_some_and(|id| id.kind == "Deployment")
            {
                change::pass_health_checks(&plan, &moving, progress).await?;
            }
            restarted.extend(moving);
        }
    })
    .await
}
