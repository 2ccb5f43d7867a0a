//! The reasons for which a change is refused or fails.

use anyhow::Error;
use chain_diagnostic::{Diagnose, Diagnostic, Suggestion, Text, suggest, text};
use chain_model::state::ObjectId;

use super::FailedRevision;
use super::quorum::OVERRIDE_FLAG;
use crate::event::plan::RemovedVoter;

/// Why a change was refused or failed.
#[derive(Debug, thiserror::Error, Diagnose)]
#[non_exhaustive]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum ChangeError {
    #[error("the plan of a dry run cannot be applied")]
    DryRun,
    #[error("only the `repair` command may stop {0} or discard its data")]
    RepairOnly(String),
    #[error("nothing to restart: none of the selected nodes is running")]
    NothingToRestart,
    #[error(
        "namespace `{namespace}` has objects of another chain named `{chain}`, which is managed from \
         {primary}"
    )]
    #[hint(
        "choose another name or namespace for the new chain; to change the existing chain, \
         run: {command}"
    )]
    ManagedElsewhere {
        chain: String,
        namespace: String,
        primary: String,
        command: String,
    },
    #[error("the chain would store private keys in {}, which it did not create", places.join(", "))]
    #[hint("choose other names{}", alternative.as_ref().map(|flag| format!(", or add {flag}")).unwrap_or_default())]
    #[hint(
        "if you trust everyone who can \
         read Secrets there, add --adopt"
    )]
    ForeignNamespaces {
        places: Vec<String>,
        alternative: Option<String>,
    },
    #[error("chain `{chain}` still has {object} in namespace `{}`, but its state and keys are missing", object.namespace)]
    #[hint("to bring them back from a backup and keep the \
         surviving nodes, run: {}", suggest!("restore", "FILE", "-i", "KEY_FILE"))]
    #[hint("for a new chain, choose another name")]
    KeysAndStateLost { chain: String, object: ObjectId },
    #[error(
        "the spec of chain `{chain}` was restored, and this command would revert the surviving objects to it"
    )]
    #[hint(hint)]
    SpecOutdated { chain: String, hint: Text },
    /// Preflight checks failed. Each problem and each hint is one line.
    #[error("{}", chain_diagnostic::lines(.0))]
    Preflight(Vec<Diagnostic>),
    #[error("{}", chain_diagnostic::lines(.0))]
    #[hint("change the value in one of the two chains, or delete the other chain")]
    ReplacementRefused(Vec<String>),
    #[error("{}", chain_diagnostic::lines(.0))]
    #[hint(
        "the conflict remains with a different value; check whether `patches` in the chain file sets the old value"
    )]
    ConflictRemains(Vec<String>),
    #[error(
        "found key Secrets of {count} different chains named `{chain}`, but no state ConfigMap"
    )]
    #[hint("delete the \
         Secrets that you do not need, or choose another name; to list them, run: {}", Suggestion::kubectl(["get", "secrets", "-L", "chain.dev/uid", "-l"]).with([format!("chain.dev/chain={chain}")]))]
    KeysOfSeveralChains { chain: String, count: usize },
    #[error("found key Secrets of chain `{chain}` but no state ConfigMap, and the keys of {} are missing", subjects.join(", "))]
    #[hint("to \
         bring back the state and those keys from a backup, run: {}", suggest!("restore", "FILE", "-i", "KEY_FILE"))]
    #[hint(
        "if the chain never had those nodes, specify only the nodes \
         that it had; you can add nodes afterward"
    )]
    KeysIncomplete {
        chain: String,
        subjects: Vec<String>,
    },
    #[error("found key Secrets of chain `{0}` but no state ConfigMap")]
    #[hint(
        "to recreate the chain with these keys, run \
         the `create` or `apply` command without --dry-run"
    )]
    StateLost(String),
    #[error("{workload} is still running, and a node of the chain uses the same key and volume")]
    #[hint("to stop that \
         workload and start the node, run: {}", suggest!("take-over", chain))]
    PredecessorRunning { chain: String, workload: String },
    #[error("revision {number} of chain `{chain}` {}, and this command would roll it out", if undo.is_some() { "has failed" } else { "is not completely applied" })]
    #[hint(review_and_apply(chain))]
    #[hint(undo)]
    RevisionPending {
        chain: String,
        number: u32,
        undo: Option<String>,
    },
    #[error(
        "this version of kubectl-chain renders chain `{0}` differently, and this command would roll that out"
    )]
    #[hint(review_and_apply(.0))]
    UpgradePending(String),
    #[error("{node} cannot start because its workload is missing")]
    #[hint(review_and_apply(chain))]
    NoWorkload { node: String, chain: String },
    /// The change would leave too few running voters for a quorum. The message gives the number of voters, and explains how to
    /// proceed.
    #[error("{0}")]
    QuorumLoss(Diagnostic),
    #[error("{voter}")]
    #[hint(advice)]
    #[hint("to remove the node anyway, pass {OVERRIDE_FLAG}")]
    StillVoter {
        voter: RemovedVoter,
        advice: Vec<Text>,
    },
    #[error("nodes in other clusters cannot reach {}: no external address", .0.join(", "))]
    #[hint(
        "expose the chain with --expose-type \
         NodePort or LoadBalancer, or set `host` for the node or its cluster"
    )]
    NoExternalAddress(Vec<String>),
    #[error("timed out after {seconds} s waiting for a load balancer address for {}", ports.join(", "))]
    #[hint("check the events with `{}`, \
         then run the same command again to resume", Suggestion::kubectl(["describe", "service"]))]
    AddressTimeout { seconds: u64, ports: Vec<String> },
    /// The hook `choose-options` returned a value that the plugin's own schema does not allow.
    #[error(
        "plugin {plugin} chose an invalid value for option `{option}`; report this to the plugin's author"
    )]
    InvalidChosenOption {
        /// The plugin's name.
        plugin: String,
        /// The option's name.
        option: String,
    },
    /// The change would downgrade a node's software, and the older version cannot read data that the newer version has written. The
    /// message includes the suggested fixes.
    #[error("{0}")]
    Downgrade(Diagnostic),
    /// The rollout failed, and the older version cannot read the data that the newer version has written.
    #[error("{revision}")]
    #[hint(advice)]
    Irreversible {
        revision: FailedRevision,
        advice: Vec<Text>,
        source: Error,
    },
    #[error(
        "plugins cannot change `schedules`, or the `images` and `patches` of a chain with schedules"
    )]
    SchedulesChangedByPlugin,
    /// The rollout failed, and a rollback can undo it.
    #[error("{revision}")]
    #[hint(revision.undo_hint())]
    #[hint(chain_cluster::error::RESUME)]
    RevisionFailed {
        revision: FailedRevision,
        source: Error,
    },
}

pub(super) fn review_and_apply(chain: &str) -> Text {
    text!(
        "review the changes with `{}`, then run: {}",
        suggest!("diff", chain),
        suggest!("apply", chain)
    )
}

/// Returns whether a change was refused because too few voters would run.
pub fn is_quorum_loss(error: &Error) -> bool {
    matches!(error.downcast_ref(), Some(ChangeError::QuorumLoss(_)))
}
