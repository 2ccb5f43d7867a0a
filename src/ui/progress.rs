//! Shows the progress of several named items on stderr: live lines on a terminal, and plain lines otherwise.
//!
//! Items with the same state share a line. A terminal shows only the items that are not ready, in a limited number of lines above a
//! total, so that a thousand nodes do not scroll the screen. On a pipe, changes are printed at most every two seconds, and never
//! repeated.

use std::collections::{BTreeMap, BTreeSet};
use std::sync::{Mutex, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use indicatif::{MultiProgress, ProgressBar, ProgressStyle};

use super::printer::Printer;
use super::{program, sanitize};
use chain_model::reasons::{Reason, group_by_reason, list};

/// The maximum number of lines on a terminal, excluding the total.
const MAX_LINES: usize = 12;

/// The minimum interval between two updates on a pipe.
const PRINT_INTERVAL: Duration = Duration::from_secs(2);

/// The progress of several named items. Updates take `&self`, so tasks can share it.
pub struct Progress {
    printer: Printer,
    state: Mutex<State>,
    live: Option<Live>,
}

struct Live {
    lines: Vec<ProgressBar>,
    total: ProgressBar,
}

struct State {
    names: BTreeMap<String, Step>,
    order: Vec<String>,
    /// Used when stderr is a pipe: the items whose state has changed since the last update.
    changed: BTreeSet<String>,
    /// Used when stderr is a pipe: the states that were already printed, for each item.
    printed: BTreeMap<String, BTreeSet<String>>,
    /// Used when stderr is a pipe: the earliest time of the next update.
    next: Instant,
}

#[derive(Debug, Clone, PartialEq, Eq)]
enum Step {
    Waiting,
    /// Not ready, for this reason.
    Doing(Reason),
    Done,
}

impl Progress {
    /// Starts tracking `names`, in this order. On a pipe, prints nothing yet.
    pub fn new<N: Into<String>>(printer: &Printer, names: impl IntoIterator<Item = N>) -> Self {
        let order: Vec<String> = names.into_iter().map(Into::into).collect();
        let live = printer.err_is_terminal().then(|| {
            let multi = MultiProgress::new();
            let line = |template: &str| {
                let style = ProgressStyle::with_template(template)
                    .unwrap_or_else(|_| ProgressStyle::default_spinner());
                multi.add(ProgressBar::new_spinner().with_style(style))
            };
            let lines = (0..order.len().min(MAX_LINES))
                .map(|_| line("{wide_msg}"))
                .collect();
            let total = line("{spinner} {wide_msg}");
            total.enable_steady_tick(Duration::from_millis(120));
            printer.set_live(Some(multi));
            Live { lines, total }
        });
        let names = order
            .iter()
            .map(|name| (name.clone(), Step::Waiting))
            .collect();
        let progress = Self {
            printer: printer.clone(),
            state: Mutex::new(State {
                names,
                order,
                changed: BTreeSet::new(),
                printed: BTreeMap::new(),
                next: Instant::now() + PRINT_INTERVAL,
            }),
            live,
        };
        progress.show();
        progress
    }

    /// Sets what `name` is doing or waiting for.
    pub fn set(&self, name: &str, reason: impl Into<Reason>) {
        self.change(name, Step::Doing(reason.into()));
    }

    /// Marks `name` as ready.
    pub fn done(&self, name: &str) {
        self.change(name, Step::Done);
    }

    /// Shows the current state. Call this after a batch of changes, and periodically while nothing changes.
    pub fn show(&self) {
        let mut state = self.state();
        match &self.live {
            Some(live) => live.draw(&state),
            None if Instant::now() < state.next => {}
            None => {
                state.next = Instant::now() + PRINT_INTERVAL;
                let lines = state.new_lines();
                drop(state);
                self.print(&lines);
            }
        }
    }

    /// Clears the live lines on a terminal, or prints the remaining changes on a pipe. Dropping the value has the same effect.
    pub fn finish(self) {
        drop(self);
    }

    fn print(&self, lines: &[String]) {
        for line in lines {
            self.printer.note(sanitize::one_line(line));
        }
    }

    fn state(&self) -> MutexGuard<'_, State> {
        self.state.lock().unwrap_or_else(PoisonError::into_inner)
    }

    fn change(&self, name: &str, step: Step) {
        let mut state = self.state();
        if state.names.get(name) == Some(&step) {
            return;
        }
        if !state.names.contains_key(name) {
            state.order.push(name.to_owned());
        }
        state.names.insert(name.to_owned(), step);
        state.changed.insert(name.to_owned());
    }
}

impl State {
    /// Returns the items that are not ready: first the items in progress, then the items that have not started.
    fn pending(&self) -> Vec<(&str, Reason)> {
        let steps = || {
            let named = self.order.iter().map(String::as_str);
            named.filter_map(|name| Some((name, self.names.get(name)?)))
        };
        let moving = steps().filter_map(|(name, step)| match step {
            Step::Doing(reason) => Some((name, reason.clone())),
            _ => None,
        });
        let waiting = steps().filter(|(_, step)| **step == Step::Waiting);
        let waiting = waiting.map(|(name, _)| (name, Reason::from("waiting")));
        moving.chain(waiting).collect()
    }

    /// Returns lines for the changes that have not been printed yet.
    fn new_lines(&mut self) -> Vec<String> {
        let (mut ready, mut others) = (Vec::new(), Vec::new());
        let changed = std::mem::take(&mut self.changed);
        for name in self.order.iter().filter(|name| changed.contains(*name)) {
            let printed = self.printed.entry(name.clone()).or_default();
            match self.names.get(name) {
                Some(Step::Done) if printed.insert("ready".to_owned()) => ready.push(name.as_str()),
                Some(Step::Doing(reason)) if printed.insert(reason.pattern().to_owned()) => {
                    others.push((name.as_str(), reason));
                }
                _ => {}
            }
        }
        let mut lines = group_by_reason(others);
        if !ready.is_empty() {
            lines.push(format!("{}: ready", list(&ready)));
        }
        lines
    }
}

impl Live {
    fn draw(&self, state: &State) {
        let pending = state.pending();
        let groups = group_by_reason(pending.iter().map(|(name, reason)| (*name, reason)));
        let mut shown = groups.iter();
        for line in &self.lines {
            let text = shown
                .next()
                .map(|text| program::localized(&sanitize::one_line(text)));
            line.set_message(text.unwrap_or_default());
        }
        let total = state.names.len();
        let ready = total.saturating_sub(pending.len());
        self.total.set_message(format!("{ready}/{total} ready"));
    }
}

impl Drop for Progress {
    fn drop(&mut self) {
        let Some(live) = &self.live else {
            let lines = self.state().new_lines();
            self.print(&lines);
            return;
        };
        for line in live.lines.iter().chain([&live.total]) {
            line.finish_and_clear();
        }
        self.printer.set_live(None);
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Prints an update without waiting for the interval.
    fn tell(progress: &Progress) {
        progress.state().next = Instant::now();
        progress.show();
    }

    #[test]
    fn what_is_true_of_many_is_said_once_and_not_again() {
        let (printer, seen) = Printer::capture(false);
        let progress = Progress::new(&printer, ["node0", "node1", "node2"]);
        let pulls = |name: &str, why: &str| {
            progress.set(
                name,
                Reason::new(
                    format!("{why} of c-{name}\u{1b}[2J"),
                    &[&format!("c-{name}")],
                ),
            );
        };
        pulls("node0", "ErrImagePull");
        pulls("node1", "ErrImagePull");
        progress.show();
        assert_eq!(seen.err(), "", "it is not time yet");
        tell(&progress);
        // The kubelet alternates between these two reasons.
        for why in ["ImagePullBackOff", "ErrImagePull", "ImagePullBackOff"] {
            pulls("node0", why);
            pulls("node1", why);
            tell(&progress);
        }
        progress.done("node2");
        progress.finish();
        assert_eq!(
            seen.err(),
            "node0, node1: ErrImagePull of *\nnode0, node1: ImagePullBackOff of *\nnode2: ready\n"
        );
        assert_eq!(seen.out(), "");
    }
}
