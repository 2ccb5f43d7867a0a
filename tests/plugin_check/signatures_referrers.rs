//! Tests signatures that cosign 3 stores as OCI referrers. The test registry splits the list of referrers into pages.

use chain_rehearsal::TextAssertions as _;
use serde_json::{Value, json};

use super::Cosign;
use super::keyless::push;
use super::sigstore::base64;
use crate::plugin_check::installed::User;
use crate::plugin_check::oci_registry::{OciRegistry, Reply, digest};

const BUNDLE: &str = "application/vnd.dev.sigstore.bundle.v0.3+json";

/// A pushed plugin, and a user who requires a signature by `signer`.
struct Setup {
    user: User,
    registry: OciRegistry,
    signer: Cosign,
    manifest_digest: String,
    install: String,
}

impl Setup {
    fn new() -> Self {
        let (user, registry, signer) = (User::new(), OciRegistry::start(), Cosign::new());
        user.write("cosign.pub", signer.key().as_bytes());
        let (reference, manifest_digest) = push(&user, &registry);
        let install = format!("plugin install {reference} --key cosign.pub");
        Self {
            user,
            registry,
            signer,
            manifest_digest,
            install,
        }
    }

    /// Stores a bundle in which `signer` signs `subject`, and returns its entry for a list of referrers.
    fn store_bundle(&self, signer: &Cosign, subject: &str) -> Value {
        let statement = json!({
            "_type": "https://in-toto.io/Statement/v1",
            "subject": [{"digest": {"sha256": subject.trim_start_matches("sha256:")}}],
            "predicateType": "https://sigstore.dev/cosign/sign/v1",
        });
        let (statement, kind) = (statement.to_string(), "application/vnd.in-toto+json");
        let message = format!(
            "DSSEv1 {} {kind} {} {statement}",
            kind.len(),
            statement.len()
        );
        let bundle = json!({
            "mediaType": BUNDLE,
            "verificationMaterial": {"publicKey": {}},
            "dsseEnvelope": {
                "payload": base64(statement),
                "payloadType": kind,
                "signatures": [{"sig": signer.sign(message.as_bytes())}],
            },
        });
        let bundle = bundle.to_string().into_bytes();
        let manifest = json!({"layers": [{"mediaType": BUNDLE, "digest": digest(&bundle)}]});
        let manifest = manifest.to_string().into_bytes();
        let entry = json!({"digest": digest(&manifest), "artifactType": BUNDLE});
        self.registry.set(|state| {
            state.blobs.insert(digest(&bundle), bundle);
            let name = format!("team/hostile:{}", digest(&manifest));
            state.manifests.insert(name, manifest);
        });
        entry
    }

    /// Serves page `number` once. The first page is page 0.
    fn serve_page(&self, number: usize, referrers: &[Value], has_next: bool) {
        let path = format!("/v2/team/hostile/referrers/{}", self.manifest_digest);
        let link = format!("Link: <{path}?page={}>; rel=\"next\"\r\n", number + 1);
        let query = if number == 0 {
            String::new()
        } else {
            format!("?page={number}")
        };
        let reply = Reply {
            status: 200,
            headers: if has_next { link } else { String::new() },
            body: json!({"manifests": referrers}).to_string().into_bytes(),
        };
        self.registry
            .set(|state| state.scripted.push((format!("GET {path}{query}"), reply)));
    }

    fn assert_fails(&self, reason: &str) {
        let error = self.user.fails(&self.install, 1);
        error.assert_contains(reason);
        error.assert_lacks("--unsigned");
    }
}

#[test]
fn a_signature_by_key_is_found_on_a_later_page() {
    let setup = Setup::new();
    let other_key = setup.store_bundle(&Cosign::new(), &setup.manifest_digest);
    setup.serve_page(0, std::slice::from_ref(&other_key), false);
    setup.assert_fails("made with another key");
    let other_artifact = setup.store_bundle(&setup.signer, &digest(b"another"));
    setup.serve_page(0, &[other_artifact], false);
    setup.assert_fails("the signature does not match the file");

    // Referrers of other types do not count toward the limit on signatures.
    let sbom = json!({"digest": digest(b"sbom"), "artifactType": "application/spdx+json"});
    let valid = setup.store_bundle(&setup.signer, &setup.manifest_digest);
    setup.serve_page(0, &vec![sbom; 20], true);
    setup.serve_page(1, &[other_key], true);
    setup.serve_page(2, &[valid], false);
    assert_eq!(setup.user.run(&setup.install), "plugin/hostile installed\n");
}

#[test]
fn an_incomplete_list_is_not_reported_as_unsigned() {
    let setup = Setup::new();
    setup.serve_page(0, &[], true);
    setup.assert_fails("404");

    let before = setup.registry.count("GET /v2/team/hostile/referrers/");
    for number in 0..40 {
        setup.serve_page(number, &[], true);
    }
    setup.assert_fails("the list of referrers has more than 32 pages");
    let after = setup.registry.count("GET /v2/team/hostile/referrers/");
    assert_eq!(after - before, 32);
}
