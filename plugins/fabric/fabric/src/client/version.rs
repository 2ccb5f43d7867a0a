//! The version of the program that a node runs, as it tells beside its metrics.

use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::{Act, Http, Step};
use fabric_service::Release;
use serde_json::Value;

/// Longest wait for an answer, in milliseconds.
const TIMEOUT_MS: u32 = 5_000;

/// The version of a node, such as `3.1.5`.
///
/// # Errors
/// Why it does not tell.
pub async fn fetch_version(runner: &StepRunner, on: &str, port: &str) -> Result<String, String> {
    let http = Http {
        port: port.to_owned(),
        h2: false,
        tls: None,
        method: "GET".to_owned(),
        path: "/version".to_owned(),
        headers: Vec::new(),
        body: Vec::new(),
    };
    let step = Step {
        on: on.to_owned(),
        says: String::new(),
        sensitive: false,
        timeout_ms: TIMEOUT_MS,
        act: Act::Http(http),
    };
    let response = runner.act(step).await.answer.map_err(|it| it.message)?;
    let told: Value = serde_json::from_slice(&response.body).unwrap_or_default();
    let version = told.get("Version").and_then(Value::as_str);
    version
        .map(|it| it.trim_start_matches('v').to_owned())
        .filter(|it| !it.is_empty())
        .ok_or_else(|| format!("/version returned HTTP {}", response.code))
}

/// Whether a version is of this release or a later one. One that is no number is taken to be: whoever builds his own
/// programs names them as he likes.
pub fn has_release(version: &str, release: Release) -> bool {
    let numbers = |text: &str| -> Option<(u32, u32)> {
        let mut parts = text.split('.');
        Some((parts.next()?.parse().ok()?, parts.next()?.parse().ok()?))
    };
    match (numbers(version), numbers(release.name())) {
        (Some(found), Some(wanted)) => found >= wanted,
        _ => true,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_compared_by_their_numbers() {
        for (version, fits) in [
            ("3.1.5", true),
            ("3.1", true),
            ("10.0.1", true),
            ("2.5.16", false),
            ("3.0.0", false),
            ("latest", true),
        ] {
            assert_eq!(has_release(version, Release::V3_1), fits, "{version}");
        }
    }
}
