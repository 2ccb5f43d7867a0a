//! Runs one entry of `spec.schedules`, in the pod of its `CronJob`.

mod retention;

use std::path::{Path, PathBuf};
use std::time::Duration;

use anyhow::Result;
use chain_cluster::Connection;
use chain_diagnostic::{Diagnose, Text};
use chain_model::spec::schedule::{
    BACKUP_MOUNT, BackupTask, RENEW_ARGUMENT, RENEW_OPERATION, RenewTask, Schedule,
};
use chain_model::state::Phase;
use chain_render::schedules::is_renewal;
use chain_runtime::contract::operate::Report;
use serde_json::json;

use self::retention::Series;
use crate::backup;
use crate::backup::VolumeMethod;
use chain_engine::change::ChangeError;
use chain_engine::encryption::Lock;
use chain_engine::encryption::schedules::recipient;
use chain_engine::operate::operations;
use chain_engine::stored::ChainContext;
use chain_engine::transaction;
use chain_engine::transaction::exclusive;
use chain_engine::{Engine, Interrupt, Progress, change};

/// How long a node may take to stop, start or send data.
const NODE_TIMEOUT: Duration = Duration::from_mins(15);
const VERSION: &str = env!("CARGO_PKG_VERSION");

/// Why a schedule is refused or cannot run.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum ScheduleError {
    #[error("chain `{chain}` has no schedule `{name}`")]
    Unknown { chain: String, name: String },

    #[error("chain `{0}` is stopped, deleted or being restored")]
    NotRunning(String),
    #[error("chain `{0}` is applied from Git, so a schedule cannot renew its certificates")]
    FromGit(String),
    #[error("the chain was last changed with version {0}, but this image has version {VERSION}")]
    #[hint(
        "set the schedule's \
        `image` to the version with which you apply the chain"
    )]
    OtherVersion(String),
    #[error("{change}, so the schedule did not run")]
    #[hint(hint)]
    Unfinished { change: String, hint: Vec<Text> },
    #[error("no plugin of this chain can run `{RENEW_OPERATION}` on a schedule")]
    NoRenewal,
}

/// One run of a schedule. When this value exists, any earlier run has finished, so the task can start.
pub struct Run {
    name: String,
    chain: ChainContext,
    /// The settings of the schedule.
    pub schedule: Schedule,
}

/// A scheduled backup that is complete.
pub struct Saved {
    /// The file or `s3://` URL.
    pub path: PathBuf,
    /// The size of the backup.
    pub bytes: u64,
    /// The older backups that were deleted.
    pub deleted: Vec<PathBuf>,
}

impl Run {
    /// Starts a scheduled run: waits for the chain's lock, and cleans up after any interrupted command. If you call this inside
    /// [`exclusive`], the lock is held until the scheduled task ends.
    ///
    /// After this call, `engine` applies only the kinds of Kubernetes objects that the schedule's RBAC Role may write.
    pub async fn begin(
        engine: &mut Engine,
        connection: &Connection,
        chain: &str,
        name: &str,
        pod: &str,
        progress: &Progress,
    ) -> Result<Self> {
        engine.is_scheduled = true;
        engine.command = format!("schedule {name} in pod {pod}");
        exclusive(Self::read(engine, connection, chain, name, progress)).await
    }

    async fn read(
        engine: &mut Engine,
        connection: &Connection,
        chain: &str,
        name: &str,
        progress: &Progress,
    ) -> Result<Self> {
        engine.lock(connection, chain, progress).await?;
        let stored = ChainContext::read(engine, connection, Some(chain), progress).await?;
        let is_from_git = transaction::current()?.state().version.is_from_git();
        let (chain, name, head) = (chain.to_owned(), name.to_owned(), &stored.head);
        let Some(schedule) = stored.resolved.spec.schedules.get(&name).cloned() else {
            return Err(ScheduleError::Unknown { chain, name }.into());
        };
        if head.phase != Phase::Formed || head.journal().is_restoring(Some(&stored.revision)) {
            return Err(ScheduleError::NotRunning(chain).into());
        }
        if is_from_git && schedule.renew.is_some() {
            return Err(ScheduleError::FromGit(chain).into());
        }
        let chain = match schedule.renew {
            Some(_) => Box::pin(finish_renewal(engine, stored, progress)).await?,
            None => stored,
        };
        Ok(Self {
            name,
            chain,
            schedule,
        })
    }

    /// Writes a backup, and then deletes the oldest backups of this schedule. A failed deletion is only a warning.
    pub async fn back_up(
        self,
        engine: &mut Engine,
        task: &BackupTask,
        interrupt: &Interrupt,
        progress: &Progress,
    ) -> Result<Saved> {
        let folder = Path::new(task.url.as_deref().unwrap_or(BACKUP_MOUNT));
        let head = &self.chain.head;
        let series = Series::new(folder, &head.chain, &self.name, &head.uid);
        series.delete_partial(progress);
        let keys = task.recipients.iter().map(|key| recipient(&self.name, key));
        let request = backup::Request {
            output: series.path(chain_cluster::clock::now()),
            lock: Lock::Keys(keys.collect::<Result<_, _>>()?),
            armor: false,
            volumes: match (task.volumes, &task.snapshot_class) {
                (false, _) => VolumeMethod::None,
                _ if task.consistent => VolumeMethod::Consistent,
                (true, Some(_)) => VolumeMethod::Auto,
                (true, None) => VolumeMethod::Stop,
            },
            copies: backup::Copies::Configured,
            snapshot_class: task.snapshot_class.clone(),
            image: task.copy_image.clone(),
            timeout: NODE_TIMEOUT,
            allow_quorum_loss: task.allow_quorum_loss,
        };
        let saving = backup::create(engine, &self.chain, &request, None, interrupt, progress);
        let bytes = Box::pin(saving).await?.bytes;
        let deleted = series.prune(&request.output, task.keep, progress);
        Ok(Saved {
            path: request.output,
            bytes,
            deleted,
        })
    }

    /// Renews the certificates that expire soon. Returns the report of each plugin that issues certificates.
    pub async fn renew(
        self,
        engine: &Engine,
        task: &RenewTask,
        progress: &Progress,
    ) -> Result<Vec<Report>> {
        let mut reports = Vec::new();
        for operation in
            operations(&self.chain.services).filter(|(_, operation)| is_renewal(operation))
        {
            let args = json!({RENEW_ARGUMENT: task.days_before});
            let request = chain_engine::operate::request::Request::new(operation, "chain", args);
            reports.push(Box::pin(engine.operate(&self.chain, request, progress)).await?);
        }
        if reports.is_empty() {
            return Err(ScheduleError::NoRenewal.into());
        }
        Ok(reports)
    }
}

/// Finishes a certificate renewal that was interrupted during its rollout. The new certificates are already stored, so nothing seems to
/// need renewal, but some nodes still use their old certificates.
///
/// If the pending rollout comes from any other command, fails, because the user must finish that rollout.
async fn finish_renewal(
    engine: &Engine,
    chain: ChainContext,
    progress: &Progress,
) -> Result<ChainContext> {
    let command = format!("run {RENEW_OPERATION}");
    let checked = engine.check_may_render(&chain, &command).await;
    match checked.as_ref().err().and_then(anyhow::Error::downcast_ref) {
        Some(ChangeError::UpgradePending(_)) if chain.revision.tool != VERSION => {
            return Err(ScheduleError::OtherVersion(chain.revision.tool).into());
        }
        Some(ChangeError::RevisionPending { .. }) => {
            // Ignore the lock when describing the unfinished change. The lock now belongs to this run, not to the command that was
            // interrupted.
            let head = chain_model::state::Head {
                lock: None,
                ..chain.head
            };
            let (change, hint) = (
                head.unfinished_change(),
                head.resume_command(&chain.resolved.namespace),
            );
            return Err(ScheduleError::Unfinished { change, hint }.into());
        }
        _ => checked?,
    }
    if chain.head.applied >= chain.head.revision {
        return Ok(chain);
    }
    let options = change::Options {
        timeout: NODE_TIMEOUT,
        command: Some(command),
        ..change::Options::default()
    };
    engine
        .change(change::Request::new(chain.file().await?, options), progress)
        .await?;
    chain.reload(engine).await
}
