//! Notes and warnings of plugins, printed with the plugin's name.

use std::collections::BTreeSet;

use chain_plugin_sdk::descriptor::Descriptor;

use crate::ui::{Level, Message, Printer, sanitize};
use chain_runtime::contract::{Diagnostic, Severity};

/// Prints a plugin's diagnostic: information as a note, everything else as a warning. Each is printed once per command.
pub fn show(plugin: &str, note: &Diagnostic, printer: &Printer) {
    let text = format!("{plugin}: {}", note.message);
    if !printer.is_first(&format!(
        "{text}\n{}",
        note.hint.as_deref().unwrap_or_default()
    )) {
        return;
    }
    match note.severity {
        Severity::Info => printer.note(&text),
        _ => printer.message(&Message::new(Level::Warning, text).hint(note.hint.clone())),
    }
}

/// Prints each plugin's notice once. A notice tells users what they should know about the software that the plugin runs.
pub(crate) fn notices<'a>(descriptors: impl Iterator<Item = &'a Descriptor>, printer: &Printer) {
    let all: BTreeSet<(&str, &str)> = descriptors
        .filter(|descriptor| !descriptor.notice.is_empty())
        .map(|descriptor| (descriptor.name.as_str(), descriptor.notice.as_str()))
        .collect();
    for (plugin, notice) in all {
        printer.note(&format!("{plugin}: {}", sanitize::one_line(notice)));
    }
}
