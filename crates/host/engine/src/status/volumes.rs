//! Reports volumes that are full, or whose expansion is pending.

use std::collections::{BTreeMap, BTreeSet};
use std::time::Duration;

use anyhow::Result;
use chain_cluster::crash_logs::CrashLogs;
use chain_cluster::labels::meta;
use chain_cluster::outage::host_of;
use chain_cluster::reasons::list;
use chain_cluster::scheduling::claims;
use chain_cluster::status::ChainStatus;
use chain_cluster::volume_usage::{self, Usage, is_expanding, requested_size};
use chain_diagnostic::{AsHints, suggest, text};
use chain_model::finding::{Code, Finding, Severity};
use chain_model::object::text;
use futures::{StreamExt as _, future, stream};
use serde_json::{Value, json};
use tokio::time::Instant;

use crate::Progress;
use crate::event::operation::OperationEvent;
use crate::operate::OperationError;
use crate::stored::chain_context::ChainContext;
use crate::stored::live_nodes::{self, LiveNode};

const WARNING_PERCENT: u64 = 80;
const MAX_CONCURRENT: usize = 64;
const GIB: f64 = 1_073_741_824.0;

/// The volumes of a chain.
#[derive(Default)]
pub struct Report {
    /// The values for the volume column of the status table, by node name. Each value shows how full the node's fullest volume is, such as
    /// `85%`.
    pub column: BTreeMap<String, String>,
    /// The names of the nodes that are out of space.
    pub full: BTreeSet<String>,
    /// The last error in the log of each node that has crashed, by node name.
    pub last_errors: BTreeMap<String, String>,
    /// The problems of the volumes.
    pub findings: Vec<Finding>,
}

/// Measures the volumes of the nodes that can be reached, and reads the logs of their crashed containers.
pub async fn check(chain: &ChainContext, status: &ChainStatus) -> Result<Report> {
    let reachable = status
        .nodes
        .iter()
        .filter(|node| node.is_reachable() && node.host.is_some());
    let reachable: BTreeSet<&String> = reachable.map(|node| &node.name).collect();
    let nodes = live_nodes::read(chain, &|node| reachable.contains(&node.name)).await?;
    let measured = stream::iter(&nodes).map(|node| {
        future::join(
            volume_usage::measure(node.connection, &node.pod),
            CrashLogs::read(node.connection, &node.pod),
        )
    });
    let measured: Vec<_> = measured.buffered(MAX_CONCURRENT).collect().await;
    let unmeasured = nodes
        .iter()
        .zip(&measured)
        .filter(|(node, (usages, _))| usages.len() < claims(&node.pod).count());
    let hosts: BTreeMap<_, _> = unmeasured
        .map(|(node, _)| ((&node.subject.cluster, host_of(&node.pod)), node))
        .collect();
    let statistics = future::join_all(
        hosts
            .values()
            .map(|node| volume_usage::from_kubelet(node.connection, &node.pod)),
    )
    .await;
    let statistics: BTreeMap<_, _> = statistics.into_iter().flatten().collect();

    let pending = pending_expansion(chain, &nodes);
    let mut report = Report::default();
    for (node, (usages, logs)) in nodes.iter().zip(measured) {
        let name = &node.subject.name;
        let has_crashed = logs.ran_out_of_space() && claims(&node.pod).next().is_some();
        report
            .last_errors
            .extend(logs.last_error().map(|line| (name.clone(), line)));
        let usage_of = |claim: &str| {
            usages
                .get(claim)
                .or_else(|| statistics.get(&(node.subject.namespace.clone(), claim.to_owned())))
        };
        let fullest = claims(&node.pod)
            .filter_map(|claim| Some((claim, *usage_of(claim)?)))
            .max_by_key(|(_, usage)| usage.percent());
        let percent = fullest.map_or(0, |(_, usage)| usage.percent());
        report
            .column
            .extend(fullest.map(|_| (name.clone(), format!("{percent}%"))));
        let message = match fullest {
            Some((claim, _)) if percent >= WARNING_PERCENT => {
                format!("PVC {claim} of {name} is {percent}% full")
            }
            _ if has_crashed => format!("{name} exited because it ran out of disk space"),
            _ => continue,
        };
        let is_full = has_crashed || percent >= 100;
        report.full.extend(is_full.then(|| name.clone()));
        let hint = match &pending {
            Some(pending) if node.claims.iter().any(is_expanding) => pending.hints.clone(),
            _ => growth_hint(chain, &nodes, node, fullest).to_hints(),
        };
        let severity = if is_full {
            Severity::Error
        } else {
            Severity::Warning
        };
        report
            .findings
            .push(Code::VolumeFull.finding(severity, message).hint(hint));
    }
    report.findings.extend(pending);
    Ok(report)
}

fn largest<'a>(claims: impl Iterator<Item = &'a Value>) -> f64 {
    claims.map(requested_size).fold(0.0, f64::max)
}

#[allow(clippy::cast_precision_loss, reason = "the sizes are compared roughly")]
fn growth_hint(
    chain: &ChainContext,
    nodes: &[LiveNode<'_>],
    node: &LiveNode<'_>,
    fullest: Option<(&str, Usage)>,
) -> String {
    let size = largest(
        node.claims
            .iter()
            .filter(|claim| fullest.is_none_or(|(name, _)| name == meta(claim, "name"))),
    );
    if size <= 0.0 || fullest.is_some_and(|(_, usage)| usage.size() as f64 > 2.0 * size.max(GIB)) {
        return "the volume shares its disk with other data; free space on that disk, or expand the disk".to_owned();
    }
    let mut overrides = chain.resolved.spec.clone();
    overrides.storage.size = None;
    if crate::revision::has_size(&json!(overrides))
        || chain_runtime::addon::addon_of(node.subject).is_some()
    {
        return format!(
            "increase storage.size for {} in the chain file, and apply the file",
            node.subject.name
        );
    }
    // Suggest twice the current size, but at least the size of the chain's largest volume. `--storage-size` applies to all volumes, and a
    // volume cannot shrink.
    let size = largest(nodes.iter().flat_map(|node| &node.claims)).max(2.0 * size);
    let apply = suggest!(
        "apply",
        chain.head.chain,
        "--storage-size",
        format!("{}Gi", (size / GIB).ceil())
    );
    format!(
        "to expand the volumes, run: {}",
        apply.in_namespace(&chain.resolved.namespace)
    )
}

/// Returns a single warning that lists all PVCs with a pending expansion. The capacity of such a PVC is less than its requested size.
pub fn pending_expansion(chain: &ChainContext, nodes: &[LiveNode<'_>]) -> Option<Finding> {
    let claims: Vec<&Value> = nodes
        .iter()
        .flat_map(|node| &node.claims)
        .filter(|claim| is_expanding(claim))
        .collect();
    let conditions = chain_model::object::list(claims.first()?, &["status", "conditions"]).iter();
    let reasons = conditions
        .map(|condition| text(condition, &["message"]))
        .filter(|reason| !reason.is_empty());
    let names: Vec<&str> = claims.iter().map(|claim| meta(claim, "name")).collect();
    let mut message = format!("the expansion of PVC {} is pending", list(&names));
    message.extend(reasons.flat_map(|reason| [": ", reason]));
    let waiting = nodes
        .iter()
        .filter(|node| node.claims.iter().any(is_expanding));
    let repair = suggest!("repair")
        .with(waiting.map(|node| &node.subject.name))
        .with(["--chain", &chain.head.chain]);
    let repair = repair.in_namespace(&chain.resolved.namespace);
    Some(Code::VolumeResizePending.warning(message).hint(text!("some storage expands only while it is unmounted; to stop and start one node at a time, run: {repair}")))
}

/// Waits until the PVCs of all running nodes have their requested size.
pub(crate) async fn wait_for_expansion(
    chain: &ChainContext,
    timeout: Duration,
    progress: &Progress,
) -> Result<()> {
    let (start, mut reported) = (Instant::now(), BTreeSet::new());
    loop {
        let nodes = live_nodes::read(chain, &|_| true).await?;
        let Some(pending) = pending_expansion(chain, &nodes) else {
            return Ok(());
        };
        if start.elapsed() >= timeout {
            return Err(OperationError::Unhealthy {
                chain: chain.head.chain.clone(),
                problems: vec![pending],
            }
            .into());
        }
        for node in nodes.iter().filter(|node| {
            node.claims.iter().any(is_expanding) && reported.insert(&node.subject.id)
        }) {
            progress.emit(OperationEvent::Step {
                subject: node.subject,
                text: "waiting for the volume expansion",
            });
        }
        tokio::time::sleep(Duration::from_secs(1)).await;
    }
}
