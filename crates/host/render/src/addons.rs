//! Add-ons are optional plugins, such as a block explorer, that run beside the nodes of any blockchain stack.
//!
//! An add-on is a service with the role `addon`. The host creates the add-on's [`subjects`], which represent its pods. The stack and
//! its plugins never see an add-on (see [`view`]). So their output does not depend on add-ons, and an add-on cannot vote in consensus.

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
