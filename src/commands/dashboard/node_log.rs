//! Reads the last lines of a node's log for the page. The page polls, so each pod's location is cached.

use std::collections::BTreeMap;
use std::sync::{Arc, Mutex, PoisonError};

use anyhow::Context as _;
use serde_json::{Value, json};

use crate::ui::sanitize;
use chain_cluster::logs::{Containers, LogEvent, LogOptions, LogTarget, find_nodes};
use chain_cluster::{ConnectFlags, Connection, list_other_namespaces};
use chain_model::state::Head;

/// The number of lines to show.
const LINES: u64 = 300;

/// Maps each chain's name to a pair: a connection to the chain's primary namespace, and the chain's state.
pub type Homes = Arc<Mutex<BTreeMap<String, (Connection, Head)>>>;

/// Serves the page's log requests.
pub struct NodeLogs {
    /// The user's connection flags.
    pub flags: ConnectFlags,
    /// The primary namespace of each chain. The observer keeps this map up to date.
    pub homes: Homes,
    /// A cache of resolved containers, keyed by chain, node and container name.
    pub found: Mutex<BTreeMap<[String; 3], (kube::Client, LogTarget)>>,
}

impl NodeLogs {
    /// Returns the last lines of a container's log. `place` has the names of the chain, the node and the container.
    pub async fn tail(&self, place: &[String; 3]) -> anyhow::Result<Value> {
        let known = self.found().remove(place);
        let (client, target) = match known {
            Some(known) => known,
            None => self.find(place).await?,
        };
        let answer = Self::read(client.clone(), target.clone()).await?;
        self.found().insert(place.clone(), (client, target));
        Ok(answer)
    }

    async fn read(client: kube::Client, target: LogTarget) -> anyhow::Result<Value> {
        let options = LogOptions {
            tail: Some(LINES),
            ..LogOptions::default()
        };
        let container = target.container.clone();
        let mut events = chain_cluster::logs::stream(vec![(client, target)], &options);
        let mut lines = Vec::new();
        while let Some((_, event)) = events.next().await {
            match event {
                LogEvent::Line(line) => {
                    let text = String::from_utf8_lossy(line.text());
                    lines.push(json!({
                        "timeMs": line.stamp.map(jiff::Timestamp::as_millisecond),
                        "text": sanitize::text(&text),
                    }));
                }
                LogEvent::Gap(_) | LogEvent::Note(_) | LogEvent::End(None) => {}
                LogEvent::End(Some(fault)) => return Err(fault.into()),
            }
        }
        Ok(json!({"container": container, "cut": lines.len() as u64 >= LINES, "lines": lines}))
    }

    async fn find(&self, place: &[String; 3]) -> anyhow::Result<(kube::Client, LogTarget)> {
        let [chain, node, container] = place;
        let homes = &self.homes;
        let home = homes
            .lock()
            .unwrap_or_else(PoisonError::into_inner)
            .get(chain)
            .cloned();
        let (home, head) = home.with_context(|| format!("chain {chain:?} not found"))?;
        let heads = [(home.namespace.clone(), head)];
        let away = list_other_namespaces(&self.flags, &home, &heads, Some(chain)).await;
        let names = std::slice::from_ref(node);
        let nodes = find_nodes(&home.client, &home.namespace, &away, Some(chain), names).await?;
        let pod = nodes
            .first()
            .with_context(|| format!("{node} has no pod"))?;
        let which = if container.is_empty() {
            let usual = pod.default_container.as_ref().or(pod.containers.first());
            usual.map_or(Containers::Default, |name| Containers::Named(name.clone()))
        } else {
            Containers::Named(container.clone())
        };
        let target = pod.targets(&which)?.into_iter().next();
        let target = target.with_context(|| format!("{node} has no container"))?;
        let there = away
            .iter()
            .find(|other| other.cluster == pod.cluster && other.namespace == pod.namespace);
        let there = there.and_then(|other| other.reach.as_ref().ok());
        let client = there.unwrap_or(&home).client.clone();
        Ok((client, target))
    }

    fn found(&self) -> std::sync::MutexGuard<'_, BTreeMap<[String; 3], (kube::Client, LogTarget)>> {
        self.found.lock().unwrap_or_else(PoisonError::into_inner)
    }
}
