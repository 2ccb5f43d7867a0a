//! Fetches the metrics of orderers and peers over plain HTTP, without authentication.

use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::{Act, Http, Step};
use fabric_service::port;
use fabric_transaction::metrics::{self, Channel, Metrics};

/// The timeout of a metrics request, in milliseconds.
const TIMEOUT_MS: u32 = 5_000;

/// Fetches and parses the metrics of a node.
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
    let response = runner
        .act(step)
        .await
        .answer
        .map_err(|failure| failure.message)?;
    if response.code != 200 {
        return Err(format!("/metrics returned HTTP {}", response.code));
    }
    metrics::read(&String::from_utf8_lossy(&response.body)).map_err(|error| error.to_string())
}

/// Returns a node's height in a channel. Without a height metric, derives it from the orderer's last committed block.
pub fn height(channel: &Channel) -> Option<u64> {
    channel.height.or_else(|| {
        channel
            .committed_block
            .map(|number| number.saturating_add(1))
    })
}

/// Returns the name of a channel in which the orderer is the leader. Ignores channels that have only one consenter.
/// Returns `None` if there is no such channel, or if the orderer does not respond.
pub async fn led_channel(runner: &StepRunner, orderer: &str) -> Option<String> {
    let metrics = fetch_metrics(runner, orderer, port::ORDERER_OPS)
        .await
        .ok()?;
    let led = |channel: &Channel| {
        channel.is_leader == Some(true) && channel.cluster_size.is_none_or(|size| size > 1)
    };
    let mut channels = metrics.channels.iter();
    let found = channels.find(|(_, channel)| led(channel));
    found.map(|(name, _)| name.clone())
}
