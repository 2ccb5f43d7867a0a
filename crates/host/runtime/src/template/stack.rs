//! The fields of `plugin.yaml` that only a stack has, and the releases and hooks that follow from them.

use chain_plugin_sdk::descriptor::{Descriptor, Operation, Phase, Release, Rollout};
use chain_plugin_sdk::quorum::Rule;
use plugin_yaml::Node;
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::files::Templates;
use super::manifest::{ManifestError, add_kind, error_at, extract_templates};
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

/// The section `requests`.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct Requests {
    height: Option<Request>,
    peers: Option<Request>,
    caught_up: Option<Request>,
    send: Option<Request>,
    receipt: Option<Request>,
}

#[derive(Default, Deserialize)]
#[serde(default, deny_unknown_fields)]
struct Request {
    port: Option<String>,
    path: Option<String>,
    method: Option<String>,
    params: Option<Value>,
    body: Option<Value>,
    pointer: Option<String>,
    equals: Option<Value>,
    id: Option<String>,
}

/// What `plugin.yaml` declares about a stack.
pub struct Declared {
    pub nodes: Nodes,
    pub quorum: Option<Rule>,
    pub requests: Requests,
}

impl Declared {
    /// Turns `descriptor` into a stack's descriptor, and returns the engine's settings.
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
                message: format!(
                    "nodes: expected 1 <= min <= default <= max, and a default of at most {MAX_NODES}"
                ),
            });
        }
        if let Some(Rule::Number(needed)) = self.quorum
            && !(1..=min).contains(&needed)
        {
            return Err(ManifestError {
                line: root.find("/quorum").unwrap_or(root.mark).line,
                message: format!("quorum: a number must be from 1 to `nodes.min`, which is {min}"),
            });
        }
        let mut requests = Map::new();
        for (name, request) in self.requests.all() {
            let port = self.requests.check(name, request, descriptor);
            let port = port.map_err(|message| error_at(root, "requests", name, &message))?;
            let node = root.get("requests").and_then(|all| all.get(name));
            let mut value = node.map_or(Value::Null, |node| extract_templates(node, templates));
            set(&mut value, &[], "port", json!(port));
            requests.insert(name.to_owned(), value);
        }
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
        descriptor.operations.extend(self.hooks());
        Ok(settings)
    }

    fn hooks(&self) -> Vec<Operation> {
        let hook = |name: &str, kind: &str, summary: &str| Operation {
            name: name.to_owned(),
            hook: name.to_owned(),
            kind: kind.to_owned(),
            summary: summary.to_owned(),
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
        hooks
    }
}

impl Requests {
    fn all(&self) -> impl Iterator<Item = (&'static str, &Request)> {
        let all = [
            ("height", &self.height),
            ("peers", &self.peers),
            ("caughtUp", &self.caught_up),
            ("send", &self.send),
            ("receipt", &self.receipt),
        ];
        all.into_iter()
            .filter_map(|(name, request)| Some((name, request.as_ref()?)))
    }

    /// Validates one request, and returns the name of its port.
    fn check(&self, name: &str, request: &Request, stack: &Descriptor) -> Result<String, String> {
        let is_rpc = request.method.is_some();
        let is_absolute = |text: &Option<String>| {
            (text.as_ref()).is_none_or(|text| text.is_empty() || text.starts_with('/'))
        };
        let is_verb = |method: &String| ["GET", "POST"].contains(&method.as_str());
        let message = if self.height.is_none() {
            "the request `height` is required too"
        } else if ["send", "receipt"].contains(&name)
            && self.send.is_some() != self.receipt.is_some()
        {
            "a test transaction needs both `send` and `receipt`"
        } else if request.method.as_ref().is_some_and(is_verb) {
            "`method` is a JSON-RPC method; for plain HTTP, set `path`, and `body` for a POST"
        } else if !is_rpc && request.path.is_none() {
            "a request needs a JSON-RPC `method`, or an HTTP `path`"
        } else if (is_rpc && request.body.is_some()) || (!is_rpc && request.params.is_some()) {
            "use `params` with `method`, and `body` without it"
        } else if ![&request.path, &request.pointer, &request.id]
            .into_iter()
            .all(is_absolute)
        {
            "`path`, `pointer` and `id` must start with `/`"
        } else if request.equals.is_some() && name != "caughtUp" {
            "only `caughtUp` has `equals`"
        } else if request.id.is_some() && name != "peers" {
            "only `peers` has `id`"
        } else {
            let found = stack.ports.iter().find(|port| match &request.port {
                Some(name) => port.name == *name,
                None => port.reach == "clients",
            });
            return found.map(|port| port.name.clone()).ok_or_else(|| {
                "`port` must name an entry of `ports`, unless a port has `reach: clients`"
                    .to_owned()
            });
        };
        Err(message.to_owned())
    }
}
