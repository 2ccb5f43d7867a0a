//! Access control for the dashboard: a request needs the token from the URL, and must not come from another site.
//!
//! Any site that the user visits can send requests to loopback. With DNS rebinding, the site can even read the responses. A request
//! must therefore use a standard loopback host name, must not come from another origin, and must include the token.

use http::header::{HOST, HeaderName, ORIGIN};
use http::{HeaderMap, Method, StatusCode};

/// The header in which a browser reports how a request's origin relates to the target site.
const FETCH_SITE: HeaderName = HeaderName::from_static("sec-fetch-site");

/// The header in which a browser reports the request mode, such as `navigate`.
const FETCH_MODE: HeaderName = HeaderName::from_static("sec-fetch-mode");

/// The access rules of one server.
#[derive(Debug, Clone)]
pub struct Guard {
    token: String,
    /// The accepted values of the `Host` header, including the port.
    hosts: [String; 2],
}

impl Guard {
    /// Creates the guard for a server that listens on this loopback port.
    pub fn new(token: String, port: u16) -> Self {
        Self {
            token,
            hosts: ["127.0.0.1", "localhost"].map(|host| format!("{host}:{port}")),
        }
    }

    /// Returns the URL of the page, including the token.
    pub fn url(&self) -> String {
        let [host, _] = &self.hosts;
        format!("http://{host}/{}/", self.token)
    }

    /// Checks a request and returns the path after the token.
    ///
    /// Fails with an HTTP status if the request is not a GET, is addressed to another host, comes from another site, or lacks the
    /// token. The status reveals nothing about the token.
    pub fn check<'p>(
        &self,
        method: &Method,
        path: &'p str,
        headers: &HeaderMap,
    ) -> Result<&'p str, StatusCode> {
        if *method != Method::GET {
            return Err(StatusCode::METHOD_NOT_ALLOWED);
        }
        let text = |name: HeaderName| headers.get(name).map(|value| value.to_str().unwrap_or("?"));
        let host = text(HOST).unwrap_or_default();
        if !self.hosts.iter().any(|own| own.eq_ignore_ascii_case(host)) {
            return Err(StatusCode::MISDIRECTED_REQUEST);
        }
        let from_elsewhere = if let Some(origin) = text(ORIGIN) {
            origin.strip_prefix("http://") != Some(host)
        } else {
            // Other sites may link to the page, but may not load its resources.
            let site = text(FETCH_SITE).is_some_and(|site| site != "same-origin" && site != "none");
            site && text(FETCH_MODE) != Some("navigate")
        };
        if from_elsewhere {
            return Err(StatusCode::FORBIDDEN);
        }
        let rest = path.strip_prefix('/').unwrap_or_default();
        let (token, below) = rest.split_once('/').unwrap_or((rest, ""));
        if !is_equal(token.as_bytes(), self.token.as_bytes()) {
            return Err(StatusCode::FORBIDDEN);
        }
        Ok(below)
    }
}

/// Compares in constant time, so that the timing does not reveal where the inputs differ.
fn is_equal(one: &[u8], other: &[u8]) -> bool {
    let difference = one.iter().zip(other).fold(0, |all, (a, b)| all | (a ^ b));
    one.len() == other.len() && difference == 0
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Checks a GET request with these headers.
    fn checked<'p>(path: &'p str, headers: &[(&'static str, &str)]) -> Result<&'p str, u16> {
        let headers = headers.iter().map(|(name, value)| {
            let name = HeaderName::from_static(name);
            (name, value.parse().unwrap())
        });
        let guard = Guard::new("secret".to_owned(), 8000);
        guard
            .check(&Method::GET, path, &headers.collect())
            .map_err(|status| status.as_u16())
    }

    const HERE: (&str, &str) = ("host", "127.0.0.1:8000");

    #[test]
    fn the_page_is_for_whoever_has_its_url() {
        assert_eq!(checked("/secret/", &[HERE]), Ok(""));
        assert_eq!(checked("/secret/style.css", &[HERE]), Ok("style.css"));
        assert_eq!(
            checked("/secret/a/b", &[("host", "localhost:8000")]),
            Ok("a/b")
        );
        for path in [
            "/",
            "/secre/",
            "/secret2/",
            "/SECRET/",
            "secret/",
            "//secret/",
        ] {
            assert_eq!(checked(path, &[HERE]), Err(403), "{path}");
        }
        let url = Guard::new("secret".to_owned(), 8000).url();
        assert_eq!(url, "http://127.0.0.1:8000/secret/");
    }

    #[test]
    fn a_name_that_leads_to_loopback_is_no_way_in() {
        for host in [
            "evil.example:8000",
            "127.0.0.1",
            "127.0.0.1:80",
            "",
            "127.0.0.1:8000.evil.example",
        ] {
            assert_eq!(checked("/secret/", &[("host", host)]), Err(421), "{host}");
        }
        assert_eq!(checked("/secret/", &[]), Err(421));
    }

    #[test]
    fn no_other_site_reads_it_even_with_the_token() {
        let own = ("origin", "http://127.0.0.1:8000");
        assert_eq!(checked("/secret/state", &[HERE, own]), Ok("state"));
        for origin in [
            "http://evil.example",
            "null",
            "https://127.0.0.1:8000",
            "http://127.0.0.1:8001",
        ] {
            assert_eq!(
                checked("/secret/state", &[HERE, ("origin", origin)]),
                Err(403),
                "{origin}"
            );
        }
        let site = |site, mode| {
            checked(
                "/secret/",
                &[HERE, ("sec-fetch-site", site), ("sec-fetch-mode", mode)],
            )
        };
        assert_eq!(site("cross-site", "no-cors"), Err(403));
        assert_eq!(site("same-site", "cors"), Err(403));
        assert_eq!(site("cross-site", "navigate"), Ok(""), "a link");
        assert_eq!(site("none", "navigate"), Ok(""), "typed");
        assert_eq!(site("same-origin", "cors"), Ok(""));
    }

    #[test]
    fn nothing_can_be_changed() {
        let guard = Guard::new("secret".to_owned(), 8000);
        let headers = HeaderMap::from_iter([(HOST, "127.0.0.1:8000".parse().unwrap())]);
        for method in [Method::POST, Method::PUT, Method::DELETE, Method::OPTIONS] {
            let refused = guard.check(&method, "/secret/", &headers);
            assert_eq!(refused, Err(StatusCode::METHOD_NOT_ALLOWED));
        }
    }
}
