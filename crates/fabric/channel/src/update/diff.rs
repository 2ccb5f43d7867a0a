//! Computes the update between two channel configs, as `configtxlator` does.
//!
//! A config group's members are its values, policies and child groups. The update increments a group's version if the group gains or loses
//! a member, or if its modification policy changes. The update must then list all members of the group. For an unchanged member, it lists
//! only the version. If a group keeps its version, the update lists only the changed members.

use std::collections::BTreeMap;

use fabric_proto::configuration::{ConfigGroup, ConfigPolicy, ConfigUpdate, ConfigValue};

use super::UpdateError;

/// A value or a policy in a config group.
pub(super) trait Element: Clone {
    fn version(&self) -> u64;
    fn mod_policy(&self) -> &str;
    /// Returns whether the content and the modification policy are equal. Versions are ignored.
    fn same_content(&self, other: &Self) -> bool;
    /// Creates an element that has only a version. An update lists unchanged elements this way.
    fn version_only(version: u64) -> Self;
    /// Returns a copy with a different version.
    fn at(&self, version: u64) -> Self;
}

impl Element for ConfigValue {
    fn version(&self) -> u64 {
        self.version
    }
    fn mod_policy(&self) -> &str {
        &self.mod_policy
    }
    fn same_content(&self, other: &Self) -> bool {
        self.mod_policy == other.mod_policy && self.value == other.value
    }
    fn version_only(version: u64) -> Self {
        Self {
            version,
            ..Self::default()
        }
    }
    fn at(&self, version: u64) -> Self {
        Self {
            version,
            ..self.clone()
        }
    }
}

impl Element for ConfigPolicy {
    fn version(&self) -> u64 {
        self.version
    }
    fn mod_policy(&self) -> &str {
        &self.mod_policy
    }
    fn same_content(&self, other: &Self) -> bool {
        self.mod_policy == other.mod_policy && self.policy == other.policy
    }
    fn version_only(version: u64) -> Self {
        Self {
            version,
            ..Self::default()
        }
    }
    fn at(&self, version: u64) -> Self {
        Self {
            version,
            ..self.clone()
        }
    }
}

/// The differences between the old and the new config group, for one kind of member: values, policies or child groups.
struct Parts<T> {
    /// The read set entries for child groups that contain a change. Empty for values and policies.
    read: BTreeMap<String, T>,
    /// The write set entries for new and changed elements.
    write: BTreeMap<String, T>,
    /// The unchanged elements. If the group gains or loses a member, these elements go into both the read set and the write set.
    unchanged: BTreeMap<String, T>,
    /// Whether a member was added or removed.
    members_changed: bool,
}

fn elements<T: Element>(original: &BTreeMap<String, T>, updated: &BTreeMap<String, T>) -> Parts<T> {
    let mut parts = Parts {
        read: BTreeMap::new(),
        write: BTreeMap::new(),
        unchanged: BTreeMap::new(),
        members_changed: original.keys().any(|name| !updated.contains_key(name)),
    };
    for (name, after) in updated {
        match original.get(name) {
            None => {
                parts.members_changed = true;
                parts.write.insert(name.clone(), after.at(0));
            }
            Some(before) if before.same_content(after) => {
                parts
                    .unchanged
                    .insert(name.clone(), T::version_only(before.version()));
            }
            Some(before) => {
                let next = before.version().saturating_add(1);
                parts.write.insert(name.clone(), after.at(next));
            }
        }
    }
    parts
}

/// Returns a copy of a group with all versions set to 0, as required for a new group.
fn reset_versions(group: &ConfigGroup) -> ConfigGroup {
    fn reset<T: Element>(all: &BTreeMap<String, T>) -> BTreeMap<String, T> {
        all.iter()
            .map(|(name, one)| (name.clone(), one.at(0)))
            .collect()
    }
    ConfigGroup {
        version: 0,
        groups: group
            .groups
            .iter()
            .map(|(name, below)| (name.clone(), reset_versions(below)))
            .collect(),
        values: reset(&group.values),
        policies: reset(&group.policies),
        mod_policy: group.mod_policy.clone(),
    }
}

fn groups(
    original: &BTreeMap<String, ConfigGroup>,
    updated: &BTreeMap<String, ConfigGroup>,
) -> Parts<ConfigGroup> {
    let mut parts = Parts {
        read: BTreeMap::new(),
        write: BTreeMap::new(),
        unchanged: BTreeMap::new(),
        members_changed: original.keys().any(|name| !updated.contains_key(name)),
    };
    for (name, after) in updated {
        let Some(before) = original.get(name) else {
            parts.members_changed = true;
            parts.write.insert(name.clone(), reset_versions(after));
            continue;
        };
        match group(before, after) {
            None => {
                let version_only = ConfigGroup {
                    version: before.version,
                    ..ConfigGroup::default()
                };
                parts.unchanged.insert(name.clone(), version_only);
            }
            Some((read, write)) => {
                parts.read.insert(name.clone(), read);
                parts.write.insert(name.clone(), write);
            }
        }
    }
    parts
}

/// Returns the read set and the write set for a group, or `None` if nothing differs.
fn group(original: &ConfigGroup, updated: &ConfigGroup) -> Option<(ConfigGroup, ConfigGroup)> {
    let mut policies = elements(&original.policies, &updated.policies);
    let mut values = elements(&original.values, &updated.values);
    let mut groups = groups(&original.groups, &updated.groups);
    let whole = policies.members_changed
        || values.members_changed
        || groups.members_changed
        || original.mod_policy != updated.mod_policy;
    if whole {
        include_unchanged(&mut policies);
        include_unchanged(&mut values);
        include_unchanged(&mut groups);
    } else if policies.write.is_empty() && values.write.is_empty() && groups.write.is_empty() {
        return None;
    }
    let version = original.version;
    let read = ConfigGroup {
        version,
        groups: groups.read,
        values: values.read,
        policies: policies.read,
        mod_policy: String::new(),
    };
    let write = ConfigGroup {
        version: if whole {
            version.saturating_add(1)
        } else {
            version
        },
        groups: groups.write,
        values: values.write,
        policies: policies.write,
        mod_policy: if whole {
            updated.mod_policy.clone()
        } else {
            String::new()
        },
    };
    Some((read, write))
}

fn include_unchanged<T: Clone>(parts: &mut Parts<T>) {
    parts.read.extend(parts.unchanged.clone());
    parts.write.extend(std::mem::take(&mut parts.unchanged));
}

/// Computes the config update that turns the tree `original` into `updated`.
///
/// Versions in `updated` are ignored, so you can edit a copy of the tree without changing them. Fails if nothing differs, because
/// Fabric rejects an empty update.
pub fn compute_update(
    channel_id: &str,
    original: &ConfigGroup,
    updated: &ConfigGroup,
) -> Result<ConfigUpdate, UpdateError> {
    let (read, write) = group(original, updated).ok_or_else(|| UpdateError::NoDifference {
        channel: channel_id.to_owned(),
    })?;
    Ok(ConfigUpdate {
        channel_id: channel_id.to_owned(),
        read_set: Some(read),
        write_set: Some(write),
        isolated_data: BTreeMap::new(),
    })
}
