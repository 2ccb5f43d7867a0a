//! Answers the page's questions about logs and transactions.

use std::cell::RefCell;
use std::collections::BTreeMap;
use std::rc::Rc;
use std::time::Duration;

use anyhow::{Context as _, anyhow};
use chain_engine::stored::ChainContext;
use futures::stream::{self, StreamExt as _};
use serde_json::{Value, json};
use tokio::sync::mpsc;

use super::board::{Lookup, Question};
use super::node_log::NodeLogs;
use super::search;

/// The timeout for one answer.
const TIMEOUT: Duration = Duration::from_secs(10);

/// The maximum number of concurrent lookups.
const AT_ONCE: usize = 8;

/// The chains that the observer has loaded, by name.
pub type Loaded = Rc<RefCell<BTreeMap<String, ChainContext>>>;

/// Answers requests until the server stops.
pub async fn answer_all(logs: NodeLogs, loaded: Loaded, mut requests: mpsc::Receiver<Lookup>) {
    let requests = stream::poll_fn(|context| requests.poll_recv(context));
    let reply = async |request: Lookup| {
        let answering = Box::pin(answer(&logs, &loaded, request.chain, request.question));
        let answer = tokio::time::timeout(TIMEOUT, answering).await;
        let answer =
            answer.unwrap_or_else(|_| Err(anyhow!("timed out after {} s", TIMEOUT.as_secs())));
        let answer = answer.unwrap_or_else(|error| json!({"problem": format!("{error:#}")}));
        // Ignore the error if the page was closed in the meantime.
        let _ = request.reply.send(answer.to_string().into());
    };
    requests.for_each_concurrent(AT_ONCE, reply).await;
}

async fn answer(
    logs: &NodeLogs,
    loaded: &Loaded,
    chain: String,
    question: Question,
) -> anyhow::Result<Value> {
    match question {
        Question::Log { node, container } => logs.tail(&[chain, node, container]).await,
        Question::Transaction(id) => {
            let stored = loaded.borrow().get(&chain).cloned();
            search::transaction(
                &stored.with_context(|| format!("chain {chain:?} has no running node"))?,
                &id,
            )
            .await
        }
    }
}
