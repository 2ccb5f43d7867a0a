//! Shows what a plugin can access, before the user installs or accepts it.

use chain_engine::acceptance::Offer;
use chain_engine::grants;
use chain_model::addon::is_addon_kind;
use chain_render::chain_update::Prepared;
use chain_render::local_inputs;
use chain_runtime::Plugin;

use super::{Printer, question, sanitize};

/// Prints a labeled value, unless it is empty.
pub(crate) fn show_line(label: &str, value: &str, printer: &Printer) {
    if !value.is_empty() {
        printer.note(format!("{label:<12} {}", sanitize::one_line(value)));
    }
}

/// One capability of a plugin, shown as a line of the review.
struct Access {
    label: &'static str,
    /// The value by which this line is compared between two builds of a plugin. The line is marked as new if the earlier build has no line
    /// with the same value.
    identity: String,
    text: String,
}

/// Returns the images, keys, local files and permissions of a plugin.
fn accesses(plugin: &Plugin) -> Vec<Access> {
    let descriptor = &plugin.descriptor;
    let mut all = Vec::new();
    let mut add = |label, identity: &str, text: String| {
        let identity = identity.to_owned();
        all.push(Access {
            label,
            identity,
            text,
        });
    };
    for image in descriptor.images.iter().map(|image| &image.default) {
        let name = image.split('@').next().unwrap_or(image);
        let repository = name.rsplit_once(':').filter(|(_, tag)| !tag.contains('/'));
        add(
            "image:",
            repository.map_or(name, |parts| parts.0),
            image.clone(),
        );
    }
    for item in descriptor.kept.iter().filter(|item| item.secret) {
        let is_own = item.kinds.iter().all(|kind| is_addon_kind(kind));
        let owners = item.kinds.join(", ");
        let text = if is_own {
            item.name.clone()
        } else {
            format!(
                "{} (generates and holds this key of each {owners})",
                item.name
            )
        };
        add("secrets:", &item.name, text);
    }
    for key in local_inputs::path_keys(plugin).into_keys() {
        let text = format!("{key} (receives the file or variable that you name here)");
        add("reads:", &key, text);
    }
    for permission in grants::asked(plugin) {
        add("requests:", &permission, grants::describe(&permission));
    }
    all
}

/// Prints the images, secrets and requested permissions of a plugin.
pub(crate) fn show_access(plugin: &Plugin, printer: &Printer) {
    show_changes(plugin, None, printer);
}

/// Like [`show_access`], but also marks the lines that are new since an earlier build. Returns whether any line is new.
pub(crate) fn show_changes(plugin: &Plugin, before: Option<&Plugin>, printer: &Printer) -> bool {
    let known = before.map(accesses);
    let mut has_news = false;
    for access in accesses(plugin) {
        let is_same = |old: &Access| old.label == access.label && old.identity == access.identity;
        let is_new = known.as_ref().is_some_and(|all| !all.iter().any(is_same));
        let mark = if is_new { "NEW: " } else { "" };
        show_line(access.label, &format!("{mark}{}", access.text), printer);
        has_news |= is_new;
    }
    has_news
}

/// Shows a plugin build that is stored on this computer, and asks whether the user accepts it. Returns the answer.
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
        printer.note(format!("plugin/{name} accepted"));
    }
    is_accepted
}

/// Asks the user at the terminal to confirm a change that has side effects which the user has not yet allowed. The printed plan has already
/// listed these effects.
pub(crate) fn confirm_effects(prepared: &Prepared, printer: &Printer) -> anyhow::Result<()> {
    let mut notes = prepared.outcome.notes.iter();
    if prepared.changed
        && notes.any(|(_, note)| note.code == chain_render::missing_permission::CODE)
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
    question::ask(printer, format!("{text} [y/N]"), "")
        .is_ok_and(|answer| ["y", "yes"].contains(&answer.to_lowercase().as_str()))
}
