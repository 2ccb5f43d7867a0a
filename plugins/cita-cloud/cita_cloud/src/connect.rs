//! The `connect` hook, which returns the network addresses of the controller and the executor. The KMS or crypto plugin adds the account to
//! the result.

use chain_plugin_sdk::connect::{Answer, Arguments, Endpoint, Snippet, Variable};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::serde_json::{from_str, json};
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Subject, Topology};
use cita_cloud_service::facts::ChainFacts;
use cita_cloud_service::{CHAIN, Nodes};
use plugin_pods::fault::at as fault_at;
use plugin_pods::operation::report;

use crate::options::Extra;
use crate::{current, names};

/// The name of the operation and of its hook.
pub const NAME: &str = "connect";

const CLDI: &str =
    r#"cldi -r "$CITA_CLOUD_CONTROLLER_ADDR" -e "$CITA_CLOUD_EXECUTOR_ADDR" get block-number"#;

/// Returns the operation's entry for the plugin descriptor.
pub fn operation() -> Operation {
    Operation {
        args: json!({"type": "object", "x-chain-addresses": true}),
        ..plugin_pods::descriptor::connect("show the addresses and chain ID for applications")
    }
}

/// Returns the connection settings for applications.
pub fn describe(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<Report, Diagnostics> {
    let args: Arguments = from_str(&request.args).map_err(fault_at("args", ""))?;
    let extra = Extra::of(&topology)?;
    let nodes = Nodes::new(topology);
    let mut answer = Answer {
        snippets: vec![Snippet::new("cldi", CLDI)],
        ..Answer::default()
    };
    for (role, variable) in [
        ("controller", "CITA_CLOUD_CONTROLLER_ADDR"),
        ("executor", "CITA_CLOUD_EXECUTOR_ADDR"),
    ] {
        if let Some(endpoint) = endpoint(&nodes, &extra, role) {
            let address = args.address(&endpoint);
            answer.variables.push(Variable::new(variable, address));
            answer.endpoints.push(endpoint);
        }
    }
    let facts = host.facts(CHAIN, "controller").into_iter();
    let chain = facts.filter_map(|(_, text)| from_str::<ChainFacts>(&text).ok());
    let chain_id = chain.map(|facts| Variable::new("CITA_CLOUD_CHAIN_ID", facts.chain_id));
    answer.variables.extend(chain_id);
    Ok(report("", &json!(answer), Vec::new()))
}

/// Returns the gRPC endpoint of a role, preferably in the primary cluster.
fn endpoint(nodes: &Nodes, extra: &Extra, role: &str) -> Option<Endpoint> {
    let port = extra
        .client_ports(role)
        .find(|port| port.purpose == "rpc")?;
    let mut serving: Vec<&Subject> = nodes.own().collect();
    serving.sort_by_key(|node| !node.cluster.is_empty());
    let first = *serving.first()?;
    let address = first.endpoints.iter().find(|own| own.port == port.name)?;
    // Choose the Service name. In release 6.7, the executor has its own Service only if the `exposeExecutor` option is set.
    let service = if role == "executor" && current::is_current(&nodes.topology) {
        current::executor_service(nodes, extra)
            .unwrap_or_else(|| names::workload_of(first).to_owned())
    } else {
        address.service.clone()
    };
    Some(Endpoint {
        name: role.to_owned(),
        scheme: String::new(),
        port: port.number,
        local_port: port.number,
        nodes: serving.iter().map(|node| node.id.clone()).collect(),
        service: format!("{service}.{}.svc:{}", first.namespace, port.number),
        outside: address.outside.clone().unwrap_or_default(),
    })
}
