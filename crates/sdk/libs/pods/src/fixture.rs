//! Constructors for the types of the plugin contract, for unit tests. Fields that a constructor has no parameter for are empty or zero.

use chain_plugin_sdk::{Failure, Outcome, Request, Subject, Topology, Turn};
use serde_json::Value;

/// Returns a subject without a pod.
pub fn subject(id: &str, kind: &str, name: &str) -> Subject {
    Subject {
        id: id.to_owned(),
        kind: kind.to_owned(),
        name: name.to_owned(),
        parent: None,
        ordinal: 0,
        born_ms: 0,
        foreign: false,
        cluster: String::new(),
        namespace: String::new(),
        workload: None,
        endpoints: Vec::new(),
        folder: String::new(),
        extra: "{}".to_owned(),
    }
}

/// A topology without services or options.
pub fn topology(chain: &str, stack: &str, release: &str, subjects: Vec<Subject>) -> Topology {
    Topology {
        chain: chain.to_owned(),
        stack: stack.to_owned(),
        release: release.to_owned(),
        subjects,
        host_features: Vec::new(),
        extra: "{}".to_owned(),
    }
}

/// Returns a request to run an operation. The request assumes that `role` has only one instance.
pub fn request(operation: &str, subject: &str, role: &str, args: &Value) -> Request {
    Request {
        operation: operation.to_owned(),
        subject: subject.to_owned(),
        role: role.to_owned(),
        instance: role.to_owned(),
        options: "{}".to_owned(),
        args: args.to_string(),
        files: Vec::new(),
        now_ms: 0,
        seed: Vec::new(),
    }
}

/// Runs an operation until it finishes, and makes every remaining step fail with a timeout. Returns the operation's final `Turn`. The
/// callback (`next`) must pass the step outcomes to the operation, and return the operation's response.
pub fn time_out(mut turn: Turn, mut next: impl FnMut(Vec<Outcome>) -> Turn) -> Turn {
    while let Turn::Steps(steps) = &turn {
        let outcome = |_| Outcome {
            at_ms: 0,
            answer: Err(Failure {
                kind: "timeout".to_owned(),
                message: String::new(),
            }),
        };
        turn = next(steps.iter().map(outcome).collect());
    }
    turn
}
