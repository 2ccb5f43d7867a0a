//! Tests keyless signatures. A plugin is installed only if its signer matches the identity that the user passed with cosign-style flags. A
//! plugin is updated only if the signer stays the same.

use chain_rehearsal::TextAssertions as _;
use rcgen::KeyPair;
use serde_json::{Value, json};

use super::newer;
use super::sigstore::{ANN, ISSUER, LIFETIME, Signing, Sigstore, checkpoint};
use crate::plugin_check::guests::hostile_component;
use crate::plugin_check::installed::User;
use crate::plugin_check::oci_registry::{OciRegistry, digest};

const ANN_SIGNS: &str =
    "--certificate-identity ann@acme.example --certificate-oidc-issuer https://accounts.example";
const BUNDLE: &str = "good.wasm.sigstore.json";
/// A hash that matches no entry in the transparency log.
const NO_HASH: &str = "AAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAAA=";

/// Creates a user who trusts this Sigstore instance.
fn user_of(sigstore: &Sigstore) -> User {
    let user = User::new();
    std::fs::create_dir_all(user.path(".config/kubectl-chain")).unwrap();
    let root = sigstore.trusted_root().to_string();
    user.write(".config/kubectl-chain/trusted_root.json", root.as_bytes());
    user
}

#[test]
fn a_file_is_installed_and_updated_if_its_maker_signed_it() {
    let (sigstore, component) = (Sigstore::new(), hostile_component("good"));
    let user = user_of(&sigstore);
    let install = format!("plugin install good.wasm {ANN_SIGNS}");
    user.write("good.wasm", &component);
    let said = user.fails(&install, 1);
    said.assert_contains("found no good.wasm.sigstore.json");
    let write = |bundle: Value| user.write(BUNDLE, bundle.to_string().as_bytes());
    write(sigstore.sign(&component, ANN));
    assert_eq!(user.run(&install), "plugin/hostile installed\n");
    let shown: Value = serde_json::from_str(&user.run("plugin info hostile -o json")).unwrap();
    assert_eq!(
        shown["signedBy"],
        "ann@acme.example (https://accounts.example)"
    );

    let newer = newer(&component);
    user.write("good.wasm", &newer);
    let bob = Signing {
        identity: "bob@acme.example",
        ..ANN
    };
    write(sigstore.sign(&newer, bob));
    let said = user.fails("plugin update hostile", 1);
    for part in [
        "signed by ann@acme.example (https://accounts.example)",
        "the new build is signed by bob@acme.example (https://accounts.example)",
        "--certificate-identity NAME",
    ] {
        said.assert_contains(part);
    }
    write(sigstore.sign(&newer, ANN));
    assert_eq!(user.run("plugin update"), "plugin/hostile updated\n");
}

#[test]
fn each_fault_is_refused_in_words_of_its_own() {
    let (sigstore, component) = (Sigstore::new(), hostile_component("good"));
    let user = user_of(&sigstore);
    user.write("good.wasm", &component);
    let install = format!("plugin install good.wasm {ANN_SIGNS}");
    let signed = |signing: Signing| sigstore.sign(&component, signing);
    let entry = "/verificationMaterial/tlogEntries/0";
    let with = |pointer: &str, value: Value| {
        let mut bundle = signed(ANN);
        let pointer = format!("{entry}{pointer}");
        *bundle.pointer_mut(&pointer).unwrap() = value;
        bundle
    };
    let by_other_key = {
        let mut bundle = signed(ANN);
        let proof = format!("{entry}/inclusionProof");
        let proof = bundle.pointer_mut(&proof).unwrap();
        let root = proof["rootHash"].as_str().unwrap().to_owned();
        let text = checkpoint(
            &KeyPair::generate_for(&rcgen::PKCS_ECDSA_P256_SHA256).unwrap(),
            &root,
        );
        proof["checkpoint"]["envelope"] = json!(text);
        bundle
    };
    let other_entry = signed(ANN).pointer(entry).unwrap().clone();
    let refused = [
        (
            signed(Signing {
                identity: "bob@acme.example",
                ..ANN
            }),
            "it is signed by bob@acme.example (https://accounts.example)",
        ),
        (
            signed(Signing {
                issuer: "https://other.example",
                ..ANN
            }),
            "the signer has a different OIDC issuer: ann@acme.example (https://other.example)",
        ),
        (
            signed(Signing {
                after: LIFETIME + 1,
                ..ANN
            }),
            "valid from 2026-08-01T00:00:00Z to 2026-08-01T00:10:00Z, but was used at 2026-08-01T00:10:01Z",
        ),
        (
            signed(Signing {
                is_shown: false,
                ..ANN
            }),
            "no timestamp from a certificate transparency log",
        ),
        (
            Sigstore::new().sign(&component, ANN),
            "does not trust at the signing time",
        ),
        (
            sigstore.sign(b"another", ANN),
            "the signature does not match the file",
        ),
        (
            with("", other_entry),
            "for another signature or another file",
        ),
        (
            with("/inclusionProof/hashes/0", json!(NO_HASH)),
            "the inclusion proof of the log entry does not match the root hash",
        ),
        (
            by_other_key,
            "the checkpoint in the bundle is not signed by",
        ),
        (
            with("/inclusionProof", Value::Null),
            "no inclusion proof with a checkpoint",
        ),
        (
            with("/integratedTime", json!("1785542401")),
            "the signed entry timestamp of the log entry is invalid",
        ),
        (
            with("/inclusionPromise", Value::Null),
            "the bundle has no signed entry timestamp",
        ),
    ];
    let mut refused: Vec<(String, &str)> = refused
        .into_iter()
        .map(|(bundle, words)| (bundle.to_string(), words))
        .collect();
    let whole = signed(ANN).to_string();
    refused.extend([
        (
            whole[..whole.len() / 2].to_owned(),
            "invalid Sigstore bundle",
        ),
        (" ".repeat((1 << 20) + 1), "is larger than 1 MiB"),
    ]);
    for (bundle, words) in refused {
        user.write(BUNDLE, bundle.as_bytes());
        let said = user.fails(&install, 1);
        assert!(said.contains(words), "{words}\n{said}");
        let expected = "hostile is not signed by ann@acme.example (https://accounts.example)";
        assert!(said.contains(expected), "{words}\n{said}");
        assert!(said.contains("\nhint: "), "{words}\n{said}");
    }
    user.run("plugin list").assert_lacks("hostile");
    user.write(BUNDLE, whole.as_bytes());
    user.run(&install);
}

#[test]
fn a_trusted_root_is_asked_for_with_the_command_that_writes_it() {
    let (sigstore, user) = (Sigstore::new(), User::new());
    let component = hostile_component("good");
    user.write("good.wasm", &component);
    let bundle = sigstore.sign(&component, ANN).to_string();
    user.write(BUNDLE, bundle.as_bytes());
    let install = format!("plugin install good.wasm {ANN_SIGNS}");
    let said = user.fails(&install, 1);
    let command = "cosign trusted-root create --with-default-services --out ";
    for part in ["mkdir -p ", command, "trusted_root.json", "--trusted-root"] {
        said.assert_contains(part);
    }
    user.write("root.json", b"{}");
    let named = format!("{install} --trusted-root root.json");
    let said = user.fails(&named, 1);
    said.assert_contains("invalid Sigstore trusted root root.json");
    let root = sigstore.trusted_root();
    let strangers = Sigstore::new().trusted_root();
    for (part, words) in [
        (
            "certificateAuthorities",
            "not issued by an authority that root.json",
        ),
        (
            "ctlogs",
            "no timestamp from a certificate transparency log that root.json",
        ),
    ] {
        let mut other = root.clone();
        other[part] = strangers[part].clone();
        user.write("root.json", other.to_string().as_bytes());
        let said = user.fails(&named, 1);
        said.assert_contains(words);
    }
    user.write("root.json", root.to_string().as_bytes());
    assert_eq!(user.run(&named), "plugin/hostile installed\n");

    // An identity flag requires an issuer flag. Also, the user cannot combine an identity pattern with an exact identity.
    user.fails("plugin install good.wasm --certificate-identity ann", 2);
    let pattern = format!(
        "plugin install good.wasm --certificate-identity-regexp ^ann@ --certificate-oidc-issuer {ISSUER}"
    );
    user.fails(&format!("{pattern} --certificate-identity ann"), 2);
    user.run(&format!("{pattern} --trusted-root root.json"));
    let shown = user.run("plugin info hostile");
    shown.assert_contains("regexp:^ann@");
}

/// Pushes a plugin to a registry. Returns its reference and the digest of its manifest.
pub(super) fn push(user: &User, registry: &OciRegistry) -> (String, String) {
    user.write("good.wasm", &hostile_component("good"));
    let artifact = format!("oci://{}/team/hostile:1", registry.address);
    let pushed = user.run(&format!("plugin push good.wasm {artifact}"));
    let (_, manifest) = pushed
        .trim_end_matches(" pushed\n")
        .rsplit_once('@')
        .unwrap();
    (artifact, manifest.to_owned())
}

#[test]
fn an_artifact_is_signed_by_what_older_versions_of_cosign_write() {
    let (sigstore, registry) = (Sigstore::new(), OciRegistry::start());
    let user = user_of(&sigstore);
    let (artifact, manifest) = push(&user, &registry);
    let sign = |about: &str| {
        let text = json!({"critical": {
            "identity": {"docker-reference": ""},
            "image": {"docker-manifest-digest": about},
            "type": "cosign container image signature",
        }, "optional": null});
        let text = text.to_string().into_bytes();
        let bundle = sigstore.sign(&text, ANN);
        let entry = &bundle["verificationMaterial"]["tlogEntries"][0];
        let number = |name: &str| entry[name].as_str().unwrap().parse::<u64>().unwrap();
        let entry = json!({
            "SignedEntryTimestamp": entry["inclusionPromise"]["signedEntryTimestamp"],
            "Payload": {
                "body": entry["canonicalizedBody"],
                "integratedTime": number("integratedTime"),
                "logIndex": number("logIndex"),
                "logID": hex::encode(sigstore.log_id()),
            },
        });
        let certificate = bundle["verificationMaterial"]["certificate"]["rawBytes"].as_str();
        let certificate = format!(
            "-----BEGIN CERTIFICATE-----\n{}\n-----END CERTIFICATE-----\n",
            certificate.unwrap()
        );
        let signatures = json!({"schemaVersion": 2, "layers": [{
            "mediaType": "application/vnd.dev.cosign.simplesigning.v1+json",
            "digest": digest(&text),
            "size": text.len(),
            "annotations": {
                "dev.cosignproject.cosign/signature": bundle["messageSignature"]["signature"],
                "dev.sigstore.cosign/certificate": certificate,
                "dev.sigstore.cosign/bundle": entry.to_string(),
            },
        }]});
        let tag = format!("team/hostile:{}.sig", manifest.replace(':', "-"));
        registry.set(|state| {
            state.blobs.insert(digest(&text), text);
            state
                .manifests
                .insert(tag, signatures.to_string().into_bytes());
        });
    };
    let install = format!("plugin install {artifact} {ANN_SIGNS}");
    sign(&digest(b"another"));
    let said = user.fails(&install, 1);
    said.assert_contains("the signature does not match the file");
    sign(&manifest);
    assert_eq!(user.run(&install), "plugin/hostile installed\n");
}

#[test]
fn an_artifact_is_signed_by_a_bundle_that_refers_to_it() {
    let (sigstore, registry) = (Sigstore::new(), OciRegistry::start());
    let user = user_of(&sigstore);
    let (artifact, manifest) = push(&user, &registry);
    let install = format!("plugin install {artifact} {ANN_SIGNS}");
    let said = user.fails(&install, 1);
    said.assert_contains("found no cosign signature");
    let sign = |about: &[u8]| {
        let kind = "application/vnd.dev.sigstore.bundle.v0.3+json";
        let bundle = sigstore.sign_artifact(about, ANN).to_string().into_bytes();
        let signature = json!({"schemaVersion": 2, "artifactType": kind, "layers": [
            {"mediaType": kind, "digest": digest(&bundle), "size": bundle.len()},
        ]});
        let signature = signature.to_string().into_bytes();
        let index = json!({"schemaVersion": 2, "manifests": [
            {"digest": digest(&signature), "artifactType": kind, "size": signature.len()},
        ]});
        let at = |version: &str| format!("team/hostile:{version}");
        registry.set(|state| {
            state.blobs.insert(digest(&bundle), bundle);
            state.manifests.insert(at(&digest(&signature)), signature);
            // Use the fallback tag for registries without the referrers API.
            let index = index.to_string().into_bytes();
            state
                .manifests
                .insert(at(&manifest.replace(':', "-")), index);
        });
    };
    sign(b"another");
    let said = user.fails(&install, 1);
    said.assert_contains("the signature does not match the file");
    let key = format!("team/hostile:{manifest}");
    let signed = registry.state.lock().unwrap().manifests[&key].clone();
    sign(&signed);
    assert_eq!(user.run(&install), "plugin/hostile installed\n");
}
