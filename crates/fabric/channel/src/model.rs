//! A high-level description of a channel, from which its config is built.
//!
//! Capabilities, policies and timings are optional, and default to the values for the release. Policies are strings in the syntax of
//! [`policy`](crate::policy). A policy in the description replaces the default policy that has the same name. An empty string removes
//! that default policy. Certificates must be complete PEM texts with the final newline, because they are copied into the block unchanged.

mod defaults;
mod orderer;
mod organization;

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

pub use defaults::{
    application_organization_policies, application_policies, channel_policies,
    orderer_organization_policies, orderer_policies,
};
pub use orderer::{
    BatchSize, BftConsenter, BftOptions, Consensus, Orderer, RaftConsenter, RaftOptions,
};
pub use organization::{
    AnchorPeer, Msp, NodeOus, Organization, OrganizationRole, OrganizationalUnit,
};

/// Policy strings, by policy name.
pub type Policies = BTreeMap<String, String>;

/// A Fabric release line, which determines the defaults and the block format.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
pub enum Release {
    /// Fabric 1.4.x, which can only create channels through a system channel.
    #[serde(rename = "1.4")]
    V1_4,
    /// Fabric 2.2.x.
    #[serde(rename = "2.2")]
    V2_2,
    /// Fabric 2.5.x.
    #[serde(rename = "2.5")]
    V2_5,
    /// Fabric 3.x, which adds BFT and drops solo, Kafka and the system channel.
    #[serde(rename = "3.1")]
    V3_1,
}

/// The description of a channel.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Channel {
    /// The name of the channel. See [`check_channel_id`](crate::lint::check_channel_id) for the rules.
    pub id: String,
    /// The oldest release among the channel's nodes.
    pub release: Release,
    /// The orderer and peer organizations.
    #[serde(default)]
    pub organizations: Vec<Organization>,
    /// The ordering service settings. `None` if this description is only used to build a channel creation transaction (`channel.tx`).
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub orderer: Option<Orderer>,
    /// The settings of the `Application` group.
    #[serde(default)]
    pub application: Application,
    /// The capabilities of the root group. If absent, the release's default applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capabilities: Option<Vec<String>>,
    /// The root group's policies that differ from [`channel_policies`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub policies: Policies,
    /// The consortium that created this application channel. Only used in networks with a system channel, such as Fabric 1.4.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub consortium: Option<String>,
    /// The consortiums, by name. A channel that has consortiums is a system channel.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub consortiums: BTreeMap<String, Vec<Organization>>,
}

/// The settings of a channel's `Application` group, which apply to peers.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Application {
    /// The application capabilities. If absent, the release's default applies.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub capabilities: Option<Vec<String>>,
    /// The policies that differ from [`application_policies`].
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub policies: Policies,
    /// The policy path for each resource, keyed by a resource name such as `peer/Propose`. Unlisted resources use the node's defaults.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub acls: BTreeMap<String, String>,
}

impl Channel {
    /// Creates a channel with default policies and no organizations.
    pub fn new(id: &str, release: Release) -> Self {
        Self {
            id: id.to_owned(),
            release,
            organizations: Vec::new(),
            orderer: None,
            application: Application::default(),
            capabilities: None,
            policies: Policies::new(),
            consortium: None,
            consortiums: BTreeMap::new(),
        }
    }

    /// Returns whether this is a system channel, which has consortiums.
    pub fn is_system(&self) -> bool {
        !self.consortiums.is_empty()
    }

    /// Returns the organizations that run peers.
    pub fn application_organizations(&self) -> impl Iterator<Item = &Organization> {
        self.organizations
            .iter()
            .filter(|organization| organization.role.has_application())
    }

    /// Returns the organizations that run orderers.
    pub fn orderer_organizations(&self) -> impl Iterator<Item = &Organization> {
        self.organizations
            .iter()
            .filter(|organization| organization.role.has_orderer())
    }
}
