//! Compares a stored chain with the rules of a profile.

use std::collections::BTreeMap;

use chain_model::spec::names::quantity;
use chain_runtime::contract::Subject;
use chain_runtime::flags::kebab;
use serde_json::Value;

use super::spec_tree::SpecTree;
use super::{Comparison, Rule, key, unquoted};
use crate::options::is_fixed;
use crate::resolve::{Resolved, STACK_ROLE};

/// A setting of the chain that differs from what the profile recommends.
#[derive(Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Deviation {
    /// A message with the setting's name, its actual value, the recommended value, and the reason for the recommendation.
    pub message: String,
    /// How the user can change the setting to the recommended value.
    pub fix: Fix,
}

/// How to resolve a [`Deviation`].
#[derive(Debug, PartialEq, Eq)]
pub enum Fix {
    /// Pass this argument to `apply`.
    Flag(String),
    /// Apply the profile.
    Profile,
    /// Make this change in the chain file.
    Edit(String),
    /// `apply` cannot change the setting, so follow this advice.
    Manual(String),
}

/// Returns the settings in the stored spec (`stored`) that do not meet the profile's rules. Also checks the settings of individual nodes.
pub fn check(
    rules: &[Rule],
    stored: &Value,
    resolved: &Resolved,
    subjects: &[Subject],
) -> Vec<Deviation> {
    let tree = SpecTree::of_stored(stored.clone(), resolved);
    let mut deviations = Vec::new();
    for rule in rules.iter().filter(|rule| !rule.create_only) {
        for path in tree.paths_with_nodes(rule) {
            let (mut actual, mut target) = (tree.value(&path), unquoted(&rule.value));
            if let Some(kind) = &rule.count {
                let Some((least, most)) = count(subjects, kind, rule.per_parent) else {
                    continue;
                };
                actual = least.into();
                // Raise the suggested count to the largest current count. The suggested flag sets the same count for every parent, such as
                // every organization. A lower count would remove nodes from the largest organization.
                if rule.compare == Comparison::AtLeast && quantity(&target) < Some(f64::from(most))
                {
                    target = most.to_string();
                }
            }
            if rule.compare.accepts(&actual, &rule.value) {
                continue;
            }
            let bound = match rule.compare {
                Comparison::Equal => "",
                Comparison::AtLeast => "at least ",
                Comparison::AtMost => "at most ",
                Comparison::Excludes => "without ",
            };
            let actual = if actual.is_null() {
                "not set".to_owned()
            } else {
                unquoted(&actual)
            };
            deviations.push(Deviation {
                message: format!(
                    "{} is {actual}, but should be {bound}{}: {}",
                    key(&path),
                    unquoted(&rule.value),
                    rule.reason
                ),
                fix: fix(rule, &path, &target, &tree, resolved),
            });
        }
    }
    deviations
}

/// Counts the subjects of a kind, and returns `(minimum, maximum)`.
///
/// With `per_parent`, counts the local subjects separately for each parent, such as the nodes of each organization. Without `per_parent`,
/// both numbers are the total across all parties.
fn count(subjects: &[Subject], kind: &str, per_parent: bool) -> Option<(u32, u32)> {
    let mut groups = BTreeMap::<_, u32>::new();
    for subject in subjects
        .iter()
        .filter(|subject| subject.kind == kind && !(per_parent && subject.foreign))
        .filter(|subject| !crate::run::is_added_by_option(subject))
    {
        *groups
            .entry(subject.parent.as_ref().filter(|_| per_parent))
            .or_default() += 1;
    }
    Some((*groups.values().min()?, *groups.values().max()?))
}

pub(super) fn fix(
    rule: &Rule,
    path: &str,
    target: &str,
    tree: &SpecTree,
    resolved: &Resolved,
) -> Fix {
    let edit = format!("set {} to {target}", key(path));
    if let Some(hint) = &rule.hint {
        return Fix::Manual(hint.clone());
    }
    if let Some(conflict) = tree.conflict(rule) {
        return Fix::Edit(format!(
            "if you do not need {}, remove it and {edit}",
            key(&conflict)
        ));
    }
    let flag = match tree.option(path) {
        Some(option) if is_fixed(option.schema) => {
            return Fix::Manual(format!("the option is immutable; in a new chain, {edit}"));
        }
        Some(option) if option.role == STACK_ROLE => Some(kebab(option.name)),
        Some(option) => Some(format!("{}-{}", kebab(option.role), kebab(option.name))),
        None => match path.trim_start_matches('/') {
            name @ ("nodes" | "release" | "storage/size" | "expose/type") => {
                Some(name.replace('/', "-"))
            }
            name => {
                let mut kinds = resolved.stack.plugin.descriptor.kinds.iter();
                kinds
                    .find(|kind| kind.key == name && !kind.flag.is_empty())
                    .map(|kind| kind.flag.clone())
            }
        },
    };
    match flag {
        Some(flag) => Fix::Flag(format!("--{flag}={target}")),
        None if !rule.check_only
            && tree.given(path).is_none()
            && tree.may_set(path, &rule.value) =>
        {
            Fix::Profile
        }
        None => Fix::Edit(edit),
    }
}
