//! The section `requests` of `plugin.yaml`.

use std::collections::{BTreeMap, BTreeSet};

use chain_model::object::set;
use chain_plugin_sdk::descriptor::Descriptor;
use plugin_yaml::{Kind, Node};
use serde::Deserialize;
use serde_json::{Map, Value, json};

use super::files::Templates;
use super::keys::Key;
use super::manifest::{ManifestError, error_at, extract_templates, invalid};

/// The names of the requests that may consist of several calls. In `plugin.yaml`, such a request can be a list.
const SEQUENCES: [&str; 2] = ["send", "setup"];

/// The fields of the section. [`Requests::settings`] validates their values.
#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
pub struct Requests {
    /// The headers of all requests.
    headers: BTreeMap<String, String>,
    pub height: Option<Value>,
    pub peers: Option<Value>,
    pub caught_up: Option<Value>,
    pub send: Option<Value>,
    receipt: Option<Value>,
    pub setup: Option<Value>,
}

#[derive(Default, Deserialize)]
#[serde(default, rename_all = "camelCase", deny_unknown_fields)]
struct Request {
    port: Option<String>,
    path: Option<String>,
    method: Option<String>,
    params: Option<Value>,
    body: Option<Value>,
    pointer: Option<String>,
    equals: Option<Value>,
    id: Option<String>,
    name: Option<String>,
    ignore_error: Option<String>,
}

/// For each request, the names of the secret keys that its templates read.
#[derive(Default)]
pub struct UsedKeys(BTreeMap<String, BTreeSet<String>>);

impl UsedKeys {
    /// Returns the names of the secret keys that are needed to send the requests of `hook`.
    pub fn of_hook(&self, hook: &str) -> Vec<String> {
        let is_sent = |request: &str| match request {
            "send" | "receipt" => hook == "test",
            "setup" => hook == "setup",
            _ => true,
        };
        let sent = self.0.iter().filter(|(request, _)| is_sent(request));
        let names: BTreeSet<&String> = sent.flat_map(|(_, names)| names).collect();
        names.into_iter().cloned().collect()
    }
}

impl Requests {
    /// Validates the requests, and returns the engine's settings for them.
    pub fn settings(
        &self,
        root: &Node,
        stack: &Descriptor,
        keys: &BTreeMap<String, Key>,
        templates: &mut Templates,
    ) -> Result<(Map<String, Value>, UsedKeys), ManifestError> {
        let (mut settings, mut used) = (Map::new(), UsedKeys::default());
        let Some(section) = root.get("requests") else {
            return Ok((settings, used));
        };
        let headers = section.get("headers").filter(|_| !self.headers.is_empty());
        let mut headers = headers.map(|node| extract_templates(node, templates));
        if let Some(headers) = &mut headers {
            let read = used.0.entry("headers".to_owned()).or_default();
            let marked = mark(headers, templates, (keys, &[]), read);
            marked.map_err(|message| error_at(root, "requests", "headers", &message))?;
        }
        let entries = section.entries().iter();
        for entry in entries.filter(|entry| entry.key != "headers" && !entry.value.is_null()) {
            let name = entry.key.as_str();
            let fail = |message: String| error_at(root, "requests", name, &message);
            let is_sequence = SEQUENCES.contains(&name);
            let nodes: Vec<&Node> = match &entry.value.kind {
                Kind::List(_) if is_sequence => {
                    entry.value.items().iter().map(AsRef::as_ref).collect()
                }
                _ => vec![&*entry.value],
            };
            // If this is the request `receipt`, collect the names of the calls in the request `send`. The templates of `receipt` may read
            // the results of those calls.
            let sent = self
                .send
                .iter()
                .filter_map(Value::as_array)
                .flatten()
                .filter(|_| name == "receipt");
            let sent = sent.filter_map(|call| Some(call.get("name")?.as_str()?.to_owned()));
            let (mut calls, mut results) = (Vec::new(), sent.collect::<Vec<_>>());
            for node in nodes {
                let request: Request = node
                    .read()
                    .map_err(|error| invalid(&error, &format!("requests.{name}: ")))?;
                let port = self.check(name, &request, stack).map_err(fail)?;
                let mut call = extract_templates(node, templates);
                let read = used.0.entry(name.to_owned()).or_default();
                mark(&mut call, templates, (keys, &results), read).map_err(fail)?;
                results.extend(request.name);
                if let Some(headers) = &headers {
                    set(&mut call, &[], "headers", headers.clone());
                }
                set(&mut call, &[], "port", json!(port));
                set(
                    &mut call,
                    &[],
                    "label",
                    json!(request.path.unwrap_or_default()),
                );
                calls.push(call);
            }
            let value = match calls.first() {
                None => return Err(fail("the list needs at least one call".to_owned())),
                Some(_) if is_sequence => Value::Array(calls),
                Some(call) => call.clone(),
            };
            settings.insert(name.to_owned(), value);
        }
        Ok((settings, used))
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
        } else if (request.name.is_some() || request.ignore_error.is_some())
            && !SEQUENCES.contains(&name)
        {
            "only the calls of `send` and `setup` have `name` and `ignoreError`"
        } else if request.ignore_error.as_deref() == Some("") {
            "`ignoreError` needs a part of the error's text"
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

/// Finds the templates in `value` that use the variable `secrets` or `results`, and flags them for the template engine. Collects the names
/// of the used secret keys in the set `read`. Fails if a template uses an undeclared secret key. Also fails if a template uses a result
/// that no earlier call produces.
fn mark(
    value: &mut Value,
    templates: &Templates,
    (keys, results): (&BTreeMap<String, Key>, &[String]),
    read: &mut BTreeSet<String>,
) -> Result<(), String> {
    let name = value.get("$template").and_then(Value::as_str);
    let Some(source) = name.and_then(|name| templates.get(name)) else {
        let children: Vec<&mut Value> = match value {
            Value::Array(items) => items.iter_mut().collect(),
            Value::Object(entries) => entries.values_mut().collect(),
            _ => Vec::new(),
        };
        let mut children = children.into_iter();
        return children.try_for_each(|child| mark(child, templates, (keys, results), read));
    };
    for name in members(source, "results") {
        if results.iter().all(|earlier| earlier != name) {
            return Err(format!(
                "`results.{name:.80}` must be the `name` of an earlier call"
            ));
        }
        set(value, &[], "$result", json!(true));
    }
    for name in members(source, "secrets") {
        let key = keys.get(name);
        if !key.is_some_and(|key| key.kinds.iter().any(|kind| kind == "chain")) {
            return Err(format!(
                "`secrets.{name:.80}` must name an entry of `keys` with `kinds: [chain]`"
            ));
        }
        read.insert(name.to_owned());
        set(value, &[], "$secret", json!(true));
    }
    Ok(())
}

/// Searches the tags of a template for `VARIABLE.NAME` and `VARIABLE['NAME']`, and returns each `NAME`.
fn members<'a>(source: &'a str, variable: &'a str) -> impl Iterator<Item = &'a str> {
    let is_word = |character: char| character.is_alphanumeric() || character == '_';
    source
        .match_indices(variable)
        .filter_map(move |(start, _)| {
            let (before, rest) = source.split_at(start);
            let is_in_tag = before.rfind("{{").max(before.rfind("{%"))
                > before.rfind("}}").max(before.rfind("%}"));
            if !is_in_tag || before.ends_with(|last| is_word(last) || last == '.') {
                return None;
            }
            let rest = rest.strip_prefix(variable)?;
            match rest.strip_prefix('.') {
                Some(name) => name.split(|next| !is_word(next)).next(),
                None => rest.strip_prefix('[')?.split(['\'', '"']).nth(1),
            }
        })
}

#[cfg(test)]
mod tests {
    use super::members;

    #[test]
    fn only_the_variable_itself_names_a_key() {
        let source = "/secrets.a {{ secrets.b ~ secrets['c-d'] ~ options.secrets.e ~ my_secrets.f }} secrets.g";
        assert_eq!(members(source, "secrets").collect::<Vec<_>>(), ["b", "c-d"]);
    }
}
