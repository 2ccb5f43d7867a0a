//! Logs the steps of an operation: each step at `-v=2`, its command or request at `-v=6`, and HTTP bodies at `-v=8`.
//!
//! A step that is marked `sensitive` shows only its kind, result code and duration. Headers, and the input and output of
//! commands, are never logged.

use std::collections::HashMap;
use std::time::Instant;

use chain_plugin_sdk::descriptor::Operation;

use chain_model::redact::{self, MASK};
use chain_process::log_target::{BODY, POD, STEP};
use chain_runtime::contract::operate::{Act, Outcome, Step};
use chain_runtime::sandbox::Run;

/// The log of one run of an operation.
pub(super) struct StepLog<'a> {
    operation: &'a Operation,
    pending: HashMap<u32, PendingStep>,
}

struct PendingStep {
    start: Instant,
    /// The log text for an `exec` or HTTP step. It names the subject, and the command or request. `None` for other steps.
    request: Option<String>,
    is_sensitive: bool,
    shows_body: bool,
}

impl<'a> StepLog<'a> {
    pub(super) fn new(operation: &'a Operation) -> Self {
        Self {
            operation,
            pending: HashMap::new(),
        }
    }

    /// Logs the start of a step.
    pub(super) fn start(&mut self, number: u32, step: &Step, run: &mut Run) {
        if !tracing::enabled!(target: STEP, tracing::Level::INFO) {
            return;
        }
        let (name, subject) = (&self.operation.name, &step.on);
        tracing::info!(target: STEP, "{name} step {number}: {} on {subject}", kind(&step.act));
        if step.sensitive {
            for input in inputs(&step.act) {
                run.add_secret(input);
            }
        }
        let mut shows_body = false;
        if let Act::Http(http) = &step.act {
            shows_body = shows_bodies(self.operation, step);
            if shows_body && !http.body.is_empty() {
                tracing::trace!(target: BODY, "{name} step {number} request: {}", body(&http.body, run));
            }
        }
        let request =
            describe(step).map(|text| format!("{subject}: {}", run.redact(text.as_bytes())));
        let pending = PendingStep {
            start: Instant::now(),
            request,
            is_sensitive: step.sensitive,
            shows_body,
        };
        self.pending.insert(number, pending);
    }

    /// Logs the end of a step. Call it before the plugin gets the outcome.
    pub(super) fn finish(&mut self, number: u32, outcome: &Outcome, run: &mut Run) {
        let Some(step) = self.pending.remove(&number) else {
            return;
        };
        let (name, elapsed) = (&self.operation.name, step.start.elapsed());
        let result = match &outcome.answer {
            Ok(response) => format!("returned {}", response.code),
            Err(failure) => format!("failed ({})", failure.kind),
        };
        if let Some(request) = &step.request {
            tracing::debug!(target: POD, "{request} {result} in {elapsed:.1?}");
        }
        match &outcome.answer {
            Ok(response) if step.is_sensitive => {
                run.add_secret(&response.body);
                run.add_secret(response.more.as_bytes());
            }
            Ok(response) if step.shows_body => {
                tracing::trace!(target: BODY, "{name} step {number} response: {}", body(&response.body, run));
            }
            Err(failure) if !step.is_sensitive && step.request.is_some() => {
                tracing::debug!(target: POD, "{name} step {number}: {}", run.redact(failure.message.as_bytes()));
            }
            _ => {}
        }
        tracing::info!(target: STEP, "{name} step {number} {result} in {elapsed:.1?}");
    }
}

fn kind(act: &Act) -> &str {
    match act {
        Act::Exec(_) => "exec",
        Act::Http(_) => "http",
        Act::Logs(_) => "logs",
        Act::Sleep(_) => "sleep",
        Act::Wait(_) => "wait",
        Act::Remember(_) => "remember",
        Act::Amend(_) => "amend",
        Act::Renew(_) => "renew",
        Act::Other((kind, _)) => kind,
    }
}

/// Returns what a step sends to a pod, or `None` for other steps.
fn describe(step: &Step) -> Option<String> {
    let (target, details) = match &step.act {
        Act::Exec(exec) => (
            format!("exec in {}", exec.container),
            exec.command.join(" "),
        ),
        Act::Http(http) => (
            format!("{} to port {}", http.method, http.port),
            http.path.clone(),
        ),
        _ => return None,
    };
    let details = if step.sensitive { MASK } else { &details };
    Some(format!("{target}: {details}"))
}

/// Returns the data that a step sends to a pod.
fn inputs(act: &Act) -> Vec<&[u8]> {
    match act {
        Act::Exec(exec) => {
            let arguments = exec.command.iter().skip(1).map(String::as_bytes);
            arguments.chain([exec.stdin.as_slice()]).collect()
        }
        Act::Http(http) => {
            let headers = http.headers.iter().map(|(_, value)| value.as_bytes());
            headers.chain([http.body.as_slice()]).collect()
        }
        _ => Vec::new(),
    }
}

/// Returns whether HTTP bodies are logged. An operation that can read secrets logs no bodies, even if its plugin marks no step as
/// sensitive.
fn shows_bodies(operation: &Operation, step: &Step) -> bool {
    !step.sensitive && operation.secrets.is_empty()
}

/// Returns a JSON body without secrets, or the size of any other body.
fn body(bytes: &[u8], run: &Run) -> String {
    run.redact(redact::api_body("", bytes).as_bytes())
}

#[cfg(test)]
mod tests {
    use super::*;
    use chain_runtime::contract::operate::{Exec, Http};

    fn step(sensitive: bool, act: &Act) -> Step {
        Step {
            on: "node/a".to_owned(),
            says: String::new(),
            sensitive,
            timeout_ms: 0,
            act: act.clone(),
        }
    }

    #[test]
    fn a_sensitive_step_hides_its_command_path_and_bodies() {
        let exec = Act::Exec(Exec {
            container: "db".to_owned(),
            command: vec!["login".to_owned(), "sesame".to_owned()],
            stdin: b"input".to_vec(),
            tty: false,
        });
        let http = Act::Http(Http {
            port: "api".to_owned(),
            h2: false,
            tls: None,
            method: "POST".to_owned(),
            path: "/sesame".to_owned(),
            headers: vec![("authorization".to_owned(), "token".to_owned())],
            body: Vec::new(),
        });
        let shown = |sensitive, act| describe(&step(sensitive, act)).unwrap();
        assert_eq!(shown(false, &exec), "exec in db: login sesame");
        assert_eq!(shown(true, &exec), "exec in db: <redacted>");
        assert_eq!(shown(false, &http), "POST to port api: /sesame");
        assert_eq!(shown(true, &http), "POST to port api: <redacted>");

        let mut operation = Operation::default();
        assert!(shows_bodies(&operation, &step(false, &http)));
        assert!(!shows_bodies(&operation, &step(true, &http)));
        operation.secrets.push("key".to_owned());
        assert!(!shows_bodies(&operation, &step(false, &http)));
    }
}
