//! Sends the requests that `plugin.yaml` lists under `send` and `setup`, in order. A request can use the results of earlier requests.

use std::collections::BTreeMap;

use chain_plugin_sdk::{Act, Step};
use minijinja::Value;
use serde_json::{Value as Json, json};

use super::requests::Client;
use crate::convert::from_json;
use crate::{Failure, stack};

/// If a request under `send` has this name, its result is used as the ID of the test transaction.
const TRANSACTION: &str = "transaction";
/// The field in the chain's stored state that records that all `setup` requests have succeeded.
const SETUP_DONE: &str = "setupDone";
const SETUP_TIMEOUT_MS: u32 = 120_000;

/// Returns whether the chain's stored state records that all `setup` requests have succeeded.
pub fn is_set_up(state: &str) -> bool {
    serde_json::from_str::<Json>(state).is_ok_and(|state| state.get(SETUP_DONE).is_some())
}

impl Client<'_> {
    /// Sends a test transaction with the requests that `plugin.yaml` lists under `send`. Returns the result of the request named
    /// `transaction`. If no request has that name, returns the result of the last request.
    pub async fn send_transaction(
        &mut self,
        calls: &[Json],
        timeout_ms: u32,
    ) -> Result<Json, Failure> {
        let (mut results, last) = self.send_all(calls, timeout_ms).await?;
        let id = results.remove(TRANSACTION).unwrap_or(last);
        if id.is_null() {
            return Err("the response to `send` has no transaction ID; check `pointer`".to_owned());
        }
        Ok(id)
    }

    /// Sends the requests that `plugin.yaml` lists under `setup`. Then records their success in the chain's stored state.
    pub async fn set_up(&mut self, calls: &[Json]) -> Result<(), Failure> {
        self.send_all(calls, SETUP_TIMEOUT_MS).await?;
        let step = Step {
            on: stack::CHAIN.to_owned(),
            says: String::new(),
            sensitive: false,
            timeout_ms: SETUP_TIMEOUT_MS,
            act: Act::Remember(json!({SETUP_DONE: true}).to_string()),
        };
        let answer = self.runner.act(step).await.answer;
        answer.map(drop).map_err(|failure| failure.message)
    }

    /// Sends the requests in order. Returns the result of each request that has a name, and also the result of the last request.
    async fn send_all(
        &mut self,
        calls: &[Json],
        timeout_ms: u32,
    ) -> Result<(BTreeMap<String, Json>, Json), Failure> {
        let (mut results, mut last) = (BTreeMap::<String, Json>::new(), Json::Null);
        for call in calls {
            last = self.value(call, timeout_ms).await?;
            if let Some(name) = call.get("name").and_then(Json::as_str) {
                results.insert(name.to_owned(), last.clone());
                let values = results.iter().map(|(name, value)| (name, from_json(value)));
                self.scope.insert("results", Value::from_pairs(values));
            }
        }
        Ok((results, last))
    }
}
