//! Gives a development chain an empty ledger, and keeps its keys, addresses and spec.
//!
//! One write to the state record decides the reset. The next render then computes a new genesis block, and each pod empties its
//! volumes when it starts. From that write on, `apply` also finishes an interrupted reset.

use std::collections::BTreeSet;
use std::time::Duration;

use anyhow::{Context as _, Result};
use chain_cluster::Connection;
use chain_cluster::labels::meta;
use chain_cluster::request::Preconditions;
use chain_cluster::volume_pod::{node_pod, wait_stopped};
use chain_diagnostic::{Diagnose, suggest};
use chain_engine::change::{self, Options};
use chain_engine::consent::Step;
use chain_engine::event::backup::BackupEvent;
use chain_engine::operate::network_hooks::NetworkHooks;
use chain_engine::stored::ChainContext;
use chain_engine::transaction::{self, edit_head, exclusive};
use chain_engine::{Engine, Interrupt, Progress};
use chain_model::reasons::list;
use chain_model::spec::Stopped;
use chain_model::state::marks::RESETS;
use chain_model::state::{Head, Phase};
use chain_operate::operate::{hooks, serves};
use chain_runtime::contract::Subject;
use futures::future::{try_join, try_join_all};
use serde_json::{Value, json};

use crate::backup::volumes;

const AFTER_READY: &str = "after-ready";

/// Why a chain cannot be reset.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum ResetError {
    #[error("cannot reset chain `{0}`, because other parties share its ledger")]
    Shared(String),
    #[error("cannot reset chain `{0}`, because it has the production profile")]
    #[hint("to experiment on a copy, run: {}", suggest!("clone", .0, "--to", format!("{}-copy", .0)))]
    Production(String),
    #[error("cannot reset chain `{0}`, because it is a copy")]
    #[hint("purge the copy, and then clone or create the chain again")]
    Copy(String),
    #[error(
        "cannot reset chain `{0}`, because its nodes use the PVCs of an earlier deployment (`nodeClaims`)"
    )]
    Claims(String),
    #[error("chain `{0}` is deleted")]
    #[hint("to create it again first, run: {}", suggest!("create", .0))]
    Deleted(String),
    #[error("chain `{0}` has an unfinished key rotation")]
    #[hint("for the command that finishes it, run: {}", suggest!("status", .0))]
    Rotation(String),
}

/// Empties the ledger after the guard has agreed, and waits until the chain commits again.
pub async fn run(
    engine: &Engine,
    chain: &ChainContext,
    timeout: Duration,
    interrupt: &Interrupt,
    progress: &Progress,
) -> Result<()> {
    exclusive(async {
        let chain = engine.own(chain, "reset", progress).await?;
        Box::pin(check(&chain)).await?;
        let outside = outside_ledger(&chain);
        let nodes: Vec<&Subject> = chain
            .nodes()
            .filter(|node| !outside.contains(&node.kind))
            .collect();
        let mut file = chain.file().await?;
        file.spec.stopped = Some(Stopped::default());
        let options = Options {
            timeout,
            wait: true,
            test_transaction: true,
            allow_quorum_loss: true,
            ..Options::default()
        };
        let request = || change::Request::new(file.clone(), options.clone());

        // Render the empty chain first, so that a refusal of a plugin leaves the ledger intact.
        let mut stored = transaction::current()?.read(&chain.store).await?;
        empty(&mut stored.head, &chain, &outside);
        let trial = engine.resolve(request(), &Progress::default()).await?;
        let rendering = trial.prepare_options(&chain.head.clusters);
        let prepared =
            Box::pin(trial.prepare_from(Some(stored), &chain.store, options.verb, &rendering))
                .await;
        let apply = suggest!("apply", chain.head.chain);
        prepared
            .with_context(|| {
                format!("a new chain cannot have this spec, so first change it with `{apply}`")
            })?
            .check_not_from_git()?;
        engine
            .consent
            .guard(step(&chain, &nodes)?, progress)
            .await?;

        progress.emit(BackupEvent::Step("stopping the nodes"));
        let ids: Vec<String> = nodes.iter().map(|node| node.id.clone()).collect();
        let pausing = Options {
            wait: false,
            stops_at_once: true,
            ..options.clone()
        };
        let stopping = async {
            let quiet = Progress::default();
            let pausing = Box::pin(engine.pause(&chain, &ids, None, pausing, &quiet));
            let deleting = try_join_all(nodes.iter().map(|node| delete_pod(&chain, node)));
            let ((), workloads) = try_join(pausing, deleting).await?;
            // Wait only now, because a workload that is not paused yet replaces its pod.
            let waits = (workloads.iter())
                .map(|(connection, workload)| wait_stopped(connection, workload, timeout));
            anyhow::Ok(try_join_all(waits).await?)
        };
        if let Err(error) = interrupt.during(Box::pin(stopping)).await {
            let resuming = async {
                engine
                    .clean_up(&chain.reload(engine).await?, &BTreeSet::new(), progress)
                    .await
            };
            transaction::report_cleanup(Box::pin(resuming).await, progress);
            return Err(error.context("the reset was canceled, and nothing was deleted"));
        }
        edit_head(&chain.store, |head| empty(head, &chain, &outside)).await?;
        let starting = interrupt
            .during(Box::pin(engine.change(request(), progress)))
            .await;
        starting.map(drop).with_context(|| {
            format!(
                "the reset is unfinished; to finish it, run `{}`",
                apply.with(["--wait"])
            )
        })
    })
    .await
}

async fn check(chain: &ChainContext) -> Result<()> {
    let (head, spec, name) = (&chain.head, &chain.resolved.spec, chain.head.chain.clone());
    Err(if head.phase == Phase::Tombstone {
        ResetError::Deleted(name)
    } else if head.copy().is_some() {
        ResetError::Copy(name)
    } else if chain_render::profile::selected(spec) == Some("production") {
        ResetError::Production(name)
    } else if !spec.node_claims.is_empty() {
        ResetError::Claims(name)
    } else if !head.journal().rotations.is_empty() {
        ResetError::Rotation(name)
    } else if !chain.public.parties.is_empty()
        || NetworkHooks::new(chain)?.view(&[]).await?.is_shared
    {
        ResetError::Shared(name)
    } else {
        return Ok(());
    }
    .into())
}

/// Returns the kinds and roles whose state and volumes do not depend on the ledger, as the stack lists them.
fn outside_ledger(chain: &ChainContext) -> BTreeSet<String> {
    let extra = chain
        .of_kind("chain")
        .find_map(|subject| serde_json::from_str::<Value>(&subject.extra).ok());
    extra
        .and_then(|mut extra| serde_json::from_value(extra.get_mut("outsideLedger")?.take()).ok())
        .unwrap_or_default()
}

fn step(chain: &ChainContext, nodes: &[&Subject]) -> Result<Step> {
    let (name, home) = (&chain.head.chain, chain.clusters.of("")?);
    let names: Vec<&str> = nodes.iter().map(|node| node.name.as_str()).collect();
    let effect = format!(
        "deletes all blocks and other data on the volumes of {}",
        list(&names)
    );
    let question = [
        format!("context:   {}", home.context_name),
        format!("namespace: {}", home.namespace),
        format!("PERMANENTLY delete the ledger of chain {name}? Type its name to confirm:"),
    ];
    Ok(Step {
        question: chain_diagnostic::lines(question).message,
        name: Some(name.clone()),
        ..Step::deletion(format!("the reset of chain {name}"), vec![effect])
    })
}

/// Deletes a node's pod with a short grace period, because its data no longer matters. Returns the node's workload.
///
/// The deletion must precede that of the workload's controller, because the kubelet finishes a `preStop` delay that it has begun.
async fn delete_pod(chain: &ChainContext, node: &Subject) -> Result<(Connection, Value)> {
    let (connection, workload) = volumes::workload(chain, node).await?;
    if let Some(pod) = node_pod(&connection, &workload).await? {
        let (kind, name) = (connection.kind_of("v1", "Pod").await?, meta(&pod, "name"));
        connection
            .delete_within(
                &kind,
                &node.namespace,
                name,
                &Preconditions::default(),
                Some(1),
            )
            .await?;
    }
    Ok((connection, workload))
}

/// Makes the state record describe a chain that was just created with its current nodes and keys.
fn empty(head: &mut Head, chain: &ChainContext, outside: &BTreeSet<String>) {
    let resets = json!(head.resets("chain").saturating_add(1));
    let born_ms = head
        .subjects
        .get("chain")
        .map_or(head.born_ms, |record| record.born_ms);
    (head.applied, head.fingerprint) = (0, None);
    for record in head
        .subjects
        .values_mut()
        .filter(|record| !outside.contains(&record.kind))
    {
        record
            .state
            .retain(|key, _| key.starts_with("chain.dev/") || outside.contains(key));
        record.state.insert(RESETS.to_owned(), resets.clone());
        record.due.clear();
        if !record.retired {
            record.born_ms = born_ms;
            let is_set_up = hooks(&chain.services, AFTER_READY)
                .any(|(_, operation)| serves(operation, &record.kind));
            record.due.extend(is_set_up.then(|| AFTER_READY.to_owned()));
        }
    }
    for node in chain.nodes().filter(|node| !outside.contains(&node.kind)) {
        head.mark_repaired(&node.id);
    }
    head.edit_journal(|journal| {
        let kept_down: BTreeSet<String> = journal.nodes().cloned().collect();
        journal.release(&kept_down);
        journal.awaiting_rollout = kept_down;
    });
}
