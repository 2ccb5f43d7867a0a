//! Notes on the contracts that a genesis file allows. They are printed once, when the chain is created.

use chain_plugin_sdk::{Diagnostic, Diagnostics, Severity, warning};
use serde_json::Value;

use crate::existing_genesis::setting;
use crate::fork::Fork;
use crate::schedule::Times;

/// The default limit of deployed code (EIP-170).
const CODE_LIMIT: u64 = 24_576;

/// The size limit for creation code in Shanghai and later forks (EIP-3860). Besu has no setting for it.
const CREATION_CODE_LIMIT: u64 = 49_152;

/// Returns the notes about contracts, based on the `config` of a genesis file and the forks that are scheduled later (`times`).
pub fn of(config: &Value, times: &Times) -> Diagnostics {
    let fork = times
        .keys()
        .copied()
        .fold(Fork::of_config(config), Fork::max);
    let mut notes = Vec::new();
    if fork < Fork::newest(None) {
        let message =
            format!("the chain runs {fork}: compile contracts with `solc --evm-version {fork}`");
        notes.push(Diagnostic {
            severity: Severity::Info,
            ..warning("evm-version", "", message)
        });
    }
    let size_warning = |message: String| warning("contract-size", "/contractSizeLimit", message);
    match setting(config, "contractSizeLimit").and_then(Value::as_u64) {
        Some(bytes) if bytes < CODE_LIMIT => {
            let message = format!(
                "`contractSizeLimit` is {bytes} bytes, less than the default of {CODE_LIMIT}: larger contracts cannot be deployed"
            );
            let hint = format!(
                "the limit is in bytes and cannot be changed later; for {bytes} KiB, use {}",
                bytes * 1024
            );
            notes.push(size_warning(message).hint(hint));
        }
        Some(bytes) if bytes > CREATION_CODE_LIMIT && fork.is_time_based() => {
            let message = format!(
                "`contractSizeLimit` is {bytes} bytes, but with Shanghai and later, Besu limits a contract's creation code to {CREATION_CODE_LIMIT} bytes"
            );
            notes.push(
                size_warning(message)
                    .hint("put larger contracts into `alloc`, or use `fork: paris`"),
            );
        }
        _ => {}
    }
    notes
}
