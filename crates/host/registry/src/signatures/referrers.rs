//! Lists the Sigstore bundles that refer to an artifact, as <https://github.com/opencontainers/distribution-spec> describes.

use http::header::{ACCEPT, LINK};
use http::{HeaderMap, HeaderValue, StatusCode};
use serde::Deserialize;

use super::link::next_link;
use crate::error::RegistryError;
use crate::http::read;
use crate::session::Session;
use chain_signature::MAX_SIGNATURE_BYTES;

/// The prefix of the media types of all bundle versions.
pub(super) const BUNDLE: &str = "application/vnd.dev.sigstore.bundle";
/// The artifact types that a registry reports if it does not know the real type.
const UNKNOWN: [&str; 2] = ["", "application/vnd.oci.empty.v1+json"];
const INDEX: &str = "application/vnd.oci.image.index.v1+json";
/// The maximum number of pages in a list of referrers.
const MAX_PAGES: usize = 32;

#[derive(Deserialize)]
struct Page {
    manifests: Vec<Referrer>,
}

#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Referrer {
    digest: String,
    #[serde(default)]
    artifact_type: String,
}

/// Returns the manifest digests of up to `limit` referrers that can be bundles.
///
/// Fails if the list cannot be read to its end, because a partial list could make a signed artifact look unsigned.
pub(super) async fn bundles(
    session: &mut Session<'_>,
    what: &str,
    digest: &str,
    limit: usize,
) -> Result<Vec<String>, RegistryError> {
    let from_api = list(session, what, &format!("referrers/{digest}"), limit).await;
    if let Ok(Some(digests)) = from_api {
        return Ok(digests);
    }
    // On a registry without the referrers API, clients maintain the list under a tag.
    let tag = format!("manifests/{}", digest.replace(':', "-"));
    match list(session, what, &tag, limit).await? {
        Some(digests) => Ok(digests),
        None => from_api.map(Option::unwrap_or_default),
    }
}

/// Reads the pages of one list. Returns `None` if the registry has no list at `path`.
async fn list(
    session: &mut Session<'_>,
    what: &str,
    path: &str,
    limit: usize,
) -> Result<Option<Vec<String>>, RegistryError> {
    let invalid = |why: String| RegistryError::Content {
        what: what.to_owned(),
        why: why.into(),
    };
    let headers = HeaderMap::from_iter([(ACCEPT, HeaderValue::from_static(INDEX))]);
    let mut url = session.url(path)?;
    let mut digests = Vec::new();
    for number in 1..=MAX_PAGES {
        let response = session.get(url.as_str(), &headers).await?;
        match response.status() {
            StatusCode::OK => {}
            status if number == 1 && is_unsupported(status) => return Ok(None),
            _ => return Err(session.refusal(what, response).await),
        }
        let mut links = response.headers().get_all(LINK).iter();
        let next = links.find_map(|value| Some(url.join(next_link(value.to_str().ok()?)?)));
        let body = read(response, what, MAX_SIGNATURE_BYTES).await?;
        let page: Page = match serde_json::from_slice(&body) {
            Ok(page) => page,
            Err(_) if number == 1 => return Ok(None),
            Err(error) => return Err(invalid(format!("invalid list of referrers: {error}"))),
        };
        let bundles = page.manifests.into_iter().filter(|referrer| {
            let kind = referrer.artifact_type.as_str();
            kind.starts_with(BUNDLE) || UNKNOWN.contains(&kind)
        });
        digests.extend(bundles.map(|referrer| referrer.digest));
        digests.truncate(limit);
        let Some(next) = next.filter(|_| digests.len() < limit) else {
            return Ok(Some(digests));
        };
        url = next.map_err(|error| {
            invalid(format!(
                "invalid link to the next page of referrers: {error}"
            ))
        })?;
    }
    Err(invalid(format!(
        "the list of referrers has more than {MAX_PAGES} pages"
    )))
}

/// Whether a status means that the list does not exist, as opposed to a temporary failure.
fn is_unsupported(status: StatusCode) -> bool {
    status == StatusCode::NOT_IMPLEMENTED
        || !(status.is_server_error() || status == StatusCode::TOO_MANY_REQUESTS)
}
