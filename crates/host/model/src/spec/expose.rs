//! The key `expose`: access to a chain from outside the cluster.

// Allow names without backticks in doc comments, because the field comments become descriptions in the JSON schema.
#![allow(clippy::doc_markdown)]

use std::collections::BTreeMap;
use std::net::IpAddr;

use schemars::JsonSchema;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{LoadedSpec, SpecError};

/// The settings for access from outside the cluster.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct Expose {
    /// type of the external Services; defaults to the stack's value
    #[serde(rename = "type", skip_serializing_if = "Option::is_none")]
    #[schemars(example = &"LoadBalancer", extend("enum" = ["ClusterIP", "NodePort", "LoadBalancer"]))]
    pub kind: Option<String>,
    /// first port of the chain's port range; defaults to the stack's standard port, or to a free port
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = 30004, range(min = 1))]
    pub port: Option<u16>,
    /// annotations to add to the external Services
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(example = json!({"example.com/internal": "true"}))]
    pub annotations: BTreeMap<String, String>,
    /// CIDR ranges that may connect to any load balancer of the chain; defaults to all addresses
    #[serde(skip_serializing_if = "Vec::is_empty")]
    #[schemars(example = json!(["192.0.2.0/24"]))]
    pub source_ranges: Vec<String>,
    /// overrides for the external Services of single nodes, keyed by the node's name
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(example = json!({"node0": {"annotations": {"example.com/address": "192.0.2.7"}}}))]
    pub nodes: BTreeMap<String, NodeExpose>,
}

/// The overrides of one node.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
pub struct NodeExpose {
    /// annotations that are merged into `expose.annotations`
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    #[schemars(example = json!({"example.com/address": "192.0.2.7"}))]
    pub annotations: BTreeMap<String, String>,
    /// ranges that replace `expose.sourceRanges`
    #[serde(skip_serializing_if = "Option::is_none")]
    #[schemars(example = json!(["198.51.100.0/24"]))]
    pub source_ranges: Option<Vec<String>>,
}

impl Expose {
    /// Refuses invalid IP address ranges, and ranges that would not restrict access.
    pub(super) fn check(&self, loaded: &LoadedSpec) -> Result<(), SpecError> {
        let of_nodes = self.nodes.iter().filter_map(|(name, node)| {
            let name = plugin_yaml::json_pointer::escape(name);
            Some((format!("/nodes/{name}"), node.source_ranges.as_ref()?))
        });
        let mut kinds = loaded
            .file
            .spec
            .addons
            .iter()
            .map(|addon| &addon.expose.kind)
            .chain([&self.kind]);
        let has_balancer = kinds.any(|kind| kind.as_deref() == Some("LoadBalancer"));
        for (place, ranges) in of_nodes.chain([(String::new(), &self.source_ranges)]) {
            for (index, range) in ranges.iter().enumerate() {
                let (message, hint) = if !is_cidr(range) {
                    (
                        format!("invalid source range `{range}`"),
                        "use CIDR notation, such as 192.0.2.0/24, or 192.0.2.7/32 for one address",
                    )
                } else if !has_balancer {
                    (
                        "Kubernetes enforces `sourceRanges` only for load balancers".to_owned(),
                        "set `expose.type: LoadBalancer`, or remove `sourceRanges` and use a firewall",
                    )
                } else {
                    continue;
                };
                let pointer = format!("/spec/expose{place}/sourceRanges/{index}");
                return Err(loaded.refuse(&pointer, message, Some(hint.to_owned())));
            }
        }
        Ok(())
    }
}

fn is_cidr(text: &str) -> bool {
    let (address, length) = text.split_once('/').unwrap_or_default();
    match (address.parse(), length.parse::<u8>()) {
        (Ok(IpAddr::V4(_)), Ok(length)) => length <= 32,
        (Ok(IpAddr::V6(_)), Ok(length)) => length <= 128,
        _ => false,
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::spec::{ChainSpec, RawFile};

    fn load(expose: &str) -> Result<ChainSpec, String> {
        let (path, text) = ("chain.yaml".into(), format!("spec:\n  expose:\n{expose}"));
        let loaded = LoadedSpec::parse(RawFile { path, text });
        let checked = loaded.and_then(|loaded| loaded.check().map(|()| loaded.file.spec));
        checked.map_err(|error| error.to_string())
    }

    #[test]
    fn the_keys_are_stored_where_the_user_wrote_them() {
        let expose = json!({
            "type": "LoadBalancer", "annotations": {"a": "b"}, "sourceRanges": ["10.0.0.0/8"],
            "nodes": {"node0": {"sourceRanges": ["fd00::/8"]}},
        });
        let spec = load(&format!("    {expose}")).unwrap();
        assert_eq!(spec.expose.annotations.len(), 1);
        assert_eq!(json!(spec), json!({"expose": expose}));
        assert_eq!(ChainSpec::from_json(json!(spec)).unwrap(), spec);
    }

    #[test]
    fn a_range_that_cannot_work_is_refused_with_its_line() {
        for (kind, keys, expected) in [
            (
                "LoadBalancer",
                "sourceRanges: [192.0.2.7]",
                "invalid source range",
            ),
            (
                "LoadBalancer",
                "nodes: {a: {sourceRanges: [10.0.0.0/33]}}",
                "invalid source range",
            ),
            (
                "NodePort",
                "sourceRanges: [10.0.0.0/8]",
                "only for load balancers",
            ),
            ("LoadBalancer", "sourceRange: []", "sourceRanges"),
        ] {
            let error = load(&format!("    type: {kind}\n    {keys}\n")).unwrap_err();
            assert!(
                error.starts_with("chain.yaml:4") && error.contains(expected),
                "{error}"
            );
        }
    }
}
