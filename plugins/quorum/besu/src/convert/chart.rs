//! Converts the live objects of Consensys' charts `besu-genesis` and `besu-node` to a chain that takes over their nodes.
//!
//! The chain starts stopped. Each new workload refers to the old StatefulSet that it replaces, and uses the same PVC. It also has the
//! labels that the old Service selects. The command `take-over` then moves the nodes.

mod command;
mod node;

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::{Diagnostics, warning};
use quorum_formats::besu_releases;
use quorum_formats::enode::Enode;
use quorum_formats::extra_data::bft::Dialect;
use quorum_formats::genesis::besu;
use quorum_formats::live_objects::{LiveObjects, text};
use quorum_service::fault::{at as fault_at, refuse, refuse_with};
use quorum_service::{CLIENT, CONSENSUS, EVM, rpc_policy};
use serde_json::{Map, Value, json};

use self::node::OldNode;
use super::permissions::{Enforced, Lists};
use super::translation::{Omission, Translation, join};
use super::{CODE, info};
use crate::schedule::config_of;

/// The label that identifies the chart's workloads. The first path matches a list of objects, and the second path matches a single object.
pub const KEYS: [&str; 2] = [
    "/items/*/metadata/labels/app.kubernetes.io~1name=besu-statefulset",
    "/metadata/labels/app.kubernetes.io~1name=besu-statefulset",
];

pub const EXPORT_HINT: &str =
    "to export all required objects, run: kubectl get statefulsets,configmaps,secrets,pvc -o yaml";

/// Returns the chain file, or all reasons why nodes cannot be taken over. `given` is a permissions file that the user has passed.
pub fn read(texts: &[&str], given: Option<&Lists>) -> Result<(Value, Diagnostics), Diagnostics> {
    let mut live = LiveObjects::default();
    if !texts.iter().all(|text| live.take(text)) {
        let message = "expected only Kubernetes objects";
        return Err(refuse_with(CODE, "", message, EXPORT_HINT));
    }
    let name = ["metadata", "labels", "app.kubernetes.io/name"];
    let sets = live.of_kind("StatefulSet");
    let sets = sets.filter(|set| text(set, &name) == Some("besu-statefulset"));
    let (mut nodes, mut faults) = (Vec::new(), Diagnostics::new());
    for set in sets {
        match OldNode::read(set, &live) {
            Ok(node) => nodes.push(node),
            Err(reasons) => faults.extend(reasons),
        }
    }
    let (options, permission_notes) = permissions(&mut nodes, given);
    if !faults.is_empty() {
        return Err(faults);
    }
    let Some(first) = nodes.first() else {
        let message = "the objects include no StatefulSet of the chart besu-node";
        return Err(refuse_with(CODE, "", message, EXPORT_HINT));
    };
    let differs =
        |node: &&OldNode| node.genesis != first.genesis || node.namespace != first.namespace;
    if let Some(other) = nodes.iter().find(differs) {
        let message = format!(
            "{} and {} have different namespaces or genesis files",
            first.workload, other.workload
        );
        return Err(refuse_with(
            CODE,
            "",
            message,
            "export one network at a time",
        ));
    }
    let partners = partners(&nodes);
    let chain = json!({"metadata": {"namespace": first.namespace}, "spec": spec(first, &nodes, &partners, options)?});
    Ok((chain, [permission_notes, notes(&nodes, &partners)].concat()))
}

/// Returns the chain-wide options for the nodes' permissions files, and notes. Adds the nodes of a node list to the peers.
fn permissions(nodes: &mut [OldNode], given: Option<&Lists>) -> (Map<String, Value>, Diagnostics) {
    let (mut options, mut messages) = (Map::new(), Diagnostics::new());
    let mut warn = |message: &str, hint: &str| messages.push(warning(CODE, "", message).hint(hint));
    let enforced = Enforced {
        accounts: nodes.iter().any(|node| node.enforced.accounts),
        nodes: nodes.iter().any(|node| node.enforced.nodes),
    };
    let restricted = nodes.iter().filter(|node| node.enforced.accounts);
    let mut accounts: BTreeSet<_> = restricted.map(|node| &node.lists.accounts).collect();
    let exported = Lists {
        accounts: accounts
            .pop_first()
            .filter(|_| accounts.is_empty())
            .cloned()
            .unwrap_or_default(),
        nodes: nodes
            .iter()
            .flat_map(|node| node.lists.nodes.clone())
            .collect(),
    };
    let file_hint = "to use a node's current file instead, pass it with another -f";
    if given.is_none() && !accounts.is_empty() {
        warn(
            "the nodes have different account lists, but a chain has one list",
            file_hint,
        );
    } else if given.is_none() && !exported.accounts.is_empty() {
        warn(
            "the account list comes from the exported objects, which lack changes made on a volume or through the PERM API",
            file_hint,
        );
    }
    let open = nodes
        .iter()
        .filter(|node| enforced.accounts && !node.enforced.accounts);
    let open = join(open.map(|node| &node.name));
    if !open.is_empty() {
        warn(
            &format!("{open} had no account list, but `allowedAccounts` applies to all nodes"),
            "check that the list has the senders that use these nodes",
        );
    }
    if enforced.nodes {
        warn(
            "Besu's node list compares IP addresses, so the old nodes can reject a moved node",
            "after a node moves, pass its enode URL with the new pod's IP address to perm_addNodesToAllowlist on each old node",
        );
    }
    let lists = given.unwrap_or(&exported);
    messages.extend(enforced.convert(lists, &mut options));
    for node in nodes {
        if enforced.nodes {
            node.peers.extend(lists.nodes.clone());
        }
        node.translation.remove_replaced(&options);
    }
    (options, messages)
}

/// Returns the enode URLs of external peers. These are the peers that the old nodes connect to, excluding the old nodes themselves.
fn partners(nodes: &[OldNode]) -> Vec<String> {
    let own: BTreeSet<String> = nodes.iter().map(|node| node.id.to_string()).collect();
    let mut seen = own;
    let listed = nodes.iter().flat_map(|node| &node.peers);
    let is_new = |url: &&String| {
        let id = url.parse::<Enode>().map(|enode| enode.id.to_string());
        seen.insert(id.unwrap_or_else(|_| (*url).clone()))
    };
    listed.filter(is_new).cloned().collect()
}

/// Returns the value that most nodes have. `None` stands for a missing value.
fn most_common<'a>(values: impl Iterator<Item = Option<&'a Value>>) -> Option<&'a Value> {
    let mut counts: BTreeMap<String, (usize, Option<&Value>)> = BTreeMap::new();
    for value in values {
        counts
            .entry(json!(value).to_string())
            .or_insert((0, value))
            .0 += 1;
    }
    // A node cannot unset a chain-wide value, so share a value only if every node has one.
    let is_complete = counts.values().all(|(_, value)| value.is_some());
    let (_, value) = counts.into_values().max_by_key(|(count, _)| *count)?;
    value.filter(|_| is_complete)
}

/// Splits the nodes' maps into chain-wide values and per-node differences.
fn share(maps: &[&Map<String, Value>]) -> (Map<String, Value>, Vec<Map<String, Value>>) {
    let keys: BTreeSet<&String> = maps.iter().flat_map(|map| map.keys()).collect();
    let common = |key: &String| most_common(maps.iter().map(|map| map.get(key))).cloned();
    let shared = keys
        .into_iter()
        .filter_map(|key| Some((key.clone(), common(key)?)));
    let shared: Map<String, Value> = shared.collect();
    let own = maps.iter().map(|map| {
        let mut own = (*map).clone();
        own.retain(|key, value| shared.get(key) != Some(value));
        own
    });
    let own = own.collect();
    (shared, own)
}

fn spec(
    first: &OldNode,
    nodes: &[OldNode],
    partners: &[String],
    permissions: Map<String, Value>,
) -> Result<Value, Diagnostics> {
    let config = config_of(&first.genesis);
    let mut kinds = [("qbft", Dialect::Qbft), ("ibft2", Dialect::Ibft2)].into_iter();
    let kinds = kinds
        .by_ref()
        .filter(|(kind, _)| besu::setting(&config, kind).is_some());
    let kinds: Vec<_> = kinds.collect();
    // A network that has migrated from IBFT 2.0 to QBFT has both sections.
    let Some(((consensus, _), (_, dialect))) = kinds.first().zip(kinds.last()) else {
        let message = "the genesis file has neither `config.qbft` nor `config.ibft2`; Besu 26.4 removed Clique";
        return Err(refuse(CODE, "", message));
    };
    let block = besu::parse(&first.genesis).map_err(fault_at("genesis", ""))?;
    let founders = besu::validators(&block.extra_data, *dialect).unwrap_or_default();
    let is_founder = |node: &OldNode| founders.contains(&node.id.address());
    let has_founders = nodes.iter().any(is_founder) || !partners.is_empty();

    let each =
        |part: fn(&OldNode) -> &Map<String, Value>| nodes.iter().map(part).collect::<Vec<_>>();
    let (mut client, clients) = share(&each(|node| &node.container));
    let (mut options, own_options) = share(&each(|node| &node.translation.options));
    let (storage, storages) = share(&each(|node| &node.storage));
    let mut entries = Vec::new();
    let parts = clients.into_iter().zip(own_options).zip(storages);
    for (node, ((mut client, mut options), storage)) in nodes.iter().zip(parts) {
        options.extend(node.key_options.clone());
        client.insert("options".into(), options.into());
        let mut entry = json!({"name": node.name, "services": {CLIENT: client}});
        let votes_later = has_founders && !is_founder(node);
        let mut own = Map::new();
        own.extend(votes_later.then(|| ("validator".to_owned(), json!(false))));
        // The node's own list keeps its old Service from serving more than before.
        own.extend((!node.is_open()).then(|| (rpc_policy::APIS.to_owned(), json!(node.apis))));
        let optional = [
            ("options", (!own.is_empty()).then(|| own.into())),
            ("storage", (!storage.is_empty()).then(|| storage.into())),
            (
                "placement",
                (!node.placement.is_empty()).then(|| json!(node.placement)),
            ),
        ];
        if let Some(fields) = entry.as_object_mut() {
            fields.extend(
                optional
                    .into_iter()
                    .filter_map(|(key, value)| Some((key.into(), value?))),
            );
        }
        entries.push(entry);
    }
    let by_name = |value: fn(&OldNode) -> String| -> Value {
        nodes
            .iter()
            .map(|node| (node.name.clone(), value(node)))
            .collect()
    };
    // End the text with a newline, so that the option's value is read as file content and not as a path.
    options.insert(
        "genesis".into(),
        format!("{}\n", first.genesis.trim_end()).into(),
    );
    options.extend(permissions);
    options.insert("dataAtRoot".into(), true.into());
    options.insert("formerHosts".into(), by_name(OldNode::host));
    if !partners.is_empty() {
        options.insert("bootnodes".into(), partners.into());
    }
    client.insert("plugin".into(), "besu".into());
    client.insert("options".into(), options.into());
    let secrets: BTreeSet<&String> = nodes.iter().flat_map(|node| &node.pull_secrets).collect();
    Ok(json!({
        "stack": EVM,
        "stopped": true,
        // The old pods and the applications must be able to reach the new pods as they reached the old ones.
        "options": {"networkPolicy": false, "rpcAdmin": nodes.iter().any(OldNode::is_open)},
        "images": {"pullSecrets": secrets},
        "services": {CLIENT: client, CONSENSUS: {"plugin": consensus}},
        "storage": storage,
        "nodes": entries,
        "nodeClaims": by_name(|node| node.claim.clone()),
        "patches": nodes.iter().map(OldNode::patch).collect::<Value>(),
    }))
}

fn notes(nodes: &[OldNode], partners: &[String]) -> Diagnostics {
    let mut all = Translation::default();
    for (omission, names) in nodes.iter().flat_map(|node| &node.translation.omitted) {
        let omission = match omission {
            Omission::NoEffect => Omission::NoEffect,
            // Report the remaining files as managed by the chain, because the converter has already read them.
            _ => Omission::Managed,
        };
        all.omitted
            .entry(omission)
            .or_default()
            .extend(names.clone());
    }
    let mut messages = all.notes();
    let images = nodes.iter().map(|node| &node.image);
    let unnamed = images.filter(|image| besu_releases::of_image(image).is_none());
    let unnamed: BTreeSet<&String> = unnamed.collect();
    if !unnamed.is_empty() {
        let message = format!(
            "the tag of {} names no Besu version; assuming the newest",
            join(unnamed)
        );
        messages
            .push(warning(CODE, "", message).hint("add `--client-version VERSION` to `create`"));
    }
    if !partners.is_empty() {
        messages.push(info(
            CODE,
            format!(
                "{} listed peers are not among these nodes, and become `bootnodes`",
                partners.len()
            ),
        ));
    }
    let addresses = nodes.iter().map(|node| {
        let (service, namespace) = (&node.workload, &node.namespace);
        format!(
            "\n  enode://{}@{service}.{namespace}.svc.cluster.local:30303",
            node.id
        )
    });
    messages.push(info(CODE, format!(
        "a node's pod name, such as {}, stops resolving when the node moves; partners that dial or discover the nodes must list their Services as static nodes:{}",
        nodes.first().map(OldNode::host).unwrap_or_default(),
        addresses.collect::<String>()
    )));
    let has_keys = nodes
        .iter()
        .any(|node| node.key_options.contains_key("nodeKey"));
    messages.extend(has_keys.then(|| {
        warning(
            CODE,
            "",
            "the converted chain contains the private keys of the nodes",
        )
        .hint("if you save it, delete the file after `create`, which stores the keys in Secrets")
    }));
    messages.push(info(
        CODE,
        "no node starts yet; `kubectl chain take-over` moves the nodes one at a time",
    ));
    messages
}
