//! Finds the certificates that have expired or will expire soon. Reads no Secret, because the certificates are part of the chain's public
//! data.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::{SignedDuration, Timestamp};
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use tokio_rustls::rustls::pki_types::{CertificateDer, CertificateRevocationListDer};
use x509_cert::Certificate;
use x509_cert::crl::CertificateList;
use x509_cert::der::Decode as _;

use crate::stored::ChainContext;
use chain_cluster::reasons::list;
use chain_diagnostic::{AsHints, suggest};
use chain_model::finding::{Code, Finding, Remedy, Severity};
use chain_model::state::{Head, PublicData};
use chain_operate::operate::about;

/// How long before its expiry a certificate is reported.
const SOON: SignedDuration = SignedDuration::from_hours(30 * 24);

/// Returns whether the network depends on a subject's certificate. That is true for a node, and for a subject with children, such as a
/// CA.
fn is_essential(chain: &ChainContext, id: &str) -> bool {
    let mut subjects = chain.topology.subjects.iter();
    subjects.any(|subject| {
        (subject.id == id && subject.workload.is_some()) || subject.parent.as_deref() == Some(id)
    })
}

fn own_expiries(chain: &ChainContext) -> Vec<Expiry<'_>> {
    let own = chain
        .topology
        .subjects
        .iter()
        .filter(|subject| !subject.foreign);
    let own: BTreeSet<&str> = own.map(|subject| subject.id.as_str()).collect();
    let mut all = expiries(&chain.public, |id| own.contains(id));
    // Skip the subjects whose certificate was revoked, because a revoked identity cannot be renewed. But keep nodes and CAs, because the
    // network depends on their certificates.
    let revoked = revoked(chain);
    let is_revoked =
        |expiry: &&Expiry<'_>| revoked.contains(&expiry.id) && !is_essential(chain, expiry.subject);
    let users: BTreeSet<&str> = all
        .iter()
        .filter(is_revoked)
        .map(|expiry| expiry.subject)
        .collect();
    all.retain(|expiry| !users.contains(expiry.subject));
    all
}

/// Returns the revoked certificates. Searches for revocation lists in two places: the chain's public items, and the state that plugin
/// operations have stored.
fn revoked(chain: &ChainContext) -> BTreeSet<CertificateId> {
    let items = chain
        .public
        .items
        .values()
        .flat_map(BTreeMap::values)
        .flat_map(BTreeMap::values);
    let items = items.filter_map(|content| STANDARD.decode(content).ok());
    let states = chain
        .head
        .subjects
        .values()
        .flat_map(|record| record.state.values());
    let fields = states.filter_map(|state| state.as_object()).flatten();
    let fields = fields.filter_map(|(_, value)| Some(value.as_str()?.as_bytes().to_vec()));
    items.chain(fields).flat_map(|pem| listed(&pem)).collect()
}

/// Returns the certificates on the revocation lists in a PEM file.
fn listed(pem: &[u8]) -> Vec<CertificateId> {
    let lists = CertificateRevocationListDer::pem_slice_iter(pem).map_while(Result::ok);
    let lists = lists.filter_map(|der| <CertificateList>::from_der(&der).ok());
    let entries = lists.flat_map(|list| {
        let issuer = list.tbs_cert_list.issuer.to_string();
        let entries = list
            .tbs_cert_list
            .revoked_certificates
            .into_iter()
            .flatten();
        entries.map(move |entry| (issuer.clone(), entry.serial_number.as_bytes().to_vec()))
    });
    entries.collect()
}

/// Returns the `rotate` command that renews a certificate, if there is one. A plugin declares each rotatable key as a list of stored items.
/// The command is suggested only if such a list includes the certificate and contains no secret item.
fn rotation(chain: &ChainContext, expiry: &Expiry<'_>) -> Option<Remedy> {
    let subject = chain
        .topology
        .subjects
        .iter()
        .find(|subject| subject.id == expiry.subject)?;
    let key = chain.services.iter().find_map(|service| {
        let descriptor = &service.plugin.descriptor;
        let is_public = |item: &String| {
            descriptor
                .kept
                .iter()
                .any(|kept| kept.name == *item && !kept.secret)
        };
        descriptor.keys().into_iter().find(|(_, key)| {
            key.refusal.is_none()
                && key.items.iter().any(|item| item == expiry.item)
                && key.items.iter().all(is_public)
        })
    });
    Some(Remedy::Rotate {
        name: subject.name.clone(),
        key: key?.0,
    })
}

/// Returns the IDs of the nodes and CAs that have an expired certificate.
pub fn expired(chain: &ChainContext) -> BTreeSet<String> {
    let (now, mut all) = (chain_cluster::clock::now(), own_expiries(chain));
    all.retain(|expiry| !expiry.is_valid(now) && is_essential(chain, expiry.subject));
    all.iter().map(|expiry| expiry.subject.to_owned()).collect()
}

/// Describes the certificates of the nodes and CAs in a backup that have expired, or expire soon.
pub fn of_backup(head: &Head, public: &PublicData) -> Vec<String> {
    let is_essential = |id: &str| {
        let mut subjects = head.subjects.iter().filter(|(_, record)| !record.retired);
        subjects
            .any(|(own, record)| (own == id && record.pod) || record.parent.as_deref() == Some(id))
    };
    let all = findings(&expiries(public, is_essential), |_| true, Timestamp::now());
    all.into_iter()
        .map(|finding| finding.message.to_string())
        .collect()
}

/// Returns errors and warnings about this party's certificates that have expired or will expire soon.
pub fn check(chain: &ChainContext) -> Vec<Finding> {
    let operations = chain.services.iter();
    let mut operations = operations.flat_map(|service| &service.plugin.descriptor.operations);
    // Find the plugin operation to suggest for renewing certificates. By convention, its name contains `renew`.
    let renew = operations.find(|operation| operation.name.contains("renew"));
    // Check whether a CA has expired. If so, the suggested command must allow a loss of quorum, because the CA's nodes reject each other
    // until all of them have restarted.
    let is_ca = |id: &String| chain.nodes().all(|node| node.id != *id);
    let has_expired_ca = expired(chain).iter().any(is_ca);
    let hint = renew.map(|operation| {
        let takes_flag = operation
            .args
            .pointer("/properties/allowQuorumLoss")
            .is_some();
        let flag = (has_expired_ca && takes_flag).then_some("allowQuorumLoss=true");
        let subject = match about(operation) {
            "chain" => None,
            kind => Some(kind.to_uppercase()),
        };
        let run = suggest!("run", operation.name).with(subject).with(flag);
        let run = run.with(["--chain", chain.head.chain.as_str()]);
        run.in_namespace(&chain.resolved.namespace).to_string()
    });
    let whole = renew.filter(|operation| about(operation) == "chain");
    let remedy = whole.map_or(Remedy::Manual, |operation| Remedy::Run {
        operation: operation.name.clone(),
    });
    let now = chain_cluster::clock::now();
    let mut groups: Vec<(Option<Remedy>, Vec<Expiry<'_>>)> = Vec::new();
    for expiry in own_expiries(chain)
        .into_iter()
        .filter(|expiry| expiry.is_due(now))
    {
        // Suggest `rotate` only if the certificate is still valid. A rotation needs a working network, and the network does not work after
        // a CA has expired.
        let rotation = rotation(chain, &expiry).filter(|_| expiry.is_valid(now));
        match groups.iter_mut().find(|(other, _)| *other == rotation) {
            Some((_, group)) => group.push(expiry),
            None => groups.push((rotation, vec![expiry])),
        }
    }
    let mut all = Vec::new();
    for (rotation, group) in groups {
        let found = findings(&group, |id| is_essential(chain, id), now);
        all.extend(found.into_iter().map(|finding| match &rotation {
            Some(rotation) => finding.resolved_by(
                rotation.clone(),
                &chain.head.chain,
                &chain.resolved.namespace,
            ),
            None => Finding {
                hints: hint.to_hints(),
                remedy: remedy.clone(),
                ..finding
            },
        }));
    }
    all
}

/// The issuer and the serial number of a certificate.
type CertificateId = (String, Vec<u8>);

/// The expiry of one certificate.
struct Expiry<'a> {
    subject: &'a str,
    item: &'a str,
    end: Timestamp,
    id: CertificateId,
}

impl Expiry<'_> {
    fn is_due(&self, now: Timestamp) -> bool {
        self.end.duration_since(now) < SOON
    }

    /// Returns whether the certificate is valid. It is valid throughout its last second (RFC 5280, section 4.1.2.5).
    fn is_valid(&self, now: Timestamp) -> bool {
        now.as_second() <= self.end.as_second()
    }
}

fn expiries(public: &PublicData, is_own: impl Fn(&str) -> bool) -> Vec<Expiry<'_>> {
    let mut all = Vec::new();
    for (subject, roles) in public.items.iter().filter(|(id, _)| is_own(id)) {
        let items = roles.values().flatten();
        let items = items.filter(|(name, _)| !name.starts_with(chain_plugin_sdk::rotate::STAGED));
        all.extend(items.filter_map(|(item, content)| {
            let (end, id) = expiry(&STANDARD.decode(content).ok()?)?;
            Some(Expiry {
                subject,
                item,
                end,
                id,
            })
        }));
    }
    all
}

/// Returns one finding for all expired certificates, and one for those that expire soon.
fn findings(
    expiries: &[Expiry<'_>],
    is_essential: impl Fn(&str) -> bool,
    now: Timestamp,
) -> Vec<Finding> {
    let mut ending: BTreeMap<bool, Vec<&Expiry<'_>>> = BTreeMap::new();
    for expiry in expiries.iter().filter(|expiry| expiry.is_due(now)) {
        ending.entry(expiry.is_valid(now)).or_default().push(expiry);
    }
    let findings = ending.into_iter().filter_map(|(is_valid, group)| {
        let names = |name: for<'a> fn(&Expiry<'a>) -> &'a str| {
            let names: BTreeSet<&str> = group.iter().map(|expiry| name(expiry)).collect();
            list(&Vec::from_iter(names))
        };
        let days = group
            .iter()
            .map(|expiry| expiry.end.strftime("%Y-%m-%d").to_string());
        let days: BTreeSet<String> = days.collect();
        let message = format!(
            "certificate {} of {} {} {}{}",
            names(|expiry| expiry.item),
            names(|expiry| expiry.subject),
            if is_valid { "expires on" } else { "expired on" },
            days.first()?,
            if days.len() > 1 { " or later" } else { "" },
        );
        let severity = if !is_valid && group.iter().any(|expiry| is_essential(expiry.subject)) {
            Severity::Error
        } else {
            Severity::Warning
        };
        Some(Code::CertificateExpiry.finding(severity, message))
    });
    findings.collect()
}

/// Finds the certificate in a PEM file that expires first, and returns its expiry time and ID. Returns `None` if the file has no
/// certificate.
fn expiry(pem: &[u8]) -> Option<(Timestamp, CertificateId)> {
    let ends = CertificateDer::pem_slice_iter(pem)
        .map_while(Result::ok)
        .filter_map(|der| {
            let certificate = Certificate::from_der(&der).ok()?;
            let fields = certificate.tbs_certificate();
            let seconds = fields.validity().not_after.to_unix_duration().as_secs();
            let id = (
                fields.issuer().to_string(),
                fields.serial_number().as_bytes().to_vec(),
            );
            Some((Timestamp::from_second(seconds.try_into().ok()?).ok()?, id))
        });
    ends.min()
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_certificate_near_its_end_is_told_with_its_day() {
        let mut parameters = rcgen::CertificateParams::new(vec!["peer0".to_owned()]).unwrap();
        parameters.not_after = rcgen::date_time_ymd(2030, 3, 10);
        let key = rcgen::KeyPair::generate().unwrap();
        let pem = parameters.self_signed(&key).unwrap().pem();
        let items = json!({"tls": STANDARD.encode(pem), "id": STANDARD.encode("peer0")});
        let public: PublicData = serde_json::from_value(json!({
            "facts": {}, "configured": {},
            "items": {"peer/a": {"msp": items}, "peer/b": {"msp": items}, "peer/far": {"msp": items}},
        }))
        .unwrap();
        let told = |now: &str| {
            let now = now.parse().unwrap();
            let found = findings(&expiries(&public, |id| id != "peer/far"), |_| true, now);
            let found = found
                .into_iter()
                .map(|finding| (finding.severity, finding.message));
            found.collect::<Vec<_>>()
        };
        assert_eq!(told("2030-01-01T00:00:00Z"), []);
        let soon = "certificate tls of peer/a, peer/b expires on 2030-03-10".to_owned();
        assert_eq!(
            told("2030-03-10T00:00:00.9Z"),
            [(Severity::Warning, soon.into())]
        );
        let over = "certificate tls of peer/a, peer/b expired on 2030-03-10".to_owned();
        assert_eq!(
            told("2030-03-10T00:00:01Z"),
            [(Severity::Error, over.into())]
        );
    }
}
