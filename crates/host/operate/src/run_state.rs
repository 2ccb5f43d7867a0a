//! Holds the output that plugins have produced so far in a run, and controls which plugin may read what. The output consists of public
//! values (facts), stored keys and certificates (kept items), and files from the `configure` phase.
//!
//! Plugins read this data only through [`ServiceView`], so access control is enforced in one place.

use std::collections::{BTreeMap, BTreeSet, HashMap};
use std::sync::{Arc, Mutex, PoisonError, RwLock};

use chain_diagnostic::Diagnose;
use chain_plugin_sdk::descriptor::{KeptSpec, Phase};
use serde_json::{Map, Value};

use crate::service::{ResolvedService, service_key};
use chain_model::state::ItemAddress;
use chain_runtime::GuestView;
use chain_runtime::contract::{Ref, Subject, host};

/// Converts an item reference from the plugin API (`Ref`) to the host's `ItemAddress`.
pub fn address_of(from: &Ref) -> ItemAddress {
    ItemAddress::new(&from.subject, &from.role, &from.instance, &from.name)
}

/// The in-memory form of a stored key, certificate or password (a kept item).
#[derive(Clone)]
pub struct Item {
    /// The item's content. `None` for a stored secret that has not been read.
    pub bytes: Option<Vec<u8>>,
    /// Whether the item is secret.
    pub secret: bool,
}

impl std::fmt::Debug for Item {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        write!(f, "Item(secret: {})", self.secret)
    }
}

/// Reads a secret item from its key Secret when an authorized plugin requests the item.
pub trait SecretReader: Send + Sync {
    /// Returns the item's bytes, or the reason why they are unavailable.
    fn read(&self, place: &ItemAddress) -> Result<Option<Vec<u8>>, String>;
}

/// The public values (facts) that the plugins in one role reported about one subject, by instance name.
type Instances = BTreeMap<String, Facts>;

/// The public values (facts) that a plugin reported, together with their JSON text. The text is cached, because the plugin call for each
/// node reads the facts of all other nodes.
#[derive(Default)]
struct Facts {
    values: Map<String, Value>,
    text: String,
}

/// The data that plugins have produced or loaded during one run. All plugin sandboxes of the run share it.
pub struct RunState {
    parents: HashMap<String, Option<String>>,
    kinds: HashMap<String, String>,
    facts: RwLock<HashMap<String, HashMap<String, Instances>>>,
    items: RwLock<HashMap<ItemAddress, Item>>,
    configured: RwLock<HashMap<ItemAddress, Vec<u8>>>,
    state: HashMap<(String, String), Value>,
    secrets: Option<Arc<dyn SecretReader>>,
    logged: Mutex<Vec<String>>,
}

/// A plugin changed the value of a fact that it had already produced.
#[derive(Debug, thiserror::Error, Diagnose)]
#[error("fact `{key}` of {role}/{instance} about {subject} changed from {old} to {new}")]
pub struct FactConflict {
    subject: String,
    role: String,
    instance: String,
    key: String,
    old: Value,
    new: Value,
}

fn lock<T>(result: Result<T, PoisonError<T>>) -> T {
    result.unwrap_or_else(PoisonError::into_inner)
}

impl RunState {
    /// Creates the state for a run. `state` holds the stored state of operations, keyed by subject and service key.
    pub fn new(
        subjects: &[Subject],
        state: HashMap<(String, String), Value>,
        secrets: Option<Arc<dyn SecretReader>>,
    ) -> Self {
        Self {
            parents: subjects
                .iter()
                .map(|subject| (subject.id.clone(), subject.parent.clone()))
                .collect(),
            kinds: subjects
                .iter()
                .map(|subject| (subject.id.clone(), subject.kind.clone()))
                .collect(),
            facts: RwLock::default(),
            items: RwLock::default(),
            configured: RwLock::default(),
            state,
            secrets,
            logged: Mutex::default(),
        }
    }

    /// Merges a plugin's new public values (facts) with the values from earlier phases. Fails if an existing fact has a different value.
    pub fn add_facts(
        &self,
        subject: &str,
        role: &str,
        instance: &str,
        facts: &Map<String, Value>,
    ) -> Result<(), FactConflict> {
        let mut all = lock(self.facts.write());
        let known = all
            .entry(subject.to_owned())
            .or_default()
            .entry(role.to_owned())
            .or_default()
            .entry(instance.to_owned())
            .or_default();
        for (key, value) in facts {
            match known.values.get(key) {
                Some(old) if old != value => {
                    return Err(FactConflict {
                        subject: subject.to_owned(),
                        role: role.to_owned(),
                        instance: instance.to_owned(),
                        key: key.clone(),
                        old: old.clone(),
                        new: value.clone(),
                    });
                }
                Some(_) => {}
                None => {
                    known.values.insert(key.clone(), value.clone());
                }
            }
        }
        known.text = serde_json::to_string(&known.values).unwrap_or_default();
        Ok(())
    }

    /// Adds a key, certificate or password, so that plugins can read it later in this run.
    pub fn keep(&self, place: ItemAddress, item: Item) {
        lock(self.items.write()).insert(place, item);
    }

    /// Returns whether an item exists.
    pub fn has_item(&self, place: &ItemAddress) -> bool {
        lock(self.items.read()).contains_key(place)
    }

    /// Returns a stored key, certificate or password. For a secret item, `bytes` is `None` if the content is not available in this run.
    pub fn item(&self, place: &ItemAddress) -> Option<Item> {
        let mut item = lock(self.items.read()).get(place).cloned()?;
        item.bytes = item
            .bytes
            .or_else(|| self.secrets.as_ref()?.read(place).ok()?);
        Some(item)
    }

    /// Adds a file that a plugin produced in the `configure` phase.
    pub fn configure(&self, place: ItemAddress, bytes: Vec<u8>) {
        lock(self.configured.write()).insert(place, bytes);
    }

    /// Returns all facts, by subject and then by `role` or `role/instance`.
    pub fn all_facts(&self) -> BTreeMap<String, BTreeMap<String, Value>> {
        let mut out: BTreeMap<String, BTreeMap<String, Value>> = BTreeMap::new();
        for (subject, roles) in lock(self.facts.read()).iter() {
            for (role, instances) in roles {
                for (instance, facts) in instances {
                    out.entry(subject.clone()).or_default().insert(
                        service_key(role, instance),
                        Value::Object(facts.values.clone()),
                    );
                }
            }
        }
        out
    }

    /// Calls `visit` with each public item.
    pub fn for_each_public_item(&self, mut visit: impl FnMut(&ItemAddress, &[u8])) {
        for (address, item) in lock(self.items.read()).iter() {
            if let (false, Some(bytes)) = (item.secret, &item.bytes) {
                visit(address, bytes);
            }
        }
    }

    /// Removes and returns all stored keys, certificates and passwords. Call this when the run is over.
    pub fn take_items(&self) -> HashMap<ItemAddress, Item> {
        std::mem::take(&mut *lock(self.items.write()))
    }

    /// Removes and returns all files from the `configure` phase. Call this when the run is over.
    pub fn take_configured(&self) -> HashMap<ItemAddress, Vec<u8>> {
        std::mem::take(&mut *lock(self.configured.write()))
    }

    /// Returns the warnings that plugins logged, without duplicates.
    pub fn warnings(&self) -> Vec<String> {
        let logged: BTreeSet<String> = lock(self.logged.lock()).iter().cloned().collect();
        logged.into_iter().collect()
    }

    fn is_ancestor(&self, ancestor: &str, subject: &str) -> bool {
        let mut at = self.parents.get(subject).cloned().flatten();
        for _ in 0..16 {
            match at {
                Some(parent) if parent == ancestor => return true,
                Some(parent) => at = self.parents.get(&parent).cloned().flatten(),
                None => return false,
            }
        }
        false
    }
}

/// The data that one service may read in one phase. What is visible also depends on the subject of the current plugin call.
pub struct ServiceView {
    run_state: Arc<RunState>,
    role: String,
    instance: String,
    key: String,
    plugin: String,
    phase: Phase,
    needs: BTreeMap<String, Option<BTreeSet<String>>>,
    takes: BTreeSet<(String, String)>,
    whole_chain: bool,
    current: Mutex<String>,
    /// The contents that the plugin sees instead of the stored items while a new cryptographic key is generated. A `None` value makes the
    /// item appear to be missing.
    overlay: Mutex<HashMap<ItemAddress, Option<Vec<u8>>>>,
}

impl ServiceView {
    /// Sets whether the view may read the secrets of every subject in the chain.
    #[must_use]
    pub(crate) fn for_whole_chain(self, whole_chain: bool) -> Self {
        Self {
            whole_chain,
            ..self
        }
    }

    /// Creates the view that `service` has during `phase`. `consents` lists the secrets that roles may share, as (owner role, reader role,
    /// item). The descriptors of both plugins and the user have approved each entry.
    pub fn new(
        run_state: Arc<RunState>,
        service: &ResolvedService,
        phase: Phase,
        consents: &BTreeSet<(String, String, String)>,
    ) -> Self {
        let descriptor = &service.plugin.descriptor;
        let mut needs: BTreeMap<String, Option<BTreeSet<String>>> = BTreeMap::new();
        for need in descriptor.needs.iter().filter(|need| need.phase == phase) {
            match (
                &need.kind,
                needs
                    .entry(need.role.clone())
                    .or_insert_with(|| Some(BTreeSet::new())),
            ) {
                (Some(kind), Some(kinds)) => {
                    kinds.insert(kind.clone());
                }
                (None, kinds) => *kinds = None,
                (Some(_), None) => {}
            }
        }
        let takes = descriptor
            .takes
            .iter()
            .filter(|take| take.phases.contains(&phase))
            .filter(|take| {
                consents.contains(&(take.role.clone(), service.role.clone(), take.item.clone()))
            })
            .map(|take| (take.role.clone(), take.item.clone()))
            .collect();
        Self {
            run_state,
            role: service.role.clone(),
            instance: service.instance.clone(),
            key: service.key(),
            plugin: service.plugin.name().to_owned(),
            phase,
            needs,
            takes,
            whole_chain: false,
            overlay: Mutex::default(),
            current: Mutex::default(),
        }
    }

    /// See [`RunState::warnings`].
    pub fn warnings(&self) -> Vec<String> {
        self.run_state.warnings()
    }

    /// Sets the subject that the next plugin call works on. The subject determines which secrets the plugin may read.
    pub fn about(&self, subject: &str) {
        *lock(self.current.lock()) = subject.to_owned();
    }

    /// Shows the plugin these contents in place of the stored items. `None` hides an item.
    pub fn set_overlay(&self, overlay: HashMap<ItemAddress, Option<Vec<u8>>>) {
        *lock(self.overlay.lock()) = overlay;
    }

    fn may_see(&self, from: &Ref) -> bool {
        let current = lock(self.current.lock()).clone();
        let own = from.role == self.role && from.instance == self.instance;
        let in_reach = match self.phase {
            Phase::Provision => {
                from.subject == current || self.run_state.is_ancestor(&from.subject, &current)
            }
            Phase::Operate => {
                self.whole_chain
                    || from.subject == current
                    || self.run_state.is_ancestor(&from.subject, &current)
                    || self.run_state.is_ancestor(&current, &from.subject)
            }
            // Allow secrets of the current subject. During `render`, a plugin may also read its own chain-level secrets. An add-on may read
            // its own secrets from any of its subjects.
            _ => {
                from.subject == current
                    || (own && self.phase == Phase::Render && from.subject == "chain")
                    || (own
                        && chain_model::addon::owner_of_id(&from.subject) == Some(&self.instance))
            }
        };
        in_reach && (own || self.takes.contains(&(from.role.clone(), from.name.clone())))
    }
}

impl GuestView for ServiceView {
    fn facts(&self, subject: &str, role: &str) -> Result<Vec<(String, String)>, String> {
        if role != self.role {
            let kinds = self.needs.get(role).ok_or_else(|| {
                format!("plugin {} requested facts of role `{role}`, which its descriptor does not list under `needs`", self.plugin)
            })?;
            let kind = self.run_state.kinds.get(subject);
            if let (Some(kinds), Some(kind)) = (kinds, kind)
                && !kinds.contains(kind)
            {
                return Err(format!(
                    "plugin {} requested facts of `{role}` about kind {kind}, which its descriptor does not list under `needs`",
                    self.plugin
                ));
            }
        }
        let all = lock(self.run_state.facts.read());
        let instances = all.get(subject).and_then(|roles| roles.get(role));
        Ok(instances
            .into_iter()
            .flatten()
            .map(|(instance, facts)| (instance.clone(), facts.text.clone()))
            .collect())
    }

    fn kept(&self, from: &Ref) -> Result<Option<Vec<u8>>, String> {
        let place = address_of(from);
        if let Some(bytes) = lock(self.run_state.configured.read()).get(&place) {
            return Ok(Some(bytes.clone()));
        }
        let Some(item) = lock(self.run_state.items.read()).get(&place).cloned() else {
            return Ok(lock(self.overlay.lock()).get(&place).cloned().flatten());
        };
        if let Some(bytes) = lock(self.overlay.lock()).get(&place)
            && (!item.secret || self.may_see(from))
        {
            return Ok(bytes.clone());
        }
        if !item.secret {
            return Ok(item.bytes);
        }
        if !self.may_see(from) {
            return Err(format!(
                "plugin {} is not allowed to read the secret `{}` of {} for {}",
                self.plugin, from.name, from.role, from.subject
            ));
        }
        match (item.bytes, &self.run_state.secrets) {
            (Some(bytes), _) => Ok(Some(bytes)),
            // During `provision`, do not load the current subject's secrets from the store. They are not needed just to compute the
            // subject's public values (facts).
            (None, _)
                if self.phase == Phase::Provision && *lock(self.current.lock()) == from.subject =>
            {
                Ok(None)
            }
            (None, Some(reader)) => reader.read(&place),
            (None, None) => Ok(None),
        }
    }

    fn state(&self, subject: &str) -> Option<String> {
        self.run_state
            .state
            .get(&(subject.to_owned(), self.key.clone()))
            .map(Value::to_string)
    }

    fn log(&self, level: host::Level, message: &str) {
        if level == host::Level::Warning {
            let clean: String = message
                .chars()
                .filter(|c| !c.is_control())
                .take(500)
                .collect();
            lock(self.run_state.logged.lock()).push(format!("{}: {clean}", self.plugin));
        }
    }
}

/// Returns whether an item name from a plugin's descriptor (`named`) matches `item`. A name that ends with `/` matches every item in that
/// folder. Any other name must match exactly.
pub fn covers(named: &str, item: &str) -> bool {
    named == item || (named.ends_with('/') && item.starts_with(named))
}

/// Finds the descriptor entry that declares a stored item, such as a private key. The entry must list the subject's `kind`, and must match
/// `name` exactly or as a folder prefix.
pub fn kept_spec<'a>(specs: &'a [KeptSpec], name: &str, kind: &str) -> Option<&'a KeptSpec> {
    specs
        .iter()
        .find(|spec| covers(&spec.name, name) && spec.kinds.iter().any(|listed| listed == kind))
}
