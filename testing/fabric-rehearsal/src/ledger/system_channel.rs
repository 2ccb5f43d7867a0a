//! Simulates Fabric 2.5 orderers that still have the system channel from 1.4.
//! They cannot join or leave other channels, and can remove the system channel only if it uses Raft.

use chain_rehearsal::Response;
use fabric_transaction::participation::CHANNELS;
use serde_json::{Value, json};

use super::Ledger;
use super::wire::plain;

impl Ledger {
    /// Returns the channel participation response of an orderer with a system channel, or `None` if the normal handling applies.
    pub(super) fn with_system_channel(
        &mut self,
        id: &str,
        method: &str,
        name: &str,
    ) -> Option<Response> {
        let orderer = self.orderers.get(id)?;
        let system = orderer.system.clone()?;
        let entry =
            |channel: &String| json!({"name": channel, "url": format!("{CHANNELS}/{channel}")});
        match (method, name) {
            ("GET", "") => {
                let others = orderer
                    .channels
                    .keys()
                    .filter(|channel| **channel != system);
                let others: Vec<Value> = others.map(entry).collect();
                let list = json!({"systemChannel": entry(&system), "channels": others});
                Some(plain(200, &list))
            }
            ("DELETE", channel) if channel == system => {
                Some(self.remove_system_channel(id, &system))
            }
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
            .and_then(|key| chains.get(key))
            .is_some_and(|chain| chain.ordering.consenters.is_some() && !chain.ordering.bft);
        if !is_raft {
            let text = format!("cannot remove: cannot remove system channel: {system}");
            return plain(400, &json!({"error": text}));
        }
        orderer.system = None;
        orderer.channels.remove(system);
        // Remove the channels in which this orderer is not a consenter. The orderer replicated those channels only because it had the
        // system channel.
        let tls = orderer.tls.clone();
        orderer.channels.retain(|_, key| {
            chains
                .get(key)
                .is_some_and(|chain| chain.ordering.has(&tls))
        });
        // Simulate a restart. When a real orderer removes the system channel, it restarts all of its other channels.
        self.restart(id);
        plain(204, &Value::Null)
    }
}
