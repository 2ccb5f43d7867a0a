//! Finds nodes that store their ledger in the container's file system instead of on a volume, because of a command-line argument.
//! Such a node loses its ledger when its pod is deleted.

use anyhow::Result;
use chain_cluster::Clusters;
use chain_cluster::live::{LiveObjects, is_terminating};
use chain_cluster::object_api::ApiKind;
use chain_diagnostic::Text;
use chain_model::finding::{Code, Finding};
use chain_model::object::{list, text};
use chain_model::reasons;
use chain_model::state::Head;
use chain_render::ResolvedService;
use chain_render::arguments::{self, MisplacedLedger};
use chain_runtime::contract::Subject;
use serde_json::Value;

use crate::consent::{Copies, Step};
use crate::workloads::workload_id;

/// A node whose ledger is outside its volumes.
pub struct Exposed {
    /// The affected node.
    pub node: Subject,
    /// Where the ledger is.
    place: String,
    /// How to move the ledger.
    steps: Vec<Text>,
}

impl Exposed {
    /// Returns `Some` if the node stores its ledger outside its volumes. `pod` is the node's pod, or the pod template of its
    /// workload.
    pub fn of(
        node: &Subject,
        pod: &Value,
        head: &Head,
        services: &[ResolvedService],
    ) -> Option<Self> {
        let ledger = MisplacedLedger::of(services, pod)?;
        // Ignore the node if its container has exited. The ledger in that container is already lost.
        let mut statuses = list(pod, &["status", "containerStatuses"]).iter();
        let has_ended = statuses.any(|status| {
            text(status, &["name"]) == ledger.container
                && status.pointer("/state/waiting").is_some()
        });
        let context = head.clusters.get(&node.cluster);
        (!has_ended && !is_terminating(pod)).then(|| Self {
            node: node.clone(),
            place: ledger.to_string(),
            steps: ledger.steps(node, context.map_or("", |cluster| &cluster.context)),
        })
    }
}

/// Returns the `nodes` that store their ledger outside their volumes. Reads the pods only if a plugin has a command-line argument
/// that can move the ledger.
pub async fn find(
    clusters: &Clusters,
    head: &Head,
    services: &[ResolvedService],
    nodes: &[&Subject],
) -> Result<Vec<Exposed>> {
    let mut exposed = Vec::new();
    for (cluster, connection) in clusters
        .all()
        .filter(|_| arguments::can_move_ledger(services))
    {
        let here = || nodes.iter().filter(|node| node.cluster == cluster);
        let wanted = here()
            .filter_map(|node| Some((ApiKind::known("", "Pod")?, node.namespace.clone())))
            .collect();
        let pods = LiveObjects::list(connection, cluster, &head.chain, &wanted).await;
        let pods = pods.map_err(|error| error.of_cluster(cluster))?;
        exposed.extend(here().filter_map(|node| {
            Exposed::of(node, pods.pod_of(&workload_id(node)?)?, head, services)
        }));
    }
    Ok(exposed)
}

/// Returns a warning about these nodes, with the steps that move their ledgers.
pub fn finding(exposed: &[Exposed]) -> Option<Finding> {
    let first = exposed.first()?;
    let names: Vec<&str> = exposed.iter().map(|one| one.node.name.as_str()).collect();
    let message = format!(
        "the ledger of {} is outside its volume, because of {}",
        reasons::list(&names),
        first.place
    );
    Some(Code::VolumeLost.warning(message).hint(first.steps.clone()))
}

/// Builds the confirmation step for deleting the pods of these nodes, which also deletes their ledgers.
pub fn step(exposed: &[Exposed], copies: Copies) -> Step {
    let finding = finding(exposed);
    let effect = finding
        .iter()
        .map(|finding| format!("deletes ledgers with their pods: {}", finding.message));
    let mut step = Step::deletion("stopping these nodes", effect.collect());
    step.remedies
        .extend(finding.into_iter().flat_map(|finding| finding.hints));
    Step { copies, ..step }
}
