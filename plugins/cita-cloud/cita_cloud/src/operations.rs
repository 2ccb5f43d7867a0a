//! The operations of the stack, by their names.

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::{Diagnostics, Host, Operate, Outcome, Report, Request, Topology, Turn};
use cita_cloud_service::{gate, health};

use crate::observe::{self, Observe};
use crate::status::Status;
use crate::{made, metrics};

/// A run of one of them.
#[derive(Debug)]
pub enum Operation {
    /// The hook `gate` or `health`.
    Check(AsyncOperation),
    /// The newest blocks, and who is connected.
    Observe(Observe),
    /// The height of a node.
    Status(Status),
    /// One that needs no cluster, with its report.
    Made(Report),
}

impl Operate for Operation {
    fn start(all: Topology, what: Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        if let Some(report) = made::report(&what)? {
            return Ok(Self::Made(report));
        }
        match what.operation.as_str() {
            gate::NAME => Ok(Self::Check(gate::start(all, &what, host))),
            "health" => health::start(all, &what, host).map(Self::Check),
            metrics::NAME => Ok(Self::Made(metrics::report(&all, host))),
            observe::NAME => Observe::start(all, what, host).map(Self::Observe),
            _ => Status::start(all, what, host).map(Self::Status),
        }
    }

    fn next(&mut self, outcomes: Vec<Outcome>, host: &dyn Host) -> Turn {
        match self {
            Self::Check(run) => run.next(outcomes),
            Self::Observe(run) => run.next(outcomes, host),
            Self::Status(run) => run.next(outcomes, host),
            Self::Made(report) => Turn::Done(report.clone()),
        }
    }
}
