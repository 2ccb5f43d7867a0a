//! Rehearses a restore on a temporary copy.
//!
//! The copy is never marked as complete, and its namespaces have a mark of their own. So the next rehearsal can remove what a killed
//! rehearsal has left, and nothing else.

use std::path::PathBuf;

use anyhow::Result;
use chain_cluster::Connection;
use chain_cluster::apply::wait_gone;
use chain_cluster::labels::{annotation, meta};
use chain_cluster::preflight::ensure_namespace;
use chain_cluster::request::{ListQuery, Preconditions};
use chain_engine::encryption::Unlock;
use chain_engine::event::backup::BackupEvent;
use chain_engine::operate::OperationError;
use chain_engine::operate::test_transaction;
use chain_engine::stored::ChainContext;
use chain_engine::transaction::{exclusive, report_cleanup};
use chain_engine::{Engine, Interrupt, Progress};
use chain_model::state::ObjectId;
use chain_model::state::labels::CREATED_FOR;

use super::{Outcome, Request, enter, make, plan, target};
use crate::restore::{RestoreError, opening};

/// Copies the chain in a backup, tests the copy with a transaction, and removes it. Without a namespace in `request.target`, the copy
/// uses `rehearsal-CHAIN`.
pub async fn rehearse(
    engine: &mut Engine,
    (file, unlock): (PathBuf, Unlock),
    mut request: Request,
    interrupt: &Interrupt,
    progress: &Progress,
) -> Result<(Outcome, test_transaction::Outcome)> {
    let saved = opening::read(&file, &unlock)?;
    let chain = saved.contents.chain.clone();
    request
        .target
        .namespace
        .get_or_insert_with(|| format!("rehearsal-{chain}"));
    let connection = enter(engine, &request).await?;
    let mark = format!("rehearsal/{}/{chain}", connection.namespace);
    let (mut plan, design) = Box::pin(plan(
        engine,
        &connection,
        (file, unlock, saved),
        &request,
        progress,
    ))
    .await?;
    super::guard_keys(engine, &design, &request, progress).await?;
    let result = exclusive(async {
        for name in target::namespaces(&plan.head) {
            ensure_namespace(&connection, name, &mark).await?;
        }
        let outcome = Box::pin(make(engine, &mut plan, &design, interrupt, progress)).await?;
        let copy = ChainContext::current(engine, &connection, &chain).await?;
        let test = match Box::pin(interrupt.during(test_transaction::run(&copy, request.timeout)))
            .await
        {
            Err(error) if matches!(error.downcast_ref(), Some(OperationError::NoTestHook(_))) => {
                test_transaction::Outcome::default()
            }
            test => test?,
        };
        Ok((outcome, test))
    });
    let result = result.await;
    // Another rehearsal has just created the copy, and will remove it.
    if result.as_ref().is_err_and(|error| {
        matches!(
            error.downcast_ref(),
            Some(RestoreError::CreatedMeanwhile { .. })
        )
    }) {
        return result;
    }
    progress.emit(BackupEvent::Step("removing the copy"));
    let removed = Box::pin(remove(engine, &connection, (&chain, &mark), &request)).await;
    engine.locked_chain.take();
    if result.is_err() {
        report_cleanup(removed, progress);
        return result;
    }
    removed.and(result)
}

/// Purges the copy, and deletes the namespaces that have the rehearsal's mark.
async fn remove(
    engine: &Engine,
    connection: &Connection,
    (chain, mark): (&str, &str),
    request: &Request,
) -> Result<()> {
    Box::pin(target::purge(engine, chain, request.timeout)).await?;
    let kind = connection.kind_of("v1", "Namespace").await?;
    let all = match connection
        .list(
            &kind,
            "",
            ListQuery {
                metadata_only: true,
                ..ListQuery::default()
            },
        )
        .await
    {
        // Such a user has rehearsed in namespaces that an administrator has created.
        Err(error) if error.is_forbidden() => return Ok(()),
        all => all?,
    };
    let deletions = all
        .iter()
        .filter(|namespace| annotation(namespace, CREATED_FOR) == mark)
        .map(async |namespace| {
            let name = meta(namespace, "name").to_owned();
            let conditions = Preconditions {
                uid: Some(meta(namespace, "uid").to_owned()),
                resource_version: None,
            };
            connection.delete(&kind, "", &name, &conditions).await?;
            let id = ObjectId {
                group: String::new(),
                kind: kind.kind.clone(),
                namespace: String::new(),
                name,
                cluster: String::new(),
            };
            wait_gone(connection, &kind, &id, request.timeout).await
        });
    Ok(futures::future::try_join_all(deletions).await.map(drop)?)
}
