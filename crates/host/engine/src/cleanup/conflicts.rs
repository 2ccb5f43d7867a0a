//! Refuses commands that would interfere with an unfinished key rotation or restore.
//!
//! A rotation or restore may be waiting for a broken node, or for other parties. Commands that repair a chain therefore stay
//! available. Commands that vote on or sign an unrelated proposal also stay available.

use std::collections::BTreeSet;

use chain_diagnostic::{Diagnose, Suggestion, suggest};
use chain_model::finding::rotate_command;
use chain_model::spec::schedule::RENEW_OPERATION;
use chain_model::state::head::name_of_id;
use chain_model::state::journal::Restore;
use chain_model::state::rotation::Rotation;
use chain_model::state::{Head, Revision};
use chain_plugin_sdk::descriptor::Changes;
use serde_json::Value;

use crate::operate::request::Request;
use crate::stored::ChainContext;

/// The minimum length of a string that can identify a node, such as an account address. Shorter strings in a node's public data
/// (facts) are ignored when checking whether an operation refers to that node.
const MIN_IDENTITY: usize = 32;

/// The work that must finish before a command can run.
#[derive(Debug, thiserror::Error, Diagnose)]
#[non_exhaustive]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum UnfinishedError {
    #[error(
        "the key rotation of {name} is unfinished, and this command could bring the old key back"
    )]
    #[hint("first run: {resume}")]
    Rotation {
        name: String,
        resume: Box<Suggestion>,
    },
    #[error("chain `{chain}` is being restored")]
    #[hint("to finish the restore with the same backup file, run: {resume}")]
    Restore {
        chain: String,
        resume: Box<Suggestion>,
    },
    #[error("the copy of chain `{chain}` is unfinished")]
    #[hint(chain_model::state::copy::unfinished_hint(chain, home))]
    Copy { chain: String, home: String },
    #[error("the reset of chain `{chain}` is unfinished")]
    #[hint("to finish it, run: {}", suggest!("apply", chain, "--wait").in_namespace(home))]
    Reset { chain: String, home: String },
    #[error(
        "{node} cannot start, because it could fork the ledger if another party is ahead of the restored backup"
    )]
    #[hint(
        "to compare \
         the heights, finish the restore with the same backup file: {resume}"
    )]
    Unconfirmed {
        node: String,
        resume: Box<Suggestion>,
    },
}

type Checked = Result<(), UnfinishedError>;

/// Refuses a command while a restore is unfinished, with two exceptions. `repair` and `restart` are allowed once the restore is
/// starting nodes, because a node may fail to start. `join` is allowed while the restore compares block heights with other parties,
/// because the restore may need their current addresses.
pub(crate) fn check_restore(head: &Head, latest: &Revision, home: &str, command: &str) -> Checked {
    if head.is_unfinished_copy() && command != "clone" {
        return Err(UnfinishedError::Copy {
            chain: head.chain.clone(),
            home: home.to_owned(),
        });
    }
    let journal = head.journal();
    let heals = matches!(journal.restore, Some(Restore::Starting(_)))
        && (["repair", "restart"].contains(&command)
            || (command.starts_with("join") && !journal.unconfirmed.is_empty()));
    if heals || !journal.is_restoring(Some(latest)) {
        return Ok(());
    }
    Err(UnfinishedError::Restore {
        chain: head.chain.clone(),
        resume: Box::new(suggest!("restore", "FILE").in_namespace(home)),
    })
}

/// Refuses to start nodes that an unfinished restore keeps stopped. The restore must first confirm that no other party is ahead of
/// the backup. Otherwise, these nodes could fork the ledger.
pub fn check_start(chain: &ChainContext, nodes: &BTreeSet<String>) -> Checked {
    let (name, home) = (chain.head.chain.clone(), chain.resolved.namespace.clone());
    if chain.head.is_unfinished_copy() {
        return Err(UnfinishedError::Copy { chain: name, home });
    }
    // The stopped pods would start on the old ledger.
    if chain.head.resets("chain") > 0 && chain.head.applied == 0 {
        return Err(UnfinishedError::Reset { chain: name, home });
    }
    let held = chain.head.journal().unconfirmed;
    held.intersection(nodes).next().map_or(Ok(()), |id| {
        Err(UnfinishedError::Unconfirmed {
            node: name_of_id(id).to_owned(),
            resume: Box::new(suggest!("restore", "FILE").in_namespace(&chain.resolved.namespace)),
        })
    })
}

fn check_rotations(
    head: &Head,
    home: &str,
    conflicts: impl Fn(&str, &Rotation) -> bool,
) -> Checked {
    let mut rotations = head.journal().rotations.into_iter();
    let Some((id, rotation)) = rotations.find(|(id, rotation)| conflicts(id, rotation)) else {
        return Ok(());
    };
    let name = name_of_id(&id).to_owned();
    let resume = rotate_command(&name, &rotation.key, &head.chain);
    Err(UnfinishedError::Rotation {
        name,
        resume: Box::new(resume.in_namespace(home)),
    })
}

/// Refuses a plugin operation that conflicts with an unfinished key rotation. An operation conflicts if it changes the spec, or if
/// it refers to the node or organization whose key is being rotated. Certificate renewal is allowed, because the rotation cannot
/// finish with expired certificates.
pub(crate) fn check_operation(chain: &ChainContext, request: &Request<'_>) -> Checked {
    let (_, operation) = request.operation;
    let amends = operation.changes() == Some(Changes::Spec) && operation.name != RENEW_OPERATION;
    let arguments = texts(&request.args);
    check_rotations(&chain.head, &chain.resolved.namespace, |id, rotation| {
        let facts = chain.public.facts.get(id).into_iter().flatten();
        let identities = facts
            .flat_map(|(_, facts)| texts(facts))
            .filter(|text| text.len() >= MIN_IDENTITY);
        let mut names = identities.chain([id, name_of_id(id)]);
        let is_named = request.subject == id
            || names.any(|name| arguments.iter().any(|text| text.eq_ignore_ascii_case(name)));
        rotation.is_switching() && (amends || is_named)
    })
}

/// Returns all strings in a JSON value, at any depth. Removes a leading `0x` from each string.
fn texts(value: &Value) -> Vec<&str> {
    match value {
        Value::String(text) => vec![text.trim_start_matches("0x")],
        Value::Array(items) => items.iter().flat_map(texts).collect(),
        Value::Object(fields) => fields.values().flat_map(texts).collect(),
        _ => Vec::new(),
    }
}

/// Refuses to add nodes or organizations while a key is being rotated. Also refuses to remove the owner of that key. The plugin
/// hooks for these changes would use the old key.
pub(crate) fn check_members(before: &Head, after: &Head, home: &str) -> Checked {
    let has = |head: &Head, id: &str| head.subjects.get(id).is_some_and(|record| !record.retired);
    let is_new = |id: &String| has(after, id) && !has(before, id);
    check_rotations(before, home, |id, rotation| {
        rotation.is_switching() && (!has(after, id) || after.subjects.keys().any(is_new))
    })
}

/// Refuses to repair a node that a key rotation has stopped. The repair would add the node's old key to the network again.
pub fn check_repair(chain: &ChainContext, node: &str) -> Checked {
    check_start(chain, &[node.to_owned()].into())?;
    check_rotations(&chain.head, &chain.resolved.namespace, |id, rotation| {
        rotation.keeps_stopped() && chain.head.is_within(node, id)
    })
}
