//! Who may reach the client ports that have no authentication.

use chain_plugin_sdk::schema::{JsonSchema, schemars};
use serde::{Deserialize, Serialize};
use serde_json::{Value, json};

/// The values of a stack's option `clientsFrom`.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
pub enum ClientsFrom {
    /// From pods in the namespace of the node, and from everywhere on the published ports.
    #[default]
    Auto,
    /// From everywhere.
    Anywhere,
    /// From pods in the namespace of the node.
    Namespace,
    /// From the chain's own pods.
    Chain,
}

impl ClientsFrom {
    /// Returns the ingress rules of a `NetworkPolicy` for `ports`. A Service or an Ingress leads from outside the cluster to the
    /// `published` ports. `chain` holds the labels that select the chain's pods.
    pub fn rules(self, ports: &[Value], published: &[Value], chain: &Value) -> Vec<Value> {
        let pods = match self {
            Self::Anywhere => None,
            Self::Auto | Self::Namespace => Some(json!({})),
            Self::Chain => Some(json!({"matchLabels": chain})),
        };
        let rule = pods.map_or_else(
            || json!({"ports": ports}),
            |pods| json!({"from": [{"podSelector": pods}], "ports": ports}),
        );
        // A rule without ports would open every port.
        let inside = (!ports.is_empty()).then_some(rule);
        let is_published = self == Self::Auto && !published.is_empty();
        let outside = is_published.then(|| json!({"ports": published}));
        inside.into_iter().chain(outside).collect()
    }
}

/// Adds the keyword `x-chain-access` to the options schema of a stack.
pub fn declare(mut schema: Value, access: Value) -> Value {
    if let Some(keywords) = schema.as_object_mut() {
        keywords.insert("x-chain-access".to_owned(), access);
    }
    schema
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_published_ports_admit_strangers_by_default() {
        let (ports, chain) = ([json!({"port": 1}), json!({"port": 2})], json!({"a": "b"}));
        let own = json!({"from": [{"podSelector": {}}], "ports": ports});
        let rules = |from: ClientsFrom| from.rules(&ports, &ports[1..], &chain);
        let published = json!({"ports": [{"port": 2}]});
        assert_eq!(rules(ClientsFrom::Auto), [own.clone(), published]);
        assert_eq!(rules(ClientsFrom::Namespace), [own]);
        assert_eq!(rules(ClientsFrom::Anywhere), [json!({"ports": ports})]);
        assert!(ClientsFrom::Anywhere.rules(&[], &[], &chain).is_empty());
    }
}
