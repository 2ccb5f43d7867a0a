//! The hooks `backup` and `repair` of the privacy managers.
//!
//! A privacy manager keeps private payloads outside of the blocks. If a transaction's payload is missing, the client assumes that the
//! transaction is for someone else, and reports no error. So if the privacy manager's database is older than the blocks, the node computes
//! a different private state.

use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::repair::{Arguments, Plan};
use chain_plugin_sdk::{Diagnostics, Host, Operate, Outcome, Request, Topology, Turn, backup};
use plugin_pods::descriptor;
use serde_json::{Value, json};

use crate::Nodes;
use crate::fault::at as fault_at;
use crate::operation::report;

const BACKUP: &str = "private-data-backup";
const REPAIR: &str = "private-data-loss";

const REQUIRES_STOP: &str = "privacy managers store private transactions outside of the blocks, so copies made at different times would restore to different private states";

/// The entries for the descriptor of a privacy manager.
pub fn operations() -> Vec<Operation> {
    let loss = "list the private data that a node lost with its volume";
    vec![
        descriptor::backup(BACKUP, "explain why a backup requires a stopped chain"),
        descriptor::repair(REPAIR, loss, "node", true),
    ]
}

/// The result of the `backup` or `repair` hook. Both hooks compute their result immediately, without contacting a node.
#[derive(Debug)]
pub struct PrivateData {
    text: String,
    table: Value,
}

impl Operate for PrivateData {
    fn start(topology: Topology, request: Request, _: &dyn Host) -> Result<Self, Diagnostics> {
        if request.operation == BACKUP {
            let answer = backup::Answer {
                requires_stop: REQUIRES_STOP.to_owned(),
                ..backup::Answer::default()
            };
            return Ok(Self {
                text: REQUIRES_STOP.to_owned(),
                table: json!(answer),
            });
        }
        let args: Arguments = serde_json::from_str(&request.args).map_err(fault_at("args", ""))?;
        let options: Value = serde_json::from_str(&request.options).unwrap_or_default();
        let has_external_database = options.get("jdbcUrl").is_some_and(Value::is_string);
        let mut plan = Plan::default();
        if !args.lost_volumes.is_empty() && !has_external_database {
            let nodes = Nodes::new(topology);
            let name = nodes.name(&request.subject);
            plan.losses.push(format!(
                "all private transactions and private contracts of {name}: they were on the lost volume, and the blocks do not \
                 contain them. To recover them, restore a backup, or ask the other participants to resend their copies; see \
                 \"Private data\" in docs/guides/evm-recovery.md"
            ));
        }
        Ok(Self {
            text: plan.losses.join("\n"),
            table: json!(plan),
        })
    }

    fn next(&mut self, _: Vec<Outcome>, _: &dyn Host) -> Turn {
        Turn::Done(report(self.text.clone(), &self.table, Vec::new()))
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{PRIVACY, fixture};

    fn table(operation: &str, options: &Value, args: &Value) -> Value {
        let mut request = fixture::request(PRIVACY, operation, "node/node1", args);
        request.options = options.to_string();
        let run = PrivateData::start(fixture::topology(2, 0), request, &fixture::host(2));
        run.unwrap().table
    }

    #[test]
    fn a_backup_requires_a_stopped_chain() {
        let answer = table(BACKUP, &json!({}), &json!({}));
        assert_eq!(answer["requiresStop"], REQUIRES_STOP);
    }

    #[test]
    fn a_lost_volume_loses_private_data_unless_the_database_is_external() {
        let lost = json!({"plan": true, "lostVolumes": ["data"]});
        let plan = table(REPAIR, &json!({}), &lost);
        let line = plan["losses"][0].as_str().unwrap();
        assert!(line.contains("private contracts of node1"), "{line}");
        let nothing = json!(Plan::default());
        assert_eq!(table(REPAIR, &json!({}), &json!({"plan": true})), nothing);
        let external = json!({"jdbcUrl": "jdbc:postgresql://db/{node}"});
        assert_eq!(table(REPAIR, &external, &lost), nothing);
    }
}
