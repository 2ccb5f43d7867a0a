//! Sends a single request, with retries. Tests can stop the process before and after a write (crash points).

use std::time::Duration;

use bytes::Bytes;
use http::{Method, Request, header};
use kube::client::Body;
use serde_json::Value;

use super::JSON;
use super::call_error::CallError;
use crate::connect::Connection;
use crate::error::{ClientError, ClusterError};
use crate::object_api::ApiKind;
use chain_model::redact;
use chain_process::crash;
use chain_process::log_target::BODY;

/// The maximum number of attempts per request.
const ATTEMPTS: u32 = 6;
/// The delay after the first attempt. It doubles with each retry.
const FIRST_PAUSE: Duration = Duration::from_millis(100);
/// The maximum backoff delay.
const LONGEST_BACKOFF: Duration = Duration::from_secs(2);
/// The maximum delay, even if `Retry-After` asks for more.
const LONGEST_PAUSE: Duration = Duration::from_secs(10);

/// One request to the API server.
pub(super) struct Call<'a> {
    /// The Kubernetes verb, for messages and suggested Roles.
    pub(super) verb: &'static str,
    pub(super) method: Method,
    pub(super) path: String,
    pub(super) kind: Option<&'a ApiKind>,
    pub(super) namespace: &'a str,
    pub(super) name: &'a str,
    pub(super) content_type: &'static str,
    pub(super) accept: &'static str,
    pub(super) body: Vec<u8>,
    /// Whether the request may modify stored objects. Tests can simulate a crash before and after such a request.
    pub(super) writes: bool,
}

impl<'a> Call<'a> {
    /// A JSON request for a path. It has no body and writes nothing.
    pub(super) fn new(verb: &'static str, method: Method, path: String) -> Self {
        Self {
            verb,
            method,
            path,
            kind: None,
            namespace: "",
            name: "",
            content_type: JSON,
            accept: JSON,
            body: Vec::new(),
            writes: false,
        }
    }

    /// Sets the object that the request is about, for use in messages. `name` is empty if the request is for a collection.
    pub(super) fn about(mut self, kind: &'a ApiKind, namespace: &'a str, name: &'a str) -> Self {
        (self.kind, self.namespace, self.name) = (Some(kind), namespace, name);
        self
    }

    /// Describes the request's target for messages: `configmap/chain-x`, `statefulsets.apps` or the path.
    pub(super) fn what(&self) -> String {
        match (self.kind, self.name) {
            (Some(kind), "") if kind.group.is_empty() => kind.plural.clone(),
            (Some(kind), "") => format!("{}.{}", kind.plural, kind.group),
            (Some(kind), name) => kind.show(name),
            (None, _) => self.path.split('?').next().unwrap_or_default().to_owned(),
        }
    }

    async fn check_guard(&self) -> Result<(), ClusterError> {
        match self.kind.filter(|_| self.writes) {
            Some(kind) => Ok(crate::write_guard::check(kind, self.namespace, self.name).await?),
            None => Ok(()),
        }
    }

    /// Logs a body without its secrets, for `-v=8`. Streams, such as watches and logs, never pass through here.
    fn log_body(&self, direction: &str, body: &[u8]) {
        if !body.is_empty() {
            tracing::trace!(
                target: BODY,
                "{} {} {direction}: {}",
                self.method,
                self.what(),
                redact::api_body(self.kind.map_or("", |kind| &kind.kind), body)
            );
        }
    }

    /// Returns the error for a response that is not valid JSON.
    pub(super) fn invalid_response(&self, source: serde_json::Error) -> ClusterError {
        ClusterError::InvalidResponse {
            what: self.what(),
            source,
        }
    }
}

impl Connection {
    /// Sends a request with retries, and parses the response. Tests can simulate a crash before and after a write.
    pub(super) async fn call(&self, call: &Call<'_>) -> Result<Value, ClusterError> {
        let answer = self.call_for_bytes(call).await?;
        serde_json::from_slice(&answer).map_err(|source| call.invalid_response(source))
    }

    /// Like [`Connection::call`], but returns the raw response body.
    pub(super) async fn call_for_bytes(&self, call: &Call<'_>) -> Result<Bytes, ClusterError> {
        call.check_guard().await?;
        if call.writes {
            crash::point(format_args!(
                "before {} {} {}",
                call.method,
                call.namespace,
                call.what()
            ));
        }
        let result = self.send_with_retries(call).await;
        if call.writes {
            crash::point(format_args!(
                "after {} {} {}",
                call.method,
                call.namespace,
                call.what()
            ));
        }
        result
    }

    async fn send_with_retries(&self, call: &Call<'_>) -> Result<Bytes, ClusterError> {
        let mut pause = FIRST_PAUSE;
        let (mut attempt, start) = (1, tokio::time::Instant::now());
        loop {
            let (error, retry_after) = match self.send_once(call, attempt).await {
                Ok(answer) => return Ok(answer),
                Err(CallError::Permanent(error)) => return Err(error),
                Err(CallError::Transient(error, retry_after)) => (error, retry_after),
            };
            if attempt >= ATTEMPTS && !super::outage::is_tolerated(&error, start.elapsed()) {
                return Err(error);
            }
            tokio::time::sleep(retry_after.unwrap_or(pause).min(LONGEST_PAUSE)).await;
            pause = pause.saturating_mul(2).min(LONGEST_BACKOFF);
            attempt += 1;
            call.check_guard().await?;
        }
    }

    async fn send_once(&self, call: &Call<'_>, attempt: u32) -> Result<Bytes, CallError> {
        let mut request = Request::builder()
            .method(call.method.clone())
            .uri(&call.path)
            .header(header::ACCEPT, call.accept);
        if !call.body.is_empty() {
            request = request.header(header::CONTENT_TYPE, call.content_type);
        }
        let request = request
            .body(Body::from(call.body.clone()))
            .map_err(|error| self.unreachable(call, attempt, kube::Error::HttpError(error).into()))
            .map_err(CallError::Permanent)?;
        // The semaphore is never closed. If it were, the request would just bypass the limit.
        let _permit = self.in_flight.acquire().await.ok();
        call.log_body("request", &call.body);
        let exchange = async {
            let response = self.requests.send(request).await?;
            let status = response.status();
            let retry_after = response
                .headers()
                .get(header::RETRY_AFTER)
                .and_then(|v| v.to_str().ok())
                .and_then(|v| v.parse().ok())
                .map(Duration::from_secs);
            let bytes = response.into_body().collect_bytes().await?;
            Ok::<_, kube::Error>((status, retry_after, bytes))
        };
        let answer = tokio::time::timeout(self.request_timeout, exchange).await;
        let (status, retry_after, bytes) = match answer {
            Err(_) => {
                let error = ClusterError::Timeout {
                    server: self.server.clone(),
                    what: format!("{} {}", call.verb, call.what()),
                    after: self.request_timeout,
                };
                return Err(CallError::Transient(error, None));
            }
            Ok(Err(error)) => {
                let permanent = matches!(error, kube::Error::Auth(_) | kube::Error::RustlsTls(_));
                let error = ClientError::from(error);
                if let Some(plugin) = &self.credential_plugin
                    && error.is_from_credential_plugin()
                {
                    let error = ClusterError::credential_plugin(plugin, error);
                    return Err(CallError::Permanent(error));
                }
                let error = self.unreachable(call, attempt, error);
                return Err(if permanent {
                    CallError::Permanent(error)
                } else {
                    CallError::Transient(error, None)
                });
            }
            Ok(Ok(answer)) => answer,
        };
        call.log_body("response", &bytes);
        if status.is_success() {
            return Ok(bytes);
        }
        Err(self.classify(call, attempt, status, retry_after, &bytes))
    }

    fn unreachable(&self, call: &Call<'_>, attempts: u32, source: ClientError) -> ClusterError {
        ClusterError::Unreachable {
            server: self.server.clone(),
            what: format!("{} {}", call.verb, call.what()),
            attempts,
            source,
        }
    }
}
