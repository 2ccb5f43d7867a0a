//! Result of the hook `metrics`, which describes a chain's metrics endpoints, alerts and dashboard panels. The plugin
//! returns an [`Answer`] as the table of its report.
//!
//! The host generates the Prometheus and Grafana configuration from this result. It adds generic alerts for pods that are down, a quorum
//! with no spare voter, and volumes that are nearly full. In a query, `$chain` expands to the label matchers of this chain, as in
//! `height{$chain} > 0`. The label `instance` is the node's name. `$renewed` expands to a timestamp. After a scheduled renewal has
//! succeeded, no certificate expires before that time. Without such a renewal, the timestamp is 0.

use serde::{Deserialize, Serialize};

/// The result of the operation, returned as the table of its report.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Answer {
    /// The endpoints to scrape.
    pub endpoints: Vec<Endpoint>,
    /// The alerting rules.
    pub alerts: Vec<Alert>,
    /// The dashboard panels, in display order.
    pub panels: Vec<Panel>,
}

/// A port on which the pods of one subject kind serve metrics over plain HTTP.
#[derive(Debug, Clone, Default, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(default)]
pub struct Endpoint {
    /// The subject kind, such as `node`.
    pub kind: String,
    /// The name of the container port.
    pub port: String,
    /// The port number.
    pub number: u16,
    /// The HTTP path, such as `/metrics`.
    pub path: String,
}

/// A Prometheus alerting rule.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Alert {
    /// The alert's name, such as `ChainHalted`.
    pub name: String,
    /// The query. The alert fires if the query returns any result.
    pub query: String,
    /// How long the query must return a result before the alert fires, in seconds.
    pub seconds: u32,
    /// A one-line description. It may contain templates, such as `{{ $labels.instance }}`.
    pub summary: String,
    /// True for a warning, false for a critical alert.
    pub can_wait: bool,
}

/// A time series panel.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub struct Panel {
    /// The panel's title.
    pub title: String,
    /// The Prometheus query.
    pub query: String,
    /// The Grafana unit, such as `short`, `s` or `bytes`.
    pub unit: String,
    /// The legend template, such as `{{instance}} {{channel}}`.
    pub legend: String,
}
