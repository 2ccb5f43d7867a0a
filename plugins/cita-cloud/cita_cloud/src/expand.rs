//! Expands the user's spec into the objects that the plugins work on (subjects): the chain, the super admin's account, and the nodes.
//!
//! Existing subjects keep their ID, ordinal and creation time. Raft in v4.0.0 numbers its nodes from 0 without gaps. In that release, only
//! the last nodes can be removed, and a node's number never changes.

mod joined;

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::serde_json::{self, Value, json};
use chain_plugin_sdk::spec::ExpandSpec;
use chain_plugin_sdk::{Diagnostics, Endpoint, Subject, error};
use cita_cloud_formats::address::Address;
use cita_cloud_formats::syncthing::config::SYNC_PORT;
use cita_cloud_service::{Authorities, CHAIN, RELEASE, SUPER_ADMIN, raft_numbers, v6};
use plugin_pods::places::{PlannedNode, existing_nodes, places};

use crate::exposure::{self, ServiceType};
use crate::options::{self, Options};
use crate::{names, port_block, sync};

/// Maximum number of nodes before release 6.7. Syncthing's configuration takes about 770 bytes per node, and must fit into a
/// `ConfigMap` (1 MiB).
const MAX_SYNCTHING_NODES: usize = 1360;

/// Returns all subjects of the chain.
pub fn expand(
    spec: &ExpandSpec,
    existing: &[Subject],
    next: &BTreeMap<String, u32>,
    now_ms: u64,
) -> Result<Vec<Subject>, Diagnostics> {
    let options = options(spec)?;
    let is_current = spec.release == v6::RELEASE;
    if !is_current && spec.nodes.len() > MAX_SYNCTHING_NODES {
        let message = format!(
            "too many nodes: {}; this release supports at most {MAX_SYNCTHING_NODES}",
            spec.nodes.len()
        );
        let hint = format!("use fewer nodes, or `--release {}`", v6::RELEASE);
        return Err(vec![error("limit", "/nodes", message).hint(hint)]);
    }
    let mut places = places(spec, existing, next, now_ms)?;
    // In v4.0.0, assign the Raft numbers and check that a removal leaves no gap. Later releases identify nodes by address instead of by
    // number.
    let counts_nodes = spec.release == RELEASE || spec.release.is_empty();
    if counts_nodes {
        joined::renumber(spec, existing, next, now_ms, &mut places);
        check_removed(existing, &places)?;
    }
    check_names(spec, &places, &options)?;
    let count = match places.last() {
        // Compute the node count from the highest ordinal, so that it includes removed nodes. The ports of removed nodes stay reserved.
        Some(last) if !counts_nodes => last.ordinal.saturating_add(1),
        _ => u32::try_from(places.len()).unwrap_or(u32::MAX),
    };
    let clusters: BTreeSet<_> = places.iter().map(|place| &place.entry.cluster).collect();
    let blocks = port_block::all(spec, options.port_blocks.as_deref(), None)?;
    let is_spread = !is_current && (clusters.len() > 1 || blocks.iter().any(Option::is_some));
    let mut exposure = exposure::decide(&spec.expose, &options, count, is_spread)?;
    let blocks = port_block::all(spec, options.port_blocks.as_deref(), exposure.range(count))?;
    if is_current && options.expose_peers_only {
        let message =
            "release 6.7 does not publish its peer ports, so it does not support `exposePeersOnly`";
        let hint = "to keep the RPC inside the cluster, use `--expose-type ClusterIP`";
        return Err(vec![
            error("expose", "/options/exposePeersOnly", message).hint(hint),
        ]);
    }
    exposure.peers = (options.expose_peers_only || clusters.len() > 1)
        && exposure.for_peers().kind != ServiceType::ClusterIp;
    if is_current && exposure.peers {
        let message = "release 6.7 cannot use addresses that clusters assign later, because each node's certificate must include its hostname";
        let hint = "set `host` on each node or cluster to an address that reaches the node's UDP port 40000, and use `--expose-type ClusterIP`";
        return Err(vec![error("clusters", "/clusters", message).hint(hint)]);
    }
    let chain_born = find(existing, CHAIN).map_or(now_ms, |chain| chain.born_ms);
    let folder = format!("cita-cloud/{}", spec.chain);
    let chain = Subject {
        id: CHAIN.to_owned(),
        kind: "chain".to_owned(),
        name: spec.chain.clone(),
        parent: None,
        ordinal: 0,
        born_ms: chain_born,
        foreign: false,
        cluster: String::new(),
        namespace: spec.namespace.clone(),
        workload: None,
        endpoints: Vec::new(),
        folder: folder.clone(),
        extra: json!({"expose": exposure}).to_string(),
    };
    let mut subjects = vec![chain];
    // Keep an existing super admin account even if the user later sets the `superAdmin` option, because the account has a private key.
    let account = find(existing, SUPER_ADMIN);
    if options.super_admin.is_none() || account.is_some() {
        subjects.push(Subject {
            id: SUPER_ADMIN.to_owned(),
            kind: "account".to_owned(),
            name: "super-admin".to_owned(),
            parent: Some(CHAIN.to_owned()),
            ordinal: account.map_or_else(
                || next.get("account").copied().unwrap_or(0),
                |subject| subject.ordinal,
            ),
            born_ms: account.map_or(now_ms, |subject| subject.born_ms),
            foreign: account.is_some_and(|subject| subject.foreign),
            cluster: String::new(),
            namespace: spec.namespace.clone(),
            workload: None,
            endpoints: Vec::new(),
            folder: folder.clone(),
            extra: "{}".to_owned(),
        });
    }
    for place in &places {
        let block = blocks.get(place.index).copied().flatten();
        subjects.push(node(spec, place, &options, &folder, exposure.peers, block)?);
    }
    subjects.extend(
        existing
            .iter()
            .filter(|subject| subject.foreign && subject.kind == "node")
            .cloned(),
    );
    Ok(subjects)
}

fn find<'a>(existing: &'a [Subject], id: &str) -> Option<&'a Subject> {
    existing.iter().find(|subject| subject.id == id)
}

fn options(spec: &ExpandSpec) -> Result<Options, Diagnostics> {
    if spec.options.is_null() {
        return Ok(Options::default());
    }
    let options: Options = serde_json::from_value(spec.options.clone()).map_err(|fault| {
        vec![error(
            "options",
            "/options",
            format!("invalid options: {fault}"),
        )]
    })?;
    if let Some(admin) = &options.super_admin {
        admin.parse::<Address>().map_err(|fault| {
            vec![error(
                "super-admin",
                "/options/superAdmin",
                fault.to_string(),
            )]
        })?;
    }
    let older = [
        ("needMonitor", options.need_monitor),
        ("needDebug", options.need_debug),
        ("originalServices", options.original_services),
        ("portBlocks", options.port_blocks.is_some()),
    ];
    if spec.release == v6::RELEASE
        && let Some((name, _)) = older.into_iter().find(|(_, is_set)| *is_set)
    {
        let message = format!("`{name}` is supported only in releases before 6.7");
        let hint = if name == "portBlocks" {
            "remove the option; release 6.7 does not publish its peer ports"
        } else {
            "in release 6.7, use the `metrics` command for metrics and the `exec` command for a shell"
        };
        return Err(vec![
            error("release", &format!("/options/{name}"), message).hint(hint),
        ]);
    }
    if let Some(named) = &options.authorities {
        Authorities::parse(named)?;
        if spec.release == v6::RELEASE {
            let message = "release 6.7 does not support several parties, because each party would have its own certificate authority";
            return Err(vec![error("authorities", "/options/authorities", message)]);
        }
        if options.super_admin.is_none() {
            let message = "a super admin is required when several parties create a chain together";
            let hint = "pass the same `--super-admin` address for every party";
            return Err(vec![
                error("super-admin", "/options/superAdmin", message).hint(hint),
            ]);
        }
    }
    Ok(options)
}

/// Fails if removing nodes would leave a gap in the Raft numbers 0, 1, 2 and so on.
fn check_removed(existing: &[Subject], places: &[PlannedNode<'_>]) -> Result<(), Diagnostics> {
    let mut existing_nodes = existing_nodes(existing);
    existing_nodes.retain(|node| !raft_numbers::is_joined(node));
    let kept: BTreeSet<u32> = places.iter().map(|place| place.ordinal).collect();
    let stays = |node: &&&Subject| kept.contains(&node.ordinal);
    let last_kept = existing_nodes
        .iter()
        .filter(stays)
        .map(|node| node.ordinal)
        .max();
    let gone = existing_nodes
        .iter()
        .find(|node| !stays(node) && last_kept.is_some_and(|last| node.ordinal < last));
    let Some(gone) = gone else {
        return Ok(());
    };
    let last = existing_nodes.last().map_or("", |node| node.name.as_str());
    let message = format!(
        "node {} cannot be removed: raft IDs must be consecutive, so only the last node, {last}, can be removed",
        gone.name
    );
    Err(vec![
        error("nodes", "/nodes", message).hint(format!("remove {last} instead")),
    ])
}

/// Returns the name of a node's `StatefulSet` and Service.
fn workload(spec: &ExpandSpec, place: &PlannedNode<'_>, options: &Options) -> String {
    if options.whole_node_names {
        format!("{}-{}", spec.chain, place.name)
    } else {
        names::workload(&spec.chain, &place.name, place.ordinal)
    }
}

/// Refuses names that Kubernetes does not accept, and names that would give two objects the same name.
fn check_names(
    spec: &ExpandSpec,
    places: &[PlannedNode<'_>],
    options: &Options,
) -> Result<(), Diagnostics> {
    let mut faults = Vec::new();
    let mut names = BTreeSet::new();
    let mut services = BTreeSet::from([names::rpc(&spec.chain)]);
    for place in places {
        let workload = workload(spec, place, options);
        let why = if let Some(why) = names::node_name_error(&place.name, &workload) {
            Some(why)
        } else if !names.insert(place.name.clone()) {
            Some(format!("two nodes are named {}", place.name))
        } else {
            let monitor = options.need_monitor.then(|| names::monitor(&workload));
            let own = [
                names::executor(&workload),
                names::peers(&workload),
                workload,
            ];
            let mut own = own.into_iter().chain(monitor);
            let taken = own.find(|name| !services.insert(name.clone()));
            taken.map(|name| {
                format!(
                    "node name {}: another Service is already named {name}",
                    place.name
                )
            })
        };
        faults.extend(why.map(|why| error("name", &place.name_pointer(), why)));
    }
    if faults.is_empty() {
        Ok(())
    } else {
        Err(faults)
    }
}

/// Builds the topology entry (`Subject`) of one node. If `exposed` is set, the cluster assigns the node's external addresses, unless the
/// node has a fixed range of external ports (`block`).
fn node(
    spec: &ExpandSpec,
    place: &PlannedNode<'_>,
    options: &Options,
    folder: &str,
    exposed: bool,
    block: Option<u16>,
) -> Result<Subject, Diagnostics> {
    let cluster = place.entry.cluster.clone().unwrap_or_default();
    let settings = spec.clusters.get(&cluster);
    if !cluster.is_empty() && settings.is_none() {
        let path = format!("/nodes/{}/cluster", place.index);
        return Err(vec![error(
            "cluster",
            &path,
            format!("unknown cluster {cluster}"),
        )]);
    }
    let setting = |key: &str| {
        settings
            .and_then(|object| object.get(key))
            .and_then(Value::as_str)
    };
    let namespace = setting("namespace").unwrap_or(&spec.namespace).to_owned();
    let host = place.entry.host.as_deref().or_else(|| setting("host"));
    let workload = workload(spec, place, options);
    let endpoint = |port: &str, service: &str, number: u16, outside: Option<String>| Endpoint {
        port: port.to_owned(),
        service: service.to_owned(),
        number,
        outside,
    };
    let host = host.filter(|_| !exposed || block.is_some());
    let outside = |port: &str, number: u16| {
        let number = match block {
            Some(first) => port_block::outside(first, port)?,
            None => number,
        };
        host.map(|host| format!("{host}:{number}"))
    };
    let mut endpoints = Vec::new();
    for port in options::ports(&spec.services, "peers") {
        endpoints.push(endpoint(
            &port.name,
            &workload,
            port.number,
            outside(&port.name, port.number),
        ));
    }
    if spec.release != v6::RELEASE {
        endpoints.push(endpoint(
            sync::PORT,
            &workload,
            SYNC_PORT,
            outside(sync::PORT, SYNC_PORT),
        ));
    }
    for service in &spec.services {
        let name = match service.role.as_str() {
            "controller" => names::rpc(&spec.chain),
            "executor" => names::executor(&workload),
            _ => continue,
        };
        for port in service.ports.iter().filter(|port| port.reach == "clients") {
            // If the node has a fixed range of external ports (`block`), take the external address of each client port from that range, as
            // for the peer-to-peer ports. For other nodes, the Services determine the address.
            let address = block
                .filter(|_| !options.expose_peers_only)
                .and_then(|_| outside(&port.name, port.number));
            endpoints.push(endpoint(&port.name, &name, port.number, address));
        }
    }
    let mut extra = json!({"from": format!("/nodes/{}", place.index)});
    port_block::remember(&mut extra, block);
    Ok(Subject {
        id: format!("node/{}", place.name),
        kind: "node".to_owned(),
        name: place.name.clone(),
        parent: Some(CHAIN.to_owned()),
        ordinal: place.ordinal,
        born_ms: place.born_ms,
        foreign: false,
        cluster,
        namespace,
        workload: Some(format!("statefulset/{workload}")),
        endpoints,
        folder: format!("{folder}/{}", place.name),
        extra: extra.to_string(),
    })
}

#[cfg(test)]
mod tests;
