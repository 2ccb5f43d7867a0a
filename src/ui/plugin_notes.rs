//! Notes and warnings of plugins, printed with the plugin's name.

use std::collections::BTreeSet;

use chain_diagnostic::{Diagnostic, text};
use chain_plugin_sdk::descriptor::Descriptor;

use crate::ui::{Printer, sanitize};
use chain_runtime::Note;
use chain_runtime::contract::Severity;

/// Prints a plugin's diagnostic: information as a note, everything else as a warning. Each is printed once per command.
pub fn show(plugin: &str, note: &Note, printer: &Printer) {
    let text = text!("{plugin}: {}", note.message);
    if !printer.is_first(&format!("{text}\n{:?}", note.hints)) {
        return;
    }
    match note.severity {
        Severity::Info => printer.note(text),
        _ => printer.warning(Diagnostic::from(text).hint(&note.hints)),
    }
}

/// Prints each plugin's notice once. A notice tells users what they should know about the software that the plugin runs.
pub(crate) fn notices<'a>(descriptors: impl Iterator<Item = &'a Descriptor>, printer: &Printer) {
    let all: BTreeSet<(&str, &str)> = descriptors
        .filter(|descriptor| !descriptor.notice.is_empty())
        .map(|descriptor| (descriptor.name.as_str(), descriptor.notice.as_str()))
        .collect();
    for (plugin, notice) in all {
        printer.note(format!("{plugin}: {}", sanitize::one_line(notice)));
    }
}
