//! Hooks that control which nodes may connect to the chain. One hook validates a change to the client option `permissioned`. The other hook
//! runs when a party (another operator of the chain) is removed.

use std::collections::BTreeSet;

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::{
    Diagnostics, Host, Report, Request, Topology, before_apply, change, warning,
};
use quorum_formats::enode::Enode;
use serde_json::{Value, json};

use crate::facts::{ClientFacts, known};
use crate::fault::{at as fault_at, refuse_with};
use crate::network::{NetworkView, parties};
use crate::nodes::party_of;
use crate::probe::ChainProbe;
use crate::voting::StoredChain;
use crate::{CLIENT, Nodes};

/// The name of the hook that checks a change of `permissioned`.
pub const CHECK: &str = "check-admission";
/// The name of the hook that handles a removed party.
pub const REMOVE_PARTY: &str = "refuse-party";

const OPTION: &str = "permissioned";

/// The hooks for the descriptor of a client.
pub fn operations() -> [Operation; 2] {
    let hook = |name: &str, hook: &str, summary: &str| Operation {
        name: name.to_owned(),
        hook: hook.to_owned(),
        summary: summary.to_owned(),
        ..Operation::default()
    };
    [
        hook(
            CHECK,
            "before-change",
            "check that `permissioned` locks out no voter",
        ),
        Operation {
            covers: vec!["node".to_owned()],
            ..hook(
                REMOVE_PARTY,
                "before-apply",
                "refuse the nodes of a removed party",
            )
        },
    ]
}

fn is_permissioned(options: &Value) -> bool {
    options.get(OPTION) == Some(&Value::Bool(true))
}

/// Checks a change that turns on the option `permissioned`. Refuses the change if a connected voter is missing from the node list, because
/// that voter would be locked out.
pub fn check(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let asked: change::Arguments =
        serde_json::from_str(&request.args).map_err(fault_at("args", ""))?;
    let options: Value = serde_json::from_str(&request.options).map_err(fault_at("options", ""))?;
    let turns_on =
        asked.before.is_object() && !is_permissioned(&asked.before) && is_permissioned(&options);
    if !turns_on || asked.allow_quorum_loss {
        return Ok(AsyncOperation::ready(Report::from_text("")));
    }
    let bootnodes = options.get("bootnodes").and_then(Value::as_array);
    let bootnodes = bootnodes.into_iter().flatten().filter_map(Value::as_str);
    let listed: BTreeSet<String> = bootnodes
        .filter_map(|url| Some(Enode::parse_lenient(url).ok()?.id.address().to_string()))
        .collect();
    let probe = ChainProbe::new(topology, host)?;
    Ok(AsyncOperation::new(request.now_ms, |runner| async move {
        let ready = probe.own_ids();
        let ready = ready.filter(|id| asked.ready.iter().any(|ready| ready == id));
        let states = probe.states(&runner, ready).await;
        if states.is_empty() && probe.is_shared() {
            let message =
                format!("cannot check that `{OPTION}` locks out no voter: no node responds");
            let hint = "start the chain first, or use --allow-quorum-loss to skip this check";
            return Err(refuse_with(OPTION, "/permissioned", message, hint));
        }
        let view = NetworkView::observe(&runner, &probe, &states).await;
        let voters = view.voters().map(|voter| voter.id.as_str());
        let unlisted: Vec<&str> = voters
            .filter(|id| probe.nodes.subject(id).is_err() && !listed.contains(*id))
            .filter(|id| view.may_be_connected(id))
            .collect();
        if unlisted.is_empty() {
            return Ok(Report::from_text(""));
        }
        let message = format!(
            "`{OPTION}` would disconnect voters that are not in the node list: {}",
            unlisted.join(", ")
        );
        let hint = "first `join` the bundles of their parties, or add their enode URLs to the client option `bootnodes`";
        Err(refuse_with(OPTION, "/permissioned", message, hint))
    }))
}

/// Starts the hook that runs when parties are removed from the chain. The hook stores the node IDs of those parties. It may also restart
/// this party's nodes, so that they refuse connections from those IDs. The restart happens only if `can_ban` is true and the option
/// `permissioned` is off.
pub fn remove_party(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
    can_ban: bool,
) -> Result<AsyncOperation, Diagnostics> {
    let asked: before_apply::Arguments =
        serde_json::from_str(&request.args).map_err(fault_at("args", ""))?;
    let options: Value = serde_json::from_str(&request.options).map_err(fault_at("options", ""))?;
    let nodes = Nodes::new(topology);
    let ids = nodes.all().map(|node| &node.id).chain(asked.changed.keys());
    let staying = ids.filter(|id| !asked.removed.contains(*id));
    let staying: BTreeSet<&str> = staying.filter_map(|id| party_of(id)).collect();
    let removed = asked.removed.iter().map(String::as_str);
    let removed: Vec<&str> = removed
        .filter(|id| party_of(id).is_some_and(|party| !staying.contains(party)))
        .collect();
    let Some(party) = parties(removed.iter().copied()) else {
        return Ok(AsyncOperation::ready(Report::from_text("")));
    };
    if asked.plan {
        let mut warnings = Diagnostics::new();
        if !is_permissioned(&options) {
            let message = if can_ban {
                format!(
                    "your nodes restart one at a time to refuse the node keys of {party}, but still accept any other key"
                )
            } else {
                format!(
                    "your nodes disconnect {party}, but accept it again, because `{OPTION}` is off"
                )
            };
            let command = nodes.chain_command("apply --client-permissioned=true");
            let hint = format!("to accept only known nodes, run: {command}");
            warnings.push(warning(OPTION, "", message).hint(hint));
        }
        if let Some(others) = parties(
            nodes
                .all()
                .map(|node| node.id.as_str())
                .filter(|id| !removed.contains(id)),
        ) {
            let message = format!("{party} can use the chain until every party has removed it");
            let hint = format!(
                "ask {others} to run: kubectl chain join --remove {party} --chain {} -n NAMESPACE",
                nodes.topology.chain
            );
            warnings.push(warning("party", "", message).hint(hint));
        }
        let restarts = can_ban && !is_permissioned(&options);
        let restarted = nodes.all().filter(|node| restarts && !node.foreign);
        let restarted: Vec<&String> = restarted.map(|node| &node.id).collect();
        let text = Report::from_text("");
        return Ok(AsyncOperation::ready(Report {
            notes: warnings,
            table: json!({"restart": restarted}).to_string(),
            ..text
        }));
    }
    let mut stored = StoredChain::read(host);
    let keys = removed.iter().filter_map(|id| node_id(host, id));
    stored.former_nodes.extend(keys);
    Ok(AsyncOperation::new(request.now_ms, |runner| async move {
        stored.store(&runner).await.map(|()| Report::from_text(""))
    }))
}

fn node_id(host: &dyn Host, node: &str) -> Option<String> {
    known(host, node, CLIENT).map(|facts: ClientFacts| facts.node_id)
}

/// Returns the node IDs of removed parties. Omits a party that has joined again since its removal.
pub fn former_node_ids(nodes: &Nodes, host: &dyn Host) -> BTreeSet<String> {
    let mut former = StoredChain::read(host).former_nodes;
    if !former.is_empty() {
        for id in nodes.all().filter_map(|node| node_id(host, &node.id)) {
            former.remove(&id);
        }
    }
    former
}
