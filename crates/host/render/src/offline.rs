//! Runs operations that need no cluster. Their only inputs are their arguments, the time and fresh random bytes.

use std::collections::BTreeMap;

use super::expand::{expand, topology};
use super::resolve::Resolved;
use chain_model::state::PublicData;
use chain_operate::operate::{OperateError, OperationCall, OperationScope, run_operation};
use chain_operate::refusing::Refusing;
use chain_operate::secrets::Consents;
use chain_runtime::Runtime;
use chain_runtime::contract::operate::Report;

/// Runs a plugin operation that is declared as `offline`, which means that it needs no cluster and no stored chain. Fails if the plugin
/// returns an error, or asks the host to run a step such as an HTTP request.
pub async fn run_offline(
    call: OperationCall<'_>,
    resolved: &Resolved,
    now_ms: u64,
    runtime: &Runtime,
) -> Result<Report, OperateError> {
    let subjects = expand(resolved, None, Vec::new(), now_ms, runtime)?;
    let scope = OperationScope {
        topology: &topology(resolved, subjects),
        public: &PublicData::default(),
        head: None,
        granted: &BTreeMap::new(),
        consents: &Consents::new(),
    };
    let nobody = Refusing {
        why: "this operation runs without a cluster",
        now_ms,
    };
    run_operation(call, &scope, runtime, &nobody).await
}
