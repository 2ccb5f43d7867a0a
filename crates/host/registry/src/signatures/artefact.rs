//! Finds and verifies the cosign signatures of an artifact in a registry.
//!
//! cosign 3 stores a Sigstore bundle as a referrer of the artifact. cosign 2 uses a tag that is derived from the digest.

use http::header::ACCEPT;
use http::{HeaderMap, HeaderValue, StatusCode};
use serde::Deserialize;

use super::referrers::{self, BUNDLE};
use crate::error::RegistryError;
use crate::http::{HttpClient, read};
use crate::oci::{check_digest, read_blob, read_manifest};
use crate::session::Session;
use crate::source::OciReference;
use chain_runtime::component::digest_of;
use chain_signature::cosign::{signature_tag, signatures, signed_digest};
use chain_signature::sigstore::{Bundle, TrustedRoot};
use chain_signature::{MAX_SIGNATURE_BYTES, SignatureError, Signer};

/// The maximum number of signatures that are checked under the tag, and among the referrers.
const MAX_SIGNATURES: usize = 16;
/// The media types that a signed artifact or a referrer can have.
const MANIFEST_TYPES: &str = "application/vnd.oci.image.manifest.v1+json, application/vnd.oci.image.index.v1+json, \
    application/vnd.docker.distribution.manifest.v2+json, application/vnd.docker.distribution.manifest.list.v2+json";

/// The result of verification, or `None` if the artifact has no signatures.
type Checked = Option<Result<(), SignatureError>>;

/// Looks for a signature of an artefact by `signer`.
pub(super) async fn verify(
    artefact: &OciReference,
    signer: &Signer,
    root: &TrustedRoot,
    http: &HttpClient,
) -> Result<Checked, RegistryError> {
    let tagged = under_tag(artefact, signer, root, http).await?;
    if matches!(tagged, Some(Ok(()))) {
        return Ok(tagged);
    }
    Ok(referring(artefact, signer, root, http).await?.or(tagged))
}

/// Looks through the signatures under the tag for one that is right.
async fn under_tag(
    artefact: &OciReference,
    signer: &Signer,
    root: &TrustedRoot,
    http: &HttpClient,
) -> Result<Checked, RegistryError> {
    let artefact_digest = artefact.digest.clone().unwrap_or_default();
    let place = OciReference {
        tag: Some(signature_tag(&artefact_digest)),
        digest: None,
        ..artefact.clone()
    };
    let what = format!("the signature of {artefact}");
    let mut session = Session::open(http, &place, "pull").await?;
    let Some(manifest) = read_manifest(&mut session, &what).await? else {
        return Ok(None);
    };
    let Some(signatures) = signatures(&manifest) else {
        let malformed = SignatureError::Malformed { tool: "cosign" };
        return Ok(Some(Err(malformed)));
    };
    let mut checked = None;
    for signature in signatures.into_iter().take(MAX_SIGNATURES) {
        let text = blob(&mut session, &what, &signature.text).await?;
        let is_signed = match signer {
            Signer::Certificate(identity) => Bundle::of_artefact(&signature)
                .and_then(|bundle| bundle.verify(&text, identity, root))
                .map_err(SignatureError::from),
            key => key.verify(&text, &signature.signature, root),
        };
        // A signature of another artefact, which somebody copied here, is right and proves nothing.
        let is_signed = is_signed.and_then(|()| {
            let is_meant = signed_digest(&text).is_some_and(|it| it == artefact_digest);
            is_meant.then_some(()).ok_or(SignatureError::Changed)
        });
        if is_signed.is_ok() {
            return Ok(Some(Ok(())));
        }
        checked = Some(is_signed);
    }
    Ok(checked)
}

/// Looks through the bundles that refer to the artefact for one that is right.
async fn referring(
    artefact: &OciReference,
    signer: &Signer,
    root: &TrustedRoot,
    http: &HttpClient,
) -> Result<Checked, RegistryError> {
    let what = format!("the signature of {artefact}");
    let mut session = Session::open(http, artefact, "pull").await?;
    let digest = artefact.digest.clone().unwrap_or_default();
    let referrers = referrers::bundles(&mut session, &what, &digest, MAX_SIGNATURES).await?;
    if referrers.is_empty() {
        return Ok(None);
    }
    // The bundles sign the manifest of the artifact.
    let subject = manifest(&mut session, &what, &digest).await?;
    let mut checked = None;
    for referrer in referrers {
        let manifest = manifest(&mut session, &what, &referrer).await?;
        let Some(bundle) = bundle_of(&manifest) else {
            continue;
        };
        let bundle = blob(&mut session, &what, &bundle).await?;
        let result = signer.verify(&subject, &String::from_utf8_lossy(&bundle), root);
        if result.is_ok() {
            return Ok(Some(Ok(())));
        }
        checked = Some(result);
    }
    Ok(checked)
}

/// A manifest with this digest.
async fn manifest(
    session: &mut Session<'_>,
    what: &str,
    digest: &str,
) -> Result<Vec<u8>, RegistryError> {
    let mut headers = HeaderMap::new();
    headers.insert(ACCEPT, HeaderValue::from_static(MANIFEST_TYPES));
    let path = format!("manifests/{digest}");
    let response = session.get(&path, &headers).await?;
    if response.status() != StatusCode::OK {
        return Err(session.refusal(what, response).await);
    }
    let bytes = read(response, what, MAX_SIGNATURE_BYTES).await?;
    check_digest(what, &digest_of(&bytes), Some(digest))?;
    Ok(bytes)
}

/// A blob with this digest.
async fn blob(
    session: &mut Session<'_>,
    what: &str,
    digest: &str,
) -> Result<Vec<u8>, RegistryError> {
    let bytes = read_blob(session, what, digest, MAX_SIGNATURE_BYTES).await?;
    check_digest(what, &digest_of(&bytes), Some(digest))?;
    Ok(bytes)
}

/// The digest of the bundle that a manifest has as its layer. None if it has something else.
fn bundle_of(manifest: &[u8]) -> Option<String> {
    #[derive(Deserialize)]
    struct Manifest {
        layers: Vec<Layer>,
    }
    #[derive(Deserialize)]
    #[serde(rename_all = "camelCase")]
    struct Layer {
        media_type: String,
        digest: String,
    }
    let manifest: Manifest = serde_json::from_slice(manifest).ok()?;
    let mut layers = manifest.layers.into_iter();
    let bundle = layers.find(|layer| layer.media_type.starts_with(BUNDLE));
    bundle.map(|layer| layer.digest)
}
