//! Turns the events of the engine into text.

use chain_engine::{Event, Progress};

use super::{Printer, plugin_notes};

/// Returns a receiver that prints each event.
pub fn to(printer: &Printer) -> Progress {
    let printer = printer.clone();
    Progress::new(move |event| match event {
        Event::PluginNote { plugin, note } => plugin_notes::show(plugin, note, &printer),
    })
}
