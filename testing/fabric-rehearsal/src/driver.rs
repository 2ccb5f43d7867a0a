//! Runs an operation of the stack turn by turn, as the host does, and sends its requests to a [`Responder`]. Steps of the kinds
//! `remember`, `amend` and `renew` are only recorded in [`Network::log`]; a test applies amendments by [`Network::amend`].

use std::collections::BTreeMap;

use chain_plugin_sdk::descriptor::{Operation, Phase};
use chain_plugin_sdk::{
    Act, Blob, Diagnostics, Exec, Failure, Http, Operate as _, Outcome, Report, Request, Response,
    Step, Turn, error,
};
use fabric_service::{CHAIN, role};
use serde_json::Value;
use sha2::{Digest as _, Sha256};

use crate::network::{Log, Network};

/// Most turns of one operation, as in the host.
const MAX_TURNS: usize = 10_000;
/// Duration of a turn by the driver's own clock, in milliseconds.
const TURN_MS: u64 = 10;
/// The host's time limit for a step without one, in milliseconds.
const DEFAULT_TIMEOUT_MS: u32 = 30_000;

/// A request of one turn.
#[derive(Debug)]
pub struct Call<'a> {
    /// Id of the subject to whose pod it goes.
    pub node: &'a str,
    /// Name of the port.
    pub port: &'a str,
    /// The request.
    pub http: &'a Http,
    /// The answer must be there by then.
    pub timeout_ms: u32,
}

/// What answers the requests of operations: real nodes, or models of them.
pub trait Responder {
    /// Sends one request to a port of a subject's pod.
    ///
    /// # Errors
    /// As the host: `timeout`, `refused`, `broken`, `truncated`, `not-found`, `invalid`, `tls`, `forbidden`, `unsupported`.
    fn http(&mut self, node: &str, port: &str, http: &Http) -> Result<Response, Failure>;

    /// Sends the requests of one turn. Implementations may send them in parallel; the default sends one after the other.
    fn turn(&mut self, calls: &[Call<'_>]) -> Vec<Result<Response, Failure>> {
        let one = |call: &Call<'_>| self.http(call.node, call.port, call.http);
        calls.iter().map(one).collect()
    }

    /// Runs a program in a subject's pod, and gives its exit code; none where no program can be run.
    fn exec(&mut self, node: &str, exec: &Exec) -> Option<i32> {
        let _ = (node, exec);
        None
    }

    /// The end of a node's log; none if it cannot be read.
    fn log(&mut self, node: &str) -> Option<String> {
        let _ = node;
        None
    }

    /// Carries out a step of a kind that the host lists among its features, such as `stop-node`.
    ///
    /// # Errors
    /// The kind is not supported, or its argument is invalid.
    fn other(&mut self, node: &str, kind: &str, argument: &str) -> Result<(), Failure> {
        let _ = (node, argument);
        Err(failure("unsupported", format!("no act `{kind}`")))
    }

    /// Waits, or lets the time of a model pass.
    fn sleep(&mut self, ms: u32) {
        let _ = ms;
    }

    /// The current time in milliseconds since 1970; none to use the driver's clock.
    fn now_ms(&mut self) -> Option<u64> {
        None
    }
}

/// A fault that a test injects at a request.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Fault {
    /// The connection is lost before the request is sent.
    LostBefore,
    /// The request is carried out, its answer is lost.
    LostAfter,
    /// The process is killed before the request is sent, and the operation runs again from the start.
    KilledBefore,
    /// The process is killed after the request was carried out, and the operation runs again from the start.
    KilledAfter,
}

/// All kinds of faults.
pub const FAULTS: [Fault; 4] = [
    Fault::LostBefore,
    Fault::LostAfter,
    Fault::KilledBefore,
    Fault::KilledAfter,
];

/// Faults to inject, by the number of the request. The first is 0, and counting goes on when the process was killed.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Faults(pub BTreeMap<usize, Fault>);

impl Faults {
    /// No faults.
    pub fn none() -> Self {
        Self::default()
    }

    /// One fault.
    pub fn one(at: usize, fault: Fault) -> Self {
        Self([(at, fault)].into())
    }
}

/// Runs an operation to its end. Its requests and other steps are recorded in [`Network::log`].
///
/// # Errors
/// The diagnostics of an operation that failed, or that there is no such operation for this subject.
#[allow(clippy::too_many_arguments)]
pub fn run(
    network: &mut Network,
    responder: &mut dyn Responder,
    operation: &str,
    subject: &str,
    args: &Value,
    files: &[Blob],
    faults: &Faults,
) -> Result<Report, Diagnostics> {
    let stack = network.service(role::STACK)?;
    let known = stack.descriptor.operations.iter();
    let found = known.into_iter().find(|it| it.name == operation).cloned();
    let found = found.ok_or_else(|| {
        let message = format!("there is no operation {operation}");
        vec![error("operation", "", message)]
    })?;
    let about = match found.kind.as_str() {
        "" => CHAIN,
        kind => kind,
    };
    if network.kind(subject) != Some(about) {
        let message = format!("{operation} is about a {about}, and {subject} is none");
        return Err(vec![error("operation", "", message)]);
    }
    network.log = Log::default();
    let mut run = Run {
        network,
        responder,
        faults,
        sent: 0,
    };
    loop {
        if let Some(end) = run.process(&found, subject, args, files) {
            return end;
        }
    }
}

struct Run<'a> {
    network: &'a mut Network,
    responder: &'a mut dyn Responder,
    faults: &'a Faults,
    sent: usize,
}

fn failure(kind: &str, message: impl Into<String>) -> Failure {
    Failure {
        kind: kind.to_owned(),
        message: message.into(),
    }
}

fn done() -> Response {
    Response {
        code: 0,
        body: Vec::new(),
        more: "{}".to_owned(),
    }
}

impl Run<'_> {
    fn advance_clock(&mut self) {
        let told = self.responder.now_ms();
        let now = told.unwrap_or_else(|| self.network.now_ms.saturating_add(TURN_MS));
        self.network.now_ms = self.network.now_ms.max(now);
    }

    /// Runs the operation in one process; none when the process is killed.
    fn process(
        &mut self,
        operation: &Operation,
        subject: &str,
        args: &Value,
        files: &[Blob],
    ) -> Option<Result<Report, Diagnostics>> {
        self.advance_clock();
        self.network.runs = self.network.runs.saturating_add(1);
        let seed = Sha256::new()
            .chain_update(self.network.seed())
            .chain_update(b"operation")
            .chain_update(self.network.runs.to_be_bytes())
            .finalize();
        let request = Request {
            operation: operation.name.clone(),
            subject: subject.to_owned(),
            role: role::STACK.to_owned(),
            instance: role::STACK.to_owned(),
            options: "{}".to_owned(),
            args: args.to_string(),
            files: files.to_vec(),
            now_ms: self.network.now_ms,
            seed: seed.to_vec(),
        };
        let mut work = match self.start(operation, subject, request) {
            Ok(work) => work,
            Err(fault) => return Some(Err(fault)),
        };
        let (mut outcomes, mut sleeping, mut next_number) = (Vec::new(), Vec::new(), 0_u32);
        for _ in 0..MAX_TURNS {
            // Between turns the operation sees the same host functions as at its start.
            let turn = {
                let network = &*self.network;
                let service = match network.service(role::STACK) {
                    Ok(service) => service,
                    Err(fault) => return Some(Err(fault)),
                };
                let mut host_view = network.host_view(service, Phase::Operate, subject);
                host_view.operation = Some(operation);
                work.ended(outcomes, &host_view)
            };
            let Ok(turn) = turn else {
                let message = format!("{} wants whole turns", operation.name);
                return Some(Err(vec![error("operation", "", message)]));
            };
            match turn {
                Turn::Done(report) => return Some(Ok(report)),
                Turn::Failed(diagnostics) => return Some(Err(diagnostics)),
                Turn::Steps(steps) => {
                    let mut to_run = Vec::new();
                    for (step, number) in steps.into_iter().zip(next_number..) {
                        next_number = number.saturating_add(1);
                        self.log_text(&step);
                        match step.act {
                            Act::Sleep(ms) => {
                                let due = self.network.now_ms.saturating_add(u64::from(ms));
                                sleeping.push((due, number));
                            }
                            _ => to_run.push((number, step)),
                        }
                    }
                    outcomes = self.steps(&to_run)?;
                    outcomes.extend(self.finished_sleeps(&mut sleeping, outcomes.is_empty()));
                }
            }
        }
        let message = format!("{} did not end within {MAX_TURNS} turns", operation.name);
        Some(Err(vec![error("operation", "", message)]))
    }

    fn start(
        &self,
        operation: &Operation,
        subject: &str,
        request: Request,
    ) -> Result<fabric::Work, Diagnostics> {
        let network = &*self.network;
        let mut host_view =
            network.host_view(network.service(role::STACK)?, Phase::Operate, subject);
        host_view.operation = Some(operation);
        fabric::Work::start(network.topology.clone(), request, &host_view)
    }

    fn log_text(&mut self, step: &Step) {
        if !step.says.is_empty() {
            let told = (step.on.clone(), step.says.clone());
            self.network.log.says.push(told);
        }
    }

    /// The outcomes of sleeps that are over. When nothing else runs (`idle`), waits until the first of them is.
    fn finished_sleeps(
        &mut self,
        sleeping: &mut Vec<(u64, u32)>,
        idle: bool,
    ) -> Vec<(u32, Outcome)> {
        if let (true, Some(&(due, _))) = (idle, sleeping.iter().min()) {
            let pause = due.saturating_sub(self.network.now_ms);
            self.responder
                .sleep(u32::try_from(pause).unwrap_or(u32::MAX));
            self.network.now_ms = self.network.now_ms.max(due);
            self.network.log.slept_ms += pause;
            self.advance_clock();
        }
        let at_ms = self.network.now_ms;
        let over = sleeping.extract_if(.., |(due, _)| *due <= at_ms);
        let outcome = |(_, number)| {
            let answer = Ok(done());
            (number, Outcome { at_ms, answer })
        };
        over.map(outcome).collect()
    }

    /// Carries out steps, each with its number; none when the process is killed meanwhile.
    fn steps(&mut self, steps: &[(u32, Step)]) -> Option<Vec<(u32, Outcome)>> {
        if steps.is_empty() {
            return Some(Vec::new());
        }
        self.network.log.turns += 1;
        let mut answers: Vec<Option<Result<Response, Failure>>> = Vec::new();
        let mut calls: Vec<(usize, Call<'_>)> = Vec::new();
        let mut lost = Vec::new();
        let mut killed = false;
        for (index, (_, step)) in steps.iter().enumerate() {
            answers.push(None);
            let Act::Http(http) = &step.act else {
                if let Some(last) = answers.last_mut() {
                    *last = Some(self.act(step));
                }
                continue;
            };
            if let Err(fault) = self.check_access(&step.on, &http.port) {
                if let Some(last) = answers.last_mut() {
                    *last = Some(Err(fault));
                }
                continue;
            }
            let told = format!("{} {}", http.method, http.path);
            let told = (step.on.clone(), http.port.clone(), told);
            self.network.log.requests.push(told);
            let fault = self.faults.0.get(&self.sent).copied();
            self.sent += 1;
            if fault == Some(Fault::KilledBefore) {
                killed = true;
                break;
            }
            if fault == Some(Fault::LostBefore) {
                if let Some(last) = answers.last_mut() {
                    *last = Some(Err(failure("broken", "the connection was lost")));
                }
                continue;
            }
            let timeout_ms = if step.timeout_ms == 0 {
                DEFAULT_TIMEOUT_MS
            } else {
                step.timeout_ms
            };
            let call = Call {
                node: &step.on,
                port: &http.port,
                http,
                timeout_ms,
            };
            calls.push((index, call));
            match fault {
                Some(Fault::LostAfter) => lost.push(index),
                Some(Fault::KilledAfter) => {
                    killed = true;
                    break;
                }
                _ => {}
            }
        }
        let (places, calls): (Vec<usize>, Vec<Call<'_>>) = calls.into_iter().unzip();
        let given = if calls.is_empty() {
            Vec::new()
        } else {
            self.responder.turn(&calls)
        };
        self.advance_clock();
        if killed {
            return None;
        }
        for (index, answer) in places.into_iter().zip(given) {
            if let Some(place) = answers.get_mut(index) {
                *place = Some(if lost.contains(&index) {
                    Err(failure("broken", "the connection was lost"))
                } else {
                    answer
                });
            }
        }
        let at_ms = self.network.now_ms;
        let outcome = |answer: Option<Result<Response, Failure>>| Outcome {
            at_ms,
            answer: answer.unwrap_or_else(|| Err(failure("broken", "there was no answer"))),
        };
        let numbers = steps.iter().map(|(number, _)| *number);
        Some(numbers.zip(answers.into_iter().map(outcome)).collect())
    }

    /// Whether the stack's operations may reach a port of a subject, by the host's rules.
    fn check_access(&self, on: &str, port: &str) -> Result<(), Failure> {
        let subject = self
            .network
            .subject(on)
            .map_err(|_| failure("not-found", format!("no subject `{on}`")))?;
        if subject.foreign {
            return Err(failure("forbidden", format!("`{on}` is of another party")));
        }
        let open = self.network.services().iter().any(|service| {
            service.descriptor.ports.iter().any(|it| {
                it.name == port
                    && (it.reach == "clients"
                        || it.operators.iter().any(|role| role == role::STACK))
            })
        });
        if !open {
            return Err(failure("forbidden", format!("port `{port}` is closed")));
        }
        let workload = subject.workload.as_deref().unwrap_or_default();
        if workload.starts_with("statefulset/") {
            Ok(())
        } else {
            Err(failure("not-found", format!("`{on}` has no pod")))
        }
    }

    fn act(&mut self, step: &Step) -> Result<Response, Failure> {
        let json = |text: &str| -> Result<Value, Failure> {
            serde_json::from_str(text).map_err(|fault| failure("invalid", fault.to_string()))
        };
        let on = step.on.clone();
        if matches!(
            step.act,
            Act::Remember(_) | Act::Amend(_) | Act::Renew(_) | Act::Other(_)
        ) {
            self.network.log.acted.insert(self.sent);
        }
        match &step.act {
            // In these tests every pod is always ready.
            Act::Sleep(_) | Act::Wait(_) => Ok(done()),
            Act::Remember(state) => {
                let state = json(state)?;
                self.network.remember(&on, state.clone());
                self.network.log.remembered.push((on, state));
                Ok(done())
            }
            Act::Amend(patch) => {
                let patch = json(patch)?;
                self.network.log.amended.push(patch);
                Ok(done())
            }
            Act::Renew(names) => {
                self.network.log.renewed.push((on, names.clone()));
                Ok(done())
            }
            Act::Exec(exec) => match self.responder.exec(&on, exec) {
                Some(code) => Ok(Response { code, ..done() }),
                None => Err(failure("unsupported", "these pods run no programs")),
            },
            Act::Logs(_) => match self.responder.log(&on) {
                Some(log) => Ok(Response {
                    body: log.into_bytes(),
                    ..done()
                }),
                None => Err(failure("refused", "the pod has no log")),
            },
            Act::Http(_) => Err(failure(
                "unsupported",
                "this test driver does not support it",
            )),
            Act::Other((kind, argument)) => {
                self.responder.other(&on, kind, argument).map(|()| done())
            }
        }
    }
}
