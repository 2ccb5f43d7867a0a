//! Starts the plugin's operations (hooks). The host derives these hooks from the `connect`, `requests` and `quorum` sections of
//! `plugin.yaml`.

mod hooks;
mod members;
mod requests;
mod secrets;
mod sequence;

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::repair::{Arguments, Plan};
use chain_plugin_sdk::{
    Call, CallContext, Diagnostics, Host, Operate, Outcome, Plugin as _, Report, Request, Topology,
    Turn,
};

use self::hooks::Network;
pub use self::requests::Requests;
use crate::{Failure, TemplatePlugin, connect, diagnostics, stack};

/// One run of a hook.
pub struct Hook(AsyncOperation);

impl Operate for Hook {
    fn start(topology: Topology, request: Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        let plugin = TemplatePlugin::open(topology)?;
        start(plugin, request, host).map(Self).map_err(diagnostics)
    }

    fn next(&mut self, outcomes: Vec<Outcome>, _: &dyn Host) -> Turn {
        self.0.next(outcomes)
    }

    fn ended(
        &mut self,
        outcomes: Vec<(u32, Outcome)>,
        _: &dyn Host,
    ) -> Result<Turn, Vec<(u32, Outcome)>> {
        Ok(self.0.ended(outcomes))
    }
}

fn start(
    plugin: TemplatePlugin,
    request: Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Failure> {
    let call = Call {
        subject: request.subject.clone(),
        role: request.role.clone(),
        instance: request.instance.clone(),
        options: request.options.clone(),
        images: Vec::new(),
        now_ms: 0,
        renew: Vec::new(),
    };
    let context = CallContext { call: &call, host };
    if request.operation == "connect" {
        let arguments = serde_json::from_str(&request.args).unwrap_or_default();
        let answer = connect::answer(&plugin, &context, &arguments)?;
        return Ok(AsyncOperation::ready(Report::from_table(&answer)));
    }
    if request.operation == "repair" {
        return Ok(AsyncOperation::ready(repair(&request, host)));
    }
    let network = Network::new(plugin, &context, &request)?;
    Ok(AsyncOperation::new(request.now_ms, |runner| async move {
        network.run(&runner, &request).await
    }))
}

/// Makes the user confirm before a validator starts on an empty volume. The host does the rest of the repair.
fn repair(request: &Request, host: &dyn Host) -> Report {
    let arguments: Arguments = serde_json::from_str(&request.args).unwrap_or_default();
    let votes = stack::validators(host).is_some_and(|ids| ids.contains(&request.subject));
    let mut plan = Plan::default();
    if votes && !arguments.lost_volumes.is_empty() {
        plan.losses.push(
            "the validator's record of its last vote, so it can sign one block twice (double signing) \
             unless the other validators have committed a block since it stopped"
                .to_owned(),
        );
    }
    Report::from_table(&plan)
}
