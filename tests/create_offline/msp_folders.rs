//! Tests that the output folder has a Fabric chain's identities in the layout that Fabric's own tools read.

use super::*;
use chain_rehearsal::TextAssertions as _;

#[test]
fn each_identity_is_an_msp_folder_beside_its_flat_files() {
    let place = Place::new();
    place.run("create demo --stack fabric --orgs 1 --output-dir out");
    let org = place.path().join("out/fabric/demo/org1");
    let text = |name: &str| std::fs::read_to_string(org.join(name)).unwrap();
    for (there, flat) in [
        ("msp/cacerts/ca.pem", "ca-cert"),
        ("msp/tlscacerts/tlsca.pem", "tlsca-cert"),
        ("Admin@org1/msp/cacerts/ca.pem", "ca-cert"),
        ("Admin@org1/msp/signcerts/cert.pem", "Admin@org1/cert"),
        ("Admin@org1/msp/keystore/priv_sk", "Admin@org1/key"),
        ("Admin@org1/tls/client.key", "Admin@org1/tls-key"),
        ("peer0.org1/msp/keystore/priv_sk", "peer0.org1/key"),
        ("peer0.org1/tls/server.crt", "peer0.org1/tls-cert"),
        ("peer0.org1/tls/ca.crt", "tlsca-cert"),
    ] {
        assert_eq!(text(there), text(flat), "{there}");
    }
    text("msp/config.yaml").assert_contains("AdminOUIdentifier");
    assert!(!org.join("msp/keystore").exists());
    #[cfg(unix)]
    for secret in [
        "Admin@org1/msp/keystore/priv_sk",
        "peer0.org1/tls/server.key",
    ] {
        use std::os::unix::fs::PermissionsExt as _;
        let mode = org.join(secret).metadata().unwrap().permissions().mode();
        assert_eq!(mode & 0o777, 0o600, "{secret}");
    }
}

#[test]
fn without_secrets_no_key_is_in_the_folder() {
    let place = Place::new();
    place.run("create demo --stack fabric --orgs 1 --output-dir out --no-secrets");
    let user = "fabric/demo/org1/Admin@org1/msp";
    let there = |root: &str, name: &str| place.path().join(root).join(user).join(name).exists();
    assert!(there("out", "signcerts/cert.pem") && !there("out", "keystore/priv_sk"));
    assert!(there("out.secrets", "keystore/priv_sk"));
}
