//! Keeps a running client's static peers equal to the current members. A script next to the client does this.

use chain_plugin_sdk::{CallContext, Change, Delivery, RenderedBuilder};

use crate::CHAIN;

/// The file name of the script that updates the static peers. The client's start script expects this file in the same folder as the start
/// script.
pub const NAME: &str = "peers.sh";

/// The text of the script that updates the static peers. Any edit restarts all nodes. Besu remembers a failed dial, so it dials a peer at
/// most once in 30 s. A comment in the script says otherwise, and is wrong.
pub const SCRIPT: &str = include_str!("static_peers/peers.sh");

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
