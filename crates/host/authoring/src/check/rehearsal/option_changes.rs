//! Changes every option of every built-in plugin on a stored chain. Each change must have an effect or print a message.

use std::sync::LazyLock;

use chain_diagnostic::Diagnose as _;
use chain_model::spec::LoadedSpec;
use chain_model::state::Revision;
use chain_model::state::lock::LockRequest;
use chain_model::state::memory::MemoryStore;
use chain_render::chain_update::{ChainUpdateError, Prepared, Verb, prepare};
use chain_render::options::{is_file, is_key_folder, properties, validator};
use chain_render::run::CallOrder;
use chain_render::{Inputs, Resolved, resolve};
use chain_runtime::{Catalog, Runtime, SharedPlugin};
use serde_json::{Value, json};

use super::{CREATED_MS, NAMESPACE, all_permissions, run_inputs, second_run};
use crate::role_example::example;
use crate::sample_chain::{SEED, SampleChain};

static FIXTURE: LazyLock<Value> = LazyLock::new(|| {
    let path = concat!(
        env!("CARGO_MANIFEST_DIR"),
        "/../../../tests/fixtures/changed-options.yaml"
    );
    serde_saphyr::from_str(&std::fs::read_to_string(path).unwrap()).unwrap()
});

/// Returns a value that fits the schema and differs from the current value.
fn other_value(name: &str, schema: &Value, current: Option<&Value>) -> Value {
    let mut candidates = Vec::from_iter(FIXTURE["values"].get(name).cloned());
    if is_file(schema) {
        return json!(concat!(
            env!("CARGO_MANIFEST_DIR"),
            "/../../../tests/fixtures/fabric/scratch/org1/ca/cert.pem"
        ));
    }
    candidates.extend(schema["enum"].as_array().into_iter().flatten().cloned());
    candidates.extend(
        current
            .and_then(Value::as_i64)
            .into_iter()
            .flat_map(|number| [json!(number + 1), json!(number - 1)]),
    );
    candidates.extend([
        json!(true),
        json!(false),
        json!("other"),
        json!("7"),
        json!("7s"),
        json!("7h"),
        json!("2G"),
        json!(["other"]),
    ]);
    candidates.extend([example(schema), json!([example(&schema["items"])])]);
    let validator = validator(schema).unwrap();
    candidates
        .into_iter()
        .find(|value| Some(value) != current && validator.is_valid(value))
        .unwrap_or_default()
}

async fn run(
    store: &MemoryStore,
    resolved: &Resolved,
    runtime: &Runtime,
) -> Result<Prepared, ChainUpdateError> {
    let inputs = run_inputs(resolved, SEED, CREATED_MS, 1, CallOrder::BySubject);
    let (granted, clusters) = (all_permissions(resolved), resolved.clusters());
    let settings = second_run::settings(runtime, &inputs, &granted, &clusters);
    Box::pin(prepare(store, resolved, Verb::Apply, &settings)).await
}

/// Changes each option of a plugin, and returns the options for which the change had no effect and printed no message.
async fn silent_options(
    plugin: &SharedPlugin,
    catalog: &Catalog,
    runtime: &Runtime,
    alternative: &Value,
) -> Vec<String> {
    let descriptor = &plugin.descriptor;
    let mut spec = json!(
        SampleChain::file(
            plugin,
            catalog,
            descriptor.series.last().map(String::as_str)
        )
        .file
        .spec
    );
    let chains = &FIXTURE["chains"];
    for keys in [
        &chains[&descriptor.stack],
        &chains[&descriptor.name],
        alternative,
    ] {
        let keys = keys.as_object().cloned().unwrap_or_default();
        spec.as_object_mut().unwrap().extend(keys);
    }
    let resolved = |spec: Value, last: Option<&Revision>| {
        let mut loaded = LoadedSpec {
            path: Some("chain.yaml".into()),
            ..LoadedSpec::default()
        };
        loaded.file.spec = serde_json::from_value(spec).unwrap();
        chain_render::profile::fill(&mut loaded, &mut catalog.clone(), last)?;
        resolve(
            Inputs {
                loaded,
                namespace: NAMESPACE.to_owned(),
            },
            &mut catalog.clone(),
        )
    };
    let first = resolved(spec.clone(), None).unwrap();
    let store = MemoryStore::new(&first.chain);
    let before = run(&store, &first, runtime).await;
    let before = before.unwrap_or_else(|error| panic!("{}: {error}", plugin.name()));
    let lock = LockRequest {
        holder: "test".to_owned(),
        by: "test".to_owned(),
        operation: "create".to_owned(),
    };
    before
        .records(&first)
        .unwrap()
        .store(&store, lock)
        .await
        .unwrap();
    let objects = |prepared: &Prepared| -> Vec<Value> {
        prepared
            .objects
            .iter()
            .map(|object| object.object().value.clone())
            .collect()
    };
    let before = run(&store, &first, runtime).await.unwrap();
    let unchanged = objects(&before);
    let service = first
        .all()
        .find(|service| service.plugin.name() == plugin.name())
        .unwrap();
    let mut silent = Vec::new();
    // Skip options that name a folder of private keys, because their values are never stored. `tests/create_offline/fabric_import.rs` tests
    // a change to such an option.
    for (name, schema) in
        properties(&descriptor.options).filter(|(_, schema)| !is_key_folder(schema))
    {
        let value = other_value(name, schema, service.options.public.get(name));
        let case = format!("{}.{name}={value}", plugin.name());
        let mut spec = spec.clone();
        let entry = if descriptor.role.is_empty() {
            &mut spec
        } else {
            &mut spec["services"][&descriptor.role]
        };
        entry["options"][name] = value;
        let changed = match resolved(spec, Some(&before.revision)) {
            Ok(changed) => changed,
            Err(error) => {
                silent.push(format!("{case}: {error}"));
                continue;
            }
        };
        match run(&store, &changed, runtime).await {
            Ok(after) => {
                let has_message = after
                    .outcome
                    .notes
                    .iter()
                    .any(|note| !before.outcome.notes.contains(note));
                if !has_message && objects(&after) == unchanged {
                    silent.push(case);
                }
            }
            Err(error)
                if !error.diagnose().hints.is_empty() || error.to_string().contains(name) => {}
            Err(error) => silent.push(format!("{case}: {error}")),
        }
    }
    silent
}

#[tokio::test(flavor = "multi_thread")]
async fn needs_plugins_no_option_changes_silently() {
    let (catalog, runtime) = (Catalog::built_in().unwrap(), Runtime::new().unwrap());
    assert!(catalog.all().count() > 40);
    let mut silent = Vec::new();
    for plugin in catalog.all() {
        let mut cases = Box::pin(silent_options(plugin, &catalog, &runtime, &Value::Null)).await;
        if let Some(keys) = FIXTURE["alternatives"].get(plugin.name()) {
            let also = Box::pin(silent_options(plugin, &catalog, &runtime, keys)).await;
            cases.retain(|case| also.contains(case));
        }
        silent.extend(cases);
    }
    assert!(silent.is_empty(), "{}", silent.join("\n"));
}
