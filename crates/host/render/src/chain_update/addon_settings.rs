//! The connection settings that add-ons can mount.

use super::RunSettings;
use crate::connect::addons::{AddonConnectError, arguments, failed, providers, readers};
use crate::connect::{KeySource, describe_with};
use crate::expand::topology;
use crate::resolve::Resolved;
use crate::resolve::addons::requests;
use crate::run::Outcome;
use chain_model::state::{Head, Store};
use chain_operate::operate::OperationScope;
use chain_plugin_sdk::connect::Answer;
use chain_runtime::addon::CREDENTIALS;
use chain_runtime::contract::{Content, File};
use std::collections::BTreeMap;

/// Returns the connection settings that each add-on may mount into its pods, keyed by add-on name. Reads private keys only for add-ons
/// that request credentials.
pub(crate) async fn bindable_settings<S: Store>(
    store: &S,
    resolved: &Resolved,
    outcome: &Outcome,
    head: &Head,
    settings: &RunSettings<'_>,
) -> Result<BTreeMap<String, Answer>, AddonConnectError> {
    let mut all = BTreeMap::new();
    for addon in readers(resolved) {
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
        let credentials = requests(&addon.plugin.descriptor, CREDENTIALS);
        let args = arguments(resolved, addon, credentials);
        let services = providers(resolved, addon)?;
        let described = describe_with(&services, &scope, settings.runtime, &args, Some(&keys));
        let described = described.await.map_err(|reason| failed(addon, reason))?;
        let mut answer = described.answer;
        answer
            .variables
            .retain(|variable| credentials || !variable.private);
        answer.files.retain(|file| credentials || !file.private);
        all.insert(addon.instance.clone(), answer);
    }
    Ok(all)
}

/// Returns the settings as the files `connect/env/VARIABLE` and `connect/files/PATH`.
pub(crate) fn files(answer: &Answer) -> Vec<File> {
    let file = |name: String, text: &str, secret: bool| File {
        name,
        content: Content::Bytes(text.as_bytes().to_vec()),
        mode: if secret { 0o440 } else { 0o444 },
        secret,
    };
    let variables = answer.variables.iter();
    let variables = variables.map(|variable| {
        file(
            format!("connect/env/{}", variable.name),
            &variable.value,
            variable.private,
        )
    });
    let files = answer.files.iter();
    let files = files.map(|entry| {
        file(
            format!("connect/files/{}", entry.path),
            &entry.text,
            entry.private,
        )
    });
    variables.chain(files).collect()
}
