//! Metrics of orderers and peers: over plain HTTP, without a key.

use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::{Act, Http, Step};
use fabric_service::port;
use fabric_transaction::metrics::{self, Channel, Metrics};

/// Longest wait for metrics, in milliseconds.
const TIMEOUT_MS: u32 = 5_000;

/// The metrics of a node.
pub async fn fetch_metrics(runner: &StepRunner, on: &str, port: &str) -> Result<Metrics, String> {
    let http = Http {
        port: port.to_owned(),
        h2: false,
        tls: None,
        method: "GET".to_owned(),
        path: "/metrics".to_owned(),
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
    if response.code != 200 {
        return Err(format!("/metrics returned HTTP {}", response.code));
    }
    metrics::read(&String::from_utf8_lossy(&response.body)).map_err(|it| it.to_string())
}

/// The height of a channel on a node. An orderer without that metric has the number of the last block.
pub fn height(channel: &Channel) -> Option<u64> {
    channel
        .height
        .or_else(|| channel.committed_block.map(|it| it.saturating_add(1)))
}

/// A channel with several consenters that an orderer leads. None if it leads none, or does not answer.
pub async fn led_channel(runner: &StepRunner, orderer: &str) -> Option<String> {
    let metrics = fetch_metrics(runner, orderer, port::ORDERER_OPS)
        .await
        .ok()?;
    let led = |channel: &Channel| {
        channel.is_leader == Some(true) && channel.cluster_size.is_none_or(|it| it > 1)
    };
    let mut channels = metrics.channels.iter();
    let found = channels.find(|(_, channel)| led(channel));
    found.map(|(name, _)| name.clone())
}
