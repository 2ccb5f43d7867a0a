//! Code that uses the Rust library as it was released at commit `c61bde3`. If this file no longer compiles, fix the library and not this
//! file.
//!
//! `make test-api` also checks compatibility, by comparing the items of each crate. But that check cannot see re-exports from other crates,
//! or changed types.

#[expect(unused_imports, reason = "these paths must exist")]
mod re_exports {
    use chain_cluster::preflight::{Finding, Severity};
    use chain_cluster::{labels::CHAIN, reasons};
    use chain_engine::change::{ObjectChange, ObjectOutcome};
    use chain_engine::operate::{Streams, Terminal};
    use chain_engine::{finding, rotate::Rotation, status::ChainStatus, transaction::WhenBusy};
    use chain_plugin_sdk::{ethereum, yaml};
    use kubectl_chain::commands::shared::{
        address_finder, chain_context, change::Request, earlier_revision, grants, home_connection,
        hooks, interrupt::Interrupt, key_check, network_graph, node_arguments,
        node_volumes::NodeVolumes, observed_chain, revision_changes, run_inputs, stored_spec,
        volume_copy::remove_left_pods,
    };
    use kubectl_chain::commands::wait::Condition;
    use kubectl_chain::logging::{API, BODY, PLUGIN, POD, REGISTRY, STEP};
    use kubectl_chain::pipeline::{
        addons::view,
        chain_hook,
        chain_update::LOCK_MS,
        check, holder, metrics, observe, operate,
        options::{Options, Secret},
        plugin_output,
        resolve::{ResolvedService, service_key, split_key},
        restore_state, role_example, run_state, sample_chain,
        schedules::is_affected,
        secrets, single_call, subject_changes,
    };
    use kubectl_chain::plugin::{addon::ROLE, own_folder, registry, signature};
    use kubectl_chain::{
        backup, crash, manifest::object, parallel, proxy, redact, state, suggestion, ui::jsonpath,
    };
}

use chain_engine::change::{Options, Request};
use chain_engine::stored::ChainContext;
use chain_engine::{Engine, Interrupt, Progress, backup, doctor, status, stop};
use kubectl_chain::cluster::{ConnectFlags, Connection};
use kubectl_chain::plugin::Catalog;
use kubectl_chain::plugin::builtin::{BUILT_IN, Code, TEMPLATE_ENGINE};
use kubectl_chain::spec::ChainFile;

const _: fn(Vec<std::ffi::OsString>) -> std::process::ExitCode = kubectl_chain::app::main;
const _: &&[(&str, &str, Code)] = &BUILT_IN;
const _: &Option<(&[u8], Code)> = &TEMPLATE_ENGINE;

#[expect(dead_code, reason = "these calls must compile")]
async fn operate(
    (connection, chain, interrupt): (&Connection, &ChainContext, &Interrupt),
    selection: &status::Selection,
    requests: (&stop::Request, &backup::Request, &doctor::Request),
) -> chain_engine::Result<String> {
    let mut engine = Engine::new(ConnectFlags::default(), Catalog::built_in()?);
    let progress = Progress::default();
    let mut file = ChainFile::default();
    file.metadata.name = Some("demo".to_owned());
    let plan = engine
        .plan(Request::new(file, Options::default()), &progress)
        .await?;
    let name = engine.apply(plan, &progress).await?.chain;
    let _: status::SeenChains = engine.status(connection, selection, &progress).await?;
    let _: stop::Outcome = engine.stop(chain, requests.0, &progress).await?;
    let _: backup::Outcome = engine
        .backup(chain, requests.1, interrupt, &progress)
        .await?;
    let _: doctor::Diagnosis = engine.doctor(connection, requests.2, &progress).await?;
    Ok(name)
}

#[test]
fn a_library_user_gets_the_built_in_plugins() {
    let plugin = Catalog::built_in().unwrap().known("besu").unwrap();
    assert!(plugin.is_built_in());
}
