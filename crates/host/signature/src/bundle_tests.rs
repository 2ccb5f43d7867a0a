//! Tests with bundles that real Sigstore clients created. `tests/fixtures/signatures/README.md` describes their origin.

use std::path::{Path, PathBuf};

use chain_diagnostic::Diagnose as _;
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
const TIMESTAMPS: &str = "/verificationMaterial/timestampVerificationData/rfc3161Timestamps";

fn path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR"))
        .join("../../../tests/fixtures/signatures")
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

fn load_root(root: &Value) -> Result<TrustedRoot, SigstoreError> {
    let file = tempfile::NamedTempFile::new().unwrap();
    std::fs::write(&file, root.to_string()).unwrap();
    TrustedRoot::read(Some(file.path()))
}

/// Verifies the Rekor 2 bundle, after `edit` has changed the bundle and the trusted root.
fn verify_rekor2(edit: impl FnOnce(&mut Value, &mut Value)) -> Result<(), SigstoreError> {
    let mut bundle = read_json("rekor2/staging-rekor-v2.txt.sigstore.json");
    let mut root = read_json("rekor2/trusted_root.json");
    edit(&mut bundle, &mut root);
    let blob = read("rekor2/staging-rekor-v2.txt");
    Bundle::parse(&bundle.to_string())?.verify(
        blob.as_bytes(),
        &rekor2_signer(),
        &load_root(&root)?,
    )
}

fn rekor2_signer() -> CertificateIdentity {
    CertificateIdentity::like(r"^j.*@goto\.fi$", "https://github.com/login/oauth").unwrap()
}

fn timestamps(bundle: &mut Value) -> &mut Vec<Value> {
    bundle
        .pointer_mut(TIMESTAMPS)
        .unwrap()
        .as_array_mut()
        .unwrap()
}

/// Returns a timestamp that the public instance issued for another signature.
fn unrelated_timestamp() -> Value {
    timestamps(&mut read_json("public-good/cosign-v3-blob.sigstore.json")).remove(0)
}

#[track_caller]
fn assert_rejected(result: Result<(), SigstoreError>, reason: &str) {
    let error = result.unwrap_err().with_hints();
    assert!(error.contains(reason), "{error}");
}

/// Verifies the bundle from the public Sigstore instance, after `edit` has changed the bundle and the trusted root.
fn verify_public(edit: impl FnOnce(&mut Value, &mut Value)) -> Result<(), SigstoreError> {
    let mut bundle = read_json("public-good/cosign-v3-blob.sigstore.json");
    let mut root = read_json("public-good/trusted_root.json");
    edit(&mut bundle, &mut root);
    let root = load_root(&root)?;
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
fn a_rekor2_bundle_verifies_only_for_its_content_and_identity() {
    let bundle = Bundle::parse(&read("rekor2/staging-rekor-v2.txt.sigstore.json")).unwrap();
    let (blob, root) = (read("rekor2/staging-rekor-v2.txt"), trusted_root("rekor2"));
    bundle
        .verify(blob.as_bytes(), &rekor2_signer(), &root)
        .unwrap();
    let result = bundle.verify(b"other", &rekor2_signer(), &root);
    assert_rejected(result, "the signature does not match the file");
    let other = CertificateIdentity::named("bob@acme.example", "https://github.com/login/oauth");
    let result = bundle.verify(blob.as_bytes(), &other.unwrap(), &root);
    assert_rejected(result, "it is signed by");
}

#[test]
fn a_rekor2_bundle_needs_a_trusted_timestamp_for_its_signature() {
    let result = verify_rekor2(|bundle, _| {
        timestamps(bundle).clear();
        // This time is within the validity of the certificate, but the log does not sign it.
        entry(bundle)["integratedTime"] = json!("1749470300");
    });
    assert_rejected(result, "Rekor 2 log entry, but no RFC 3161 timestamp");

    let untrusted = "no valid RFC 3161 timestamp from a timestamp authority";
    let public = read_json("public-good/trusted_root.json")["timestampAuthorities"].take();
    let mut retired = read_json("rekor2/trusted_root.json")["timestampAuthorities"].take();
    retired[0]["validFor"]["end"] = json!("2025-06-01T00:00:00Z");
    for authorities in [json!([]), public.clone(), retired] {
        let result = verify_rekor2(|_, root| root["timestampAuthorities"] = authorities);
        assert_rejected(result, untrusted);
    }
    let result = verify_rekor2(|bundle, root| {
        *timestamps(bundle) = vec![unrelated_timestamp()];
        root["timestampAuthorities"] = public;
    });
    assert_rejected(result, untrusted);
}

#[test]
fn one_of_the_first_four_timestamps_must_be_valid() {
    let verify_after = |count: usize| {
        verify_rekor2(|bundle, _| {
            let list = timestamps(bundle);
            list.extend(vec![unrelated_timestamp(); count]);
            list.reverse();
        })
    };
    verify_after(3).unwrap();
    assert_rejected(verify_after(4), "no valid RFC 3161 timestamp");
}

#[test]
fn a_rekor2_entry_needs_a_log_that_is_trusted_at_the_signing_time() {
    let unknown = "does not trust at the signing time";
    for (pointer, value, reason) in [
        (
            "/tlogs/1/publicKey/validFor/end",
            json!("2025-06-01T00:00:00Z"),
            unknown,
        ),
        (
            "/tlogs/1/publicKey/validFor/start",
            json!("2025-07-01T00:00:00Z"),
            unknown,
        ),
        ("/tlogs/1/logId", Value::Null, unknown),
        (
            "/tlogs/1/baseUrl",
            json!("https://log.example"),
            "`baseUrl`",
        ),
    ] {
        let result = verify_rekor2(|_, root| *root.pointer_mut(pointer).unwrap() = value);
        assert_rejected(result, reason);
    }
    let result = verify_rekor2(|bundle, _| entry(bundle)["logIndex"] = json!("1"));
    assert_rejected(result, "inclusion proof");
}

#[test]
fn rekor1_does_not_depend_on_timestamp_authorities_log_ids_or_urls() {
    let other = read_json("rekor2/trusted_root.json");
    for (pointer, value) in [
        (
            "/timestampAuthorities",
            other["timestampAuthorities"].clone(),
        ),
        ("/timestampAuthorities", Value::Null),
        ("/timestampAuthorities/0", json!({})),
        ("/timestampAuthorities/0/certChain/certificates", json!([])),
        (
            "/timestampAuthorities/0/certChain/certificates/0/rawBytes",
            json!("AQ=="),
        ),
        ("/tlogs/0/logId", other["tlogs"][0]["logId"].clone()),
        ("/tlogs/0/logId/keyId", json!("AQ==")),
        ("/tlogs/0/baseUrl", Value::Null),
    ] {
        verify_public(|_, root| *root.pointer_mut(pointer).unwrap() = value).unwrap();
    }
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
        let error = Bundle::parse(&bundle).unwrap_err().with_hints();
        assert!(error.contains(reason), "{error}");
        assert!(error.contains("\nhint: get the bundle from"), "{error}");
    }
}
