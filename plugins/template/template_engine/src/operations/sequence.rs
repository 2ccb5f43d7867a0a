//! Sends the calls of `send` and `setup` in order. A call can read the results of earlier calls.

use std::collections::BTreeMap;

use chain_plugin_sdk::{Act, Step};
use minijinja::Value;
use serde_json::{Value as Json, json};

use super::requests::Client;
use crate::convert::from_json;
use crate::{Failure, stack};

/// The name of the call whose result is the ID of the test transaction.
const TRANSACTION: &str = "transaction";
/// The state of a chain whose setup has finished.
const SETUP_DONE: &str = "setupDone";
const SETUP_TIMEOUT_MS: u32 = 120_000;

/// Whether the remembered state of the chain shows a finished setup.
pub fn is_set_up(state: &str) -> bool {
    serde_json::from_str::<Json>(state).is_ok_and(|state| state.get(SETUP_DONE).is_some())
}

impl Client<'_> {
    /// Sends the calls of `send`. Returns the result of the call named `transaction`, or else of the last call.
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

    /// Sends the calls of `setup`, and records that they have succeeded.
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

    /// Returns the results of the named calls, and the result of the last call.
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
