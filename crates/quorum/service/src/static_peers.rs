//! Keeps a running client's static peers equal to the current members. A script next to the client does this.

use chain_plugin_sdk::{CallContext, Change, Delivery, RenderedBuilder};

use crate::CHAIN;

/// The name of the script. The client's start script runs it from its own folder.
pub const NAME: &str = "peers.sh";

/// The text of the script. Any edit restarts all nodes. Despite a comment in the script, Besu dials a peer at most once in 30 s,
/// because it remembers a failed dial.
pub const SCRIPT: &str = include_str!("static_peers/peers.sh");

/// Mounts the script, which the client renders for the chain, in `folder`.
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
