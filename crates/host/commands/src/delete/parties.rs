//! Prevents a party from deleting its chain while other parties still need its voting nodes or its keys.

use anyhow::Result;
use chain_cluster::ClusterStore;
use chain_diagnostic::{Diagnostic, diagnostic, with_causes};
use chain_model::state::{Store as _, StoreError};

use chain_verdict::Change;

use super::Plan;
use chain_engine::Engine;
use chain_engine::change::ChangeError;
use chain_engine::network_view::Nodes;
use chain_engine::operate::network_hooks::NetworkHooks;
use chain_engine::stored::ChainContext;

/// Refuses a deletion that would halt the network for other parties. `delete` repeats this check.
pub async fn check_deletion_quorum(engine: &Engine, plan: &Plan) -> Result<()> {
    let Some(targets) = plan
        .targets
        .as_ref()
        .filter(|_| !plan.head.is_being_deleted())
    else {
        return Ok(());
    };
    let chain = &plan.head.chain;
    let problem = match halt_by_deletion(engine, plan, targets.request.purge).await {
        Ok(Some(problem)) => problem,
        Err(error) if may_have_parties(&targets.store, plan.head.revision).await => {
            diagnostic!(
                "cannot check whether the other parties keep their quorum without chain `{chain}`: {}",
                with_causes(error.as_ref())
            )
        }
        // Allow the deletion. A chain that belongs to one party must be deletable even if its plugins are missing or its state is
        // damaged.
        Ok(None) | Err(_) => return Ok(()),
    };
    Err(ChangeError::QuorumLoss(
        diagnostic!("{problem}").hint("to delete the chain anyway, pass --allow-quorum-loss"),
    )
    .into())
}

async fn halt_by_deletion(
    engine: &Engine,
    plan: &Plan,
    purges: bool,
) -> Result<Option<Diagnostic>> {
    let chain = ChainContext::quietly(engine, &plan.home, plan.head.clone()).await?;
    let hooks = NetworkHooks::new(&chain)?;
    let recorded = hooks.view(&[]).await?;
    if !recorded.is_shared {
        return Ok(None);
    }
    let own: Nodes = chain.nodes().map(|node| node.id.clone()).collect();
    let ready = chain.ready_nodes().await?;
    let asked = Vec::from_iter(ready.clone());
    let view = if purges && recorded.has_details() {
        hooks.detailed_view(&asked, true).await?
    } else {
        hooks.view(&asked).await?
    };
    let view = view.with_pods(|id| ready.contains(id));
    let mut change = Change::stop(own);
    if purges {
        change.removing.clone_from(&change.stopping);
    }
    let name = &plan.head.chain;
    if let Some(shortage) = view.judge(&change).refusal() {
        let removals = view
            .needs
            .quorums
            .iter()
            .filter(|quorum| !quorum.hint.is_empty())
            .flat_map(|quorum| {
                let voters = chain
                    .nodes()
                    .filter(|node| quorum.voters.contains(&node.id));
                voters.map(|node| quorum.hint.replace("{name}", &node.name))
            });
        return Ok(Some(
            diagnostic!(
                "the other parties would lose quorum without chain `{name}`: {}",
                view.describe(&shortage)
            )
            .hint("first remove this party's nodes from the voters")
            .hint(removals.collect::<Vec<_>>()),
        ));
    }
    Ok(view.vetoes.first().filter(|_| purges).map(|veto| {
        diagnostic!(
            "the other parties would be locked out forever without the keys of chain `{name}`: {}",
            veto.reason
        )
        .hint(veto.hint.lines().collect::<Vec<_>>())
    }))
}

/// Returns whether the revision lists other parties, or the request for it fails.
async fn may_have_parties(store: &ClusterStore, revision: u32) -> bool {
    let public = async {
        store
            .read_public(&store.read_revision(revision).await?.public)
            .await
    };
    match public.await {
        Ok(public) => !public.parties.is_empty(),
        Err(error) => matches!(error, StoreError::Backend { .. }),
    }
}
