//! Hides the temporary "not ready" reasons that pods have during a normal start. A reason is shown only if it persists.

use std::collections::BTreeMap;
use std::time::{Duration, Instant};

use chain_cluster::readiness::is_starting;
use chain_process::log_target::STEP;

/// The text that replaces a hidden condition.
pub(super) const STARTING: &str = "starting";
const GRACE_PERIOD: Duration = Duration::from_secs(30);

/// For each node, the time when it first reported a temporary "not ready" reason during startup.
#[derive(Default)]
pub(super) struct Startup(BTreeMap<String, Instant>);

impl Startup {
    pub(super) fn hides(&mut self, node: &str, reason: &str, now: Instant) -> bool {
        is_starting(reason)
            && !tracing::enabled!(target: STEP, tracing::Level::INFO)
            && now < *self.0.entry(node.to_owned()).or_insert(now) + GRACE_PERIOD
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_condition_is_shown_when_it_lasts_and_a_failure_at_once() {
        let (mut startup, start) = (Startup::default(), Instant::now());
        let mount = "pod demo-0: FailedMount: failed to sync secret cache";
        assert!(startup.hides("node0", mount, start));
        assert!(startup.hides(
            "node0",
            "pod demo-0: init container build is running",
            start
        ));
        assert!(!startup.hides("node0", "ImagePullBackOff", start));
        assert!(!startup.hides("node0", mount, start + GRACE_PERIOD));
        assert!(startup.hides("node1", mount, start + GRACE_PERIOD));
    }
}
