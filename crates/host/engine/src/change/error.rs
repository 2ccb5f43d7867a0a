//! The reasons for which a change is refused or fails.

use chain_model::state::ObjectId;
use chain_process::suggestion::{Suggestion, suggest};
use chain_process::text::{HINT, LINE};

use super::quorum::OVERRIDE_FLAG;
use super::{FailedRevision, RemovedVoter};
use crate::Error;

/// Why a change was refused or failed.
#[derive(Debug, thiserror::Error)]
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
         {primary}{HINT}choose another name or namespace for the new chain; to change the existing chain, \
         run: {command}"
    )]
    ManagedElsewhere {
        chain: String,
        namespace: String,
        primary: String,
        command: String,
    },
    #[error(
        "the chain would store private keys in {}, which it did not create{HINT}choose other names{}{HINT}if you trust everyone who can \
         read Secrets there, add --adopt",
        places.join(", "),
        alternative.as_ref().map(|flag| format!(", or add {flag}")).unwrap_or_default()
    )]
    ForeignNamespaces {
        places: Vec<String>,
        alternative: Option<String>,
    },
    #[error(
        "chain `{chain}` still has {object} in namespace `{}`, but its state and keys are missing{HINT}to bring them back from a backup and keep the \
         surviving nodes, run: {}{HINT}for a new chain, choose another name",
        object.namespace, suggest!("restore", "FILE", "-i", "KEY_FILE")
    )]
    KeysAndStateLost { chain: String, object: ObjectId },
    #[error(
        "the spec of chain `{chain}` was restored, and this command would revert the surviving objects to it{HINT}{hint}"
    )]
    SpecOutdated { chain: String, hint: String },
    /// Preflight checks failed. Each problem and each hint is one line.
    #[error("{}{}", LINE.join(problems), HINT.before_each("", (!hints.is_empty()).then(|| LINE.join(hints))))]
    Preflight {
        problems: Vec<String>,
        hints: Vec<String>,
    },
    #[error("{}{HINT}change the value in one of the two chains, or delete the other chain", LINE.join(.0))]
    ReplacementRefused(Vec<String>),
    #[error(
        "{}{HINT}the conflict remains with a different value; check whether `patches` in the chain file sets the old value",
        LINE.join(.0)
    )]
    ConflictRemains(Vec<String>),
    #[error(
        "found key Secrets of {count} different chains named `{chain}`, but no state ConfigMap{HINT}delete the \
         Secrets that you do not need, or choose another name; to list them, run: {}",
        Suggestion::kubectl(["get", "secrets", "-L", "chain.dev/uid", "-l"]).with([format!("chain.dev/chain={chain}")])
    )]
    KeysOfSeveralChains { chain: String, count: usize },
    #[error(
        "found key Secrets of chain `{chain}` but no state ConfigMap, and the keys of {} are missing{HINT}to \
         bring back the state and those keys from a backup, run: {}{HINT}if the chain never had those nodes, specify only the nodes \
         that it had; you can add nodes afterward",
        subjects.join(", "), suggest!("restore", "FILE", "-i", "KEY_FILE")
    )]
    KeysIncomplete {
        chain: String,
        subjects: Vec<String>,
    },
    #[error(
        "found key Secrets of chain `{0}` but no state ConfigMap{HINT}to recreate the chain with these keys, run \
         the `create` or `apply` command without --dry-run"
    )]
    StateLost(String),
    #[error(
        "{workload} is still running, and a node of the chain uses the same key and volume{HINT}to stop that \
         workload and start the node, run: {}",
        suggest!("take-over", chain)
    )]
    PredecessorRunning { chain: String, workload: String },
    #[error(
        "revision {number} of chain `{chain}` {}, and this command would roll it out{HINT}{}{}",
        if undo.is_some() { "has failed" } else { "is not completely applied" },
        review_and_apply(chain),
        HINT.before_each("", undo)
    )]
    RevisionPending {
        chain: String,
        number: u32,
        undo: Option<String>,
    },
    #[error(
        "this version of kubectl-chain renders chain `{0}` differently, and this command would roll that out{HINT}{hint}",
        hint = review_and_apply(.0)
    )]
    UpgradePending(String),
    #[error(
        "{node} cannot start because its workload is missing{HINT}{}",
        review_and_apply(chain)
    )]
    NoWorkload { node: String, chain: String },
    /// The change would leave too few running voters for a quorum. The message gives the number of voters, and explains how to
    /// proceed.
    #[error("{0}")]
    QuorumLoss(String),
    #[error("{voter}{HINT}{advice}{HINT}to remove the node anyway, pass {OVERRIDE_FLAG}")]
    StillVoter { voter: RemovedVoter, advice: String },
    #[error(
        "nodes in other clusters cannot reach {}: no external address{HINT}expose the chain with --expose-type \
         NodePort or LoadBalancer, or set `host` for the node or its cluster",
        .0.join(", ")
    )]
    NoExternalAddress(Vec<String>),
    #[error(
        "timed out after {seconds} s waiting for a load balancer address for {}{HINT}check the events with `{}`, \
         then run the same command again to resume",
        ports.join(", "),
        Suggestion::kubectl(["describe", "service"])
    )]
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
    Downgrade(String),
    /// The rollout failed, and a rollback can undo it.
    #[error("{revision}")]
    RevisionFailed {
        revision: FailedRevision,
        source: Box<Error>,
    },
}

pub(super) fn review_and_apply(chain: &str) -> String {
    format!(
        "review the changes with `{}`, then run: {}",
        suggest!("diff", chain),
        suggest!("apply", chain)
    )
}

/// Returns the inner error of type `T`, if `error` directly wraps such an error. Skips wrappers that only add context, such as
/// `Error::Step`. Does not search deeper causes.
pub(super) fn wrapped<T: std::error::Error + 'static>(error: &Error) -> Option<&T> {
    match error {
        Error::Change(ChangeError::RevisionFailed { source, .. }) => wrapped(source),
        Error::Step { source, .. } => source
            .downcast_ref()
            .or_else(|| wrapped(source.downcast_ref()?)),
        _ => std::error::Error::source(error)?.downcast_ref(),
    }
}
