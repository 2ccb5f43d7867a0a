//! Reads and changes the configuration of a channel.

pub mod addresses;
pub mod bft_batches;
pub mod brokers;
pub mod change;
pub mod consenters;
pub mod current;
pub mod describe;
#[cfg(test)]
pub mod fixture;
pub mod from_legacy;
pub mod genesis_check;
pub mod history;
pub mod membership;
pub mod org_definition;
pub mod parties;
pub mod pinned;
pub mod policy_check;
pub mod quorum;
pub mod revocation;
pub mod revoked;
pub mod roster;
pub mod system_channel;
pub mod veto;
pub mod votes;
pub mod waits;
