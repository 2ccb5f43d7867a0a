//! Applies an update to a config, and determines what changes and which organizations must sign.
//!
//! The checks are the same as in an orderer. Versions in the read set must match the current config. Each changed element must have the
//! next version, and the signatures must satisfy its current modification policy.

use std::collections::BTreeMap;

use fabric_proto::configuration::{Config, ConfigGroup, ConfigUpdate};

use super::UpdateError;
use super::diff::Element;
use crate::policy::{MemberSet, PolicyPath, resolve, satisfiable, smallest_set};
use crate::tree::CHANNEL;

/// A config element that an update modifies. The update increments the element's version.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Change {
    /// The path of the element, such as `[Value] /Channel/Orderer/BatchSize`.
    pub element: String,
    /// The element's current modification policy. If `None`, the element can never be changed.
    pub policy: Option<PolicyPath>,
}

/// The effect of a config update.
#[derive(Clone, Debug, PartialEq)]
pub struct Review {
    /// The changed elements. A new element appears as a change to its parent group.
    pub changes: Vec<Change>,
    /// The config after the update.
    pub result: Config,
}

struct Reviewer {
    changes: Vec<Change>,
}

fn name_of(kind: &str, path: &[String], name: Option<&str>) -> String {
    let mut text = format!("[{kind}] /{CHANNEL}");
    for part in path.iter().map(String::as_str).chain(name) {
        text.push('/');
        text.push_str(part);
    }
    text
}

/// Checks that an element in the read set exists and has the expected version.
fn check_read(
    current: Option<u64>,
    read: u64,
    element: impl Fn() -> String,
) -> Result<(), UpdateError> {
    match current {
        None => Err(UpdateError::Absent { element: element() }),
        Some(version) if version != read => Err(UpdateError::Version {
            element: element(),
            set: "read",
            found: read,
            expected: version.to_string(),
        }),
        Some(_) => Ok(()),
    }
}

impl Reviewer {
    /// Checks the write set entry for an existing element. Returns `true` if the entry modifies the element. Returns `false` if the entry
    /// only lists the element as unchanged.
    fn written(
        &mut self,
        element: String,
        current: u64,
        read: Option<u64>,
        (write, mod_policy): (u64, &str),
        policy: Option<PolicyPath>,
    ) -> Result<bool, UpdateError> {
        if write == current {
            return match read {
                Some(_) => Ok(false),
                None => Err(UpdateError::Unread { element }),
            };
        }
        if Some(write) != current.checked_add(1) {
            return Err(UpdateError::Version {
                element,
                set: "write",
                found: write,
                expected: format!("{current}, or the next version to modify it"),
            });
        }
        guarded(&element, mod_policy)?;
        self.changes.push(Change { element, policy });
        Ok(true)
    }

    /// Returns a config group's values or policies after the update. The flag `members` is true if the update lists all members of the
    /// group, and not only the changed members.
    fn elements<T: Element>(
        &mut self,
        kind: &str,
        path: &[String],
        members: bool,
        current: &BTreeMap<String, T>,
        read: Option<&BTreeMap<String, T>>,
        write: &BTreeMap<String, T>,
    ) -> Result<BTreeMap<String, T>, UpdateError> {
        for (name, read) in read.into_iter().flatten() {
            let version = current.get(name).map(Element::version);
            check_read(version, read.version(), || name_of(kind, path, Some(name)))?;
        }
        let mut result = if members {
            BTreeMap::new()
        } else {
            current.clone()
        };
        for (name, new) in write {
            let element = name_of(kind, path, Some(name));
            let one = match current.get(name) {
                None => {
                    added(&element, members, new.version(), new.mod_policy())?;
                    new.clone()
                }
                Some(old) => {
                    let read = read.and_then(|read| read.get(name)).map(Element::version);
                    let policy = resolve(path, old.mod_policy());
                    if self.written(
                        element,
                        old.version(),
                        read,
                        (new.version(), new.mod_policy()),
                        policy,
                    )? {
                        new.clone()
                    } else {
                        old.clone()
                    }
                }
            };
            result.insert(name.clone(), one);
        }
        Ok(result)
    }

    fn group(
        &mut self,
        path: &mut Vec<String>,
        current: &ConfigGroup,
        read: Option<&ConfigGroup>,
        write: &ConfigGroup,
    ) -> Result<ConfigGroup, UpdateError> {
        let policy = resolve(path, &current.mod_policy);
        let members = self.written(
            name_of("Group", path, None),
            current.version,
            read.map(|read| read.version),
            (write.version, &write.mod_policy),
            policy,
        )?;
        let values = self.elements(
            "Value",
            path,
            members,
            &current.values,
            read.map(|read| &read.values),
            &write.values,
        )?;
        let policies = self.elements(
            "Policy",
            path,
            members,
            &current.policies,
            read.map(|read| &read.policies),
            &write.policies,
        )?;
        let mut groups = if members {
            BTreeMap::new()
        } else {
            current.groups.clone()
        };
        for (name, read) in read.into_iter().flat_map(|read| &read.groups) {
            let version = current.groups.get(name).map(|group| group.version);
            check_read(version, read.version, || name_of("Group", path, Some(name)))?;
            // If a child group is in the read set but not in the write set, check that its versions match the current config.
            if !write.groups.contains_key(name) {
                path.push(name.clone());
                if let Some(below) = current.groups.get(name) {
                    check_all_read(path, below, read)?;
                }
                path.pop();
            }
        }
        for (name, new) in &write.groups {
            let element = name_of("Group", path, Some(name));
            let one = match current.groups.get(name) {
                None => {
                    added(&element, members, new.version, &new.mod_policy)?;
                    check_new(&element, new)?;
                    new.clone()
                }
                Some(old) => {
                    path.push(name.clone());
                    let read = read.and_then(|read| read.groups.get(name));
                    let one = self.group(path, old, read, new)?;
                    path.pop();
                    one
                }
            };
            groups.insert(name.clone(), one);
        }
        Ok(ConfigGroup {
            version: write.version,
            groups,
            values,
            policies,
            mod_policy: if members {
                write.mod_policy.clone()
            } else {
                current.mod_policy.clone()
            },
        })
    }
}

/// Checks a subtree of the read set that is not in the write set.
fn check_all_read(
    path: &mut Vec<String>,
    current: &ConfigGroup,
    read: &ConfigGroup,
) -> Result<(), UpdateError> {
    for (name, one) in &read.values {
        let version = current.values.get(name).map(Element::version);
        check_read(version, one.version, || name_of("Value", path, Some(name)))?;
    }
    for (name, one) in &read.policies {
        let version = current.policies.get(name).map(Element::version);
        check_read(version, one.version, || name_of("Policy", path, Some(name)))?;
    }
    for (name, one) in &read.groups {
        let below = current.groups.get(name);
        let version = below.map(|group| group.version);
        check_read(version, one.version, || name_of("Group", path, Some(name)))?;
        if let Some(below) = below {
            path.push(name.clone());
            check_all_read(path, below, one)?;
            path.pop();
        }
    }
    Ok(())
}

/// Checks that a written element has a modification policy.
fn guarded(element: &str, mod_policy: &str) -> Result<(), UpdateError> {
    if mod_policy.is_empty() {
        return Err(UpdateError::Unguarded {
            element: element.to_owned(),
        });
    }
    Ok(())
}

/// Checks an element that the update adds to a config group. The update must increment the version of that group. The new element must have
/// version 0 and a modification policy.
fn added(element: &str, members: bool, version: u64, mod_policy: &str) -> Result<(), UpdateError> {
    if !members {
        return Err(UpdateError::Unlisted {
            element: element.to_owned(),
        });
    }
    if version != 0 {
        return Err(UpdateError::Version {
            element: element.to_owned(),
            set: "write",
            found: version,
            expected: "0 for a new element".to_owned(),
        });
    }
    guarded(element, mod_policy)
}

/// Checks that every descendant of a new group has version 0 and a modification policy.
fn check_new(element: &str, group: &ConfigGroup) -> Result<(), UpdateError> {
    let values = group.values.iter();
    let policies = group.policies.iter();
    let leaves = values
        .map(|(name, one)| (name, one.version, &one.mod_policy))
        .chain(policies.map(|(name, one)| (name, one.version, &one.mod_policy)))
        .chain(
            group
                .groups
                .iter()
                .map(|(name, one)| (name, one.version, &one.mod_policy)),
        );
    for (name, version, mod_policy) in leaves {
        added(&format!("{element}/{name}"), true, version, mod_policy)?;
    }
    for (name, below) in &group.groups {
        check_new(&format!("{element}/{name}"), below)?;
    }
    Ok(())
}

/// Validates an update against a config, and applies it. Does not check signatures.
pub fn review(config: &Config, update: &ConfigUpdate) -> Result<Review, UpdateError> {
    let no_set = |set| UpdateError::NoSet {
        channel: update.channel_id.clone(),
        set,
    };
    let read = update.read_set.as_ref().ok_or_else(|| no_set("read"))?;
    let write = update.write_set.as_ref().ok_or_else(|| no_set("write"))?;
    let current = config.channel_group.clone().unwrap_or_default();
    check_read(Some(current.version), read.version, || {
        name_of("Group", &[], None)
    })?;
    let mut reviewer = Reviewer {
        changes: Vec::new(),
    };
    let group = reviewer.group(&mut Vec::new(), &current, Some(read), write)?;
    if reviewer.changes.is_empty() {
        return Err(UpdateError::NoDifference {
            channel: update.channel_id.clone(),
        });
    }
    Ok(Review {
        changes: reviewer.changes,
        result: Config {
            sequence: config.sequence.saturating_add(1),
            channel_group: Some(group),
        },
    })
}

/// A modification policy that an update's signatures do not satisfy yet.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct UnsatisfiedPolicy {
    /// The change that requires the policy.
    pub change: Change,
    /// The smallest set of additional MSP IDs that would satisfy the policy, or `None` if no set can.
    pub organizations: Option<MemberSet>,
}

/// Returns the modification policies that need more signatures. The parameter `signed` holds the MSP IDs of the organizations that have
/// already signed.
///
/// This function assumes that each signer has the role that the policy requires, such as admin. It does not inspect the signers'
/// certificates.
pub fn missing(
    config: &Config,
    update: &ConfigUpdate,
    signed: &MemberSet,
) -> Result<Vec<UnsatisfiedPolicy>, UpdateError> {
    let root = config.channel_group.clone().unwrap_or_default();
    let review = review(config, update)?;
    Ok(review
        .changes
        .into_iter()
        .filter_map(|change| {
            let organizations = match &change.policy {
                Some(policy) if satisfiable(&root, policy, signed) => return None,
                Some(policy) => smallest_set(&root, policy, signed),
                None => None,
            };
            Some(UnsatisfiedPolicy {
                change,
                organizations,
            })
        })
        .collect())
}

/// Returns the organizations that still must sign to satisfy all policies. The parameter `signed` holds the organizations that have
/// already signed. Returns `None` if the update can never be accepted.
///
/// The search is greedy. Each organization is added for some unsatisfied policy, but the set may not be the smallest possible.
pub fn missing_organizations(
    config: &Config,
    update: &ConfigUpdate,
    signed: &MemberSet,
) -> Result<Option<MemberSet>, UpdateError> {
    let mut all = signed.clone();
    loop {
        let open = missing(config, update, &all)?;
        // Start with the policy that needs the most organizations. Those organizations often satisfy the other policies too.
        let Some(next) = open.iter().max_by_key(|one| {
            one.organizations
                .as_ref()
                .map_or(usize::MAX, MemberSet::len)
        }) else {
            return Ok(Some(all.difference(signed).cloned().collect()));
        };
        match &next.organizations {
            Some(more) if !more.is_empty() => all.extend(more.iter().cloned()),
            _ => return Ok(None),
        }
    }
}
