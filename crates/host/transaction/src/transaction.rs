//! A transaction gives one command the exclusive right to change a chain.
//!
//! The lock is part of the state record, and each write of that record is a compare-and-swap. So a former holder cannot change the
//! state. Before any other write, the holder calls [`Transaction::check`].

use std::sync::atomic::{AtomicBool, Ordering};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};
use std::time::{Duration, SystemTime};

use serde_json::Value;
use tokio::sync::watch;

use crate::holder;
use chain_model::state::lock::{self, LockError, LockRequest};
use chain_model::state::store::update_head;
use chain_model::state::{Head, HeadCreation, HeadPut, Lock, Store, StoreError, StoredHead};
use chain_process::clock::test_override;

/// How long a lock lasts after its last renewal, in milliseconds.
pub const LOCK_MS: u64 = 60_000;
/// How long a command may skip rechecking its lock after a successful check. A command that takes over the lock waits twice this long
/// before it writes, so that the previous holder notices the takeover first.
const TRUSTED_FOR: Duration = Duration::from_secs(1);
/// The maximum number of attempts for a write. A write competes with the lock renewal, and with operations that call [`remember`].
const ATTEMPTS: u32 = 64;

fn lifetime_ms() -> u64 {
    test_override("CHAIN_TEST_LOCK_MS").unwrap_or(LOCK_MS)
}

/// What to do if another command holds the lock.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq)]
pub enum WhenBusy {
    /// Fail with [`LockError::Held`].
    #[default]
    Fail,
    /// Take the lock. The other command stops before its next write.
    TakeOver,
}

/// Holds the lock that a command needs to change a chain. Clones share the lock. The `store` argument of each method must belong to the
/// same chain.
#[derive(Clone)]
pub struct Transaction(Arc<Shared>);

struct Shared {
    request: LockRequest,
    replaced: Option<Lock>,
    /// The latest known state record, and the time at which it was requested. The time is a `SystemTime`, because an `Instant` does not
    /// advance while a laptop sleeps.
    seen: Mutex<(StoredHead, SystemTime)>,
    /// A mutex that makes the command send its requests for the state record one at a time. The lock renewal does not use this mutex. A
    /// busy command may stop polling a future that holds the mutex, which would block the renewal.
    queue: futures::lock::Mutex<()>,
    loss: watch::Sender<Option<Loss>>,
    has_ended: AtomicBool,
}

#[derive(Clone)]
enum Loss {
    Deleted,
    TakenBy(Option<Lock>),
}

impl Transaction {
    /// Locks an existing chain. Takes over a lock that has expired, or whose process has exited.
    pub async fn begin<S: Store>(
        store: &S,
        request: LockRequest,
        when_busy: WhenBusy,
    ) -> Result<Self, LockError> {
        let (asked, mut replaced, mut is_takeover) = (SystemTime::now(), None, false);
        let locking = update_head(store, |head| {
            holder::expire(head);
            replaced = head
                .lock
                .take()
                .filter(|lock| lock.holder != request.holder);
            let live = replaced
                .as_ref()
                .filter(|lock| lock.expires_ms > store.now_ms());
            if let (Some(lock), WhenBusy::Fail) = (live, when_busy) {
                return Err(lock::held(head, lock));
            }
            // Treat an expired lock as a takeover too, because its holder may still be running. Version 0.2.0 of this program computes the
            // expiry with its local clock.
            is_takeover = replaced.as_ref().is_some_and(|lock| lock.expires_ms > 0);
            head.lock = Some(request.lock(store.now_ms(), lifetime_ms()));
            Ok(())
        });
        let stored = locking.await?;
        if is_takeover {
            tokio::time::sleep(2 * TRUSTED_FOR).await;
        }
        Ok(Self::new(request, replaced, (stored, asked)))
    }

    /// Creates the state record of a new chain, already locked by this command. Returns `None` if a chain with this name exists.
    pub async fn create<S: Store>(
        store: &S,
        request: LockRequest,
        mut head: Head,
    ) -> Result<Option<Self>, StoreError> {
        let asked = SystemTime::now();
        head.lock = Some(request.lock(store.now_ms(), lifetime_ms()));
        Ok(match store.create_head(&head).await? {
            HeadCreation::Created(version) => Some(Self::new(
                request,
                None,
                (StoredHead { head, version }, asked),
            )),
            HeadCreation::Exists(_) => None,
        })
    }

    fn new(request: LockRequest, replaced: Option<Lock>, seen: (StoredHead, SystemTime)) -> Self {
        Self(Arc::new(Shared {
            request,
            replaced,
            seen: Mutex::new(seen),
            queue: futures::lock::Mutex::default(),
            loss: watch::Sender::default(),
            has_ended: AtomicBool::new(false),
        }))
    }

    /// Returns the previous lock that this transaction replaced. That lock belonged to a command that was interrupted or taken over.
    pub fn replaced(&self) -> Option<&Lock> {
        self.0.replaced.as_ref()
    }

    /// Returns the cached state record, without sending a request. After a write, call [`read`](Self::read) instead, because a slow lock
    /// renewal may have overwritten the cache with an older state.
    pub fn state(&self) -> StoredHead {
        self.seen().0.clone()
    }

    fn seen(&self) -> MutexGuard<'_, (StoredHead, SystemTime)> {
        self.0.seen.lock().unwrap_or_else(PoisonError::into_inner)
    }

    /// Fails unless this transaction still holds the lock. Reads the state at most once per second.
    pub async fn check<S: Store>(&self, store: &S) -> Result<(), LockError> {
        let is_trusted = || {
            self.0.loss.borrow().is_none()
                && self.seen().1.elapsed().is_ok_and(|age| age < TRUSTED_FOR)
        };
        if is_trusted() {
            return Ok(());
        }
        let _turn = self.0.queue.lock().await;
        if is_trusted() {
            return Ok(());
        }
        self.renew(store, lifetime_ms() / 2).await
    }

    /// Renews the lock until it is lost. Run this in a dedicated task.
    pub async fn keep_alive<S: Store>(&self, store: &S) {
        while self.0.loss.borrow().is_none() {
            tokio::time::sleep(Duration::from_millis(lifetime_ms() / 4)).await;
            if let Err(error) = self.renew(store, lifetime_ms()).await {
                tracing::info!(target: chain_process::log_target::STEP, "cannot renew the lock: {error}");
            }
        }
    }

    /// Extends the lock if less than `margin_ms` remain.
    async fn renew<S: Store>(&self, store: &S, margin_ms: u64) -> Result<(), LockError> {
        let extend = |head: &mut Head| {
            if head
                .lock
                .as_ref()
                .is_some_and(|lock| lock.expires_ms < store.now_ms() + margin_ms)
            {
                extend_lock(head, store);
            }
            Ok(())
        };
        self.swap(store, extend).await
    }

    /// Waits until the lock is lost, and returns the reason.
    pub async fn lost(&self) -> LockError {
        let loss = self
            .0
            .loss
            .subscribe()
            .wait_for(Option::is_some)
            .await
            .map(|loss| loss.clone());
        self.error(loss.ok().flatten().unwrap_or(Loss::Deleted))
    }

    fn error(&self, loss: Loss) -> LockError {
        let chain = self.seen().0.head.chain.clone();
        match loss {
            Loss::Deleted => LockError::Gone { chain },
            Loss::TakenBy(None) => LockError::Lost { chain },
            Loss::TakenBy(Some(lock)) => lock::held(&self.seen().0.head, &lock),
        }
    }

    /// Applies `edit` to the latest state record and writes the result. If another write happens in between, calls `edit` again on the new
    /// record.
    pub async fn edit<S: Store>(
        &self,
        store: &S,
        mut edit: impl FnMut(&mut Head),
    ) -> Result<(), LockError> {
        let change = |head: &mut Head| {
            edit(head);
            Ok(())
        };
        self.update(store, change).await
    }

    pub(crate) async fn update<S: Store, E: From<LockError>>(
        &self,
        store: &S,
        change: impl FnMut(&mut Head) -> Result<(), E>,
    ) -> Result<(), E> {
        let _turn = self.0.queue.lock().await;
        self.swap(store, change).await
    }

    /// Applies `change` to the state record, and writes the result with compare-and-swap. The first attempt uses the cached record, which
    /// saves a request. The cache may be outdated, so its result counts only if the write succeeds.
    async fn swap<S: Store, E: From<LockError>>(
        &self,
        store: &S,
        mut change: impl FnMut(&mut Head) -> Result<(), E>,
    ) -> Result<(), E> {
        for attempt in 0..ATTEMPTS {
            let is_fresh = attempt > 0 || self.0.has_ended.load(Ordering::Relaxed);
            let before = if is_fresh {
                self.read(store).await?
            } else {
                self.state()
            };
            let mut head = before.head.clone();
            let result = change(&mut head);
            if result.is_err() || head == before.head {
                if is_fresh {
                    return result;
                }
                continue;
            }
            extend_lock(&mut head, store);
            let asked = SystemTime::now();
            if let HeadPut::Written(version) = store
                .put_head(&head, &before.version)
                .await
                .map_err(LockError::from)?
            {
                self.observe(StoredHead { head, version }, asked);
                return Ok(());
            }
        }
        Err(busy(store).into())
    }

    /// Reads the latest state. Fails if the lock is lost.
    pub async fn read<S: Store>(&self, store: &S) -> Result<StoredHead, LockError> {
        let asked = SystemTime::now();
        let is_own = |lock: &Lock| lock.holder == self.0.request.holder;
        let loss = match store.load_head().await? {
            Some(stored) if stored.head.lock.as_ref().is_some_and(is_own) => {
                self.observe(stored.clone(), asked);
                return Ok(stored);
            }
            Some(stored) => Loss::TakenBy(stored.head.lock),
            None => Loss::Deleted,
        };
        if !self.0.has_ended.load(Ordering::Relaxed) {
            self.0.loss.send_replace(Some(loss.clone()));
        }
        Err(self.error(loss))
    }

    fn observe(&self, stored: StoredHead, asked: SystemTime) {
        *self.seen() = (stored, asked);
    }

    /// Releases the lock, unless it is lost.
    pub async fn end<S: Store>(&self, store: &S) -> Result<(), StoreError> {
        let result = self.edit(store, |head| head.lock = None).await;
        self.0.has_ended.store(true, Ordering::Relaxed);
        match result {
            Err(LockError::Store(error)) => Err(error),
            _ => Ok(()),
        }
    }

    /// Runs `work` and then releases the lock, even if `work` fails. If both steps fail, returns the error from `work`.
    pub async fn end_after<S: Store, T, E: From<StoreError>>(
        &self,
        store: &S,
        work: impl Future<Output = Result<T, E>>,
    ) -> Result<T, E> {
        let result = work.await;
        let released = self.end(store).await;
        let value = result?;
        released?;
        Ok(value)
    }

    /// Deletes the state record, and the lock with it.
    pub async fn delete<S: Store>(&self, store: &S) -> Result<(), LockError> {
        self.0.has_ended.store(true, Ordering::Relaxed);
        for _ in 0..ATTEMPTS {
            if store.delete_head(&self.read(store).await?.version).await? != HeadPut::Conflict {
                return Ok(());
            }
        }
        Err(busy(store))
    }
}

fn extend_lock(head: &mut Head, store: &impl Store) {
    if let Some(lock) = &mut head.lock {
        lock.expires_ms = store.now_ms() + lifetime_ms();
    }
}

fn busy(store: &impl Store) -> LockError {
    let chain = store.chain().to_owned();
    StoreError::Busy {
        chain,
        attempts: ATTEMPTS,
    }
    .into()
}

/// Stores a plugin's data about a subject in the state record. This is the only write that needs no lock, because operations that send
/// blockchain transactions use it to record their progress. A concurrent [commit](Transaction::commit) preserves the entry.
pub async fn remember<S: Store>(
    store: &S,
    subject: &str,
    key: &str,
    state: &Value,
) -> Result<(), StoreError> {
    let storing = update_head(store, |head| {
        head.set_mark(subject, key, Some(state.clone()));
        Ok(())
    });
    storing.await.map(drop)
}
