//! Finds the settings that leave a chain open. A stack declares them with the same rules as a profile.

use std::fmt;

use chain_plugin_sdk::descriptor::Descriptor;
use serde::Deserialize;
use serde_json::Value;

use super::deviations::{Fix, fix};
use super::spec_tree::SpecTree;
use super::{Rule, key, unquoted};
use crate::resolve::Resolved;

/// The keyword at the top level of a stack's options that holds the [`Access`] rules.
pub const KEYWORD: &str = "x-chain-access";

/// What a stack declares about the access to its chains.
#[derive(Debug, Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Access {
    /// The rules that close what an earlier release of the stack opened by default.
    old_defaults: Vec<Rule>,
    /// The rules whose violation lets a stranger spend, vote or administer.
    errors: Vec<Rule>,
    /// Whether the metrics ports also accept changes, so that only Prometheus may reach them.
    pub writable_metrics: bool,
}

/// A setting that leaves a chain open.
#[derive(Debug)]
pub struct OpenValue {
    /// The JSON pointer below `spec`.
    pub path: String,
    actual: Value,
    reason: String,
    /// The value that closes the setting, or `None` if only the user may set it.
    pub closed: Option<Value>,
    /// Whether only a plugin's hook knows if closing is safe.
    pub by_hook: bool,
    /// How the user closes the setting.
    pub fix: Fix,
    /// The flag of `apply` that requests the open value.
    pub opening_flag: Option<String>,
}

impl fmt::Display for OpenValue {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let actual = match &self.actual {
            Value::Null => "not set".to_owned(),
            actual => unquoted(actual),
        };
        write!(f, "{} is {actual}: {}", key(&self.path), self.reason)
    }
}

impl Access {
    /// Reads the declaration of a stack. Fails if it is malformed.
    pub fn of(stack: &Descriptor) -> Result<Self, serde_json::Error> {
        let declared = stack.options.get(KEYWORD);
        declared.map_or_else(|| Ok(Self::default()), Self::deserialize)
    }

    /// Returns whether an earlier release of the stack opened anything by default.
    pub(crate) fn has_old_defaults(&self) -> bool {
        !self.old_defaults.is_empty()
    }

    /// Returns whether an earlier release published ports if the spec had no `expose.type`.
    pub(crate) fn published_by_default(&self) -> bool {
        self.old_defaults.iter().any(Rule::changes_addresses)
    }

    /// Returns the open values of a stored spec that equal an old default.
    pub fn old_defaults(&self, spec: Value, resolved: &Resolved) -> Vec<OpenValue> {
        let mut open = violated(&self.old_defaults, spec, resolved);
        open.retain(|value| !value.path.starts_with("/nodes/"));
        open
    }

    /// Returns the paths of the old defaults that only a hook can close. Omits those that the user has set with a flag.
    pub fn left_to_hooks(&self, resolved: &Resolved) -> Vec<String> {
        let open = self
            .old_defaults(serde_json::json!(resolved.spec), resolved)
            .into_iter();
        let left =
            open.filter(|value| value.by_hook && resolved.listing(&value.path) != Some(true));
        left.map(|value| value.path).collect()
    }

    /// Returns the values of a stored spec that let a stranger spend, vote or administer.
    pub fn errors(&self, spec: Value, resolved: &Resolved) -> Vec<OpenValue> {
        violated(&self.errors, spec, resolved)
    }

    /// Returns the closed values that depend on other settings, and therefore cannot be the default of an option. A new chain gets
    /// them from the rules, and an existing chain from its stored spec (`last`). Omits the settings that the user has made.
    pub(crate) fn omitted_values(
        &self,
        resolved: &Resolved,
        last: Option<&Value>,
    ) -> Vec<(String, Value)> {
        let rules = self.old_defaults.iter().filter(|rule| rule.create_only);
        let rules: Vec<&Rule> = rules
            .filter(|rule| resolved.listing(&rule.path).is_none())
            .filter(|rule| last.is_none_or(|last| last.pointer(&rule.path) == Some(&rule.value)))
            .collect();
        if rules.is_empty() {
            return Vec::new();
        }
        let tree = SpecTree::of_stored(serde_json::json!(resolved.spec), resolved);
        let applies = |rule: &&Rule| {
            tree.may_set(&rule.path, &rule.value)
                && (last.is_some() || !tree.paths(rule).is_empty())
        };
        let rules = rules.into_iter().filter(applies);
        rules
            .map(|rule| (rule.path.clone(), rule.value.clone()))
            .collect()
    }
}

/// Returns each setting that violates a rule. Several rules can name one setting, and then the first gives the reason.
fn violated(rules: &[Rule], spec: Value, resolved: &Resolved) -> Vec<OpenValue> {
    let tree = SpecTree::of_stored(spec, resolved);
    let mut open: Vec<OpenValue> = Vec::new();
    let applies = |rule: &&Rule| !rule.create_only && tree.conflict(rule).is_none();
    for rule in rules.iter().filter(applies) {
        for path in tree.paths_with_nodes(rule) {
            let actual = tree.value(&path);
            if rule.compare.accepts(&actual, &rule.value)
                || open.iter().any(|known| known.path == path)
            {
                continue;
            }
            let fix_for = |value: &Value| fix(rule, &path, &unquoted(value), &tree, resolved);
            let may_close = !rule.check_only && tree.may_set(&path, &rule.value);
            open.push(OpenValue {
                closed: may_close.then(|| rule.value.clone()),
                by_hook: rule.by_hook,
                fix: fix_for(&rule.value),
                opening_flag: match fix_for(&actual) {
                    Fix::Flag(flag) if !actual.is_null() => Some(flag),
                    _ => None,
                },
                reason: rule.reason.clone(),
                actual,
                path,
            });
        }
    }
    open
}
