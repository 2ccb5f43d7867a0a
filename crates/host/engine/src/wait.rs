//! Waits until chains meet a condition.

mod condition;

use std::collections::BTreeSet;
use std::time::Duration;

use chain_diagnostic::with_causes;
use tokio::time::Instant;

pub use self::condition::Condition;
use crate::event::status::StatusEvent;
use crate::operate::{OperationError, health};
use crate::status::network::halts_by_stopped_nodes;
use crate::status::{SeenChains, Selection, StatusError, can_be_probed};
use crate::stored::ChainContext;
use crate::{Engine, Progress};
use chain_cluster::Connection;
use chain_cluster::rights::Right;
use chain_process::clock::test_override;

const POLL_INTERVAL: Duration = Duration::from_millis(500);

/// The minimum time that one check is allowed to take. A check gets this much time even if the overall timeout has already expired.
const MIN_CHECK_TIME: Duration = Duration::from_secs(10);

/// What to wait for.
#[derive(Debug, Clone)]
pub struct Request {
    /// The chains.
    pub selection: Selection,
    /// The condition that each chain must meet.
    pub condition: Condition,
    /// How long to wait. Zero checks once.
    pub timeout: Duration,
}

impl Engine {
    /// Waits until all selected chains meet the condition, and returns their names. Fails if the timeout expires, the first check
    /// fails, or the condition needs a chain and no chain exists.
    pub async fn wait(
        &self,
        connection: &Connection,
        request: &Request,
        progress: &Progress,
    ) -> anyhow::Result<BTreeSet<String>> {
        let (selection, condition, timeout) =
            (&request.selection, &request.condition, request.timeout);
        let start = Instant::now();
        let remaining = || timeout.saturating_sub(start.elapsed());
        let (silent, mut reported) = (Progress::default(), BTreeSet::new());
        let mut names: BTreeSet<String> = selection.chain.iter().cloned().collect();
        let mut is_first = true;
        let seen = loop {
            let reading = selection.read_matching(
                &self.connect,
                connection,
                if is_first { progress } else { &silent },
            );
            let limit = remaining().max(MIN_CHECK_TIME);
            let reason = match tokio::time::timeout(limit, Box::pin(reading)).await {
                Ok(Ok(seen)) => {
                    names.extend(seen.chains.iter().map(|chain| chain.name.clone()));
                    match unmet(condition, selection, &seen, connection)? {
                        Some(reason) => reason,
                        None => break seen,
                    }
                }
                Ok(Err(error)) if is_first => return Err(error),
                Ok(Err(error)) => with_causes(error.as_ref()).to_string(),
                Err(_) => "the API server does not respond".to_owned(),
            };
            if remaining().is_zero() {
                let chain = selection.chain.clone();
                return Err(StatusError::Timeout {
                    timeout,
                    reason,
                    chain,
                }
                .into());
            }
            if reported.insert(reason.clone()) {
                progress.emit(StatusEvent::Waiting(&reason));
            }
            is_first = false;
            tokio::time::sleep(POLL_INTERVAL.min(remaining())).await;
        };
        if *condition == Condition::Ready {
            for (home, head) in seen.heads.iter().filter(|(_, head)| can_be_probed(head)) {
                let chain = ChainContext::current(self, home, &head.chain).await?;
                refuse_stopped_nodes(&chain).await?;
                Box::pin(health::wait(&chain, remaining(), progress)).await?;
                Box::pin(self.wait_for_commits(&chain, start + timeout, progress)).await?;
            }
        }
        Ok(names)
    }

    /// Waits until the nodes respond and the chain can commit, as `status --probe` checks it. This is the last step of `wait` and of every
    /// `--wait`.
    pub(crate) async fn wait_for_commits(
        &self,
        chain: &ChainContext,
        deadline: Instant,
        progress: &Progress,
    ) -> anyhow::Result<()> {
        refuse_stopped_nodes(chain).await?;
        let (name, home) = (&chain.head.chain, chain.clusters.of("")?);
        let (selection, silent) = (Selection::named(Some(name)), Progress::default());
        let mut reported = BTreeSet::new();
        loop {
            let (mut problems, mut is_unreachable) = (Vec::new(), false);
            for status in &self.status(home, &selection, &silent).await?.chains {
                let probe = self.probe(chain, status, &silent).await?;
                is_unreachable = probe.is_unreachable;
                problems = [probe.network_faults, probe.node_faults].concat();
            }
            // Most tests have pods without a process.
            let is_simulated = is_unreachable && test_override("CHAIN_TEST_EMPTY_PODS") == Some(1);
            let Some(first) = problems.first().filter(|_| !is_simulated) else {
                return Ok(());
            };
            let is_forbidden = is_unreachable && !may_forward_ports(chain).await?;
            if is_forbidden || Instant::now() >= deadline {
                let chain = name.clone();
                if is_unreachable {
                    let cause = if is_forbidden {
                        "you lack the permission pods/portforward".to_owned()
                    } else {
                        first.message.to_string()
                    };
                    return Err(OperationError::NoResponse { chain, cause }.into());
                }
                return Err(OperationError::Unhealthy { chain, problems }.into());
            }
            if reported.insert(first.message.clone()) {
                progress.emit(StatusEvent::Waiting(&first.message.to_string()));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

/// Fails if the chain cannot commit without its stopped nodes, because no wait would end that.
async fn refuse_stopped_nodes(chain: &ChainContext) -> anyhow::Result<()> {
    let problems = Box::pin(halts_by_stopped_nodes(chain)).await?;
    if problems.is_empty() {
        return Ok(());
    }
    let chain = chain.head.chain.clone();
    Err(OperationError::Unhealthy { chain, problems }.into())
}

/// Returns whether the user may query the chain's first node.
async fn may_forward_ports(chain: &ChainContext) -> anyhow::Result<bool> {
    let Some(node) = chain.nodes().next() else {
        return Ok(true);
    };
    let rights = chain
        .clusters
        .of(&node.cluster)?
        .rights(&node.namespace)
        .await?;
    Ok(rights
        .missing(&Right::each("", "pods/portforward", &["get", "create"]))
        .is_empty())
}

/// Finds the first chain that does not meet the condition, and returns the reason. Returns `None` if all chains meet the condition.
fn unmet(
    condition: &Condition,
    selection: &Selection,
    seen: &SeenChains,
    connection: &Connection,
) -> anyhow::Result<Option<String>> {
    match (condition, seen.chains.is_empty()) {
        (Condition::Deleted, true) => Ok(None),
        (Condition::Created, true) => Ok(Some("the chain does not exist".to_owned())),
        (_, true) => Err(selection.no_chain(connection, &seen.deleted)),
        (_, false) => Ok(seen.chains.iter().find_map(|chain| {
            let reason = condition.unmet(chain)?;
            Some(format!("chain/{}: {reason}", chain.name))
        })),
    }
}
