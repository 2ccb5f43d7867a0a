//! Decides whether a node signs for its callers, and what its WebSocket serves.

use chain_plugin_sdk::{Diagnostic, Severity, warning};
use quorum_service::rpc_policy::Policy;

use crate::options::Options;

/// Who can use the account of a node.
#[derive(Debug, Clone, Copy)]
pub struct Account {
    /// Whether the client unlocks the account at startup.
    pub is_unlocked: bool,
    /// Whether the account is unlocked although the user has not set `unlock`. Only the proxy then keeps callers from it.
    pub needs_proxy: bool,
    pub refuses_signing: bool,
}

impl Account {
    /// Clique seals blocks with an unlocked account, and any node except an RPC node can be voted in (`may_seal`). Unless the user asks for `unlock`, the proxy then
    /// refuses the signing methods.
    pub fn of(options: &Options, may_seal: bool) -> Self {
        let has_flag = |flag| options.extra_args.iter().any(|word| name_of(word) == flag);
        let seals = may_seal && !has_flag("signer");
        let needs_proxy = !options.unlock && (seals || has_flag("unlock") && !options.personal_api);
        Self {
            is_unlocked: options.unlock || seals,
            needs_proxy,
            refuses_signing: needs_proxy || !(options.unlock || options.personal_api),
        }
    }

    /// Removes from a policy what would let callers use the account.
    pub fn restrict(self, policy: Policy) -> Policy {
        Policy {
            refuses_signing: self.refuses_signing,
            has_websocket: policy.has_websocket && !self.needs_proxy,
            ..policy
        }
    }

    /// Keeps WebSocket inside the pod if it would sign for its callers, or if the node serves no applications. WebSocket bypasses the
    /// proxy's filter. Returns a note that says how the unlocked account affects applications.
    pub fn protect(
        self,
        arguments: &mut Vec<String>,
        policy: Option<&Policy>,
    ) -> Option<Diagnostic> {
        if policy.map_or(!self.needs_proxy, |policy| policy.has_websocket) {
            return None;
        }
        // The last value of a flag wins.
        let has_new_names = arguments.iter().any(|flag| flag == "--http");
        let flag = if has_new_names { "ws.addr" } else { "wsaddr" };
        arguments.push(format!("--{flag}=127.0.0.1"));
        self.needs_proxy.then(|| if policy.is_some_and(|policy| policy.guards_node) {
            let message = "the signers' accounts are unlocked, so only `connect` reaches their WebSocket; to serve WebSocket to applications, add `--rpc-nodes`";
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

/// Returns the value of the flag that lists the namespaces of WebSocket. An empty list would select the client's defaults.
pub fn websocket_apis(policy: &Policy) -> String {
    if policy.apis.is_empty() {
        "web3".to_owned()
    } else {
        policy.apis.join(",")
    }
}

/// Returns the namespaces that the user's `arguments` add to WebSocket. Also removes them, if the proxy guards the node.
pub fn close_websocket_apis(arguments: &mut [String], policy: &Policy) -> Vec<String> {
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
        let (kept, added): (Vec<&str>, Vec<&str>) =
            list.split(',').partition(|name| policy.serves(name));
        closed.extend(added.into_iter().map(str::to_owned));
        if policy.guards_node {
            let list = if kept.is_empty() {
                websocket_apis(policy)
            } else {
                kept.join(",")
            };
            *argument = format!("{flag}{list}");
        }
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
        let mut arguments = ["--http", "--ws", "--ws.addr=0.0.0.0"]
            .map(String::from)
            .to_vec();
        Account::of(&Options::default(), false).protect(&mut arguments, None);
        assert_eq!(arguments.len(), 3);
        Account::of(&Options::default(), true).protect(&mut arguments, None);
        assert_eq!(arguments[3], "--ws.addr=127.0.0.1");
    }

    #[test]
    fn extra_arguments_open_no_administrative_namespace_on_websocket() {
        let mut topology = fixture::topology(1, 0);
        let options = json!({"rpcProxy": true, "rpcAdmin": false, "rpcApis": ["eth", "debug"]});
        topology.extra = json!({"options": options}).to_string();
        let policy = Policy::of_chain(&Nodes::new(topology).extra).unwrap();
        let mut arguments = [
            "--ws.api=eth,admin,debug",
            "-wsapi",
            "istanbul",
            "--identity",
            "admin",
        ]
        .map(String::from);
        assert_eq!(
            close_websocket_apis(&mut arguments, &policy),
            ["admin", "istanbul"]
        );
        assert_eq!(
            arguments,
            [
                "--ws.api=eth,debug",
                "-wsapi",
                "eth,debug",
                "--identity",
                "admin"
            ]
        );
    }
}
