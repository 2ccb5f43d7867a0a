//! Descriptor parts that the plugins share: ports, resource requests, stored items, and dependencies on other roles.

use chain_plugin_sdk::descriptor::KeptSpec;

pub use plugin_pods::container::{port, ports, requests};
pub use plugin_pods::descriptor::{need, text_item as item};

/// How long a client may take to start: one week. If the client is killed, a database migration or a block import starts over.
pub const STARTUP_SECONDS: u32 = 604_800;

/// Declares a value, such as a key, that is generated once for each node and then stored. `secret` marks the value as confidential.
pub fn kept(name: &str, secret: bool) -> KeptSpec {
    KeptSpec {
        name: name.to_owned(),
        kinds: vec!["node".to_owned()],
        secret,
        ..KeptSpec::default()
    }
}
