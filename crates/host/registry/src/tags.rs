//! Finds the newest version among the tags of a repository.

use chain_runtime::recorded::Direction;
use http::header::LINK;
use http::{HeaderMap, StatusCode};
use serde::Deserialize;

use crate::error::RegistryError;
use crate::http::{HttpClient, read};
use crate::session::Session;
use crate::signatures::link::next_link;
use crate::source::OciReference;

const MAX_PAGES: usize = 100;
const MAX_PAGE_BYTES: u64 = 4 << 20;

#[derive(Deserialize)]
struct Page {
    tags: Option<Vec<String>>,
}

/// Returns the reference with the highest version tag. A reference with a digest, or with a tag that is not a version, is
/// returned unchanged.
///
/// Fails if the list of tags cannot be read to its end.
pub async fn newest(
    http: &HttpClient,
    reference: &OciReference,
) -> Result<OciReference, RegistryError> {
    let mut newest = reference.version().to_owned();
    if Direction::between("0.0.0-0", &newest) != Direction::Upgrade {
        return Ok(reference.clone());
    }
    let what = format!(
        "the tags of {}/{}",
        reference.registry, reference.repository
    );
    let invalid = |why: String| RegistryError::Content {
        what: what.clone(),
        why: why.into(),
    };
    let mut session = Session::open(http, reference, "pull").await?;
    let mut url = session.url("tags/list")?;
    for _ in 0..MAX_PAGES {
        let response = session.get(url.as_str(), &HeaderMap::new()).await?;
        if response.status() != StatusCode::OK {
            return Err(session.refusal(&what, response).await);
        }
        let mut links = response.headers().get_all(LINK).iter();
        let next = links.find_map(|value| Some(url.join(next_link(value.to_str().ok()?)?)));
        let body = read(response, &what, MAX_PAGE_BYTES).await?;
        let page: Page = serde_json::from_slice(&body)
            .map_err(|error| invalid(format!("invalid list: {error}")))?;
        for tag in page.tags.unwrap_or_default() {
            if is_update(&newest, &tag) {
                newest = tag;
            }
        }
        let Some(next) = next else {
            return Ok(OciReference {
                tag: Some(newest),
                ..reference.clone()
            });
        };
        url = next.map_err(|error| invalid(format!("invalid link to the next page: {error}")))?;
    }
    Err(invalid(format!("the list has more than {MAX_PAGES} pages")))
}

/// Returns whether `tag` is a later release than `current`. Ignores prereleases. If `current` has dots, also ignores a tag without dots,
/// because such a tag is probably a date or a commit.
fn is_update(current: &str, tag: &str) -> bool {
    !tag.contains(['-', '+'])
        && tag.contains('.') == current.contains('.')
        && Direction::between(current, tag) == Direction::Upgrade
}

#[cfg(test)]
mod tests {
    use super::is_update;

    #[test]
    fn only_a_later_release_is_an_update() {
        for (current, tag) in [("0.9", "0.10.0"), ("v1", "v2"), ("1.0.0-rc.1", "1.0.0")] {
            assert!(is_update(current, tag), "{current} to {tag}");
        }
        for tag in [
            "1.0.0",
            "0.9",
            "2.0.0-rc.1",
            "latest",
            "20270101",
            "sha256-0a.sig",
            "../2.0",
        ] {
            assert!(!is_update("1.0", tag), "{tag}");
        }
    }
}
