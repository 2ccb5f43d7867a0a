//! Finds copies of a key in Secrets that an erasure must not edit.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use chain_cluster::Connection;
use chain_cluster::labels::{CHAIN, label, meta};
use chain_cluster::request::ListQuery;
use serde_json::Value;

use crate::Result;

/// Returns the Secrets of a namespace that have one of these keys, and that the chain does not own.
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
