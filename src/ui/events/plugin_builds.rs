//! Reports that a chain was applied with a different build of a plugin than the current default build.

use chain_model::spec::OutsidePlugin;
use chain_runtime::recorded::{Direction, describe, switch_word};

use crate::ui::{Level, Message, Printer};

pub(super) fn show(
    chain: &str,
    used: &OutsidePlugin,
    other: &OutsidePlugin,
    is_accepted: bool,
    printer: &Printer,
) {
    let (name, direction) = (&used.name, Direction::of_builds(used, other));
    let (verb, from, to) = (direction.verb(), describe(used), describe(other));
    if is_accepted {
        let text = format!("{verb} of plugin `{name}` in chain `{chain}`: {from} to {to}");
        if direction == Direction::Downgrade {
            printer.warning(&text);
        } else {
            printer.note(&text);
        }
    } else {
        let text = format!("chain `{chain}` uses plugin `{name}` {from}; {to} is installed");
        let hint = format!(
            "to {verb} the chain, add `--accept-plugin {}`",
            switch_word(used, other)
        );
        printer.message(&Message::new(Level::Info, text).hint(hint));
    }
}
