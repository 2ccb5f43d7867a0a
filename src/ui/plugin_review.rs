//! Shows what a plugin can access, before the user installs or accepts it.

use chain_engine::acceptance::Offer;
use chain_engine::grants;
use chain_render::chain_update::Prepared;
use chain_render::undeclared;
use chain_runtime::Plugin;

use super::{Printer, question, sanitize};

/// Prints a labeled value, unless it is empty.
pub fn show_line(label: &str, value: &str, printer: &Printer) {
    if !value.is_empty() {
        printer.note(&format!("{label:<12} {}", sanitize::one_line(value)));
    }
}

/// Prints the images, secrets and requested permissions of a plugin.
pub fn show_access(plugin: &Plugin, printer: &Printer) {
    for image in &plugin.descriptor.images {
        show_line("image:", &image.default, printer);
    }
    let secrets = plugin.descriptor.kept.iter().filter(|item| item.secret);
    show_line(
        "secrets:",
        &secrets
            .map(|item| item.name.as_str())
            .collect::<Vec<_>>()
            .join(", "),
        printer,
    );
    for permission in grants::asked(plugin) {
        show_line("requests:", &grants::describe(&permission), printer);
    }
}

/// Shows a stored build, and returns whether the user accepts it.
pub fn review(offer: &Offer<'_>, printer: &Printer) -> bool {
    let (plugin, name) = (offer.plugin, offer.plugin.name());
    let signer = offer
        .record
        .signed_by
        .as_ref()
        .map(|signer| format!("not verified; the chain records {signer}"));
    show_line(
        "plugin:",
        &format!("{name} {}", plugin.descriptor.version),
        printer,
    );
    show_line("digest:", &plugin.digest, printer);
    show_line("signer:", signer.as_deref().unwrap_or("none"), printer);
    show_line(
        "source:",
        offer.record.source.as_deref().unwrap_or_default(),
        printer,
    );
    show_access(plugin, printer);
    let text = format!("The chain stores this build of {name}. Run it, and grant its requests?");
    let is_accepted =
        offer.is_named || (question::is_interactive(printer) && agrees(&text, printer));
    if is_accepted {
        printer.note(&format!("plugin/{name} accepted"));
    }
    is_accepted
}

/// At a terminal, asks before a change with effects that the user has not granted. The plan has already listed them.
pub(crate) fn confirm_effects(prepared: &Prepared, printer: &Printer) -> anyhow::Result<()> {
    let mut notes = prepared.outcome.notes.iter();
    if prepared.changed
        && notes.any(|(_, note)| note.code == undeclared::CODE)
        && question::is_interactive(printer)
        && !agrees(
            "A plugin does more than you have accepted. Continue?",
            printer,
        )
    {
        anyhow::bail!("the chain was not changed");
    }
    Ok(())
}

fn agrees(text: &str, printer: &Printer) -> bool {
    question::ask(printer, &format!("{text} [y/N]"), "")
        .is_ok_and(|answer| ["y", "yes"].contains(&answer.to_lowercase().as_str()))
}
