//! Tests CAs with constraints that would make Fabric reject the certificates that they issue.

use chain_rehearsal::TextAssertions as _;
use rcgen::ExtendedKeyUsagePurpose::{ClientAuth, ServerAuth};
use rcgen::{
    BasicConstraints, CertificateParams, CustomExtension, GeneralSubtree, IsCa, NameConstraints,
};

use super::{Authority, Place, write};

fn exclude(ca: &mut CertificateParams, domain: &str) {
    ca.name_constraints = Some(NameConstraints {
        permitted_subtrees: Vec::new(),
        excluded_subtrees: vec![GeneralSubtree::DnsName(domain.to_owned())],
    });
}

fn add_critical_extension(ca: &mut CertificateParams) {
    let mut extension = CustomExtension::from_oid_content(&[1, 2, 3], vec![5, 0]);
    extension.set_criticality(true);
    ca.custom_extensions.push(extension);
}

#[test]
fn a_ca_that_fabric_rejects_is_refused_with_the_cause() {
    let cases: [(&str, fn(&mut CertificateParams), &str); 9] = [
        ("ca", |ca| exclude(ca, "other"), "has name constraints"),
        ("tlsca", |ca| exclude(ca, "other"), ""),
        (
            "tlsca",
            |ca| exclude(ca, "localhost"),
            "do not permit localhost",
        ),
        (
            "ca",
            |ca| ca.is_ca = IsCa::Ca(BasicConstraints::Constrained(0)),
            "path length",
        ),
        (
            "ca",
            |ca| ca.extended_key_usages = vec![ClientAuth],
            "serverAuth",
        ),
        ("ca", |ca| ca.extended_key_usages = vec![ServerAuth], ""),
        (
            "tlsca",
            |ca| ca.extended_key_usages = vec![ServerAuth],
            "clientAuth",
        ),
        (
            "ca",
            |ca| ca.not_before = rcgen::date_time_ymd(2020, 1, 1),
            "validity starts outside",
        ),
        ("ca", add_critical_extension, "critical extension 1.2.3"),
    ];
    for (edited, edit, error) in cases {
        let place = Place::new();
        for name in ["ca", "tlsca"] {
            let root = if name == edited {
                Authority::edited(name, None, edit)
            } else {
                Authority::new(name, None)
            };
            let ca = Authority::new("Issuing CA", Some(&root));
            let file = format!("pki/peerOrganizations/org1/{name}/all.pem");
            write(
                place.path().join(file),
                [root.certificate, ca.certificate, ca.key].concat(),
            );
        }
        let command = "create demo --stack fabric --msp-import ./pki --dry-run=client";
        if error.is_empty() {
            place.run(command);
        } else {
            place.refused(command, 1).assert_contains(error);
        }
    }
}
