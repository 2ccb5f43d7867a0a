//! Checks that the output of the encoders never changes. A change would alter users' certificates and restart their pods.
//!
//! `fixtures/written.pem` was recorded with the hand-written encoder that this crate used before `der`. Do not regenerate it.

use fabric_identity::PrivateKey;
use fabric_identity::issue::{self, CaProfile, IdentityProfile, Issuer, TlsProfile};
use fabric_identity::name::Place;
use fabric_identity::request::SigningRequest;
use fabric_identity::revocation::RevocationList;
use fabric_identity::validity::Validity;

const NOW: i64 = 1_795_195_560;

fn strings(texts: &[&str]) -> Vec<String> {
    texts.iter().map(|&text| text.to_owned()).collect()
}

/// Returns at least one sample document from each encoder of this crate, as PEM.
pub fn documents() -> String {
    let ca_key = PrivateKey::from_scalar(&[1; 32]).unwrap();
    let mut scalar = [2; 32];
    scalar[0] = 0;
    let key = PrivateKey::from_scalar(&scalar).unwrap();
    let ten_years = Validity::cryptogen(NOW).unwrap();
    let period = |not_before, not_after| Validity {
        not_before,
        not_after,
    };
    let place = Place {
        street_address: Some("Stra\u{df}e 1".to_owned()),
        postal_code: Some("1234".to_owned()),
        ..Place::default()
    };

    let profile = CaProfile {
        place: place.clone(),
        organization: "a&b".to_owned(),
        organizational_unit: Some("Sales".to_owned()),
        common_name: "ca.org1".to_owned(),
    };
    let ca = issue::authority(&profile, &ca_key, ten_years, &[0x80; 16]).unwrap();
    let issuer = Issuer::new(&ca, &ca_key).unwrap();

    // Test how multiple OUs are encoded. They are sorted by length, then by string type, then by value. Duplicates are kept.
    let profile = IdentityProfile {
        place,
        organizational_units: strings(&[
            &"x".repeat(130),
            "Sales",
            "peer",
            "a_bc",
            "",
            "peer",
            "Peer",
        ]),
        common_name: "Admin@org1".to_owned(),
    };
    let short_serial = 0x80_u128.to_be_bytes();
    let identity = issuer
        .identity(
            &profile,
            key.public(),
            period(-1, 2_524_608_000),
            &short_serial,
        )
        .unwrap();

    let profile = TlsProfile {
        common_name: "peer0.org1".to_owned(),
        alternative_names: strings(&["fd00::1", "peer0", "::ffff:10.0.0.1", "*.org1"]),
        ..TlsProfile::default()
    };
    let tls = issuer
        .tls(&profile, key.public(), ten_years, &[3; 16])
        .unwrap();
    let renewed = issuer
        .renew(&tls, period(-631_152_001, 0), &[4; 16])
        .unwrap();
    let renamed = issuer
        .renew_for(&identity, &strings(&["other"]), ten_years, &[5; 16])
        .unwrap();

    let mut list = RevocationList::new(&ca).unwrap();
    let empty_list = list.sign(&ca, &ca_key, NOW).unwrap();
    list.revoke(identity.serial(), NOW);
    list.revoke(&[0xff, 1], -1);
    list.revoke(&[0x11; 24], 2_524_608_000);

    [
        key.to_pem().to_string(),
        ca.to_pem(),
        identity.to_pem(),
        tls.to_pem(),
        renewed.to_pem(),
        renamed.to_pem(),
        SigningRequest::write("Admin@org1", &key),
        empty_list,
        list.sign(&ca, &ca_key, NOW + 60).unwrap(),
    ]
    .concat()
}

#[test]
fn writers_produce_the_recorded_bytes() {
    let path = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/written.pem");
    assert_eq!(documents(), std::fs::read_to_string(path).unwrap());
}
