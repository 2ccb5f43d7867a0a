//! The progress of `take-over` as text.

use chain_diagnostic::suggest;
use chain_engine::event::commands::Stage;
use chain_engine::event::commands::TakeOverEvent;

use crate::ui::Printer;

pub(super) fn show(event: TakeOverEvent<'_>, printer: &Printer) {
    let TakeOverEvent { node, from, to, .. } = event;
    let line = |text: String| drop(printer.line(&text));
    match event.stage {
        Stage::Unchanged => line(format!("{node} unchanged")),
        Stage::Planned => line(format!(
            "{node}: would stop {from}, then start {to} on the same volume"
        )),
        Stage::Started => printer.note(format!("{node}: replacing {from} with {to}")),
        Stage::Moved => line(format!("{node} moved to {to}")),
        Stage::Stranded => printer.note(format!(
            "to start the original workload again, run: {}",
            suggest!("take-over", node, "--back", "--chain", event.chain)
        )),
    }
}
