//! Advice that depends on which nodes are stopped, or were stopped during a change.

use anyhow::Result;
use serde::Deserialize as _;
use serde_json::Value;

use chain_diagnostic::{suggest, text};
use chain_engine::operate::network_hooks::NetworkHooks;
use chain_engine::status::ChainStatus;
use chain_engine::status::id_of;
use chain_engine::stored::ChainContext;
use chain_model::finding::{Code, Finding, Remedy, Severity};
use chain_model::spec::Stopped;
use chain_model::state::{Phase, Store as _};
use chain_render::stopped::stopped;

/// Adds advice about stopped nodes to the suggested fixes of `findings`.
pub(super) async fn advise(
    chain: &ChainContext,
    status: &ChainStatus,
    findings: &mut Vec<Finding>,
) -> Result<()> {
    let (name, home) = (&chain.head.chain, &chain.resolved.namespace);
    let resume = || {
        text!(
            "to continue the takeover, run: {}",
            suggest!("take-over", name)
        )
    };
    let unmoved: Vec<&str> = status
        .nodes
        .iter()
        .filter(|node| node.is_unmoved())
        .map(|node| node.name.as_str())
        .collect();
    if !unmoved.is_empty() {
        let message = format!(
            "these nodes still run in their original workloads: {}",
            unmoved.join(", ")
        );

        findings.push(Code::TakeoverUnfinished.warning(message).hint(resume()));
    }
    let starts = |finding: &Finding| finding.hints.iter().any(|hint| hint.suggests("start"));
    if findings.iter().any(starts) && Box::pin(chain.is_taking_over()).await? {
        for finding in findings.iter_mut().filter(|finding| starts(finding)) {
            finding.message = text!(
                "{}; this does not count the nodes that still run in their original workloads",
                finding.message
            );
            finding.hints = vec![resume()];
            finding.remedy = Remedy::Manual;
        }
    }
    let is_unexplained = |finding: &&mut Finding| match finding.code {
        Code::NodeNotReady => finding.remedy == Remedy::Manual,
        Code::NodeCrashing => matches!(finding.remedy, Remedy::Manual | Remedy::Repair { .. }),
        _ => false,
    };
    if let Some(finding) = findings.iter_mut().find(is_unexplained)
        && let revision @ Some(_) = before_unchecked_image(chain, status).await?
    {
        let lead = "an image changed while the node was stopped; if that is the cause, run";
        *finding =
            finding
                .clone()
                .hint(lead)
                .resolved_by(Remedy::Rollback { revision }, name, home);
    }
    let restarts = |finding: &&mut Finding| {
        finding.severity == Severity::Error
            && matches!(
                finding.remedy,
                Remedy::Apply { .. }
                    | Remedy::Rollback { .. }
                    | Remedy::Repair { .. }
                    | Remedy::Rotate { .. }
            )
    };
    if let Some(finding) = findings.iter_mut().find(restarts) {
        // Check whether the plugin hook `after-ready` is pending. If so, all stopped nodes must start, not only the voters. The hook
        // may wait for any node, such as a Fabric peer that must join a channel.
        let needs_all = chain
            .head
            .subjects
            .values()
            .any(|record| record.due.contains("after-ready"));
        let nodes = blocking_nodes(chain, needs_all).await?;
        // Decide whether the user should run `start` before the suggested fix. `start` fails if a node's workload is missing. In
        // that case, `apply` or `rollback` must create the workload first.
        let lacks_workload = |node: &chain_cluster::status::NodeStatus| {
            node.replicas.is_none() && nodes.contains(&node.name)
        };
        let starts_first = !matches!(finding.remedy, Remedy::Repair { .. })
            && !status.nodes.iter().any(lacks_workload);
        if !nodes.is_empty()
            && let Some(start) = (Remedy::Start { nodes }).command(name, home)
        {
            if starts_first {
                finding.hints.insert(
                    0,
                    text!("the next command may need the stopped nodes, so first run: {start}"),
                );
            } else {
                finding.hints.push(text!(
                    "if that command needs the stopped nodes, first run: {start}"
                ));
            }
        }
    }
    Ok(())
}

/// Returns the names of the voters that the user has stopped while the rest of the chain runs. If `needs_all` is true, also returns stopped
/// non-voting nodes.
async fn blocking_nodes(chain: &ChainContext, needs_all: bool) -> Result<Vec<String>> {
    let Some(named) = chain
        .resolved
        .spec
        .stopped
        .as_ref()
        .filter(|_| chain.head.phase == Phase::Formed)
    else {
        return Ok(Vec::new());
    };
    let mut stopped = stopped(named, &chain.topology.subjects)?;
    if !needs_all {
        let quorums = NetworkHooks::new(chain)?.quorums(&[]).await?;
        stopped.retain(|id| quorums.iter().any(|quorum| quorum.voters.contains(id)));
    }
    let nodes = chain.nodes().filter(|node| stopped.contains(&node.id));
    Ok(nodes.map(|node| node.name.clone()).collect())
}

/// Checks whether an image change may have broken a node. That is suspected if the node was stopped during the last image change,
/// and is not ready now. Returns the revision before that change, so that the user can roll back to it.
///
/// The image change was not marked as failed, because the rollout could not check the stopped node.
async fn before_unchecked_image(chain: &ChainContext, status: &ChainStatus) -> Result<Option<u32>> {
    let mut later = chain.revision.clone();
    for &number in chain
        .store
        .list_revisions()
        .await?
        .range(..later.number)
        .rev()
    {
        let earlier = chain.store.read_revision(number).await?;
        if images(&earlier.spec) == images(&later.spec) {
            later = earlier;
            continue;
        }
        let named = later
            .spec
            .get("stopped")
            .and_then(|named| Stopped::deserialize(named).ok());
        let unchecked =
            stopped(&named.unwrap_or_default(), &chain.topology.subjects).unwrap_or_default();
        let mut unready = status.nodes.iter().filter(|node| node.is_unavailable());
        return Ok((!chain.head.has_failed(number)
            && unready.any(|node| unchecked.contains(&id_of(node))))
        .then_some(number));
    }
    Ok(None)
}

/// Returns the values of all fields named `image` or `images`, at any depth in a spec.
fn images(spec: &Value) -> Vec<&Value> {
    match spec {
        Value::Array(items) => items.iter().flat_map(images).collect(),
        Value::Object(fields) => {
            let below = fields.iter().map(|(key, value)| {
                if key == "image" || key == "images" {
                    vec![value]
                } else {
                    images(value)
                }
            });
            below.flatten().collect()
        }
        _ => Vec::new(),
    }
}
