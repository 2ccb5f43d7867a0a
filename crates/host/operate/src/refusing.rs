//! A step executor for calls that must not contact the chain: during rendering, or without a cluster.

use std::time::Duration;

use serde_json::Value;

use super::operate::{StepExecutor, failure};
use chain_model::tls::TlsSettings;
use chain_runtime::contract::Subject;
use chain_runtime::contract::operate::{Failure, Http, Response};

/// A step executor that refuses all steps.
pub struct Refusing {
    /// The reason given in the failure message.
    pub why: &'static str,
    /// The current time as reported to operations.
    pub now_ms: u64,
}

/// The executor for a chain that is not running or should not be contacted.
pub const NOT_ASKED: Refusing = Refusing {
    why: "requests to the chain are not available in this call",
    now_ms: 0,
};

impl Refusing {
    fn refuse(&self) -> Result<Response, Failure> {
        Err(failure("offline", self.why))
    }
}

impl StepExecutor for Refusing {
    async fn exec(
        &self,
        _on: &Subject,
        _container: &str,
        _command: &[String],
        _stdin: &[u8],
        _tty: bool,
        _timeout: Duration,
    ) -> Result<Response, Failure> {
        self.refuse()
    }

    async fn http(
        &self,
        _on: &Subject,
        _port: u16,
        _request: &Http,
        _tls: Option<TlsSettings>,
        _timeout: Duration,
    ) -> Result<Response, Failure> {
        self.refuse()
    }

    async fn logs(
        &self,
        _on: &Subject,
        _container: &str,
        _since_ms: u64,
        _limit: u32,
        _timeout: Duration,
    ) -> Result<Response, Failure> {
        self.refuse()
    }

    async fn wait(
        &self,
        _on: &Subject,
        _condition: &Value,
        _timeout: Duration,
    ) -> Result<Response, Failure> {
        self.refuse()
    }

    async fn remember(
        &self,
        _on: &Subject,
        _key: &str,
        _state: Value,
    ) -> Result<Response, Failure> {
        self.refuse()
    }

    async fn amend(&self, _patch: Value) -> Result<Response, Failure> {
        self.refuse()
    }

    async fn renew(&self, _on: &Subject, _items: &[String]) -> Result<Response, Failure> {
        self.refuse()
    }

    fn now_ms(&self) -> u64 {
        self.now_ms
    }

    fn says(&self, _on: &Subject, _text: &str) {}
}
