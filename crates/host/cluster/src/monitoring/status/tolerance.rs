//! Describes how many failures a chain can tolerate.

use serde::Serialize;

/// How many more failures a chain can tolerate, in addition to the nodes that are already down.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct FaultTolerance {
    /// The requirements, such as a quorum, that are already unmet because too few nodes are running.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unavailable: Vec<String>,
    /// How many more voters may fail.
    pub voters: usize,
    /// The effect of losing one Kubernetes node.
    pub kubernetes_node: DomainTolerance,
    /// The effect of losing one zone. `None` if the zone of a pod is unknown.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub zone: Option<DomainTolerance>,
}

/// The effect of losing one failure domain: a Kubernetes node or a zone.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
pub struct DomainTolerance {
    /// Whether the chain keeps committing, whichever domain fails.
    pub survives: bool,
    /// The domains whose loss halts the chain.
    pub critical: Vec<String>,
}
