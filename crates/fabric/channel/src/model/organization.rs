//! The descriptions of a channel's organizations and their MSPs.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};

use super::Policies;

/// The kinds of nodes that an organization runs.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum OrganizationRole {
    /// The organization runs only orderers.
    Orderer,
    /// The organization runs only peers.
    Application,
    /// The organization runs orderers and peers, and appears in both the `Orderer` and `Application` groups.
    Both,
}

impl OrganizationRole {
    /// Returns whether the organization runs orderers.
    pub fn has_orderer(self) -> bool {
        self != Self::Application
    }

    /// Returns whether the organization runs peers.
    pub fn has_application(self) -> bool {
        self != Self::Orderer
    }
}

/// An organization in a channel.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Organization {
    /// The key of the organization's config group. It is often the same as the MSP ID.
    pub name: String,
    /// The MSP ID, which consists of letters, digits, `.` and `-`.
    pub msp_id: String,
    /// The kinds of nodes that the organization runs.
    pub role: OrganizationRole,
    /// The organization's certificates.
    pub msp: Msp,
    /// The addresses of the organization's orderers, as `host:port`. Requires channel capability `V1_4_2` or later.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub endpoints: Vec<String>,
    /// The peers that other organizations contact for gossip.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub anchor_peers: Vec<AnchorPeer>,
    /// The policies that differ from the release's defaults.
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub policies: Policies,
}

/// A peer that other organizations contact for gossip.
#[derive(Clone, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct AnchorPeer {
    /// The peer's host name.
    pub host: String,
    /// The peer's port.
    pub port: u16,
}

/// An MSP for verifying identities. It has certificates but no private keys.
#[derive(Clone, Debug, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct Msp {
    /// The root CA certificates for identities.
    pub root_certs: Vec<String>,
    /// The intermediate CA certificates for identities.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub intermediate_certs: Vec<String>,
    /// The admin certificates. Required unless an admin OU is configured.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub admins: Vec<String>,
    /// The certificate revocation lists.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub revocation_list: Vec<String>,
    /// The allowed organizational units (OUs). If any are listed, every identity must belong to one of them.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub organizational_units: Vec<OrganizationalUnit>,
    /// The root CA certificates for TLS.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tls_root_certs: Vec<String>,
    /// The intermediate CA certificates for TLS.
    #[serde(default, skip_serializing_if = "Vec::is_empty")]
    pub tls_intermediate_certs: Vec<String>,
    /// The mapping from OUs to roles. Absent if the MSP lists its admin certificates instead.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub node_ous: Option<NodeOus>,
}

/// The organizational units (OUs) that determine the role of an identity.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", deny_unknown_fields)]
pub struct NodeOus {
    /// Whether nodes use these OUs to determine roles.
    pub enable: bool,
    /// The OU of clients.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub client: Option<OrganizationalUnit>,
    /// The OU of peers.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub peer: Option<OrganizationalUnit>,
    /// The OU of administrators. Requires channel capability `V1_4_3` or later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub admin: Option<OrganizationalUnit>,
    /// The OU of orderers. Requires channel capability `V1_4_3` or later.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub orderer: Option<OrganizationalUnit>,
}

impl NodeOus {
    /// Returns the standard OUs: `client`, `peer`, `admin` and `orderer`. To accept these OUs from only one CA, pass that CA's PEM
    /// certificate as `authority`. With `None`, any of the MSP's CAs may issue identities with these OUs.
    pub fn usual(authority: Option<&str>) -> Self {
        let unit = |name: &str| {
            Some(OrganizationalUnit {
                certificate: authority.unwrap_or_default().to_owned(),
                unit: name.to_owned(),
            })
        };
        Self {
            enable: true,
            client: unit("client"),
            peer: unit("peer"),
            admin: unit("admin"),
            orderer: unit("orderer"),
        }
    }
}

/// An organizational unit (OU), optionally restricted to one CA.
#[derive(Clone, Debug, PartialEq, Eq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct OrganizationalUnit {
    /// The PEM certificate of the CA that may issue identities with this OU. Empty means any of the MSP's CAs.
    #[serde(default, skip_serializing_if = "String::is_empty")]
    pub certificate: String,
    /// The value of the `OU` attribute.
    pub unit: String,
}
