//! Logs each request to the API server for `-v=6`. Headers are never logged.

use std::time::Instant;

use chain_diagnostic::with_causes;
use http::{Request, Response, Uri};

use chain_model::redact::MASK;
use chain_process::log_target::API;

/// A request in flight. It is logged when it is dropped, so a request that times out appears too.
pub(crate) struct RequestLog {
    request: String,
    start: Instant,
    result: String,
}

impl RequestLog {
    /// Starts timing a request. Returns `None` if requests are not logged.
    pub(crate) fn start<B>(request: &Request<B>) -> Option<Self> {
        tracing::enabled!(target: API, tracing::Level::DEBUG).then(|| Self {
            request: format!("{} {}", request.method(), public_url(request.uri())),
            start: Instant::now(),
            result: "canceled".to_owned(),
        })
    }

    /// Logs the request with its status or error.
    pub(crate) fn finish<B, E: std::error::Error + 'static>(
        mut self,
        result: &Result<Response<B>, E>,
    ) {
        self.result = match result {
            Ok(response) => response.status().to_string(),
            Err(error) => format!("failed ({})", with_causes(error)),
        };
    }
}

impl Drop for RequestLog {
    fn drop(&mut self) {
        let elapsed = self.start.elapsed();
        tracing::debug!(target: API, "{} {} in {elapsed:.1?}", self.request, self.result);
    }
}

/// Returns the URL for the log. Removes credentials. Also removes the command of an exec request, because its arguments may be secret.
fn public_url(uri: &Uri) -> String {
    let authority = uri.authority().map_or("", http::uri::Authority::as_str);
    let host = authority.rsplit('@').next().unwrap_or_default();
    let url = format!(
        "{}://{host}{}",
        uri.scheme_str().unwrap_or("https"),
        uri.path()
    );
    let masked = format!("command={MASK}");
    let pairs = uri.query().unwrap_or_default().split('&');
    let mut pairs: Vec<&str> = pairs
        .filter(|pair| !pair.is_empty())
        .map(|pair| {
            if pair.starts_with("command=") {
                &masked
            } else {
                pair
            }
        })
        .collect();
    pairs.dedup();
    if pairs.is_empty() {
        url
    } else {
        format!("{url}?{}", pairs.join("&"))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn credentials_and_commands_are_not_logged() {
        let uri =
            "https://me:pw@api.example:6443/pods/a/exec?&stdout=true&command=login&command=pw";
        assert_eq!(
            public_url(&Uri::from_static(uri)),
            "https://api.example:6443/pods/a/exec?stdout=true&command=<redacted>"
        );
    }
}
