//! Converts each node's client settings: image, version, network ID and arguments.

use chain_plugin_sdk::Diagnostics;
use quorum_formats::qubernetes::{Image, NodeEntry, Qubernetes};
use quorum_formats::version::Version;
use quorum_service::fault::refuse_with;
use serde_json::{Map, json};

use super::QUBERNETES;
use super::notes::Notes;
use super::overlay::{ARGUMENTS, NodeService, Overlay};

/// The highest log level of the client.
const MAX_VERBOSITY: u8 = 5;

/// Arguments that the plugin `goquorum` sets itself, since the pod depends on their values.
const MANAGED_ARGUMENTS: [&str; 17] = [
    "--datadir",
    "--datadir.ancient",
    "--raftlogdir",
    "--nodekeyhex",
    "--ipcdisable",
    "--ipcpath",
    "--metrics.port",
    "--networkid",
    "--nodekey",
    "--keystore",
    "--password",
    "--port",
    "--raftport",
    "--rpcport",
    "--http.port",
    "--wsport",
    "--ws.port",
];

/// Converts the client settings of all nodes.
pub fn service(read: &Qubernetes, notes: &mut Notes) -> Result<Overlay, Diagnostics> {
    let mut all = Vec::new();
    for (index, node) in read.nodes.iter().enumerate() {
        all.push(of_node(node, index, notes));
    }
    if all.iter().any(|node| node.options.contains_key("version")) {
        for (one, node) in all.iter_mut().zip(&read.nodes) {
            let version = json!(node.client.version);
            one.options.insert("version".to_owned(), version);
        }
    }
    let images: Vec<&Image> = read.nodes.iter().map(|node| &node.client).collect();
    let reference_node = reference_node(&images, &read.genesis.quorum_version);
    if images
        .get(reference_node)
        .is_some_and(|image| image.version != read.genesis.quorum_version)
    {
        let reason = "no node runs this version; the genesis block is generated for the version of the first node";
        notes.warn_if_present(&["/genesis/Quorum_Version"], reason, None);
    }
    let loud = |node: &&NodeEntry| node.geth.verbosity > MAX_VERBOSITY;
    if let Some(node) = read.nodes.iter().find(loud) {
        notes.info(&format!(
            "verbosity {} is lowered to {MAX_VERBOSITY}, the highest level of the client",
            node.geth.verbosity
        ));
    }
    warn_of_full_references(read, notes);
    let mut service = Overlay::new("goquorum", all, reference_node);
    set_network_ids(read, &mut service)?;
    Ok(service)
}

/// Returns the index of the first image that has `version`, or 0 if there is none. `version` is the client version that the genesis block
/// was generated for.
pub fn reference_node(images: &[&Image], version: &str) -> usize {
    let fits = |image: &&Image| image.version == version;
    images.iter().position(fits).unwrap_or_default()
}

/// Warns that `Docker_Repo_Full` images are now pulled. Qubernetes never pulled them.
fn warn_of_full_references(read: &Qubernetes, notes: &mut Notes) {
    let of_node = |node: &NodeEntry| {
        node.client.full_reference.is_some() || node.tm.image.full_reference.is_some()
    };
    if let Some(index) = read.nodes.iter().position(of_node) {
        for part in ["quorum", "tm"] {
            let path = format!("/nodes/{index}/quorum/{part}/Docker_Repo_Full");
            notes.warn_if_present(
                &[&path],
                "qubernetes never pulled this image; it is now pulled if not present",
                Some("to prevent pulls, set `images: {pullPolicy: Never}` in chain.yaml"),
            );
        }
    }
}

fn of_node(node: &NodeEntry, index: usize, notes: &mut Notes) -> NodeService {
    let image = node.client.reference("quorum");
    let mut options = Map::new();
    options.insert(
        "verbosity".to_owned(),
        json!(node.geth.verbosity.min(MAX_VERBOSITY)),
    );
    options.insert(ARGUMENTS.to_owned(), json!(arguments(node, index, notes)));
    if tag_lacks_version(&image, &node.client.version) {
        options.insert("version".to_owned(), json!(node.client.version));
    }
    NodeService { image, options }
}

/// Returns whether the image tag does not contain `version`, so that the `version` option must be set.
pub fn tag_lacks_version(image: &str, version: &str) -> bool {
    let said = version.parse::<Version>();
    said.is_ok() && Version::of_image(image).ok() != said.ok()
}

/// Returns a node's extra arguments, without the flags that the `goquorum` plugin sets itself.
fn arguments(node: &NodeEntry, index: usize, notes: &mut Notes) -> Vec<String> {
    let path = format!("/nodes/{index}/geth/Geth_Startup_Params");
    let paths = [path.as_str(), "/geth/Geth_Startup_Params"];
    let mut left = Vec::new();
    let mut all = node.geth.startup_arguments().into_iter().peekable();
    while let Some(argument) = all.next() {
        let name = argument.split('=').next().unwrap_or_default().to_owned();
        let reason = if name == "--raftjoinexisting" {
            "--raftjoinexisting is ignored: a node gets its Raft ID from the members when it is added".to_owned()
        } else if MANAGED_ARGUMENTS.contains(&name.as_str()) {
            format!("{name} is ignored: kubectl chain manages this flag")
        } else {
            left.push(argument);
            continue;
        };
        if name == argument {
            all.next_if(|value| !value.starts_with('-'));
        }
        notes.warn_if_present(&paths, &reason, None);
    }
    left
}

/// Sets the options `chainId` and `networkId`.
fn set_network_ids(read: &Qubernetes, service: &mut Overlay) -> Result<(), Diagnostics> {
    let ids = |node: &NodeEntry| node.geth.network_id;
    let id = read.nodes.first().map_or(read.genesis.chain_id, ids);
    if let Some(other) = read.nodes.iter().find(|node| ids(node) != id) {
        return Err(refuse_with(
            QUBERNETES,
            "/nodes",
            format!(
                "line {}: {} has network ID {}, but other nodes have {id}, so they cannot connect",
                other.line,
                other.name,
                ids(other)
            ),
            "use the same `geth.network.id` for all nodes",
        ));
    }
    // An existing genesis file already contains the chain ID.
    if read.existing.genesis_file.is_none() {
        service.chain_option("chainId", json!(read.genesis.chain_id));
    }
    if id != read.genesis.chain_id || read.existing.genesis_file.is_some() {
        service.chain_option("networkId", json!(id));
    }
    Ok(())
}
