//! Looks up a transaction for the page, with the operation of `run transaction`.

use anyhow::Context as _;
use chain_diagnostic::suggest;
use chain_engine::operate::network_hooks::NetworkHooks;
use chain_engine::stored::ChainContext;
use chain_operate::chain_hook::random_seed;
use chain_operate::operate::{OperationCall, hooks, run_operation};
use chain_operate::secrets::Secrets;
use serde_json::{Value, json};

use crate::cli::arguments::arguments;
use crate::ui::sanitize;

const OPERATION: &str = "transaction";

/// Returns what happened to the transaction. The dashboard reads no key and changes nothing, so it returns the command instead if the
/// operation may do either.
pub async fn transaction(chain: &ChainContext, id: &str) -> anyhow::Result<Value> {
    let found = hooks(&chain.services, "").find(|(_, operation)| operation.name == OPERATION);
    let (service, operation) = found.context("this stack cannot look up a transaction")?;
    let args = arguments(&operation.args, &[format!("id={id}")])?;
    if !operation.secrets.is_empty() || !operation.exec.is_empty() || operation.changes().is_some()
    {
        let command = suggest!("run", OPERATION, id, "--chain", chain.head.chain)
            .in_namespace(&chain.clusters.of("")?.namespace);
        return Ok(json!({"text": format!("The dashboard reads no keys. Run:\n{command}")}));
    }
    let call = OperationCall {
        service,
        services: &chain.services,
        operation,
        subject: "chain",
        args,
        files: Vec::new(),
        seed: random_seed(),
        secrets: Secrets::default(),
    };
    let network = NetworkHooks::new(chain)?;
    let report = run_operation(
        call,
        &network.scope(),
        &chain.runtime,
        &network.quiet_executor(),
    )
    .await?;
    let notes = report
        .notes
        .iter()
        .flat_map(|note| [&note.message].into_iter().chain(&note.hint));
    let lines = [&report.text]
        .into_iter()
        .chain(notes)
        .flat_map(|text| text.lines());
    Ok(json!({"text": lines.map(sanitize::one_line).collect::<Vec<_>>().join("\n")}))
}
