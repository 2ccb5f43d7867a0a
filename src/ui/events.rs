//! Turns the events of the engine into text.

pub mod local;
mod plugin_builds;

pub mod backup;
pub mod change;
mod connect;
mod delete;
mod operate;
mod status;
pub mod stored;
mod take_over;
mod transaction;

use std::sync::{Mutex, PoisonError};

use chain_engine::{Event, Progress};

use self::change::{ChangeDisplay, Style};
use super::{Printer, plugin_notes};

/// Returns a receiver that prints each event.
pub fn to(printer: &Printer) -> Progress {
    styled(printer, Style::default())
}

/// Like [`to`], but `style` selects which details of a change are printed.
pub(crate) fn styled(printer: &Printer, style: Style) -> Progress {
    let changes = Mutex::new(ChangeDisplay::new(style));
    let (printer, probe) = (printer.clone(), Mutex::default());
    Progress::new(move |event| match event {
        Event::Change(event) => {
            let mut display = changes.lock().unwrap_or_else(PoisonError::into_inner);
            display.show(event, &printer);
        }
        Event::OtherPluginBuild {
            chain,
            used,
            other,
            is_accepted,
        } => plugin_builds::show(chain, used, other, is_accepted, &printer),
        Event::Status(event) => status::show(
            &event,
            &mut probe.lock().unwrap_or_else(PoisonError::into_inner),
            &printer,
        ),
        Event::Transaction(event) => transaction::show(&event, &printer),
        Event::Stored(event) => stored::show(&event, &printer),
        Event::Operation(event) => operate::show(event, &printer),
        Event::Connect(event) => connect::show(&event, &printer),
        Event::Delete(event) => delete::show(&event, &printer),
        Event::Backup(event) => backup::show(event, &printer),
        Event::TakeOver(event) => take_over::show(event, &printer),
        Event::Repaired(node) => drop(printer.line(format!("{} repaired", node.name))),
        Event::NeedsNoRepair(node) => drop(printer.line(format!("{} needs no repair", node.name))),
        Event::PluginNote { plugin, note } => plugin_notes::show(plugin, &note, &printer),
    })
}
