//! Formats an operation's result as an aligned table, if the operation declares columns.

use chain_plugin_sdk::descriptor::Operation;
use serde_json::Value;

use crate::ui::Table;
use chain_operate::operate::STATUS;
use chain_runtime::contract::operate::Report;

/// Renders an operation's result as a table. Returns `None` if the result does not match the declared columns.
///
/// A plugin's status hook declares its headers in `columns`. It returns one row, as a JSON object that maps each header to its cell. Any
/// other operation declares its headers under `x-chain-columns` in its argument schema. It returns one line of text per row, with tabs
/// between the cells.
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
