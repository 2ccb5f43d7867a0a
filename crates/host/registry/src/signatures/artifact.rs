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

/// The maximum number of signatures to check. The limit applies separately to the `.sig` tag and to the artifact's referrers.
const MAX_SIGNATURES: usize = 16;
/// The media types that a signed artifact or a referrer can have.
const MANIFEST_TYPES: &str = "application/vnd.oci.image.manifest.v1+json, application/vnd.oci.image.index.v1+json, \
    application/vnd.docker.distribution.manifest.v2+json, application/vnd.docker.distribution.manifest.list.v2+json";

/// The result of verification, or `None` if the artifact has no signatures.
type Checked = Option<Result<(), SignatureError>>;

/// Verifies an artifact's signature by `signer`. Returns `None` if the artifact has no signature.
pub(super) async fn verify(
    artifact: &OciReference,
    signer: &Signer,
    root: &TrustedRoot,
    http: &HttpClient,
) -> Result<Checked, RegistryError> {
    let tagged = under_tag(artifact, signer, root, http).await?;
    if matches!(tagged, Some(Ok(()))) {
        return Ok(tagged);
    }
    Ok(referring(artifact, signer, root, http).await?.or(tagged))
}

/// Searches the signatures under the `.sig` tag for a valid signature.
async fn under_tag(
    artifact: &OciReference,
    signer: &Signer,
    root: &TrustedRoot,
    http: &HttpClient,
) -> Result<Checked, RegistryError> {
    let artifact_digest = artifact.digest.clone().unwrap_or_default();
    let place = OciReference {
        tag: Some(signature_tag(&artifact_digest)),
        digest: None,
        ..artifact.clone()
    };
    let what = format!("the signature of {artifact}");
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
        // A valid signature may have been copied from another artifact, so also check the signed digest.
        let is_signed = is_signed.and_then(|()| {
            let is_meant = signed_digest(&text).is_some_and(|digest| digest == artifact_digest);
            is_meant.then_some(()).ok_or(SignatureError::Changed)
        });
        if is_signed.is_ok() {
            return Ok(Some(Ok(())));
        }
        checked = Some(is_signed);
    }
    Ok(checked)
}

/// Searches the bundles among the artifact's referrers for a valid bundle.
async fn referring(
    artifact: &OciReference,
    signer: &Signer,
    root: &TrustedRoot,
    http: &HttpClient,
) -> Result<Checked, RegistryError> {
    let what = format!("the signature of {artifact}");
    let mut session = Session::open(http, artifact, "pull").await?;
    let digest = artifact.digest.clone().unwrap_or_default();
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

/// Downloads a manifest and verifies its digest.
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

/// Downloads a blob and verifies its digest.
async fn blob(
    session: &mut Session<'_>,
    what: &str,
    digest: &str,
) -> Result<Vec<u8>, RegistryError> {
    let bytes = read_blob(session, what, digest, MAX_SIGNATURE_BYTES).await?;
    check_digest(what, &digest_of(&bytes), Some(digest))?;
    Ok(bytes)
}

/// Returns the digest of the Sigstore bundle in a manifest, or `None` if the manifest holds something else.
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
