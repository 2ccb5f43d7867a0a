//! What became of each object, a line for each as kubectl prints it. Of a large chain those that stay as they are are counted,
//! since the few that change would be lost among them.

use std::io;
use std::sync::atomic::{AtomicUsize, Ordering};

use crate::commands::cluster_suffix;
use crate::commands::shared::change::{Change, DryRun};
use crate::ui::Printer;
use chain_cluster::apply::Outcome;
use chain_model::state::ObjectId;

/// A chain with more objects is large.
const MAX_NAMED: usize = 100;

/// Prints the outcomes of one run, dry or not.
pub(super) struct OutcomeLines<'a> {
    printer: &'a Printer,
    change: &'a Change,
    /// Whether unchanged objects get no line. A dry run prints their number.
    pub(super) changes_only: bool,
    is_large: bool,
    unchanged: AtomicUsize,
}

impl<'a> OutcomeLines<'a> {
    /// For a chain of so many objects.
    pub(super) fn new(printer: &'a Printer, change: &'a Change, objects: usize) -> Self {
        Self {
            printer,
            change,
            changes_only: change.changes_only,
            is_large: objects > MAX_NAMED,
            unchanged: AtomicUsize::new(0),
        }
    }

    /// Prints or counts one object.
    pub(super) fn object(&self, id: &ObjectId, outcome: Outcome) -> io::Result<()> {
        match outcome {
            Outcome::Unchanged if self.changes_only && self.change.dry_run == DryRun::None => {
                Ok(())
            }
            Outcome::Unchanged if self.is_large || self.changes_only => {
                self.unchanged.fetch_add(1, Ordering::Relaxed);
                Ok(())
            }
            _ => self.line(&id.to_string(), outcome, &id.cluster),
        }
    }

    /// Prints how many were counted.
    pub(super) fn finish(&self) -> io::Result<()> {
        match self.unchanged.load(Ordering::Relaxed) {
            0 => Ok(()),
            1 => self.line("1 object", Outcome::Unchanged, ""),
            count => self.line(&format!("{count} objects"), Outcome::Unchanged, ""),
        }
    }

    /// Prints a line, unless `-o` asks for the objects in their place.
    pub(super) fn line(&self, what: &str, outcome: Outcome, cluster: &str) -> io::Result<()> {
        if self.change.output.is_some() {
            return Ok(());
        }
        let how = match self.change.dry_run {
            DryRun::None => "",
            DryRun::Client => " (dry run)",
            DryRun::Server => " (server dry run)",
        };
        let cluster = cluster_suffix(cluster);
        self.printer
            .line(&format!("{what} {outcome}{cluster}{how}"))
    }
}
