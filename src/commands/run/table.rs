//! Shows the report of an operation that declares columns as an aligned table.

use chain_plugin_sdk::descriptor::Operation;
use serde_json::Value;

use crate::ui::Table;
use chain_render::operate::STATUS;
use chain_runtime::contract::operate::Report;

/// Renders the table. A status hook has `columns`, and reports one row as a JSON object by header. Any other operation lists its
/// headers under `x-chain-columns` in its argument schema, and reports one row per line of text, with tabs between the cells.
/// Returns `None` if the report does not match the columns.
pub(super) fn render(operation: &Operation, report: &Report) -> Option<String> {
    let columns = if operation.hook == STATUS {
        operation.columns.clone()
    } else {
        serde_json::from_value(operation.args.get("x-chain-columns")?.clone()).ok()?
    };
    if columns.is_empty() {
        return None;
    }
    let mut table = Table::new(&columns);
    if operation.hook == STATUS {
        let row: Value = serde_json::from_str(&report.table).ok()?;
        let cells = columns.iter().map(|header| row.get(header)?.as_str());
        table.row(cells.collect::<Option<Vec<_>>>()?);
    } else {
        for line in report.text.lines() {
            let cells: Vec<&str> = line.split('\t').collect();
            if cells.len() != columns.len() {
                return None;
            }
            table.row(cells);
        }
    }
    (!table.is_empty()).then(|| table.render(false, true))
}
