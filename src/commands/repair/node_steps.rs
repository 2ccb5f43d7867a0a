//! The steps that only a `repair` hook may take: stop the node, take data out of use, and start the node again.

use std::collections::BTreeMap;

use anyhow::{Context as _, anyhow, bail};
use serde_json::json;

use super::Repair;
use crate::commands::Context;
use crate::commands::shared::chain_context::ChainContext;
use crate::commands::shared::change::amend;
use crate::commands::shared::cluster_executor::{Amendment, NodeStep};
use crate::commands::shared::node_volumes;
use crate::commands::shared::volume_copy::remove_left_pods;
use crate::commands::stop::changed;
use crate::ui::Printer;
use chain_cluster::exec::{ExecRequest, exec};
use chain_cluster::volume_pod::{self, VolumePod};
use chain_render::manifest::names::check_relative_path;
use chain_runtime::contract::Subject;

/// Moves paths into `.discarded`. The arguments are the paths and, last, the volume's folder. `.` stands for all entries.
const DISCARD: &str = r#"set -e
for folder; do :; done
cd "$folder"
discard() {
	[ -e "./$1" ] || [ -L "./$1" ] || return 0
	case $1 in .discarded | lost+found) return 0 ;; esac
	rm -rf ".discarded/$1"
	case $1 in */*) mkdir -p ".discarded/${1%/*}" ;; *) mkdir -p .discarded ;; esac
	mv "./$1" ".discarded/$1"
}
while [ $# -gt 1 ]; do
	if [ "$1" = . ]; then
		for entry in * .[!.]* ..?*; do discard "$entry"; done
	else
		discard "$1"
	fi
	shift
done"#;

/// Changes the chain on behalf of the `repair` hooks of one node.
#[derive(Clone, Copy)]
pub(super) struct NodeSteps<'a> {
    pub command: &'a Repair,
    pub context: &'a Context,
    pub node: &'a Subject,
}

impl NodeSteps<'_> {
    /// The command as the chain's history shows it.
    pub(super) fn revision_name(self) -> String {
        format!("repair {}", self.node.name)
    }

    /// Carries out one step on the current state of the chain, which earlier steps may have changed.
    pub(super) async fn carry_out(
        self,
        chain: &ChainContext,
        amendment: Amendment,
    ) -> anyhow::Result<()> {
        let chain = chain.reload(self.context).await?;
        let Amendment::Node { subject, step } = &amendment else {
            return self.amend(&chain, &amendment).await;
        };
        if *subject != self.node.id {
            bail!(
                "the repair of {} may not stop or change {subject}",
                self.node.name
            );
        }
        match step {
            NodeStep::Start => self.start(&chain).await,
            NodeStep::Stop => self.stop(&chain).await,
            NodeStep::Discard(data) => self.discard(&chain, &data.volumes).await,
        }
    }

    /// Starts the node if it is stopped.
    pub(super) async fn start(self, chain: &ChainContext) -> anyhow::Result<()> {
        if !chain.stopped()?.contains(&self.node.id) {
            return Ok(());
        }
        remove_left_pods(chain, std::slice::from_ref(&self.node.id)).await?;
        let patch = self.stopped_patch(chain, false)?;
        self.amend(chain, &Amendment::Spec(patch)).await
    }

    /// Applies the chain again, so that its disruption budgets count the votes that the hooks have restored.
    pub(super) async fn apply_remembered_state(self, chain: &ChainContext) -> anyhow::Result<()> {
        self.carry_out(chain, Amendment::Spec(json!({}))).await
    }

    async fn stop(self, chain: &ChainContext) -> anyhow::Result<()> {
        let patch = self.stopped_patch(chain, true)?;
        self.amend(chain, &Amendment::Stop(patch)).await?;
        let (connection, workload) = node_volumes::workload(chain, self.node).await?;
        Ok(volume_pod::wait_stopped(&connection, &workload, self.command.timeout).await?)
    }

    fn stopped_patch(self, chain: &ChainContext, stop: bool) -> anyhow::Result<serde_json::Value> {
        let current = chain.resolved.spec.stopped.clone().unwrap_or_default();
        let node = std::slice::from_ref(&self.node.id);
        Ok(json!({"stopped": changed(node, stop, &current, &chain.topology.subjects)?}))
    }

    async fn amend(self, chain: &ChainContext, amendment: &Amendment) -> anyhow::Result<()> {
        let (name, allow_quorum_loss) = (self.revision_name(), self.command.allow_quorum_loss);
        Box::pin(amend(
            self.context,
            chain,
            amendment,
            &name,
            allow_quorum_loss,
        ))
        .await
    }

    async fn discard(
        self,
        chain: &ChainContext,
        volumes: &BTreeMap<String, Vec<String>>,
    ) -> anyhow::Result<()> {
        let name = &self.node.name;
        for path in volumes.values().flatten().filter(|path| *path != ".") {
            check_relative_path(path).map_err(|reason| anyhow!("cannot discard data: {reason}"))?;
        }
        let nodes = node_volumes::find(chain, &Printer::silent()).await?;
        let own = nodes.iter().find(|own| own.id == self.node.id);
        let claim_of = |volume: &String| {
            let claim = own.and_then(|own| own.claim(volume));
            let claim = claim.with_context(|| {
                format!(
                    "{name} has no PVC of its own for volume {volume}\nhint: stop the node, move these paths out of its folder on the shared volume, and run the repair again: {}",
                    volumes.get(volume).map(|paths| paths.join(" ")).unwrap_or_default()
                )
            })?;
            anyhow::Ok((claim.to_owned(), claim.to_owned()))
        };
        let claims: Vec<(String, String)> =
            volumes.keys().map(claim_of).collect::<Result<_, _>>()?;
        let Some(own) = own else {
            return Ok(());
        };
        let pod = VolumePod {
            workload: &own.workload,
            uid: &chain.head.uid,
            claims: &claims,
            image: self.command.image.as_deref(),
        };
        let is_running = !chain.stopped()?.contains(&self.node.id);
        volume_pod::check(&own.connection, pod, is_running).await?;
        self.stop(chain).await?;
        let pod = volume_pod::start(&own.connection, pod, self.command.timeout).await?;
        let moving = async {
            for ((claim, _), paths) in claims.iter().zip(volumes.values()) {
                let request = ExecRequest {
                    command: discard_command(paths, claim),
                    ..pod.clone()
                };
                let output = exec(&own.connection.client, &request).await?;
                if output.code != 0 {
                    let reason = String::from_utf8_lossy(&output.stderr);
                    bail!("cannot move data on {claim} of {name}: {}", reason.trim());
                }
            }
            anyhow::Ok(())
        };
        let moved = moving.await;
        let removed = volume_pod::remove(&own.connection, &pod).await;
        moved?;
        Ok(removed?)
    }
}

fn discard_command(paths: &[String], folder: &str) -> Vec<String> {
    let shell = ["sh", "-c", DISCARD, "sh"].into_iter();
    let words = shell
        .chain(paths.iter().map(String::as_str))
        .chain([folder]);
    words.map(ToOwned::to_owned).collect()
}

#[cfg(test)]
#[cfg(unix)]
mod tests {
    use std::path::Path;

    use super::*;

    fn discard(volume: &Path, paths: &[&str]) {
        let paths: Vec<String> = paths.iter().map(|path| (*path).to_owned()).collect();
        let command = discard_command(&paths, volume.to_str().unwrap());
        let status = std::process::Command::new(&command[0])
            .args(&command[1..])
            .status();
        assert!(status.unwrap().success());
    }

    #[test]
    fn discarded_data_is_moved_and_a_second_run_keeps_it() {
        let volume = tempfile::tempdir().unwrap();
        let path = |name: &str| volume.path().join(name);
        std::fs::create_dir_all(path("geth/raft-wal")).unwrap();
        std::fs::create_dir(path("lost+found")).unwrap();
        for name in ["geth/raft-wal/0", "geth/nodekey", "-rf", ".hidden"] {
            std::fs::write(path(name), name).unwrap();
        }
        for _ in 0..2 {
            discard(volume.path(), &["geth/raft-wal", "-rf", "missing"]);
        }
        assert!(path(".discarded/geth/raft-wal/0").exists() && path(".discarded/-rf").exists());
        assert!(!path("geth/raft-wal").exists() && path("geth/nodekey").exists());

        discard(volume.path(), &["."]);
        let entries = std::fs::read_dir(volume.path()).unwrap();
        let mut left: Vec<_> = entries.map(|entry| entry.unwrap().file_name()).collect();
        left.sort();
        assert_eq!(left, [".discarded", "lost+found"]);
        assert!(path(".discarded/.hidden").exists() && path(".discarded/geth/nodekey").exists());
    }
}
