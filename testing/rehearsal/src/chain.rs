//! A chain in memory, created and changed by the host's pipeline.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, LazyLock, Mutex};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use chain_model::object::Object;
use chain_model::spec::chain_spec::API_VERSION;
use chain_model::spec::{LoadedSpec, RawFile};
use chain_model::state::bundle::Bundle;
use chain_model::state::lock::LockRequest;
use chain_model::state::memory::MemoryStore;
use chain_model::state::{Head, ItemAddress, Store as _, Vault};
use chain_operate::secrets::Consents;
use chain_render::chain_update::{Prepared, RunSettings, Verb, prepare};
use chain_render::expand::topology;
use chain_render::manifest::names::vault_name;
use chain_render::parties::PartyChange;
use chain_render::resolve::HOST_KEYS;
use chain_render::run::{CallOrder, Renewal};
use chain_render::{Inputs, Resolved, RunInputs, resolve};
use chain_runtime::contract::Topology;
use chain_runtime::{Catalog, Runtime};
use futures::FutureExt as _;
use serde_json::{Map, Value, json};

use crate::Subject;
use crate::driver::Log;
use chain_operate::operate::{BEFORE_APPLY, hooks};
use chain_operate::subject_changes;
use chain_transaction::{Transaction, WhenBusy, amend::amended_spec};

const NAME: &str = "demo";

pub(crate) static RUNTIME: LazyLock<Runtime> =
    LazyLock::new(|| Runtime::new().expect("the runtime starts"));
static CATALOG: LazyLock<Catalog> =
    LazyLock::new(|| Catalog::built_in().expect("the built-in plugins load"));
/// Caches the results of [`Applied::new`] by input, because many tests start with the same chain.
static CACHE: LazyLock<Mutex<HashMap<String, Arc<Applied>>>> = LazyLock::new(Mutex::default);

/// An error of the host or of a plugin.
pub type Error = Box<dyn std::error::Error>;

/// The inputs of `apply`. The chain's name is `demo`.
#[derive(Debug, Clone)]
pub struct Definition {
    /// The primary namespace.
    pub namespace: &'static str,
    /// The value of `spec` in chain.yaml.
    pub spec: Value,
    /// The time, in milliseconds since 1970.
    pub now_ms: u64,
    /// The random seed from which all private keys are generated.
    pub seed: u8,
}

/// A chain. Clones are cheap and independent.
#[derive(Debug, Clone)]
pub struct Chain {
    /// The chain's subjects, such as nodes and organizations, as the host passes them to operations. A test may edit this value. The next
    /// change to the spec resets it.
    pub topology: Topology,
    /// The current time, in milliseconds since 1970.
    pub now_ms: u64,
    /// The warnings that plugins logged, including the reads that the host refused.
    pub warnings: BTreeSet<String>,
    /// The steps of the last operation.
    pub log: Log,
    /// The number of operations that were started. Each operation gets a different random seed.
    pub runs: u64,
    /// Whether the user may read Secrets. If not, operations get no keys.
    pub may_read_secrets: bool,
    /// The stored chain state, including what operations saved since the last change.
    pub(crate) head: Arc<Head>,
    pub(crate) applied: Arc<Applied>,
}

impl Chain {
    /// Creates a chain.
    pub fn new(definition: impl Into<Definition>) -> Result<Self, Error> {
        let applied = Applied::cached(definition.into(), None, Renewal::new(), None)?;
        Ok(Self {
            topology: applied.topology(),
            now_ms: applied.definition.now_ms,
            warnings: applied.warnings().collect(),
            log: Log::default(),
            runs: 0,
            may_read_secrets: true,
            head: Arc::clone(&applied.head),
            applied,
        })
    }

    /// Returns the part of the spec that the stack defines, such as `orgs` and `channels`.
    pub fn kinds(&self) -> Value {
        let entries = self.applied.definition.spec.as_object().into_iter();
        let entries = entries
            .flatten()
            .map(|(key, value)| (key.clone(), value.clone()));
        entries
            .filter(|(key, _)| !HOST_KEYS.contains(&key.as_str()))
            .collect()
    }

    /// Replaces [`Self::kinds`] and applies the spec.
    pub fn change(&mut self, kinds: &Value) -> Result<(), Error> {
        let mut spec = self.applied.definition.spec.clone();
        if let Value::Object(entries) = &mut spec {
            entries.retain(|key, _| HOST_KEYS.contains(&key.as_str()));
        }
        json_patch::merge(&mut spec, kinds);
        self.apply(spec, Renewal::new())
    }

    /// Changes the spec with a merge patch and applies it, as the host does when an operation requests the `amend` step.
    pub fn amend(&mut self, patch: &Value) -> Result<(), Error> {
        let spec = amended_spec(&self.applied.store, patch).now_or_never();
        self.apply(
            json!(spec.expect("a store in memory never waits")?),
            Renewal::new(),
        )
    }

    /// Returns the arguments that the `before-apply` hook would receive if this patch were passed to [`Self::amend`].
    pub fn planned_changes(&self, patch: &Value) -> Result<Value, Error> {
        let mut planned = self.clone();
        planned.amend(patch)?;
        let stored = &self.applied.prepared.outcome;
        let (_, hook) = hooks(&stored.services, BEFORE_APPLY)
            .next()
            .ok_or("no plugin has the hook")?;
        Ok(json!(
            subject_changes::find(hook, &stored.subjects, &planned.topology.subjects)
                .unwrap_or_default()
        ))
    }

    /// Regenerates stored items, such as certificates, as the host does when an operation requests the `renew` step. Each entry of `items`
    /// has the form `SUBJECT:ITEM`.
    pub fn renew(&mut self, items: &[String]) -> Result<(), Error> {
        let mut renewal = Renewal::new();
        for (subject, item) in items.iter().filter_map(|item| item.rsplit_once(':')) {
            let of_subject = renewal.entry(subject.to_owned()).or_default();
            of_subject.insert(item.to_owned());
        }
        self.apply(self.applied.definition.spec.clone(), renewal)
    }

    /// Adds another party to the chain. `subjects` lists that party's nodes and organizations, as in the bundle that the party exports.
    pub fn join(&mut self, party: &str, subjects: &Value) -> Result<(), Error> {
        let spec = json!({"stack": self.topology.stack, "release": self.topology.release, "subjects": subjects});
        let change = PartyChange::Joins(Box::new(Bundle::new(
            NAME,
            party,
            serde_json::from_value(spec)?,
        )));
        self.apply_with(
            self.applied.definition.spec.clone(),
            Renewal::new(),
            Some(&change),
        )
    }

    fn apply(&mut self, spec: Value, renewal: Renewal) -> Result<(), Error> {
        self.apply_with(spec, renewal, None)
    }

    fn apply_with(
        &mut self,
        spec: Value,
        renewal: Renewal,
        party: Option<&PartyChange>,
    ) -> Result<(), Error> {
        let definition = Definition {
            spec,
            now_ms: self.now_ms,
            ..self.applied.definition
        };
        self.applied = Applied::cached(definition, Some(self), renewal, party)?;
        self.topology = self.applied.topology();
        self.head = Arc::clone(&self.applied.head);
        self.warnings.extend(self.applied.warnings());
        Ok(())
    }

    /// Returns the subject with this ID.
    pub fn subject(&self, id: &str) -> Result<&Subject, Error> {
        let mut subjects = self.topology.subjects.iter();
        let found = subjects.find(|subject| subject.id == id);
        found.ok_or_else(|| format!("subject {id} not found").into())
    }

    /// Returns the subjects of a kind.
    pub fn of_kind<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = &'a Subject> {
        let subjects = self.topology.subjects.iter();
        subjects.filter(move |subject| subject.kind == kind)
    }

    /// Returns the public data (facts) that the plugin in `role` has published about a subject, such as a node.
    pub fn facts(&self, subject: &str, role: &str) -> Option<&Value> {
        let facts = &self.applied.prepared.outcome.public.facts;
        facts.get(subject)?.get(role)
    }

    /// Returns the content of a stored item, such as a key or certificate, or of a rendered configuration file.
    pub fn item(&self, subject: &str, role: &str, name: &str) -> Option<Vec<u8>> {
        let address = ItemAddress::new(subject, role, role, name);
        let vaults = self.applied.vaults.iter().rev();
        let mut vaults = vaults.filter(|vault| vault.subject == subject);
        let kept = vaults.find_map(|vault| Some(&vault.items.get(&address.key())?.bytes));
        let configured = &self.applied.prepared.outcome.configured;
        kept.or_else(|| configured.get(&address)).cloned()
    }

    /// Returns the state that the plugin in `role` has saved for a subject, such as a node, during its operations.
    pub fn state(&self, subject: &str, role: &str) -> Option<&Value> {
        self.head.subjects.get(subject)?.state.get(role)
    }

    /// Stores the state that the plugin in `role` saves for a subject, such as a node.
    pub(crate) fn remember(&mut self, subject: &str, role: &str, state: Value) {
        let records = &mut Arc::make_mut(&mut self.head).subjects;
        let record = records.get_mut(subject).expect("the subject has a record");
        record.state.insert(role.to_owned(), state);
    }

    /// Returns the Kubernetes objects in a namespace, including the key Secrets.
    pub fn objects(&self, namespace: &str) -> Vec<Value> {
        let key_secret = |vault: &Vault| {
            let items = vault.items.iter();
            let data: Map<String, Value> = items
                .map(|(key, item)| (Vault::data_key(key), BASE64.encode(&item.bytes).into()))
                .collect();
            let name = vault_name(NAME, &vault.subject, vault.version);
            json!({"kind": "Secret", "metadata": {"name": name}, "data": data})
        };
        let vaults = self.applied.vaults.iter().filter(|vault| {
            let record = self.head.subjects.get(&vault.subject);
            record.is_some_and(|record| record.namespace == namespace)
        });
        let rendered = self.applied.prepared.objects.iter();
        rendered
            .filter(|object| object.namespace() == namespace)
            .map(|object| Object::clone(&object.object()).value)
            .chain(vaults.map(key_secret))
            .collect()
    }
}

/// The result of one `apply`.
pub(crate) struct Applied {
    pub(crate) definition: Definition,
    pub(crate) resolved: Resolved,
    pub(crate) prepared: Prepared,
    pub(crate) store: MemoryStore,
    pub(crate) granted: BTreeMap<String, BTreeSet<String>>,
    pub(crate) consents: Consents,
    head: Arc<Head>,
    /// All key Secrets in the store, oldest first.
    vaults: Vec<Vault>,
}

impl std::fmt::Debug for Applied {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        self.definition.fmt(f)
    }
}

impl Applied {
    fn cached(
        definition: Definition,
        previous: Option<&Chain>,
        renewal: Renewal,
        party: Option<&PartyChange>,
    ) -> Result<Arc<Self>, Error> {
        // Use the memory address of the previous result as part of the cache key. The address is unique, because the cache never drops a
        // result.
        let base = previous.map(|chain| (Arc::as_ptr(&chain.applied), &chain.head));
        let key = format!("{definition:?} {base:?} {renewal:?} {party:?}");
        let cache = || CACHE.lock().expect("no thread panics with the lock");
        if let Some(applied) = cache().get(&key) {
            return Ok(Arc::clone(applied));
        }
        let applied = Self::new(definition, previous, renewal, party).now_or_never();
        let applied = Arc::new(applied.expect("a store in memory never waits")?);
        Ok(Arc::clone(cache().entry(key).or_insert(applied)))
    }

    async fn new(
        definition: Definition,
        previous: Option<&Chain>,
        renew: Renewal,
        party: Option<&PartyChange>,
    ) -> Result<Self, Error> {
        let file = json!({
            "apiVersion": API_VERSION, "kind": "Chain", "metadata": {"name": NAME}, "spec": definition.spec,
        });
        let (path, text) = ("chain.yaml".into(), file.to_string());
        let inputs = Inputs {
            loaded: LoadedSpec::parse(RawFile { path, text })?,
            namespace: definition.namespace.to_owned(),
        };
        let resolved = resolve(inputs, &mut CATALOG.clone())?;
        let (mut store, mut vaults) = (MemoryStore::new(NAME), Vec::new());
        let lock = LockRequest {
            holder: "test".to_owned(),
            by: "test".to_owned(),
            operation: "apply".to_owned(),
        };
        if let Some(chain) = previous {
            (store, vaults) = (chain.applied.store.clone(), chain.applied.vaults.clone());
            let transaction = Transaction::begin(&store, lock.clone(), WhenBusy::Fail).await?;
            transaction
                .edit(&store, |head| {
                    head.subjects.clone_from(&chain.head.subjects);
                })
                .await?;
            transaction.end(&store).await?;
        }
        let (granted, consents) = grants(&resolved);
        let run_inputs = RunInputs {
            now_ms: definition.now_ms,
            seed: [definition.seed; 32],
            consents,
            threads: 1,
            renew,
            call_order: CallOrder::BySubject,
        };

        let settings = RunSettings {
            runtime: &RUNTIME,
            run_inputs: &run_inputs,
            granted: &granted,
            fresh_uid: "00000000-0000-4000-8000-000000000000".to_owned(),
            by: lock.by.clone(),
            keep_files: false,
            party,
            clusters: &BTreeMap::new(),
            placeholder_addresses: false,
            old_defaults: chain_render::chain_update::OldDefaults::Ignore,
        };
        let mut prepared = prepare(&store, &resolved, Verb::Apply, &settings).await?;
        prepared.records(&resolved)?.store(&store, lock).await?;
        let stored = store.load_head().await?.ok_or("the chain is not stored")?;
        vaults.append(&mut prepared.outcome.vaults);
        Ok(Self {
            definition,
            resolved,
            prepared,
            store,
            granted,
            consents: run_inputs.consents,
            head: Arc::new(stored.head),
            vaults,
        })
    }

    fn topology(&self) -> Topology {
        topology(&self.resolved, self.prepared.outcome.subjects.clone())
    }

    fn warnings(&self) -> impl Iterator<Item = String> {
        let notes = self.prepared.outcome.notes.iter();
        let format =
            |(plugin, note): &(String, chain_runtime::Note)| format!("{plugin}: {}", note.message);
        notes.filter(|(_, note)| note.code == "log").map(format)
    }
}

/// Grants built-in plugins the permissions that they request, and access to the secrets that other plugins share.
fn grants(resolved: &Resolved) -> (BTreeMap<String, BTreeSet<String>>, Consents) {
    let (mut granted, mut consents) = (BTreeMap::new(), Consents::new());
    for service in resolved.all() {
        let descriptor = &service.plugin.descriptor;
        let permissions = descriptor.permissions.iter().cloned().collect();
        granted.insert(descriptor.name.clone(), permissions);
        for kept in &descriptor.kept {
            let consent = |role: &String| (service.role.clone(), role.clone(), kept.name.clone());
            consents.extend(kept.share.iter().map(consent));
        }
    }
    (granted, consents)
}
