//! Implements `kubectl chain plugin check`, which validates a plugin before it is used in a chain.
//!
//! Each check is independent and reports all of its findings, so one run shows the author everything to fix. The host would also report
//! some of these errors, but without their location in the descriptor. Other errors appear only when the plugin is called several times in
//! different orders. An example is output that depends on an earlier call.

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

use chain_diagnostic::{Diagnostic, Text};
use chain_plugin_sdk::descriptor::{Descriptor, Release};

use chain_model::spec::RawFile;
use chain_runtime::{Catalog, Runtime, SharedPlugin};

/// The severity of a finding.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FindingSeverity {
    /// An error that must be fixed.
    Fault,
    /// A possible problem that may be intentional.
    Warning,
}

/// A problem that a check found.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Finding {
    /// Whether this is an error or a warning.
    pub severity: FindingSeverity,
    /// A JSON pointer into the descriptor, or "" if the finding has no location.
    pub path: String,
    /// A description of the problem.
    pub message: String,
    /// How to fix the problem.
    pub hints: Vec<Text>,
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
    /// The check's errors and warnings.
    pub findings: Vec<Finding>,
}

impl Check {
    /// Creates a check without findings.
    pub fn new(name: &'static str) -> Self {
        Self {
            name,
            detail: String::new(),
            skipped: false,
            findings: Vec::new(),
        }
    }

    /// Creates a skipped check.
    pub fn skipped(name: &'static str, why: impl Into<String>) -> Self {
        Self {
            detail: why.into(),
            skipped: true,
            ..Self::new(name)
        }
    }

    /// Creates a check that has failed with one error.
    pub fn failed(name: &'static str, message: impl Into<Diagnostic>) -> Self {
        let mut check = Self::new(name);
        check.fault("", message, None);
        check
    }

    /// Returns whether the check found no errors. Warnings are allowed.
    pub fn passed(&self) -> bool {
        self.findings
            .iter()
            .all(|finding| finding.severity != FindingSeverity::Fault)
    }

    fn fault(
        &mut self,
        path: impl Into<String>,
        message: impl Into<Diagnostic>,
        hint: Option<&str>,
    ) {
        self.find(
            FindingSeverity::Fault,
            path.into(),
            message.into().hint(hint),
        );
    }

    fn warn(
        &mut self,
        path: impl Into<String>,
        message: impl Into<Diagnostic>,
        hint: Option<&str>,
    ) {
        self.find(
            FindingSeverity::Warning,
            path.into(),
            message.into().hint(hint),
        );
    }

    fn find(&mut self, severity: FindingSeverity, path: String, diagnostic: Diagnostic) {
        let finding = Finding {
            severity,
            path,
            message: diagnostic.message.to_string(),
            hints: diagnostic.hints,
        };
        // Limit the findings, because one mistake can cause thousands. Skip duplicates, because several releases may report the same
        // finding.
        if self.findings.len() < 100 && !self.findings.contains(&finding) {
            self.findings.push(finding);
        }
    }
}

/// The plugin to check, and the other plugins that it works with.
pub struct CheckedPlugin<'a> {
    /// The plugin to check.
    pub plugin: &'a SharedPlugin,
    /// All known plugins, including the checked plugin.
    pub catalog: &'a Catalog,
    /// An earlier version of the plugin to compare with.
    pub against: Option<&'a SharedPlugin>,
    /// The chain file on which to test the plugin. If `None`, the check uses a default chain with three nodes.
    pub chain: Option<&'a RawFile>,
}

impl CheckedPlugin<'_> {
    fn descriptor(&self) -> &Descriptor {
        &self.plugin.descriptor
    }

    fn is_stack(&self) -> bool {
        self.descriptor().role.is_empty()
    }

    /// Returns the plugin that defines the checked plugin's stack, if it is available.
    fn stack(&self) -> Option<SharedPlugin> {
        if self.is_stack() {
            return Some(self.plugin.clone());
        }
        if addon::is_for_any_stack(self.descriptor()) {
            return addon::sample_stack(self);
        }
        let stack = &self.descriptor().stack;
        let mut stacks = self.catalog.stacks();
        stacks
            .find(|plugin| plugin.descriptor.stack == *stack)
            .cloned()
    }

    /// Returns the stack's releases that the checked plugin supports, with their names.
    fn releases<'s>(&self, stack: &'s Descriptor) -> Vec<(&'s str, &'s Release)> {
        let ours = |name: &str| {
            self.is_stack()
                || self.descriptor().series.iter().any(|series| series == name)
                || addon::is_rehearsed_with(self.descriptor(), stack, name)
        };
        stack
            .releases
            .iter()
            .filter(|(name, _)| ours(name))
            .map(|(name, release)| (name.as_str(), release))
            .collect()
    }

    /// Returns the known plugins that fill `role` in the checked plugin's stack.
    fn of_role<'s>(&'s self, role: &'s str) -> impl Iterator<Item = &'s Descriptor> {
        self.catalog
            .of_role(&self.descriptor().stack, role)
            .map(|plugin| &plugin.descriptor)
    }

    /// Returns the stack's subject kinds, or `None` if the stack is unknown.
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

/// Runs all checks. The most basic checks come first, so the author can fix the findings from top to bottom.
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

/// Returns whether `text` consists of 1 to 63 lowercase letters, digits, `-` or `_`.
fn is_word(text: &str) -> bool {
    let fine = |c: char| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '_' || c == '-';
    (1..=63).contains(&text.len()) && text.chars().all(fine)
}

/// Returns the index and value of the first name that repeats an earlier name.
fn first_duplicate<'a>(names: impl Iterator<Item = &'a str>) -> Option<(usize, &'a str)> {
    let mut seen = std::collections::BTreeSet::new();
    names.enumerate().find(|(_, name)| !seen.insert(*name))
}
