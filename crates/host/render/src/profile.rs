//! Implements profiles. A profile is a named set of recommended settings (rules). A stack declares its profiles in the schema of its option
//! `profile`.
//!
//! [`fill`] writes a profile's values into a spec before the spec is resolved. The values are then stored like any other setting. Reading,
//! restoring and rolling back a chain therefore do not depend on the rules. [`check`] compares a stored spec with the same rules.

pub mod access;
mod deviations;
pub(crate) mod spec_tree;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use chain_model::object::{get, list, text};
use chain_model::spec::names::quantity;
use chain_model::spec::{ChainSpec, LoadedSpec};
use chain_model::state::Revision;
use chain_plugin_sdk::descriptor::Descriptor;
use chain_runtime::{Catalog, SharedPlugin, is_file_name};
use serde::Deserialize;
use serde_json::Value;

use self::spec_tree::SpecTree;
use crate::options::is_fixed;
use crate::{ResolveError, settings};

pub use deviations::{Deviation, Fix, check};

/// The stack option that selects a profile.
pub const OPTION: &str = "profile";
/// The keyword in the schema of [`OPTION`] that maps each profile to its rules.
pub const KEYWORD: &str = "x-chain-profiles";

/// One setting of a profile. All paths are JSON pointers below `spec`.
#[derive(Debug, Deserialize)]
#[serde(rename_all = "camelCase")]
#[allow(clippy::struct_excessive_bools, reason = "each is a key")]
pub struct Rule {
    /// The JSON pointer of the setting. A `*` segment matches every entry of a list.
    path: String,
    value: Value,
    reason: String,
    #[serde(default)]
    compare: Comparison,
    /// The conditions for this rule, as a map from a setting's path to its allowed values. The rule applies only if all conditions hold.
    /// Null matches an unset setting.
    #[serde(default)]
    when: BTreeMap<String, Vec<Value>>,
    /// Settings that conflict with the rule's value. If the user has set any of them, the host checks the rule but does not apply its
    /// value.
    #[serde(default)]
    conflicts: Vec<String>,
    #[serde(default)]
    check_only: bool,
    /// If true, the rule's value is applied only when a chain is created. Existing chains are not checked against the rule.
    #[serde(default)]
    create_only: bool,
    /// If true, closing the old defaults leaves this value to the hook `choose-options`, which can observe the nodes.
    #[serde(default)]
    by_hook: bool,
    /// A subject kind, such as `node`. If set, the rule is compared with the number of such subjects instead of the value at `path`.
    count: Option<String>,
    #[serde(default)]
    per_parent: bool,
    /// Advice for the user on how to satisfy the rule manually. Set for settings that `apply` cannot change.
    hint: Option<String>,
}

impl Rule {
    /// Returns whether the rule sets `expose.type`. Changing the Service type changes the nodes' external addresses.
    pub fn changes_addresses(&self) -> bool {
        self.path == crate::exclusive::SERVICE_TYPE
    }
}

#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Deserialize)]
#[serde(rename_all = "kebab-case")]
enum Comparison {
    #[default]
    Equal,
    AtLeast,
    AtMost,
    Excludes,
}

impl Comparison {
    /// Returns whether `actual` satisfies the comparison with `expected`. Maps are compared key by key. For "at least" and "at most", a
    /// list counts as its length.
    fn accepts(self, actual: &Value, expected: &Value) -> bool {
        if let Value::Object(fields) = expected {
            return fields
                .iter()
                .all(|(key, value)| self.accepts(actual.get(key).unwrap_or_default(), value));
        }
        let amounts = quantity(&unquoted(&counted(actual))).zip(quantity(&unquoted(expected)));
        match self {
            Self::Equal => unquoted(actual) == unquoted(expected),
            Self::AtLeast => amounts.is_some_and(|(amount, limit)| amount >= limit),
            Self::AtMost => amounts.is_some_and(|(amount, limit)| amount <= limit),
            Self::Excludes => !list(actual, &[])
                .iter()
                .any(|item| list(expected, &[]).contains(item)),
        }
    }
}

fn unquoted(value: &Value) -> String {
    value
        .as_str()
        .map_or_else(|| value.to_string(), str::to_owned)
}

/// Replaces a list with its length.
fn counted(value: &Value) -> Value {
    value
        .as_array()
        .map_or_else(|| value.clone(), |entries| entries.len().into())
}

/// Returns the profiles of a stack by name. Fails if the declaration is malformed.
pub fn declared(stack: &Descriptor) -> Result<BTreeMap<String, Vec<Rule>>, serde_json::Error> {
    get(&stack.options, &["properties", OPTION, KEYWORD])
        .map_or_else(|| Ok(BTreeMap::new()), BTreeMap::deserialize)
}

/// Returns the value of the option `profile`.
pub fn selected(spec: &ChainSpec) -> Option<&str> {
    spec.options.get(OPTION)?.as_str()
}

/// Returns the release that a profile selects for a new chain.
pub fn release(stack: &Descriptor, profile: &str) -> Option<String> {
    let rules = declared(stack).ok()?.remove(profile)?;
    let rule = rules
        .iter()
        .find(|rule| rule.path == "/release" && !rule.check_only)?;
    Some(unquoted(&rule.value))
}

/// Applies the profile that the spec selects. Sets only the values that the user has not set.
///
/// For an existing chain, `last` is the current revision. The profile does not change that chain's release, node count or immutable
/// options. The profile also does not reduce a size that is already above its minimum.
///
/// Fails if the profile is malformed. An unknown stack, plugin or profile is reported later, when the spec is resolved.
pub fn fill(
    loaded: &mut LoadedSpec,
    catalog: &mut Catalog,
    last: Option<&Revision>,
) -> Result<(), ResolveError> {
    let Some(profile) = selected(&loaded.file.spec).map(str::to_owned) else {
        return Ok(());
    };
    let Some(stack) = stack_of(&loaded.file.spec, catalog) else {
        return Ok(());
    };
    let descriptor = &stack.descriptor;
    let invalid = |error: serde_json::Error| {
        let message = format!(
            "stack `{}` declares an invalid profile: {error}",
            descriptor.stack
        );
        loaded.refuse("/spec/options/profile", message, None)
    };
    let Some(rules) = declared(descriptor).map_err(invalid)?.remove(&profile) else {
        return Ok(());
    };
    let last = last.filter(|last| text(&last.spec, &["stack"]) == descriptor.stack);
    let mut spec = loaded.file.spec.clone();
    crate::resolve::yield_keys(&mut spec, catalog);
    if spec.release.is_none() {
        spec.release = match last {
            Some(last) => Some(text(&last.spec, &["release"]).to_owned()),
            None => release(descriptor, &profile),
        };
    }
    let mut tree = SpecTree::of_request(&spec, &stack, catalog);
    // A spec that was loaded from the cluster contains explicit values for all defaults. Let the profile overwrite these defaults only if
    // the user passed `--profile` to this command.
    let has_flag = |path: &str| loaded.flags.contains_key(&format!("/spec{path}"));
    let stored = last.filter(|_| loaded.path.is_none() && has_flag("/options/profile"));
    let mut chosen = Vec::new();
    for rule in rules.iter().filter(|rule| !rule.check_only) {
        for path in tree.paths(rule) {
            let is_default = tree.given(&path).is_none()
                || (!has_flag(&path)
                    && stored.is_some_and(|last| is_stored_default(&tree, &path, last)));
            if is_default
                && tree.may_set(&path, &rule.value)
                && tree.conflict(rule).is_none()
                && let Some(value) = value_for(rule, &path, &tree, last)
            {
                chosen.extend((!stack.is_built_in()).then(|| value.clone()));
                tree.set(&path, value);
            }
        }
    }
    let filled = tree.into_spec().map_err(invalid)?;
    loaded.file.spec.replace_keeping_origins(filled);
    loaded.file.spec.mark_foreign(&chosen.into());
    Ok(())
}

/// Returns the stack plugin that a spec selects.
pub(crate) fn stack_of(spec: &ChainSpec, catalog: &mut Catalog) -> Option<SharedPlugin> {
    match &spec.stack {
        Some(name) if is_file_name(name) => catalog.find_for(spec, name).ok(),
        Some(name) => catalog.stack(name).ok(),
        None => catalog.stacks().next().cloned(),
    }
}

/// Converts a JSON pointer to the dotted name that users see. For example, `/storage/size` becomes `spec.storage.size`.
pub(crate) fn key(path: &str) -> String {
    format!("spec{}", path.replace('/', "."))
}

fn is_stored_default(tree: &SpecTree, path: &str, last: &Revision) -> bool {
    tree.option(path).is_some_and(|option| {
        let setting = format!("options/{}", option.name);
        let place = crate::resolve::service::place(option.role, option.plugin.name(), &setting);
        settings::was_default(
            last,
            &place,
            &setting,
            &tree.value(path),
            Some(option.plugin),
        )
    })
}

/// Returns the value that a profile rule assigns to a setting that the user has not set. Returns `None` if the setting should keep its
/// default.
fn value_for(rule: &Rule, path: &str, tree: &SpecTree, last: Option<&Revision>) -> Option<Value> {
    let previous = last.and_then(|last| last.spec.pointer(path));
    let is_enough = |value: &Value| {
        rule.compare == Comparison::AtLeast && rule.compare.accepts(value, &rule.value)
    };
    match tree.option(path) {
        _ if last.is_some() && rule.create_only => previous.cloned(),
        Some(option) if last.is_some() && is_fixed(option.schema) => previous.cloned(),
        None if last.is_some() && path == "/nodes" => previous.map(counted),
        None if previous.is_some_and(is_enough) => previous.cloned(),
        _ if is_enough(&tree.value(path)) => None,
        _ => Some(rule.value.clone()),
    }
}
