//! Operations that create, join and update channels.

pub mod addresses;
pub mod admission;
pub mod channel;
pub mod fetch;
pub mod imported;
pub mod inherited;
pub mod late_organizations;
pub mod members;
pub mod new_peer;
pub mod removed_orgs;
pub mod signing;
pub mod snapshot;
pub mod update;
