//! Parts of descriptors that the plugins share: ports, resource requests, items, needs.

use chain_plugin_sdk::descriptor::KeptSpec;

pub use plugin_pods::container::{port, ports, requests};
pub use plugin_pods::descriptor::{need, text_item as item};

/// The descriptor's entry for an item that is kept for each node.
pub fn kept(name: &str, secret: bool) -> KeptSpec {
    KeptSpec {
        name: name.to_owned(),
        kinds: vec!["node".to_owned()],
        secret,
        ..KeptSpec::default()
    }
}
