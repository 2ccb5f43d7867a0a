//! Fetches the Fabric version of a node from its operations endpoint.

use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::{Act, Http, Step};
use fabric_service::Release;
use serde_json::Value;

/// The timeout of a version request, in milliseconds.
const TIMEOUT_MS: u32 = 5_000;

/// Fetches the version of a node, such as `3.1.5`. Fails if the node is unreachable or reports no version.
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
    let response = runner
        .act(step)
        .await
        .answer
        .map_err(|failure| failure.message)?;
    let told: Value = serde_json::from_slice(&response.body).unwrap_or_default();
    let version = told.get("Version").and_then(Value::as_str);
    version
        .map(|text| text.trim_start_matches('v').to_owned())
        .filter(|text| !text.is_empty())
        .ok_or_else(|| format!("/version returned HTTP {}", response.code))
}

/// Returns whether `version` is `release` or later. A non-numeric version counts as recent enough, because custom builds can use any
/// version string.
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
