//! Refuses commands that would interfere with an unfinished key rotation or restore.
//!
//! A rotation or restore may be waiting for a broken node, or for other parties. So commands that repair a chain stay available. So do
//! commands that cast a vote or submit a signature on an unrelated matter.

use std::collections::BTreeSet;

use chain_model::finding::rotate_command;
use chain_model::spec::schedule::RENEW_OPERATION;
use chain_model::state::head::name_of_id;
use chain_model::state::journal::Restore;
use chain_model::state::rotation::Rotation;
use chain_model::state::{Head, Revision};
use chain_plugin_sdk::descriptor::Changes;
use chain_process::suggestion::{Suggestion, suggest};
use chain_process::text::HINT;
use serde_json::Value;

use crate::operate::Request;
use crate::stored::ChainContext;

/// The minimum length at which a string in a subject's facts counts as an identifier of the subject, such as an address.
const MIN_IDENTITY: usize = 32;

/// The work that must finish before a command can run.
#[derive(Debug, thiserror::Error)]
#[non_exhaustive]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum UnfinishedError {
    #[error(
        "the key rotation of {name} is unfinished, and this command could bring the old key back{HINT}first run: {resume}"
    )]
    Rotation {
        name: String,
        resume: Box<Suggestion>,
    },
    #[error(
        "chain `{chain}` is being restored{HINT}to finish the restore with the same backup file, run: {resume}"
    )]
    Restore {
        chain: String,
        resume: Box<Suggestion>,
    },
    #[error(
        "{node} cannot start, because it could fork the ledger if another party is ahead of the restored backup{HINT}to compare \
         the heights, finish the restore with the same backup file: {resume}"
    )]
    Unconfirmed {
        node: String,
        resume: Box<Suggestion>,
    },
}

type Checked = Result<(), UnfinishedError>;

/// Refuses a command while a restore is unfinished. `repair` and `restart` are allowed once nodes are starting, because a node may fail to
/// start. `join` is allowed while the restore compares heights with other parties, because that may need their new bundles.
pub(crate) fn check_restore(head: &Head, latest: &Revision, home: &str, command: &str) -> Checked {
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

/// Refuses to start nodes that a restore keeps stopped because of other parties.
pub(crate) fn check_start(chain: &ChainContext, nodes: &BTreeSet<String>) -> Checked {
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

/// Refuses an operation that conflicts with an unfinished key rotation. An operation conflicts if it refers to the subject of the rotation,
/// or if it changes the spec. Certificate renewal is allowed, because the rotation cannot finish with expired certificates.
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

/// Returns all strings in a value, without the prefix of hexadecimal numbers.
fn texts(value: &Value) -> Vec<&str> {
    match value {
        Value::String(text) => vec![text.trim_start_matches("0x")],
        Value::Array(items) => items.iter().flat_map(texts).collect(),
        Value::Object(fields) => fields.values().flat_map(texts).collect(),
        _ => Vec::new(),
    }
}

/// Refuses membership changes while a key is being replaced: no subject may be added, and the key's owner may not be removed. The plugin
/// hooks for these changes would use the old key.
pub(crate) fn check_members(before: &Head, after: &Head, home: &str) -> Checked {
    let has = |head: &Head, id: &str| head.subjects.get(id).is_some_and(|record| !record.retired);
    let is_new = |id: &String| has(after, id) && !has(before, id);
    check_rotations(before, home, |id, rotation| {
        rotation.is_switching() && (!has(after, id) || after.subjects.keys().any(is_new))
    })
}

/// Refuses to repair a node that a key rotation has stopped. The repair would add the node's old key to the network again.
pub(crate) fn check_repair(chain: &ChainContext, node: &str) -> Checked {
    check_start(chain, &[node.to_owned()].into())?;
    check_rotations(&chain.head, &chain.resolved.namespace, |id, rotation| {
        rotation.keeps_stopped() && chain.head.is_within(node, id)
    })
}
