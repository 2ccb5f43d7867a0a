//! Runs an operation in the host's loop, on a simulated clock, and sends its requests to a [`Responder`].
//!
//! The steps `amend` and `renew` are only recorded in [`Chain::log`]. A test applies them with [`Chain::amend`] and [`Chain::renew`].

use std::collections::{BTreeMap, BTreeSet};
use std::pin::pin;
use std::sync::Arc;
use std::time::Duration;

use chain_operate::inheritance::is_listed;
use chain_operate::operate::{OperateError, OperationCall, OperationScope, about, run_operation};
use chain_operate::secrets::{Secrets, SecretsUser};
use chain_runtime::PluginError;
use futures::FutureExt as _;
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use crate::chain::RUNTIME;
use crate::queue::{Action, Answer, Queue, Step};
use crate::{Blob, Chain, Diagnostics, Exec, Failure, Http, Report, Response, done, failure};

/// The simulated duration of one turn, in which an operation runs one batch of steps. Used only if the responder has no clock.
const TURN_MS: u64 = 10;

/// One HTTP request that an operation sends to a pod.
#[derive(Debug)]
pub struct Call<'a> {
    /// The ID of the subject whose pod gets the request.
    pub node: &'a str,
    /// The name of the port.
    pub port: &'a str,
    /// The HTTP request.
    pub http: &'a Http,
    /// The time limit for the answer.
    pub timeout_ms: u32,
}

/// The nodes that answer the requests of operations, real or simulated.
#[allow(unused_variables, reason = "the defaults ignore their arguments")]
pub trait Responder {
    /// Sends one request to a port of a subject's pod.
    fn http(&mut self, node: &str, port: &str, http: &Http) -> Result<Response, Failure>;

    /// Sends a batch of requests that an operation has started together. Implementations may send the requests in parallel.
    fn turn(&mut self, calls: &[Call<'_>]) -> Vec<Result<Response, Failure>> {
        let send = |call: &Call<'_>| self.http(call.node, call.port, call.http);
        calls.iter().map(send).collect()
    }

    /// Runs a program in a subject's pod.
    fn exec(&mut self, node: &str, exec: &Exec) -> Result<Response, Failure> {
        Err(failure("unsupported", "these pods run no programs"))
    }

    /// Returns the end of a node's log, if it can be read.
    fn log(&mut self, node: &str) -> Option<String> {
        None
    }

    /// Carries out an optional step, such as `stop-node`. The host lists the supported optional steps among its features.
    fn other(&mut self, node: &str, kind: &str, argument: &str) -> Result<(), Failure> {
        Err(failure("unsupported", format!("no act `{kind}`")))
    }

    /// Called when an operation has stored its state about a subject.
    fn remembered(&mut self, subject: &str, state: &Value) {}

    /// Called when an operation amends the spec.
    fn amended(&mut self) {}

    /// Returns whether every step except a sleep counts as a request, so that a [`Fault`] can be injected at that step. By default, only
    /// HTTP requests count.
    fn every_step_is_a_request(&self) -> bool {
        false
    }

    /// Waits, or advances the simulated time.
    fn sleep(&mut self, ms: u32) {}

    /// Returns the current Unix time in milliseconds, or `None` to use the driver's clock.
    fn now_ms(&mut self) -> Option<u64> {
        None
    }
}

/// A failure that a test injects at a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// The connection is lost before the request is sent.
    LostBefore,
    /// The request is executed, but its response is lost.
    LostAfter,
    /// The process is killed before the request is sent, and the operation runs again from the start.
    KilledBefore,
    /// The process is killed after the request is executed, and the operation runs again from the start.
    KilledAfter,
}

/// All kinds of injected failures.
pub const FAULTS: [Fault; 4] = [
    Fault::LostBefore,
    Fault::LostAfter,
    Fault::KilledBefore,
    Fault::KilledAfter,
];

/// The failures to inject, by zero-based request index. The count continues after a process is killed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Faults(pub BTreeMap<usize, Fault>);

impl Faults {
    /// Returns an empty set, which injects no failure.
    pub fn none() -> Self {
        Self::default()
    }

    /// Returns a set with a single failure at request index `at`.
    pub fn one(at: usize, fault: Fault) -> Self {
        Self([(at, fault)].into())
    }
}

/// A record of what an operation did, such as the requests that it sent and the messages that it printed.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Log {
    /// The messages that the user saw, each with its subject.
    pub says: Vec<(String, String)>,
    /// All requests, including those without a response. Each entry holds the node, the port, and the HTTP method with the path.
    pub requests: Vec<(String, String, String)>,
    /// The number of turns. In each turn, the operation runs one batch of steps.
    pub turns: usize,
    /// The total time of sleeps.
    pub slept_ms: u64,
    /// The states that the operation saved, each with its subject.
    pub remembered: Vec<(String, Value)>,
    /// The spec changes that the operation requested.
    pub amended: Vec<Value>,
    /// The stored items, such as certificates, that the operation asked to renew. Each entry has a subject ID and the item names.
    pub renewed: Vec<(String, Vec<String>)>,
    /// The zero-based indexes of the requests that directly follow a change to the stored state or to a pod.
    pub acted: BTreeSet<usize>,
}

/// Runs an operation to its end, and starts it again whenever the process is killed. Returns the plugin's report or errors. Panics on
/// any other problem, such as a trap.
pub fn run(
    chain: &mut Chain,
    responder: &mut dyn Responder,
    operation: &str,
    subject: &str,
    args: &Value,
    files: &[Blob],
    faults: &Faults,
) -> Result<Report, Diagnostics> {
    chain.log = Log::default();
    let mut driver = Driver {
        chain,
        responder,
        faults,
    };
    loop {
        match driver.process(operation, subject, args, files) {
            None => {}
            Some(Ok(report)) => return Ok(report),
            Some(Err(
                OperateError::Failed { diagnostics, .. }
                | OperateError::Plugin(PluginError::Diagnosed { diagnostics, .. }),
            )) => return Err(diagnostics.into_iter().map(Into::into).collect()),
            Some(Err(error)) => panic!("{operation} with {faults:?}: {error}"),
        }
    }
}

struct Driver<'a> {
    chain: &'a mut Chain,
    responder: &'a mut dyn Responder,
    faults: &'a Faults,
}

impl Driver<'_> {
    /// Runs the operation in one process. Returns `None` if the process is killed.
    fn process(
        &mut self,
        name: &str,
        subject: &str,
        args: &Value,
        files: &[Blob],
    ) -> Option<Result<Report, OperateError>> {
        self.advance_clock();
        self.chain.runs += 1;
        let (applied, head) = (
            Arc::clone(&self.chain.applied),
            Arc::clone(&self.chain.head),
        );
        let (topology, outcome) = (self.chain.topology.clone(), &applied.prepared.outcome);
        let kind = &self
            .chain
            .subject(subject)
            .expect("the subject exists")
            .kind;
        let services: Vec<_> = applied.resolved.all().collect();
        let found = applied.resolved.all().find_map(|service| {
            let mut operations = service.plugin.descriptor.operations.iter();
            let found =
                operations.find(|operation| operation.name == name && about(operation) == kind);
            Some((
                service,
                found.filter(|operation| is_listed(service, operation, &services))?,
            ))
        });
        let (service, operation) =
            found.unwrap_or_else(|| panic!("{subject} has no operation {name}"));
        let (public, consents) = (&outcome.public, &applied.consents);
        let mut secrets = Secrets::default();
        if self.chain.may_read_secrets {
            let user = SecretsUser {
                service,
                operation,
                subject,
                consents,
            };
            let read =
                Secrets::of_operation(&applied.store, &head, public, &topology.subjects, &user);
            secrets = read
                .now_or_never()
                .and_then(Result::ok)
                .expect("the store has all keys");
        }
        let call = OperationCall {
            service,
            services: &outcome.services,
            operation,
            subject,
            args: args.clone(),
            files: files.to_vec(),
            seed: Sha256::digest(format!("{} {}", applied.definition.seed, self.chain.runs)).into(),
            secrets,
        };
        let scope = OperationScope {
            topology: &topology,
            public,
            head: Some(&head),
            granted: &applied.granted,
            consents,
        };
        let queue = Queue::default();
        let mut running = pin!(run_operation(call, &scope, &RUNTIME, &queue));
        let mut sleeps = Vec::new();
        loop {
            queue.now_ms.set(self.chain.now_ms);
            let end = running.as_mut().now_or_never();
            self.chain.log.says.extend(queue.says.take());
            if end.is_some() {
                self.chain.warnings.extend(queue.warnings.take());
                return end;
            }
            let mut turn = Vec::new();
            for step in queue.steps.take() {
                match step.action {
                    Action::Sleep(pause) => {
                        sleeps.push((self.chain.now_ms + u64::from(millis(pause)), step.reply));
                    }
                    _ => turn.push(step),
                }
            }
            if turn.is_empty() {
                self.sleep_until(
                    sleeps
                        .iter()
                        .map(|(due, _)| *due)
                        .min()
                        .expect("a step is running"),
                );
            } else {
                let answers = self.turn(&turn)?;
                for (step, answer) in turn.into_iter().zip(answers) {
                    let _ = step.reply.send(answer);
                }
            }
            for (_, reply) in sleeps.extract_if(.., |(due, _)| *due <= self.chain.now_ms) {
                let _ = reply.send(Ok(done()));
            }
        }
    }

    fn advance_clock(&mut self) {
        let now_ms = self
            .responder
            .now_ms()
            .unwrap_or(self.chain.now_ms + TURN_MS);
        self.chain.now_ms = self.chain.now_ms.max(now_ms);
    }

    fn sleep_until(&mut self, due_ms: u64) {
        let pause = due_ms.saturating_sub(self.chain.now_ms);
        self.responder.sleep(millis(Duration::from_millis(pause)));
        self.chain.now_ms += pause;
        self.chain.log.slept_ms += pause;
        self.advance_clock();
    }

    /// Carries out the steps of one turn. Returns `None` if the process is killed.
    fn turn(&mut self, steps: &[Step]) -> Option<Vec<Answer>> {
        self.chain.log.turns += 1;
        let lost = || Err(failure("broken", "the connection was lost"));
        // HTTP requests are collected in `calls` and are sent together later. Until then, their entries in `results` are `None`.
        let (mut results, mut calls, mut killed) = (Vec::new(), Vec::new(), false);
        for step in steps {
            let fault = self.count_request(step);
            let answer = match fault {
                Some(Fault::LostBefore | Fault::KilledBefore) => Some(lost()),
                _ => self.start(step, &mut calls),
            };
            results.push((fault, answer));
            killed = matches!(fault, Some(Fault::KilledBefore | Fault::KilledAfter));
            if killed {
                break;
            }
        }
        let mut responses = self.responder.turn(&calls).into_iter();
        self.advance_clock();
        let answers = results.into_iter().map(|(fault, answer)| {
            let answer = answer
                .or_else(|| responses.next())
                .filter(|_| fault.is_none());
            answer.unwrap_or_else(lost)
        });
        (!killed).then(|| answers.collect())
    }

    /// Logs a step that counts as a request, and returns the failure to inject there.
    fn count_request(&mut self, step: &Step) -> Option<Fault> {
        let (port, request) = match &step.action {
            Action::Http(http, _) => (http.port.clone(), format!("{} {}", http.method, http.path)),
            _ if self.responder.every_step_is_a_request() => Default::default(),
            _ => return None,
        };
        let requests = &mut self.chain.log.requests;
        requests.push((step.subject.clone(), port, request));
        self.faults.0.get(&(requests.len() - 1)).copied()
    }

    /// Carries out a step and returns its answer, or adds it to `calls` if it is an HTTP request.
    fn start<'a>(&mut self, step: &'a Step, calls: &mut Vec<Call<'a>>) -> Option<Answer> {
        let (node, log) = (step.subject.as_str(), &mut self.chain.log);
        let mut answer = Ok(done());
        match &step.action {
            Action::Http(http, timeout) => {
                let (port, timeout_ms) = (&http.port, millis(*timeout));
                calls.push(Call {
                    node,
                    port,
                    http,
                    timeout_ms,
                });
                return None;
            }
            Action::Exec(exec) => return Some(self.responder.exec(node, exec)),
            Action::Logs => {
                let body = self.responder.log(node).map(String::into_bytes);
                let response = body.map(|body| Response { body, ..done() });
                return Some(response.ok_or_else(|| failure("refused", "the pod has no log")));
            }
            // Return immediately. A wait step has nothing to wait for, because simulated pods are always ready.
            Action::Wait | Action::Sleep(_) => return Some(answer),
            Action::Remember(role, state) => {
                log.remembered.push((node.to_owned(), state.clone()));
                self.chain.remember(node, role, state.clone());
                self.responder.remembered(node, state);
            }
            Action::Amend(patch) => {
                log.amended.push(patch.clone());
                self.responder.amended();
            }
            Action::Renew(items) => log.renewed.push((node.to_owned(), items.clone())),
            Action::Other(kind, argument) => {
                answer = self
                    .responder
                    .other(node, kind, &argument.to_string())
                    .and(answer);
            }
        }
        let log = &mut self.chain.log;
        log.acted.insert(log.requests.len());
        Some(answer)
    }
}

fn millis(duration: Duration) -> u32 {
    u32::try_from(duration.as_millis()).unwrap_or(u32::MAX)
}
