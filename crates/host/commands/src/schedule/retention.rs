//! Names the backups of a schedule, and deletes the old ones.
//!
//! A failed cleanup is only a warning. An error would make the Job repeat a good backup.

use std::path::{Path, PathBuf};

use anyhow::{Context as _, Result};
use jiff::Timestamp;
use jiff::civil::DateTime;

use crate::backup::gaps::INCOMPLETE;
use crate::backup::storage;
use chain_engine::Progress;
use chain_engine::event::stored::TransactionEvent::CleanupFailed;

/// The format of the time at the end of a backup's name. It makes the names sort by time.
const TIME_FORMAT: &str = "%Y%m%dT%H%M%SZ.age";

/// The backup files of one schedule. Their folder may also contain unrelated files.
pub(super) struct Series<'a> {
    folder: &'a Path,
    prefix: String,
}

impl<'a> Series<'a> {
    /// Creates the series. Backup names include part of the chain's UID, so a new chain with the same name never deletes the old
    /// chain's backups.
    pub fn new(folder: &'a Path, chain: &str, schedule: &str, uid: &str) -> Self {
        let prefix = format!("{chain}-{schedule}-{uid:.8}-");
        Self { folder, prefix }
    }

    /// Returns the path of a backup that begins at `time`.
    pub fn path(&self, time: Timestamp) -> PathBuf {
        self.folder
            .join(format!("{}{}", self.prefix, time.strftime(TIME_FORMAT)))
    }

    /// Deletes the incomplete backup files that remain after a backup process was killed.
    pub(crate) fn delete_partial(&self, progress: &Progress) {
        delete(self.list(".part", progress), progress);
    }

    /// Deletes the oldest backups until only `keep` backups remain, and returns the deleted paths. Never deletes the backup that was just
    /// written (`newest`), even if a clock change makes it look old. An incomplete backup does not count, and stays until all older backups
    /// are deleted.
    pub fn prune(&self, newest: &Path, keep: u32, progress: &Progress) -> Vec<PathBuf> {
        let mut older = self.list("", progress);
        older.retain(|path| path != newest);
        let is_complete = |path: &PathBuf| !path.to_string_lossy().contains(INCOMPLETE);
        let complete = (0..).zip(&older).filter(|(_, path)| is_complete(path));
        let complete: Vec<usize> = complete.map(|(index, _)| index).collect();
        let oldest_kept = complete.get((complete.len() + 1).saturating_sub(keep as usize));
        older.truncate(oldest_kept.copied().unwrap_or(older.len()));
        delete(older, progress)
    }

    /// Lists this schedule's backup files, oldest first. `suffix` is an extra file name ending to require, such as `.part` for incomplete
    /// files.
    fn list(&self, suffix: &str, progress: &Progress) -> Vec<PathBuf> {
        let listed =
            storage::list(self.folder).context(format!("cannot list {}", self.folder.display()));
        let mut names = or_warn(listed, progress).unwrap_or_default();
        names.retain(|name| {
            let time = name
                .strip_prefix(&self.prefix)
                .and_then(|rest| rest.strip_suffix(suffix));
            let time =
                time.map(|time| time.split_once(INCOMPLETE).map_or(time, |(_, saved)| saved));
            time.is_some_and(|time| DateTime::strptime(TIME_FORMAT, time).is_ok())
        });
        names.sort();
        names.iter().map(|name| self.folder.join(name)).collect()
    }
}

/// Returns the paths that were deleted.
fn delete(mut paths: Vec<PathBuf>, progress: &Progress) -> Vec<PathBuf> {
    paths.retain(|path| {
        let deleted = storage::delete(path)
            .context(format!("cannot delete the old backup {}", path.display()));
        or_warn(deleted, progress).is_some()
    });
    paths
}

fn or_warn<T>(result: Result<T>, progress: &Progress) -> Option<T> {
    result
        .inspect_err(|error| progress.emit(CleanupFailed(error)))
        .ok()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_old_backups_of_the_same_chain_and_schedule_are_deleted() {
        let folder = tempfile::tempdir().unwrap();
        let series = |schedule, uid| Series::new(folder.path(), "demo", schedule, uid);
        let day = |day: i64| Timestamp::from_second(day * 86_400).unwrap();
        let nightly = series("nightly", "0a1b2c3d-0000");
        let own = [1, 2, 3, 4].map(|number| nightly.path(day(number)));
        assert!(own[0].ends_with("demo-nightly-0a1b2c3d-19700102T000000Z.age"));
        let partial = own[0].with_extension("age.part");
        let others = [
            series("weekly", "0a1b2c3d-0000").path(day(0)),
            series("nightly", "ffffffff-0000").path(day(0)),
            own[0].with_extension("age.keep"),
        ];
        for path in own.iter().chain(&others).chain([&partial]) {
            std::fs::write(path, "").unwrap();
        }
        let progress = Progress::default();
        assert!(nightly.prune(&own[3], 4, &progress).is_empty());
        assert_eq!(nightly.prune(&own[3], 2, &progress), own[..2]);
        assert_eq!(nightly.prune(&own[2], 1, &progress), own[3..]);
        nightly.delete_partial(&progress);
        assert!(own[2].exists() && !partial.exists());
        assert!(others.iter().all(|path| path.exists()));
    }

    #[test]
    fn an_incomplete_backup_does_not_count_and_expires_with_the_others() {
        let folder = tempfile::tempdir().unwrap();
        let series = Series::new(folder.path(), "demo", "nightly", "0a1b2c3d");
        let paths = [1, 2, 3, 4, 5].map(|second| {
            let time = Timestamp::from_second(second).unwrap();
            let path = match second {
                2 | 4 => crate::backup::gaps::incomplete_path(&series.path(time), time),
                _ => series.path(time),
            };
            std::fs::write(&path, "").unwrap();
            path
        });
        let progress = Progress::default();
        assert!(series.prune(&paths[4], 3, &progress).is_empty());
        assert_eq!(series.prune(&paths[4], 2, &progress), paths[..2]);
    }

    #[test]
    fn a_failed_deletion_is_reported_and_the_cleanup_continues() {
        let folder = tempfile::tempdir().unwrap();
        let series = Series::new(folder.path(), "demo", "nightly", "0a1b2c3d");
        let [locked, old, newest] =
            [1, 2, 3].map(|second| series.path(Timestamp::from_second(second).unwrap()));
        std::fs::create_dir(locked).unwrap();
        std::fs::write(&old, "").unwrap();
        let (sender, warnings) = std::sync::mpsc::channel();
        let progress = Progress::new(move |_| sender.send(()).unwrap());
        assert_eq!(series.prune(&newest, 1, &progress), [old]);
        assert_eq!(warnings.try_iter().count(), 1);
    }
}
