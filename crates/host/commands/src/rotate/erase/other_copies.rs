//! Finds copies of a private key in Secrets that do not belong to the chain. Erasing a key must not modify these Secrets.

use anyhow::Result;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use chain_cluster::Connection;
use chain_cluster::labels::{CHAIN, label, meta};
use chain_cluster::request::ListQuery;
use serde_json::Value;

/// Returns the names of the Secrets in a namespace that contain any of these private keys. Skips the chain's own Secrets.
pub(super) async fn find(
    connection: &Connection,
    chain: &str,
    keys: &[Vec<u8>],
) -> Result<Vec<String>> {
    let normalized = |bytes: &[u8]| {
        String::from_utf8_lossy(bytes)
            .trim()
            .trim_start_matches("0x")
            .to_lowercase()
    };
    let keys: Vec<String> = keys.iter().map(|key| normalized(key)).collect();
    let has_key = |secret: &&Value| {
        let data = secret
            .get("data")
            .and_then(Value::as_object)
            .into_iter()
            .flatten();
        let mut texts =
            data.filter_map(|(_, text)| Some(normalized(&BASE64.decode(text.as_str()?).ok()?)));
        label(secret, CHAIN) != chain && texts.any(|text| keys.iter().any(|key| text.contains(key)))
    };
    let kind = connection.kind_of("v1", "Secret").await?;
    let secrets = connection
        .list(&kind, &connection.namespace, ListQuery::default())
        .await?;
    Ok(secrets
        .iter()
        .filter(has_key)
        .map(|secret| meta(secret, "name").to_owned())
        .collect())
}
