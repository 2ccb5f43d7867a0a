//! Reads the health of channels from the Prometheus metrics of orderers and peers.
//!
//! A Fabric node reports itself healthy as soon as its process serves requests. Only `/metrics` shows consensus membership, leadership
//! and ledger height. The parser reads plain samples in text format 0.0.4, and ignores comments, histograms and unrelated metrics.
//!
//! The parser is hand-written because `prometheus-parse` skips invalid lines, so an error page would look like a node
//! without channels.

use std::collections::BTreeMap;

use thiserror::Error;

use crate::participation::{Relation, State};

/// The error for a line that is not a valid sample.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("line {line} of the metrics is not `name{{label=\"value\"}} number`: {text:?}")]
pub struct MetricsError {
    /// The line number, starting at 1.
    pub line: usize,
    /// The start of the line.
    pub text: String,
}

/// The health metrics of one node.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Metrics {
    /// The state of each channel, by name.
    pub channels: BTreeMap<String, Channel>,
    /// The number of pending requests in a BFT orderer's request pool. This field is set only if the orderer reports the metric without a
    /// channel label. An orderer is stuck and needs a restart if its number stays above 0 while the other orderers report 0.
    pub pool: Option<u64>,
}

/// Numbers of transactions by chaincode (`NAME:VERSION`), then by validation code. A transaction that calls no chaincode is
/// listed under its type, such as `CONFIG`.
pub type TransactionCounts = BTreeMap<String, BTreeMap<String, u64>>;

/// The state of one channel on a node. A field is `None` if the node does not report that metric.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Channel {
    /// The orderer's role in the channel (`participation_consensus_relation`).
    pub relation: Option<Relation>,
    /// The status of the channel on the orderer (`participation_status`).
    pub status: Option<State>,
    /// The number of Raft orderers that the leader can reach, including itself.
    pub raft_active_nodes: Option<u64>,
    /// The number of consenters.
    pub cluster_size: Option<u64>,
    /// Whether this orderer is the leader.
    pub is_leader: Option<bool>,
    /// The number of the latest block that the orderer committed.
    pub committed_block: Option<u64>,
    /// The consenter ID of the BFT leader.
    pub bft_leader: Option<u64>,
    /// The consenter ID of the leader in the current BFT view. This value changes even while the channel produces no blocks, whereas
    /// `bft_leader` does not.
    pub bft_view_leader: Option<u64>,
    /// The number of blocks in the ledger (`ledger_blockchain_height`).
    pub height: Option<u64>,
    /// The number of other peers that this peer has discovered in the channel.
    pub peers_known: Option<u64>,
    /// The number of pending requests in a BFT orderer's pool.
    pub pool: Option<u64>,
    /// The transactions that a peer has committed since it started (`ledger_transaction_count`).
    pub transactions: TransactionCounts,
}

impl Channel {
    /// Returns whether the orderer is an active consenter of the channel. If the channel config lacks the orderer's TLS key, the orderer is
    /// only a follower, even if it was meant to be a consenter.
    pub fn takes_part(&self) -> bool {
        self.relation == Some(Relation::Consenter) && self.status == Some(State::Active)
    }
}

/// Parses the body of `/metrics`. Fails on a line that is neither a sample nor a comment, such as HTML from an error page.
pub fn read(text: &str) -> Result<Metrics, MetricsError> {
    let mut metrics = Metrics::default();
    for (at, line) in text.lines().enumerate() {
        let line = line.trim();
        if line.is_empty() || line.starts_with('#') {
            continue;
        }
        let sample = sample(line).ok_or_else(|| MetricsError {
            line: at + 1,
            text: line.chars().take(80).collect(),
        })?;
        metrics.add(&sample);
    }
    Ok(metrics)
}

struct Sample<'a> {
    name: &'a str,
    labels: Labels<'a>,
    value: f64,
}

type Labels<'a> = Vec<(&'a str, String)>;

impl Sample<'_> {
    fn label(&self, name: &str) -> Option<&str> {
        let found = self.labels.iter().find(|(label, _)| *label == name);
        found.map(|(_, value)| value.as_str())
    }
}

impl Metrics {
    fn add(&mut self, sample: &Sample<'_>) {
        let number = whole_number(sample.value);
        let Some(name) = sample.label("channel") else {
            if sample.name == "consensus_smartbft_pool_count_of_elements" {
                self.pool = number;
            }
            return;
        };
        let mut channel = Channel::default();
        let known = self.channels.get_mut(name);
        let is_new = known.is_none();
        let to = known.unwrap_or(&mut channel);
        match sample.name {
            "participation_consensus_relation" => {
                to.relation = number.map(|number| match number {
                    1 => Relation::Consenter,
                    2 => Relation::Follower,
                    3 => Relation::ConfigTracker,
                    _ => Relation::Other,
                });
            }
            "participation_status" => {
                to.status = number.map(|number| match number {
                    0 => State::Inactive,
                    1 => State::Active,
                    2 => State::Onboarding,
                    3 => State::Failed,
                    _ => State::Unknown,
                });
            }
            "consensus_etcdraft_active_nodes" => to.raft_active_nodes = number,
            "consensus_etcdraft_cluster_size" | "consensus_BFT_cluster_size" => {
                to.cluster_size = number;
            }
            "consensus_etcdraft_is_leader" | "consensus_BFT_is_leader" => {
                to.is_leader = number.map(|number| number == 1);
            }
            "consensus_etcdraft_committed_block_number"
            | "consensus_BFT_committed_block_number" => to.committed_block = number,
            "consensus_BFT_leader_id" => to.bft_leader = number,
            "consensus_smartbft_view_leader_id" => to.bft_view_leader = number,
            "consensus_smartbft_pool_count_of_elements" => to.pool = number,
            "ledger_blockchain_height" => to.height = number,
            "gossip_membership_total_peers_known" => to.peers_known = number,
            "ledger_transaction_count" => {
                let chaincode = sample.label("chaincode").filter(|name| *name != "unknown");
                let target = chaincode.or_else(|| sample.label("transaction_type"));
                let codes = to.transactions.entry(target.unwrap_or_default().to_owned());
                let code = sample.label("validation_code").unwrap_or_default();
                let count = codes.or_default().entry(code.to_owned()).or_default();
                *count = count.saturating_add(number.unwrap_or_default());
            }
            _ => return,
        }
        if is_new {
            self.channels.insert(name.to_owned(), channel);
        }
    }
}

/// Converts a gauge value to an integer, if it is one. Gauges are floats, and may be written as `1.5e+01`.
fn whole_number(value: f64) -> Option<u64> {
    const MAX: f64 = 9_007_199_254_740_992.0;
    #[expect(
        clippy::cast_possible_truncation,
        clippy::cast_sign_loss,
        reason = "the range is checked"
    )]
    ((0.0..=MAX).contains(&value) && value.fract() == 0.0).then_some(value as u64)
}

/// Parses `name{label="value",...} number [time]`.
fn sample(line: &str) -> Option<Sample<'_>> {
    let end = line.find(|c: char| !(c.is_ascii_alphanumeric() || c == '_' || c == ':'))?;
    let (name, rest) = line.split_at_checked(end)?;
    if name.is_empty() || name.starts_with(|c: char| c.is_ascii_digit()) {
        return None;
    }
    let (labels, rest) = match rest.trim_start().strip_prefix('{') {
        Some(labels) => read_labels(labels)?,
        None => (Labels::new(), rest),
    };
    let mut words = rest.split_ascii_whitespace();
    let value = match words.next()? {
        "+Inf" => f64::INFINITY,
        "-Inf" => f64::NEG_INFINITY,
        "NaN" => f64::NAN,
        number => number.parse().ok()?,
    };
    if let Some(time) = words.next() {
        let digits = time.strip_prefix('-').unwrap_or(time);
        if digits.is_empty() || !digits.bytes().all(|byte| byte.is_ascii_digit()) {
            return None;
        }
    }
    words.next().is_none().then_some(Sample {
        name,
        labels,
        value,
    })
}

/// Parses labels up to the closing brace. Returns the labels and the rest of the line.
fn read_labels(text: &str) -> Option<(Labels<'_>, &str)> {
    let mut labels = Labels::new();
    let mut rest = text.trim_start();
    loop {
        if let Some(behind) = rest.strip_prefix('}') {
            return Some((labels, behind));
        }
        let (label, behind) = rest.split_once('=')?;
        let quoted = behind.trim_start().strip_prefix('"')?;
        let mut value = String::new();
        let mut characters = quoted.char_indices();
        let end = loop {
            match characters.next()? {
                (at, '"') => break at,
                (_, '\\') => match characters.next()?.1 {
                    'n' => value.push('\n'),
                    other => value.push(other),
                },
                (_, other) => value.push(other),
            }
        };
        labels.push((label.trim(), value));
        rest = quoted.get(end + 1..)?.trim_start();
        rest = rest.strip_prefix(',').unwrap_or(rest).trim_start();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const RAFT: &str = r#"# HELP consensus_etcdraft_active_nodes Number of active nodes in this channel.
# TYPE consensus_etcdraft_active_nodes gauge
consensus_etcdraft_active_nodes{channel="mychannel"} 3
consensus_etcdraft_cluster_size{channel="mychannel"} 3
consensus_etcdraft_committed_block_number{channel="mychannel"} 1.2e+01
consensus_etcdraft_is_leader{channel="mychannel"} 1
consensus_etcdraft_active_nodes{channel="other"} 2
consensus_etcdraft_cluster_size{channel="other"} 3
blockcutter_block_fill_duration_bucket{channel="mychannel",le="+Inf"} 11
go_memstats_alloc_bytes 4.76e+06
ledger_blockchain_height{channel="mychannel"} 13
participation_consensus_relation{channel="mychannel"} 1
participation_consensus_relation{channel="other"} 2
participation_status{channel="mychannel"} 1
participation_status{channel="other"} 1
grpc_comm_conn_opened 7 1395066363000
"#;

    #[test]
    fn channels_are_told_apart() {
        let metrics = read(RAFT).unwrap();
        assert_eq!(metrics.channels.len(), 2);
        let mine = &metrics.channels["mychannel"];
        assert!(mine.takes_part() && mine.cluster_size > Some(0));
        assert_eq!(mine.raft_active_nodes, mine.cluster_size);
        assert_eq!(mine.committed_block, Some(12));
        assert_eq!(mine.height, Some(13));
        assert_eq!(mine.is_leader, Some(true));
        let other = &metrics.channels["other"];
        assert!(!other.takes_part());
        assert_eq!(other.relation, Some(Relation::Follower));
        assert_eq!(other.height, None);
    }

    #[test]
    fn bft_and_gossip_have_names_of_their_own() {
        let metrics = read(
            "consensus_BFT_leader_id{channel=\"c\"} 4\nconsensus_BFT_is_leader{channel=\"c\"} 0\n\
             consensus_smartbft_pool_count_of_elements 9\n\
             consensus_smartbft_pool_count_of_elements{channel=\"c\"} 8\n\
             gossip_membership_total_peers_known{channel=\"c\"} 3\n",
        )
        .unwrap();
        let channel = &metrics.channels["c"];
        assert_eq!(channel.bft_leader, Some(4));
        assert_eq!(channel.is_leader, Some(false));
        assert_eq!((metrics.pool, channel.pool), (Some(9), Some(8)));
        assert_eq!(channel.peers_known, Some(3));
    }

    #[test]
    fn labels_may_be_quoted_and_values_odd() {
        let metrics =
            read("ledger_blockchain_height { a=\"}\\\"\" , channel = \"x\\\\y\", } NaN\n").unwrap();
        assert_eq!(metrics.channels["x\\y"].height, None);
        for number in ["-1", "0.5", "+Inf", "1e300"] {
            let text = format!("ledger_blockchain_height{{channel=\"c\"}} {number}");
            assert_eq!(read(&text).unwrap().channels["c"].height, None, "{number}");
        }
    }

    #[test]
    fn what_is_no_metrics_is_refused_with_its_line() {
        assert_eq!(read("a 1\n<html>").unwrap_err().line, 2);
        for text in [
            "a",
            "a b",
            "a{",
            "a{b",
            "a{b=",
            "a{b=\"",
            "a{b=\"c\\",
            "a{b=\"c\"",
            "{} 1",
            "1a 2",
            "a 1 2 3",
            "a 1 x",
        ] {
            assert!(read(text).is_err(), "{text}");
        }
        // A truncated body must not cause a panic.
        for end in 0..RAFT.len() {
            let _ = read(&RAFT[..end]);
        }
    }
}
