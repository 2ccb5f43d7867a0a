//! Sends the requests that `plugin.yaml` declares, and reads their responses.

use std::collections::BTreeMap;

use chain_plugin_sdk::async_operation::{StepRunner, join};
use chain_plugin_sdk::{Act, CallContext, Http, Step};
use minijinja::Value;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use super::secrets::Secrets;
use crate::convert::to_text;
use crate::variables::Scope;
use crate::{Failure, TemplatePlugin};

const TIMEOUT_MS: u32 = 3000;

/// The `requests` section of `plugin.yaml`. Each string in a request is a template.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Requests {
    pub height: Option<Json>,
    pub peers: Option<Json>,
    pub caught_up: Option<Json>,
    pub send: Vec<Json>,
    pub receipt: Option<Json>,
    pub setup: Vec<Json>,
}

impl Requests {
    /// Checks the request templates by evaluating them for the first node, so that mistakes are reported before the chain is created. Skips
    /// requests that read secrets or earlier results, because those values are available only when the request is sent.
    pub fn check(&self, plugin: &TemplatePlugin, context: &CallContext<'_>) -> Result<(), Failure> {
        let mut scope = plugin.scope(context)?;
        let node = plugin.variables.nodes().next();
        let node = node.and_then(|node| plugin.variables.get(&node.id));
        scope.extend(node.map(|(_, value)| ("subject", value.clone())));
        scope.insert("nonce", Value::from("0".repeat(16)));
        let evaluate = |declared: &Json, scope: &Scope| {
            let mut declared = declared.clone();
            if let Some(fields) = declared.as_object_mut() {
                fields.retain(|_, value| !needs_running_chain(value));
            }
            plugin.evaluate(&declared, &Value::from_pairs(scope.clone()))
        };
        let single = [&self.height, &self.peers, &self.caught_up];
        for declared in single
            .into_iter()
            .flatten()
            .chain(&self.send)
            .chain(&self.setup)
        {
            evaluate(declared, &scope)?;
        }
        scope.insert("transaction", Value::from("0".repeat(64)));
        self.receipt
            .iter()
            .try_for_each(|declared| evaluate(declared, &scope).map(drop))
    }
}

/// Whether a template in `declared` reads `secrets` or `results`. The host has marked those templates.
fn needs_running_chain(declared: &Json) -> bool {
    match declared {
        Json::Array(items) => items.iter().any(needs_running_chain),
        Json::Object(entries) => entries.iter().any(|(key, value)| {
            ["$secret", "$result"].contains(&key.as_str()) || needs_running_chain(value)
        }),
        _ => false,
    }
}

/// A request after its templates are evaluated.
#[derive(Deserialize)]
#[serde(rename_all = "camelCase")]
struct Request {
    port: String,
    /// The request's `path` before template evaluation. Messages show this form, because the evaluated path can contain a secret.
    label: String,
    path: Option<String>,
    /// The JSON-RPC method.
    method: Option<String>,
    params: Option<Json>,
    body: Option<Json>,
    #[serde(default)]
    headers: BTreeMap<String, Json>,
    /// If an error response contains this text, the request counts as successful.
    ignore_error: Option<String>,
    pointer: Option<String>,
    equals: Option<Json>,
    /// The JSON pointer to the ID of a peer, in each entry of a list of peers.
    id: Option<String>,
}

/// What a node reports about itself.
pub struct NodeState {
    pub height: u64,
    pub peers: Option<u64>,
    /// The IDs of the connected peers, as the node reports them.
    pub peer_ids: Option<Vec<String>>,
    pub is_caught_up: bool,
}

/// Sends requests to one node.
pub struct Client<'a> {
    pub plugin: &'a TemplatePlugin,
    pub runner: &'a StepRunner,
    pub node: &'a str,
    pub scope: Scope,
    pub secrets: &'a Secrets,
}

impl Client<'_> {
    /// Sends a request, and returns the part of the response that the request's JSON pointer (`pointer`) selects. If the request has no
    /// pointer, a response without a result is not an error.
    pub async fn value(&self, declared: &Json, timeout_ms: u32) -> Result<Json, Failure> {
        let request = self.request(declared)?;
        let response = self.send(&request, timeout_ms).await?;
        match request.select(&response) {
            Err(_) if request.pointer.is_none() || response.is_null() => Ok(Json::Null),
            selected => selected.cloned(),
        }
    }

    /// Sends a request, and returns the number that the request's JSON pointer selects in the response.
    pub async fn number(&self, declared: &Json) -> Result<u64, Failure> {
        let request = self.request(declared)?;
        request.number(&self.send(&request, TIMEOUT_MS).await?)
    }

    /// Queries the node's block height, peers and sync status. If two of these queries use the same request, sends it only once.
    pub async fn state(&self, requests: &Requests) -> Result<NodeState, Failure> {
        let evaluate =
            |declared: Option<&Json>| declared.map(|request| self.request(request)).transpose();
        let height = evaluate(requests.height.as_ref())?.ok_or("`requests.height` is missing")?;
        let first = self.send(&height, TIMEOUT_MS).await?;
        let respond = async |declared: Option<&Json>| -> Result<_, Failure> {
            let Some(request) = evaluate(declared)? else {
                return Ok(None);
            };
            let response = if request.target() == height.target() {
                first.clone()
            } else {
                self.send(&request, TIMEOUT_MS).await?
            };
            Ok(Some((request, response)))
        };
        let (peers, caught_up) = join(
            respond(requests.peers.as_ref()),
            respond(requests.caught_up.as_ref()),
        )
        .await;
        let mut state = NodeState {
            height: height.number(&first)?,
            peers: None,
            peer_ids: None,
            is_caught_up: true,
        };
        if let Some((request, response)) = peers? {
            state.peers = Some(request.number(&response)?);
            state.peer_ids = request.peer_ids(&response);
        }
        if let Some((request, response)) = caught_up? {
            let expected = request.equals.as_ref().unwrap_or(&Json::Bool(true));
            state.is_caught_up = request.select(&response)? == expected;
        }
        Ok(state)
    }

    fn request(&self, declared: &Json) -> Result<Request, Failure> {
        self.secrets.check()?;
        let variables = Value::from_pairs(self.scope.clone());
        let evaluated = self.plugin.evaluate(declared, &variables);
        let evaluated = evaluated.map_err(|message| self.secrets.mask(&message))?;
        self.secrets.record(declared, &evaluated);
        Request::deserialize(evaluated).map_err(|error| {
            self.secrets
                .mask(&format!("plugin.yaml: invalid request: {error}"))
        })
    }

    /// Sends a request and returns the response body. A body that is not JSON is returned as a string. Returns null for an error that the
    /// request is configured to ignore.
    async fn send(&self, request: &Request, timeout_ms: u32) -> Result<Json, Failure> {
        let (port, path, body) = request.target();
        let mut headers = BTreeMap::new();
        if body.is_some() {
            headers.insert("content-type".to_owned(), "application/json".to_owned());
        }
        for (name, value) in &request.headers {
            headers.insert(name.to_lowercase(), to_text(value)?);
        }
        let http = Http {
            port: port.to_owned(),
            h2: false,
            tls: None,
            method: if body.is_some() { "POST" } else { "GET" }.to_owned(),
            path: path.to_owned(),
            headers: headers.into_iter().collect(),
            body: body.map(|body| body.to_string()).unwrap_or_default().into(),
        };
        let step = Step {
            on: self.node.to_owned(),
            says: String::new(),
            sensitive: self.secrets.are_used(),
            timeout_ms,
            act: Act::Http(http),
        };
        let answer = self.runner.act(step).await.answer;
        let response = answer.map_err(|failure| self.secrets.mask(&failure.message))?;
        let text = self.secrets.mask(&String::from_utf8_lossy(&response.body));
        let body: Json = serde_json::from_str(&text).unwrap_or_else(|_| text.trim().into());
        let rpc_error = body
            .get("error")
            .filter(|error| request.method.is_some() && !error.is_null());
        let (name, code) = (request.name(), response.code);
        let is_ignored = (request.ignore_error.as_ref()).is_some_and(|part| text.contains(part));
        match rpc_error {
            _ if is_ignored => Ok(Json::Null),
            Some(error) => Err(format!("{name} failed: {:.200}", error.to_string())),
            // If the request sets `equals`, accept any HTTP status. A health endpoint may use an error status to report that the node is
            // still syncing.
            None if (200..300).contains(&code) || request.equals.is_some() => Ok(body),
            None if code == 401 => Err(format!(
                "{name} returned HTTP 401; check `requests.headers` in plugin.yaml"
            )),
            None => Err(format!(
                "{name} returned HTTP {code}: {:.200}",
                body.to_string()
            )),
        }
    }
}

impl Request {
    fn name(&self) -> &str {
        self.method.as_deref().unwrap_or(&self.label)
    }

    /// Returns the port, the path and the body.
    fn target(&self) -> (&str, &str, Option<Json>) {
        let call = self.method.as_ref().map(|method| {
            let params = self.params.clone().unwrap_or_else(|| json!([]));
            json!({"jsonrpc": "2.0", "id": 1, "method": method, "params": params})
        });
        let path = self.path.as_deref().unwrap_or("/");
        (&self.port, path, call.or_else(|| self.body.clone()))
    }

    fn select<'a>(&self, response: &'a Json) -> Result<&'a Json, Failure> {
        let default = if self.method.is_some() { "/result" } else { "" };
        let pointer = self.pointer.as_deref().unwrap_or(default);
        let found = response.pointer(pointer).filter(|value| !value.is_null());
        found.ok_or_else(|| {
            let (name, response) = (self.name(), response.to_string());
            format!("the response to {name} has no value at `{pointer}`: {response:.200}")
        })
    }

    /// Extracts a number from the response. Accepts a JSON number, a decimal string or a hexadecimal string. For a list, returns its
    /// length.
    fn number(&self, response: &Json) -> Result<u64, Failure> {
        let value = self.select(response)?;
        let number = match value {
            Json::String(text) => match text.strip_prefix("0x") {
                Some(digits) => u64::from_str_radix(digits, 16).ok(),
                None => text.parse().ok(),
            },
            Json::Array(items) => u64::try_from(items.len()).ok(),
            other => other.as_u64(),
        };
        number.ok_or_else(|| {
            let (name, value) = (self.name(), value.to_string());
            format!("expected a number in the response to {name}, but found {value:.200}")
        })
    }

    fn peer_ids(&self, response: &Json) -> Option<Vec<String>> {
        let (pointer, peers) = (self.id.as_ref()?, self.select(response).ok()?.as_array()?);
        let ids = peers
            .iter()
            .filter_map(|peer| peer.pointer(pointer)?.as_str());
        Some(ids.map(str::to_owned).collect())
    }
}
