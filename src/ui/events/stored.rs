//! Prints the events about a stored chain.

use crate::ui::Printer;
use chain_diagnostic::{Diagnose, text, with_causes};
use chain_engine::event::stored::StoredEvent;

pub(super) fn show(event: &StoredEvent<'_>, printer: &Printer) {
    match *event {
        StoredEvent::UsingHome(reference) => printer.note(format!(
            "using the primary namespace of chain {}: {}",
            reference.chain, reference.home.namespace
        )),
        StoredEvent::OtherBuild { chain, plugin, available, recorded } => printer.warning(format!(
            "the available build of plugin {plugin} differs from the build that chain {chain} records: {available} instead of {recorded}"
        )),
        StoredEvent::BuiltInOverridden { plugin, path } => {
            let text = format!("takes precedence over the built-in plugin `{plugin}`");
            if printer.is_first(&text) {
                printer.warning(format!("{path} {text}"));
            }
        }
        StoredEvent::PluginNotCopied { path, error } => {
            let hint = format!("do not delete {path}: later commands need it");
            printer.warning(with_causes(error).hint(hint));
        }
        StoredEvent::KeysUnchecked { chain, place } => printer.note(format!(
            "cannot check whether the keys of chain {chain} exist: no permission to list Secrets in {place}"
        )),
        StoredEvent::KeysMissing(keys) => {
            let restore = keys.restore_hint();
            let hint = text!("nodes cannot start again without their keys, and {restore}");
            printer.warning(keys.diagnose().hint(hint));
        }
        StoredEvent::OriginalUnchecked { chain, place, reason } => printer.warning(format!(
            "cannot check that the original of chain `{chain}` in namespace `{}` of {} is still stopped: {reason}",
            place.namespace, place.server
        )),
    }
}

/// Prints why only the part of a chain in this namespace is shown.
pub(crate) fn note_partial_view(namespace: &str, reason: &str, printer: &Printer) {
    printer.note(format!("{reason}; showing only namespace {namespace}"));
}
