//! Prints the events of a deletion.

use crate::ui::{Printer, cluster_suffix};
use chain_engine::event::commands::DeleteEvent;

pub(super) fn show(event: &DeleteEvent<'_>, printer: &Printer) {
    match event {
        DeleteEvent::Object(id, outcome) => {
            let _ = printer.line(format!("{id} {outcome}{}", cluster_suffix(&id.cluster)));
        }
        DeleteEvent::Waiting(id, reason) => {
            let text = format!("waiting for {id}{}: {reason}", cluster_suffix(&id.cluster));
            if printer.is_first(&text) {
                printer.note(&text);
            }
        }
    }
}
