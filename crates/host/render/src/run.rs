//! Calls a chain's plugins on several threads: first `provision` and `configure` in dependency order, and then `render`.

mod call;
pub(crate) mod facts;
mod given;
mod inputs;
mod jobs;
mod new_items;
pub mod replace;
pub mod restore_state;
mod url_passwords;

use std::collections::BTreeSet;
use std::collections::{BTreeMap, HashMap};
use std::sync::{Arc, Mutex, PoisonError};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use chain_diagnostic::Diagnose;
use chain_plugin_sdk::descriptor::Phase;
use chain_plugin_sdk::folder::ROLE;
use serde_json::Value;

use self::new_items::{NewItems, new_vaults, unused_secret_options};
use self::restore_state::restore_party_facts;
use self::restore_state::{operation_states, restore};
use super::budget::Budget;
use super::expand::topology;
use super::graph::{GraphError, levels};
use super::resolve::{Resolved, ResolvedService, service_key, split_key};
use crate::connect::addons::{AddonConnectError, public_settings};
use crate::manifest::names::vault_name;
use chain_model::state::revision::ConfiguredResult;
use chain_model::state::{Head, ItemAddress, PublicData, Vault};
use chain_operate::operate::OperationScope;
use chain_operate::run_state::{FactConflict, Item, RunState, SecretReader};
use chain_process::log_target::STEP;
use chain_runtime::Note;
use chain_runtime::contract::{Rendered, Subject, Topology};
use chain_runtime::{PluginError, Runtime, Session};

pub use call::{is_added_by_option, node_of};
pub use inputs::{CallOrder, Renewal, RunInputs};

/// The stored state of the chain before the run.
#[derive(Clone, Default)]
pub struct Known {
    /// The state record, if the chain exists or is being created.
    pub head: Option<Head>,
    /// The non-secret data of the current revision: the plugins' facts, the output of `configure`, and public items such as certificates.
    pub public: PublicData,
    /// The Secrets with generated keys that an interrupted run has already written. This run reuses the keys instead of generating new
    /// ones.
    pub vaults: Vec<Vault>,
    /// Reads secrets on demand for the plugins that may access them.
    pub secrets: Option<Arc<dyn SecretReader>>,
}

/// The output of one plugin for one subject.
#[derive(Debug)]
pub struct RenderedPart {
    /// The index of the plugin's service in `Outcome::services`. The stack has index 0.
    pub service: usize,
    /// The subject's ID.
    pub subject: String,
    /// The plugin's output: files, mounts (bindings), and partial Kubernetes objects (fragments).
    pub rendered: Rendered,
}

/// The combined output of all plugins, before it is assembled into Kubernetes objects.
#[derive(Debug)]
pub struct Outcome {
    /// All subjects of the chain.
    pub subjects: Vec<Subject>,
    /// The resolved stack and services.
    pub services: Vec<ResolvedService>,
    /// The new key Secrets. They must be written before any object that refers to them.
    pub vaults: Vec<Vault>,
    /// The Secrets with generated keys that an interrupted run left behind. The chain's state record does not list these Secrets yet.
    pub found: Vec<Vault>,
    /// The non-secret data to store: the plugins' facts, the output of `configure`, and public items such as certificates.
    pub public: PublicData,
    /// All stored keys, certificates and passwords (kept items). The content of a secret item can be missing.
    pub items: HashMap<ItemAddress, Item>,
    /// The contents of the files that `configure` returned.
    pub configured: HashMap<ItemAddress, Vec<u8>>,
    /// The output of each `render` call, sorted by service and then by subject. This order determines the order of the containers in a pod.
    pub parts: Vec<RenderedPart>,
    /// The rendered files by subject, if the caller requested them in addition to the objects.
    pub files: Vec<(String, Vec<chain_runtime::contract::File>)>,
    /// Warnings and informational notes, each with the plugin's name.
    pub notes: Vec<(String, Note)>,
    /// A value that identifies the blockchain, as returned by `configure`. All parties of a chain must have the same fingerprint.
    pub fingerprint: Option<String>,
    /// The connection settings that add-ons received in `render`, by the add-on's name.
    pub connect: BTreeMap<String, Value>,
}

/// An error from running the plugins.
#[derive(Debug, thiserror::Error, Diagnose)]
pub enum PipelineError {
    /// A plugin failed.
    #[error(transparent)]
    Plugin(#[from] PluginError),
    /// The dependencies between plugins cannot be satisfied.
    #[error(transparent)]
    Graph(#[from] GraphError),
    /// Plugins published conflicting values for the same fact.
    #[error(transparent)]
    Facts(#[from] FactConflict),
    /// An add-on cannot get the connection settings.
    #[error(transparent)]
    Addon(#[from] AddonConnectError),
}

/// Calls all plugins for `subjects`, which come from [`expand`](super::expand::expand), and returns their combined output.
pub fn run(
    resolved: &Resolved,
    subjects: Vec<Subject>,
    known: &Known,
    run_inputs: &RunInputs,
    runtime: &Runtime,
) -> Result<Outcome, PipelineError> {
    run_within(
        resolved,
        subjects,
        known,
        run_inputs,
        runtime,
        &Budget::default(),
    )
}

/// Like [`run()`], but counts the size of the plugins' output against `budget`. The caller reuses the same budget for later steps.
pub(crate) fn run_within(
    resolved: &Resolved,
    subjects: Vec<Subject>,
    known: &Known,
    run_inputs: &RunInputs,
    runtime: &Runtime,
    budget: &Budget,
) -> Result<Outcome, PipelineError> {
    let subjects = budget.hold(resolved.stack.plugin.name(), "chain", subjects)?;
    let password_warnings = url_passwords::check(resolved, known)?;
    let services: Vec<ResolvedService> = resolved.all().cloned().collect();
    let uid = known
        .head
        .as_ref()
        .map(|head| head.uid.clone())
        .unwrap_or_default();
    let state = operation_states(known.head.as_ref());
    let run_state = Arc::new(RunState::new(&subjects, state, known.secrets.clone()));
    restore(&run_state, known);
    restore_party_facts(&run_state, &known.public.parties)?;
    let mut run = Run {
        resolved,
        known,
        run_inputs,
        runtime,
        budget,
        services: &services,
        topology: topology(resolved, subjects.clone()),
        run_state: Arc::clone(&run_state),
        new_items: Mutex::default(),
        configured: Mutex::default(),
        notes: Mutex::new(password_warnings),
        sessions: Mutex::default(),
        connect: BTreeMap::new(),
    };
    tracing::info!(target: STEP, "provisioning and configuring {} subjects", subjects.len());
    let depths = depths(&subjects);
    let deepest = depths.iter().copied().max().unwrap_or(0);
    for level in levels(&services)? {
        // Process parents before children, because a parent such as a certificate authority signs its children's keys.
        for depth in 0..=deepest {
            let generation = |index: &usize| depths.get(*index) == Some(&depth);
            run.run_jobs(
                level
                    .iter()
                    .flat_map(|(phase, service)| run.jobs(*phase, *service, generation))
                    .collect(),
            )?;
        }
    }
    let facts = run_state.all_facts();
    facts::check(resolved, &services, &subjects, &facts)?;
    let vaults = new_vaults(&uid, known, take(&mut run.new_items));
    let mut public = run.public_data(facts, &vaults);
    run.prepare_addons(&public)?;
    tracing::info!(target: STEP, "rendering {} services", services.len());
    let all = |_: &usize| true;
    let work = (0..services.len())
        .flat_map(|service| run.jobs(Phase::Render, service, all))
        .collect();
    let mut parts: Vec<RenderedPart> = run.run_jobs(work)?;
    let place: HashMap<&str, usize> = subjects
        .iter()
        .enumerate()
        .map(|(index, subject)| (subject.id.as_str(), index))
        .collect();
    parts.sort_by_key(|part| (part.service, place.get(part.subject.as_str()).copied()));
    let mut notes = run
        .notes
        .into_inner()
        .unwrap_or_else(PoisonError::into_inner);
    for line in run_state.warnings() {
        let (plugin, message) = line.split_once(": ").unwrap_or(("plugin", &line));
        notes.push((plugin.to_owned(), Note::warning("log", message.to_owned())));
    }
    notes.sort_by(|a, b| (&a.0, &a.1.path, &a.1.message).cmp(&(&b.0, &b.1.path, &b.1.message)));
    notes.dedup();
    let fingerprint = public.configured.get("chain").and_then(|results| {
        results
            .values()
            .find_map(|result| result.fingerprint.clone())
    });
    notes.extend(unused_secret_options(
        resolved,
        &subjects,
        known.vaults.iter().chain(&vaults),
    ));
    public.folders = in_use(resolved, &parts);
    let (items, connect) = (run_state.take_items(), run.connect);
    Ok(Outcome {
        subjects,
        services,
        vaults,
        found: known.vaults.clone(),
        public,
        items,
        configured: run_state.take_configured(),
        parts,
        files: Vec::new(),
        notes,
        fingerprint,
        connect,
    })
}

struct Run<'a> {
    resolved: &'a Resolved,
    known: &'a Known,
    run_inputs: &'a RunInputs,
    runtime: &'a Runtime,
    budget: &'a Budget,
    services: &'a [ResolvedService],
    topology: Topology,
    run_state: Arc<RunState>,
    new_items: Mutex<NewItems>,
    configured: Mutex<BTreeMap<String, BTreeMap<String, ConfiguredResult>>>,
    notes: Mutex<Vec<(String, Note)>>,
    /// The open plugin sessions that are not in use, by service key and plugin digest. Later phases reuse these sessions, because opening a
    /// session takes longer than most plugin calls.
    sessions: Mutex<HashMap<(String, String), Vec<Session>>>,
    /// The connection settings that add-ons receive in `render`, by the add-on's name.
    connect: BTreeMap<String, Value>,
}

fn take<T: Default>(mutex: &mut Mutex<T>) -> T {
    std::mem::take(mutex.get_mut().unwrap_or_else(PoisonError::into_inner))
}

impl Run<'_> {
    /// Collects the public results of `provision` and `configure`.
    fn public_data(
        &mut self,
        facts: BTreeMap<String, BTreeMap<String, Value>>,
        vaults: &[Vault],
    ) -> PublicData {
        let known = self.known;
        let mut public = PublicData {
            facts,
            configured: take(&mut self.configured),
            sealed: known.public.sealed.clone(),
            parties: known.public.parties.clone(),
            init_limits: known.public.init_limits,
            resets: known.public.resets,
            architecture_affinity: known.public.architecture_affinity,
            ..PublicData::default()
        };
        for vault in known.vaults.iter().chain(vaults) {
            let secret = vault_name(&self.resolved.chain, &vault.subject, vault.version);
            for ((role, instance, name), item) in &vault.items {
                if item.secret {
                    let of_subject = public.sealed.entry(vault.subject.clone()).or_default();
                    of_subject
                        .entry(service_key(role, instance))
                        .or_default()
                        .insert(name.clone(), secret.clone());
                }
            }
        }
        self.run_state.for_each_public_item(|address, bytes| {
            let of_subject = public.items.entry(address.subject.clone()).or_default();
            of_subject
                .entry(service_key(&address.role, &address.instance))
                .or_default()
                .insert(address.name.clone(), BASE64.encode(bytes));
        });
        public
    }

    /// Computes the settings that add-ons need to connect to the chain. Also closes the add-ons' open plugin sessions. A session receives
    /// the settings only when it is opened, so the add-ons need new sessions.
    fn prepare_addons(&mut self, public: &PublicData) -> Result<(), AddonConnectError> {
        let sessions = self.sessions.get_mut();
        let sessions = sessions.unwrap_or_else(PoisonError::into_inner);
        sessions.retain(|(key, _), _| split_key(key).0 != chain_runtime::addon::ROLE);
        let scope = OperationScope {
            topology: &self.topology,
            public,
            head: self.known.head.as_ref(),
            granted: &BTreeMap::new(),
            consents: &self.run_inputs.consents,
        };
        self.connect = public_settings(self.resolved, &scope, self.runtime)?;
        Ok(())
    }
}

/// Returns the number of ancestors of each subject.
fn depths(subjects: &[Subject]) -> Vec<usize> {
    let parents: HashMap<&str, Option<&str>> = subjects
        .iter()
        .map(|subject| (subject.id.as_str(), subject.parent.as_deref()))
        .collect();
    let depth = |subject: &Subject| {
        std::iter::successors(subject.parent.as_deref(), |id| {
            parents.get(id).copied().flatten()
        })
        .take(16)
        .count()
    };
    subjects.iter().map(depth).collect()
}

/// Returns the digests of all packed folders that the spec lists or that a pod mounts. The two sets can differ, because a pod that is
/// being replaced may still mount a folder from an earlier spec.
pub(crate) fn in_use(resolved: &Resolved, parts: &[RenderedPart]) -> BTreeSet<String> {
    let references = parts.iter().flat_map(|part| part.rendered.references());
    let bound = references
        .filter(|from| from.role == ROLE)
        .map(|from| &from.name);
    bound.chain(&resolved.folders.digests).cloned().collect()
}
