//! Orderers of 2.5 that still have the system channel of 1.4: they join and leave no other channel, and lose it only with Raft.

use chain_rehearsal::Response;
use fabric_transaction::participation::CHANNELS;
use serde_json::{Value, json};

use super::Ledger;
use super::wire::plain;

impl Ledger {
    /// The answer of an orderer that has a system channel, where that makes a difference.
    pub(super) fn with_system_channel(
        &mut self,
        id: &str,
        method: &str,
        name: &str,
    ) -> Option<Response> {
        let orderer = self.orderers.get(id)?;
        let system = orderer.system.clone()?;
        let entry = |it: &String| json!({"name": it, "url": format!("{CHANNELS}/{it}")});
        match (method, name) {
            ("GET", "") => {
                let others = orderer.channels.keys().filter(|it| **it != system);
                let others: Vec<Value> = others.map(entry).collect();
                let list = json!({"systemChannel": entry(&system), "channels": others});
                Some(plain(200, &list))
            }
            ("DELETE", it) if it == system => Some(self.remove_system_channel(id, &system)),
            ("POST" | "DELETE", _) => Some(plain(
                405,
                &json!({"error": "cannot join: system channel exists"}),
            )),
            _ => None,
        }
    }

    fn remove_system_channel(&mut self, id: &str, system: &str) -> Response {
        let Some(orderer) = self.orderers.get_mut(id) else {
            return plain(500, &json!({"error": "no orderer"}));
        };
        let chains = &self.chains;
        let key = orderer.channels.get(system);
        let is_raft = key
            .and_then(|it| chains.get(it))
            .is_some_and(|it| it.ordering.consenters.is_some() && !it.ordering.bft);
        if !is_raft {
            let text = format!("cannot remove: cannot remove system channel: {system}");
            return plain(400, &json!({"error": text}));
        }
        orderer.system = None;
        orderer.channels.remove(system);
        // Of a channel in which it is no consenter it had a copy for the system channel's sake.
        let tls = orderer.tls.clone();
        orderer
            .channels
            .retain(|_, key| chains.get(key).is_some_and(|it| it.ordering.has(&tls)));
        // All its channels start again.
        self.restart(id);
        plain(204, &Value::Null)
    }
}
