//! Sends the requests that `plugin.yaml` declares, and reads their responses.

use chain_plugin_sdk::async_operation::{StepRunner, join};
use chain_plugin_sdk::{Act, CallContext, Http, Step};
use minijinja::Value;
use serde::Deserialize;
use serde_json::{Value as Json, json};

use crate::variables::Scope;
use crate::{Failure, TemplatePlugin};

const TIMEOUT_MS: u32 = 3000;

/// The section `requests`. The strings in each request are templates.
#[derive(Default, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Requests {
    pub height: Option<Json>,
    pub peers: Option<Json>,
    pub caught_up: Option<Json>,
    pub send: Option<Json>,
    pub receipt: Option<Json>,
}

impl Requests {
    /// Evaluates each request for the first node, so that a mistake appears before the chain exists.
    pub fn check(&self, plugin: &TemplatePlugin, context: &CallContext<'_>) -> Result<(), Failure> {
        let mut scope = plugin.scope(context)?;
        let node = plugin.variables.nodes().next();
        let node = node.and_then(|node| plugin.variables.get(&node.id));
        scope.extend(node.map(|(_, value)| ("subject", value.clone())));
        scope.insert("nonce", Value::from("0".repeat(16)));
        let evaluate = |declared: &Json, scope: &Scope| {
            plugin.evaluate(declared, &Value::from_pairs(scope.clone()))
        };
        for declared in [&self.height, &self.peers, &self.caught_up, &self.send]
            .into_iter()
            .flatten()
        {
            evaluate(declared, &scope)?;
        }
        scope.insert("transaction", Value::from("0".repeat(64)));
        self.receipt
            .iter()
            .try_for_each(|declared| evaluate(declared, &scope).map(drop))
    }
}

/// A request after its templates are evaluated.
#[derive(Deserialize)]
struct Request {
    port: String,
    path: Option<String>,
    /// The JSON-RPC method.
    method: Option<String>,
    params: Option<Json>,
    body: Option<Json>,
    pointer: Option<String>,
    equals: Option<Json>,
    /// The JSON pointer to the ID of a peer, in each entry of a list of peers.
    id: Option<String>,
}

/// What a node reports about itself.
pub struct NodeState {
    pub height: u64,
    pub peers: Option<u64>,
    /// The IDs by which the node knows its peers.
    pub peer_ids: Option<Vec<String>>,
    pub is_caught_up: bool,
}

/// Sends requests to one node.
pub struct Client<'a> {
    pub plugin: &'a TemplatePlugin,
    pub runner: &'a StepRunner,
    pub node: &'a str,
    pub scope: Scope,
}

impl Client<'_> {
    /// Sends a request, and returns the value at its pointer.
    pub async fn value(&self, declared: &Json, timeout_ms: u32) -> Result<Json, Failure> {
        let request = self.request(declared)?;
        request
            .select(&self.send(&request, timeout_ms).await?)
            .cloned()
    }

    /// Like [`Self::value`], for a number.
    pub async fn number(&self, declared: &Json) -> Result<u64, Failure> {
        let request = self.request(declared)?;
        request.number(&self.send(&request, TIMEOUT_MS).await?)
    }

    /// Sends the requests `height`, `peers` and `caughtUp`. Equal requests are sent once.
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
        let variables = Value::from_pairs(self.scope.clone());
        Request::deserialize(self.plugin.evaluate(declared, &variables)?)
            .map_err(|error| format!("plugin.yaml: invalid request: {error}"))
    }

    /// Returns the body of the response. A body that is not JSON becomes a string.
    async fn send(&self, request: &Request, timeout_ms: u32) -> Result<Json, Failure> {
        let (port, path, body) = request.target();
        let json = ("content-type".to_owned(), "application/json".to_owned());
        let http = Http {
            port: port.to_owned(),
            h2: false,
            tls: None,
            method: if body.is_some() { "POST" } else { "GET" }.to_owned(),
            path: path.to_owned(),
            headers: body.is_some().then_some(json).into_iter().collect(),
            body: body.map(|body| body.to_string()).unwrap_or_default().into(),
        };
        let step = Step {
            on: self.node.to_owned(),
            says: String::new(),
            sensitive: false,
            timeout_ms,
            act: Act::Http(http),
        };
        let answer = self.runner.act(step).await.answer;
        let response = answer.map_err(|failure| failure.message)?;
        let body: Json = serde_json::from_slice(&response.body)
            .unwrap_or_else(|_| String::from_utf8_lossy(&response.body).trim().into());
        let rpc_error = body
            .get("error")
            .filter(|error| request.method.is_some() && !error.is_null());
        let (name, code) = (request.name(), response.code);
        match rpc_error {
            Some(error) => Err(format!("{name} failed: {:.200}", error.to_string())),
            // A health endpoint may answer "not caught up" with an error status.
            None if (200..300).contains(&code) || request.equals.is_some() => Ok(body),
            None => Err(format!(
                "{name} returned HTTP {code}: {:.200}",
                body.to_string()
            )),
        }
    }
}

impl Request {
    fn name(&self) -> &str {
        self.method.as_deref().unwrap_or(self.target().1)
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

    /// Reads a number, a decimal or hexadecimal string, or the length of a list.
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
