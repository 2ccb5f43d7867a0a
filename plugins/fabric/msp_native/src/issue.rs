//! Issues the certificates and keys of CAs, nodes and users, and renews certificates.

use std::cell::RefCell;
use std::collections::BTreeMap;

use chain_plugin_sdk::{CallContext, Diagnostics, Item, Subject};
use fabric_identity::certificate::Certificate;
use fabric_identity::issue::{
    CaProfile, IdentityProfile, Issuer, Serial, TlsProfile, authority, draw_serial,
};
use fabric_identity::key::PrivateKey;
use fabric_identity::msp::{ca_name, tls_ca_name};
use fabric_identity::name::Place;
use fabric_identity::validity::Validity;
use fabric_service::descriptor::text_item;
use fabric_service::extra;
use fabric_service::fault::{at as fault_at, refuse, refuse_with};
use fabric_service::{item, kind};

use crate::ca_chain::CaChain;
use crate::organization;

/// A CA with its certificate chain and private key.
#[derive(Debug, Clone)]
pub struct Authority {
    chain: CaChain,
    key: PrivateKey,
    usage: CertificateUse,
    /// Whether a channel configuration may still contain an older certificate of this CA. That older certificate may have expired.
    has_predecessor: bool,
}

impl Authority {
    fn issuer(&self) -> Result<Issuer<'_>, Diagnostics> {
        Issuer::new(self.chain.issuer()?, &self.key).map_err(fault_at("ca", ""))
    }

    /// Adjusts the start date of a new certificate.
    /// Certificates are backdated, but must not start before their CA, which may have just been created.
    ///
    /// If the CA was renewed, a signing certificate gets the same start date as the CA.
    /// The reason is that Fabric checks whether the CA was valid on the start date of the identity's certificate.
    fn limit(&self, validity: Validity) -> Validity {
        let earliest = self.chain.not_before();
        let keeps_start = self.has_predecessor && self.usage == CertificateUse::Signing;
        Validity {
            not_before: if keeps_start {
                earliest
            } else {
                validity.not_before.max(earliest)
            },
            ..validity
        }
    }
}

/// Returns the error for a stored certificate or key that cannot be read.
pub fn missing_item(subject: &str, name: &str) -> Diagnostics {
    let message = format!("{subject} has no {name} that this plugin can read");
    let hint = "restore the organization's key Secret, which is missing or belongs to another host";
    refuse_with("kept", "", message, hint)
}

/// Converts milliseconds since 1970 to seconds.
pub fn unix_seconds(ms: u64) -> i64 {
    i64::try_from(ms / 1000).unwrap_or(i64::MAX)
}

/// A cache of CAs, keyed by organization and item, because parsing a key is expensive.
#[derive(Debug, Default)]
pub struct Authorities(RefCell<BTreeMap<(String, &'static str), Authority>>);

impl Authorities {
    /// Returns an organization's signing CA or TLS CA, depending on `usage`.
    pub fn of(
        &self,
        at: &CallContext<'_>,
        org: &Subject,
        usage: CertificateUse,
    ) -> Result<Authority, Diagnostics> {
        let key_item = usage.authority().1;
        let place = (org.id.clone(), key_item);
        if let Some(known) = self.0.borrow().get(&place) {
            return Ok(known.clone());
        }
        let key = at
            .host
            .kept(&at.own_of(&org.id, key_item))
            .ok_or_else(|| missing_item(&org.id, key_item))?;
        let identity = organization::stored(at, org)?;
        let authority = Authority {
            usage,
            has_predecessor: identity.trusted_tls_cas.is_some(),
            chain: CaChain::of(&identity, usage)?,
            key: PrivateKey::parse_pem(&String::from_utf8_lossy(&key))
                .map_err(fault_at("ca", ""))?,
        };
        self.0.borrow_mut().insert(place, authority.clone());
        Ok(authority)
    }
}

/// The certificate and key items of an organization's two CAs.
const SIGNING: (&str, &str) = (item::CA_CERT, item::CA_KEY);
const TLS: (&str, &str) = (item::TLS_CA_CERT, item::TLS_CA_KEY);

/// The validity periods of new certificates.
#[derive(Debug, Clone, Copy)]
pub struct ValidityDays {
    /// The validity of a CA certificate, in days.
    pub authority: i64,
    /// The validity of a node or user certificate, in days.
    pub identity: i64,
    /// The validity of a node or user certificate in seconds from issuance. Overrides `identity`.
    pub identity_seconds: Option<i64>,
}

impl ValidityDays {
    /// Returns the validity of a node or user certificate that is issued at `at_ms`.
    fn of_identity(self, at_ms: u64) -> Result<Validity, Diagnostics> {
        let Some(seconds) = self.identity_seconds else {
            return validity_from(at_ms, self.identity);
        };
        let issued = unix_seconds(at_ms);
        Ok(Validity {
            not_before: not_before(at_ms),
            not_after: issued.saturating_add(seconds),
        })
    }
}

/// Returns the start of validity for a certificate issued at `at_ms`. Like `cryptogen`, backdates it by a few minutes to allow for
/// clock skew.
fn not_before(at_ms: u64) -> i64 {
    let seconds = unix_seconds(at_ms);
    Validity::cryptogen(seconds).map_or(seconds, |validity| validity.not_before)
}

/// Returns a validity that starts at `at_ms`.
pub fn validity_from(at_ms: u64, days: i64) -> Result<Validity, Diagnostics> {
    Validity::days(not_before(at_ms), days).ok_or_else(|| {
        let message = format!(
            "a validity of {days} days starting at Unix time {} is too long",
            not_before(at_ms)
        );
        refuse("validity", "/days", message)
    })
}

fn place(org: &extra::Org) -> Place {
    let usual = Place::default();
    let or = |said: &str, usual: Option<String>| {
        if said.is_empty() {
            usual
        } else {
            Some(said.to_owned())
        }
    };
    Place {
        country: or(&org.country, usual.country),
        province: or(&org.province, usual.province),
        locality: or(&org.locality, usual.locality),
        ..Place::default()
    }
}

/// Generates a serial number.
pub fn serial(at: &CallContext<'_>) -> Result<Serial, Diagnostics> {
    draw_serial(&mut |length| at.host.entropy(length)).map_err(fault_at("entropy", ""))
}

/// Generates a key.
pub fn key(at: &CallContext<'_>) -> Result<PrivateKey, Diagnostics> {
    PrivateKey::generate(&mut |length| at.host.entropy(length)).map_err(fault_at("entropy", ""))
}

/// Creates the signing CA and the TLS CA of a new organization.
pub fn new_authorities(
    at: &CallContext<'_>,
    subject: &Subject,
    validity_days: ValidityDays,
) -> Result<Vec<Item>, Diagnostics> {
    let about: extra::Org = extra::of(subject)?;
    let validity = validity_from(subject.born_ms, validity_days.authority)?;
    let mut keep = Vec::new();
    for ((certificate, secret), name) in [
        (SIGNING, ca_name(&about.domain)),
        (TLS, tls_ca_name(&about.domain)),
    ] {
        let key = key(at)?;
        let profile = CaProfile {
            place: place(&about),
            organization: about.domain.clone(),
            organizational_unit: None,
            common_name: name,
        };
        let made = authority(&profile, &key, validity, &serial(at)?).map_err(fault_at("ca", ""))?;
        keep.push(text_item(certificate, &made.to_pem(), false));
        keep.push(text_item(secret, &key.to_pem(), true));
    }
    Ok(keep)
}

/// The names and the role in the certificates of a node or user.
pub struct CertificateNames {
    common_name: String,
    /// The OU of the role.
    pub role: String,
    sans: Vec<String>,
}

/// Returns the names that the spec gives a node or user.
pub fn certificate_names(
    subject: &Subject,
    org: &extra::Org,
) -> Result<CertificateNames, Diagnostics> {
    if subject.kind == kind::USER {
        let user: extra::User = extra::of(subject)?;
        let name = subject.name.split('@').next().unwrap_or_default();
        return Ok(CertificateNames {
            common_name: format!("{name}@{}", org.domain),
            role: user.role,
            sans: Vec::new(),
        });
    }
    if subject.kind == kind::SERVER {
        return Ok(server_names(subject));
    }
    let node: extra::Node = extra::of(subject)?;
    let mut sans = vec![node.host.clone()];
    sans.extend(node.sans);
    sans.extend(node.optional_sans);
    Ok(CertificateNames {
        common_name: node.host,
        role: subject.kind.clone(),
        sans,
    })
}

/// Returns the certificate names of a chaincode server. Peers connect to its Service, using the bare name within the same namespace.
fn server_names(subject: &Subject) -> CertificateNames {
    let mut sans = Vec::new();
    for endpoint in &subject.endpoints {
        let (service, namespace) = (&endpoint.service, &subject.namespace);
        sans.extend([
            format!("{service}.{namespace}"),
            service.clone(),
            format!("{service}.{namespace}.svc"),
            format!("{service}.{namespace}.svc.cluster.local"),
        ]);
    }
    sans.dedup();
    CertificateNames {
        common_name: subject.name.clone(),
        role: subject.kind.clone(),
        sans,
    }
}

/// The purpose of an identity's certificate.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CertificateUse {
    /// The certificate is used to sign messages.
    Signing,
    /// The certificate is used for TLS connections.
    Tls,
}

impl CertificateUse {
    /// Both uses.
    pub const ALL: [Self; 2] = [Self::Signing, Self::Tls];

    /// Returns the names of the stored certificate and key items.
    pub fn items(self) -> (&'static str, &'static str) {
        match self {
            Self::Signing => (item::CERT, item::KEY),
            Self::Tls => (item::TLS_CERT, item::TLS_KEY),
        }
    }

    /// Returns the names of the issuing CA's certificate and key items.
    pub fn authority(self) -> (&'static str, &'static str) {
        match self {
            Self::Signing => SIGNING,
            Self::Tls => TLS,
        }
    }
}

/// Generates a private key and a certificate for a new node or user. If no CA is given to sign it, the certificate is only a placeholder.
pub fn new_identity(
    at: &CallContext<'_>,
    authority: Option<&Authority>,
    subject: &Subject,
    org: &Subject,
    usage: CertificateUse,
    validity_days: ValidityDays,
) -> Result<(Certificate, PrivateKey), Diagnostics> {
    let about: extra::Org = extra::of(org)?;
    let names = certificate_names(subject, &about)?;
    let key = key(at)?;
    let old = crate::rotation::predecessor(at, usage.items().0);
    let issued_ms = if old.is_some() {
        at.call.now_ms
    } else {
        subject.born_ms
    };
    let (validity, serial) = (validity_days.of_identity(issued_ms)?, serial(at)?);
    let (issuer, validity) = match authority {
        Some(authority) => (authority.issuer()?, authority.limit(validity)),
        None => (Issuer::placeholder(&key), validity),
    };
    let made = match (old, usage) {
        (Some(old), _) => issuer.rekey(&old, key.public(), validity, &serial),
        (None, CertificateUse::Signing) => {
            let profile = IdentityProfile {
                place: place(&about),
                organizational_units: about.node_ous.then_some(names.role).into_iter().collect(),
                common_name: names.common_name,
            };
            issuer.identity(&profile, key.public(), validity, &serial)
        }
        (None, CertificateUse::Tls) => {
            let profile = TlsProfile {
                place: place(&about),
                organizational_unit: None,
                common_name: names.common_name,
                alternative_names: names.sans,
            };
            issuer.tls(&profile, key.public(), validity, &serial)
        }
    };
    let certificate = made.map_err(fault_at("certificate", ""))?;
    if let Some(authority) = authority {
        authority
            .chain
            .check_issued(&subject.id, &certificate, usage)?;
    }
    Ok((certificate, key))
}

/// Returns the subject alternative names that the spec gives a certificate.
pub fn hosts(
    subject: &Subject,
    org: &Subject,
    usage: CertificateUse,
) -> Result<Vec<String>, Diagnostics> {
    Ok(match usage {
        CertificateUse::Signing => Vec::new(),
        CertificateUse::Tls => certificate_names(subject, &extra::of(org)?)?.sans,
    })
}

/// Adds a certificate's host names to `hosts`, skipping the names that are already in the list.
pub fn add_names_of(certificate: &Certificate, hosts: &mut Vec<String>) {
    let addresses = certificate.ip_addresses().iter().map(ToString::to_string);
    for name in certificate.dns_names().iter().cloned().chain(addresses) {
        if !hosts.contains(&name) {
            hosts.push(name);
        }
    }
}

/// Returns the host names for a renewed certificate. An orderer keeps its earlier names, because the other consenters dial the address
/// in the channel, and changing that address needs a quorum.
pub fn renewed_hosts(
    subject: &Subject,
    org: &Subject,
    usage: CertificateUse,
    old: &Certificate,
) -> Result<Vec<String>, Diagnostics> {
    let mut names = hosts(subject, org, usage)?;
    if subject.kind == kind::ORDERER && usage == CertificateUse::Tls {
        add_names_of(old, &mut names);
    }
    Ok(names)
}

/// Returns the required host names of a node that its TLS certificate does not cover.
pub fn missing_names(
    subject: &Subject,
    org: &Subject,
    certificate: &Certificate,
) -> Result<Vec<String>, Diagnostics> {
    let mut names = hosts(subject, org, CertificateUse::Tls)?;
    let optional = extra::of::<extra::Node>(subject)?.optional_sans;
    names.retain(|name| !certificate.covers(name) && !optional.contains(name));
    Ok(names)
}

/// Renews a certificate with the same key, because channels identify an orderer by its key.
/// If `hosts` is not empty, it replaces the certificate's old host names.
pub fn renew_certificate(
    at: &CallContext<'_>,
    authority: &Authority,
    old: &Certificate,
    hosts: &[String],
    validity_days: ValidityDays,
) -> Result<String, Diagnostics> {
    let issuer = authority.issuer()?;
    let validity = authority.limit(validity_days.of_identity(at.call.now_ms)?);
    let renewed = if hosts.is_empty() {
        issuer.renew(old, validity, &serial(at)?)
    } else {
        issuer.renew_for(old, hosts, validity, &serial(at)?)
    };
    let renewed = renewed.map_err(fault_at("certificate", ""))?;
    authority
        .chain
        .check_issued(&at.call.subject, &renewed, authority.usage)?;
    Ok(renewed.to_pem())
}
