//! Repairs of release v4.0.0, whose services share the node's volume as their working directory.

use chain_plugin_sdk::Diagnostics;
use chain_plugin_sdk::async_operation::{Retry, StepRunner};
use plugin_pods::fault::refuse_with;

use crate::{ChainInfo, raft};

/// The data of `storage_sqlite` and `executor_evm`, which the controller rebuilds from `blocks/`.
pub const STATE: [&str; 2] = ["storage.db", "data"];

/// A script that searches the logs for two kinds of crash loop. First, the controller crashes at every start if it was killed after storing
/// a block's height but before storing the block's hash. Second, the executor crashes at every block after it has missed one block.
const FIND_CRASH: &str = "[ -f storage.db ] && [ -d data ] && \
    tail -c 4096 logs/controller-service.log logs/executor-service.log | grep -Eq 'invalid block (prevhash|height)'";

/// Milliseconds that a pod on a new volume may need to start its containers.
const START_TIMEOUT_MS: u64 = 5 * 60 * 1000;

/// Returns whether a service of the node crashes because [`STATE`] does not match the blocks.
pub async fn has_broken_state(runner: &StepRunner, node: &str) -> bool {
    raft::run_script(runner, node, "", FIND_CRASH).await.is_ok()
}

/// Resets the Raft state of the first validator: writes an empty Raft log and a list of all voters. Without that list, the node would start
/// a new Raft cluster, and the new cluster's log would conflict with the chain's log. The service reads the files at its next start.
pub async fn reset_raft(
    runner: &StepRunner,
    chain: &ChainInfo,
    node: &str,
    voters: usize,
) -> Result<(), Diagnostics> {
    let script = reset_script(voters);
    let mut retry = Retry::new(runner, 1000, START_TIMEOUT_MS).report_changes();
    while let Err(reason) = raft::run_script(runner, node, "", &script).await {
        if !retry
            .wait(node, "waiting for the consensus container to start")
            .await
        {
            let name = chain.name(node);
            let message = format!(
                "cannot reset Raft on {name}: {reason}; start the node, then repeat the repair"
            );
            return Err(refuse_with(
                super::NAME,
                "",
                message,
                chain.command(&format!("start {name}")),
            ));
        }
    }
    Ok(())
}

/// Returns a script that resets the Raft state. `conf_state.data` is a protobuf message that repeats field 1 for each voter.
/// Every Raft ID fits in a two-byte varint.
fn reset_script(voters: usize) -> String {
    let field = |id: usize| format!("\\010\\{:03o}\\{:03o}", id & 0x7f | 0x80, id >> 7);
    let message: String = (1..=voters).map(field).collect();
    format!(
        "printf '{message}' >conf_state.new && mv conf_state.new conf_state.data && \
         rm -f hard_state.data applied_index.data snapshot_metadata.data entry.data"
    )
}

#[cfg(test)]
mod tests {
    use std::fs;
    use std::path::Path;

    use super::*;

    fn succeeds(folder: &Path, script: &str) -> bool {
        let status = pod_shell::inline(script).current_dir(folder).status();
        status.unwrap().success()
    }

    #[test]
    fn a_reset_leaves_only_the_voters() {
        let volume = tempfile::tempdir().unwrap();
        let volume = volume.path();
        assert!(succeeds(volume, "touch kms.db hard_state.data entry.data"));
        assert!(succeeds(volume, &reset_script(130)));
        let message = fs::read(volume.join("conf_state.data")).unwrap();
        assert!(message.starts_with(&[8, 0x81, 0, 8, 0x82, 0]) && message.ends_with(&[8, 0x82, 1]));
        assert_eq!(fs::read_dir(volume).unwrap().count(), 2);
    }

    #[test]
    fn only_a_recent_crash_on_known_storage_counts() {
        let volume = tempfile::tempdir().unwrap();
        for (change, expected) in [
            ("mkdir data logs; touch storage.db", false),
            (
                "echo 32 invalid block prevhash >logs/controller-service.log",
                true,
            ),
            ("seq 2000 >>logs/controller-service.log", false),
            (
                "echo invalid block height: 3 >logs/executor-service.log",
                true,
            ),
            ("rm storage.db", false),
        ] {
            assert!(succeeds(volume.path(), change));
            assert_eq!(succeeds(volume.path(), FIND_CRASH), expected, "{change}");
        }
    }
}
