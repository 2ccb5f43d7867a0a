//! The MSP `msp_native`: an organisation's authorities and all its identities, made here.
//!
//! Each organisation has a CA and a TLS CA of its own; orderers, peers and users get certificates by cryptogen's
//! profiles. Keys are kept as secrets of their subject; an authority's key is read only to issue or renew a certificate. A
//! renewed certificate is for the same key.

mod folder;
mod issue;

use chain_plugin_sdk::descriptor::{Descriptor, KeptSpec, Phase};
use chain_plugin_sdk::schema::{self, JsonSchema, SmartDefault, schemars};
use chain_plugin_sdk::{
    CallContext, Diagnostic, Diagnostics, Plugin, Provisioned, Rendered, RenderedBuilder, Subject,
    Topology, export_plugin, warning,
};
use fabric_identity::msp::config_yaml;
use fabric_service::descriptor::{IDENTITIES, kept, kinds, plugin};
use fabric_service::facts::{self, NodeIdentity, OrgIdentity};
use fabric_service::fault::{at as fault_at, refuse};
use fabric_service::{Network, Release, extra, item, kind, role};
use serde::Deserialize;

use crate::issue::{Authorities, CertificateUse, ValidityDays};

/// The plugin.
#[derive(Debug)]
pub struct Msp {
    network: Network,
    authorities: Authorities,
}

/// The user's options.
#[derive(Debug, SmartDefault, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
struct Options {
    /// validity of orderer, peer and user certificates, in days from the date of issue
    #[default(DAYS)]
    #[schemars(range(min = 1, max = 36500))]
    days: i64,
    /// validity of CA certificates, in days from the date of issue
    #[default(DAYS)]
    #[schemars(range(min = 1, max = 36500))]
    authority_days: i64,
    /// validity of new node and user certificates, such as 90s or 12h; overrides days
    #[schemars(pattern("^[1-9][0-9]{0,5}[smh]$"))]
    validity: Option<String>,
}

/// Ten years without leap days, as cryptogen gives.
const DAYS: i64 = 3650;

impl Options {
    fn of(at: &CallContext<'_>) -> Result<ValidityDays, Diagnostics> {
        let options: Self =
            serde_json::from_str(&at.call.options).map_err(fault_at("options", ""))?;
        let identity_seconds = options.validity.map(|text| {
            let message =
                format!("invalid validity {text:?}: expected a duration such as 90s, 30m or 12h");
            seconds(&text).ok_or_else(|| refuse("options", "/validity", message))
        });
        Ok(ValidityDays {
            authority: options.authority_days,
            identity: options.days,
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

/// Kinds that need a TLS certificate and no signing identity. Of servers of chaincode those that speak TLS.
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
        Descriptor {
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
                kept(item::CA_CERT, &[kind::ORG], false),
                shared(item::CA_KEY, &[kind::ORG], &[role::CA, role::STACK]),
                kept(item::TLS_CA_CERT, &[kind::ORG], false),
                shared(item::TLS_CA_KEY, &[kind::ORG], &[role::CA]),
                renewable(item::CERT, &IDENTITIES),
                shared(item::KEY, &IDENTITIES, &users),
                renewable(item::TLS_CERT, &with_tls),
                shared(item::TLS_KEY, &with_tls, &tls_users),
            ],
            ..plugin(
                "msp_native",
                role::MSP,
                "MSP: generates the CAs and certificates of all organizations locally",
                &Release::ALL,
            )
        }
    }

    fn warm() {
        fabric_identity::warm();
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self {
            network: Network::new(topology)?,
            authorities: Authorities::default(),
        })
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let subject = self.network.subject(&at.call.subject)?;
        let validity_days = Options::of(at)?;
        if subject.kind == kind::ORG {
            return org(at, subject, validity_days);
        }
        if subject.kind == kind::SERVER && !extra::of::<extra::Server>(subject)?.tls {
            return Ok(Provisioned {
                keep: Vec::new(),
                facts: "{}".to_owned(),
                notes: Vec::new(),
            });
        }
        let org = self.network.parent(subject)?;
        let (mut keep, mut notes) = (Vec::new(), Vec::new());
        let mut certificate = |usage: CertificateUse| -> Result<String, Diagnostics> {
            let name = usage.items().0;
            match at.kept_text(name) {
                Some(old) if at.call.renew.iter().any(|it| it == name) => {
                    let whose = (subject, org);
                    let item = issue::renew_certificate(
                        at,
                        &self.authorities,
                        whose,
                        usage,
                        &old,
                        validity_days,
                    )?;
                    let text = text_of(&item.bytes);
                    keep.push(item);
                    Ok(text)
                }
                Some(old) => {
                    if usage == CertificateUse::Tls {
                        notes.extend(missing_names_warning(subject, org, &old)?);
                    }
                    Ok(old)
                }
                None => {
                    let created = issue::new_identity(
                        at,
                        &self.authorities,
                        subject,
                        org,
                        usage,
                        validity_days,
                    )?;
                    let text = text_of(&created[0].bytes);
                    keep.extend(created);
                    Ok(text)
                }
            }
        };
        if TLS_ONLY.contains(&subject.kind.as_str()) {
            certificate(CertificateUse::Tls)?;
            return Ok(Provisioned {
                keep,
                facts: "{}".to_owned(),
                notes,
            });
        }
        let identity = NodeIdentity {
            certificate: certificate(CertificateUse::Signing)?,
            tls_certificate: certificate(CertificateUse::Tls)?,
        };
        Ok(Provisioned {
            keep,
            notes,
            ..facts::provisioned(&identity)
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

/// A warning when a node is reached by names that its TLS certificate does not cover: each such connection fails.
fn missing_names_warning(
    subject: &Subject,
    org: &Subject,
    tls: &str,
) -> Result<Option<Diagnostic>, Diagnostics> {
    let missing = issue::missing_names(subject, org, tls)?;
    if missing.is_empty() {
        return Ok(None);
    }
    let message = format!(
        "the TLS certificate of {} is not valid for {}, so connections fail; it was issued before that name was added to the spec",
        subject.name,
        missing.join(", ")
    );
    let short = subject.name.strip_suffix(&format!(".{}", org.name));
    let hint = format!(
        "to renew the certificate with the same key and all names in the spec, run: kubectl chain run cert-renew {} only={}",
        org.name,
        short.unwrap_or(&subject.name)
    );
    Ok(Some(warning("certificate", "", message).hint(hint)))
}

fn text_of(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// The authorities of an organisation.
fn org(
    at: &CallContext<'_>,
    subject: &Subject,
    validity_days: ValidityDays,
) -> Result<Provisioned, Diagnostics> {
    let about: extra::Org = extra::of(subject)?;
    let keep = match at.kept_text(item::CA_CERT) {
        Some(_) => Vec::new(),
        None => issue::new_authorities(at, subject, validity_days)?,
    };
    let public = |name: &str| {
        let created = keep.iter().find(|it| it.name == name);
        created
            .map(|it| text_of(&it.bytes))
            .or_else(|| at.kept_text(name))
            .ok_or_else(|| refuse("kept", "", format!("{} has no {name}", subject.id)))
    };
    let identity = OrgIdentity {
        msp_id: about.msp_id,
        ca_certificate: public(item::CA_CERT)?,
        tls_ca_certificate: public(item::TLS_CA_CERT)?,
        node_ous: about.node_ous,
        administrators: Vec::new(),
    };
    Ok(Provisioned {
        keep,
        ..facts::provisioned(&identity)
    })
}

export_plugin!(Msp);

#[cfg(test)]
mod tests;
