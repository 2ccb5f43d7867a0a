//! Tests the keys, plans and channel updates of `rotate`.

use fabric_identity::certificate::Certificate;
use fabric_service::role;

use super::*;

fn certificate(network: &Network, subject: &str, name: &str) -> Certificate {
    let pem = network.item(subject, role::MSP, name).unwrap();
    Certificate::parse_pem(str::from_utf8(&pem).unwrap()).unwrap()
}

fn renew(network: &mut Network, item: &str) {
    network.renew(&[item.to_owned()]).unwrap();
}

#[test]
fn a_successor_keeps_its_names_and_is_used_only_after_its_activation() {
    let mut network = Network::new(raft()).unwrap();
    for (subject, key, name) in [
        ("user/User1@org1", "identity", "cert"),
        ("peer/peer0.org1", "identity", "tls-cert"),
        ("org/org1", "ca", "ca-cert"),
    ] {
        let old = certificate(&network, subject, name);
        renew(&mut network, &format!("{subject}:@generate/{key}"));
        assert_eq!(certificate(&network, subject, name), old);
        renew(&mut network, &format!("{subject}:@activate/{key}"));
        let new = certificate(&network, subject, name);
        assert_ne!(new.subject_public_key_info(), old.subject_public_key_info());
        assert_eq!(
            (new.subject(), new.issuer(), new.dns_names()),
            (old.subject(), old.issuer(), old.dns_names())
        );
    }
}

#[test]
fn a_renewed_ca_still_verifies_its_certificates() {
    let mut network = Network::new(raft()).unwrap();
    let old = certificate(&network, "org/org1", "ca-cert");
    renew(&mut network, "org/org1:ca-cert");
    let new = certificate(&network, "org/org1", "ca-cert");
    assert_ne!(new.serial(), old.serial());
    assert_eq!(new.validity().not_before, old.validity().not_before);
    certificate(&network, "user/User1@org1", "cert")
        .verify_issued_by(&new)
        .unwrap();
}

#[test]
fn renewal_warns_about_a_ca_and_skips_a_key_that_is_being_replaced() {
    let (mut network, mut ledger) = brought_up(raft());
    renew(&mut network, "user/User1@org1:@generate/identity");
    let report = run_operation(
        &mut network,
        &mut ledger,
        "cert-renew",
        "chain",
        &json!({"withinDays": 4000}),
    );
    let notes = format!("{:?}", report.notes);
    assert!(
        notes.contains("rotate org1 --key ca-certificates")
            && notes.contains("user/User1@org1 was skipped"),
        "{notes}"
    );
}
