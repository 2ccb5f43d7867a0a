//! Prints the events of `status`, `wait` and `doctor`.

use super::stored::note_partial_view;
use crate::ui::{Printer, Progress, sanitize};
use chain_diagnostic::with_causes;
use chain_engine::event::status::StatusEvent;

/// Prints a status event. `probe` holds the progress display while a probe of the nodes is running.
pub(super) fn show(event: &StatusEvent<'_>, probe: &mut Option<Progress>, printer: &Printer) {
    match *event {
        StatusEvent::PartialView(namespace, error) => {
            note_partial_view(namespace, &with_causes(error).to_string(), printer);
        }
        StatusEvent::NamespaceSkipped(namespace, error) => {
            printer.warning(format!("namespace {namespace}: {}", with_causes(error)));
        }
        StatusEvent::NotListed(kinds) => printer.note(format!(
            "skipped resources that you have no permission to list: {}",
            kinds.join(", ")
        )),
        StatusEvent::ProbeStarted(nodes) => {
            *probe = printer
                .err_is_terminal()
                .then(|| Progress::new(printer, nodes));
        }
        StatusEvent::Probed(node) => {
            if let Some(probe) = probe {
                probe.done(node);
                probe.show();
            }
        }
        StatusEvent::ProbeEnded => *probe = None,
        StatusEvent::Waiting(reason) => {
            printer.note(format!("waiting: {}", sanitize::one_line(reason)));
        }
        StatusEvent::Reapplying(chain) => printer.note(format!(
            "reapplying the stored configuration of chain {chain}"
        )),
        StatusEvent::NothingToFix => {
            printer.note("found nothing that is safe to fix automatically");
        }
    }
}
