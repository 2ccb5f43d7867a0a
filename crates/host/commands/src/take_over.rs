//! Takes over nodes from another deployment tool, such as Helm, one node at a time. The chain's new pods reuse the volumes of the old pods.
//!
//! A node is moved only while all other nodes respond, in either their old or their new pods. First the node's old pod stops, and then its
//! new pod starts. Finally, the plugins confirm that the node participates in the chain. If the command is interrupted, the next run
//! resumes with the same node.
//!
//! The old workloads are scaled to zero but not deleted, so the same steps can also move a node back.

pub(crate) mod leftovers;
mod member;
mod network;
mod ownership;

use std::collections::BTreeMap;
use std::time::Duration;

use anyhow::Result;
use chain_cluster::predecessor::{Predecessor, Running};
use chain_diagnostic::{Diagnose, Diagnostic, Suggestion, diagnostic};
use chain_model::finding::Code;
use chain_model::spec::Stopped;
use chain_render::stopped::find;
use chain_runtime::contract::Subject;

use self::member::Member;
use self::network::Network;
use self::ownership::Ownership;
use crate::backup::volumes::workload;
use crate::node_arguments;
use chain_engine::event::change::ChangeEvent;
use chain_engine::event::commands::Stage;
use chain_engine::event::commands::TakeOverEvent;
use chain_engine::stored::ChainContext;
use chain_engine::transaction::exclusive;
use chain_engine::{Engine, Progress};

/// Pause between two checks.
const POLL_INTERVAL: Duration = Duration::from_secs(1);

/// Which nodes to move.
#[derive(Debug)]
pub struct Request {
    /// The names or IDs of the nodes to move. The first entry may be the chain's name. An empty list selects all nodes.
    pub nodes: Vec<String>,
    /// If true, reverses the takeover: moves the nodes back to the workloads of the other deployment tool.
    pub back: bool,
    /// Only reports what would move.
    pub dry_run: bool,
    /// How long each node may take to stop, start and catch up.
    pub timeout: Duration,
    /// Moves a node even if other nodes are down.
    pub allow_quorum_loss: bool,
}

/// The state of the takeover after a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Outcome {
    /// Some nodes still run in the workloads of the other deployment tool, or the request was a dry run.
    Partial,
    /// All nodes run in the chain's workloads.
    Complete {
        /// Whether other workloads of the chain are still stopped.
        has_stopped_workloads: bool,
    },
}

/// Why a node cannot move.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum TakeOverError {
    #[error("chain `{0}` has no workloads to take over")]
    #[hint(
        "use the `convert` command to generate a chain from the \
        objects of a running network"
    )]
    NoPredecessors(String),
    #[error("{0} has no workload to take over")]
    NoPredecessor(String),
    #[error("cannot move {node} while other nodes are not ready: {}", .down.join(", "))]
    #[hint("check the pods with `{}`, or pass \
        --allow-quorum-loss to move the node anyway", Suggestion::kubectl(["get", "pods"]).in_namespace(.namespace))]
    OthersDown {
        node: String,
        down: Vec<String>,
        namespace: String,
    },
    #[error("{} is scaled to zero, but these pods still exist after {} s: {}", .0, .1.as_secs(), .2.join(", "))]
    #[hint(
        "they use the volume until they \
        terminate; run the command again after that"
    )]
    PodsRemain(Predecessor, Duration, Vec<String>),
    #[error("{0} no longer exists, so {1} cannot move back")]
    PredecessorMissing(Predecessor, String),
    #[error("{} started, but is not ready after {} s", .0, .1.as_secs())]
    NotReady(Predecessor, Duration),
    #[error("pod {} still exists after {} s", .0, .1.as_secs())]
    PodRemains(String, Duration),
    #[error("{} is running, but has not caught up after {} s: {}", .0, .1.as_secs(), .2)]
    NotCaughtUp(String, Duration, String),
}

/// What the user must correct before a node can move.
#[derive(Debug, thiserror::Error, Diagnose)]
#[non_exhaustive]
pub enum Obstacles {
    /// The new pod would not find the node's existing data. Each string contains a reason and a suggested fix.
    #[error("no node was stopped: {}", chain_diagnostic::lines(.0))]
    Data(Vec<Diagnostic>),
    /// The new pod crashes. Holds the pod and its last error.
    #[error("pod {0} keeps crashing: {1}")]
    Crashing(String, String),
    /// The owner of the node's files cannot be changed. Holds the node and the error of `chown`.
    #[error("cannot give the files of {0} to the user of its new pod: {1}")]
    Owner(String, String),
}

/// If Helm manages the original workloads, returns the `kubectl` commands that delete these workloads, their Roles and Helm's Secrets.
/// The user should run these commands instead of `helm uninstall`, which would also delete Services and volumes.
pub async fn helm_retirement(chain: &ChainContext) -> Result<Vec<Suggestion>> {
    let mut found: BTreeMap<_, (Vec<String>, Vec<String>)> = BTreeMap::new();
    for member in Member::all(chain).await? {
        let Subject {
            cluster, namespace, ..
        } = member.subject;
        let connection = chain.clusters.of(&cluster)?;
        if let Some(release) = member.predecessor.helm_release(connection).await? {
            let (releases, workloads) = found.entry((cluster, namespace)).or_default();
            workloads.push(member.predecessor.to_string());
            for role in member.predecessor.helm_roles(connection, &release).await? {
                workloads.extend((!workloads.contains(&role)).then_some(role));
            }
            releases.push(release);
        }
    }
    let commands = found
        .into_iter()
        .flat_map(|((cluster, namespace), (releases, workloads))| {
            let context = chain
                .head
                .clusters
                .get(&cluster)
                .map_or("", |cluster| &cluster.context);
            let selector = format!("owner=helm,name in ({})", releases.join(","));
            [
                Suggestion::kubectl(["delete", "secrets", "-l", &selector]),
                Suggestion::kubectl(["delete"]).with(workloads),
            ]
            .map(|command| command.in_context(context).in_namespace(&namespace))
        });
    Ok(commands.collect())
}

/// Moves nodes between another tool and the chain.
pub async fn run(
    engine: &Engine,
    chain: &ChainContext,
    request: &Request,
    progress: &Progress,
) -> Result<Outcome> {
    exclusive(async {
        let chain = if request.dry_run {
            chain.clone()
        } else {
            engine.own(chain, "take-over", progress).await?
        };
        Box::pin(move_nodes(engine, chain, request, progress)).await
    })
    .await
}

async fn move_nodes(
    engine: &Engine,
    mut stored: ChainContext,
    request: &Request,
    progress: &Progress,
) -> Result<Outcome> {
    let chain = &stored.head.chain.clone();
    let members = Member::all(&stored).await?;
    let chosen = chosen(&request.nodes, &stored, &members)?;
    if !request.back {
        Box::pin(prepare(&chosen, &stored, request.dry_run, progress)).await?;
        if !request.dry_run {
            let found = Box::pin(leftovers::Leftovers::read(&stored)).await?;
            chain_engine::transaction::edit_head(&stored.store, |head| {
                leftovers::Leftovers::record(&found, head);
            })
            .await?;
        }
    }
    for member in chosen {
        let node = &member.subject.name;
        let (from, to) = (&member.predecessor.to_string(), &member.workload_name());
        let (from, to) = if request.back { (to, from) } else { (from, to) };
        let report = |stage| {
            progress.emit(TakeOverEvent {
                chain,
                node,
                from,
                to,
                stage,
            });
        };
        let is_done = is_done(member, &stored, request.back).await?;
        if request.dry_run {
            report(if is_done {
                Stage::Unchanged
            } else {
                Stage::Planned
            });
            continue;
        }
        let (node, timeout) = (&member.subject, request.timeout);
        let moving = async {
            if !is_done {
                report(Stage::Started);
                if request.back {
                    Box::pin(member.give_back(engine, &stored, timeout, progress)).await?;
                } else {
                    Box::pin(member.take(engine, &stored, timeout, progress)).await?;
                }
            }
            // Wait until the moved node has caught up. Skip the wait if the user moves nodes back with `--allow-quorum-loss`. The chain may
            // be halted then, and it must still be possible to move all nodes back.
            if !(request.back && request.allow_quorum_loss) {
                let moved = stored.reload(engine).await?;
                let network = Network::now(&moved, &members).await?;
                Box::pin(network.wait_for(node, !is_done, timeout, progress)).await?;
            }
            Result::<()>::Ok(())
        };
        // Wait until the other nodes are ready, but only if this node still runs in the workload that it is leaving. After an interruption,
        // this node may already be down, and the other nodes may not become ready without it.
        let (old, new) = member.places(&stored).await?;
        if (if request.back { new } else { old }) != Running::No && !request.allow_quorum_loss {
            Box::pin(network::wait_for_others(
                node, &members, &stored, timeout, progress,
            ))
            .await?;
        }
        let moved = Box::pin(moving).await;
        if moved.is_err() && !request.back {
            report(Stage::Stranded);
        }
        moved?;
        report(if is_done {
            Stage::Unchanged
        } else {
            Stage::Moved
        });
        stored = stored.reload(engine).await?;
    }
    if request.dry_run || request.back {
        return Ok(Outcome::Partial);
    }
    for member in &members {
        if !is_done(member, &stored, false).await? {
            return Ok(Outcome::Partial);
        }
    }
    let stopped = stored.resolved.spec.stopped;
    Ok(Outcome::Complete {
        has_stopped_workloads: !matches!(stopped, None | Some(Stopped::All(false))),
    })
}

/// Returns the nodes that the user has named on the command line (`words`). If no node is named, returns all nodes that can be moved.
fn chosen<'m>(
    words: &[String],
    stored: &ChainContext,
    members: &'m [Member],
) -> Result<Vec<&'m Member>> {
    if members.is_empty() {
        return Err(TakeOverError::NoPredecessors(stored.head.chain.clone()).into());
    }
    let words = node_arguments::without_chain(words, &stored.head);
    if words.is_empty() {
        return Ok(members.iter().collect());
    }
    let named = |word: &String| {
        let id = find(word, &stored.topology.subjects)?;
        let member = members.iter().find(|member| member.subject.id == id);
        member.ok_or_else(|| TakeOverError::NoPredecessor(word.clone()).into())
    };
    words.iter().map(named).collect()
}

/// Returns whether a node has already moved to the requested workload. That is the original workload if `back` is true, and the chain's
/// workload if `back` is false.
async fn is_done(member: &Member, stored: &ChainContext, back: bool) -> Result<bool> {
    let (old, new) = member.places(stored).await?;
    let (from, to) = if back { (new, old) } else { (old, new) };
    Ok(has_moved(from, to))
}

/// Prepares a takeover. Fails if any node could lose its data. Then changes the ports of the original workloads' Services, so that these
/// Services also work for the new pods. Warns about each Service that does not select the new pod.
async fn prepare(
    members: &[&Member],
    stored: &ChainContext,
    dry_run: bool,
    progress: &Progress,
) -> Result<()> {
    let (mut reasons, mut successors) = (Vec::new(), Vec::new());
    for member in members {
        let (connection, successor) = workload(stored, &member.subject).await?;
        let found = member
            .predecessor
            .obstacles(&connection, &successor)
            .await?;
        reasons.extend(
            found
                .into_iter()
                .map(|(message, hint)| diagnostic!("{message}").hint(&hint)),
        );
        if let Some(ownership) = Ownership::of(member, stored).await? {
            ownership.check(stored).await?;
        }
        successors.push((member, connection, successor));
    }
    if !reasons.is_empty() {
        return Err(Obstacles::Data(reasons).into());
    }
    for (member, connection, successor) in successors {
        let sharing = member
            .predecessor
            .share_services(&connection, &successor, dry_run);
        for service in sharing.await? {
            let message = format!(
                "Service {service} does not select the new pod of {}",
                member.subject.name
            );
            let hint = "change its selector, or add its labels to the pod with a patch".to_owned();
            let finding = Code::Drift.warning(message).hint(hint);
            progress.emit(ChangeEvent::PreflightWarning(&finding));
        }
    }
    Ok(())
}

/// Returns whether the node's old workload (`from`) has stopped and its new workload (`to`) is ready. After an interruption, the next run
/// waits for this condition.
fn has_moved(from: Running, to: Running) -> bool {
    from == Running::No && to == Running::Ready
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_node_that_is_not_ready_has_not_moved() {
        assert!(has_moved(Running::No, Running::Ready));
        assert!(!has_moved(Running::No, Running::NotReady));
        assert!(!has_moved(Running::NotReady, Running::Ready));
    }
}
