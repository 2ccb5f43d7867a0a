//! Operations that change the ordering service.

pub mod consenter_remove;
pub mod migrate;
pub mod orderer_join;
pub(super) mod orderer_remove;
pub mod orderers;
pub(super) mod shared_ordering;
pub mod system_channel;
