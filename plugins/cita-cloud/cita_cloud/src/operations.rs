//! Dispatches the stack's operations by name.

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::change::Arguments;
use chain_plugin_sdk::serde_json::{self, Value};
use chain_plugin_sdk::{
    Diagnostics, Host, Operate, Outcome, Report, Request, Topology, Turn, error,
};
use cita_cloud_service::v6::voters;
use cita_cloud_service::{gate, health};
use plugin_pods::operation::report;

use crate::{connect, inherited, made, metrics, observe, status};

/// The name of the operation for the hook `before-change`.
pub const CHECK_OPTIONS: &str = "check-options";

/// Fails if the user enables the `originalServices` option again after disabling it. With that option, the chain renders no Services. The
/// next apply would therefore delete the Services that the chain took over from `runner_k8s`.
fn check_options(request: &Request) -> Result<Report, Diagnostics> {
    let Arguments { before, .. } = serde_json::from_str(&request.args).unwrap_or_default();
    let options: Value = serde_json::from_str(&request.options).unwrap_or_default();
    let is_on = |options: &Value| options.get("originalServices") == Some(&Value::Bool(true));
    if is_on(&options) && before.is_object() && !is_on(&before) {
        let message = "turning on `originalServices` would delete the Services of the chain";
        let hint = "leave the option off, and do not roll back to a revision from before the end of the takeover";
        return Err(vec![
            error("take-over", "/originalServices", message).hint(hint),
        ]);
    }
    Ok(report("", &Value::Null, Vec::new()))
}

/// A running operation.
#[derive(Debug)]
pub struct Operation(AsyncOperation);

impl Operate for Operation {
    fn start(topology: Topology, request: Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        if let Some(report) = made::report(&request)? {
            return Ok(Self(AsyncOperation::ready(report)));
        }
        Ok(Self(match request.operation.as_str() {
            CHECK_OPTIONS => AsyncOperation::ready(check_options(&request)?),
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
