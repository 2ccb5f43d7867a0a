//! Tests a third-party stack of three plugins that are built outside this workspace. The stack covers four features. It has a custom kind
//! of subject. Its client and consensus plugins build the genesis together. One plugin shares a secret with the user's consent. And one
//! hook stores its result. Every test runs twice: with the original names, and with every stack, role and plugin renamed.

mod births;
mod command;
mod growth;
mod instances;
mod operations;
mod secrets;

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex};
use std::time::{Duration, Instant};

use assert_cmd::Command;
use chain_cluster::forward::TlsSettings;
use chain_model::spec::{ChainFile, LoadedSpec};
use chain_model::state::lock::LockRequest;
use chain_model::state::memory::MemoryStore;
use chain_model::state::{ClusterNamespace, ClusterRecord, Head, ItemAddress, Store as _};
use chain_operate::operate::{
    OperationCall, OperationScope, StepExecutor, done, hooks, run_operation, streams,
};
use chain_operate::run_state::{RunState, SecretReader, ServiceView};
use chain_operate::secrets::{Secrets, SecretsUser};
use chain_plugin_sdk::descriptor::{Operation, Phase};
use chain_render::chain_update::{Prepared, RunSettings, Verb, prepare};
use chain_render::manifest::leak::Scanner;
use chain_render::manifest::{self, Finished, Object, Problem};
use chain_render::run::{CallOrder, Known, Outcome, PipelineError, Renewal, RunInputs};
use chain_render::shape::{Identity, shape};
use chain_render::{Inputs, Resolved, ResolvedService, expand, resolve};
use chain_runtime::contract::operate::{Failure, Http, Response};
use chain_runtime::contract::{Ref, Subject};
use chain_runtime::{Catalog, GuestView, Plugin, Runtime};
use serde_json::{Value, json};

use guests::{SampleNames, hostile_component, runtime, runtime_with_short_timeout};

use crate::support::guests;

const BOTH: [SampleNames; 2] = [SampleNames::Pebble, SampleNames::Renamed];
const NOW: u64 = 1_700_000_000_000;

/// Returns the content of a chain file with the given number of nodes. The nodes belong to two circles, which are the sample stack's groups
/// of nodes.
fn wish(words: SampleNames, nodes: usize) -> Value {
    let path = |name| words.plugin(name).display().to_string();
    json!({
        "metadata": {"name": "demo"},
        "spec": {
            "stack": path("pebble"),
            "nodes": nodes,
            words.translate("circles"): 2,
            "services": {
                words.translate("talker"): path("pebble_talker"),
                words.translate("chorus"): path("pebble_chorus"),
            },
        },
    })
}

fn resolved_from(wish: Value, catalog: &mut Catalog) -> Resolved {
    let file: ChainFile = serde_json::from_value(wish).unwrap();
    let loaded = LoadedSpec {
        file,
        ..LoadedSpec::default()
    };
    let inputs = Inputs {
        loaded,
        namespace: "ns".to_owned(),
    };
    resolve(inputs, catalog).unwrap_or_else(|fault| panic!("{fault}"))
}

fn resolved(words: SampleNames, nodes: usize) -> Resolved {
    resolved_from(wish(words, nodes), &mut Catalog::default())
}

/// Returns the user's consent that lets one sample plugin share a secret with another. The descriptors of both plugins declare this
/// sharing.
fn consent(words: SampleNames) -> BTreeSet<(String, String, String)> {
    BTreeSet::from([(
        words.translate("talker"),
        words.translate("chorus"),
        "seed".to_owned(),
    )])
}

fn run_inputs(words: SampleNames) -> RunInputs {
    RunInputs {
        now_ms: NOW,
        seed: [7; 32],
        consents: consent(words),
        threads: 1,
        renew: Renewal::new(),
        call_order: CallOrder::default(),
    }
}

/// Asks the stack plugin for the chain's subjects, such as its nodes. Then runs the host's rendering pipeline on those subjects.
fn run(
    resolved: &Resolved,
    known: &Known,
    run_inputs: &RunInputs,
    runtime: &Runtime,
) -> Result<Outcome, PipelineError> {
    let now_ms = run_inputs.now_ms;
    let subjects = expand::expand(resolved, known.head.as_ref(), Vec::new(), now_ms, runtime)?;
    chain_render::run::run(resolved, subjects, known, run_inputs, runtime)
}

fn ran(words: SampleNames, nodes: usize, run_inputs: &RunInputs) -> Outcome {
    run(
        &resolved(words, nodes),
        &Known::default(),
        run_inputs,
        &runtime(),
    )
    .unwrap_or_else(|fault| panic!("{fault}"))
}

/// Returns the genesis file of an outcome.
fn genesis(words: SampleNames, outcome: &Outcome) -> Value {
    let talker = words.translate("talker");
    let place = ItemAddress::new("chain", &talker, &talker, "genesis.json");
    serde_json::from_slice(&outcome.configured[&place]).unwrap()
}

/// Creates a chain and commits it to an in-memory store.
fn form(
    words: SampleNames,
    nodes: usize,
    store: &MemoryStore,
    setting: &RunSettings<'_>,
) -> Prepared {
    let resolved = resolved(words, nodes);
    wait_for(async {
        let prepared = prepare(store, &resolved, Verb::Apply, setting)
            .await
            .unwrap_or_else(|fault| panic!("{fault}"));
        let claim = LockRequest {
            holder: "test".to_owned(),
            by: "test".to_owned(),
            operation: "apply".to_owned(),
        };
        let records = prepared.records(&resolved).unwrap();
        records.store(store, claim).await.unwrap();
        prepared
    })
}

static NO_CLUSTERS: BTreeMap<String, ClusterRecord> = BTreeMap::new();

/// Creates a new chain of three nodes. The user consents to the secret sharing between the plugins, but grants no other permissions.
fn formed(words: SampleNames) -> Prepared {
    let (store, granted) = (MemoryStore::new("demo"), BTreeMap::new());
    let run_inputs = run_inputs(words);
    let runtime = runtime();
    form(words, 3, &store, &setting(&runtime, &run_inputs, &granted))
}

fn setting<'a>(
    runtime: &'a Runtime,
    run_inputs: &'a RunInputs,
    granted: &'a BTreeMap<String, BTreeSet<String>>,
) -> RunSettings<'a> {
    RunSettings {
        runtime,
        run_inputs,
        granted,
        fresh_uid: "6f1c1d6e-0000-4000-8000-000000000001".to_owned(),
        keep_files: false,
        party: None,
        clusters: &NO_CLUSTERS,
        placeholder_addresses: false,
        old_defaults: chain_render::chain_update::OldDefaults::Ignore,
        by: "test".to_owned(),
    }
}

/// Assembles the final objects of an outcome.
fn objects(
    resolved: &Resolved,
    mut outcome: Outcome,
    consents: &BTreeSet<(String, String, String)>,
) -> Result<Vec<Object>, Vec<Problem>> {
    let identity = Identity {
        uid: "u".to_owned(),
        consents: consents.clone(),
        ..Identity::default()
    };
    let (shape, parts) = shape(resolved, &mut outcome, &identity);
    let objects = manifest::assemble(&shape, parts, &Scanner::new([]))?.objects;
    Ok(objects.into_iter().map(Finished::into_object).collect())
}

fn service<'a>(resolved: &'a Resolved, role: &str) -> &'a ResolvedService {
    let mut all = resolved.services.iter();
    all.find(|service| service.role == role).unwrap()
}

/// Returns a chain state that records only the subjects of an outcome.
fn head(words: SampleNames, outcome: &Outcome) -> Head {
    let mut head: Head = serde_json::from_value(json!({
        "schema": 1, "minimumHost": "0.1.0", "uid": "u", "chain": "demo", "stack": words.translate("pebble"),
        "release": "first", "phase": "formed", "subjects": {}, "next": {}, "bornMs": NOW, "revision": 1,
    }))
    .unwrap();
    for subject in &outcome.subjects {
        let next = head.next.entry(subject.kind.clone()).or_default();
        *next = (*next).max(subject.ordinal + 1);
        let remembered = json!({
            "kind": subject.kind, "ordinal": subject.ordinal, "bornMs": subject.born_ms,
            "namespace": subject.namespace,
        });
        let remembered = serde_json::from_value(remembered).unwrap();
        head.subjects.insert(subject.id.clone(), remembered);
    }
    head
}

/// The secrets that earlier runs stored in key Secrets.
struct Vaults(BTreeMap<ItemAddress, Vec<u8>>);

impl Vaults {
    fn of(outcome: &Outcome) -> Self {
        let items = outcome.vaults.iter().flat_map(|vault| {
            vault.items.iter().map(|((role, instance, name), item)| {
                let place = ItemAddress::new(&vault.subject, role, instance, name);
                (place, item.bytes.clone())
            })
        });
        Self(items.collect())
    }
}

impl SecretReader for Vaults {
    fn read(&self, place: &ItemAddress) -> Result<Option<Vec<u8>>, String> {
        Ok(self.0.get(place).cloned())
    }
}

/// Returns the stored state of a chain after a run.
fn known(words: SampleNames, outcome: &Outcome) -> Known {
    Known {
        head: Some(head(words, outcome)),
        public: outcome.public.clone(),
        vaults: Vec::new(),
        secrets: Some(Arc::new(Vaults::of(outcome))),
    }
}

fn wait_for<T>(future: impl Future<Output = T>) -> T {
    let runner = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build()
        .unwrap();
    runner.block_on(future)
}
