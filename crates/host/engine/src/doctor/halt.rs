//! Explains why a chain is halted after a successful or failed change. The hints that the change itself prints are not enough in
//! that case. They address only a symptom, and the suggested commands may not work on a halted chain.

use std::sync::OnceLock;
use std::sync::atomic::{AtomicBool, Ordering};
use std::time::{Duration, Instant};

use chain_cluster::Connection;
use chain_model::finding::{Code, Finding, Remedy, Severity};
use chain_operate::operate::OperateError;

use super::Request;
use crate::change::{ChangeError, is_about_nodes};
use crate::status::{CommitState, Selection};
use crate::stored::ChainContext;
use crate::{Engine, Progress, Result};

/// How long to wait for a halted chain to resume after a successful change. The change may have fixed the cause of the halt.
const RESUME_WITHIN: Duration = Duration::from_secs(15);

/// The timeout for diagnosing a halt. It limits how long the user waits for the result of a command.
const DIAGNOSIS_TIMEOUT: Duration = Duration::from_secs(90);

/// An operation that fails after this time has probably waited for the chain. An earlier failure is usually a refusal.
const LONG_WAIT: Duration = Duration::from_secs(20);

/// The findings that the failed change reports itself, or that name no cause.
const SYMPTOMS: [Code; 5] = [
    Code::CheckFailed,
    Code::CommandInterrupted,
    Code::HealthCheckPending,
    Code::NodeNotReady,
    Code::RevisionUnfinished,
];

/// Evidence that the chain may be halted, which the engine collects while it applies changes. The evidence cannot be passed in the
/// error, because a plugin operation replaces the error of a failed rollout with its own error.
#[derive(Default)]
pub(crate) struct Signs {
    /// The primary namespace and the name of the locked chain, and when the engine took the lock.
    pub chain: OnceLock<(Connection, String, Instant)>,
    /// Whether a rollout has ended without waiting for a healthy network.
    pub is_unverified: AtomicBool,
    /// Whether the chain was halted before the change.
    pub was_halted: AtomicBool,
    /// Whether a rollout has given up waiting for a node.
    pub has_timed_out: AtomicBool,
}

/// Why a chain cannot commit.
pub struct Halt {
    /// The chain's name.
    pub chain: String,
    /// The errors, each with its suggested fix. Causes come before their symptoms.
    pub causes: Vec<Finding>,
    /// True if the caller should hide the hints of the command's own error, and show only this explanation. This is the case if the
    /// command timed out while waiting for a node, because those hints cannot work on a halted chain.
    pub replaces_hints: bool,
}

impl Engine {
    /// Explains why the chain is halted after a command has changed it. Call this after the command has ended, and pass the
    /// command's error, if any. Returns `None` if the chain can commit transactions, or if that is unknown.
    pub async fn explain_halt(
        &mut self,
        error: Option<&(dyn std::error::Error + 'static)>,
    ) -> Option<Halt> {
        let (home, chain, locked) = self.signs.chain.get()?.clone();
        let errors = || std::iter::successors(error, |error| error.source());
        let has_timed_out = error.is_some()
            && (self.signs.has_timed_out.load(Ordering::Relaxed) || errors().any(is_timeout));
        let is_possible = match error {
            None => self.signs.is_unverified.load(Ordering::Relaxed),
            Some(_) => errors().any(may_follow_from_halt),
        };
        let is_likely = has_timed_out
            || self.signs.was_halted.load(Ordering::Relaxed)
            || (error.is_some() && is_possible && locked.elapsed() >= LONG_WAIT);
        if !is_likely && !is_possible {
            return None;
        }
        let explaining = async {
            let mut causes = self.causes_of_halt(&home, &chain, is_likely).await?;
            if error.is_none() && !causes.is_empty() {
                tokio::time::sleep(RESUME_WITHIN).await;
                causes = self.causes_of_halt(&home, &chain, is_likely).await?;
            }
            Result::<_>::Ok(causes)
        };
        let causes = tokio::time::timeout(DIAGNOSIS_TIMEOUT, Box::pin(explaining)).await;
        let causes = causes.ok()?.ok().filter(|causes| !causes.is_empty())?;
        Some(Halt {
            chain,
            causes,
            replaces_hints: has_timed_out
                && !errors()
                    .any(|error| matches!(error.downcast_ref(), Some(ChangeError::Downgrade(_)))),
        })
    }

    /// Runs `doctor`, and returns its errors if the chain is halted. `is_likely` is true if there are already signs of a halt.
    /// Without such signs, runs the faster check of the `status` command first, and skips `doctor` unless that check finds a halt.
    async fn causes_of_halt(
        &mut self,
        home: &Connection,
        chain: &str,
        is_likely: bool,
    ) -> Result<Vec<Finding>> {
        let (selection, quiet) = (Selection::named(Some(chain)), Progress::default());
        let (seen, surveys) = Box::pin(self.survey(home, &selection, &quiet)).await?;
        let mut verdicts = surveys.values().map(|survey| survey.commits.state);
        // Skip the diagnosis if no node is ready, because the pod status then already shows the cause.
        if seen.chains.iter().all(|status| status.ready == 0)
            || !(is_likely || verdicts.any(|state| state == CommitState::No))
        {
            return Ok(Vec::new());
        }
        let request = Request {
            chain: Some(chain.to_owned()),
            probe: true,
            fix: false,
        };
        let (mut diagnosis, commits) =
            Box::pin(self.diagnose(home, &request, None, &quiet)).await?;
        let mut codes = diagnosis.findings.iter().map(|finding| &finding.code);
        let is_unfinished =
            codes.any(|code| [Code::RevisionFailed, Code::RevisionUnfinished].contains(code));
        diagnosis.findings.retain(|finding| {
            commits.state == CommitState::No
                && match finding.code {
                    // An unfinished change explains the drift. Otherwise, somebody has edited an object, which can be the cause.
                    Code::Drift => !is_unfinished,
                    _ => finding.severity == Severity::Error,
                }
                && !SYMPTOMS.contains(&finding.code)
                && !matches!(finding.remedy, Remedy::Rollback { .. })
        });
        diagnosis
            .findings
            .sort_by_key(|finding| finding.code != Code::Drift);
        Ok(diagnosis.findings)
    }

    /// Probes a chain before a change, and returns whether it is halted although nodes are ready.
    pub(crate) async fn is_halted(&self, home: &Connection, chain: &str) -> bool {
        let probing = async {
            let quiet = Progress::default();
            let (status, head) = self.status_of(home, chain, &quiet).await?;
            if status.ready == 0 {
                return Ok(false);
            }
            let chain = ChainContext::quietly(self, home, head).await?;
            let (_, survey) = self.probe_and_survey(&chain, &status, &quiet).await?;
            Result::<_>::Ok(survey.commits.state == CommitState::No)
        };
        let is_halted = Box::pin(probing).await.unwrap_or(false);
        self.signs.was_halted.store(is_halted, Ordering::Relaxed);
        is_halted
    }
}

/// Whether the command has given up waiting for a node or for a plugin's health check.
fn is_timeout(error: &(dyn std::error::Error + 'static)) -> bool {
    error.downcast_ref().is_some_and(is_about_nodes)
        || matches!(error.downcast_ref(), Some(OperateError::Timeout { .. }))
}

/// Whether a halted chain can cause this error, although the error may have another cause.
fn may_follow_from_halt(error: &(dyn std::error::Error + 'static)) -> bool {
    matches!(error.downcast_ref(), Some(ChangeError::QuorumLoss(_)))
        || matches!(error.downcast_ref(), Some(OperateError::Failed { .. }))
}
