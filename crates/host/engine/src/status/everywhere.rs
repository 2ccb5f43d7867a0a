//! Implements `status -A`. It lists the state records of the whole cluster once, and then reads each namespace that has a chain.

use std::collections::BTreeMap;

use futures::stream::{self, StreamExt as _};

use super::selection::{SeenChains, Selection, read_status};
use crate::Progress;
use crate::event::status::StatusEvent;
use chain_cluster::{ConnectFlags, Connection, heads};
use chain_model::state::Head;
use chain_transaction::holder::expire;

/// The maximum number of namespaces to read concurrently.
const AT_ONCE: usize = 8;

impl Selection {
    /// Reads the chains of all namespaces, sorted by namespace and name. An unreadable namespace causes only a warning.
    pub(super) async fn read_everywhere(
        &self,
        flags: &ConnectFlags,
        connection: &Connection,
        progress: &Progress,
    ) -> anyhow::Result<SeenChains> {
        let name = self.chain.as_deref();
        let mut by_namespace: BTreeMap<String, Vec<Head>> = BTreeMap::new();
        for (namespace, mut head) in heads(connection, None).await? {
            if name.is_none_or(|name| head.chain == name) {
                expire(&mut head);
                by_namespace.entry(namespace).or_default().push(head);
            }
        }
        let reading = by_namespace
            .into_iter()
            .map(|(namespace, heads)| async move {
                let home = connection.in_namespace(&namespace);
                let shown = read_status(flags, &home, &heads, name, None).await;
                (home, heads, shown)
            });
        let mut seen = SeenChains {
            chains: Vec::new(),
            heads: Vec::new(),
            deleted: Vec::new(),
        };
        let mut reading = stream::iter(reading).buffered(AT_ONCE);
        while let Some((home, heads, shown)) = reading.next().await {
            match shown {
                Ok(mut shown) => {
                    // Keep only the chains whose primary namespace is this namespace. Each other chain is listed under its own primary
                    // namespace.
                    shown.retain(|chain| heads.iter().any(|head| head.chain == chain.name));
                    seen.chains.extend(shown);
                }
                Err(error) => progress.emit(StatusEvent::NamespaceSkipped(&home.namespace, &error)),
            }
            seen.heads
                .extend(heads.into_iter().map(|head| (home.clone(), head)));
        }
        Ok(seen)
    }
}
