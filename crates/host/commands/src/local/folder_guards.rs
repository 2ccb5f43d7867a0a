//! The checks of a change that goes to an output folder. They assume that the folder's last output was applied, because a GitOps tool
//! applies the next output without any check.

use anyhow::Result;
use chain_diagnostic::{diagnostic, with_causes};
use chain_model::state::Store;
use chain_operate::refusing::{NOT_ASKED, Refusing};
use chain_render::chain_update::recorded_quorums::broken_quorums;
use chain_render::chain_update::{Prepared, Verb};

use super::FolderError;
use chain_engine::Progress;
use chain_engine::change::{OptionHooks, ResolvedRequest};
use chain_engine::guard::one_way;

fn hooks<'a>(
    request: &'a ResolvedRequest,
    prepared: &'a Prepared,
    progress: &'a Progress,
) -> OptionHooks<'a, Refusing> {
    let executor = Refusing {
        now_ms: request.entropy.now_ms,
        ..NOT_ASKED
    };
    OptionHooks {
        request,
        prepared,
        executor,
        is_offline: true,
        progress,
    }
}

/// Fails with the cause of `result`, unless the user has passed the override.
fn unless_allowed<T: Default>(request: &ResolvedRequest, result: Result<T>) -> Result<T> {
    match result {
        Err(_) if request.options.allow_quorum_loss => Ok(T::default()),
        result => result.map_err(|error| FolderError::Unsafe(with_causes(error.as_ref())).into()),
    }
}

/// Lets the plugins choose option values. Returns whether the request has changed, and must be prepared again.
pub(super) async fn choose_options(
    request: &mut ResolvedRequest,
    prepared: &Prepared,
    (store, verb): (&impl Store, Verb),
    progress: &Progress,
) -> Result<bool> {
    let chosen = hooks(request, prepared, progress).choose(store, verb).await;
    let (values, _) = unless_allowed(request, chosen)?;
    for (place, value) in &values {
        request.resolved.choose(place, value);
    }
    Ok(!values.is_empty())
}

/// Refuses a change that would halt the chain, or keep nodes from starting.
pub(super) async fn check(
    request: &ResolvedRequest,
    prepared: &Prepared,
    store: &impl Store,
    progress: &Progress,
) -> Result<()> {
    let resolved = &request.resolved;
    unless_allowed(request, hooks(request, prepared, progress).check(&[]).await)?;
    let moves = Box::pin(one_way::of_change(resolved, prepared, store, None)).await?;
    if let Some(step) = moves.upgrade {
        step.report(progress);
    }
    if request.options.allow_quorum_loss {
        return Ok(());
    }

    let broken = broken_quorums(resolved, prepared, &request.runtime).await?;
    let halt = broken.first().map(|problem| {
        diagnostic!(
            "chain `{}` would lose quorum and halt: {problem}",
            resolved.chain
        )
        .hint("keep the nodes, or first remove their votes from the running chain")
    });
    moves
        .downgrade
        .or(halt)
        .map_or(Ok(()), |reason| Err(FolderError::Unsafe(reason).into()))
}
