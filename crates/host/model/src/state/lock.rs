//! The operation lock, which identifies the command that is changing a chain. The lock is stored in the state record.
//!
//! Compare-and-swap ensures that only one of two competing commands acquires the lock. The lock expires, so a killed client does not
//! block other commands for long. Commands hold the lock through `chain_transaction::Transaction`.

use super::head::{Head, Lock};
use super::store::StoreError;
use chain_diagnostic::{Diagnose, suggest};

/// An error from acquiring or checking the lock.
#[derive(Debug, thiserror::Error, Diagnose)]
pub enum LockError {
    /// Another run holds the lock.
    #[error(
        "chain {chain:?} is being changed by {by} ({operation}, since {}; the lock expires at {})",
        format_time(*since_ms), format_time(*expires_ms)
    )]
    #[hint(
        "wait for that command to finish, then run yours again; the lock of a killed command expires within a minute"
    )]
    #[hint("to cancel that command instead, add --force-unlock to yours")]
    Held {
        /// The chain's name.
        chain: String,
        /// The user who holds the lock, as `user@host`.
        by: String,
        /// The command that holds the lock.
        operation: String,
        /// The time at which the lock was acquired, in milliseconds since 1970.
        since_ms: u64,
        /// The time at which the lock expires, in milliseconds since 1970.
        expires_ms: u64,
    },
    /// This run's lock expired, and another run has since acquired and released the lock.
    #[error("this command no longer holds the lock on chain {chain:?}")]
    #[hint("run the same command again")]
    Lost {
        /// The chain's name.
        chain: String,
    },
    /// The chain was deleted.
    #[error("chain {chain:?} was deleted while this command was running")]
    #[hint("run: {}", suggest!("create", chain))]
    Gone {
        /// The chain's name.
        chain: String,
    },
    /// The state record cannot be read or written.
    #[error(transparent)]
    Store(#[from] StoreError),
}

/// Identifies the run that requests the lock.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LockRequest {
    /// A random ID for this run.
    pub holder: String,
    /// The user to show in messages, as `user@host`.
    pub by: String,
    /// The command, such as `apply`.
    pub operation: String,
}

impl LockRequest {
    /// Builds this run's lock, so that a new state record can be created already locked.
    pub fn lock(&self, now_ms: u64, ttl_ms: u64) -> Lock {
        Lock {
            holder: self.holder.clone(),
            by: self.by.clone(),
            operation: self.operation.clone(),
            since_ms: now_ms,
            expires_ms: now_ms.saturating_add(ttl_ms),
        }
    }
}

fn format_time(ms: u64) -> String {
    i64::try_from(ms)
        .ok()
        .and_then(|ms| jiff::Timestamp::from_millisecond(ms).ok())
        .map_or_else(|| "an unknown time".to_owned(), |t| format!("{t:.0}"))
}

/// Returns the error for a lock that another command holds.
pub fn held(head: &Head, lock: &Lock) -> LockError {
    LockError::Held {
        chain: head.chain.clone(),
        by: lock.by.clone(),
        operation: lock.operation.clone(),
        since_ms: lock.since_ms,
        expires_ms: lock.expires_ms,
    }
}
