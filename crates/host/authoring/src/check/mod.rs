//! Checks a plugin before it is used in a chain: `kubectl chain plugin check`.
//!
//! Each check is independent and reports everything that it finds, so that one run tells the author all that is to be fixed. Some
//! findings are errors that the host would report anyway, here with their place in the descriptor. Others, such as a session that
//! keeps state between calls, only show when the plugin is run several times in different orders.

mod addon;
mod against;
mod contract;
mod descriptor;
mod fixed_files;
mod identity;
mod operations;
mod options;
pub(crate) mod rehearsal;
mod stack;
#[cfg(test)]
mod tests;

use chain_plugin_sdk::descriptor::{Descriptor, Release};

use chain_model::spec::RawFile;
use chain_runtime::{Catalog, Runtime, SharedPlugin};

/// The severity of a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FindingSeverity {
    /// It must be fixed.
    Fault,
    /// It may be intended.
    Warning,
}

/// One thing that a check found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// Its severity.
    pub severity: FindingSeverity,
    /// JSON pointer into the descriptor; "" when it is about no place there.
    pub path: String,
    /// What it is.
    pub message: String,
    /// What to do.
    pub hint: Option<String>,
}

/// The result of one check.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Check {
    /// The name of the check.
    pub name: &'static str,
    /// A short summary of what was checked, or why the check was skipped.
    pub detail: String,
    /// Whether the check was skipped.
    pub skipped: bool,
    /// Everything that was found.
    pub findings: Vec<Finding>,
}

impl Check {
    /// A check without findings.
    pub fn new(name: &'static str) -> Self {
        Self {
            name,
            detail: String::new(),
            skipped: false,
            findings: Vec::new(),
        }
    }

    /// A check that is skipped.
    pub fn skipped(name: &'static str, why: impl Into<String>) -> Self {
        Self {
            detail: why.into(),
            skipped: true,
            ..Self::new(name)
        }
    }

    /// A check that fails for one reason.
    pub fn failed(name: &'static str, message: impl Into<String>) -> Self {
        let mut check = Self::new(name);
        check.fault("", message, None);
        check
    }

    /// Whether it found no fault.
    pub fn passed(&self) -> bool {
        self.findings
            .iter()
            .all(|it| it.severity != FindingSeverity::Fault)
    }

    fn fault(&mut self, path: impl Into<String>, message: impl Into<String>, hint: Option<&str>) {
        self.find(FindingSeverity::Fault, path.into(), message.into(), hint);
    }

    fn warn(&mut self, path: impl Into<String>, message: impl Into<String>, hint: Option<&str>) {
        self.find(FindingSeverity::Warning, path.into(), message.into(), hint);
    }

    fn find(
        &mut self,
        severity: FindingSeverity,
        path: String,
        message: String,
        hint: Option<&str>,
    ) {
        let finding = Finding {
            severity,
            path,
            message,
            hint: hint.map(ToOwned::to_owned),
        };
        // A plugin may have a thousand of a kind; nobody reads past the first few dozen. Each release may show the same.
        if self.findings.len() < 100 && !self.findings.contains(&finding) {
            self.findings.push(finding);
        }
    }
}

/// The plugin to check, and the other plugins that it works with.
pub struct CheckedPlugin<'a> {
    /// The plugin.
    pub plugin: &'a SharedPlugin,
    /// All known plugins, with this one.
    pub catalog: &'a Catalog,
    /// An earlier version of it.
    pub against: Option<&'a SharedPlugin>,
    /// The chain to rehearse with; one of three nodes when there is none.
    pub chain: Option<&'a RawFile>,
}

impl CheckedPlugin<'_> {
    fn descriptor(&self) -> &Descriptor {
        &self.plugin.descriptor
    }

    fn is_stack(&self) -> bool {
        self.descriptor().role.is_empty()
    }

    /// The plugin of its stack, if it is known.
    fn stack(&self) -> Option<SharedPlugin> {
        if self.is_stack() {
            return Some(self.plugin.clone());
        }
        if addon::is_for_any_stack(self.descriptor()) {
            return addon::sample_stack(self);
        }
        let stack = &self.descriptor().stack;
        let mut stacks = self.catalog.stacks();
        stacks.find(|it| it.descriptor.stack == *stack).cloned()
    }

    /// The releases of its stack that it belongs to, with their names.
    fn releases<'s>(&self, stack: &'s Descriptor) -> Vec<(&'s str, &'s Release)> {
        let ours = |name: &str| {
            self.is_stack()
                || self.descriptor().series.iter().any(|it| it == name)
                || addon::is_rehearsed_with(self.descriptor(), stack, name)
        };
        stack
            .releases
            .iter()
            .filter(|(name, _)| ours(name))
            .map(|(name, release)| (name.as_str(), release))
            .collect()
    }

    /// The known plugins for a role of its stack.
    fn of_role<'s>(&'s self, role: &'s str) -> impl Iterator<Item = &'s Descriptor> {
        self.catalog
            .of_role(&self.descriptor().stack, role)
            .map(|plugin| &plugin.descriptor)
    }

    /// The kinds of subjects that its stack has; none when the stack is not known.
    fn kinds(&self) -> Option<Vec<String>> {
        let stack = self.stack()?;
        let own = stack.descriptor.kinds.iter().map(|kind| kind.name.clone());
        let mut kinds: Vec<String> = own.collect();
        kinds.extend(["chain", "node"].map(ToOwned::to_owned));
        kinds.extend(addon::kinds(self));
        kinds.sort();
        kinds.dedup();
        Some(kinds)
    }
}

/// Runs all checks, in the order in which an author would fix their findings.
pub async fn check(subject: &CheckedPlugin<'_>, runtime: &Runtime) -> Vec<Check> {
    let contract = contract::check(subject, runtime);
    let runs = contract.passed();
    let mut all = vec![contract];
    all.push(if runs {
        contract::describe(subject, runtime)
    } else {
        Check::skipped("describe", "the plugin does not conform to the contract")
    });
    all.push(identity::check(subject));
    all.push(descriptor::phases(subject));
    all.push(options::check(subject));
    all.push(options::flags(subject));
    all.push(descriptor::kept(subject));
    all.push(descriptor::pods(subject));
    all.push(descriptor::permissions(subject));
    all.push(operations::check(subject, runtime));
    all.push(stack::check(subject));
    all.push(if all.iter().all(Check::passed) {
        Box::pin(rehearsal::check(subject, runtime)).await
    } else {
        Check::skipped("rehearsal", "fix the errors above first")
    });
    if let Some(before) = subject.against {
        let mut check = against::check(subject.descriptor(), &before.descriptor);
        if check.passed() && all.iter().all(Check::passed) {
            fixed_files::check(subject, before, runtime, &mut check);
        }
        all.push(check);
    }
    all
}

/// Whether a word is lower-case letters, digits, `-` and `_`.
fn is_word(text: &str) -> bool {
    let fine = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_' || c == '-';
    (1..=63).contains(&text.len()) && text.chars().all(fine)
}

/// The first name that comes up again, with the index where it does.
fn first_duplicate<'a>(names: impl Iterator<Item = &'a str>) -> Option<(usize, &'a str)> {
    let mut seen = std::collections::BTreeSet::new();
    names.enumerate().find(|(_, name)| !seen.insert(*name))
}
