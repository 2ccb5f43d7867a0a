//! Tests key-based signatures: a plugin is installed only if the user's trusted key signed it, and updated only if the signer is the
//! same.

#[path = "signatures_keyless.rs"]
mod keyless;
#[path = "signatures_referrers.rs"]
mod referrers;
#[path = "signatures_sigstore.rs"]
mod sigstore;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use blake2::{Blake2b512, Digest as _};
use chain_rehearsal::TextAssertions as _;
use ring::rand::SystemRandom;
use ring::signature::{ECDSA_P256_SHA256_ASN1_SIGNING, EcdsaKeyPair, Ed25519KeyPair, KeyPair as _};

use super::installed::User;
use super::oci_registry::{OciRegistry, digest};
use super::*;

/// Creates test signatures in the format of the minisign tool.
struct Minisign {
    id: [u8; 8],
    pair: Ed25519KeyPair,
}

impl Minisign {
    fn new(seed: u8) -> Self {
        Self {
            id: [seed; 8],
            pair: Ed25519KeyPair::from_seed_unchecked(&[seed; 32]).unwrap(),
        }
    }

    fn key(&self) -> String {
        let key: &[u8] = self.pair.public_key().as_ref();
        STANDARD.encode([&b"Ed"[..], &self.id[..], key].concat())
    }

    fn sign(&self, bytes: &[u8]) -> Vec<u8> {
        let signature = self.pair.sign(&Blake2b512::digest(bytes));
        let comment = "timestamp:0\tfile:hostile.wasm\thashed";
        let global = [signature.as_ref(), comment.as_bytes()].concat();
        let first = [&b"ED"[..], &self.id[..], signature.as_ref()].concat();
        let text = format!(
            "untrusted comment: signature\n{}\ntrusted comment: {comment}\n{}\n",
            STANDARD.encode(first),
            STANDARD.encode(self.pair.sign(&global))
        );
        text.into_bytes()
    }
}

/// Creates test signatures in the format of the cosign tool.
struct Cosign(EcdsaKeyPair);

impl Cosign {
    fn new() -> Self {
        let (kind, random) = (&ECDSA_P256_SHA256_ASN1_SIGNING, SystemRandom::new());
        let document = EcdsaKeyPair::generate_pkcs8(kind, &random).unwrap();
        Self(EcdsaKeyPair::from_pkcs8(kind, document.as_ref(), &random).unwrap())
    }

    /// Returns the content of `cosign.pub`.
    fn key(&self) -> String {
        let begin = hex::decode("3059301306072a8648ce3d020106082a8648ce3d030107034200").unwrap();
        let der = [&begin[..], self.0.public_key().as_ref()].concat();
        let base64 = STANDARD.encode(der);
        let (first, second) = base64.split_at(64);
        format!("-----BEGIN PUBLIC KEY-----\n{first}\n{second}\n-----END PUBLIC KEY-----\n")
    }

    fn sign(&self, bytes: &[u8]) -> String {
        let signature = self.0.sign(&SystemRandom::new(), bytes).unwrap();
        STANDARD.encode(signature)
    }
}

/// Returns a different build of the same plugin.
fn newer(component: &[u8]) -> Vec<u8> {
    let mut newer = component.to_vec();
    section::append(&mut newer, "build", b"2");
    newer
}

#[test]
fn a_file_is_installed_and_updated_if_its_maker_signed_it() {
    let (user, maker, other) = (User::new(), Minisign::new(1), Minisign::new(2));
    let component = hostile_component("good");
    user.write("good.wasm", &component);
    user.write("minisign.pub", maker.key().as_bytes());
    let install = "plugin install good.wasm --key minisign.pub";
    let said = user.fails(install, 1);
    said.assert_contains("found no good.wasm.minisig");
    user.write("good.wasm.minisig", &other.sign(&component));
    let said = user.fails(install, 1);
    said.assert_contains("minisign key 0202020202020202");
    user.write("good.wasm.minisig", &maker.sign(b"another"));
    let said = user.fails(install, 1);
    said.assert_contains("the signature does not match the file");
    user.run("plugin list").assert_lacks("hostile");
    user.write("good.wasm.minisig", &maker.sign(&component));
    assert_eq!(user.run(install), "plugin/hostile installed\n");
    let shown: Value = serde_json::from_str(&user.run("plugin info hostile -o json")).unwrap();
    assert_eq!(shown["signedBy"], maker.key());
    user.run("plugin list -o json")
        .assert_contains(&maker.key());

    let newer = newer(&component);
    user.write("good.wasm", &newer);
    user.write("good.wasm.minisig", &other.sign(&newer));
    let said = user.fails("plugin update hostile", 1);
    let key = maker.key();
    for part in ["the minisign key 0202020202020202", "--key KEY", &key] {
        said.assert_contains(part);
    }
    user.write("good.wasm.minisig", &maker.sign(&newer));
    assert_eq!(user.run("plugin update"), "plugin/hostile updated\n");
    // An unsigned build cannot silently replace a signed build either.
    user.write("good.wasm", &component);
    let said = user.fails("plugin install good.wasm", 1);
    said.assert_contains("the new build has no verified signature");
}

#[test]
fn an_index_with_a_key_leads_to_nothing_unsigned() {
    let (user, maker) = (User::new(), Minisign::new(1));
    let component = hostile_component("good");
    let digest = digest(&component);
    let file = format!("index/{}.wasm", digest.trim_start_matches("sha256:"));
    std::fs::create_dir(user.path("index")).unwrap();
    let entry = format!("[[versions]]\nversion = \"1\"\ndigest = \"{digest}\"\n");
    user.write("index/hostile.toml", entry.as_bytes());
    user.write(&file, &component);
    let key = maker.key();
    user.run(&format!("plugin index add acme index --key {key}"));
    user.run("plugin index list").assert_contains(&key);
    let said = user.fails("plugin install hostile", 1);
    said.assert_contains("is not signed: found no");

    // An index entry may specify another URL for the signature.
    let server = OciRegistry::start();
    let signature = maker.sign(&component);
    server.set(|state| {
        state
            .files
            .insert("/signature".to_owned(), signature.clone());
    });
    let address = &server.address;
    let elsewhere = format!("{entry}signature = \"http://{address}/signature\"\n");
    user.write("index/hostile.toml", elsewhere.as_bytes());
    assert_eq!(
        user.run("plugin install hostile"),
        "plugin/hostile installed\n"
    );
    user.run("plugin remove hostile");
    user.write("index/hostile.toml", entry.as_bytes());
    user.write(&format!("{file}.minisig"), &signature);
    user.run("plugin install hostile");

    // Removing the index also removes its key.
    user.run("plugin index remove acme");
    user.run("plugin index add acme index");
    user.run("plugin index list").assert_lacks(&key);
}

#[test]
fn an_artifact_is_signed_as_cosign_does_and_so_is_all_of_its_publisher() {
    let (user, registry, maker) = (User::new(), OciRegistry::start(), Cosign::new());
    let component = hostile_component("good");
    user.write("good.wasm", &component);
    user.write("cosign.pub", maker.key().as_bytes());
    let artifact = format!("oci://{}/team/hostile:1", registry.address);
    let pushed = user.run(&format!("plugin push good.wasm {artifact}"));
    let artifact_of = pushed.strip_suffix(" pushed\n").unwrap();
    let (_, manifest) = artifact_of.rsplit_once('@').unwrap();
    let install = format!("plugin install {artifact} --key cosign.pub");
    let said = user.fails(&install, 1);
    said.assert_contains("found no cosign signature");
    // Uploads a signature as cosign does. The `about` argument is the digest to sign.
    let sign = |about: &str| {
        let text = json!({"critical": {
            "identity": {"docker-reference": ""},
            "image": {"docker-manifest-digest": about},
            "type": "cosign container image signature",
        }, "optional": null});
        let text = text.to_string().into_bytes();
        let signatures = json!({"schemaVersion": 2, "layers": [{
            "mediaType": "application/vnd.dev.cosign.simplesigning.v1+json",
            "digest": digest(&text),
            "size": text.len(),
            "annotations": {"dev.cosignproject.cosign/signature": maker.sign(&text)},
        }]});
        let tag = format!("team/hostile:{}.sig", manifest.replace(':', "-"));
        registry.set(|state| {
            state.blobs.insert(digest(&text), text);
            state
                .manifests
                .insert(tag, signatures.to_string().into_bytes());
        });
    };
    sign(&digest(b"another"));
    let said = user.fails(&install, 1);
    said.assert_contains("the signature does not match the file");
    sign(manifest);
    assert_eq!(user.run(&install), "plugin/hostile installed\n");

    let other = format!("oci://{}/team/other:1", registry.address);
    user.write("newer.wasm", &newer(&component));
    user.run(&format!("plugin push newer.wasm {other}"));
    let said = user.fails(&format!("plugin install {other}"), 1);
    said.assert_contains("--unsigned");
    let said = user.run(&format!("plugin install {other} --unsigned -y"));
    assert_eq!(said, "plugin/hostile updated\n");

    // Sign the raw bytes of the component, as cosign does for a file.
    user.write("good.wasm.sig", maker.sign(&component).as_bytes());
    let said = user.run("plugin install good.wasm --key cosign.pub");
    assert_eq!(said, "plugin/hostile updated\n");
}

#[test]
fn a_key_also_verifies_a_bundle_beside_the_file() {
    let (user, signer) = (User::new(), Cosign::new());
    let component = hostile_component("good");
    user.write("good.wasm", &component);
    user.write("cosign.pub", signer.key().as_bytes());
    let install = "plugin install good.wasm --key cosign.pub";
    let error = user.fails(install, 1);
    error.assert_contains("found no good.wasm.sig or good.wasm.sigstore.json");
    let bundle = json!({"messageSignature": {"signature": signer.sign(&component)}});
    user.write("good.wasm.sigstore.json", bundle.to_string().as_bytes());
    assert_eq!(user.run(install), "plugin/hostile installed\n");
}
