//! Converts the privacy manager. Nodes may use different images, but must use the same kind of manager.

use chain_plugin_sdk::Diagnostics;
use quorum_formats::qubernetes::{Image, Manager, Qubernetes};
use quorum_formats::version::Version;
use quorum_service::fault::refuse_with;
use serde_json::{Map, json};

use super::QUBERNETES;
use super::client::{reference_node, tag_lacks_version};
use super::notes::Notes;
use super::overlay::{NodeService, Overlay};

/// The first version of Tessera with privacy enhancements.
const FIRST_WITH_ENHANCEMENTS: Version = Version::new(1, 0, 0);

/// Converts the privacy manager settings of all nodes.
pub fn service(read: &Qubernetes, notes: &mut Notes) -> Result<Overlay, Diagnostics> {
    let manager = read
        .nodes
        .first()
        .map_or(Manager::Tessera, |node| node.tm.manager);
    if let Some(other) = read.nodes.iter().find(|node| node.tm.manager != manager) {
        return Err(refuse_with(
            QUBERNETES,
            "/nodes",
            format!(
                "line {}: {} uses a different privacy manager than the first node, and the two are incompatible",
                other.line, other.name
            ),
            "use the same `tm.Name` for all nodes",
        ));
    }
    let plugin = match manager {
        Manager::Tessera => "tessera",
        Manager::Constellation => "constellation",
    };
    let one = |image: &Image| NodeService {
        image: image.reference(plugin),
        options: Map::new(),
    };
    let images: Vec<&Image> = read.nodes.iter().map(|node| &node.tm.image).collect();
    let mut all: Vec<NodeService> = images.iter().map(|image| one(image)).collect();
    let unknown = |image: &&Image| tag_lacks_version(&image.reference(plugin), &image.version);
    if manager == Manager::Tessera && images.iter().any(unknown) {
        for (one, image) in all.iter_mut().zip(&images) {
            one.options
                .insert("version".to_owned(), json!(image.version));
        }
    }
    let of_genesis = read.genesis.tm_version.as_deref();
    let reference_node = reference_node(&images, of_genesis.unwrap_or_default());
    let enhanced = |version: &str| {
        version
            .parse::<Version>()
            .is_ok_and(|parsed| parsed >= FIRST_WITH_ENHANCEMENTS)
    };
    if let (Some(said), Some(image)) = (of_genesis, images.get(reference_node))
        && enhanced(said) != enhanced(&image.version)
    {
        let reason = "no node runs this version; the version of the first node determines whether the genesis block enables privacy enhancements";
        notes.warn_if_present(&["/genesis/Tm_Version"], reason, None);
    }
    Ok(Overlay::new(plugin, all, reference_node))
}
