//! Waits until chains meet a condition.

mod condition;

use std::collections::BTreeSet;
use std::time::Duration;

use tokio::time::Instant;

pub use self::condition::Condition;
use crate::operate::{OperationError, OperationEvent, health};
use crate::status::{ChainStatus, SeenChains, Selection, StatusError, StatusEvent, can_be_probed};
use crate::stored::ChainContext;
use crate::{Engine, Progress};
use chain_cluster::Connection;
use chain_cluster::rights::Right;
use chain_runtime::contract::{Diagnostic, Severity};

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
    ) -> crate::Result<BTreeSet<String>> {
        self.wait_with(connection, request, true, progress).await
    }

    /// Like [`Engine::wait`], but can skip the final probe. If `needs_responses` is false, does not require every node to respond.
    pub(crate) async fn wait_with(
        &self,
        connection: &Connection,
        request: &Request,
        needs_responses: bool,
        progress: &Progress,
    ) -> crate::Result<BTreeSet<String>> {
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
                Ok(Err(error)) => crate::with_causes(&error),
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
                Box::pin(health::wait(&chain, remaining(), progress)).await?;
                let status = seen
                    .chains
                    .iter()
                    .find(|status| status.name == head.chain && status.namespace == home.namespace);
                if let Some(status) = status.filter(|_| needs_responses) {
                    Box::pin(self.wait_for_probe(&chain, status, start + timeout, progress))
                        .await?;
                }
            }
        }
        Ok(names)
    }

    /// Waits until `status --probe` would succeed. Skips the checks for which the user lacks permission.
    async fn wait_for_probe(
        &self,
        chain: &ChainContext,
        status: &ChainStatus,
        deadline: Instant,
        progress: &Progress,
    ) -> crate::Result<()> {
        let mut reported = BTreeSet::new();
        loop {
            let mut probe = self.probe(chain, status, &Progress::default()).await?;
            if probe.is_unreachable && !may_forward_ports(chain).await? {
                probe.node_faults.clear();
                progress.emit(OperationEvent::HealthWarning(Diagnostic { severity: Severity::Warning, code: "health".to_owned(), path: String::new(),
message: "the nodes were not queried, because you lack the permission pods/portforward".to_owned(), hint: None }));
            }
            let problems = [probe.network_faults, probe.node_faults].concat();
            let Some(first) = problems.first() else {
                return Ok(());
            };
            if Instant::now() >= deadline {
                let chain = status.name.clone();
                return Err(OperationError::Unhealthy { chain, problems }.into());
            }
            if reported.insert(first.message.clone()) {
                progress.emit(StatusEvent::Waiting(&first.message));
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }
}

/// Returns whether the user may query the chain's first node.
async fn may_forward_ports(chain: &ChainContext) -> crate::Result<bool> {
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
) -> crate::Result<Option<String>> {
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
