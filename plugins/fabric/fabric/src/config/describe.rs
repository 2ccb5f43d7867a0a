//! Describes the differences between two configurations of a channel.

mod facts;

use std::collections::BTreeSet;

use fabric_channel::json::value_json;
use fabric_channel::policy::{self, to_text};
use fabric_channel::tree::{ADMINS, CHANNEL};
use fabric_proto::configuration::{ConfigGroup, ConfigPolicy, ConfigValue};

/// Returns one line of text for each difference. Ignores version numbers.
pub fn differences(before: &ConfigGroup, after: &ConfigGroup) -> Vec<String> {
    let mut lines = Vec::new();
    compare(&format!("/{CHANNEL}"), before, after, &mut lines);
    lines
}

fn compare(path: &str, before: &ConfigGroup, after: &ConfigGroup, lines: &mut Vec<String>) {
    for name in names(before.values.keys(), after.values.keys()) {
        let place = format!("{path}/{name}");
        let show = |value: &ConfigValue| shown(name, value);
        match (before.values.get(name), after.values.get(name)) {
            (None, Some(new)) => lines.extend(
                changed_facts(&place, name, &[], &new.value)
                    .unwrap_or_else(|| vec![format!("sets {place} to {}", show(new))]),
            ),
            (Some(_), None) => lines.push(format!("removes {place}")),
            (Some(old), Some(new)) => {
                if old.value != new.value {
                    lines.extend(
                        changed_facts(&place, name, &old.value, &new.value).unwrap_or_else(|| {
                            vec![format!(
                                "changes {place} from {} to {}",
                                show(old),
                                show(new)
                            )]
                        }),
                    );
                }
                guards(&place, &old.mod_policy, &new.mod_policy, lines);
            }
            (None, None) => {}
        }
    }
    for name in names(before.policies.keys(), after.policies.keys()) {
        let place = format!("policy {path}/{name}");
        match (before.policies.get(name), after.policies.get(name)) {
            (None, Some(new)) => lines.push(format!("sets {place} to {}", rule(new))),
            (Some(_), None) => lines.push(format!("removes {place}")),
            (Some(old), Some(new)) => {
                if old.policy != new.policy {
                    let (old, new) = (rule(old), rule(new));
                    lines.push(format!("changes {place} from {old} to {new}"));
                }
                guards(&place, &old.mod_policy, &new.mod_policy, lines);
            }
            (None, None) => {}
        }
    }
    for name in names(before.groups.keys(), after.groups.keys()) {
        let place = format!("{path}/{name}");
        match (before.groups.get(name), after.groups.get(name)) {
            (None, Some(new)) => {
                lines.push(format!("adds {}", group(&place, name, new)));
                let empty = ConfigGroup {
                    mod_policy: ADMINS.to_owned(),
                    ..ConfigGroup::default()
                };
                compare(&place, &empty, new, lines);
            }
            (Some(old), None) => lines.push(format!("removes {}", group(&place, name, old))),
            (Some(old), Some(new)) => compare(&place, old, new, lines),
            (None, None) => {}
        }
    }
    guards(path, &before.mod_policy, &after.mod_policy, lines);
}

fn names<'a>(
    before: impl Iterator<Item = &'a String>,
    after: impl Iterator<Item = &'a String>,
) -> BTreeSet<&'a String> {
    before.chain(after).collect()
}

fn guards(place: &str, before: &str, after: &str, lines: &mut Vec<String>) {
    if before != after {
        lines.push(format!(
            "changes the modification policy of {place} from {before} to {after}"
        ));
    }
}

fn group(place: &str, name: &str, of: &ConfigGroup) -> String {
    let msps: Vec<String> = policy::members(of).into_iter().collect();
    if of.values.contains_key("MSP") {
        format!("organization {name} (MSP {}) at {place}", msps.join(", "))
    } else {
        place.to_owned()
    }
}

fn rule(policy: &ConfigPolicy) -> String {
    let policy = policy.policy.clone().unwrap_or_default();
    to_text(&policy).unwrap_or_else(|_| "a rule that cannot be displayed".to_owned())
}

fn shown(name: &str, value: &ConfigValue) -> String {
    match value_json(name, &value.value) {
        Ok(json) => json.to_string(),
        Err(_) => format!("{} bytes", value.value.len()),
    }
}

/// Describes the changes to a config value that contains certificates. Returns `None` for other values.
fn changed_facts(place: &str, name: &str, before: &[u8], after: &[u8]) -> Option<Vec<String>> {
    let (before, after) = (facts::of(name, before)?, facts::of(name, after)?);
    let removed = before
        .difference(&after)
        .map(|fact| format!("{place}: removes {fact}"));
    let added = after
        .difference(&before)
        .map(|fact| format!("{place}: adds {fact}"));
    let mut lines: Vec<String> = removed.chain(added).collect();
    if lines.is_empty() {
        lines.push(format!("{place}: reorders or reissues its entries"));
    }
    Some(lines)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::config::fixture::{channel, org3};
    use fabric_channel::edit;
    use fabric_channel::model::{BatchSize, Release};

    #[test]
    fn changes_are_described_in_words() {
        let before = channel();
        let mut after = before.clone();
        edit::set_batch_timeout(&mut after, "1s").unwrap();
        let size = BatchSize {
            max_message_count: 9,
            ..BatchSize::default()
        };
        edit::set_batch_size(&mut after, size).unwrap();
        edit::add_application_organization(&mut after, Release::V2_5, &org3()).unwrap();
        edit::remove_application_organization(&mut after, "Org2MSP").unwrap();
        edit::set_anchor_peers(&mut after, "Org1MSP", &[]).unwrap();
        let application = after.groups.get_mut("Application").unwrap();
        "Org1MSP".clone_into(&mut application.mod_policy);
        let policy = application.policies.get_mut("Endorsement").unwrap();
        policy.policy = Some(policy::parse("ANY Endorsement").unwrap());
        let lines = differences(&before, &after);
        for wanted in [
            "changes /Channel/Orderer/BatchTimeout from {\"timeout\":\"2s\"} to {\"timeout\":\"1s\"}",
            "adds organization Org3MSP (MSP Org3MSP) at /Channel/Application/Org3MSP",
            "removes organization Org2MSP (MSP Org2MSP) at /Channel/Application/Org2MSP",
            "removes /Channel/Application/Org1MSP/AnchorPeers",
            "changes policy /Channel/Application/Endorsement from MAJORITY Endorsement to ANY Endorsement",
            "changes the modification policy of /Channel/Application from Admins to Org1MSP",
        ] {
            assert!(
                lines.iter().any(|line| line == wanted),
                "{wanted:?} in {lines:#?}"
            );
        }
        assert!(
            lines
                .iter()
                .any(|line| line.contains("BatchSize") && line.contains("\"max_message_count\":9")),
            "{lines:#?}"
        );
        let (details, others): (Vec<_>, Vec<_>) =
            lines.iter().partition(|line| line.contains("/Org3MSP/"));
        assert_eq!(others.len(), 7, "{lines:#?}");
        for part in [
            "MSP: adds root CA ",
            "MSP: adds TLS root CA ",
            "(SHA-256 ",
            "Writers to OR(",
        ] {
            assert!(
                details.iter().any(|line| line.contains(part)),
                "{part} in {details:#?}"
            );
        }
        assert!(details.iter().all(|line| line.len() < 200), "{details:#?}");
        assert!(differences(&before, &before).is_empty());
    }
}
