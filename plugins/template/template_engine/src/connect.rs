//! Implements the `connect` hook, which returns the endpoints and variables that clients need. The `connect` section of `plugin.yaml`
//! declares them.

use std::collections::BTreeMap;

use chain_plugin_sdk::CallContext;
use chain_plugin_sdk::connect::{Answer, Arguments, Endpoint, Variable};
use minijinja::Value;
use serde::Deserialize;
use serde_json::Value as Json;

use crate::convert::to_text;
use crate::{Failure, TemplatePlugin, stack};

/// The `connect` section of `plugin.yaml`.
#[derive(Default, Deserialize)]
pub struct Settings {
    endpoints: BTreeMap<String, DeclaredEndpoint>,
    variables: BTreeMap<String, Json>,
    /// Maps the name of each secret variable to the name of the private key or password that provides its value.
    credentials: BTreeMap<String, String>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct DeclaredEndpoint {
    /// The name of a port of the plugin.
    port: String,
    scheme: String,
    local_port: Option<u16>,
}

pub fn answer(
    plugin: &TemplatePlugin,
    context: &CallContext<'_>,
    arguments: &Arguments,
) -> Result<Answer, Failure> {
    let settings = &plugin.bundle.connect;
    let endpoints = settings
        .endpoints
        .iter()
        .map(|(name, declared)| endpoint(plugin, name, declared));
    let endpoints = endpoints.collect::<Result<Vec<_>, _>>()?;
    let mut scope = plugin.scope(context)?;
    let urls = endpoints
        .iter()
        .map(|endpoint| (&endpoint.name, arguments.url(endpoint)));
    scope.insert("urls", Value::from_pairs(urls));
    let addresses = endpoints
        .iter()
        .map(|endpoint| (&endpoint.name, arguments.address(endpoint)));
    scope.insert("addresses", Value::from_pairs(addresses));
    let scope = Value::from_pairs(scope);
    let mut variables = Vec::new();
    for (name, declared) in &settings.variables {
        let value = to_text(&plugin.evaluate(declared, &scope)?)
            .map_err(|message| format!("plugin.yaml: connect.variables.{name}: {message}"))?;
        variables.push(Variable::new(name, value));
    }
    if arguments.credentials {
        // Add the variables for the secrets that are already loaded. The host loads a missing secret on demand, and then calls this hook
        // again.
        variables.extend(settings.credentials.iter().filter_map(|(name, key)| {
            let owner = plugin
                .variables
                .owner(plugin.bundle.keys.get(key)?, "chain")?;
            let secret = context.host.kept(&context.own_of(owner, key))?;
            Some(Variable::private(name, String::from_utf8(secret).ok()?))
        }));
    }
    Ok(Answer {
        endpoints,
        variables,
        ..Answer::default()
    })
}

/// Builds an endpoint from its declaration in `plugin.yaml`, and finds the subjects (such as nodes) that serve it.
fn endpoint(
    plugin: &TemplatePlugin,
    name: &str,
    declared: &DeclaredEndpoint,
) -> Result<Endpoint, Failure> {
    let own = plugin
        .variables
        .subjects()
        .filter(|subject| !subject.foreign && subject.workload.is_some());
    let serving: Vec<_> = own
        .filter_map(|subject| {
            Some((
                subject,
                subject
                    .endpoints
                    .iter()
                    .find(|endpoint| endpoint.port == declared.port)?,
            ))
        })
        .collect();
    let (subject, first) = serving.first().ok_or_else(|| {
        format!(
            "plugin.yaml: connect.endpoints.{name}: no Service has the port `{}`",
            declared.port
        )
    })?;
    let ports = &plugin.bundle.descriptor.ports;
    let own = ports.iter().find(|port| port.name == declared.port);
    let port = own.map_or(first.number, |port| port.number);
    let service = if plugin.bundle.stack.is_some() && own.is_some_and(stack::is_for_clients) {
        &stack::client_service(plugin.variables.chain())
    } else {
        &first.service
    };
    Ok(Endpoint {
        name: name.to_owned(),
        scheme: declared.scheme.clone(),
        port,
        local_port: declared.local_port.unwrap_or(port),
        nodes: serving.iter().map(|(node, _)| node.id.clone()).collect(),
        service: format!("{service}.{}.svc:{}", subject.namespace, first.number),
        outside: first.outside.clone().unwrap_or_default(),
    })
}
