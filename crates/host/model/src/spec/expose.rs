//! Parses `expose.sourceRanges` and `expose.nodes`. These settings are stored outside [`Expose`], because adding fields to that public type
//! would break the code that uses it.

use std::collections::BTreeMap;
use std::net::IpAddr;

use schemars::{JsonSchema, Schema};
use serde::{Deserialize, Deserializer, Serialize};
use serde_json::{Value, json};

use super::{Expose, LoadedSpec, SpecError};

/// The name of a temporary annotation that carries the extra `expose` keys from [`deserialize`] to [`ExposeAccess::take_from`]. No valid
/// annotation has this name.
const IN_TRANSIT: &str = "\0";

/// Who may connect to the external Services, and the overrides of single nodes. Read it as `spec.shared.expose`.
// A doc comment would become part of the schema. New keys belong in `Settings`, not here.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[non_exhaustive]
pub struct ExposeAccess {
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
#[non_exhaustive]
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

/// All fields of `expose` in one struct, for parsing. We avoid `#[serde(flatten)]`, because it would lose the line numbers of errors.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default, deny_unknown_fields)]
struct AllKeys {
    #[serde(rename = "type")]
    kind: Option<String>,
    port: Option<u16>,
    annotations: BTreeMap<String, String>,
    source_ranges: Vec<String>,
    nodes: BTreeMap<String, NodeExpose>,
}

/// Reads the field `expose` of a spec.
pub(super) fn deserialize<'de, D: Deserializer<'de>>(from: D) -> Result<Expose, D::Error> {
    let mut keys = AllKeys::deserialize(from)?;
    let access = json!({"sourceRanges": keys.source_ranges, "nodes": keys.nodes});
    keys.annotations
        .insert(IN_TRANSIT.to_owned(), access.to_string());
    Ok(Expose {
        kind: keys.kind,
        port: keys.port,
        annotations: keys.annotations,
    })
}

/// Adds `sourceRanges` and `nodes` to the JSON schema of `expose`.
pub(super) fn extend_schema(schema: &mut Schema) {
    let own = super::schema::derive::<ExposeAccess>();
    if let (Some(Value::Object(keys)), Some(Value::Object(own))) =
        (schema.get_mut("properties"), own.get("properties"))
    {
        keys.extend(own.clone());
    }
}

impl ExposeAccess {
    /// Removes the temporary annotation that [`deserialize`] added to `expose`, and parses `sourceRanges` and `nodes` from it.
    pub(super) fn take_from(expose: &mut Expose) -> serde_json::Result<Self> {
        let text = expose.annotations.remove(IN_TRANSIT);
        text.map_or_else(|| Ok(Self::default()), |text| serde_json::from_str(&text))
    }

    /// Writes `sourceRanges` and `nodes` under `expose` in a serialized spec. Skips empty values.
    pub(super) fn add_to(&self, spec: &mut Value) {
        for (key, value) in json!(self).as_object().into_iter().flatten() {
            crate::object::set(spec, &["expose"], key, value.clone());
        }
    }

    /// Refuses invalid IP address ranges, and ranges that would not restrict access.
    pub(super) fn check(&self, loaded: &LoadedSpec) -> Result<(), SpecError> {
        let of_nodes = self.nodes.iter().filter_map(|(name, node)| {
            let name = plugin_yaml::json_pointer::escape(name);
            Some((format!("/nodes/{name}"), node.source_ranges.as_ref()?))
        });
        let spec = &loaded.file.spec;
        let mut exposed = spec
            .addons
            .iter()
            .map(|addon| &addon.expose)
            .chain([&spec.expose]);
        let has_balancer = exposed.any(|expose| expose.kind.as_deref() == Some("LoadBalancer"));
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
