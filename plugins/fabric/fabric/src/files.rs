//! Transactions and proposals that parties exchange as files.

pub mod invocation;
pub mod missing_endorsements;
pub mod pending;
pub mod proposed;
pub mod update;
