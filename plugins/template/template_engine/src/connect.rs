//! The hook `connect`, from the section `connect` of `plugin.yaml`.

use std::collections::BTreeMap;

use chain_plugin_sdk::connect::{Answer, Arguments, Endpoint, Variable};
use chain_plugin_sdk::{
    Call, CallContext, Diagnostics, Host, Operate, Outcome, Plugin as _, Report, Request, Topology,
    Turn,
};
use minijinja::Value;
use serde::Deserialize;
use serde_json::Value as Json;

use crate::convert::to_text;
use crate::{Failure, TemplatePlugin, diagnostics};

/// The section `connect`.
#[derive(Default, Deserialize)]
pub struct Settings {
    endpoints: BTreeMap<String, DeclaredEndpoint>,
    variables: BTreeMap<String, Json>,
    /// The key for each private variable.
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

/// A run of the hook. It has no steps.
pub struct Connect(Answer);

impl Operate for Connect {
    fn start(topology: Topology, request: Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        let plugin = TemplatePlugin::open(topology)?;
        let arguments = serde_json::from_str(&request.args).unwrap_or_default();
        let call = Call {
            subject: request.subject,
            role: request.role,
            instance: request.instance,
            options: request.options,
            images: Vec::new(),
            now_ms: 0,
            renew: Vec::new(),
        };
        let context = CallContext { call: &call, host };
        answer(&plugin, &context, &arguments)
            .map(Self)
            .map_err(diagnostics)
    }

    fn next(&mut self, _: Vec<Outcome>, _: &dyn Host) -> Turn {
        Turn::Done(Report::from_table(&self.0))
    }
}

fn answer(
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
    let public_keys = plugin.public_keys(context);
    let mut scope = plugin
        .variables
        .of_call(context, &plugin.bundle, &public_keys)?;
    let urls = endpoints.iter().map(|it| (&it.name, arguments.url(it)));
    scope.insert("urls", Value::from_pairs(urls));
    let addresses = endpoints.iter().map(|it| (&it.name, arguments.address(it)));
    scope.insert("addresses", Value::from_pairs(addresses));
    let scope = Value::from_pairs(scope);
    let mut variables = Vec::new();
    for (name, declared) in &settings.variables {
        let value = to_text(&plugin.evaluate(declared, &scope)?)
            .map_err(|message| format!("plugin.yaml: connect.variables.{name}: {message}"))?;
        variables.push(Variable::new(name, value));
    }
    if arguments.credentials {
        // The host loads secrets on demand. If one is missing, it calls the hook again.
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

/// Finds the subjects that serve a declared endpoint.
fn endpoint(
    plugin: &TemplatePlugin,
    name: &str,
    declared: &DeclaredEndpoint,
) -> Result<Endpoint, Failure> {
    let own = plugin
        .variables
        .subjects()
        .filter(|it| !it.foreign && it.workload.is_some());
    let serving: Vec<_> = own
        .filter_map(|it| Some((it, it.endpoints.iter().find(|it| it.port == declared.port)?)))
        .collect();
    let (subject, first) = serving.first().ok_or_else(|| {
        format!(
            "plugin.yaml: connect.endpoints.{name}: no Service has the port `{}`",
            declared.port
        )
    })?;
    let ports = &plugin.bundle.descriptor.ports;
    let port = ports
        .iter()
        .find(|it| it.name == declared.port)
        .map_or(first.number, |it| it.number);
    Ok(Endpoint {
        name: name.to_owned(),
        scheme: declared.scheme.clone(),
        port,
        local_port: declared.local_port.unwrap_or(port),
        nodes: serving.iter().map(|(it, _)| it.id.clone()).collect(),
        service: format!(
            "{}.{}.svc:{}",
            first.service, subject.namespace, first.number
        ),
        outside: first.outside.clone().unwrap_or_default(),
    })
}
