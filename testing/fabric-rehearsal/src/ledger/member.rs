//! Verifies the signers of messages. A signer's certificate must chain to the CA of an organization's MSP.

use std::collections::BTreeSet;

use fabric_identity::certificate::Certificate;
use fabric_identity::check;
use fabric_identity::revocation::RevocationList;
use fabric_identity::validity::ValidityState;
use fabric_proto::Message as _;
use fabric_proto::configuration::ConfigGroup;
use fabric_proto::msp::{FabricMspConfig, MspConfig, SerializedIdentity};

use super::known;

/// A role that a certificate grants.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Role {
    /// An administrator.
    Admin,
    /// A client.
    Client,
    /// A peer.
    Peer,
    /// An orderer.
    Orderer,
}

/// An identity whose certificate was verified.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct VerifiedIdentity {
    /// The MSP ID of the identity's organization.
    pub msp_id: String,
    /// The serialized identity, as in the header of messages.
    pub creator: Vec<u8>,
    /// The identity's certificate.
    pub certificate: Certificate,
    /// The identity's roles, other than member.
    pub roles: BTreeSet<Role>,
}

impl VerifiedIdentity {
    /// Verifies a signature, which must use SHA-256, DER encoding and the low-S form.
    pub fn verify(&self, message: &[u8], signature: &[u8]) -> Result<(), String> {
        let parts = [self.certificate.der(), message, signature];
        known::check("signature", &parts, || {
            let key = self
                .certificate
                .public_key()
                .map_err(|error| error.to_string())?;
            key.verify(message, signature)
                .map_err(|fault| format!("{}: {fault}", self.certificate.subject()))
        })
    }
}

/// The MSP of an organization, which is used to verify its identities.
#[derive(Debug, Clone, Default)]
pub struct OrgMsp {
    /// The MSP ID.
    pub msp_id: String,
    /// Root certificates.
    pub roots: Vec<Certificate>,
    /// Intermediate certificates.
    pub intermediates: Vec<Certificate>,
    /// Certificates of administrators.
    pub admins: Vec<Certificate>,
    /// Whether roles come from the organizational units in certificates (`NodeOUs`).
    pub node_ous: bool,
    /// Certificate revocation lists.
    pub revoked: Vec<RevocationList>,
}

fn certificates(texts: &[Vec<u8>]) -> Result<Vec<Certificate>, String> {
    texts
        .iter()
        .map(|text| {
            let text = str::from_utf8(text).map_err(|error| error.to_string())?;
            Certificate::parse_pem(text).map_err(|error| error.to_string())
        })
        .collect()
}

fn revocation_lists(texts: &[Vec<u8>]) -> Result<Vec<RevocationList>, String> {
    texts
        .iter()
        .map(|text| {
            let text = str::from_utf8(text).map_err(|error| error.to_string())?;
            RevocationList::parse_pem(text).map_err(|error| error.to_string())
        })
        .collect()
}

impl OrgMsp {
    /// Parses the MSP in an organization's config group. Returns `None` if the group has no MSP.
    pub fn of_group(group: &ConfigGroup) -> Result<Option<Self>, String> {
        let Some(value) = group.values.get("MSP") else {
            return Ok(None);
        };
        let config =
            MspConfig::decode(value.value.as_slice()).map_err(|error| error.to_string())?;
        let msp =
            FabricMspConfig::decode(config.config.as_slice()).map_err(|error| error.to_string())?;
        Ok(Some(Self {
            msp_id: msp.name,
            roots: certificates(&msp.root_certs)?,
            intermediates: certificates(&msp.intermediate_certs)?,
            admins: certificates(&msp.admins)?,
            revoked: revocation_lists(&msp.revocation_list)?,
            node_ous: msp.fabric_node_ous.is_some_and(|units| units.enable),
        }))
    }

    /// Returns the MSPs of all organizations in a channel.
    pub fn of_channel(root: &ConfigGroup) -> Result<Vec<Self>, String> {
        let mut all = Vec::new();
        for group in root.groups.values() {
            all.extend(Self::of_group(group)?);
            all.extend(Self::of_channel(group)?);
        }
        Ok(all)
    }

    /// Checks that a certificate chains to a root CA of this organization.
    fn verify_issuer(&self, certificate: &Certificate) -> Result<(), String> {
        let mut parts = vec![certificate.der()];
        parts.extend(self.roots.iter().map(Certificate::der));
        // Add an empty entry to the cache key, to separate the root certificates from the intermediate certificates.
        parts.push(&[]);
        parts.extend(self.intermediates.iter().map(Certificate::der));
        known::check("issuer", &parts, || {
            check::chain(certificate, &self.roots, &self.intermediates)
                .map(drop)
                .map_err(|error| error.to_string())
        })
    }

    /// Verifies a serialized identity of this organization.
    pub fn verify_identity(&self, creator: &[u8], now_ms: u64) -> Result<VerifiedIdentity, String> {
        let identity = SerializedIdentity::decode(creator).map_err(|error| error.to_string())?;
        if identity.mspid != self.msp_id {
            return Err(format!("{} is not {}", identity.mspid, self.msp_id));
        }
        let text = String::from_utf8(identity.id_bytes).map_err(|error| error.to_string())?;
        let certificate = Certificate::parse_pem(&text).map_err(|error| error.to_string())?;
        self.verify_issuer(&certificate)?;
        if certificate.is_ca() {
            return Err(format!("{} is an authority", certificate.subject()));
        }
        let now = i64::try_from(now_ms / 1000).unwrap_or(i64::MAX);
        if certificate.validity().at(now) != ValidityState::Valid {
            return Err(format!(
                "{}: client identity expired",
                certificate.subject()
            ));
        }
        if self.revoked.iter().any(|list| list.revokes(&certificate)) {
            return Err("The certificate has been revoked".to_owned());
        }
        let mut roles = BTreeSet::new();
        if self.node_ous {
            for unit in certificate.subject().organizational_units() {
                roles.extend(match unit {
                    "admin" => Some(Role::Admin),
                    "client" => Some(Role::Client),
                    "peer" => Some(Role::Peer),
                    "orderer" => Some(Role::Orderer),
                    _ => None,
                });
            }
            if roles.len() != 1 {
                let subject = certificate.subject();
                return Err(format!("{subject} has {} roles, expected one", roles.len()));
            }
        }
        if self.admins.contains(&certificate) {
            roles.insert(Role::Admin);
        }
        Ok(VerifiedIdentity {
            msp_id: self.msp_id.clone(),
            creator: creator.to_vec(),
            certificate,
            roles,
        })
    }
}

/// Verifies a serialized identity against the MSP that it names.
pub fn verify_identity(
    all: &[OrgMsp],
    creator: &[u8],
    now_ms: u64,
) -> Result<VerifiedIdentity, String> {
    let identity = SerializedIdentity::decode(creator).map_err(|error| error.to_string())?;
    let mut of_name = all.iter().filter(|msp| msp.msp_id == identity.mspid);
    let Some(first) = of_name.next() else {
        return Err(format!("creator org unknown: {}", identity.mspid));
    };
    first.verify_identity(creator, now_ms)
}
