//! Takes over a running qubernetes network, with its volumes, keys, genesis block and Service names.
//!
//! The converted file describes the network, and the cluster's objects show where its data is. The result is a stopped chain, in which each
//! new workload refers to the old workload that it replaces. `kubectl chain take-over` then migrates the nodes one at a time. New pods also
//! get the old pods' labels, so the existing Services route to both.

use std::collections::BTreeSet;

use chain_plugin_sdk::{Diagnostics, error};
use quorum_formats::address::Address;
use quorum_formats::genesis::summary::{Kind, Summary};
use quorum_formats::live_objects::{Container, LiveObjects, template_labels};
use quorum_formats::node_key::NodeKey;
use quorum_service::fault::{at as fault_at, info, refuse, refuse_with};
use quorum_service::take_over::{REPLACES, set};
use quorum_service::{CLIENT, PRIVACY};
use serde_json::{Map, Value, json};

/// The code of this module's diagnostics.
const CODE: &str = "take-over";
/// The hint with the command that exports all required objects.
const HINT: &str =
    "to export all required objects, run: kubectl get deployments,configmaps -o yaml";
/// The path of the genesis file in qubernetes containers.
const GENESIS: &str = "/etc/quorum/genesis/genesis-geth.json";
/// The client's data directory in the `goquorum` plugin. It is also the default of `QUORUM_DATA_DIR` in qubernetes.
const CLIENT_DATA: &str = "/etc/quorum/qdata/dd";
/// The privacy manager's data directory. It is also the default of `DDIR` in qubernetes.
const PRIVACY_DATA: &str = quorum_service::privacy::DATA;
/// The stack options that create an Ingress. They are removed, because the existing Ingress stays.
const INGRESS: [&str; 6] = [
    "ingress",
    "ingressHost",
    "ingressClass",
    "ingressTlsSecret",
    "ingressWs",
    "ingressPrivacy",
];

/// A running node, as described by the cluster's objects.
struct RunningNode<'a> {
    name: &'a str,
    labels: Map<String, Value>,
    client: Container<'a>,
    /// The name of the privacy manager's container, and the container itself.
    privacy: Option<(&'static str, Container<'a>)>,
}

/// The settings that a node needs to continue with its existing data and keys.
struct NodeSettings {
    /// The values to set, each with its JSON pointer in the node's entry.
    values: Vec<(String, Value)>,
    /// The patch for the node's workload.
    patch: Value,
    /// Whether the node is missing from the validator list in the genesis block.
    late: bool,
}

/// Changes a converted chain to use the volumes, keys and genesis block of the network in `live`.
///
/// Fails if the objects describe a different network, or lack something that a node needs.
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
            notes.push(info(CODE, format!(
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
        &format!("/spec/services/{CLIENT}/options/genesis"),
        json!(genesis),
    );
    // Qubernetes unlocks the accounts, and applications may rely on that.
    for option in ["unlock", "personalApi"] {
        let path = format!("/spec/services/{CLIENT}/options/{option}");
        set(chain, &path, json!(true));
    }
    keep_services(chain);
    if let Some(Value::Array(known)) = chain.pointer_mut("/spec/patches") {
        known.extend(patches);
    } else {
        set(chain, "/spec/patches", Value::Array(patches));
    }
    set(chain, "/spec/stopped", json!(true));
    notes.extend(remarks());
    Ok(notes)
}

/// Returns the node entries of a converted chain.
fn nodes(chain: &Value) -> impl Iterator<Item = &Value> {
    let nodes = chain.pointer("/spec/nodes").and_then(Value::as_array);
    nodes.into_iter().flatten()
}

/// Disables external Services, Ingresses and the `NetworkPolicy`. The existing objects stay in use, and old and new nodes must be able
/// to reach each other.
fn keep_services(chain: &mut Value) {
    set(chain, "/spec/options/networkPolicy", json!(false));
    if let Some(options) = chain
        .pointer_mut("/spec/options")
        .and_then(Value::as_object_mut)
    {
        options.retain(|name, _| !INGRESS.contains(&name.as_str()));
    }
    set(chain, "/spec/expose", json!({"type": "ClusterIP"}));
}

/// Returns the notes that the user should read before the migration.
fn remarks() -> Diagnostics {
    vec![info(
        CODE,
        "no node is started yet; `kubectl chain take-over` migrates the nodes one at a time, and the existing Services keep routing to them",
    )]
}

/// Returns the genesis file. Fails unless all nodes have the same file.
fn genesis(running: &[RunningNode<'_>]) -> Result<String, Diagnostics> {
    let files: BTreeSet<Option<String>> = running
        .iter()
        .map(|node| node.client.file(GENESIS))
        .collect();
    match (files.first().and_then(Option::as_ref), files.len()) {
        // End the text with a newline, so that the option's value is read as file content and not as a path.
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
    /// Finds the node's Deployment and containers in the cluster's objects.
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

    /// Returns the settings that let the node continue with its existing data and keys.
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
        let options = |role: &str, name: &str| format!("/services/{role}/options/{name}");
        let mut values = vec![
            ("/storage".to_owned(), json!({"claim": claim})),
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
            values.push(("/options/validator".to_owned(), json!(false)));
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

    /// Returns the address that would identify the node in the genesis block.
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

/// Builds a container patch that mounts `folder` of the existing PVC at `path`.
fn mount(container: &str, path: &str, folder: &str) -> Value {
    json!({"name": container, "volumeMounts": [{"mountPath": path, "subPath": folder}]})
}

/// Returns the errors that prevent a takeover. The node's running image must match the image in `qubernetes.yaml`, and its Raft ID must
/// match the node list.
fn check(chain: &Value, index: usize, node: &RunningNode<'_>) -> Diagnostics {
    let mut faults = Vec::new();
    let privacy = node.privacy.as_ref().map(|(_, container)| container);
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

/// Writes `settings` into a node's entry, and removes its key file options.
fn use_settings(entry: &mut Value, settings: Vec<(String, Value)>) {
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
    for (pointer, value) in settings {
        set(entry, &pointer, value);
    }
}

#[cfg(test)]
mod tests;
