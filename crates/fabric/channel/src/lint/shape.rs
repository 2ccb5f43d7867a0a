//! Checks that each group and value is in an allowed place in the config tree.
//!
//! Nodes reject a tree that has an unknown group or value, so a misspelled name is as serious as a missing value.

use fabric_proto::configuration::ConfigGroup;

use super::{Linter, Severity};
use crate::tree::{APPLICATION, CHANNEL, CONSORTIUMS, ORDERER};

/// The maximum length of an element name.
const MAX_NAME: usize = 249;

/// Returns the value names that the group at `path` may contain, and whether the group may have child groups. `path` does not include the
/// root group.
fn allowed(path: &[&str]) -> (&'static [&'static str], bool) {
    match path {
        [] => (
            &[
                "HashingAlgorithm",
                "BlockDataHashingStructure",
                "OrdererAddresses",
                "Orderers",
                "Consortium",
                "Capabilities",
            ],
            true,
        ),
        [ORDERER] => (
            &[
                "ConsensusType",
                "BatchSize",
                "BatchTimeout",
                "KafkaBrokers",
                "ChannelRestrictions",
                "Orderers",
                "Capabilities",
            ],
            true,
        ),
        [ORDERER, _] => (&["MSP", "Endpoints"], false),
        [APPLICATION] => (&["Capabilities", "ACLs"], true),
        [APPLICATION, _] => (&["MSP", "AnchorPeers"], false),
        [CONSORTIUMS] => (&[], true),
        [CONSORTIUMS, _] => (&["ChannelCreationPolicy"], true),
        [CONSORTIUMS, _, _] => (&["MSP"], false),
        _ => (&[], false),
    }
}

fn is_name(name: &str) -> bool {
    let known = |c: char| c.is_ascii_alphanumeric() || c == '.' || c == '-';
    !matches!(name, "" | "." | "..") && name.len() <= MAX_NAME && name.chars().all(known)
}

impl<'a> Linter<'a> {
    pub(super) fn shape(&mut self) {
        self.group_shape(self.root, &mut Vec::new());
    }

    fn group_shape(&mut self, group: &'a ConfigGroup, path: &mut Vec<&'a str>) {
        let here = std::iter::once(CHANNEL)
            .chain(path.iter().copied())
            .fold(String::new(), |text, name| format!("{text}/{name}"));
        let names = group
            .groups
            .keys()
            .chain(group.values.keys())
            .chain(group.policies.keys());
        for name in names {
            if !is_name(name) {
                self.add(
                    Severity::Refused,
                    "element-name",
                    format!("{here}/{name}"),
                    "invalid element name, so nodes reject the channel",
                    "use at most 249 characters: letters, digits, `.` and `-`",
                );
            }
        }
        let (values, groups) = allowed(path);
        for name in group.values.keys() {
            if !values.contains(&name.as_str()) {
                self.add(
                    Severity::Refused,
                    "value-unknown",
                    format!("{here}/{name}"),
                    "not allowed in this group, so nodes reject the channel",
                    "remove the value, or move it to the correct group",
                );
            }
        }
        for (name, below) in &group.groups {
            let known =
                !path.is_empty() || [ORDERER, APPLICATION, CONSORTIUMS].contains(&name.as_str());
            if !groups || !known {
                self.add(
                    Severity::Refused,
                    "group-unknown",
                    format!("{here}/{name}"),
                    "not allowed in this group, so nodes reject the channel",
                    "remove the group, or move it to the correct parent group",
                );
                continue;
            }
            path.push(name);
            self.group_shape(below, path);
            path.pop();
        }
    }
}
