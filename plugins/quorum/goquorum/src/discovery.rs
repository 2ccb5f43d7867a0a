//! GoQuorum's bootnodes, and the changes to its container for peer discovery.

use chain_plugin_sdk::{Diagnostics, warning};
use quorum_service::bootnodes::{self, Bootnodes, host_name};
use quorum_service::fault::refuse_with;
use serde_json::{Value, json};

use crate::node::ports;
use crate::options::Options;

const PATH: &str = "/bootnodes";

/// Returns the bootnodes from the option `bootnodes`. GoQuorum does not read bootnodes from the genesis file.
pub fn bootnodes(options: &Options) -> Bootnodes {
    Bootnodes::parse(&options.bootnodes, PATH)
}

/// Checks the bootnodes and returns warnings about them. Fails if a Raft chain has bootnodes.
pub fn check(options: &Options, consensus: &str) -> Result<Diagnostics, Diagnostics> {
    let all = bootnodes(options);
    let peering = all.peering(false);
    if peering.external_peers && consensus == "raft" {
        return Err(refuse_with(
            "bootnodes",
            PATH,
            "Raft does not use bootnodes: the members must add each node and assign its Raft ID",
            "remove `bootnodes`; to add another party, see docs/guides/evm.md",
        ));
    }
    let mut notes: Diagnostics = all.warnings().collect();
    if peering.discovery && options.permissioned {
        let message = "the nodes reject discovered peers, because `permissioned` admits only the bootnodes and the chain's nodes";
        let hint = "list every validator in `bootnodes` with `?discport=0`, or add `--client-permissioned=false`";
        notes.push(warning("bootnodes", PATH, message).hint(hint));
    }
    Ok(notes)
}

/// Enables discovery in the client's container, if a bootnode has a discovery port. The node advertises the IP address `host`.
pub fn enable(client: &mut Value, options: &Options, host: &str) {
    let all = bootnodes(options);
    let urls: Vec<String> = all.discoverable().map(ToString::to_string).collect();
    if urls.is_empty() {
        return;
    }
    let has_names = all.discoverable().any(|enode| host_name(enode).is_some());
    bootnodes::add_discovery(client, &ports());
    if let Some(Value::Array(arguments)) = client.get_mut("args") {
        arguments.retain(|argument| argument != "--nodiscover");
        if let Some(nat) = arguments
            .iter_mut()
            .find(|argument| **argument == "--nat=none")
        {
            *nat = json!(format!("--nat=extip:{host}"));
        }
        if !has_names {
            arguments.push(json!(format!("--bootnodes={}", urls.join(","))));
        }
    }
    if !has_names {
        return;
    }
    if let Some(Value::Array(variables)) = client.get_mut("env") {
        variables.push(json!({"name": "CHAIN_BOOTNODES", "value": urls.join(" ")}));
    }
    if let Some(Value::Array(command)) = client.get_mut("command") {
        let wrapper = [
            "sh",
            "-c",
            pod_script::include!("bootnodes.sh"),
            "bootnodes",
        ];
        command.splice(..0, wrapper.map(Value::from));
    }
}

#[cfg(test)]
mod tests {
    use quorum_service::fixture;

    use super::*;

    fn options(place: &str) -> Options {
        Options {
            bootnodes: vec![format!("enode://{}@{place}", fixture::key(0).id())],
            ..Options::default()
        }
    }

    fn container(options: &Options) -> Value {
        let mut client = json!({
            "command": ["sh", "start.sh"], "args": ["--nodiscover", "--nat=none"], "env": [], "ports": [],
        });
        enable(&mut client, options, "$(POD_IP)");
        client
    }

    #[test]
    fn only_a_bootnode_with_a_discovery_port_enables_discovery() {
        let by_address = options("192.0.2.1:30303");
        let client = container(&by_address);
        let flag = format!("--bootnodes={}", by_address.bootnodes[0]);
        assert_eq!(client["args"], json!(["--nat=extip:$(POD_IP)", flag]));
        let udp = json!({"name": "discovery", "containerPort": 30303, "protocol": "UDP"});
        assert_eq!(client["ports"], json!([udp]));
        assert_eq!(
            container(&options("192.0.2.1:30303?discport=0")),
            container(&Options::default())
        );
    }

    #[test]
    fn host_names_are_resolved_before_the_client_starts() {
        let by_name = options("boot.example:30303");
        let client = container(&by_name);
        assert_eq!(client["args"], json!(["--nat=extip:$(POD_IP)"]));
        assert_eq!(client["env"][1]["value"], by_name.bootnodes[0]);
        assert_eq!(client["command"][5], "start.sh");
    }

    #[test]
    fn raft_is_refused_and_permissioning_is_reported() {
        let discovering = options("192.0.2.1:30303");
        assert_eq!(check(&discovering, "raft").unwrap_err()[0].path, PATH);
        assert_eq!(check(&discovering, "qbft").unwrap().len(), 1);
        let listed = options("192.0.2.1:30303?discport=0");
        assert!(check(&listed, "qbft").unwrap().is_empty());
    }
}
