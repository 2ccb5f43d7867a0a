//! Creates a chain of the default stack in the cluster that `KUBECONFIG` selects: `create_chain NAME NAMESPACE`.
#![allow(
    clippy::print_stdout,
    reason = "the engine leaves printing to its caller"
)]

use chain_cluster::ConnectFlags;
use chain_engine::change::{Options, Request};
use chain_engine::{Engine, Progress};
use chain_model::spec::ChainFile;
use chain_runtime::Catalog;

#[tokio::main]
async fn main() -> Result<(), Box<dyn std::error::Error>> {
    let mut args = std::env::args().skip(1);
    let usage = "usage: create_chain NAME NAMESPACE";
    let mut file = ChainFile::default();
    file.metadata.name = Some(args.next().ok_or(usage)?);
    file.metadata.namespace = Some(args.next().ok_or(usage)?);

    let engine = Engine::new(ConnectFlags::default(), Catalog::built_in()?);
    // `Progress::new` takes a function that receives typed events. The default discards them.
    let progress = Progress::default();

    let request = Request::new(file, Options::default());
    let plan = engine.plan(request, &progress).await?;
    for object in &plan.prepared().objects {
        println!("plan: apply {}", object.id());
    }

    let outcome = engine.apply(plan, &progress).await?;
    println!(
        "chain {} is at revision {}",
        outcome.chain, outcome.revision
    );
    Ok(())
}
