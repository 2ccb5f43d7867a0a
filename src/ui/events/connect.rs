//! Prints the events of port forwarding.

use chain_diagnostic::with_causes;
use chain_engine::event::commands::ConnectEvent;

use crate::ui::Printer;

pub(super) fn show(event: &ConnectEvent<'_>, printer: &Printer) {
    match event {
        ConnectEvent::OtherPort { endpoint, port } => printer.note(format!(
            "{}: local port {} is not available; using port {port}",
            endpoint.name, endpoint.local_port
        )),
        ConnectEvent::Waiting(endpoint) => {
            printer.note(format!("{endpoint}: waiting for a ready node"));
        }
        ConnectEvent::Switched { endpoint, node } => {
            printer.note(format!("{endpoint}: forwarding to {node}"));
        }
        ConnectEvent::Failed { endpoint, error } => {
            printer.warning(format!("{endpoint}: {}", with_causes(error.as_ref())));
        }
    }
}
