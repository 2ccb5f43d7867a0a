//! Prints the events of cleaning up after an earlier, interrupted command.

use crate::ui::{Level, Message, Printer, sanitize};
use chain_diagnostic::{diagnostic, with_causes};
use chain_engine::event::stored::TransactionEvent;
use chain_model::reasons::list;

pub(super) fn show(event: &TransactionEvent<'_>, printer: &Printer) {
    let note = match *event {
        TransactionEvent::Replaced(lock) => format!("took over the lock: {lock} did not finish"),
        TransactionEvent::Deleting(id) => format!("deleting the temporary {id}"),
        TransactionEvent::Resuming(nodes, command) => format!(
            "starting {}, which an interrupted {command} left stopped",
            list(nodes)
        ),
        TransactionEvent::Undone(operation, text) => format!("{operation} did not finish: {text}"),
        TransactionEvent::CleanupFailed(error) => {
            let text = diagnostic!(
                "cannot clean up after an earlier command: {}",
                with_causes(error.as_ref())
            );
            return printer.message(&Message::new(Level::Warning, text));
        }
    };
    printer.note(sanitize::one_line(&note));
}
