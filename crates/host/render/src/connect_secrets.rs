//! Builds the Secrets that the user lists in `spec.connectSecrets`. They give application pods the settings for connecting to the
//! chain.

pub(crate) mod users;

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use chain_plugin_sdk::connect::{Answer, Arguments, Location};
use serde_json::json;

use crate::chain_update::RunSettings;
use crate::connect::variables::file_key;
use crate::connect::{ConnectError, KeySource, describe_with, is_provided};
use crate::expand::topology;
use crate::resolve::Resolved;
use crate::run::Outcome;
use chain_diagnostic::{Diagnose, Suggestion, suggest, text};
use chain_model::object::Object;
use chain_model::spec::ConnectSecret;
use chain_model::spec::shared_keys::host_value;
use chain_model::state::{Head, Inventory, Revision, Store};
use chain_operate::operate::OperationScope;
use chain_runtime::Note;

/// The label on a Secret with connection settings. Its value is the name of the Secret's entry in `spec.connectSecrets`.
pub const LABEL: &str = "chain.dev/connect";

/// Returns the Kubernetes name of the Secret for an entry in `spec.connectSecrets`. `name` is the entry's name.
pub fn secret_name(chain: &str, name: &str) -> String {
    format!("{chain}-{name}")
}

/// Returns the arguments for the `connect` hook call that produces a Secret's contents. Their field `dir` is the path at which pods
/// must mount the Secret.
pub fn arguments(head: &Head, name: &str, entry: &ConnectSecret) -> Arguments {
    Arguments {
        location: Location::Cluster,
        user: entry
            .user
            .clone()
            .or_else(|| head.connect_users().remove(name)),
        credentials: true,
        dir: format!("/var/run/secrets/chain/{}", secret_name(&head.chain, name)),
        ..Arguments::default()
    }
}

/// A Secret could not be rendered.
#[derive(Debug, thiserror::Error, Diagnose)]
#[error("spec.connectSecrets.{name}: {reason}")]
#[hint(remove.as_deref().map(|command| vec![
    text!("to remove the Secret, run: {command}"),
    text!("to give it another identity, set `connectSecrets.{name}.user`"),
]))]
pub struct SecretError {
    name: String,
    reason: Box<ConnectError>,
    /// A command that removes the failing entry from `spec.connectSecrets`. It is `None` if the entry is not stored yet.
    remove: Option<Box<Suggestion>>,
}

pub(super) fn recorded(revision: Option<&Revision>) -> BTreeMap<String, ConnectSecret> {
    let entries = revision.and_then(|revision| host_value(&revision.spec, "connectSecrets"));
    let entries = entries.and_then(|entries| serde_json::from_value(entries.clone()).ok());
    entries.unwrap_or_default()
}

/// Determines the effective `connectSecrets`. Returns an updated copy of `resolved`, or `None` if nothing changes.
///
/// If the spec omits `connectSecrets`, the entries of the last revision stay. So applying an older file does not delete the credentials of
/// running applications.
pub(crate) fn with_effective_entries(
    resolved: &Resolved,
    last: Option<&Revision>,
) -> Option<Resolved> {
    let given = &resolved.spec.connect_secrets;
    let entries = given.clone().unwrap_or_else(|| recorded(last));
    let effective = (!entries.is_empty()).then_some(entries);
    (effective != *given).then(|| {
        let mut resolved = resolved.clone();
        resolved.spec.connect_secrets = effective;
        resolved
    })
}

/// The Secrets with connection settings that were built for one revision.
#[derive(Default)]
pub(crate) struct Rendered {
    pub objects: Vec<Object>,
    /// The existing Secrets to leave as they are. They cannot be rebuilt, because the chain's private keys cannot be read.
    pub unchanged: Inventory,
}

/// Renders the Secrets of a revision. Adds a warning to `outcome` for each Secret that cannot be updated.
pub(crate) async fn render<S: Store>(
    store: &S,
    resolved: &Resolved,
    outcome: &mut Outcome,
    (head, last): (&Head, Option<&Revision>),
    settings: &RunSettings<'_>,
) -> Result<Rendered, SecretError> {
    let mut rendered = Rendered::default();
    let Some(entries) = &resolved.spec.connect_secrets else {
        return Ok(rendered);
    };
    let scope = OperationScope {
        topology: &topology(resolved, outcome.subjects.clone()),
        public: &outcome.public,
        head: Some(head),
        granted: settings.granted,
        consents: &settings.run_inputs.consents,
    };
    let keys = KeySource {
        store,
        head,
        unlisted: outcome.found.iter().chain(&outcome.vaults).collect(),
    };
    let (services, stack) = (&outcome.services, resolved.stack.plugin.name());
    let existing = recorded(last);
    for (name, entry) in entries {
        let arguments = arguments(head, name, entry);
        let described = if is_provided(services) {
            describe_with(services, &scope, settings.runtime, &arguments, Some(&keys)).await
        } else {
            Err(ConnectError::NoHook(stack.to_owned()))
        };
        let is_recorded = existing.get(name) == Some(entry);
        match described {
            Ok(described) => {
                rendered
                    .objects
                    .push(object(resolved, name, &described.answer));
                let notes = described.notes.into_iter();
                outcome
                    .notes
                    .extend(notes.filter(|(_, note)| note.code == crate::missing_permission::CODE));
            }
            // The private keys are lost or access is denied. Keep the existing Secret and only warn, so that commands such as `stop`
            // and `doctor` still work.
            Err(ConnectError::Keys(error)) if is_recorded => {
                let id = object(resolved, name, &Answer::default()).id();
                let cause = error.to_string();
                let warning = Note::warning(
                    "connect-secret",
                    format!(
                        "Secret {} is not updated: {}",
                        id.name,
                        cause.lines().next().unwrap_or_default()
                    ),
                );
                outcome.notes.push((stack.to_owned(), warning));
                rendered.unchanged.insert(id);
            }
            Err(reason) => {
                let remove = suggest!("connect", resolved.chain, "--remove-secret", name);
                return Err(SecretError {
                    name: name.clone(),
                    reason: Box::new(reason),
                    remove: is_recorded.then(|| Box::new(remove)),
                });
            }
        }
    }
    Ok(rendered)
}

fn object(resolved: &Resolved, name: &str, answer: &Answer) -> Object {
    let variables = answer.variables.iter();
    let variables = variables.map(|variable| (variable.name.clone(), &variable.value));
    let files = answer.files.iter();
    let files = files.map(|file| (file_key(&file.path), &file.text));
    let data = variables.chain(files);
    let data: BTreeMap<String, String> =
        data.map(|(key, text)| (key, BASE64.encode(text))).collect();
    Object {
        cluster: String::new(),
        value: json!({
            "apiVersion": "v1",
            "kind": "Secret",
            "type": "Opaque",
            "metadata": {
                "name": secret_name(&resolved.chain, name),
                "namespace": resolved.namespace,
                "labels": {LABEL: name},
            },
            "data": data,
        }),
    }
}
