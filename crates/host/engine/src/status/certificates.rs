//! Finds the certificates that have expired, or expire soon. The public data has them, so no Secret is read.

use std::collections::{BTreeMap, BTreeSet};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use jiff::{SignedDuration, Timestamp};
use tokio_rustls::rustls::pki_types::CertificateDer;
use tokio_rustls::rustls::pki_types::pem::PemObject as _;
use x509_cert::Certificate;
use x509_cert::der::Decode as _;

use crate::stored::ChainContext;
use chain_cluster::reasons::list;
use chain_model::finding::{Code, Finding, Remedy, Severity};
use chain_model::state::PublicData;
use chain_operate::operate::about;
use chain_process::suggestion::suggest;

/// How long before its expiry a certificate is reported.
const SOON: SignedDuration = SignedDuration::from_hours(30 * 24);

/// Returns whether the network depends on a subject's certificate: it is a node, or it has subjects below it, as a CA has.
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
    expiries(&chain.public, |id| own.contains(id))
}

/// Returns the IDs of the nodes and CAs that have an expired certificate.
pub(crate) fn expired(chain: &ChainContext) -> BTreeSet<String> {
    let (now, mut all) = (chain_cluster::clock::now(), own_expiries(chain));
    all.retain(|expiry| !expiry.is_valid(now) && is_essential(chain, expiry.subject));
    all.iter().map(|expiry| expiry.subject.to_owned()).collect()
}

/// Returns the findings about the certificates of this party's own subjects.
pub(crate) fn check(chain: &ChainContext) -> Vec<Finding> {
    let operations = chain.services.iter();
    let mut operations = operations.flat_map(|it| &it.plugin.descriptor.operations);
    // Who makes certificates has an operation that makes them again, and calls it so.
    let renew = operations.find(|it| it.name.contains("renew"));
    let hint = renew.map(|operation| {
        let subject = match about(operation) {
            "chain" => None,
            kind => Some(kind.to_uppercase()),
        };
        let run = suggest!("run", operation.name).with(subject);
        let run = run.with(["--chain", chain.head.chain.as_str()]);
        run.in_namespace(&chain.resolved.namespace).to_string()
    });
    let whole = renew.filter(|operation| about(operation) == "chain");
    let remedy = whole.map_or(Remedy::Manual, |operation| Remedy::Run {
        operation: operation.name.clone(),
    });
    let found = findings(
        &own_expiries(chain),
        |id| is_essential(chain, id),
        chain_cluster::clock::now(),
        hint.as_ref(),
    );
    found
        .into_iter()
        .map(|finding| Finding {
            remedy: remedy.clone(),
            ..finding
        })
        .collect()
}

/// The end of one certificate.
struct Expiry<'a> {
    subject: &'a str,
    item: &'a str,
    end: Timestamp,
}

impl Expiry<'_> {
    /// A certificate is valid throughout its last second (RFC 5280, section 4.1.2.5).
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
            let end = expiry(&STANDARD.decode(content).ok()?)?;
            Some(Expiry { subject, item, end })
        }));
    }
    all
}

/// Returns one finding for all expired certificates, and one for those that expire soon.
fn findings(
    expiries: &[Expiry<'_>],
    is_essential: impl Fn(&str) -> bool,
    now: Timestamp,
    hint: Option<&String>,
) -> Vec<Finding> {
    let mut ending: BTreeMap<bool, Vec<&Expiry<'_>>> = BTreeMap::new();
    for expiry in expiries
        .iter()
        .filter(|expiry| expiry.end.duration_since(now) < SOON)
    {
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
        Some(Code::CertificateExpiry.finding(severity, message, hint.cloned()))
    });
    findings.collect()
}

/// Returns when the first certificate in a PEM file expires, or `None` if the file has no certificate.
fn expiry(pem: &[u8]) -> Option<Timestamp> {
    let der = CertificateDer::from_pem_slice(pem).ok()?;
    let certificate = Certificate::from_der(&der).ok()?;
    let not_after = certificate.tbs_certificate().validity().not_after;
    Timestamp::from_second(not_after.to_unix_duration().as_secs().try_into().ok()?).ok()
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
            let found = findings(
                &expiries(&public, |id| id != "peer/far"),
                |_| true,
                now,
                None,
            );
            let found = found.into_iter().map(|it| (it.severity, it.message));
            found.collect::<Vec<_>>()
        };
        assert_eq!(told("2030-01-01T00:00:00Z"), []);
        let soon = "certificate tls of peer/a, peer/b expires on 2030-03-10".to_owned();
        assert_eq!(told("2030-03-10T00:00:00.9Z"), [(Severity::Warning, soon)]);
        let over = "certificate tls of peer/a, peer/b expired on 2030-03-10".to_owned();
        assert_eq!(told("2030-03-10T00:00:01Z"), [(Severity::Error, over)]);
    }
}
