//! The stack's descriptor: the shared descriptor with GoQuorum as the default client, plus the file formats that it converts.

use chain_plugin_sdk::descriptor::Descriptor;
use quorum_service::{RELEASE, STACK};
use quorum_stack::StackProfile;
use quorum_stack::convert::Client;

use crate::convert;

/// The settings that distinguish this stack from `evm`.
const PROFILE: StackProfile = StackProfile {
    name: STACK,
    summary: "GoQuorum: one pod per node, with the client and an optional privacy manager",
    release: RELEASE,
    client: "goquorum",
};

/// Builds the descriptor of the stack.
pub fn descriptor() -> Descriptor {
    Descriptor {
        formats: [convert::formats(), Client::GoQuorum.formats()].concat(),
        beside: [convert::key_locations(), Client::GoQuorum.key_locations()].concat(),
        ..PROFILE.descriptor()
    }
}
