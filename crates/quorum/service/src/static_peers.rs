//! A script that runs in the client's pod and updates the client's static peers whenever the chain's members change.

use chain_plugin_sdk::{CallContext, Change, Delivery, RenderedBuilder};

use crate::CHAIN;

/// The file name of the script that updates the static peers. The client's start script expects this file in the same folder as the start
/// script.
pub const NAME: &str = "peers.sh";

/// The source of the script that updates the static peers. Any edit to the script restarts all nodes.
pub const SCRIPT: &str = pod_script::include!("static_peers/peers.sh");

/// Mounts the static peers script in `folder`. The client plugin renders that script once for the whole chain.
pub fn mount(
    builder: RenderedBuilder,
    at: &CallContext<'_>,
    container: &str,
    folder: &str,
) -> RenderedBuilder {
    let (path, file) = (format!("{folder}/{NAME}"), at.own_of(CHAIN, NAME));
    builder.bind(container, &path, file, Delivery::Mounted, Change::Roll)
}

#[cfg(test)]
mod tests;
