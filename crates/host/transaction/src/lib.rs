//! Locks a chain and writes its state, in a cluster, a folder or memory.
//!
//! The write methods of [`Store`](chain_model::state::Store) are disallowed in all other crates. So `make lint` rejects a
//! state write that does not go through this crate.
#![allow(
    clippy::disallowed_methods,
    reason = "only this crate writes to a store"
)]

pub mod amend;
mod commit;
pub mod holder;
mod transaction;

pub use commit::{Commit, CommitError, has_same_records};
pub use transaction::{LOCK_MS, Transaction, WhenBusy, remember};

#[cfg(test)]
mod tests;
