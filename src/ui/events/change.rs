//! Prints the events of a change.

mod outcome_lines;
mod plan;
mod startup;

use std::collections::BTreeMap;
use std::time::Instant;

use chain_diagnostic::{Diagnose, diagnostic, suggest};
use chain_engine::event::change::ChangeEvent;
use chain_engine::event::plan::Choice;
use chain_model::reasons::{Reason, list};
use chain_runtime::contract::Severity;

use self::outcome_lines::OutcomeLines;
pub use self::outcome_lines::print_preview;
pub use self::plan::print_diff;
use self::startup::{STARTING, Startup};
use crate::ui::{
    DistinctNotes, Level, Message, Printer, Progress, cluster_suffix, plugin_notes, sanitize,
};

/// How much of a change is printed. The default suits a command that changes a few of many objects.
#[derive(Debug, Clone, Copy, Default)]
pub struct Style {
    /// If true, also prints unchanged objects. It also prints the informational notes of plugins, which normally appear only when a node is
    /// added.
    pub show_unchanged: bool,
    /// If true, prints no status line for each object. This is used with `-o`, which prints the objects themselves.
    pub hide_objects: bool,
}

/// Prints the events of changes, one change at a time.
#[derive(Default)]
pub(super) struct ChangeDisplay {
    style: Style,
    lines: OutcomeLines,
    wait_notes: DistinctNotes,
    readiness: Option<Progress>,
    startup: Startup,
    /// For each node, the temporary "not ready" reason that is hidden during a normal start. The reason is saved so that it can be shown if
    /// it persists, because the engine does not report an unchanged reason again.
    unshown: BTreeMap<String, Reason>,
}

impl ChangeDisplay {
    pub fn new(style: Style) -> Self {
        Self {
            style,
            ..Self::default()
        }
    }

    /// Prints an event. Write errors are ignored, because a closed pipe must not leave a chain half applied.
    pub fn show(&mut self, event: ChangeEvent<'_>, printer: &Printer) {
        let warn = |text: &str, hint: Option<&str>| {
            printer.message(&Message::new(Level::Warning, text).hint(hint));
        };
        match event {
            ChangeEvent::MissingGrant { plugin, origin, permission } => {
                let command = suggest!("plugin", "grant", origin, permission);
                warn(
                    &format!("plugin {plugin} requests {permission}, which is not granted"),
                    Some(&format!("if you trust the plugin, run: {command}")),
                );
            }
            ChangeEvent::PluginNotes { new_plugins, notes, adds_no_node } => {
                // Show the informational notes of plugins only when nodes are added. They describe the configuration, so other changes do
                // not need to repeat them.
                let shows_info = self.style.show_unchanged || !adds_no_node;
                if shows_info {
                    plugin_notes::notices(new_plugins.into_iter(), printer);
                }
                for (plugin, note) in notes {
                    if shows_info || note.severity != Severity::Info {
                        plugin_notes::show(plugin, note, printer);
                    }
                }
            }
            ChangeEvent::Recreating(head) => printer.note(format!(
                "recreating deleted chain {} ({} {}) with its keys and volumes",
                head.chain, head.stack, head.release
            )),
            ChangeEvent::AlreadyExists(head) => printer.note(format!(
                "chain {} already exists ({} {}); its configuration is unchanged",
                head.chain, head.stack, head.release
            )),
            ChangeEvent::StateRecreated(chain) => printer.note(format!(
                "found key Secrets of chain {chain} but no state ConfigMap; recreating the chain with these keys"
            )),
            ChangeEvent::ValueChosen(Choice { place, value, conflict }) => {
                let name = place.trim_start_matches('/').replace('/', ".");
                let text = format!("{name} is set to {value}, because {conflict}");
                printer.message(&Message::new(Level::Info, text));
            }
            ChangeEvent::PreflightWarning(found) if !printer.is_first(&found.message.to_string()) => {}
ChangeEvent::PreflightWarning(found) | ChangeEvent::LostVolume(found) => printer.warning(found.diagnose()),
            ChangeEvent::Upgrading(diff) => plan::print_upgrade(diff, printer),
            ChangeEvent::Planned(summary) => plan::print_summary(summary, printer),
            ChangeEvent::InterruptsCommits(downtime) => plan::print_downtime(downtime, printer),
            ChangeEvent::UnresolvedHosts(hosts) => {
                let (verb, them) = if hosts.len() == 1 { ("does", "it") } else { ("do", "them") };
                let text = format!("`host` {} {verb} not resolve on this computer", list(hosts));
                let hint = format!(
                    "check the spelling: the pods of other nodes must resolve {them}, and the genesis block may record {them} permanently"
                );
                warn(&text, Some(&hint));
            }
            ChangeEvent::OptionsChanging(text) => {
                for line in text.lines() {
                    printer.note(format!("plan: {}", sanitize::one_line(line)));
                }
            }
            ChangeEvent::VoterRemoved(voter) => printer.warning(voter.to_string()),
            ChangeEvent::NamespaceCreated { cluster, name } => {
                let _ = printer.line(format!("namespace/{name} created{}", cluster_suffix(cluster)));
            }
            ChangeEvent::ServiceApplied(id, outcome) => {
                let suffix = cluster_suffix(&id.cluster);
                let _ = printer.line(format!("service/{} {outcome}{suffix}", id.name));
            }
            ChangeEvent::WaitingForAddresses(ports) => {
                printer.note(format!("waiting for the address of {}", ports.join(", ")));
            }
            ChangeEvent::ApplyStarted { objects, is_repeated } => {
                let mut style = self.style;
                style.show_unchanged &= !is_repeated;
                self.lines = OutcomeLines::new(style, None, objects);
                self.wait_notes = DistinctNotes::default();
                self.startup = Startup::default();
            }
            ChangeEvent::Object(id, outcome) => drop(self.lines.object(id, outcome, printer)),
            ChangeEvent::WaitingForObject { id, reason } => {
                let is_hidden = self.startup.hides(&id.name, reason, Instant::now());
                let reason = if is_hidden { STARTING } else { reason };
                self.wait_notes.waiting(printer, &id.to_string(), id, reason);
            }
            ChangeEvent::ApplyEnded => drop(self.lines.finish(printer)),
            ChangeEvent::SkippedStopped(node) => printer.note(format!("skipping {node}, which is stopped")),
            ChangeEvent::WaitStarted(nodes) => self.readiness = Some(Progress::new(printer, nodes)),
            ChangeEvent::Readiness(states) => {
                let Some(readiness) = &self.readiness else {
                    return;
                };
                for (node, reason) in states {
                    if let Some(reason) = *reason {
                        self.unshown.insert(node.clone(), reason.clone());
                    } else {
                        self.unshown.remove(node);
                        readiness.done(node);
                    }
                }
                self.unshown.retain(|node, reason| {
                    let is_hidden = self.startup.hides(node, reason.text(), Instant::now());
                    readiness.set(node, if is_hidden { Reason::from(STARTING) } else { reason.clone() });
                    is_hidden
                });
                readiness.show();
            }
            ChangeEvent::WaitEnded => (self.readiness, self.unshown) = (None, BTreeMap::new()),
            ChangeEvent::ImageNotPulled(found) => {
                let setting = match &found.flag {
                    Some(flag) => format!("--{flag}"),
                    None => format!("`services.{}.images.{}` in chain.yaml", found.role, found.name),
                };
                let text = format!(
                    "cannot pull image {}; set another image with {setting}, or a mirror with --image-prefix",
                    found.image
                );
                printer.message(&Message::new(Level::Info, text));
            }
            ChangeEvent::FinishNotRecorded(error) => {
                printer.note(diagnostic!("cannot record that the apply finished: {error}"));
            }
            ChangeEvent::Ready(chain) => printer.note(format!("chain {chain} is ready")),
        }
    }
}
