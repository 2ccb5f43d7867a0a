//! Add-ons: plugins that run beside the nodes of any stack.
//!
//! An add-on is a service with the role `addon`. The host, not the stack, creates its [`subjects`]. The stack and its plugins
//! never see an add-on (see [`view`]), so their output does not depend on add-ons, and no add-on can become a voter.

pub mod connect;
pub(crate) mod layout;
pub(crate) mod subjects;

pub use chain_operate::view;

use chain_plugin_sdk::descriptor::Descriptor;
use chain_runtime::addon::{CONNECT, CREDENTIALS};

fn requests(plugin: &Descriptor, permission: &str) -> bool {
    plugin
        .permissions
        .iter()
        .any(|requested| requested == permission)
}

/// Returns whether an add-on requests the chain's connection settings.
pub(crate) fn reads_connect(plugin: &Descriptor) -> bool {
    requests(plugin, CONNECT) || requests(plugin, CREDENTIALS)
}
