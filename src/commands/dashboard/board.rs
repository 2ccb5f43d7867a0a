//! The state that the dashboard's HTTP server shares with the task that observes the chains. It holds the page's data, whether a page is
//! open, and the pending lookups.

use std::time::Duration;

use bytes::Bytes;
use tokio::sync::{mpsc, oneshot, watch};
use tokio::time::{Instant, timeout};

/// The timeout of a long-polling request.
const LONGEST_WAIT: Duration = Duration::from_secs(20);

/// How long a page counts as open after its last request.
const PATIENCE: Duration = Duration::from_secs(45);

/// A versioned JSON snapshot of the page's state.
#[derive(Debug, Clone, Default)]
pub struct Snapshot {
    /// Increases with each change. 0 before the first snapshot.
    pub version: u64,
    /// The JSON document, which also contains the version.
    pub json: Bytes,
}

/// What the page asks about a chain.
#[derive(Debug, PartialEq, Eq)]
pub enum Question {
    /// The last lines of a log. An empty `container` selects the default container.
    Log { node: String, container: String },
    /// The outcome of the transaction with this ID.
    Transaction(String),
}

/// A question that waits for its answer.
#[derive(Debug)]
pub struct Lookup {
    /// The name of the chain.
    pub chain: String,
    /// What the page asks.
    pub question: Question,
    /// Receives the JSON response.
    pub reply: oneshot::Sender<Bytes>,
}

/// The channels between the HTTP server, the observer and the task that answers lookups.
#[derive(Debug)]
pub struct Board {
    state: watch::Sender<Snapshot>,
    last_look: watch::Sender<Option<Instant>>,
    lookups: mpsc::Sender<Lookup>,
}

impl Board {
    /// Creates an empty board and the receiver of its lookups.
    pub fn new() -> (Self, mpsc::Receiver<Lookup>) {
        let (lookups, requests) = mpsc::channel(16);
        let board = Self {
            state: watch::Sender::new(Snapshot::default()),
            last_look: watch::Sender::new(None),
            lookups,
        };
        (board, requests)
    }

    /// Publishes a new snapshot.
    pub fn show(&self, snapshot: Snapshot) {
        self.state.send_replace(snapshot);
    }

    /// Waits for a snapshot newer than version `after`, and returns the current snapshot on timeout. With this long polling, an open
    /// page always has a request in flight.
    pub(crate) async fn newer_than(&self, after: u64) -> Snapshot {
        self.last_look.send_replace(Some(Instant::now()));
        let mut state = self.state.subscribe();
        let newer = state.wait_for(|snapshot| snapshot.version > after);
        let newer = timeout(LONGEST_WAIT, newer).await;
        if let Ok(Ok(found)) = newer {
            return found.clone();
        }
        self.state.borrow().clone()
    }

    /// Waits until a page is open.
    pub async fn viewer(&self) {
        let mut looks = self.last_look.subscribe();
        let is_open = |at: &Option<Instant>| at.is_some_and(|at| at.elapsed() < PATIENCE);
        // This cannot fail, because `self` owns the sender.
        let _ = looks.wait_for(is_open).await;
    }

    /// Returns the answer as JSON, or `None` if the program is ending.
    pub async fn ask(&self, chain: String, question: Question) -> Option<Bytes> {
        let (reply, answer) = oneshot::channel();
        let request = Lookup {
            chain,
            question,
            reply,
        };
        self.lookups.send(request).await.ok()?;
        answer.await.ok()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    fn snapshot(version: u64) -> Snapshot {
        Snapshot {
            version,
            json: Bytes::new(),
        }
    }

    #[tokio::test]
    async fn a_request_waits_for_news() {
        let (board, _lookups) = Board::new();
        board.show(snapshot(1));
        assert_eq!(board.newer_than(0).await.version, 1, "at once");
        let later = async {
            tokio::time::sleep(Duration::from_millis(20)).await;
            board.show(snapshot(2));
        };
        let (seen, ()) = tokio::join!(board.newer_than(1), later);
        assert_eq!(seen.version, 2);
    }

    #[tokio::test]
    async fn nobody_is_asked_while_nobody_looks() {
        let (board, _lookups) = Board::new();
        let waits = timeout(Duration::from_millis(20), board.viewer());
        assert!(waits.await.is_err());
        board.show(snapshot(1));
        board.newer_than(0).await;
        board.viewer().await;
    }
}
