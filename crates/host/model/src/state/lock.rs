//! The operation lock: who is changing a chain right now. It lies in the head.
//!
//! The head's compare-and-swap makes one of two takers win. A lock expires by itself, so a killed client blocks nobody
//! for long. Commands hold the lock through `chain_transaction::Transaction`.
#![allow(deprecated, reason = "the deprecated functions write to a store")]

use super::head::{Head, Lock};
use super::store::{Store, StoreError, StoredHead, update_head};
use chain_process::suggestion::suggest;

/// Why this run does not hold the lock.
#[derive(Debug, thiserror::Error)]
pub enum LockError {
    /// Somebody else holds it.
    #[error(
        "chain {chain:?} is being changed by {by} ({operation}, since {}; the lock expires at {})",
        format_time(*since_ms), format_time(*expires_ms)
    )]
    Held {
        /// The chain.
        chain: String,
        /// user@host.
        by: String,
        /// The command.
        operation: String,
        /// When it was taken.
        since_ms: u64,
        /// When it expires.
        expires_ms: u64,
    },
    /// This run held it, and nobody does now: it expired, and another run took it and released it.
    #[error("this command no longer holds the lock on chain {chain:?}")]
    Lost {
        /// The chain.
        chain: String,
    },
    /// The chain was deleted.
    #[error("chain {chain:?} was deleted while this command was running")]
    Gone {
        /// The chain.
        chain: String,
    },
    /// The head cannot be read or written.
    #[error(transparent)]
    Store(#[from] StoreError),
}

impl LockError {
    /// What to do next.
    pub fn hint(&self) -> Option<String> {
        match self {
            Self::Held { .. } => {
                Some("wait for that command to finish, then run yours again; the lock of a killed command expires within a minute\nto cancel that command instead, add --force-unlock to yours".into())
            }
            Self::Lost { .. } => Some("run the same command again".into()),
            Self::Gone { chain } => Some(format!("run: {}", suggest!("create", chain))),
            Self::Store(error) => error.hint(),
        }
    }
}

/// The run that asks for the lock.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LockRequest {
    /// Random id of this run.
    pub holder: String,
    /// For people: user@host.
    pub by: String,
    /// The command, e.g. `apply`.
    pub operation: String,
}

impl LockRequest {
    /// The lock of this run, for a head that is created with it.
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

/// Takes the lock for `ttl_ms`, or extends it if this run holds it already. Returns the head with the lock in it.
///
/// # Errors
/// [`LockError::Held`] while another run's lock has not expired.
#[deprecated(note = "use `chain_transaction::Transaction`")]
pub async fn acquire<S: Store>(
    store: &S,
    claim: &LockRequest,
    now_ms: u64,
    ttl_ms: u64,
) -> Result<StoredHead, LockError> {
    update_head(store, |head| {
        let mut lock = claim.lock(now_ms, ttl_ms);
        match &head.lock {
            Some(other) if other.holder != claim.holder && other.expires_ms > now_ms => {
                return Err(held(head, other));
            }
            Some(own) if own.holder == claim.holder => lock.since_ms = own.since_ms,
            _ => {}
        }
        head.lock = Some(lock);
        Ok(())
    })
    .await
}

/// Reads the head again, and extends the lock that this run holds when half of its time is gone. An expired lock that
/// nobody took is still ours.
///
/// # Errors
/// [`LockError::Held`] or [`LockError::Lost`].
#[deprecated(note = "use `chain_transaction::Transaction`")]
pub async fn renew<S: Store>(
    store: &S,
    holder: &str,
    now_ms: u64,
    ttl_ms: u64,
) -> Result<StoredHead, LockError> {
    update_head(store, |head| {
        check_holder(head, holder)?;
        if let Some(lock) = &mut head.lock
            && lock.expires_ms.saturating_sub(now_ms) < ttl_ms / 2
        {
            lock.expires_ms = now_ms.saturating_add(ttl_ms);
        }
        Ok(())
    })
    .await
}

/// Gives the lock back. Nothing happens if this run does not hold it, or if the chain is gone.
///
/// # Errors
/// The head cannot be read or written.
#[deprecated(note = "use `chain_transaction::Transaction`")]
pub async fn release<S: Store>(store: &S, holder: &str) -> Result<(), LockError> {
    let result = update_head(store, |head| {
        if head.lock.as_ref().is_some_and(|l| l.holder == holder) {
            head.lock = None;
        }
        Ok::<_, LockError>(())
    })
    .await;
    match result {
        Ok(_) | Err(LockError::Store(StoreError::Missing { .. })) => Ok(()),
        Err(error) => Err(error),
    }
}

/// Reads the head again and fails if this run does not hold the lock. To be called before each wave of writes.
///
/// # Errors
/// [`LockError::Held`], [`LockError::Lost`] or [`LockError::Gone`].
pub async fn fence<S: Store>(store: &S, holder: &str) -> Result<StoredHead, LockError> {
    let Some(stored) = store.load_head().await? else {
        return Err(LockError::Gone {
            chain: store.chain().to_owned(),
        });
    };
    check_holder(&stored.head, holder)?;
    Ok(stored)
}

fn check_holder(head: &Head, holder: &str) -> Result<(), LockError> {
    match &head.lock {
        Some(lock) if lock.holder == holder => Ok(()),
        Some(other) => Err(held(head, other)),
        None => Err(LockError::Lost {
            chain: head.chain.clone(),
        }),
    }
}
