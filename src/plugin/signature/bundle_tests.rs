//! Tests with bundles that the real cosign created. `tests/fixtures/signatures/README.md` describes their origin.

use std::path::{Path, PathBuf};

use serde_json::{Value, json};

use super::sigstore::{Bundle, CertificateIdentity, SigstoreError, TrustedRoot};
use super::{SignatureError, Signer};

const VERSIONS: [&str; 2] = ["cosign-2.6.0", "cosign-3.0.4"];
/// Each bundle format, and the file that it signs.
const FORMATS: [(&str, &str); 3] = [
    ("blob", "blob.txt"),
    ("legacy", "blob.txt"),
    ("referrer", "manifest.json"),
];
const ENTRIES: &str = "/verificationMaterial/tlogEntries";

fn path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("tests/fixtures/signatures")
        .join(name)
}

fn read(name: &str) -> String {
    std::fs::read_to_string(path(name)).unwrap()
}

fn read_json(name: &str) -> Value {
    serde_json::from_str(&read(name)).unwrap()
}

fn trusted_root(directory: &str) -> TrustedRoot {
    TrustedRoot::read(Some(&path(directory).join("trusted_root.json"))).unwrap()
}

fn identity(name: &str) -> CertificateIdentity {
    CertificateIdentity::named(name, "https://accounts.example").unwrap()
}

/// Verifies the bundle from the public Sigstore instance, after `edit` has changed the bundle and the trusted root.
fn verify_public(edit: impl FnOnce(&mut Value, &mut Value)) -> Result<(), SigstoreError> {
    let mut bundle = read_json("public-good/cosign-v3-blob.sigstore.json");
    let mut root = read_json("public-good/trusted_root.json");
    edit(&mut bundle, &mut root);
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, root.to_string()).unwrap();
    let root = TrustedRoot::read(Some(file.path()))?;
    let signer =
        CertificateIdentity::like(r"^w\..*@gmail\.com$", "https://github.com/login/oauth")?;
    let blob = read("public-good/cosign-v3-blob.txt");
    Bundle::parse(&bundle.to_string())?.verify(blob.as_bytes(), &signer, &root)
}

fn entry(bundle: &mut Value) -> &mut Value {
    &mut bundle.pointer_mut(ENTRIES).unwrap()[0]
}

#[test]
fn bundles_with_a_key_verify_without_a_trusted_root() {
    let root = TrustedRoot::default();
    let other = Signer::parse(super::cosign::tests::KEY).unwrap();
    for version in VERSIONS {
        let key = Signer::parse(&read(&format!("{version}/cosign.pub"))).unwrap();
        for (format, file) in FORMATS {
            let (bundle, signed) = (read(&format!("{version}/{format}-key.json")), read(file));
            key.verify(signed.as_bytes(), &bundle, &root).unwrap();
            key.verify(b"other", &bundle, &root).unwrap_err();
            let result = other.verify(signed.as_bytes(), &bundle, &root);
            assert!(matches!(result, Err(SignatureError::Unfit)), "{result:?}");
            assert!(matches!(Bundle::parse(&bundle), Err(SigstoreError::ByKey)));
        }
    }
}

#[test]
fn keyless_bundles_verify_only_for_their_content_identity_and_root() {
    let (ann, bob) = (identity("ann@acme.example"), identity("bob@acme.example"));
    let other_root = trusted_root("public-good");
    for version in VERSIONS {
        let root = trusted_root(version);
        for (format, file) in FORMATS {
            let bundle = read(&format!("{version}/{format}-keyless.json"));
            let (bundle, signed) = (Bundle::parse(&bundle).unwrap(), read(file).into_bytes());
            bundle.verify(&signed, &ann, &root).unwrap();
            let result = bundle.verify(b"other", &ann, &root);
            assert!(matches!(result, Err(SigstoreError::Changed)), "{result:?}");
            let result = bundle.verify(&signed, &bob, &root);
            assert!(
                matches!(result, Err(SigstoreError::OtherIdentity { .. })),
                "{result:?}"
            );
            let result = bundle.verify(&signed, &ann, &other_root);
            assert!(
                matches!(result, Err(SigstoreError::UnknownLog { .. })),
                "{result:?}"
            );
        }
    }
}

#[test]
fn a_legacy_bundle_needs_an_authentic_log_entry() {
    let (ann, root) = (identity("ann@acme.example"), trusted_root("cosign-2.6.0"));
    let verify = |pointer: &str, value: Value| {
        let mut bundle = read_json("cosign-2.6.0/legacy-keyless.json");
        *bundle.pointer_mut(pointer).unwrap() = value;
        Bundle::parse(&bundle.to_string())?.verify(read("blob.txt").as_bytes(), &ann, &root)
    };
    let result = verify("/rekorBundle", Value::Null);
    assert!(matches!(result, Err(SigstoreError::Unlogged)), "{result:?}");
    let result = verify("/rekorBundle/Payload/logIndex", json!(7));
    assert!(
        matches!(result, Err(SigstoreError::EntryTime)),
        "{result:?}"
    );
}

#[test]
fn a_bundle_from_the_public_instance_verifies_in_every_version() {
    verify_public(|_, _| {}).unwrap();
    for version in ["0.1", "0.2", "0.3"] {
        let result = verify_public(|bundle, _| {
            bundle["mediaType"] = json!(format!(
                "application/vnd.dev.sigstore.bundle+json;version={version}"
            ));
            let material = bundle["verificationMaterial"].as_object_mut().unwrap();
            let chain =
                json!({"certificates": [material.remove("certificate"), {"rawBytes": "BQ=="}]});
            material.insert("x509CertificateChain".to_owned(), chain);
        });
        result.unwrap();
    }
}

#[test]
fn only_version_0_1_may_omit_the_proof_or_its_checkpoint() {
    for (pointer, value) in [
        ("/inclusionProof", Value::Null),
        ("/inclusionProof/checkpoint", json!({})),
    ] {
        let remove =
            |bundle: &mut Value| *entry(bundle).pointer_mut(pointer).unwrap() = value.clone();
        let result = verify_public(|bundle, _| remove(bundle));
        assert!(matches!(result, Err(SigstoreError::NoProof)), "{result:?}");
        let result = verify_public(|bundle, _| {
            remove(bundle);
            bundle["mediaType"] = json!("application/vnd.dev.sigstore.bundle+json;version=0.1");
        });
        result.unwrap();
    }
}

#[test]
fn the_signing_time_comes_from_one_valid_log_entry() {
    // The bundle also has an RFC 3161 timestamp, which is neither required nor sufficient.
    verify_public(|_, root| root["timestampAuthorities"] = json!([])).unwrap();
    let result = verify_public(|bundle, _| entry(bundle)["inclusionPromise"] = Value::Null);
    assert!(matches!(result, Err(SigstoreError::NoTime)), "{result:?}");
    let result = verify_public(|bundle, _| {
        let valid = entry(bundle).clone();
        entry(bundle)["logIndex"] = json!("1");
        let entries = bundle.pointer_mut(ENTRIES).unwrap();
        entries.as_array_mut().unwrap().push(valid);
    });
    result.unwrap();
}

#[test]
fn unusable_logs_do_not_invalidate_the_trusted_root() {
    let result = verify_public(|_, root| {
        let logs = root["tlogs"].as_array_mut().unwrap();
        logs.extend([logs[0].clone(), json!({"publicKey": {"rawBytes": "AQ=="}})]);
    });
    result.unwrap();
}

#[test]
fn an_authority_ends_with_any_certificate_of_its_chain() {
    // This certificate expired in January 2025, before the bundle was signed.
    let other = read_json("cosign-3.0.4/trusted_root.json");
    let expired = &other["certificateAuthorities"][0]["certChain"]["certificates"][0];
    let result = verify_public(|_, root| {
        for authority in root["certificateAuthorities"].as_array_mut().unwrap() {
            let chain = authority["certChain"]["certificates"].as_array_mut();
            chain.unwrap().push(expired.clone());
        }
    });
    assert!(
        matches!(result, Err(SigstoreError::UnknownAuthority { .. })),
        "{result:?}"
    );
}

#[test]
fn a_malformed_bundle_is_reported_with_a_hint() {
    let with = |pointer: &str, value: Value| {
        let mut bundle = read_json("cosign-3.0.4/blob-keyless.json");
        *bundle.pointer_mut(pointer).unwrap() = value;
        bundle.to_string()
    };
    for (bundle, reason) in [
        ("{".to_owned(), "EOF"),
        ("{}".to_owned(), "mediaType"),
        (
            with(
                "/mediaType",
                json!("application/vnd.dev.sigstore.bundle.v0.4+json"),
            ),
            "0.1 to 0.3",
        ),
        (with("/messageSignature", Value::Null), "one signature"),
        (
            with("/messageSignature/signature", json!("?")),
            "Invalid symbol",
        ),
    ] {
        let error = Bundle::parse(&bundle).unwrap_err().to_string();
        assert!(error.contains(reason), "{error}");
        assert!(error.contains("\nhint: get the bundle from"), "{error}");
    }
}
