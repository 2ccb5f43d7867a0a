//! The `channel-fetch` operation, which writes a block of a channel to a file.

use chain_plugin_sdk::{Blob, Diagnostics, Report, warning};
use fabric_channel::block::block_header_hash;
use fabric_channel::json::block_json;
use fabric_proto::Message as _;
use fabric_service::fault::at as fault_at;
use fabric_transaction::commit;
use fabric_transaction::ledger::{entries, validation_codes};
use serde_json::{Value, json};

use crate::client::blocks::{self, BlockSelector, parse_selector};
use crate::client::context::OperationContext;

/// Returns the argument schema of `channel-fetch`.
pub fn args() -> Value {
    json!({
        "type": "object",
        "additionalProperties": false,
        "properties": {
            "block": {"type": "string", "default": "newest", "description": "block to fetch: `newest`, `config`, `oldest` or a block number"},
            "json": {"type": "boolean", "default": false, "description": "write the block as fully decoded JSON"},
        },
    })
}

/// Fetches the selected block, and returns it as a file in protobuf or JSON format.
pub async fn fetch(
    context: &OperationContext,
    id: &str,
    args: &Value,
) -> Result<Report, Diagnostics> {
    let channel = context.channel(id)?;
    let said = args
        .get("block")
        .and_then(Value::as_str)
        .unwrap_or_default();
    let mut block = blocks::fetch(context, channel, parse_selector(said)?).await?;
    let header = block.header.clone().unwrap_or_default();
    let hash: String = block_header_hash(&header)
        .iter()
        .map(|byte| format!("{byte:02x}"))
        .collect();
    let as_json = args.get("json").and_then(Value::as_bool).unwrap_or(false);
    let mut notes = Vec::new();
    let configured = blocks::last_config_number(&block);
    // Only peers validate transactions, so a block from an orderer has no validation codes. A config block needs none.
    if as_json && configured != Some(header.number) && validation_codes(&block).is_empty() {
        match blocks::from_peers(context, channel, BlockSelector::Number(header.number)).await {
            Ok(validated) => block = validated,
            Err(error) => {
                let message = format!(
                    "the block has no validation codes, because no peer returned it: {}",
                    error.message
                );
                notes.push(warning("channel", "", message));
            }
        }
    }
    let codes = validation_codes(&block).iter();
    let codes: Vec<&str> = codes.map(|code| commit::name((*code).into())).collect();
    let (ending, bytes) = if as_json {
        let value = block_json(&block).map_err(fault_at("channel", ""))?;
        let mut bytes = serde_json::to_vec_pretty(&value).map_err(fault_at("channel", ""))?;
        bytes.push(b'\n');
        ("json", bytes)
    } else {
        ("block", block.encode_to_vec())
    };
    let number = header.number;
    let transactions = block.data.as_ref().map_or(0, |body| body.data.len());
    let by = configured.map_or_else(String::new, |by| format!("; last config block {by}"));
    let mut lines = vec![format!(
        "channel {}: block {number}, {transactions} transactions, hash {hash}{by}",
        channel.name
    )];
    let invalid = entries(&block).into_iter().filter(|entry| entry.code != 0);
    lines.extend(invalid.map(|entry| format!("{}: {}", entry.id, commit::name(entry.code))));
    Ok(Report {
        text: lines.join("\n"),
        table: json!({
            "channel": channel.name, "number": number, "hash": hash, "transactions": transactions, "config": configured,
            "codes": codes,
        })
        .to_string(),
        files: vec![Blob {
            name: format!("{}-{number}.{ending}", channel.name),
            bytes,
        }],
        notes,
    })
}
