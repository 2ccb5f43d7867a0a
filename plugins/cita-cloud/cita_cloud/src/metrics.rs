//! The `metrics` hook, which defines the Prometheus queries and alerts for a 6.7 chain. Older releases serve no metrics.
//!
//! No service reports a block height. However, each service records the duration of the calls that it receives, and the controller
//! calls the executor once per block. The executor's call count therefore grows with the chain.

use chain_plugin_sdk::metrics::{Alert, Answer, Endpoint, Panel};
use chain_plugin_sdk::serde_json::{self, json};
use chain_plugin_sdk::{Host, Report, Topology, warning};
use cita_cloud_formats::service::Service;
use cita_cloud_service::facts::ChainFacts;
use cita_cloud_service::v6::facts::{metrics_port, metrics_port_name};
use cita_cloud_service::{CHAIN, v6};

/// The name of the operation.
pub const NAME: &str = "metrics";

/// The one-line description of the operation.
pub const SUMMARY: &str = "block execution rate and duration for each node";

/// The executor's histogram of block execution times, in milliseconds.
const EXECUTED: &str = "controller_to_Exec";

/// The alert fires after this many block intervals without a block.
const MISSING_BLOCKS: u32 = 20;

/// The minimum time without a block for an alert, in seconds. Prometheus scrapes only once or twice a minute.
const SHORTEST_SILENCE: u32 = 120;

/// Builds the hook's report from stored facts, without querying any node.
pub fn report(all: &Topology, host: &dyn Host) -> Report {
    let (answer, notes) = if all.release == v6::RELEASE {
        let facts = host.facts(CHAIN, "controller").into_iter().next();
        let facts = facts.and_then(|(_, text)| serde_json::from_str::<ChainFacts>(&text).ok());
        (
            answer(facts.map_or(0, |chain| chain.block_interval)),
            Vec::new(),
        )
    } else {
        let message = format!(
            "release {} does not serve metrics; release {} is required",
            all.release,
            v6::RELEASE
        );
        (Answer::default(), vec![warning("metrics", "", message)])
    };
    plugin_pods::operation::report(SUMMARY, &json!(answer), notes)
}

/// Returns the queries and alerts for a block interval in seconds.
fn answer(block_interval: u32) -> Answer {
    let silence = block_interval
        .saturating_mul(MISSING_BLOCKS)
        .max(SHORTEST_SILENCE);
    let rate = |of: &str| format!("rate({EXECUTED}_{of}{{$chain}}[{silence}s])");
    let blocks = rate("count");
    let alert = |name: &str, query: String, seconds: u32, summary: &str| Alert {
        name: name.to_owned(),
        query,
        seconds,
        summary: summary.to_owned(),
        can_wait: false,
    };
    let panel = |title: &str, query: String, unit: &str| Panel {
        title: title.to_owned(),
        query,
        unit: unit.to_owned(),
        legend: "{{instance}}".to_owned(),
    };
    Answer {
        endpoints: vec![Endpoint {
            kind: "node".to_owned(),
            port: metrics_port_name(Service::Executor),
            number: metrics_port(Service::Executor),
            path: "/metrics".to_owned(),
        }],
        alerts: vec![
            alert(
                "ChainStandsStill",
                format!("max({blocks}) == 0"),
                60,
                &format!("no block was produced in {silence} s"),
            ),
            alert(
                "ChainNodeBehind",
                format!("{blocks} == 0 and on() max({blocks}) > 0"),
                300,
                "{{ $labels.instance }} executes no blocks, but other nodes do",
            ),
        ],
        panels: vec![
            panel("Blocks per minute", format!("60 * {blocks}"), "short"),
            panel(
                "Block execution time",
                format!("{} / {blocks}", rate("sum")),
                "ms",
            ),
        ],
    }
}
