//! Sends JSON-RPC requests from operations to a client's HTTP port.
//!
//! The methods are the same in every version, so neither a console nor a shell is needed. If a connection breaks, the node may still
//! have executed the request, so check before you retry.

use std::collections::BTreeMap;

use chain_plugin_sdk::async_operation::{StepRunner, join_all};
use chain_plugin_sdk::{Act, Http, Outcome, Topology};
use serde_json::{Value, json};

use crate::operation::step;
use crate::{CLIENT, Extra};

/// The default request timeout in milliseconds.
pub const REQUEST_TIMEOUT_MS: u32 = 15_000;

/// An error from a JSON-RPC call.
#[derive(Debug, Clone, PartialEq, Eq)]
pub enum RpcError {
    /// The node sent no valid JSON-RPC response. It may or may not have executed the request.
    Unreachable(String),
    /// The node answered with this error message.
    Refused(String),
}

impl RpcError {
    /// Returns the error message.
    pub fn message(&self) -> &str {
        match self {
            Self::Unreachable(message) | Self::Refused(message) => message,
        }
    }
}

/// The result of a call.
pub type RpcResult = Result<Value, RpcError>;

/// Calls methods on the nodes of a chain, as steps of an operation.
#[derive(Debug, Clone)]
pub struct Client {
    /// Runs the steps.
    pub runner: StepRunner,
    /// The name of the JSON-RPC port.
    pub port: String,
    /// The request timeout in milliseconds.
    pub timeout_ms: u32,
}

impl Client {
    /// Creates a client for the port with this name.
    pub fn new(runner: StepRunner, port: String, timeout_ms: u32) -> Self {
        Self {
            runner,
            port,
            timeout_ms,
        }
    }

    /// Calls a method on one node. The parameter `says` is the progress message to show.
    pub async fn call(&self, node: &str, says: &str, method: &str, params: &Value) -> RpcResult {
        let step = step(
            node,
            says,
            self.timeout_ms,
            request(&self.port, method, params),
        );
        result(Some(&self.runner.act(step).await))
    }

    /// Calls a method once for each entry of `params`, in one request. The results are in the same order, and are null for
    /// calls that the node refused. Sends nothing if `params` is empty.
    pub async fn call_each(
        &self,
        node: &str,
        method: &str,
        params: Vec<Value>,
    ) -> Result<Vec<Value>, RpcError> {
        if params.is_empty() {
            return Ok(Vec::new());
        }
        let ids: Vec<String> = (0..params.len()).map(|id| id.to_string()).collect();
        let calls = ids.iter().zip(params);
        let calls = calls.map(
            |(id, params)| json!({"jsonrpc": "2.0", "id": id, "method": method, "params": params}),
        );
        let step = step(
            node,
            "",
            self.timeout_ms,
            post(&self.port, &calls.collect()),
        );
        let mut by_id = results(&self.runner.act(step).await)?;
        Ok(ids
            .iter()
            .map(|id| by_id.remove(id).unwrap_or_default())
            .collect())
    }

    /// Calls a method on several nodes in parallel. The results are in the order of the nodes.
    pub async fn call_all(
        &self,
        nodes: &[String],
        says: &str,
        method: &str,
        params: &Value,
    ) -> Vec<RpcResult> {
        join_all(
            nodes
                .iter()
                .map(|node| self.call(node, says, method, params)),
        )
        .await
    }
}

/// Returns the name of the client's JSON-RPC port.
pub fn port(topology: &Topology) -> String {
    Extra::of(topology)
        .port(CLIENT, "rpc")
        .map_or_else(|| "rpc".to_owned(), |port| port.name.clone())
}

/// Builds an HTTP request that calls one method.
pub fn request(port: &str, method: &str, params: &Value) -> Act {
    let body = json!({"jsonrpc": "2.0", "id": 1, "method": method, "params": params});
    post(port, &body)
}

/// Builds one HTTP request that calls several methods. Each method may appear only once.
pub fn batch(port: &str, calls: &[(&str, Value)]) -> Act {
    let calls = calls.iter().map(|(method, params)| {
        // The method name serves as the request ID, so responses need no lookup table.
        json!({"jsonrpc": "2.0", "id": method, "method": method, "params": params})
    });
    post(port, &calls.collect())
}

fn post(port: &str, body: &Value) -> Act {
    Act::Http(Http {
        port: port.to_owned(),
        h2: false,
        tls: None,
        method: "POST".to_owned(),
        path: "/".to_owned(),
        headers: vec![("content-type".to_owned(), "application/json".to_owned())],
        body: body.to_string().into_bytes(),
    })
}

/// Extracts the result from the response to a [`request`].
pub fn result(outcome: Option<&Outcome>) -> Result<Value, RpcError> {
    let unreachable = |why: String| RpcError::Unreachable(why);
    let outcome = outcome.ok_or_else(|| unreachable("the host returned no result".to_owned()))?;
    let response = outcome
        .answer
        .as_ref()
        .map_err(|failure| unreachable(failure.message.clone()))?;
    let body: Option<Value> = serde_json::from_slice(&response.body).ok();
    let Some(Value::Object(mut body)) = body else {
        return Err(unreachable(format!(
            "HTTP status {} without a JSON-RPC response",
            response.code
        )));
    };
    if let Some(error) = body.get("error").filter(|error| !error.is_null()) {
        let words = error.get("message").and_then(Value::as_str);
        return Err(RpcError::Refused(
            words.map_or_else(|| error.to_string(), str::to_owned),
        ));
    }
    body.remove("result").ok_or_else(|| {
        unreachable("the JSON-RPC response has neither a result nor an error".to_owned())
    })
}

/// Extracts the results from the response to a [`batch`], by method. Calls that the node rejected are omitted.
pub fn results(outcome: &Outcome) -> Result<BTreeMap<String, Value>, RpcError> {
    let response = outcome
        .answer
        .as_ref()
        .map_err(|failure| RpcError::Unreachable(failure.message.clone()))?;
    let Ok(Value::Array(answers)) = serde_json::from_slice(&response.body) else {
        // Extract the error from a response that is not a list. A server answers a batch with a single error if it does not support
        // batches, or if it is not an Ethereum client.
        let why = result(Some(outcome)).err();
        let unknown = || {
            RpcError::Unreachable(
                "the node returned a single response to a batch request".to_owned(),
            )
        };
        return Err(why.unwrap_or_else(unknown));
    };
    let answers = answers.into_iter().filter_map(|mut answer| {
        let method = answer.get("id")?.as_str()?.to_owned();
        Some((method, answer.as_object_mut()?.remove("result")?))
    });
    Ok(answers.collect())
}

/// Parses a JSON-RPC quantity: `0x` and hex digits.
pub fn quantity(value: &Value) -> Option<u64> {
    let digits = value.as_str()?.strip_prefix("0x")?;
    u64::from_str_radix(digits, 16).ok()
}

/// An amount in wei. Amounts above 2^128 saturate.
pub fn wei(value: &Value) -> Option<u128> {
    match u128::from_str_radix(value.as_str()?.strip_prefix("0x")?, 16) {
        Ok(amount) => Some(amount),
        Err(error) => (*error.kind() == std::num::IntErrorKind::PosOverflow).then_some(u128::MAX),
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use chain_plugin_sdk::{Failure, Response};

    fn answer(body: &str) -> Outcome {
        Outcome {
            at_ms: 0,
            answer: Ok(Response {
                code: 200,
                body: body.as_bytes().to_vec(),
                more: "{}".to_owned(),
            }),
        }
    }

    #[test]
    fn a_result_may_be_null_but_not_absent() {
        let null = answer(r#"{"jsonrpc":"2.0","id":1,"result":null}"#);
        assert_eq!(result(Some(&null)), Ok(Value::Null));
        let none = answer(r#"{"jsonrpc":"2.0","id":1}"#);
        assert!(matches!(result(Some(&none)), Err(RpcError::Unreachable(_))));
    }

    #[test]
    fn a_refusal_is_told_apart_from_a_lost_connection() {
        let refused =
            answer(r#"{"id":1,"error":{"code":-32601,"message":"the method does not exist"}}"#);
        let fault = result(Some(&refused)).unwrap_err();
        assert_eq!(fault, RpcError::Refused("the method does not exist".into()));
        let lost = Outcome {
            at_ms: 0,
            answer: Err(Failure {
                kind: "timeout".to_owned(),
                message: "no answer".to_owned(),
            }),
        };
        for outcome in [Some(&lost), Some(&answer("<html>")), None] {
            assert!(matches!(result(outcome), Err(RpcError::Unreachable(_))));
        }
    }

    #[test]
    fn a_batch_has_the_results_of_the_calls_that_were_taken() {
        let Act::Http(http) = batch("rpc", &[("a", json!([])), ("b", json!(["latest"]))]) else {
            panic!("no request")
        };
        let body: Value = serde_json::from_slice(&http.body).unwrap();
        assert_eq!(body[1]["params"], json!(["latest"]));
        let both = answer(r#"[{"id":"b","error":{"message":"no"}},{"id":"a","result":"0x1"}]"#);
        let both = results(&both).unwrap();
        assert_eq!(both, BTreeMap::from([("a".to_owned(), json!("0x1"))]));
        let none = answer(r#"{"id":null,"error":{"message":"no batches"}}"#);
        assert_eq!(results(&none).unwrap_err().message(), "no batches");
    }

    #[test]
    fn numbers_are_hexadecimal() {
        assert_eq!(quantity(&json!("0x1f")), Some(31));
        assert_eq!(quantity(&json!("31")), None);
        assert_eq!(quantity(&json!(31)), None);
    }
}
