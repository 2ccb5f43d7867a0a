//! Issues the certificates and keys of authorities, nodes and users, and renews certificates.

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

/// An authority: its certificate and its key.
#[derive(Debug, Clone)]
pub struct Authority {
    certificate: Certificate,
    key: PrivateKey,
}

/// Cache of authorities, by organisation and item: parsing a key is costly.
#[derive(Debug, Default)]
pub struct Authorities(RefCell<BTreeMap<(String, &'static str), Authority>>);

impl Authorities {
    /// The authority of an organisation: that of identities, or that of TLS.
    fn of(
        &self,
        at: &CallContext<'_>,
        org: &str,
        (certificate, key): (&'static str, &'static str),
    ) -> Result<Authority, Diagnostics> {
        let place = (org.to_owned(), key);
        if let Some(known) = self.0.borrow().get(&place) {
            return Ok(known.clone());
        }
        let read = |name: &str| {
            let bytes = at.host.kept(&at.own_of(org, name)).ok_or_else(|| {
                let message = format!("{org} has no {name} that this plugin can read");
                let hint = "restore the organization's key Secret, which is missing or belongs to another host";
                refuse_with("kept", "", message, hint)
            })?;
            String::from_utf8(bytes)
                .map_err(|_| refuse("kept", "", format!("{name} of {org} is not valid UTF-8")))
        };
        let authority = Authority {
            certificate: Certificate::parse_pem(&read(certificate)?).map_err(fault_at("ca", ""))?,
            key: PrivateKey::parse_pem(&read(key)?).map_err(fault_at("ca", ""))?,
        };
        self.0.borrow_mut().insert(place, authority.clone());
        Ok(authority)
    }
}

/// The two authorities of an organisation, and the items that they keep.
const SIGNING: (&str, &str) = (item::CA_CERT, item::CA_KEY);
const TLS: (&str, &str) = (item::TLS_CA_CERT, item::TLS_CA_KEY);

/// For how many days certificates are valid.
#[derive(Debug, Clone, Copy)]
pub struct ValidityDays {
    /// Days of an authority.
    pub authority: i64,
    /// Days of what it issues.
    pub identity: i64,
    /// Seconds from the moment of issue. They take the place of `identity`.
    pub identity_seconds: Option<i64>,
}

impl ValidityDays {
    /// The validity of a node's or user's certificate that is issued at a time.
    fn of_identity(self, at_ms: u64) -> Result<Validity, Diagnostics> {
        let Some(seconds) = self.identity_seconds else {
            return validity_from(at_ms, self.identity);
        };
        let issued = i64::try_from(at_ms / 1000).unwrap_or(i64::MAX);
        Ok(Validity {
            not_before: not_before(at_ms),
            not_after: issued.saturating_add(seconds),
        })
    }
}

/// The first second of a certificate that is made at a time: a few minutes earlier, as `cryptogen` does, since clocks differ.
fn not_before(at_ms: u64) -> i64 {
    let seconds = i64::try_from(at_ms / 1000).unwrap_or(i64::MAX);
    Validity::cryptogen(seconds).map_or(seconds, |it| it.not_before)
}

fn validity_from(at_ms: u64, days: i64) -> Result<Validity, Diagnostics> {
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

fn serial(at: &CallContext<'_>) -> Result<Serial, Diagnostics> {
    draw_serial(&mut |length| at.host.entropy(length)).map_err(fault_at("entropy", ""))
}

fn key(at: &CallContext<'_>) -> Result<PrivateKey, Diagnostics> {
    PrivateKey::generate(&mut |length| at.host.entropy(length)).map_err(fault_at("entropy", ""))
}

/// Makes the two authorities of a new organisation: for identities, and for TLS.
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

/// The names in the certificates of a node or user, and its role.
struct CertificateNames {
    common_name: String,
    role: String,
    sans: Vec<String>,
}

fn certificate_names(subject: &Subject, org: &extra::Org) -> Result<CertificateNames, Diagnostics> {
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
    Ok(CertificateNames {
        common_name: node.host,
        role: subject.kind.clone(),
        sans,
    })
}

/// The names of a server of chaincode: peers dial its Service, those of its own namespace by the bare name.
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

/// What a certificate of an identity is for.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum CertificateUse {
    /// Signing messages.
    Signing,
    /// TLS connections.
    Tls,
}

impl CertificateUse {
    /// Names of the kept items: certificate and key.
    pub fn items(self) -> (&'static str, &'static str) {
        match self {
            Self::Signing => (item::CERT, item::KEY),
            Self::Tls => (item::TLS_CERT, item::TLS_KEY),
        }
    }

    /// The authority that signs it.
    fn authority(self) -> (&'static str, &'static str) {
        match self {
            Self::Signing => SIGNING,
            Self::Tls => TLS,
        }
    }
}

/// Makes a key for a new node or user, and a certificate that its organisation's authority signs.
pub fn new_identity(
    at: &CallContext<'_>,
    authorities: &Authorities,
    subject: &Subject,
    org: &Subject,
    usage: CertificateUse,
    validity_days: ValidityDays,
) -> Result<[Item; 2], Diagnostics> {
    let about: extra::Org = extra::of(org)?;
    let names = certificate_names(subject, &about)?;
    let authority = authorities.of(at, &org.id, usage.authority())?;
    let issuer = Issuer::new(&authority.certificate, &authority.key).map_err(fault_at("ca", ""))?;
    let key = key(at)?;
    let (validity, serial) = (validity_days.of_identity(subject.born_ms)?, serial(at)?);
    let made = match usage {
        CertificateUse::Signing => {
            let profile = IdentityProfile {
                place: place(&about),
                organizational_units: about.node_ous.then_some(names.role).into_iter().collect(),
                common_name: names.common_name,
            };
            issuer.identity(&profile, key.public(), validity, &serial)
        }
        CertificateUse::Tls => {
            let profile = TlsProfile {
                place: place(&about),
                organizational_unit: None,
                common_name: names.common_name,
                alternative_names: names.sans,
            };
            issuer.tls(&profile, key.public(), validity, &serial)
        }
    };
    let made = made.map_err(fault_at("certificate", ""))?;
    let (certificate, secret) = usage.items();
    Ok([
        text_item(certificate, &made.to_pem(), false),
        text_item(secret, &key.to_pem(), true),
    ])
}

/// Host names of a node that its TLS certificate does not cover: they were added to the spec after it was issued.
pub fn missing_names(
    subject: &Subject,
    org: &Subject,
    tls: &str,
) -> Result<Vec<String>, Diagnostics> {
    let names = certificate_names(subject, &extra::of(org)?)?;
    let certificate = Certificate::parse_pem(tls).map_err(fault_at("certificate", ""))?;
    let missing = names
        .sans
        .into_iter()
        .filter(|name| !certificate.covers(name));
    Ok(missing.collect())
}

/// Renews a certificate over the same key: the other orderers of a channel know an orderer by it. A TLS certificate gets the
/// host names of the current spec.
pub fn renew_certificate(
    at: &CallContext<'_>,
    authorities: &Authorities,
    (subject, org): (&Subject, &Subject),
    usage: CertificateUse,
    old: &str,
    validity_days: ValidityDays,
) -> Result<Item, Diagnostics> {
    let old = Certificate::parse_pem(old).map_err(fault_at("certificate", ""))?;
    let authority = authorities.of(at, &org.id, usage.authority())?;
    let issuer = Issuer::new(&authority.certificate, &authority.key).map_err(fault_at("ca", ""))?;
    let validity = validity_days.of_identity(at.call.now_ms)?;
    let names = certificate_names(subject, &extra::of(org)?)?.sans;
    let made = if usage == CertificateUse::Tls && !names.is_empty() {
        issuer.renew_for(&old, &names, validity, &serial(at)?)
    } else {
        issuer.renew(&old, validity, &serial(at)?)
    };
    let made = made.map_err(fault_at("certificate", ""))?;
    Ok(text_item(usage.items().0, &made.to_pem(), false))
}
