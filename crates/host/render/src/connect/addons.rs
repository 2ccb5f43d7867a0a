//! Gives add-ons the chain's connection settings, such as endpoints and credentials. The stack's `connect` hook returns them.
//!
//! An add-on plugin reads the public settings from its `Topology` input. The plugin never sees the credentials. It can only ask the
//! host to add them to a pod, as files or environment variables.

use std::collections::BTreeMap;

use chain_diagnostic::Diagnose;
use chain_plugin_sdk::connect::{Answer, Arguments, Location};
use chain_runtime::Runtime;
use futures::FutureExt as _;
use serde_json::{Map, Value, json};

use crate::connect::{ConnectError, describe, is_provided};
use crate::resolve::addons::reads_connect;
use crate::resolve::{Resolved, ResolvedService};
use chain_operate::operate::OperationScope;

/// Where a pod must mount `connect/files/`, so that the paths in variables are correct.
const DIR: &str = "/etc/chain-connect";

/// An add-on cannot get the connection settings that it requests.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum AddonConnectError {
    #[error("add-on {addon} needs the chain's connection settings: {reason}")]
    Failed {
        addon: String,
        reason: Box<ConnectError>,
    },
    #[error(
        "add-on {0} needs the chain's connection settings, but the hook `connect` did not return at once"
    )]
    Waiting(String),
}

pub(crate) fn failed(addon: &ResolvedService, reason: ConnectError) -> AddonConnectError {
    AddonConnectError::Failed {
        addon: addon.instance.clone(),
        reason: Box::new(reason),
    }
}

pub(crate) fn readers(resolved: &Resolved) -> impl Iterator<Item = &ResolvedService> {
    let addons = resolved
        .services
        .iter()
        .filter(|service| service.is_addon());
    addons.filter(|addon| reads_connect(&addon.plugin.descriptor))
}

/// Returns the services to ask for connection settings on behalf of `addon`. These are all services except the add-ons, because add-ons
/// do not read each other's settings. Fails if no such service has a `connect` hook.
pub(crate) fn providers(
    resolved: &Resolved,
    addon: &ResolvedService,
) -> Result<Vec<ResolvedService>, AddonConnectError> {
    let services = resolved.all().filter(|service| !service.is_addon());
    let services: Vec<ResolvedService> = services.cloned().collect();
    if is_provided(&services) {
        return Ok(services);
    }
    let stack = resolved.stack.plugin.name().to_owned();
    Err(failed(addon, ConnectError::NoHook(stack)))
}

pub(crate) fn arguments(
    resolved: &Resolved,
    addon: &ResolvedService,
    credentials: bool,
) -> Arguments {
    let entry = resolved.spec.addon(&addon.instance);
    Arguments {
        location: Location::Cluster,
        user: entry.and_then(|entry| entry.user.clone()),
        credentials,
        dir: DIR.to_owned(),
        ..Arguments::default()
    }
}

/// Returns the connection settings without credentials for each add-on that requests them, keyed by add-on name. The add-on plugin
/// receives them in the field `extra.connect`.
pub(crate) fn public_settings(
    resolved: &Resolved,
    scope: &OperationScope<'_>,
    runtime: &Runtime,
) -> Result<BTreeMap<String, Value>, AddonConnectError> {
    let mut all = BTreeMap::new();
    for addon in readers(resolved) {
        let (services, args) = (
            providers(resolved, addon)?,
            arguments(resolved, addon, false),
        );
        // Poll the call only once. The `connect` hook runs no steps and reads no Secret, so it has nothing to wait for.
        let call = tokio::task::unconstrained(describe(&services, scope, runtime, &args));
        let described = Box::pin(call)
            .now_or_never()
            .ok_or_else(|| AddonConnectError::Waiting(addon.instance.clone()))?
            .map_err(|reason| failed(addon, reason))?;
        all.insert(addon.instance.clone(), to_json(&described.answer, &args));
    }
    Ok(all)
}

fn to_json(answer: &Answer, arguments: &Arguments) -> Value {
    let endpoints = answer.endpoints.iter().map(|endpoint| {
        let value = json!({
            "scheme": endpoint.scheme,
            "port": endpoint.port,
            "service": endpoint.service,
            "url": arguments.url(endpoint),
            "nodes": endpoint.nodes,
        });
        (endpoint.name.clone(), value)
    });
    let variables = answer.variables.iter().filter(|variable| !variable.private);
    let variables = variables.map(|variable| (variable.name.clone(), json!(variable.value)));
    let files = answer.files.iter().filter(|file| !file.private);
    json!({
        "endpoints": endpoints.collect::<Map<_, _>>(),
        "variables": variables.collect::<Map<_, _>>(),
        "files": files.map(|file| &file.path).collect::<Vec<_>>(),
        "dir": DIR,
    })
}
