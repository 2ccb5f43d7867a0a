//! Decides whether a node signs for its callers, and what its WebSocket serves.

use chain_plugin_sdk::{Diagnostic, Severity, warning};
use quorum_service::Extra;
use quorum_service::rpc_proxy::{self, Signing};

use crate::options::Options;

/// Who can use the account of a node.
#[derive(Debug, Clone, Copy)]
pub struct Account {
    /// Whether the client unlocks the account at startup.
    pub is_unlocked: bool,
    /// Whether the account is unlocked although the user has not set `unlock`. Only the proxy then keeps callers from it.
    pub needs_proxy: bool,
    pub signing: Signing,
}

impl Account {
    /// Clique seals blocks with an unlocked account, and any node can be voted in. Unless the user asks for `unlock`, the proxy then
    /// refuses the signing methods.
    pub fn of(options: &Options, consensus: &str) -> Self {
        let has_flag = |flag| options.extra_args.iter().any(|word| name_of(word) == flag);
        let seals = consensus == "clique" && !has_flag("signer");
        let needs_proxy = !options.unlock && (seals || has_flag("unlock") && !options.personal_api);
        let refuses = needs_proxy || !(options.unlock || options.personal_api);
        Self {
            is_unlocked: options.unlock || seals,
            needs_proxy,
            signing: if refuses {
                Signing::Refused
            } else {
                Signing::Forwarded
            },
        }
    }

    /// Keeps WebSocket inside the pod if it would sign for its callers, because WebSocket bypasses the proxy. Returns a note that says
    /// how the unlocked account affects applications.
    pub fn protect(self, arguments: &mut Vec<String>, extra: &Extra) -> Option<Diagnostic> {
        if !self.needs_proxy {
            return None;
        }
        // The last value of a flag wins.
        let has_new_names = arguments.iter().any(|flag| flag == "--http");
        let flag = if has_new_names { "ws.addr" } else { "wsaddr" };
        arguments.push(format!("--{flag}=127.0.0.1"));
        Some(if rpc_proxy::guards_node(extra) {
            let message = "the nodes' accounts are unlocked, so only `connect` reaches WebSocket; `--client-unlock` opens it, and lets every caller sign";
            Diagnostic {
                severity: Severity::Info,
                ..warning("unlock", "", message)
            }
        } else {
            let message = "the nodes' accounts are unlocked, and any caller that bypasses the RPC proxy can sign with them";
            warning("unlock", "", message).hint("use `--rpc-proxy --rpc-admin=false`")
        })
    }
}

fn name_of(argument: &str) -> &str {
    let name = argument.split('=').next().unwrap_or_default();
    name.strip_prefix('-')
        .unwrap_or_default()
        .trim_start_matches('-')
}

/// Removes the namespaces that WebSocket must not serve from the user's `arguments`, and returns them.
pub fn close_websocket_apis(arguments: &mut [String], extra: &Extra) -> Vec<String> {
    let (mut closed, mut follows_flag) = (Vec::new(), false);
    for argument in arguments {
        let is_flag = matches!(name_of(argument), "ws.api" | "wsapi");
        let start = match argument.find('=') {
            Some(sign) if is_flag => Some(sign + 1),
            _ => follows_flag.then_some(0),
        };
        follows_flag = is_flag && start.is_none();
        let Some((flag, list)) = start.map(|start| argument.split_at(start)) else {
            continue;
        };
        let is_closed = |name: &&str| rpc_proxy::is_closed_on_websocket(extra, name);
        let (removed, mut kept): (Vec<&str>, Vec<&str>) = list.split(',').partition(is_closed);
        closed.extend(removed.into_iter().map(str::to_owned));
        // An empty list would select the client's default namespaces.
        if kept.is_empty() {
            kept.push("web3");
        }
        *argument = format!("{flag}{}", kept.join(","));
    }
    closed
}

#[cfg(test)]
mod tests {
    use quorum_service::{Nodes, fixture};
    use serde_json::json;

    use super::*;

    #[test]
    fn no_argument_publishes_the_websocket_of_an_unlocked_account() {
        let extra = Nodes::new(fixture::topology(1, 0)).extra;
        let mut arguments = ["--http", "--ws", "--ws.addr=0.0.0.0"]
            .map(String::from)
            .to_vec();
        Account::of(&Options::default(), "qbft").protect(&mut arguments, &extra);
        assert_eq!(arguments.len(), 3);
        Account::of(&Options::default(), "clique").protect(&mut arguments, &extra);
        assert_eq!(arguments[3], "--ws.addr=127.0.0.1");
    }

    #[test]
    fn extra_arguments_open_no_administrative_namespace_on_websocket() {
        let mut topology = fixture::topology(1, 0);
        let options = json!({"rpcProxy": true, "rpcAdmin": false, "rpcApis": ["eth", "debug"]});
        topology.extra = json!({"options": options}).to_string();
        let extra = Nodes::new(topology).extra;
        let mut arguments = [
            "--ws.api=eth,admin,debug",
            "-wsapi",
            "istanbul",
            "--identity",
            "admin",
        ]
        .map(String::from);
        assert_eq!(
            close_websocket_apis(&mut arguments, &extra),
            ["admin", "istanbul"]
        );
        assert_eq!(
            arguments,
            [
                "--ws.api=eth,debug",
                "-wsapi",
                "web3",
                "--identity",
                "admin"
            ]
        );
    }
}
