//! Rotates to a key that the user has created in a secret store or a hardware token.
//!
//! The options that identify the new key are saved in the chain's state, and take effect in the activation step. The node keeps its old key
//! until then.

use anyhow::Result;
use chain_model::spec::{ChainFile, NodeEntry, Nodes};
use chain_model::state::PublicData;
use chain_model::state::external_keys::{self, NextKey};
use chain_render::options::from_text;
use chain_render::run::replace::{ACTIVATE, GENERATE};
use chain_render::run::{is_added_by_option, node_of};
use chain_runtime::contract::Subject;
use serde_json::Value;

use super::{RotateError, Rotation, command};
use chain_engine::change::{Options, Request};
use chain_engine::stored::ChainContext;
use chain_engine::{Engine, Progress};

/// Returns the external key that a rotation switches to, if any. If the user gives different key options than before, an unfinished
/// rotation starts again.
pub(super) async fn next_key(
    engine: &Engine,
    chain: &ChainContext,
    subject: &Subject,
    given: &[(String, String)],
    rotation: &mut Rotation,
) -> Result<Option<NextKey>> {
    let (name, key) = (subject.name.clone(), rotation.key.clone());
    let is_unfinished = chain.head.journal().rotations.contains_key(&subject.id);
    let stored = chain.head.next_key(&subject.id).filter(|_| is_unfinished);
    if given.is_empty() {
        let current =
            external_keys::find(&chain.public, &subject.id, &key).filter(|_| !is_unfinished);
        let Some(current) = current else {
            return Ok(stored);
        };
        let flags = current
            .options
            .iter()
            .flat_map(|option| ["--option".to_owned(), format!("{option}=VALUE")]);
        let command = Box::new(command(chain, &name, &key).with(flags));
        return Err(RotateError::NeedsNextKey {
            name,
            location: current.location,
            command,
        }
        .into());
    }
    let refuse = |reason: &str| RotateError::Refused {
        name: name.clone(),
        key: key.clone(),
        reason: reason.to_owned(),
    };
    let mut services = chain.services.iter();
    let (service, declared) = services
        .find_map(|service| Some((service, service.plugin.descriptor.keys().remove(&key)?)))
        .ok_or_else(|| refuse("no service declares it"))?;
    let typed = |(option, text): &(String, String)| {
        let schema = service
            .plugin
            .descriptor
            .options
            .get("properties")
            .and_then(|all| all.get(option));
        let value = (!text.is_empty()).then(|| from_text(schema.unwrap_or_default(), text));
        (option.clone(), value.unwrap_or(Value::Null))
    };
    let next = NextKey {
        service: service.key(),
        options: given.iter().map(typed).collect(),
    };
    if stored.as_ref() == Some(&next) {
        return Ok(stored);
    }
    // Validate the new key's options now, with a dry run. Otherwise, an invalid option would only be noticed after the old key has been
    // removed from the voters.
    let options = Options {
        dry_run: true,
        ..Options::default()
    };
    let request = activation(
        chain,
        subject,
        &next,
        &[GENERATE, ACTIVATE].map(|prefix| format!("{prefix}{key}")),
        options,
    )
    .await?;
    let plan = Box::pin(engine.plan_unchecked(request, &Progress::default())).await?;
    let after = &plan.prepared().outcome.public;
    if external_keys::find(after, &subject.id, &key).is_none() {
        return Err(refuse("the options name no external key").into());
    }
    let item = |public: &PublicData, item: &String| {
        public
            .items
            .get(&subject.id)?
            .get(&next.service)?
            .get(item)
            .cloned()
    };
    if !is_unfinished
        && declared
            .items
            .iter()
            .all(|name| item(after, name) == item(&chain.public, name))
    {
        return Err(refuse(
            "the options name its current key; `apply` changes only where a key is",
        )
        .into());
    }
    rotation.done = 0;
    Ok(Some(next))
}

/// Builds the change request that activates a new external key. The request sets the key's options on the node, and regenerates the items
/// in `entries`.
pub(super) async fn activation(
    chain: &ChainContext,
    subject: &Subject,
    next: &NextKey,
    entries: &[String],
    mut options: Options,
) -> Result<Request> {
    let mut file: ChainFile = chain.latest_file().await?;
    let mut nodes = match file.spec.nodes.take() {
        Some(Nodes::List(nodes)) => nodes,
        _ => chain
            .nodes()
            .filter(|node| node.kind == subject.kind && !is_added_by_option(node))
            .map(|_| NodeEntry::default())
            .collect(),
    };
    let index = node_of(subject, &chain.topology.subjects)
        .or_else(|| chain.nodes().position(|node| node.id == subject.id));
    if let Some(entry) = index.and_then(|index| nodes.get_mut(index)) {
        next.apply_to(
            &mut entry
                .services
                .entry(next.service.clone())
                .or_default()
                .options,
        );
    }
    file.spec.nodes = Some(Nodes::List(nodes));
    options.renew = [(subject.id.clone(), entries.iter().cloned().collect())].into();
    Ok(Request::new(file, options))
}
