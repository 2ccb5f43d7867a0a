//! The schema before 0.1.3, in which all nodes share their settings and a separate file lists the nodes.
//!
//! Qubernetes no longer reads this schema, but its documentation and tests still use it. There are two variants, because some settings
//! moved from the outer `quorum` section to the inner one. Ports and directories were configurable in this schema. They are now fixed,
//! and a different value is reported as ignored.

use plugin_yaml::{Kind, Node};

use crate::qubernetes::QubernetesError;
use crate::qubernetes::deployment::{self, SERVICE_WORDS, SERVICES};
use crate::qubernetes::model::{
    ExistingFiles, Genesis, Geth, Image, Manager, NodeEntry, PrivacyManager, Qubernetes,
};
use crate::qubernetes::read::{CONSENSUS, CONSENSUS_WORDS, REPOSITORY, VERBOSITY};
use crate::qubernetes::section::{IgnoredKey, Section};

const FIXED: &str = "ignored: no longer configurable";

/// Returns whether a file uses the legacy schema: it has no `genesis`, and either `nodes` is a map or `quorum` is a top-level key.
pub(super) fn is_legacy(root: &Node) -> bool {
    let numbered = root
        .get("nodes")
        .is_some_and(|nodes| matches!(nodes.kind, Kind::Map(_)));
    root.get("genesis").is_none() && (numbered || root.get("quorum").is_some())
}

pub(super) fn read(root: &Node, nodes: Option<&Node>) -> Result<Qubernetes, QubernetesError> {
    let mut remarks = Vec::new();
    let mut top = Section::root(root)?;
    let mut quorum = top.section("quorum")?;
    let mut client = quorum.section("quorum")?;
    let consensus = match quorum.choice("consensus", &CONSENSUS, CONSENSUS_WORDS)? {
        Some(consensus) => consensus,
        None => client
            .choice("consensus", &CONSENSUS, CONSENSUS_WORDS)?
            .ok_or_else(|| quorum.missing("consensus"))?,
    };
    let mut place = |key| -> Result<Option<String>, QubernetesError> {
        let (outer, inner) = (quorum.filled(key)?, client.filled(key)?);
        Ok(outer.or(inner))
    };
    let mut existing = ExistingFiles {
        key_dir_base: place("Key_Dir_Base")?,
        permissioned_nodes_file: place("Permissioned_Nodes_File")?,
        genesis_file: place("Genesis_File")?,
        tessera_config_dir: None,
    };
    fixed(
        &mut quorum,
        "Node_DataDir",
        "/etc/quorum/qdata",
        &mut remarks,
    )?;
    let quorum_version = client.required("Quorum_Version")?;
    fixed(&mut client, "Raft_Port", "50401", &mut remarks)?;
    client.finish(&mut remarks);
    let mut tm = quorum.section("tm")?;
    let manager = match tm.required("Name")?.as_str() {
        "constellation" => Manager::Constellation,
        _ => Manager::Tessera,
    };
    let tm_version = tm.required("Tm_Version")?;
    fixed(&mut tm, "Port", "9001", &mut remarks)?;
    existing.tessera_config_dir = tm.filled("Tessera_Config_Dir")?;
    tm.finish(&mut remarks);
    let mut storage = quorum.section("storage")?;
    storage.ignored("Type", "ignored: only PVCs are supported", &mut remarks);
    let capacity = storage.filled("Capacity")?;
    storage.finish(&mut remarks);
    quorum.finish(&mut remarks);

    let mut geth_section = top.section("geth")?;
    let mut network = geth_section.section("network")?;
    let network_id = network.number("id", "a number")?.unwrap_or(1101);
    network.ignored(
        "public",
        "ignored: qubernetes never implemented this key",
        &mut remarks,
    );
    network.finish(&mut remarks);
    let geth = Geth {
        startup_params: geth_section
            .text("Geth_Startup_Params")?
            .unwrap_or_default(),
        verbosity: geth_section
            .number("verbosity", "a small number")?
            .unwrap_or(VERBOSITY),
        network_id,
    };
    fixed(&mut geth_section, "Node_RPCPort", "8545", &mut remarks)?;
    fixed(
        &mut geth_section,
        "NodeP2P_ListenAddr",
        "30303",
        &mut remarks,
    )?;
    geth_section.finish(&mut remarks);

    let mut service = top.section("service")?;
    let kind = service.choice("type", &SERVICES, SERVICE_WORDS)?;
    service.finish(&mut remarks);
    let mut k8s = deployment::kubernetes(&mut top, &mut remarks)?;
    k8s.service = kind.unwrap_or(k8s.service);
    k8s.storage.capacity = capacity.unwrap_or(k8s.storage.capacity);
    let mut namespace = top.section("namespace")?;
    k8s.namespace = namespace.filled("name")?.or(k8s.namespace);
    namespace.finish(&mut remarks);

    let image = |version: &str| Image {
        version: version.to_owned(),
        repository: REPOSITORY.to_owned(),
        full_reference: None,
    };
    let mut numbered = top.section("nodes")?;
    let number = numbered.number("number", "a number of nodes")?;
    let names = match nodes {
        Some(nodes) => named(nodes, &mut remarks)?,
        None => (1..=number.unwrap_or(0u16))
            .map(|i| (1, format!("quorum-node{i}"), format!("key{i}")))
            .collect(),
    };
    if names.is_empty() {
        return Err(numbered.missing("number"));
    }
    numbered.finish(&mut remarks);
    top.finish(&mut remarks);
    remarks.sort_by_key(|note| note.line);
    let nodes = names
        .into_iter()
        .map(|(line, name, key_dir)| NodeEntry {
            line,
            name,
            key_dir,
            consensus,
            client: image(&quorum_version),
            tm: PrivacyManager {
                manager,
                image: image(&tm_version),
            },
            geth: geth.clone(),
        })
        .collect();
    Ok(Qubernetes {
        genesis: Genesis {
            consensus,
            qbft_block: None,
            quorum_version: quorum_version.clone(),
            tm_version: Some(tm_version.clone()),
            chain_id: network_id,
        },
        nodes,
        external_nodes: Vec::new(),
        k8s,
        cakeshop: None,
        prometheus: None,
        existing,
        legacy: true,
        ignored_keys: remarks,
    })
}

/// Returns the line, name and key directory of each node in `nodes.yaml`.
fn named(
    root: &Node,
    remarks: &mut Vec<IgnoredKey>,
) -> Result<Vec<(usize, String, String)>, QubernetesError> {
    let mut top = Section::root(root)?;
    let mut names = Vec::new();
    for (index, node) in top.list("nodes").into_iter().enumerate() {
        let mut entry = Section::of(Some(node), &format!("/nodes/{index}"), node.line)?;
        let name = entry.required("Node_UserIdent")?;
        names.push((node.line, name, entry.required("Key_Dir")?));
        entry.finish(remarks);
    }
    top.finish(remarks);
    Ok(names)
}

/// Checks a setting that is no longer configurable. Reports the setting as ignored if it differs from the fixed value (`now`).
fn fixed(
    section: &mut Section<'_>,
    key: &'static str,
    now: &str,
    remarks: &mut Vec<IgnoredKey>,
) -> Result<(), QubernetesError> {
    match section.text(key)? {
        Some(text) if text != now => {
            section.ignored(key, &format!("{FIXED}; the value is now {now}"), remarks);
            Ok(())
        }
        _ => Ok(()),
    }
}
