//! The hook `rotate` of the clients: replaces the key of a validator or member.
//!
//! The old key is voted out first, so it stops working early, and the node restarts while it has no vote.

use chain_plugin_sdk::async_operation::{AsyncOperation, Retry, StepRunner};
use chain_plugin_sdk::descriptor::{Descriptor, Operation};
use chain_plugin_sdk::quorum::Wait;
use chain_plugin_sdk::rotate::{self, Action, Arguments, Key, Plan};
use chain_plugin_sdk::{
    Act, CallContext, Diagnostic, Diagnostics, Exec, Host, Report, Request, Topology, reference,
    warning,
};
use quorum_formats::node_key::NodeKey;
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

use crate::facts::{ClientFacts, Identity, known};
use crate::fault::{refuse, refuse_with};
use crate::network::{NetworkView, parties};
use crate::nodes::party_of;
use crate::operation::step;
use crate::probe::ChainProbe;
use crate::vote::{self, Vote};
use crate::voting::{StoredChain, voting_address};
use crate::{CLIENT, Nodes, funded_account};

/// The name of the operation.
pub const NAME: &str = "rotate-key";
/// The name of the node key.
pub const NODE: &str = "node";
/// The name of a GoQuorum node's account key.
pub const ACCOUNT: &str = "account";
/// The name of GoQuorum's container. GoQuorum rereads its list of permitted nodes at each connection.
pub const GOQUORUM: &str = "quorum";

const BUNDLE: &str = "bundle.yaml";
const NODE_ID: &str = "node-id";
const PERMITTED_NODES: &str = "/etc/quorum/nodes/permissioned-nodes.json";
/// The timeout for a new peer list to reach the nodes. The kubelet updates a mounted `ConfigMap` within about two minutes.
const LIST_TIMEOUT_MS: u64 = 300_000;
const ACCOUNTS_STAY_VALID: &str =
    "an Ethereum account cannot be revoked; move its funds and contract roles to a new account";

/// Adds the key declarations that Besu and GoQuorum share to a client's descriptor. The node key can be rotated. The key of the funded
/// account cannot.
pub fn with_keys(client: Descriptor) -> Descriptor {
    client
        .with_key(NODE, &Key::coordinated(&["nodekey", NODE_ID]))
        .with_key(
            "funded-account",
            &Key::refused(funded_account::KEY, ACCOUNTS_STAY_VALID),
        )
}

/// Declares a key rotation operation that has permission to run commands in GoQuorum's container. The operation uses that permission to
/// wait until GoQuorum has reread its node lists.
pub fn goquorum_operation(name: &str) -> Operation {
    Operation {
        exec: vec![GOQUORUM.to_owned()],
        ..rotate::operation(name)
    }
}

/// Returns the public key that `rotate` has most recently generated for a node.
pub fn staged_node_id(host: &dyn Host, node: &str) -> Option<String> {
    String::from_utf8(host.kept(&reference(CLIENT, node, &rotate::staged(NODE_ID)))?).ok()
}

/// Returns the node IDs (public keys) that were retired by key rotations. A client without an allowlist of nodes must refuse connections
/// from these IDs.
pub fn banned_node_ids(host: &dyn Host) -> Vec<String> {
    Vec::from_iter(StoredChain::read(host).banned_nodes)
}

/// Returns a warning if the option `nodeKey` differs from the key of an existing node.
pub fn ignored_key(nodes: &Nodes, at: &CallContext<'_>) -> Option<Diagnostic> {
    let (stored, options) = (at.kept_text(NODE_ID)?, at.options::<Value>().ok()?);
    let given = NodeKey::parse(options.get("nodeKey")?.as_str()?);
    (!given.is_ok_and(|key| key.id().to_string() == stored)).then(|| {
        let name = nodes.name(&at.call.subject);
        let hint = format!(
            "remove the option; to replace the node's key, run: {}",
            nodes.command(&format!("rotate {name}"))
        );
        warning(
            "node-key",
            "/nodeKey",
            format!("`nodeKey` is ignored: {name} already has a different key"),
        )
        .hint(hint)
    })
}

/// A key rotation step that concerns the nodes' peer lists. These steps are the same for every consensus.
#[derive(Debug, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub enum PeerList {
    /// Waits until the nodes permit the new key, which is generated but not yet active.
    Permit,
    /// Waits until the nodes refuse this key, and closes its connections.
    Refuse(ClientFacts),
}

impl PeerList {
    /// Adds this step to a plan.
    pub fn add_to(&self, plan: &mut Plan) {
        let says = match self {
            Self::Permit => "wait until all nodes permit connections with the new key",
            Self::Refuse(_) => "wait until all nodes refuse connections with the old key",
        };
        plan.call(says, &json!({"peerList": self}));
    }

    /// Runs the step. Nodes that are down need no action, because they read the current peer list when they start.
    pub async fn run(
        &self,
        runner: &StepRunner,
        probe: &ChainProbe,
        staged: &str,
    ) -> Result<Report, Diagnostics> {
        let (key, outdated_code) = match self {
            Self::Permit => (staged, 1),
            Self::Refuse(old) => (old.node_id.as_str(), 0),
        };
        let mut retry = Retry::new(runner, 2000, LIST_TIMEOUT_MS);
        for id in probe.own_ids() {
            let command = ["grep", "-q", key, PERMITTED_NODES]
                .map(str::to_owned)
                .to_vec();
            let search = Exec {
                container: GOQUORUM.to_owned(),
                command,
                stdin: Vec::new(),
                tty: false,
            };
            // A missing or crashed container is down. Any other failure leaves the node's list unknown.
            while runner
                .act(step(id, "", 0, Act::Exec(search.clone())))
                .await
                .answer
                .map_or_else(
                    |failure| !["not-found", "refused"].contains(&failure.kind.as_str()),
                    |found| found.code == outdated_code,
                )
            {
                if !retry.wait(id, "").await {
                    let name = probe.nodes.name(id);
                    return Err(refuse_with(
                        NAME,
                        "",
                        format!("{name} still has the old node list"),
                        probe.nodes.command(&format!("restart {name}")),
                    ));
                }
            }
            if let Self::Refuse(old) = self {
                let _ = probe
                    .call(runner, id, "admin_removePeer", &json!([old.enode]))
                    .await;
            }
        }
        Ok(Report::from_text(""))
    }
}

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Step {
    /// The step that votes to add or remove the node's current address as a validator.
    Vote {
        join: bool,
    },
    PeerList(PeerList),
    /// Adds a node ID to the banned nodes.
    Ban(String),
}

/// Starts the key rotation hook. `has_node_list` is true if the client accepts only the peers in its node list.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
    has_node_list: bool,
) -> Result<AsyncOperation, Diagnostics> {
    let Arguments { subject, key, step } = Arguments::<Step>::of(request)?;
    let probe = ChainProbe::new(topology.clone(), host)?;
    let address =
        voting_address(host, &subject, probe.consensus.identity).map(|address| address.to_string());
    match step {
        Some(Step::Vote { join }) => {
            let request = Request {
                args: json!({"validator": address}).to_string(),
                ..request.clone()
            };
            let vote = Vote::new(topology, &request, host, join)?;
            Ok(AsyncOperation::new(request.now_ms, |runner| async move {
                let bundle = if join {
                    missing_bundle(&runner, &probe, &subject).await
                } else {
                    None
                };
                let mut report = vote.in_rotation(bundle.clone()).run(runner).await?;
                if let Some(wait) = bundle.filter(|_| !vote::is_decided(&report)) {
                    let message = format!("send a bundle with the new key to {}", wait.party);
                    report.notes.insert(
                        0,
                        warning(NAME, "", message).hint(export_command(&probe.nodes)),
                    );
                }
                Ok(if vote::is_decided(&report) {
                    report
                } else {
                    rotate::pending(report)
                })
            }))
        }
        Some(Step::PeerList(list)) => {
            let staged = staged_node_id(host, &subject).unwrap_or_default();
            Ok(AsyncOperation::new(request.now_ms, |runner| async move {
                list.run(&runner, &probe, &staged).await
            }))
        }
        Some(Step::Ban(id)) => {
            let mut stored = StoredChain::read(host);
            stored.banned_nodes.insert(id);
            Ok(AsyncOperation::new(request.now_ms, |runner| async move {
                stored.store(&runner).await.map(|()| Report::from_text(""))
            }))
        }
        None if key == ACCOUNT && probe.consensus.identity != Identity::Account => {
            Err(refuse(NAME, "", ACCOUNTS_STAY_VALID))
        }
        None if probe.is_raft() || ![NODE, ACCOUNT].contains(&key.as_str()) => {
            Ok(AsyncOperation::ready(Report::from_table(&Plan::default())))
        }
        None => {
            // Look up the node's current identity, so that the other nodes can refuse it after the rotation. Skip this if the stack plugin
            // runs the hook, because only a client plugin can make nodes refuse a peer.
            let old = known(host, &subject, CLIENT)
                .filter(|_| key == NODE && request.role != crate::STACK_ROLE);
            let may_vote = vote::check_no_contract(request);
            Ok(AsyncOperation::new(request.now_ms, |runner| async move {
                plan(
                    &runner,
                    &probe,
                    (&subject, &key),
                    old,
                    has_node_list,
                    may_vote,
                )
                .await
            }))
        }
    }
}

/// Plans the rotation of a node's key. If the rotation changes the node's peer identity, the parameter `old` holds the current identity.
async fn plan(
    runner: &StepRunner,
    probe: &ChainProbe,
    (id, key): (&str, &str),
    old: Option<ClientFacts>,
    has_node_list: bool,
    may_vote: Result<(), Diagnostics>,
) -> Result<Report, Diagnostics> {
    let (nodes, name) = (&probe.nodes, probe.nodes.name(id));
    let states = probe.states(runner, probe.own_ids()).await;
    let top = states.iter().find(|state| !state.validators.is_empty());
    let top = top.ok_or_else(|| {
        refuse_with(
            NAME,
            "",
            "no node reports the validators",
            nodes.chain_command("doctor"),
        )
    })?;
    let votes = probe.is_validator(top, id)
        && (key == ACCOUNT) == (probe.consensus.identity == Identity::Account);
    let mut plan = Plan::generate();
    if votes {
        may_vote?;
        if top.validators.len() == 1 {
            let message = format!(
                "{name} is the only validator, and another validator must produce blocks while its key changes"
            );
            return Err(refuse_with(
                NAME,
                "",
                message,
                format!(
                    "add a node, and then run: {}",
                    nodes.command("run add-validator validator=NODE")
                ),
            ));
        }
        plan.call(
            format!(
                "vote the old key out, which leaves {} of {} validators",
                top.validators.len() - 1,
                top.validators.len()
            ),
            &Step::Vote { join: false },
        );
    }
    if has_node_list && old.is_some() {
        PeerList::Permit.add_to(&mut plan);
    }
    plan.add(
        format!("restart {name} with the new key, and update the peer lists"),
        Action::Activate,
    );
    if votes {
        plan.call("vote the new key in", &Step::Vote { join: true });
    }
    match old {
        Some(old) if has_node_list => PeerList::Refuse(old).add_to(&mut plan),
        Some(old) => {
            plan.call("ban the old key", &Step::Ban(old.node_id));
            // Add a second activation step to roll out the changed pods. The key is already active, so the step has no other effect.
            plan.add(
                "restart all nodes one at a time, so that they refuse the old key",
                Action::Activate,
            );
        }
        None => {}
    }
    let funds = (key == ACCOUNT).then(|| {
        warning(
            NAME,
            "",
            "the funds of the old account do not move; transfer them first",
        )
    });
    Ok(Report {
        notes: funds.into_iter().chain(parties_warning(probe)).collect(),
        ..Report::from_table(&plan)
    })
}

/// Returns a warning if other operators have the node's key in their peer lists.
pub fn parties_warning(probe: &ChainProbe) -> Option<Diagnostic> {
    probe.is_shared().then(|| {
        let hint = format!(
            "after the node restarts, send them a new bundle from `{}`",
            export_command(&probe.nodes)
        );
        warning(NAME, "", "other parties must update their peer lists").hint(hint)
    })
}

/// Returns a message that asks other parties to accept the new key of the node `id`. It names the parties that are not connected to the
/// node, since they cannot connect without that key. Returns `None` if all parties are connected.
async fn missing_bundle(runner: &StepRunner, probe: &ChainProbe, id: &str) -> Option<Wait> {
    probe.nodes.all().find(|node| node.foreign)?;
    let view = NetworkView::observe(runner, probe, &probe.states(runner, [id]).await).await;
    let ids = || view.others().map(|member| member.id.as_str());
    let connected: Vec<_> = ids()
        .filter(|id| view.is_connected(id))
        .map(party_of)
        .collect();
    Some(Wait::new(
        parties(ids().filter(|id| !connected.contains(&party_of(id))))?,
        format!("accept the new key of {}", probe.nodes.name(id)),
        format!("kubectl chain join -f {BUNDLE} -n NAMESPACE"),
    ))
}

fn export_command(nodes: &Nodes) -> String {
    format!("{} > {BUNDLE}", nodes.chain_command("export"))
}
