//! Checks that a signer belongs to a channel: one of the channel's organizations must have issued the signer's certificate.

use std::collections::BTreeMap;

use fabric_identity::certificate::Certificate;
use fabric_identity::check;
use fabric_identity::revocation::RevocationList;
use fabric_identity::validity::ValidityState;
use fabric_proto::Message as _;
use fabric_proto::configuration::ConfigGroup;
use fabric_proto::msp::{FabricMspConfig, MspConfig, SerializedIdentity};

use crate::client::context::OperationContext;
use crate::config::revocation;

/// The CA certificates and revocation lists of an organization.
#[derive(Debug, Default)]
struct Authorities {
    roots: Vec<Certificate>,
    intermediates: Vec<Certificate>,
    revoked: Vec<RevocationList>,
}

/// The CAs of a channel's organizations, by MSP ID.
#[derive(Debug, Default)]
pub struct Membership {
    all: BTreeMap<String, Authorities>,
    now: i64,
}

/// A signer that belongs to the channel.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// The MSP ID of the signer's organization.
    pub msp_id: String,
    /// The common name in the certificate.
    pub name: String,
}

impl Membership {
    /// Reads the organizations from a channel's configuration. Certificates must be valid at `now_ms`.
    pub fn of(root: &ConfigGroup, now_ms: u64) -> Self {
        let mut membership = Self {
            all: BTreeMap::new(),
            now: i64::try_from(now_ms / 1000).unwrap_or(i64::MAX),
        };
        membership.gather(root);
        membership
    }

    fn gather(&mut self, group: &ConfigGroup) {
        let msp = group.values.get("MSP").and_then(|value| {
            let config = MspConfig::decode(value.value.as_slice()).ok()?;
            FabricMspConfig::decode(config.config.as_slice()).ok()
        });
        if let Some(msp) = msp {
            let read = |all: &[Vec<u8>]| -> Vec<Certificate> {
                all.iter()
                    .filter_map(|text| Certificate::parse_pem(str::from_utf8(text).ok()?).ok())
                    .collect()
            };
            let (roots, intermediates) = (read(&msp.root_certs), read(&msp.intermediate_certs));
            let revoked = revocation::lists(&msp.revocation_list);
            let known = self.all.entry(msp.name).or_default();
            known.revoked.extend(revoked);
            known.roots.extend(roots);
            known.intermediates.extend(intermediates);
        }
        for below in group.groups.values() {
            self.gather(below);
        }
    }

    /// Returns the MSP IDs of the organizations that have issued a PEM certificate and have not revoked it.
    pub fn accepting(&self, certificate: &str) -> Vec<&String> {
        let Ok(certificate) = Certificate::parse_pem(certificate) else {
            return Vec::new();
        };
        let accepts = |org: &Authorities| {
            check::chain(&certificate, &org.roots, &org.intermediates).is_ok()
                && !org.revoked.iter().any(|list| list.revokes(&certificate))
        };
        self.all
            .iter()
            .filter(|(_, org)| accepts(org))
            .map(|(msp_id, _)| msp_id)
            .collect()
    }

    /// Finds the MSP ID of an organization that was removed from the spec, given its administrator's certificate.
    /// Returns `None` if several organizations share the CA.
    /// Also returns `None` if this party or another known party now runs the organization.
    pub fn removed_org(&self, context: &OperationContext, certificate: &str) -> Option<String> {
        match self.accepting(certificate)[..] {
            [msp_id] if context.orgs.iter().all(|org| org.msp_id != *msp_id) => {
                Some(msp_id.clone())
            }
            _ => None,
        }
    }

    /// Verifies the signature of a message and returns the signer. Fails if the signer does not belong to the channel, or if the
    /// signature is invalid.
    pub fn verify_signer(
        &self,
        creator: &[u8],
        message: &[u8],
        signature: &[u8],
    ) -> Result<Member, String> {
        let identity = SerializedIdentity::decode(creator)
            .map_err(|_| "cannot read the identity".to_owned())?;
        let msp_id = identity.mspid;
        let authorities = self
            .all
            .get(&msp_id)
            .ok_or_else(|| format!("{msp_id} is not a member of the channel"))?;
        let fault = |why: &dyn std::fmt::Display| format!("{msp_id}: {why}");
        let text = String::from_utf8(identity.id_bytes).map_err(|error| fault(&error))?;
        let certificate = Certificate::parse_pem(&text).map_err(|error| fault(&error))?;
        check::chain(&certificate, &authorities.roots, &authorities.intermediates)
            .map_err(|error| fault(&error))?;
        let subject = certificate.subject();
        let name = subject
            .common_name()
            .map_or_else(|| subject.to_string(), ToOwned::to_owned);
        if certificate.is_ca() {
            return Err(fault(&format!(
                "{name} is a CA and cannot sign as a member"
            )));
        }
        if certificate.validity().at(self.now) != ValidityState::Valid {
            return Err(fault(&format!(
                "the certificate of {name} has expired or is not valid yet"
            )));
        }
        if authorities
            .revoked
            .iter()
            .any(|list| list.revokes(&certificate))
        {
            return Err(fault(&format!("the certificate of {name} is revoked")));
        }
        let key = certificate.public_key().map_err(|error| fault(&error))?;
        key.verify(message, signature).map_err(|_| {
            format!("the signature does not match the certificate of {name} of {msp_id}")
        })?;
        Ok(Member { msp_id, name })
    }
}
