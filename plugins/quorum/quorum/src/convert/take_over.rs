//! Takes over a network of qubernetes that runs: its volumes, keys and genesis block, and the names by which it is reached.
//!
//! The converted file says what the network is, and the objects of the cluster where everything lies. The result is a chain
//! without a running pod, whose workloads say in whose place they step; `kubectl chain take-over` then moves one node after
//! the other. New pods have the labels of the old ones, too: so the Services that are there lead to both.

use std::collections::BTreeSet;

use chain_plugin_sdk::{Diagnostic, Diagnostics, Severity, error, warning};
use quorum_formats::address::Address;
use quorum_formats::genesis::summary::{Kind, Summary};
use quorum_formats::live_objects::{Container, LiveObjects, template_labels};
use quorum_formats::node_key::NodeKey;
use quorum_service::fault::{at as fault_at, refuse, refuse_with};
use quorum_service::{CLIENT, PRIVACY};
use serde_json::{Map, Value, json};

/// The code of its diagnostics.
const CODE: &str = "take-over";
/// The annotation by which the host knows the workload that a new one replaces.
const REPLACES: &str = "chain.dev/replaces";
/// The command that prints all objects.
const HINT: &str =
    "to export all required objects, run: kubectl get deployments,configmaps -o yaml";
/// Where the genesis file appears in the containers of qubernetes.
const GENESIS: &str = "/etc/quorum/genesis/genesis-geth.json";
/// Where the client of qubernetes has its data, unless the variable `QUORUM_DATA_DIR` says otherwise; and where the plugin
/// `goquorum` has them.
const CLIENT_DATA: &str = "/etc/quorum/qdata/dd";
/// The same for privacy managers, and their variable `DDIR`.
const PRIVACY_DATA: &str = quorum_service::privacy::DATA;
/// The options of the stack that make an Ingress: the one that is there stays.
const INGRESS: [&str; 6] = [
    "ingress",
    "ingressHost",
    "ingressClass",
    "ingressTlsSecret",
    "ingressWs",
    "ingressPrivacy",
];

/// What the objects say about one node.
struct RunningNode<'a> {
    name: &'a str,
    labels: Map<String, Value>,
    client: Container<'a>,
    /// The privacy manager, and the name of its container.
    privacy: Option<(&'static str, Container<'a>)>,
}

/// What a chain says about a node that goes on.
struct NodeSettings {
    /// Values by their places in the entry of the node.
    values: Vec<(Vec<&'static str>, Value)>,
    /// The patch of its workload.
    patch: Value,
    /// Whether the genesis block does not know it.
    late: bool,
}

/// Changes a converted chain so that it goes on with the volumes, keys and genesis block of the network in `live`.
///
/// # Errors
/// The objects do not describe the same network, or lack something that a node needs.
pub fn take_over(chain: &mut Value, live: &LiveObjects) -> Result<Diagnostics, Diagnostics> {
    let names: Vec<String> = nodes(chain)
        .filter_map(|node| Some(node.get("name")?.as_str()?.to_owned()))
        .collect();
    if names.is_empty() {
        let message = "cluster objects require a file that defines a network, but this file has no nodes of its own";
        return Err(refuse(CODE, "", message));
    }
    let mut running = Vec::with_capacity(names.len());
    let mut faults = Vec::new();
    for name in &names {
        match RunningNode::find(name, live) {
            Ok(node) => running.push(node),
            Err(why) => faults.extend(why),
        }
    }
    if faults.is_empty() {
        let all = running.iter().enumerate();
        faults.extend(all.flat_map(|(index, node)| check(chain, index, node)));
    }
    if !faults.is_empty() {
        return Err(faults);
    }
    let genesis = genesis(&running)?;
    let summary = Summary::parse(&genesis).map_err(fault_at("genesis", ""))?;
    let mut notes = Vec::new();
    let mut patches = Vec::new();
    for (index, node) in running.iter().enumerate() {
        let settings = node.settings(&summary)?;
        patches.push(settings.patch);
        if settings.late {
            notes.push(info(format!(
                "{} is not in the genesis block; it keeps the validator status that the other nodes voted for",
                node.name
            )));
        }
        if let Some(entry) = chain.pointer_mut(&format!("/spec/nodes/{index}")) {
            use_settings(entry, settings.values);
        }
    }
    set(
        chain,
        &["spec", "services", CLIENT, "options", "genesis"],
        json!(genesis),
    );
    keep_services(chain);
    if let Some(Value::Array(known)) = chain.pointer_mut("/spec/patches") {
        known.extend(patches);
    } else {
        set(chain, &["spec", "patches"], Value::Array(patches));
    }
    set(chain, &["spec", "stopped"], json!(true));
    notes.extend(remarks(chain));
    Ok(notes)
}

/// The nodes of a converted chain.
fn nodes(chain: &Value) -> impl Iterator<Item = &Value> {
    let nodes = chain.pointer("/spec/nodes").and_then(Value::as_array);
    nodes.into_iter().flatten()
}

/// Leaves out the Services and Ingresses that face outside, and the `NetworkPolicy`: those that are there go on, and nodes of
/// both kinds must reach each other.
fn keep_services(chain: &mut Value) {
    set(chain, &["spec", "options", "networkPolicy"], json!(false));
    if let Some(options) = chain
        .pointer_mut("/spec/options")
        .and_then(Value::as_object_mut)
    {
        options.retain(|name, _| !INGRESS.contains(&name.as_str()));
    }
    set(chain, &["spec", "expose"], json!({"type": "ClusterIP"}));
}

/// What to know before the nodes are moved.
fn remarks(chain: &Value) -> Diagnostics {
    let mut notes = vec![
        warning(
            CODE,
            "",
            "the generated chain.yaml contains the private keys of the nodes; keep it secret",
        )
        .hint("delete the file after the chain is created; the keys are then stored in Secrets"),
        info(
            "no node is started yet; `kubectl chain take-over` migrates the nodes one at a time, and the existing Services keep routing to them"
                .to_owned(),
        ),
    ];
    let patches = chain.pointer("/spec/patches").and_then(Value::as_array);
    let user = "/patch/spec/template/spec/securityContext/runAsUser";
    let mut patches = patches.into_iter().flatten();
    let has_user = patches.any(|patch| patch.pointer(user).is_some());
    if !has_user {
        let message = "the pods run as user 1000, but qubernetes ran them as root; if Kubernetes does not change file ownership on a \
         volume, change the owner first";
        let hint = "in the running qubernetes pod, run: chown -R 1000:1000 /etc/quorum/qdata";
        notes.push(warning(CODE, "", message).hint(hint));
    }
    notes
}

/// The genesis file that all nodes have.
fn genesis(running: &[RunningNode<'_>]) -> Result<String, Diagnostics> {
    let files: BTreeSet<Option<String>> =
        running.iter().map(|it| it.client.file(GENESIS)).collect();
    match (files.first().and_then(Option::as_ref), files.len()) {
        // An option with a line end is a text, and no path.
        (Some(text), 1) => Ok(format!("{}\n", text.trim_end())),
        _ => Err(refuse_with(
            CODE,
            "",
            "the exported objects have no genesis file that all nodes share",
            HINT,
        )),
    }
}

impl<'a> RunningNode<'a> {
    /// The node in the objects.
    fn find(name: &'a str, live: &'a LiveObjects) -> Result<Self, Diagnostics> {
        let deployment = format!("{name}-deployment");
        let lacks = |what: String| refuse_with(CODE, "", what, HINT);
        let found = live
            .find("Deployment", &deployment)
            .ok_or_else(|| lacks(format!("deployment {deployment} not found")))?;
        let container = |name: &str| Container::find(found, name, live);
        let client = container("quorum")
            .ok_or_else(|| lacks(format!("deployment {deployment} has no container quorum")))?;
        let privacy = ["tessera", "constellation"]
            .into_iter()
            .find_map(|name| Some((name, container(name)?)));
        let labels = template_labels(found);
        let labels = labels.map(|(key, text)| (key.to_owned(), json!(text)));
        Ok(Self {
            name,
            labels: labels.collect(),
            client,
            privacy,
        })
    }

    /// The settings with which the node goes on.
    fn settings(&self, genesis: &Summary) -> Result<NodeSettings, Diagnostics> {
        let lacks = |what: &str| {
            let message = format!("{}: the exported objects have no {what}", self.name);
            refuse_with(CODE, "", message, HINT)
        };
        let data = self.client.variable("QUORUM_DATA_DIR", CLIENT_DATA);
        let (claim, folder) = self
            .client
            .place(data)
            .ok_or_else(|| lacks("PVC for the client"))?;
        let key = self
            .client
            .file(&format!("{data}/geth/nodekey"))
            .ok_or_else(|| lacks("node key"))?;
        let account = self
            .client
            .file(&format!("{data}/keystore/key"))
            .ok_or_else(|| lacks("account"))?;
        let options = |role, name| vec!["services", role, "options", name];
        let mut values = vec![
            (vec!["storage"], json!({"claim": claim})),
            (options(CLIENT, "nodeKey"), json!(key.trim_end())),
            (options(CLIENT, "accountKey"), json!(account)),
        ];
        let mut containers = vec![mount("quorum", CLIENT_DATA, &folder)];
        if let Some((container, privacy)) = &self.privacy {
            let data = privacy.variable("DDIR", PRIVACY_DATA);
            let (own, folder) = privacy
                .place(data)
                .ok_or_else(|| lacks("PVC for the privacy manager"))?;
            if own != claim {
                let message = format!(
                    "{}: the client and the privacy manager use separate volumes, but a takeover requires one shared volume",
                    self.name
                );
                return Err(refuse(CODE, "", message));
            }
            let key = privacy
                .file(&format!("{data}/tm.key"))
                .ok_or_else(|| lacks("privacy manager key"))?;
            values.push((options(PRIVACY, "key"), json!(key)));
            containers.push(mount(container, PRIVACY_DATA, &folder));
        }
        let late = !genesis.members.is_empty()
            && !genesis
                .members
                .contains(&self.member(genesis, &key, &account)?);
        if late {
            values.push((vec!["options", "validator"], json!(false)));
        }
        let patch = json!({
            "target": {"kind": "StatefulSet", "name": format!("{{chain}}-{}", self.name)},
            "patch": {
                "metadata": {"annotations": {REPLACES: format!("deployment/{}-deployment", self.name)}},
                "spec": {"template": {
                    "metadata": {"labels": self.labels},
                    "spec": {"containers": containers},
                }},
            },
        });
        Ok(NodeSettings {
            values,
            patch,
            late,
        })
    }

    /// The address by which the genesis block may name the node.
    fn member(&self, genesis: &Summary, key: &str, account: &str) -> Result<Address, Diagnostics> {
        if genesis.consensus != Some(Kind::Clique) {
            let key = NodeKey::parse(key.trim_end()).map_err(fault_at("node-key", ""))?;
            return Ok(key.address());
        }
        let account: Value = serde_json::from_str(account).unwrap_or_default();
        let address = account.get("address").and_then(Value::as_str);
        let address = format!("0x{}", address.unwrap_or_default().trim_start_matches("0x"));
        address.parse().map_err(fault_at("account", ""))
    }
}

/// A container whose mount at `path` shows a folder of the claim that is there.
fn mount(container: &str, path: &str, folder: &str) -> Value {
    json!({"name": container, "volumeMounts": [{"mountPath": path, "subPath": folder}]})
}

/// What keeps a node from being taken over: another image than the file says, or a Raft ID that does not follow from the list.
fn check(chain: &Value, index: usize, node: &RunningNode<'_>) -> Diagnostics {
    let mut faults = Vec::new();
    let privacy = node.privacy.as_ref().map(|(_, it)| it);
    for (role, container) in [(CLIENT, Some(&node.client)), (PRIVACY, privacy)] {
        let own = format!("/spec/nodes/{index}/services/{role}/image");
        let shared = format!("/spec/services/{role}/image");
        let said = chain.pointer(&own).or_else(|| chain.pointer(&shared));
        let said = said.and_then(Value::as_str).unwrap_or_default();
        let runs = container.map_or("", Container::image);
        if !runs.is_empty() && runs != said {
            let message = format!("{} runs {runs}, but the file specifies {said}", node.name);
            let hint = "set the running version in the file; after the takeover, change versions with `kubectl chain apply`";
            faults.push(error(CODE, "", message).hint(hint));
        }
    }
    let number = index.saturating_add(1);
    if let Some(joined) = node
        .client
        .argument("--raftjoinexisting")
        .filter(|joined| *joined != number.to_string())
    {
        let message = format!(
            "{} has Raft ID {joined}, but its position in the node list implies {number}",
            node.name
        );
        let hint = "remove the node with raft.removePeer, take over the other nodes, then add it again with `kubectl chain apply`";
        faults.push(error(CODE, "", message).hint(hint));
    }
    faults
}

/// Puts settings into the entry of a node, in the place of files with keys.
fn use_settings(entry: &mut Value, settings: Vec<(Vec<&'static str>, Value)>) {
    for (role, files) in [
        (
            CLIENT,
            &["nodeKeyFile", "accountKeyFile", "accountPasswordFile"][..],
        ),
        (PRIVACY, &["keyFile"][..]),
    ] {
        let options = entry.pointer_mut(&format!("/services/{role}/options"));
        if let Some(options) = options.and_then(Value::as_object_mut) {
            options.retain(|name, _| !files.contains(&name.as_str()));
        }
    }
    for (path, value) in settings {
        set(entry, &path, value);
    }
}

/// Sets a value, and makes the maps on the way to it.
fn set(mut at: &mut Value, path: &[&str], value: Value) {
    for key in path {
        if !at.is_object() {
            *at = Value::Object(Map::new());
        }
        let Some(map) = at.as_object_mut() else {
            return;
        };
        at = map.entry((*key).to_owned()).or_insert(Value::Null);
    }
    *at = value;
}

fn info(message: String) -> Diagnostic {
    Diagnostic {
        severity: Severity::Info,
        ..warning(CODE, "", message)
    }
}

#[cfg(test)]
mod tests;
