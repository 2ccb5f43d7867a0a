//! The `msp_native` plugin, which generates or imports an organization's CAs and all its identities.
//!
//! Each organization has its own CA and TLS CA. Orderers, peers and users get certificates that follow cryptogen's profiles. Keys are
//! stored as secrets of their subject. A CA's key is read only to issue or renew a certificate, and a renewal keeps the certificate's
//! key.

mod ca_chain;
mod external_ca;
mod folder;
mod import;
mod issue;
mod member;
mod organization;
mod rotation;

use std::cell::RefCell;

use chain_plugin_sdk::descriptor::{Descriptor, KeptSpec, Phase};
use chain_plugin_sdk::schema::{self, JsonSchema, SmartDefault, schemars};
use chain_plugin_sdk::{
    CallContext, Diagnostics, Plugin, Provisioned, Rendered, RenderedBuilder, Topology,
    export_plugin,
};
use fabric_identity::msp::config_yaml;
use fabric_service::descriptor::{IDENTITIES, kept, kinds, plugin};
use fabric_service::facts::{self, NodeIdentity};
use fabric_service::fault::{at as fault_at, refuse};
use fabric_service::{Network, Release, extra, item, kind, role};
use serde::Deserialize;

pub use crate::external_ca::Run;
use crate::import::KeyFolder;
use crate::issue::{Authorities, CertificateUse, ValidityDays};
use crate::member::Member;

/// The plugin that manages the certificates and keys of all organizations.
#[derive(Debug)]
pub struct Msp {
    network: Network,
    authorities: Authorities,
    folder: RefCell<Option<KeyFolder>>,
}

/// The user's options.
#[derive(SmartDefault, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
struct Options {
    /// validity of orderer, peer and user certificates, in days from the date of issue
    #[default(DAYS)]
    #[schemars(range(min = 1, max = 36500))]
    #[schemars(extend("x-chain-applies-to" = "new and renewed certificates"))]
    days: i64,
    /// validity of CA certificates, in days from the date of issue
    #[default(DAYS)]
    #[schemars(range(min = 1, max = 36500))]
    #[schemars(extend("x-chain-applies-to" = "new and renewed certificates"))]
    authority_days: i64,
    /// validity of new node and user certificates, such as 90s or 12h; overrides days
    #[schemars(pattern("^[1-9][0-9]{0,5}[smh]$"))]
    #[schemars(extend("x-chain-applies-to" = "new and renewed certificates"))]
    validity: Option<String>,
    /// folder with existing CAs and identities, such as crypto-config or organizations
    #[schemars(extend("format" = "folder", "x-chain-keys" = import::FILES, "x-chain-cached" = true))]
    import: Option<String>,
}

/// The default validity, which matches cryptogen: ten years without leap days.
const DAYS: i64 = 3650;

impl Options {
    fn validity(&self) -> Result<ValidityDays, Diagnostics> {
        let identity_seconds = self.validity.as_ref().map(|text| {
            let message =
                format!("invalid validity {text:?}: expected a duration such as 90s, 30m or 12h");
            seconds(text).ok_or_else(|| refuse("options", "/validity", message))
        });
        Ok(ValidityDays {
            authority: self.authority_days,
            identity: self.days,
            identity_seconds: identity_seconds.transpose()?,
        })
    }
}

/// The seconds in a duration such as `12h`.
fn seconds(text: &str) -> Option<i64> {
    let (unit, factor) = [('s', 1), ('m', 60), ('h', 3600)]
        .into_iter()
        .find(|(unit, _)| text.ends_with(*unit))?;
    let number: u32 = text.strip_suffix(unit)?.parse().ok()?;
    Some(i64::from(number) * factor)
}

/// The kinds that need a TLS certificate but no signing identity. A chaincode server needs one only if it uses TLS.
const TLS_ONLY: [&str; 2] = [kind::CA, kind::SERVER];

impl Plugin for Msp {
    fn descriptor() -> Descriptor {
        let shared = |name: &str, of: &[&str], with: &[&str]| KeptSpec {
            share: with.iter().map(|role| (*role).to_owned()).collect(),
            ..kept(name, of, true)
        };
        let renewable = |name: &str, of: &[&str]| KeptSpec {
            renewable: true,
            ..kept(name, of, false)
        };
        let users = [role::ORDERER, role::PEER, role::CLI, role::STACK];
        let with_tls: Vec<&str> = IDENTITIES.into_iter().chain(TLS_ONLY).collect();
        let tls_users: Vec<&str> = users
            .into_iter()
            .chain([role::CA, role::CHAINCODE])
            .collect();
        let mut provision = vec![kind::ORG];
        provision.extend(&with_tls);
        rotation::with_keys(Descriptor {
            options: schema::of::<Options>(),
            on: [
                (Phase::Provision, kinds(&provision)),
                (
                    Phase::Render,
                    kinds(&[kind::ORG, kind::ORDERER, kind::PEER, kind::USER]),
                ),
            ]
            .into(),
            kept: vec![
                renewable(item::CA_CERT, &[kind::ORG]),
                shared(item::CA_KEY, &[kind::ORG], &[role::CA, role::STACK]),
                renewable(item::TLS_CA_CERT, &[kind::ORG]),
                renewable(item::TRUSTED_CAS, &[kind::ORG]),
                renewable(item::TRUSTED_TLS_CAS, &[kind::ORG]),
                kept(organization::REVOCATION_LISTS, &[kind::ORG], false),
                shared(item::TLS_CA_KEY, &[kind::ORG], &[role::CA]),
                kept(item::INTERMEDIATES, &[kind::ORG], false),
                kept(organization::EXTERNAL, &[kind::ORG], false),
                renewable(item::CERT, &IDENTITIES),
                shared(item::KEY, &IDENTITIES, &users),
                renewable(item::TLS_CERT, &with_tls),
                shared(item::TLS_KEY, &with_tls, &tls_users),
            ],
            operations: external_ca::operations(),
            ..plugin(
                "msp_native",
                role::MSP,
                "MSP: generates or imports the CAs and certificates of organizations",
                &Release::ALL,
            )
        })
    }

    fn warm() {
        fabric_identity::warm();
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        let mut network = Network::new(topology)?;
        // The peers of a copy dial a chaincode server by its name in the original, so its certificate needs that name.
        let known: Vec<String> = network
            .topology
            .subjects
            .iter()
            .map(|subject| network.known_namespace(subject).clone())
            .collect();
        for (subject, namespace) in network.topology.subjects.iter_mut().zip(known) {
            if subject.kind == fabric_service::kind::SERVER {
                subject.namespace = namespace;
            }
        }
        Ok(Self {
            network,
            authorities: Authorities::default(),
            folder: RefCell::default(),
        })
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let subject = self.network.subject(&at.call.subject)?;
        let options: Options =
            serde_json::from_str(&at.call.options).map_err(fault_at("options", ""))?;
        let validity = options.validity()?;
        let mut cached = self.folder.borrow_mut();
        match options.import.as_deref() {
            // The host does not resend the folder if it is the same as in the previous call.
            Some("") if cached.is_some() => {}
            Some(files) => *cached = Some(KeyFolder::parse(files, &self.network)?),
            None => *cached = None,
        }
        let folder = cached.as_ref().filter(|_| at.call.renew.is_empty());
        if subject.kind == kind::ORG {
            return organization::provision(at, &self.network, subject, folder, validity);
        }
        if subject.kind == kind::SERVER
            && (Network::replica_of(subject).is_some() || !extra::of::<extra::Server>(subject)?.tls)
        {
            return Ok(Provisioned {
                keep: Vec::new(),
                facts: "{}".to_owned(),
                notes: Vec::new(),
            });
        }
        let org = self.network.parent(subject)?;
        let mut member = Member {
            at,
            network: &self.network,
            authorities: &self.authorities,
            folder,
            subject,
            org,
            msp: organization::stored(at, org)?,
            validity,
            keep: Vec::new(),
            notes: Vec::new(),
        };
        let facts = if TLS_ONLY.contains(&subject.kind.as_str()) {
            member.certificate(CertificateUse::Tls)?;
            "{}".to_owned()
        } else {
            facts::text(&NodeIdentity {
                certificate: member.certificate(CertificateUse::Signing)?,
                tls_certificate: member.certificate(CertificateUse::Tls)?,
            })
        };
        Ok(Provisioned {
            keep: member.keep,
            facts,
            notes: member.notes,
        })
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let subject = self.network.subject(&at.call.subject)?;
        let org = match subject.kind.as_str() {
            kind::ORG => subject,
            _ => self.network.parent(subject)?,
        };
        let about: extra::Org = extra::of(org)?;
        let mut builder = RenderedBuilder::new();
        if subject.kind == kind::ORG {
            if about.node_ous {
                builder = builder.file(item::NODE_OUS, config_yaml(None));
            }
            return Ok(folder::of_organization(builder, at, subject, &about).build());
        }
        Ok(folder::of_member(builder, at, subject, org, &about).build())
    }
}

export_plugin!(Msp, operate = Run);

#[cfg(test)]
mod tests;
