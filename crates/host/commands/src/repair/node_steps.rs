//! The steps that only a `repair` hook may take: stop the node, discard data, and start the node again.

use std::cell::RefCell;
use std::collections::{BTreeMap, BTreeSet};

use anyhow::Result;
use chain_cluster::exec::ExecRequest;
use chain_cluster::volume_pod;
use chain_render::manifest::names::check_relative_path;
use chain_runtime::contract::Subject;
use futures::future::LocalBoxFuture;
use serde_json::json;

use super::discard::Volume;
use super::{RepairError, Request};
use crate::backup::volumes;
use chain_engine::change::{Options, with_descendants};
use chain_engine::cleanup::legacy::remove_left_pods;
use chain_engine::consent::{Confirmation, Step};
use chain_engine::guard::Holders;
use chain_engine::operate::cluster_executor::{Amend, Amendment, NodeStep};
use chain_engine::stop_list::changed;
use chain_engine::stored::ChainContext;
use chain_engine::transaction::edit_head;
use chain_engine::{Engine, Progress, change};
use chain_operate::operate::{GATE, about, hooks};

/// Tracks whether a repair changes the rendered objects. Most repairs do not. But a plugin hook may store state that the node needs in its
/// configuration, such as a new member ID.
#[derive(Default)]
pub(super) struct Configuration {
    /// A digest of the chain's rendered objects, taken before the repair hooks stored any state.
    digest: RefCell<String>,
    /// Whether the repair is allowed to render and apply the chain's objects. False if, for example, another rollout was pending when the
    /// repair began.
    may_render: bool,
}

/// Changes the chain on behalf of the `repair` hooks of one node.
#[derive(Clone, Copy)]
pub(super) struct NodeSteps<'a> {
    pub engine: &'a Engine,
    pub request: &'a Request<'a>,
    pub progress: &'a Progress,
    pub chain: &'a ChainContext,
    pub node: &'a Subject,
    pub configuration: &'a Configuration,
}

impl Amend for NodeSteps<'_> {
    fn amend(&self, amendment: Amendment) -> LocalBoxFuture<'_, Result<()>> {
        Box::pin(async move {
            // Reload the chain, because earlier steps may have changed it.
            let chain = &self.chain.reload(self.engine).await?;
            let steps = NodeSteps { chain, ..*self };
            match amendment {
                Amendment::Node { subject: other, .. } if other != self.node.id => {
                    let node = self.node.name.clone();
                    Err(RepairError::OtherNode { node, other }.into())
                }
                Amendment::Node { step, .. } => match step {
                    NodeStep::Start => steps.start().await,
                    NodeStep::Stop => steps.stop().await,
                    NodeStep::Discard(data) => steps.discard(&data.volumes, None).await,
                    NodeStep::DiscardTail(tail) => {
                        steps
                            .discard(&[(tail.volume, vec![tail.path])].into(), Some(tail.keep))
                            .await
                    }
                },
                amendment => steps.apply(&amendment).await,
            }
        })
    }
}

impl NodeSteps<'_> {
    /// Returns the name under which this repair appears in the chain's history, such as `repair node0`.
    pub(super) fn revision_name(self) -> String {
        format!("repair {}", self.node.name)
    }

    fn options(self) -> Options {
        Options {
            timeout: self.request.timeout,
            allow_quorum_loss: self.request.allow_quorum_loss,
            command: Some(self.revision_name()),
            ..Options::default()
        }
    }

    /// Renders the latest revision, and returns a digest of its configuration.
    async fn digest(self) -> Result<String> {
        let plan = Box::pin(self.engine.plan_nodes(
            self.chain,
            self.options(),
            &Progress::default(),
        ))
        .await?;
        Ok(change::configuration_digest(&plan))
    }

    /// Captures the digest of the chain's configuration before the repair, so that later changes can be detected. If this repair resumes an
    /// interrupted repair, uses the digest that the interrupted command saved in the journal.
    pub(super) async fn configuration(self) -> Result<Configuration> {
        let mut journal = self.chain.head.journal();
        let digest = match journal.repairing.remove(&self.node.id) {
            Some(digest) => digest,
            None if journal.awaiting_rollout.contains(&self.node.id) => String::new(),
            None => self.digest().await?,
        };
        let may_render = self.chain.resolved.placeholders().next().is_none()
            && self
                .engine
                .check_may_render(self.chain, &self.revision_name())
                .await
                .is_ok();
        Ok(Configuration {
            digest: digest.into(),
            may_render,
        })
    }

    /// Starts the node if it is stopped. Also updates the disruption budgets to include the voters that the repair hooks have restored.
    pub(super) async fn start(self) -> Result<()> {
        let (engine, chain, id) = (self.engine, self.chain, &self.node.id);
        let nodes = with_descendants(chain, id)?;
        let current = chain.resolved.spec.stopped.clone().unwrap_or_default();
        let mut wanted = None;
        if chain_render::stopped::stopped(&current, &chain.topology.subjects)?.contains(id) {
            // Search the cluster for temporary pods that an earlier repair has left, and delete them. The journal may not list these pods,
            // because version 0.1.0 did not record them.
            remove_left_pods(chain, std::slice::from_ref(id)).await?;
            wanted = Some(changed(
                std::slice::from_ref(id),
                false,
                &current,
                &chain.topology.subjects,
            )?);
        }
        let mut options = self.options();
        if !self.configuration.may_render {
            // Record this revision as `start` instead of `repair`. The revision includes the pending rollout of another command. With the
            // name `repair`, a later repair would mistake that rollout for its own unfinished change.
            options.command = Some(format!("start {}", self.node.name));
        }
        if self.digest().await? == *self.configuration.digest.borrow() {
            return match wanted {
                Some(wanted) => engine
                    .set_stopped(chain, &nodes, wanted, options, self.progress)
                    .await
                    .map(drop),
                None => {
                    engine
                        .resume(chain, &nodes, self.request.timeout, self.progress)
                        .await
                }
            };
        }
        // If this command is not allowed to render the chain, leave the node's health check pending. A later `apply` or `rollback` then
        // starts and checks this node before it restarts any other node.
        let mut gates = hooks(&chain.services, GATE);
        let needs_check =
            !self.configuration.may_render && gates.any(|(_, gate)| about(gate) == self.node.kind);
        let handing_over = edit_head(&chain.store, |head| {
            if let Some(record) = head.subjects.get_mut(id).filter(|_| needs_check) {
                record.due.insert(GATE.to_owned());
            }
            head.edit_journal(|journal| {
                let held = journal.repairing.extract_if(.., |id, _| nodes.contains(id));
                journal.awaiting_rollout.extend(held.map(|(id, _)| id));
                journal
                    .awaiting_rollout
                    .extend(wanted.is_some().then(|| id.clone()));
            });
        });
        handing_over.await?;
        if wanted.is_some() && !self.configuration.may_render {
            // Remove the node from the spec's list of stopped nodes now. Without this change, the later rollout would not start the node.
            let (none, quiet) = (&BTreeSet::new(), &Progress::default());
            let plan =
                Box::pin(engine.plan_replicas(chain, none, wanted.clone(), options, quiet)).await?;
            change::store_stopped(&plan, none, none).await?;
        }
        self.apply(&Amendment::Spec(
            json!({"stopped": wanted.unwrap_or(current)}),
        ))
        .await
    }

    /// Replaces the node's data with the data of a peer, and starts both.
    pub(super) async fn start_from_peer(self) -> Result<()> {
        let (engine, image, timeout) = (self.engine, self.request.image, self.request.timeout);
        self.stop().await?;
        let (chain, nodes) = (
            &self.chain.reload(engine).await?,
            [self.node.id.clone()].into(),
        );
        let peer = Box::pin(super::peer_data::fill(
            engine,
            chain,
            &nodes,
            (image, timeout),
            self.progress,
        ))
        .await?;
        let chain = &chain.reload(engine).await?;
        Box::pin(NodeSteps { chain, ..self }.start()).await?;
        Box::pin(engine.resume(&chain.reload(engine).await?, &peer, timeout, self.progress)).await
    }

    async fn stop(self) -> Result<()> {
        let digest = self.configuration.digest.borrow().clone();
        let (connection, workload) = volumes::workload(self.chain, self.node).await?;

        Box::pin(self.engine.pause(
            self.chain,
            std::slice::from_ref(&self.node.id),
            Some(&digest),
            self.options(),
            self.progress,
        ))
        .await?;
        Ok(volume_pod::wait_stopped(&connection, &workload, self.request.timeout).await?)
    }

    async fn apply(self, amendment: &Amendment) -> Result<()> {
        let (engine, chain, progress) = (self.engine, self.chain, self.progress);
        let (name, allow_quorum_loss) = (self.revision_name(), self.request.allow_quorum_loss);
        if !self.configuration.may_render {
            engine.check_may_render(chain, &name).await?;
        }
        change::apply_amendment(engine, chain, amendment, &name, allow_quorum_loss, progress)
            .await?;
        self.configuration.digest.replace(self.digest().await?);
        Ok(())
    }

    /// Asks the data-loss guard for approval before data is discarded.
    ///
    /// This program does not know which paths contain blocks. So if no other node has the ledger, the user must confirm every discard. In
    /// that case, discarding a whole volume also counts as destroying the last copy of the ledger.
    async fn guard_discard(
        self,
        volumes: &BTreeMap<String, Vec<String>>,
        keep: Option<u64>,
    ) -> Result<()> {
        let copies = Holders::observe(self.chain)
            .await?
            .without(&[self.node.id.clone()].into());
        let effects = volumes.iter().map(|(volume, paths)| {
            let paths = if paths.iter().any(|path| path == ".") { "everything".to_owned() } else { paths.join(", ") };
            let part = keep.map(|keep| format!("everything after byte {keep} of ")).unwrap_or_default();
            format!("moves {part}{paths} on volume {volume} to .discarded, in place of what an earlier repair put there")
        });
        let mut step = Step::one_way(
            format!("the repair of {}", self.node.name),
            effects.collect(),
        );
        if !copies.unseen().is_empty() {
            step.confirmation = Confirmation::Required;
            step.remedies.push(
                "if another node has the ledger, start that node first; otherwise take a backup"
                    .into(),
            );
        }
        step.needs_no_copy = volumes.values().flatten().all(|path| path != ".");
        step.copies = copies;
        super::guard(self.engine, self.request, step, self.progress).await
    }

    /// Discards paths by volume. With `keep`, the first bytes of each file stay.
    async fn discard(
        self,
        volumes: &BTreeMap<String, Vec<String>>,
        keep: Option<u64>,
    ) -> Result<()> {
        let (chain, name) = (self.chain, &self.node.name);
        for path in volumes.values().flatten().filter(|path| *path != ".") {
            check_relative_path(path).map_err(RepairError::InvalidPath)?;
        }
        let (nodes, _) = volumes::find(chain).await?;
        let own = nodes.iter().find(|own| own.id == self.node.id);
        let mut claims = Vec::new();
        for (volume, paths) in volumes {
            let Some(claim) = own.and_then(|own| own.claim(volume)) else {
                let (node, volume, paths) = (name.clone(), volume.clone(), paths.clone());
                return Err(RepairError::SharedVolume {
                    node,
                    volume,
                    paths,
                }
                .into());
            };
            claims.push((claim.to_owned(), claim.to_owned()));
        }
        let Some(own) = own else {
            return Ok(());
        };
        let pod = own.pod(&chain.head.uid, &claims, self.request.image);
        let is_running = !chain.stopped()?.contains(&self.node.id);
        volume_pod::check(&own.connection, pod, is_running).await?;
        Box::pin(self.guard_discard(volumes, keep)).await?;
        self.stop().await?;
        let move_data = async |pod: &ExecRequest| {
            for ((claim, _), paths) in claims.iter().zip(volumes.values()) {
                let volume = Volume {
                    client: &own.connection.client,
                    pod,
                    node: name,
                    claim,
                };
                match keep {
                    Some(keep) => volume.discard_tail(paths, keep).await?,
                    None => {
                        volume
                            .discard(paths, chain, self.engine.consent.allow_data_loss)
                            .await?;
                    }
                }
            }
            Ok(())
        };
        own.with_pod(chain, pod, self.request.timeout, move_data)
            .await
    }
}
