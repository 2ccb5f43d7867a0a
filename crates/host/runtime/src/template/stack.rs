//! The fields of `plugin.yaml` that only a stack plugin has. This module derives the stack's releases and hooks from these fields.

use std::collections::BTreeMap;

use chain_diagnostic::diagnostic;
use chain_plugin_sdk::descriptor::{Descriptor, Operation, Phase, Release, Rollout};
use chain_plugin_sdk::quorum::Rule;
use plugin_yaml::Node;
use serde::Deserialize;
use serde_json::{Value, json};

use super::files::Templates;
use super::keys::Key;
use super::manifest::{ManifestError, add_kind, extract_templates};
use super::requests::{Requests, UsedKeys};
use crate::DEFAULT_NODES;
use chain_model::object::set;
use chain_model::spec::chain_spec::MAX_NODES;

/// The value of `role` that makes a plugin a stack.
pub const ROLE: &str = "stack";

/// The section `nodes`.
#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
pub struct Nodes {
    default: Option<u64>,
    min: Option<u64>,
    max: Option<u64>,
}

/// What `plugin.yaml` declares about a stack.
pub struct Declared<'a> {
    pub nodes: Nodes,
    pub quorum: Option<Rule>,
    pub requests: Requests,
    pub keys: &'a BTreeMap<String, Key>,
}

/// Adds the option `clientsFrom`, from which the template engine renders a `NetworkPolicy`.
fn declare_access(options: &mut Value) {
    let option = json!({
        "type": "string", "enum": ["auto", "anywhere", "namespace", "chain"],
        "default": "auto", "x-chain-previous-default": "anywhere",
        "description": "who may reach the nodes; `auto` admits the namespace, and anyone on the ports that `expose` publishes",
    });
    set(options, &["properties"], "clientsFrom", option);
    let rule = json!({
        "path": "/options/clientsFrom", "value": "auto", "when": {"/options/clientsFrom": ["anywhere"]},
        "reason": "every pod in the cluster can reach the nodes",
    });
    set(options, &["x-chain-access"], "oldDefaults", json!([rule]));
}

impl Declared<'_> {
    /// Adds the fields that a stack needs to `descriptor`. Returns the stack's settings for the template engine.
    pub fn complete(
        &self,
        root: &Node,
        descriptor: &mut Descriptor,
        templates: &mut Templates,
    ) -> Result<Value, ManifestError> {
        let (min, max) = (self.nodes.min.unwrap_or(1), self.nodes.max);
        let default = self.nodes.default.unwrap_or(min);
        if min == 0 || default < min || default > max.unwrap_or(u64::MAX).min(MAX_NODES as u64) {
            return Err(ManifestError {
                line: root.find("/nodes").unwrap_or(root.mark).line,
                message: diagnostic!(
                    "nodes: expected 1 <= min <= default <= max, and a default of at most {MAX_NODES}"
                ),
            });
        }
        if let Some(Rule::Number(needed)) = self.quorum
            && !(1..=min).contains(&needed)
        {
            return Err(ManifestError {
                line: root.find("/quorum").unwrap_or(root.mark).line,
                message: diagnostic!(
                    "quorum: a number must be from 1 to `nodes.min`, which is {min}"
                ),
            });
        }
        let (requests, used) = self
            .requests
            .settings(root, descriptor, self.keys, templates)?;
        let block_timeout = root.get("blockTimeout");
        let settings = json!({
            "minNodes": min,
            "maxNodes": max,
            "renderedKinds": descriptor.on.get(&Phase::Render),
            "quorum": self.quorum,
            "blockTimeout": block_timeout.map(|node| extract_templates(node, templates)),
            "requests": requests,
        });

        descriptor.role.clear();
        if descriptor.series.is_empty() {
            descriptor.series.push("v1".to_owned());
        }
        let series = descriptor.series.iter();
        descriptor.releases = series
            .map(|name| (name.clone(), Release::default()))
            .collect();
        descriptor.default_release = descriptor.series.first().cloned().unwrap_or_default();
        descriptor.labels = vec!["node".to_owned()];
        descriptor.rollout = vec![Rollout {
            name: self.quorum.map_or("nodes", |_| "validators").to_owned(),
            kinds: vec!["node".to_owned()],
            max_unavailable: "1".to_owned(),
        }];
        add_kind(&mut descriptor.on, Phase::Render, "chain");
        if descriptor.options.is_null() {
            descriptor.options =
                json!({"type": "object", "additionalProperties": false, "properties": {}});
        }
        set(&mut descriptor.options, &[], DEFAULT_NODES, json!(default));
        declare_access(&mut descriptor.options);
        descriptor.operations.extend(self.hooks(&used));
        Ok(settings)
    }

    fn hooks(&self, used: &UsedKeys) -> Vec<Operation> {
        let hook = |name: &str, kind: &str, summary: &str| Operation {
            name: name.to_owned(),
            hook: name.to_owned(),
            kind: kind.to_owned(),
            summary: summary.to_owned(),
            secrets: used.of_hook(name),
            args: if used.of_hook(name).is_empty() {
                Value::Null
            } else {
                json!({"type": "object", crate::AUTHENTICATES: true})
            },
            ..Operation::default()
        };
        let of_nodes = |name: &str, summary: &str| Operation {
            covers: vec!["node".to_owned()],
            ..hook(name, "chain", summary)
        };
        let requests = &self.requests;
        let mut hooks = Vec::new();
        hooks.extend(
            self.quorum
                .map(|_| of_nodes("quorum", "list the validators")),
        );
        if requests.height.is_some() {
            let columns = [
                ("HEIGHT", &requests.height),
                ("PEERS", &requests.peers),
                ("SYNCED", &requests.caught_up),
            ];
            let columns = columns.iter().filter(|(_, request)| request.is_some());
            hooks.extend([
                Operation {
                    columns: columns.map(|(header, _)| (*header).to_owned()).collect(),
                    ..hook("status", "node", "show the block height of a node")
                },
                of_nodes("observe", "report heights and peers"),
                hook("health", "chain", "check that all nodes follow the chain"),
                hook("gate", "node", "wait until a node follows the chain"),
                hook("ready", "chain", "wait until the chain works"),
            ]);
        }
        if requests.send.is_some() {
            hooks.push(hook("test", "chain", "commit a test transaction"));
        }
        if requests.setup.is_some() {
            hooks.push(Operation {
                hook: "after-ready".to_owned(),
                ..hook("setup", "chain", "set up a new chain")
            });
        }
        if self.quorum.is_some() {
            hooks.push(Operation {
                secrets: Vec::new(),
                args: json!({"type": "object", "properties": {"lostVolumes": {"type": "array"}}}),
                ..hook(
                    "repair",
                    "node",
                    "warn before a validator starts without its data",
                )
            });
        }
        hooks
    }
}
