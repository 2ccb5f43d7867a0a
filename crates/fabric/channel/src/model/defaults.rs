//! The defaults for each release, taken from the sample profiles of `configtxgen` and from working networks.

use super::{Organization, Policies, Release};

fn policies<const N: usize>(pairs: [(&str, String); N]) -> Policies {
    pairs
        .into_iter()
        .map(|(name, text)| (name.to_owned(), text))
        .collect()
}

/// Returns the default policies of the root group.
pub fn channel_policies() -> Policies {
    policies([
        ("Readers", "ANY Readers".to_owned()),
        ("Writers", "ANY Writers".to_owned()),
        ("Admins", "MAJORITY Admins".to_owned()),
    ])
}

/// Returns the default policies of the `Orderer` group. With BFT, `BlockValidation` is generated from the consenters instead.
pub fn orderer_policies() -> Policies {
    let mut all = channel_policies();
    all.insert("BlockValidation".to_owned(), "ANY Writers".to_owned());
    all
}

/// Returns the default policies of the `Application` group. The endorsement policies exist only in Fabric 2.0 and later.
pub fn application_policies(release: Release) -> Policies {
    let mut all = channel_policies();
    if release >= Release::V2_2 {
        for name in ["Endorsement", "LifecycleEndorsement"] {
            all.insert(name.to_owned(), "MAJORITY Endorsement".to_owned());
        }
    }
    all
}

/// Returns the default policies of an orderer organization.
pub fn orderer_organization_policies(organization: &Organization) -> Policies {
    let id = &organization.msp_id;
    policies([
        ("Readers", format!("OR('{id}.member')")),
        ("Writers", format!("OR('{id}.member')")),
        ("Admins", format!("OR('{id}.admin')")),
    ])
}

/// Returns the default policies of a peer organization.
///
/// Since Fabric 2.0, these policies use the peer and client roles, which require `NodeOUs`. Without `NodeOUs`, and always in Fabric
/// 1.4, they use the member role instead.
pub fn application_organization_policies(
    release: Release,
    organization: &Organization,
) -> Policies {
    let id = &organization.msp_id;
    let units = organization
        .msp
        .node_ous
        .as_ref()
        .is_some_and(|units| units.enable);
    let mut all = orderer_organization_policies(organization);
    if release >= Release::V2_2 {
        let endorser = if units { "peer" } else { "member" };
        all.insert("Endorsement".to_owned(), format!("OR('{id}.{endorser}')"));
    }
    if release >= Release::V2_2 && units {
        all.extend(policies([
            (
                "Readers",
                format!("OR('{id}.admin', '{id}.peer', '{id}.client')"),
            ),
            ("Writers", format!("OR('{id}.admin', '{id}.client')")),
        ]));
    }
    all
}

impl Release {
    /// Returns the default capability of the channel's root config group.
    ///
    /// On Fabric 3.x the default is `V3_0`, even for Raft, although only BFT requires it. `V3_0` ensures that each ordering organization
    /// lists its own orderer endpoints, which peers use.
    pub fn channel_capability(self) -> &'static str {
        match self {
            Self::V1_4 => "V1_4_3",
            Self::V2_2 | Self::V2_5 => "V2_0",
            Self::V3_1 => "V3_0",
        }
    }

    /// Returns the default capability of the `Orderer` group.
    pub fn orderer_capability(self) -> &'static str {
        match self {
            Self::V1_4 => "V1_4_2",
            _ => "V2_0",
        }
    }

    /// Returns the default capability of the `Application` group.
    pub fn application_capability(self) -> &'static str {
        match self {
            Self::V1_4 => "V1_4_2",
            Self::V2_2 => "V2_0",
            Self::V2_5 | Self::V3_1 => "V2_5",
        }
    }
}
