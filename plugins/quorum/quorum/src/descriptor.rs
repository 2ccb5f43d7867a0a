//! The descriptor of the stack: that of the family, with GoQuorum as the usual client, and the files that are read and written.

use chain_plugin_sdk::descriptor::Descriptor;
use quorum_service::{RELEASE, STACK};
use quorum_stack::StackProfile;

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
        formats: convert::formats(),
        beside: convert::key_locations(),
        ..PROFILE.descriptor()
    }
}
