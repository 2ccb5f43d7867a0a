//! Certificates among what plugins keep: those that have ended, and those that soon will.

use std::collections::BTreeMap;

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

/// How long before its end a certificate is told.
const SOON: SignedDuration = SignedDuration::from_hours(30 * 24);

/// Findings about the certificates of this party's own subjects.
pub(super) fn check(chain: &ChainContext) -> Vec<Finding> {
    let own = |id: &str| {
        let mut subjects = chain.topology.subjects.iter();
        subjects.any(|it| it.id == id && !it.foreign)
    };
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
        run.with(["--chain", chain.head.chain.as_str()]).to_string()
    });
    let whole = renew.filter(|operation| about(operation) == "chain");
    let remedy = whole.map_or(Remedy::Manual, |operation| Remedy::Run {
        operation: operation.name.clone(),
    });
    let found = findings(
        &chain.public,
        own,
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

fn findings(
    public: &PublicData,
    is_own: impl Fn(&str) -> bool,
    now: Timestamp,
    hint: Option<&String>,
) -> Vec<Finding> {
    let mut ending: BTreeMap<(bool, String, &str), Vec<&str>> = BTreeMap::new();
    for (subject, roles) in public.items.iter().filter(|(id, _)| is_own(id)) {
        for (name, content) in roles
            .values()
            .flatten()
            .filter(|(name, _)| !name.starts_with(chain_plugin_sdk::rotate::STAGED))
        {
            let pem = STANDARD.decode(content).ok();
            let Some(end) = pem.as_deref().and_then(expiry) else {
                continue;
            };
            if end.duration_since(now) < SOON {
                let day = end.strftime("%Y-%m-%d").to_string();
                let of_day = ending.entry((end > now, day, name.as_str())).or_default();
                of_day.push(subject);
            }
        }
    }
    let findings = ending
        .into_iter()
        .map(|((is_valid, day, name), subjects)| Finding {
            severity: if is_valid {
                Severity::Warning
            } else {
                Severity::Error
            },
            message: format!(
                "certificate {name} of {} {} {day}",
                list(&subjects),
                if is_valid { "expires on" } else { "expired on" },
            ),
            code: Code::CertificateExpiry,
            hint: hint.cloned(),
            remedy: Remedy::Manual,
            claim: None,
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
            let found = findings(&public, |id| id != "peer/far", now, None);
            let found = found.into_iter().map(|it| (it.severity, it.message));
            found.collect::<Vec<_>>()
        };
        assert_eq!(told("2030-01-01T00:00:00Z"), []);
        let soon = "certificate tls of peer/a, peer/b expires on 2030-03-10".to_owned();
        assert_eq!(told("2030-03-01T00:00:00Z"), [(Severity::Warning, soon)]);
        let over = "certificate tls of peer/a, peer/b expired on 2030-03-10".to_owned();
        assert_eq!(told("2030-03-11T00:00:00Z"), [(Severity::Error, over)]);
    }
}
