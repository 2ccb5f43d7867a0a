//! Explains why the members of a group are down, based on their pods and events.
//!
//! A group is checked after each change, and most updates take only seconds. Pods and events are therefore read only periodically, and
//! once more before the update fails.

use std::collections::BTreeMap;
use std::time::Duration;

use tokio::time::Instant;

use crate::apply::{Applier, Hooks};
use crate::clusters::Clusters;
use crate::watch;
use chain_model::state::ObjectId;

/// The minimum interval between two reads.
const PAUSE: Duration = Duration::from_secs(5);

/// Caches the reasons why the members of a group are down.
pub(super) struct DownReasons {
    asked: Instant,
    known: BTreeMap<ObjectId, String>,
}

impl DownReasons {
    pub fn new() -> Self {
        Self {
            asked: Instant::now(),
            known: BTreeMap::new(),
        }
    }

    /// Fills the map `down` with the reason why each member is down. The reasons are cached. They are read again if [`PAUSE`] has elapsed
    /// or `is_final_look` is true. Returns whether they were read again.
    pub async fn explain<H: Hooks>(
        &mut self,
        applier: &Applier<'_, H>,
        down: &mut BTreeMap<ObjectId, String>,
        is_final_look: bool,
    ) -> bool {
        let asks = !down.is_empty() && (is_final_look || self.asked.elapsed() >= PAUSE);
        if asks {
            self.known = read_reasons(applier, down).await;
            self.asked = Instant::now();
        }
        for (id, why) in down {
            if let Some(known) = self.known.get(id) {
                why.clone_from(known);
            }
        }
        asks
    }
}

async fn read_reasons<H: Hooks>(
    applier: &Applier<'_, H>,
    down: &BTreeMap<ObjectId, String>,
) -> BTreeMap<ObjectId, String> {
    let plan = applier.plan;
    let here = (plan.cluster, applier.connection);
    let others = plan.clusters.into_iter().flat_map(Clusters::all);
    let others = others.filter(|(name, _)| *name != plan.cluster);
    let mut known = BTreeMap::new();
    for (name, connection) in std::iter::once(here).chain(others) {
        let ids = down.keys().filter(|id| id.cluster == name);
        let ids: Vec<ObjectId> = ids.cloned().collect();
        if ids.is_empty() {
            continue;
        }
        // Ignore errors. The reasons only add detail, and the outage is reported without them too.
        let seen = watch::current_progress(connection, plan.chain, &ids).await;
        for workload in seen.unwrap_or_default() {
            if let Some(why) = workload.why {
                known.insert(workload.id, why.text().to_owned());
            }
        }
    }
    known
}
