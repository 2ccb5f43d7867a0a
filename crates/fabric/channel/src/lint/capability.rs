//! Checks that the nodes support a channel's capabilities, and that no required capability is missing.

use fabric_proto::configuration::{Capabilities, ConfigGroup};

use super::{Linter, Severity, path_of};
use crate::model::Release;
use crate::tree::{APPLICATION, CHANNEL, ORDERER};

/// The channel capabilities in ascending order, each with the first Fabric release that supports it. The capability tables for the other
/// config groups, below, have the same format.
const CHANNEL_LEVEL: [(&str, Release); 6] = [
    ("V1_1", Release::V1_4),
    ("V1_3", Release::V1_4),
    ("V1_4_2", Release::V1_4),
    ("V1_4_3", Release::V1_4),
    ("V2_0", Release::V2_2),
    ("V3_0", Release::V3_1),
];
const ORDERER_LEVEL: [(&str, Release); 3] = [
    ("V1_1", Release::V1_4),
    ("V1_4_2", Release::V1_4),
    ("V2_0", Release::V2_2),
];
const APPLICATION_LEVEL: [(&str, Release); 8] = [
    ("V1_1", Release::V1_4),
    ("V1_2", Release::V1_4),
    ("V1_3", Release::V1_4),
    ("V1_4_2", Release::V1_4),
    ("V2_0", Release::V2_2),
    ("V2_5", Release::V2_5),
    ("V1_1_PVTDATA_EXPERIMENTAL", Release::V1_4),
    ("V1_1_RESOURCETREE_EXPERIMENTAL", Release::V1_4),
];

/// Returns the index in [`CHANNEL_LEVEL`] of the highest capability in `names`, or -1 if there is none. Each capability implies the
/// lower ones.
pub(super) fn channel_level(names: &[String]) -> i32 {
    CHANNEL_LEVEL
        .iter()
        .zip(0..)
        .filter(|((name, _), _)| names.iter().any(|one| one == name))
        .map(|(_, index)| index)
        .max()
        .unwrap_or(-1)
}

/// The lowest [`channel_level`] that supports per-organization orderer endpoints (`V1_4_2`).
pub(super) const LEVEL_ENDPOINTS: i32 = 2;
/// The lowest [`channel_level`] that recognizes the admin and orderer OUs (`V1_4_3`).
pub(super) const LEVEL_NODE_OUS: i32 = 3;
/// The lowest [`channel_level`] that forbids global orderer addresses (`V3_0`).
pub(super) const LEVEL_NO_GLOBAL: i32 = 5;

impl Linter<'_> {
    /// Returns the names of a group's capabilities, or `None` if the value is missing or malformed.
    fn names(&mut self, group: &ConfigGroup, path: &str) -> Option<Vec<String>> {
        self.value::<Capabilities>(group, path, "Capabilities")
            .map(|value| value.capabilities.into_keys().collect())
    }

    /// Returns the rank of the channel's highest capability, as [`channel_level`] defines it. Reads the capabilities of the root config
    /// group.
    pub(super) fn root_level(&self) -> i32 {
        channel_level(&crate::read::capability_names(self.root))
    }

    /// Returns whether the channel uses the Fabric 2.0 chaincode lifecycle.
    pub(super) fn has_new_lifecycle(&self) -> bool {
        self.application().is_some_and(|group| {
            let names = crate::read::capability_names(group);
            names.iter().any(|name| name == "V2_0" || name == "V2_5")
        })
    }

    fn known(&mut self, path: &str, names: &[String], level: &[(&str, Release)]) {
        for name in names {
            let since = level
                .iter()
                .find(|(one, _)| one == name)
                .map(|(_, since)| *since);
            if since.is_none_or(|since| since > self.target.release) {
                self.add(
                    Severity::Refused,
                    "capability-unknown",
                    format!("{path}/Capabilities"),
                    format!(
                        "these nodes do not support capability `{name}`, so they reject the channel"
                    ),
                    "use a capability that the oldest node supports",
                );
            }
        }
    }

    pub(super) fn capabilities(&mut self) {
        let root_path = format!("/{CHANNEL}");
        let channel = self.names(self.root, &root_path).unwrap_or_default();
        self.known(&root_path, &channel, &CHANNEL_LEVEL);
        if channel.is_empty() {
            self.add(
                Severity::Refused,
                "channel-capabilities",
                format!("{root_path}/Capabilities"),
                "missing, so nodes require OrdererAddresses and ignore each organization's endpoints and admin OU",
                "add a capability that the oldest node supports",
            );
        }
        let orderer_path = path_of(ORDERER);
        let orderer = self
            .orderer()
            .and_then(|group| self.names(group, &orderer_path))
            .unwrap_or_default();
        self.known(&orderer_path, &orderer, &ORDERER_LEVEL);
        let application_path = path_of(APPLICATION);
        let application = self
            .application()
            .and_then(|group| self.names(group, &application_path))
            .unwrap_or_default();
        self.known(&application_path, &application, &APPLICATION_LEVEL);
        if orderer.is_empty() && !(channel.is_empty() && application.is_empty()) {
            self.add(
                Severity::Refused,
                "orderer-capabilities",
                format!("{orderer_path}/Capabilities"),
                "missing while other groups have capabilities, so nodes reject the channel",
                "add the orderer capability",
            );
        }
        if self.application().is_none() {
            return;
        }
        let path = format!("{application_path}/Capabilities");
        if self.has_new_lifecycle() {
            return;
        }
        if application.is_empty() {
            self.add(
                Severity::Broken,
                "application-capabilities",
                path,
                "missing, so the 2.0 chaincode lifecycle is unavailable and chaincode cannot be approved",
                "add V2_0 or V2_5 (V1_4_2 for Fabric 1.4 nodes)",
            );
        } else if self.target.release >= Release::V3_1 {
            self.add(
                Severity::Broken,
                "application-capabilities",
                path,
                "the capability is below V2_0, but Fabric 3.x supports only the 2.0 lifecycle, so no chaincode can run",
                "raise the capability to V2_0 or V2_5",
            );
        } else if self.target.release > Release::V1_4 {
            self.add(
                Severity::Warning,
                "application-capabilities",
                path,
                "the capability is below V2_0, so chaincode uses the 1.4 lifecycle, which Fabric 3.x does not support",
                "raise the capability to V2_0 or V2_5",
            );
        }
    }
}
