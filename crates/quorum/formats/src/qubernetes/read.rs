//! Parses the current schema of `qubernetes.yaml`.

use std::collections::BTreeSet;

use plugin_yaml::{Kind, Node};

use crate::address::Address;
use crate::quantity::Quantity;
use crate::qubernetes::QubernetesError;
use crate::qubernetes::deployment;
use crate::qubernetes::model::{
    ConsensusKind, ExternalNode, ExternalNodes, Genesis, Geth, Image, Manager, NodeEntry,
    PrivacyManager, Qubernetes,
};
use crate::qubernetes::section::{IgnoredKey, LocatedNode, Section, invalid};

pub(super) const REPOSITORY: &str = "quorumengineering";
pub(super) const VERBOSITY: u8 = 9;
const CHAIN_ID: u64 = 1101;

pub(super) const CONSENSUS: [(&str, ConsensusKind); 6] = [
    ("istanbul", ConsensusKind::Istanbul),
    ("ibft", ConsensusKind::Istanbul),
    ("qibft", ConsensusKind::Qibft),
    ("qbft", ConsensusKind::Qbft),
    ("raft", ConsensusKind::Raft),
    ("clique", ConsensusKind::Clique),
];
pub(super) const CONSENSUS_WORDS: &str = "istanbul, qbft, raft or clique";

pub(super) type Remarks = Vec<IgnoredKey>;

pub(super) fn read(root: &Node) -> Result<Qubernetes, QubernetesError> {
    let mut remarks = Remarks::new();
    let mut top = Section::root(root)?;
    let genesis = genesis(&mut top, &mut remarks)?;
    let mut nodes = Vec::new();
    let (mut names, mut folders) = (BTreeSet::new(), BTreeSet::new());
    for (index, node) in top.list("nodes").into_iter().enumerate() {
        let node = node_entry(node, index, &genesis, &mut remarks)?;
        for (what, name, seen) in [
            ("name", &node.name, &mut names),
            ("key directory", &node.key_dir, &mut folders),
        ] {
            if !seen.insert(name.clone()) {
                return Err(QubernetesError::Duplicate {
                    line: node.line,
                    what,
                    name: name.clone(),
                });
            }
        }
        nodes.push(node);
    }
    if nodes.is_empty() {
        return Err(top.missing("nodes"));
    }
    let external_nodes = external_nodes(&mut top, &mut remarks)?;
    let k8s = deployment::kubernetes(&mut top, &mut remarks)?;
    let cakeshop = deployment::cakeshop(&mut top, &mut remarks)?;
    let prometheus = deployment::prometheus(&mut top, &mut remarks)?;
    let existing = deployment::existing(&mut top, &mut remarks)?;
    top.finish(&mut remarks);
    remarks.sort_by_key(|note| note.line);
    Ok(Qubernetes {
        genesis,
        nodes,
        external_nodes,
        k8s,
        cakeshop,
        prometheus,
        existing,
        legacy: false,
        ignored_keys: remarks,
    })
}

/// Parses a file that lists only the nodes of another cluster. Other sections are reported as ignored.
pub(super) fn external(root: &Node) -> Result<ExternalNodes, QubernetesError> {
    let mut remarks = Remarks::new();
    let mut top = Section::root(root)?;
    let nodes = external_nodes(&mut top, &mut remarks)?;
    if nodes.is_empty() {
        return Err(top.missing("external_nodes"));
    }
    for key in ["k8s", "cakeshop", "prometheus", "config"] {
        top.ignored(
            key,
            "ignored: the file defines no network, because it has no genesis or nodes",
            &mut remarks,
        );
    }
    top.finish(&mut remarks);
    remarks.sort_by_key(|note| note.line);
    Ok(ExternalNodes {
        nodes,
        ignored_keys: remarks,
    })
}

fn external_nodes(
    top: &mut Section<'_>,
    remarks: &mut Remarks,
) -> Result<Vec<ExternalNode>, QubernetesError> {
    let entries = top.list("external_nodes").into_iter().enumerate();
    entries
        .map(|(index, node)| external_node(node, index, remarks))
        .collect()
}

fn genesis(top: &mut Section<'_>, remarks: &mut Remarks) -> Result<Genesis, QubernetesError> {
    if !top.has("genesis") {
        return Err(top.missing("genesis"));
    }
    let mut section = top.section("genesis")?;
    let consensus = section
        .choice("consensus", &CONSENSUS, CONSENSUS_WORDS)?
        .ok_or_else(|| section.missing("consensus"))?;
    let mut qbft_block = None;
    for (key, of, reason) in [
        (
            "qibftBlock",
            ConsensusKind::Qibft,
            "ignored: applies only to consensus qibft",
        ),
        (
            "Test_QBFT_Block",
            ConsensusKind::Qbft,
            "ignored: applies only to consensus qbft",
        ),
    ] {
        if consensus == of {
            qbft_block = section.number(key, "a block number")?;
        } else {
            section.ignored(key, reason, remarks);
        }
    }
    let read = Genesis {
        consensus,
        qbft_block,
        quorum_version: section.required("Quorum_Version")?,
        tm_version: section.filled("Tm_Version")?,
        chain_id: section.number("Chain_Id", "a number")?.unwrap_or(CHAIN_ID),
    };
    section.finish(remarks);
    Ok(read)
}

fn node_entry(
    node: LocatedNode<'_>,
    index: usize,
    genesis: &Genesis,
    remarks: &mut Remarks,
) -> Result<NodeEntry, QubernetesError> {
    let mut entry = Section::of(Some(node), &format!("/nodes/{index}"), node.line)?;
    let name = entry.required("Node_UserIdent")?;
    // A non-ASCII name is accepted here. The code that creates the objects converts it to ASCII.
    if name.is_ascii() && !is_label(&name) {
        return Err(QubernetesError::Invalid {
            line: node.line,
            path: entry.path("Node_UserIdent"),
            value: name,
            expected: "at most 63 lowercase letters, digits and hyphens",
        });
    }
    let key_dir = entry.required("Key_Dir")?;
    let mut outer = entry.section("quorum")?;
    let misplaced =
        "ignored: geth must be next to quorum, not inside it; qubernetes ignored it too";
    outer.ignored("geth", misplaced, remarks);
    let mut client = outer.section("quorum")?;
    let consensus = client
        .choice("consensus", &CONSENSUS, CONSENSUS_WORDS)?
        .unwrap_or(genesis.consensus);
    let version = client.required("Quorum_Version")?;
    let client_image = image(&mut client, version)?;
    client.finish(remarks);
    let mut tm = outer.section("tm")?;
    let manager = match tm.required("Name")?.as_str() {
        "constellation" => Manager::Constellation,
        "tessera" => Manager::Tessera,
        _ => {
            let reason = "neither tessera nor constellation; using tessera, as qubernetes does";
            tm.ignored("Name", reason, remarks);
            Manager::Tessera
        }
    };
    let version = tm.required("Tm_Version")?;
    let tm_image = image(&mut tm, version)?;
    tm.finish(remarks);
    outer.finish(remarks);
    let geth = geth(&mut entry, genesis.chain_id, remarks)?;
    entry.finish(remarks);
    Ok(NodeEntry {
        line: node.line,
        name,
        key_dir,
        consensus,
        client: client_image,
        tm: PrivacyManager {
            manager,
            image: tm_image,
        },
        geth,
    })
}

fn image(section: &mut Section<'_>, version: String) -> Result<Image, QubernetesError> {
    Ok(Image {
        version,
        repository: section
            .filled("Docker_Repo")?
            .unwrap_or_else(|| REPOSITORY.to_owned()),
        full_reference: section.filled("Docker_Repo_Full")?,
    })
}

fn geth(
    entry: &mut Section<'_>,
    chain_id: u64,
    remarks: &mut Remarks,
) -> Result<Geth, QubernetesError> {
    let mut section = entry.section("geth")?;
    let mut network = section.section("network")?;
    let network_id = network.number("id", "a number")?.unwrap_or(chain_id);
    network.ignored(
        "public",
        "ignored: qubernetes never implemented this key",
        remarks,
    );
    network.finish(remarks);
    let read = Geth {
        startup_params: section.text("Geth_Startup_Params")?.unwrap_or_default(),
        verbosity: section
            .number("verbosity", "a small number")?
            .unwrap_or(VERBOSITY),
        network_id,
    };
    section.finish(remarks);
    Ok(read)
}

fn external_node(
    node: LocatedNode<'_>,
    index: usize,
    remarks: &mut Remarks,
) -> Result<ExternalNode, QubernetesError> {
    let mut entry = Section::of(Some(node), &format!("/external_nodes/{index}"), node.line)?;
    let url = entry.required("Enode_Url")?;
    let enode = url
        .trim()
        .parse()
        .map_err(|source| QubernetesError::Enode {
            line: entry.line(),
            path: entry.path("Enode_Url"),
            source,
        })?;
    let path = entry.path("Node_Acct_Addr");
    let address = entry.get("Node_Acct_Addr");
    let address = address.map(|node| address_of(node, &path)).transpose()?;
    let read = ExternalNode {
        line: node.line,
        name: entry.filled("Node_UserIdent")?,
        enode,
        tm_url: entry.filled("Tm_Url")?,
        address: address.flatten(),
    };
    entry.finish(remarks);
    Ok(read)
}

/// Parses a quoted or unquoted address. Another YAML tool may have rewritten an unquoted address as a number, in decimal or without its
/// leading zeros.
fn address_of(node: LocatedNode<'_>, path: &str) -> Result<Option<Address>, QubernetesError> {
    let Kind::Scalar { text, plain } = &node.yaml.kind else {
        return Err(invalid(node, path, "an address"));
    };
    if text.is_empty() {
        return Ok(None);
    }
    let error = match text.parse::<Address>() {
        Ok(address) => return Ok(Some(address)),
        Err(error) => error,
    };
    let number = text.parse::<Quantity>().ok().filter(|_| *plain);
    match number.and_then(|number| number.as_array()) {
        Some(bytes) => Ok(Some(Address::from_bytes(bytes))),
        None => Err(QubernetesError::Address {
            line: node.line,
            path: path.to_owned(),
            source: error,
        }),
    }
}

/// Returns whether `name` is a valid Service name.
pub(super) fn is_label(name: &str) -> bool {
    (1..=63).contains(&name.len())
        && name.starts_with(|c: char| c.is_ascii_lowercase())
        && !name.ends_with('-')
        && name
            .bytes()
            .all(|b| b.is_ascii_lowercase() || b.is_ascii_digit() || b == b'-')
}
