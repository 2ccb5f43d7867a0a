//! Shared code for the explorer and the monitor. Each runs as one pod that connects to every node.

use chain_plugin_sdk::descriptor::{Descriptor, Image, Phase, Volume};
use chain_plugin_sdk::{Diagnostics, Subject};

use crate::{Nodes, RELEASE, STACK};

/// Builds the descriptor of a plugin with one container and one image, both called `name`. `volume` is the volume's name and size.
pub fn descriptor(
    role: &str,
    name: &str,
    summary: &str,
    image: &str,
    volume: (&str, &str),
) -> Descriptor {
    Descriptor {
        name: name.to_owned(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        summary: summary.to_owned(),
        license: "Apache-2.0".to_owned(),
        stack: STACK.to_owned(),
        role: role.to_owned(),
        series: vec![RELEASE.to_owned()],
        on: [(Phase::Render, vec![role.to_owned()])].into(),
        container: name.to_owned(),
        images: vec![Image {
            name: name.to_owned(),
            default: image.to_owned(),
        }],
        volumes: vec![Volume {
            name: volume.0.to_owned(),
            size: volume.1.to_owned(),
            kinds: vec![role.to_owned()],
            ..Volume::default()
        }],
        ..Descriptor::default()
    }
}

/// Calls the callback (`of`) for each of this party's nodes, and collects the results. Skips nodes that are not in the same cluster as the
/// explorer or monitor pod (`here`). The callback receives the node, and the host and port that the pod uses to reach it.
/// For the port `rpc`, also skips the nodes that serve no applications.
///
/// Fails if a node has no port named `port`.
pub fn map_own_nodes<T>(
    nodes: &Nodes,
    here: &Subject,
    port: &str,
    of: impl Fn(&Subject, &str, u16) -> T,
) -> Result<Vec<T>, Diagnostics> {
    let is_open = |node: &&Subject| port != "rpc" || nodes.serves_applications(node);
    let near = nodes
        .own()
        .filter(is_open)
        .filter(|node| node.cluster == here.cluster);
    near.map(|node| {
        let (host, port) = nodes.address(Some(here), node, port)?;
        Ok(of(node, &host, port))
    })
    .collect()
}
