//! Explains why a chain is halted after a successful or failed change. The hints that the change itself prints are not enough in
//! that case. They address only a symptom, and the suggested commands may not work on a halted chain.

use std::time::Duration;

use anyhow::{Error, Result};
use chain_cluster::Connection;
use chain_model::finding::{Code, Finding, Remedy, Severity};
use chain_operate::operate::OperateError;

use super::Request;
use crate::doctor;
use chain_engine::change::{ChangeError, HaltRisk, is_about_nodes};
use chain_engine::status::{CommitState, Selection};
use chain_engine::{Engine, Progress};

/// How long to wait for a halted chain to resume after a successful change. The change may have fixed the cause of the halt.
const RESUME_WITHIN: Duration = Duration::from_secs(15);

/// The timeout for diagnosing a halt. It limits how long the user waits for the result of a command.
const DIAGNOSIS_TIMEOUT: Duration = Duration::from_secs(90);

/// The findings that the failed change reports itself, or that name no cause.
const SYMPTOMS: [Code; 5] = [
    Code::CheckFailed,
    Code::CommandInterrupted,
    Code::HealthCheckPending,
    Code::NodeNotReady,
    Code::RevisionUnfinished,
];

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

/// Explains why the chain is halted after a command has changed it. `result` is what the change has seen of the chain, or the
/// command's error. Returns `None` if the chain can commit transactions, or if that is unknown.
pub async fn explain_halt(engine: &mut Engine, result: Result<HaltRisk, &Error>) -> Option<Halt> {
    let (home, chain) = engine.locked_chain.get()?.clone();
    let causes = || result.err().into_iter().flat_map(Error::chain);
    let risk = result.unwrap_or_else(|_| causes().map(risk_after).max().unwrap_or_default());
    if risk == HaltRisk::None {
        return None;
    }
    let is_likely = risk >= HaltRisk::Doubtful;
    let is_irreversible = causes()
        .any(|cause| matches!(cause.downcast_ref(), Some(ChangeError::Irreversible { .. })));
    let explaining = async {
        let mut causes = causes_of_halt(engine, &home, &chain, is_likely).await?;
        if result.is_ok() && !causes.is_empty() {
            tokio::time::sleep(RESUME_WITHIN).await;
            causes = causes_of_halt(engine, &home, &chain, is_likely).await?;
        }
        Result::<_>::Ok(causes)
    };
    let causes = tokio::time::timeout(DIAGNOSIS_TIMEOUT, Box::pin(explaining)).await;
    let causes = causes.ok()?.ok().filter(|causes| !causes.is_empty())?;
    Some(Halt {
        chain,
        causes,
        replaces_hints: risk == HaltRisk::TimedOut && !is_irreversible,
    })
}

/// Runs `doctor`, and returns its errors if the chain is halted. `is_likely` is true if there are already signs of a halt.
/// Without such signs, runs the faster check of the `status` command first, and skips `doctor` unless that check finds a halt.
async fn causes_of_halt(
    engine: &mut Engine,
    home: &Connection,
    chain: &str,
    is_likely: bool,
) -> Result<Vec<Finding>> {
    let (selection, quiet) = (Selection::named(Some(chain)), Progress::default());
    let (seen, surveys) = Box::pin(engine.survey(home, &selection, &quiet)).await?;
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
        Box::pin(doctor::diagnose(engine, home, &request, None, &quiet)).await?;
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

/// Returns what an error says about the chain.
fn risk_after(error: &(dyn std::error::Error + 'static)) -> HaltRisk {
    if error.downcast_ref().is_some_and(is_about_nodes) {
        return HaltRisk::TimedOut;
    }
    match (error.downcast_ref(), error.downcast_ref()) {
        (Some(OperateError::Timeout { .. }), _) => HaltRisk::TimedOut,
        (
            Some(OperateError::Failed {
                has_waited: true, ..
            }),
            _,
        ) => HaltRisk::Doubtful,
        (Some(OperateError::Failed { .. }), _) | (_, Some(ChangeError::QuorumLoss(_))) => {
            HaltRisk::Unverified
        }
        _ => HaltRisk::None,
    }
}
