//! The descriptor of the stack: that of the family, with GoQuorum as the usual client, and the files that are read and written.

use chain_plugin_sdk::descriptor::Descriptor;
use quorum_service::{RELEASE, STACK};
use quorum_stack::StackProfile;
use quorum_stack::convert::Client;

use crate::convert;

/// What distinguishes this stack.
const PROFILE: StackProfile = StackProfile {
    name: STACK,
    summary: "GoQuorum: one pod per node, with the client and an optional privacy manager",
    release: RELEASE,
    client: "goquorum",
};

/// The descriptor of the stack.
pub fn descriptor() -> Descriptor {
    Descriptor {
        formats: [convert::formats(), Client::GoQuorum.formats()].concat(),
        beside: [convert::key_locations(), Client::GoQuorum.key_locations()].concat(),
        ..PROFILE.descriptor()
    }
}
