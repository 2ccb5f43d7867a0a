//! Fake nodes for testing plugin hooks. They give the same response to every request, and use a simulated clock.

use std::cell::Cell;
use std::fmt;
use std::time::Duration;

use chain_model::tls::TlsSettings;
use chain_operate::operate::{StepExecutor, done, failure};
use chain_runtime::contract::Subject;
use chain_runtime::contract::operate::{Failure, Http, Response};
use serde_json::Value;

use crate::check::rehearsal::CREATED_MS;

/// The number of steps, such as requests or sleeps, that take their normal simulated time. Each later step advances the clock by an hour,
/// so that a polling hook reaches its timeout quickly.
const PACED_STEPS: u32 = 50;
const HOUR_MS: u64 = 3_600_000;

/// How the nodes respond.
#[derive(Debug, Clone, Copy)]
pub enum Behavior {
    /// Every request fails.
    Unreachable,
    /// Every request succeeds, with an empty JSON object as its output.
    Empty,
}

impl fmt::Display for Behavior {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Unreachable => "no node responds",
            Self::Empty => "nodes respond with `{}`",
        })
    }
}

/// Simulates the steps that a hook requests, such as HTTP requests and commands in pods. Sends no real requests, and does not change the
/// chain.
pub struct SimulatedNodes {
    behavior: Behavior,
    now_ms: Cell<u64>,
    steps: Cell<u32>,
}

impl SimulatedNodes {
    pub fn new(behavior: Behavior) -> Self {
        Self {
            behavior,
            now_ms: Cell::new(CREATED_MS + HOUR_MS),
            steps: Cell::new(0),
        }
    }

    fn advance(&self, duration: Duration) {
        self.steps.set(self.steps.get().saturating_add(1));
        let ms = if self.steps.get() > PACED_STEPS {
            HOUR_MS
        } else {
            u64::try_from(duration.as_millis()).unwrap_or(HOUR_MS)
        };
        self.now_ms.set(self.now_ms.get().saturating_add(ms));
    }

    fn respond(&self, code: i32) -> Result<Response, Failure> {
        self.advance(Duration::from_millis(100));
        match self.behavior {
            Behavior::Unreachable => Err(failure("refused", "connection refused")),
            Behavior::Empty => Ok(Response {
                code,
                body: b"{}".to_vec(),
                ..done()
            }),
        }
    }
}

impl StepExecutor for SimulatedNodes {
    async fn exec(
        &self,
        _on: &Subject,
        _container: &str,
        _command: &[String],
        _stdin: &[u8],
        _tty: bool,
        _timeout: Duration,
    ) -> Result<Response, Failure> {
        self.respond(0)
    }

    async fn http(
        &self,
        _on: &Subject,
        _port: u16,
        _request: &Http,
        _tls: Option<TlsSettings>,
        _timeout: Duration,
    ) -> Result<Response, Failure> {
        self.respond(200)
    }

    async fn logs(
        &self,
        _on: &Subject,
        _container: &str,
        _since_ms: u64,
        _limit: u32,
        _timeout: Duration,
    ) -> Result<Response, Failure> {
        self.respond(0)
    }

    async fn wait(&self, _on: &Subject, _: &Value, _: Duration) -> Result<Response, Failure> {
        self.respond(0)
    }

    async fn remember(&self, _on: &Subject, _key: &str, _: Value) -> Result<Response, Failure> {
        Ok(done())
    }

    async fn amend(&self, _patch: Value) -> Result<Response, Failure> {
        Ok(done())
    }

    async fn renew(&self, _on: &Subject, _items: &[String]) -> Result<Response, Failure> {
        Ok(done())
    }

    async fn sleep(&self, duration: Duration) {
        self.advance(duration);
    }

    fn now_ms(&self) -> u64 {
        self.now_ms.get()
    }

    fn says(&self, _on: &Subject, _text: &str) {}
}
