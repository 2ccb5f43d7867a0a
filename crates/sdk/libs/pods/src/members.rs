//! Asks a chain's own nodes for their state, for the hook `quorum`.

use chain_plugin_sdk::async_operation::join_all;

/// The `reason` text for a node that did not respond to a query.
pub const NO_RESPONSE: &str = "no response";

/// The maximum number of nodes that are all queried at once. In a larger chain, a sample of the nodes is queried first.
const MAX_FIRST_BATCH: usize = 25;

/// The size of the first sample of nodes to query in a large chain. If no node in the sample responds, the other nodes are not queried.
const SAMPLE: usize = 3;

/// Queries the nodes, and returns the answers of the nodes that respond. In a large chain, queries a sample of the nodes first, and stops
/// if none of them responds. This way, a user without permissions causes only a few failed requests.
pub async fn ask_all<'a, T, F: Future<Output = Option<T>>>(
    ids: &'a [String],
    ask: impl Fn(&'a String) -> F,
) -> Vec<T> {
    let stride = if ids.len() > MAX_FIRST_BATCH {
        ids.len().div_ceil(SAMPLE)
    } else {
        1
    };
    let mut answers = Vec::new();
    for is_sample in [true, false] {
        let batch = ids.iter().enumerate();
        let batch = batch.filter(|(index, _)| (index % stride == 0) == is_sample);
        let requests: Vec<F> = batch.map(|(_, id)| ask(id)).collect();
        answers.extend(join_all(requests).await.into_iter().flatten());
        if answers.is_empty() {
            break;
        }
    }
    answers
}

/// Returns the `reason` text for a node that is catching up, such as `block 120 of 187`.
pub fn behind(height: u64, newest: u64) -> String {
    format!("block {height} of {newest}")
}
