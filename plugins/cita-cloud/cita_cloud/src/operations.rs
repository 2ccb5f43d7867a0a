//! The operations of the stack, by their names.

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::{Diagnostics, Host, Operate, Outcome, Request, Topology, Turn};
use cita_cloud_service::v6::voters;
use cita_cloud_service::{gate, health};

use crate::{connect, inherited, made, metrics, observe, status};

/// A running operation.
#[derive(Debug)]
pub struct Operation(AsyncOperation);

impl Operate for Operation {
    fn start(topology: Topology, request: Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        if let Some(report) = made::report(&request)? {
            return Ok(Self(AsyncOperation::ready(report)));
        }
        Ok(Self(match request.operation.as_str() {
            gate::NAME => gate::start(topology, &request, host),
            connect::NAME => AsyncOperation::ready(connect::describe(topology, &request, host)?),
            "health" => health::start(topology, &request, host)?,
            inherited::VOTERS => {
                let rule = voters::rule(&topology, host);
                voters::start(topology, &request, host, rule)?
            }
            metrics::NAME => AsyncOperation::ready(metrics::report(&topology, host)),
            observe::NAME => observe::start(topology, &request, host)?,
            _ => status::start(&topology, request, host)?,
        }))
    }

    fn next(&mut self, outcomes: Vec<Outcome>, _host: &dyn Host) -> Turn {
        self.0.next(outcomes)
    }
}
