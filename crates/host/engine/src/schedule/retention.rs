//! Names the backups of a schedule, and deletes the old ones.

use std::path::{Path, PathBuf};

use jiff::Timestamp;
use jiff::civil::DateTime;

use crate::backup::storage;
use crate::{ErrorContext as _, Result};

/// The end of a backup's name. Names sort by time.
const TIME_FORMAT: &str = "%Y%m%dT%H%M%SZ.age";

/// The backups of one schedule in a folder that may also hold other files.
pub(super) struct Series<'a> {
    folder: &'a Path,
    prefix: String,
}

impl<'a> Series<'a> {
    /// The names include part of the chain's UID, so a new chain with the same name never deletes the old chain's backups.
    pub fn new(folder: &'a Path, chain: &str, schedule: &str, uid: &str) -> Self {
        let prefix = format!("{chain}-{schedule}-{uid:.8}-");
        Self { folder, prefix }
    }

    /// Returns the path of a backup that begins at `time`.
    pub fn path(&self, time: Timestamp) -> PathBuf {
        self.folder
            .join(format!("{}{}", self.prefix, time.strftime(TIME_FORMAT)))
    }

    /// Deletes the incomplete files of killed runs.
    pub fn delete_partial(&self) -> Result<()> {
        delete(&self.list(".part")?)
    }

    /// Deletes the oldest backups until `keep` remain, and returns their paths. Keeps `newest` even if the clock went back.
    pub fn prune(&self, newest: &Path, keep: u32) -> Result<Vec<PathBuf>> {
        let mut older = self.list("")?;
        older.retain(|path| path != newest);
        older.truncate((older.len() + 1).saturating_sub(keep as usize));
        delete(&older)?;
        Ok(older)
    }

    /// Returns the paths that consist of a backup's name and `suffix`, oldest first.
    fn list(&self, suffix: &str) -> Result<Vec<PathBuf>> {
        let mut names =
            storage::list(self.folder).context(format!("cannot list {}", self.folder.display()))?;
        names.retain(|name| {
            let time = name
                .strip_prefix(&self.prefix)
                .and_then(|rest| rest.strip_suffix(suffix));
            time.is_some_and(|time| DateTime::strptime(TIME_FORMAT, time).is_ok())
        });
        names.sort();
        Ok(names.iter().map(|name| self.folder.join(name)).collect())
    }
}

fn delete(paths: &[PathBuf]) -> Result<()> {
    paths.iter().try_for_each(|path| {
        storage::delete(path).context(format!("cannot delete the old backup {}", path.display()))
    })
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
        assert!(nightly.prune(&own[3], 4).unwrap().is_empty());
        assert_eq!(nightly.prune(&own[3], 2).unwrap(), own[..2]);
        assert_eq!(nightly.prune(&own[2], 1).unwrap(), own[3..]);
        nightly.delete_partial().unwrap();
        assert!(own[2].exists() && !partial.exists());
        assert!(others.iter().all(|path| path.exists()));
    }
}
