//! Gives one command exclusive access to a chain, from its first read to its last write.
//!
//! A command runs inside [`exclusive`]. Its first call of [`Engine::lock`] takes the lock, and nested requests share that lock. A
//! background task renews the lock until the command ends. If the lock is lost, the command is canceled.

use std::sync::Arc;
use std::time::Duration;

use anyhow::Result;
use chain_diagnostic::Diagnose;
use futures::future::{BoxFuture, LocalBoxFuture};
use tokio::sync::watch;
use tokio::task::JoinSet;

use crate::event::backup::BackupEvent;
use crate::event::stored::TransactionEvent;
use crate::run_inputs::draw;
use crate::{Engine, Progress};
use chain_cluster::object_api::ApiKind;
use chain_cluster::write_guard::guarded;
use chain_cluster::{ClusterStore, Connection};
use chain_model::object::text;
use chain_model::state::labels::head_name;
use chain_model::state::lock::{LockError, LockRequest};
use chain_model::state::{Head, Store, StoreError};
use chain_process::log_target::STEP;
use chain_transaction::Transaction;

pub use chain_transaction::WhenBusy;

/// How often a scheduled task retries to take the chain's lock while another command holds it.
const POLL_INTERVAL: Duration = Duration::from_secs(3);

tokio::task_local! {
    static SESSION: watch::Sender<Option<Arc<Session>>>;
}

/// The lock of the running command.
struct Session {
    transaction: Transaction,
    store: ClusterStore,
    /// Dropping this value stops the renewal of the lock.
    _renewal: JoinSet<()>,
}

/// An error from taking, holding or releasing a chain's lock.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum TransactionError {
    #[error("this command has lost its lock, and was canceled")]
    Lost(#[source] LockError),
    #[error("the command has finished, but cannot release its lock, which expires within a minute")]
    NotReleased(#[source] StoreError),
    #[error("chain {chain:?} is being changed by the schedule in pod {pod}")]
    #[hint("wait for that pod to finish, or delete the pod")]
    ScheduleRunning { chain: String, pod: String },
    #[error(
        "a chain must be locked inside `exclusive`, and each transaction can lock only one chain"
    )]
    OutOfScope,
}

/// Runs `command` as one transaction: once the chain is locked, it stays locked until `command` ends. Each method of [`Engine`] already
/// does this for its own work. Use this function to hold the lock across several calls.
pub fn exclusive<'a, T: 'a>(
    command: impl Future<Output = Result<T>> + 'a,
) -> LocalBoxFuture<'a, Result<T>> {
    let command: LocalBoxFuture<'a, _> = Box::pin(command);
    Box::pin(async move {
        if SESSION.try_with(|_| ()).is_ok() {
            return command.await;
        }
        let (slot, mut opened) = watch::channel(None::<Arc<Session>>);
        let loss = async {
            let session = opened.wait_for(Option::is_some).await.ok()?.clone()?;
            Some(session.transaction.lost().await)
        };
        let result = tokio::select! {
            biased;
            Some(reason) = loss => return Err(TransactionError::Lost(reason).into()),
            result = SESSION.scope(slot.clone(), guarded(before_write, command)) => result,
        };
        let released = match slot.send_replace(None) {
            Some(session) => session.transaction.end(&session.store).await,
            None => Ok(()),
        };
        let value = result?;
        released.map_err(TransactionError::NotReleased)?;
        Ok(value)
    })
}

fn session() -> Option<Arc<Session>> {
    SESSION
        .try_with(|slot| slot.borrow().clone())
        .ok()
        .flatten()
}

/// Returns the transaction of the running command.
pub fn current() -> Result<Transaction> {
    Ok(session()
        .ok_or(TransactionError::OutOfScope)?
        .transaction
        .clone())
}

/// Returns whether the running command holds a lock.
pub(crate) fn is_locked() -> bool {
    session().is_some()
}

fn before_write<'a>(
    kind: &'a ApiKind,
    namespace: &'a str,
    name: &'a str,
) -> BoxFuture<'a, Result<(), StoreError>> {
    Box::pin(async move {
        // Do not check the lock before a write to the state ConfigMap. Compare-and-swap already protects that ConfigMap, and the lock check
        // itself may write to it.
        let is_state = |store: &ClusterStore| {
            kind.kind == "ConfigMap"
                && namespace == store.namespace()
                && name == head_name(store.chain())
        };
        if session().is_some_and(|session| is_state(&session.store)) {
            return Ok(());
        }
        fence().await
    })
}

/// Checks that the command still holds the lock. If the lock is lost, the command is canceled and this never returns. Object writes
/// call this automatically. Call it before any other side effect, such as a plugin step.
pub async fn fence() -> Result<(), StoreError> {
    match session() {
        Some(session) => unless_lost(session.transaction.check(&session.store).await).await,
        None => Ok(()),
    }
}

/// Edits the chain's state. If the running command holds the chain's lock, uses that lock. If not, takes the lock for this edit only.
pub async fn edit_head<S: Store>(store: &S, edit: impl FnMut(&mut Head)) -> Result<(), StoreError> {
    match session() {
        Some(session) => unless_lost(session.transaction.edit(store, edit).await).await,
        None => edit_separately(store, "apply", edit).await,
    }
}

/// Edits the state of a chain that the running command has not locked. Takes that chain's lock for this edit only, and fails if another
/// command holds the lock.
pub async fn edit_separately<S: Store>(
    store: &S,
    command: &str,
    edit: impl FnMut(&mut Head),
) -> Result<(), StoreError> {
    let editing = async {
        let transaction =
            Transaction::begin(store, draw()?.lock_request(command), WhenBusy::Fail).await?;
        let writing = transaction.edit(store, edit);
        Result::<()>::Ok(transaction.end_after(store, writing).await?)
    };
    editing.await.map_err(|error| {
        error
            .downcast::<StoreError>()
            .unwrap_or_else(|error| StoreError::Backend {
                action: format!("lock chain {:?}", store.chain()),
                source: error.reallocate_into_boxed_dyn_error_without_backtrace(),
            })
    })
}

/// Returns the result of a lock check, but never returns if the lock was lost. This prevents the command from running its error handling,
/// which may also write to the chain.
async fn unless_lost(result: Result<(), LockError>) -> Result<(), StoreError> {
    match result {
        Ok(()) => Ok(()),
        Err(LockError::Store(error)) => Err(error),
        Err(_) => std::future::pending().await,
    }
}

fn lock_request(command: &str, user: Option<String>) -> Result<LockRequest> {
    let mut request = draw()?.lock_request(command);
    if let Some(user) = user {
        request.by = format!("{user} from {}", request.by);
    }
    Ok(request)
}

fn start_session(transaction: Transaction, store: ClusterStore) -> Result<()> {
    let (mut renewal, copies) = (JoinSet::new(), (transaction.clone(), store.clone()));
    renewal.spawn(async move { copies.0.keep_alive(&copies.1).await });
    let session = Some(Arc::new(Session {
        transaction,
        store,
        _renewal: renewal,
    }));
    SESSION
        .try_with(|slot| drop(slot.send_replace(session)))
        .map_err(|_| TransactionError::OutOfScope.into())
}

/// Creates the state record of a new chain, and holds its lock. Returns false if the name is taken.
pub async fn create(
    store: &ClusterStore,
    head: Head,
    command: &str,
    user: Option<String>,
) -> Result<bool> {
    if is_locked() {
        return Err(TransactionError::OutOfScope.into());
    }
    let Some(transaction) = Transaction::create(store, lock_request(command, user)?, head).await?
    else {
        return Ok(false);
    };
    start_session(transaction, store.clone())?;
    Ok(true)
}

impl Engine {
    /// Takes the chain's lock, unless the running command already holds it. Returns the chain's latest state. If the lock is busy and the
    /// command is a scheduled task, waits until the lock is free.
    pub async fn take_lock(
        &self,
        home: &Connection,
        chain: &str,
        command: &str,
        progress: &Progress,
    ) -> Result<Option<Head>> {
        let store = ClusterStore::new(home, chain, "", &home.namespace);
        match SESSION.try_with(|slot| slot.borrow().clone()) {
            Ok(None) => {}
            Ok(Some(session))
                if (session.store.chain(), session.store.namespace())
                    == (chain, store.namespace()) =>
            {
                return Ok(Some(session.transaction.read(&store).await?.head));
            }
            _ => return Err(TransactionError::OutOfScope.into()),
        }
        tracing::info!(target: STEP, "locking chain {chain}");
        let _ = self.locked_chain.set((home.clone(), chain.to_owned()));
        let mut reported = String::new();
        loop {
            let result = Box::pin(self.try_lock(home, &store, command, progress)).await;
            let Some(error) = result.as_ref().err().filter(|_| self.is_scheduled) else {
                return result;
            };
            let holder = match (error.downcast_ref(), error.downcast_ref()) {
                (Some(LockError::Held { operation, by, .. }), _) => format!("{operation} by {by}"),
                (_, Some(TransactionError::ScheduleRunning { pod, .. })) => format!("pod {pod}"),
                _ => return result,
            };
            if holder != reported {
                progress.emit(BackupEvent::WaitingForTurn(&holder));
                reported = holder;
            }
            tokio::time::sleep(POLL_INTERVAL).await;
        }
    }

    async fn try_lock(
        &self,
        home: &Connection,
        store: &ClusterStore,
        command: &str,
        progress: &Progress,
    ) -> Result<Option<Head>> {
        let (stored, user) = tokio::join!(store.load_head(), home.user_name());
        let head = match stored {
            Ok(Some(stored)) => stored.head,
            Ok(None) | Err(StoreError::HomeElsewhere { .. }) => return Ok(None),
            Err(error) => return Err(error.into()),
        };
        // Check for a running scheduled task before taking the lock. Taking the lock would make that task fail at its next step.
        if let Some(pod) = head
            .scheduled_pod()
            .filter(|_| self.when_busy == WhenBusy::Fail)
            && is_running(home, pod).await?
        {
            let (chain, pod) = (head.chain.clone(), pod.to_owned());
            return Err(TransactionError::ScheduleRunning { chain, pod }.into());
        }
        let transaction =
            Transaction::begin(store, lock_request(command, user)?, self.when_busy).await?;
        if let Some(lock) = transaction.replaced() {
            progress.emit(TransactionEvent::Replaced(lock));
        }
        let head = transaction.state().head;
        start_session(transaction, store.clone())?;
        Ok(Some(head))
    }
}

/// Reports a failed cleanup without failing the command. The user may be running this command to fix the cause of the failure.
pub fn report_cleanup(result: Result<()>, progress: &Progress) {
    if let Err(error) = result {
        progress.emit(TransactionEvent::CleanupFailed(&error));
    }
}

async fn is_running(connection: &Connection, pod: &str) -> Result<bool> {
    let kind = connection.kind_of("v1", "Pod").await?;
    let pod = match connection.get(&kind, &connection.namespace, pod).await {
        Err(error) if error.is_forbidden() => None,
        pod => pod?,
    };
    Ok(pod.is_some_and(|pod| !matches!(text(&pod, &["status", "phase"]), "Succeeded" | "Failed")))
}
