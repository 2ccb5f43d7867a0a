//! One line for each object, as kubectl prints it. In a large chain, unchanged objects are only counted, because they would
//! hide the few objects that change.

use std::io;

use chain_engine::change::{Comparison, ObjectOutcome as Outcome, Preview};
use chain_model::state::ObjectId;

use super::Style;
use crate::ui::{Printer, cluster_suffix};

/// In a chain with more objects than this, unchanged objects are counted instead of listed.
const MAX_NAMED: usize = 100;

/// Prints the outcomes of one apply or dry run.
#[derive(Default)]
pub(super) struct OutcomeLines {
    style: Style,
    dry_run: Option<Comparison>,
    is_large: bool,
    unchanged: usize,
}

impl OutcomeLines {
    pub fn new(style: Style, dry_run: Option<Comparison>, objects: usize) -> Self {
        Self {
            style,
            dry_run,
            is_large: objects > MAX_NAMED,
            unchanged: 0,
        }
    }

    /// Prints the outcome for an object, or only counts the object if it is unchanged.
    pub fn object(&mut self, id: &ObjectId, outcome: Outcome, printer: &Printer) -> io::Result<()> {
        if outcome != Outcome::Unchanged || (self.style.show_unchanged && !self.is_large) {
            return self.line(&id.to_string(), outcome, &id.cluster, printer);
        }
        if self.style.show_unchanged || self.dry_run.is_some() {
            self.unchanged += 1;
        }
        Ok(())
    }

    /// Prints the number of objects that were only counted.
    pub fn finish(&self, printer: &Printer) -> io::Result<()> {
        match self.unchanged {
            0 => Ok(()),
            1 => self.line("1 object", Outcome::Unchanged, "", printer),
            count => self.line(&format!("{count} objects"), Outcome::Unchanged, "", printer),
        }
    }

    fn line(
        &self,
        name: &str,
        outcome: Outcome,
        cluster: &str,
        printer: &Printer,
    ) -> io::Result<()> {
        if self.style.hide_objects {
            return Ok(());
        }
        let mode = match self.dry_run {
            None => "",
            Some(Comparison::Client) => " (dry run)",
            Some(Comparison::Server) => " (server dry run)",
        };
        printer.line(format!("{name} {outcome}{}{mode}", cluster_suffix(cluster)))
    }
}

/// Prints the result of a dry run with the same wording as a real apply.
pub fn print_preview(preview: &Preview, style: Style, printer: &Printer) -> io::Result<()> {
    let mut lines = OutcomeLines::new(style, Some(preview.comparison), preview.objects.len());
    for (cluster, name) in &preview.namespaces {
        lines.line(
            &format!("namespace/{name}"),
            Outcome::Created,
            cluster,
            printer,
        )?;
    }
    for (id, outcome) in preview.objects.iter().chain(&preview.unused) {
        lines.object(id, *outcome, printer)?;
    }
    lines.finish(printer)
}
