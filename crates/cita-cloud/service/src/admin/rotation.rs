//! The `rotate` hook for release 6.7, which replaces the key of a node or of the super admin.

use chain_plugin_sdk::async_operation::{AsyncOperation, StepRunner};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::rotate::{self, Action, Arguments, Plan};
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Topology, reference};
use serde::{Deserialize, Serialize};

use super::{
    ChainInfo, Change, SUPER_ADMIN, Signer, Update, change, record, refuse, refuse_with, unhex,
    validator_address,
};
use crate::recorded_validators;
use crate::v6::{file, voters};

/// The name of the operation.
pub const NAME: &str = "rotate-key";
/// The name that identifies the account key in a key rotation.
pub const KEY: &str = "account";

#[derive(Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
enum Step {
    RemoveValidator,
    AddValidator,
    SetAdmin,
}

/// Returns the operation's entry for a plugin's descriptor. `key` is the name of the stored item that holds the super admin's private key.
#[must_use]
pub fn operation(key: &str) -> Operation {
    Operation {
        secrets: vec![key.to_owned()],
        ..rotate::operation(NAME)
    }
}

/// Starts the key rotation. `signer` is the super admin's key, or `None` if the user manages that account outside the cluster.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
    signer: Option<Signer>,
) -> Result<AsyncOperation, Diagnostics> {
    let Arguments { subject, key, step } = Arguments::<Step>::of(request)?;
    if key != KEY {
        return Ok(AsyncOperation::ready(Report::from_table(&Plan::default())));
    }
    let address = match step {
        Some(Step::SetAdmin) => host
            .kept(&reference(
                &request.role,
                &subject,
                &rotate::staged(file::NODE_ADDRESS),
            ))
            .and_then(|text| String::from_utf8(text).ok()),
        _ => validator_address(&topology, host, &subject),
    };
    let (chain, recorded) = (
        ChainInfo::new(topology, host),
        recorded_validators::read(host, &request.role),
    );
    Ok(AsyncOperation::new(request.now_ms, |runner| async move {
        let own: Vec<String> = chain.nodes.own().map(|node| node.id.clone()).collect();
        let validators = voters::ask_validators(&runner, &own)
            .await
            .ok_or_else(|| refuse(NAME, "", "no node reports the validators"))?;
        let address = address.and_then(|text| unhex(&text));
        let votes = validators
            .iter()
            .any(|validator| unhex(validator) == address);
        let Some(step) = step else {
            return plan(&chain, &subject, votes.then_some(validators.len()))
                .map(|plan| Report::from_table(&plan));
        };
        let address =
            address.ok_or_else(|| refuse(NAME, "", format!("{subject} has no address")))?;
        let (update, operation, is_done) = match step {
            Step::RemoveValidator => (Update::Remove(address), super::REMOVE_VALIDATOR, !votes),
            Step::AddValidator => (Update::Add(address), super::ADD_VALIDATOR, votes),
            Step::SetAdmin => (Update::Set(Change::Admin(address)), "", false),
        };
        match signer {
            Some(signer) => send(&runner, &chain, &update, signer, recorded).await,
            None if is_done => Ok(Report::from_text("")),
            None => {
                let command = chain.command(&format!(
                    "run {operation} {} --file private_key",
                    chain.name(&subject)
                ));
                Ok(rotate::pending(Report::from_text(format!(
                    "the super admin must run: {command}"
                ))))
            }
        }
    }))
}

async fn send(
    runner: &StepRunner,
    chain: &ChainInfo,
    update: &Update,
    signer: Signer,
    recorded: Option<Vec<String>>,
) -> Result<Report, Diagnostics> {
    let (text, config) = change(runner, chain, update, signer, true).await?;
    let mut report = Report::from_text(text);
    if !matches!(update, Update::Set(_)) {
        report.notes.extend(record(runner, &config, recorded).await);
    }
    Ok(report)
}

/// Plans the key rotation of a node or of the super admin (`subject`). If `subject` is a validator, `validators` is the total number of
/// validators.
fn plan(chain: &ChainInfo, subject: &str, validators: Option<usize>) -> Result<Plan, Diagnostics> {
    let (mut plan, name) = (Plan::generate(), chain.name(subject));
    if subject == SUPER_ADMIN {
        plan.call(
            "make the new key the super admin, with a transaction from the old key",
            &Step::SetAdmin,
        );
        plan.add("use the new key for later operations", Action::Activate);
        return Ok(plan);
    }
    if validators == Some(1) {
        let message = format!(
            "{name} is the only validator, and another validator must produce blocks while its key changes"
        );
        return Err(refuse_with(
            NAME,
            "",
            message,
            format!(
                "add a node, and then run: {}",
                chain.command("run add-validator NODE")
            ),
        ));
    }
    if let Some(count) = validators {
        plan.call(
            format!(
                "remove the old key, which leaves {} of {count} validators",
                count - 1
            ),
            &Step::RemoveValidator,
        );
    }
    plan.add(format!("restart {name} with the new key"), Action::Activate);
    if validators.is_some() {
        plan.call("add the new key to the validators", &Step::AddValidator);
    }
    Ok(plan)
}
