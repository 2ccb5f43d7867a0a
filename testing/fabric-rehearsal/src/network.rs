//! A small version of the host's pipeline: expands, provisions and configures a network, and renders it on demand.

use std::cell::{Cell, RefCell};
use std::collections::{BTreeMap, BTreeSet};
use std::sync::Arc;

use chain_plugin_sdk::descriptor::Phase;
use chain_plugin_sdk::spec::ExpandSpec;
use chain_plugin_sdk::{
    CallContext, Content, Diagnostic, Diagnostics, Item, Ref, Rendered, Stack as _, Subject,
    Topology, error,
};
use fabric_service::{Release, STACK, role};
use serde_json::{Map, Value, json};

use crate::door::HostView;
use crate::service::Service;

/// The plugin for the role of the orderers.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Orderers {
    /// `orderer_raft`.
    Raft,
    /// `orderer_bft`.
    Bft,
    /// `orderer_solo`.
    Solo,
    /// `orderer_kafka`, with `kafka_zookeeper`.
    Kafka,
}

/// The settings of a user.
#[derive(Debug, Clone)]
pub struct Spec {
    /// The release.
    pub release: Release,
    /// The plugin of the orderers.
    pub orderers: Orderers,
    /// What stands under the keys of the stack's kinds: `{"channels": [{"name": "mychannel"}], "peers": 2}`.
    pub kinds: Value,
    /// Options by role; those of the stack under `stack`.
    pub options: BTreeMap<String, Value>,
    /// The time at which it is applied, in milliseconds since 1970.
    pub now_ms: u64,
    /// The seed of all entropy.
    pub seed: u64,
}

/// Two organisations in the channel `mychannel` with the chaincode `basic`. `peers` is the number in each organisation.
pub fn kinds(orderers: u32, peers: u32) -> Value {
    json!({
        "orderers": orderers, "orgs": 2, "peers": peers,
        "channels": [{"name": "mychannel"}],
        "chaincodes": [{"name": "basic", "image": "registry.example/basic:1.0"}],
    })
}

impl Spec {
    /// Without options, applied in June 2025.
    pub fn new(release: Release, orderers: Orderers, kinds: &Value) -> Self {
        Self {
            release,
            orderers,
            kinds: kinds.clone(),
            options: BTreeMap::new(),
            now_ms: 1_750_000_000_000,
            seed: 1,
        }
    }
}

/// The key of an item or file: subject, role and name.
pub type ItemKey = (String, String, String);

/// The key of the item or file that a reference names.
pub fn item_key(from: &Ref) -> ItemKey {
    (from.subject.clone(), from.role.clone(), from.name.clone())
}

/// What the last operation did.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct Log {
    /// Texts that the user saw, with the subject.
    pub says: Vec<(String, String)>,
    /// Requests: node, port, method and path; those without an answer too.
    pub requests: Vec<(String, String, String)>,
    /// Turns.
    pub turns: usize,
    /// Milliseconds that were slept.
    pub slept_ms: u64,
    /// States that were remembered, with the subject.
    pub remembered: Vec<(String, Value)>,
    /// Amendments of the spec.
    pub amended: Vec<Value>,
    /// Items to renew, with the subject.
    pub renewed: Vec<(String, Vec<String>)>,
    /// Numbers of the requests right before which something was remembered, amended or renewed. The first request is 0.
    pub acted: BTreeSet<usize>,
}

/// The network.
#[derive(Debug, Clone)]
pub struct Network {
    /// The topology, as sessions get it.
    pub topology: Topology,
    /// Now, in milliseconds since 1970.
    pub now_ms: u64,
    /// Notes of all plugins.
    pub notes: Vec<Diagnostic>,
    /// What plugins asked for although they may not read it, and warnings that they logged. A test expects it to be empty.
    pub refused: RefCell<BTreeSet<String>>,
    /// What the last operation did.
    pub log: Log,
    /// Operations that ran: each has a seed of its own.
    pub runs: u64,
    /// Whether operations get the secrets that they name. A user without permission to read Secrets gets none.
    pub may_read_secrets: bool,
    spec: Spec,
    services: Arc<[Service]>,
    next: BTreeMap<String, u32>,
    facts: BTreeMap<(String, String), Map<String, Value>>,
    items: BTreeMap<ItemKey, Item>,
    configured: BTreeMap<ItemKey, Vec<u8>>,
    made: BTreeSet<(String, String)>,
    state: BTreeMap<String, Value>,
    /// Items that the running pipeline renews, as `SUBJECT:ITEM`.
    renewing: Vec<String>,
}

fn services(spec: &Spec) -> Vec<Service> {
    let none = Value::Null;
    let said = |role: &str| spec.options.get(role).unwrap_or(&none);
    let mut all = vec![
        Service::new::<fabric::Fabric>(role::STACK, said(role::STACK)),
        Service::new::<msp_native::Msp>(role::MSP, said(role::MSP)),
        match spec.orderers {
            Orderers::Raft => {
                Service::new::<orderer_raft::Raft>(role::ORDERER, said(role::ORDERER))
            }
            Orderers::Bft => Service::new::<orderer_bft::Bft>(role::ORDERER, said(role::ORDERER)),
            Orderers::Solo => {
                Service::new::<orderer_solo::Solo>(role::ORDERER, said(role::ORDERER))
            }
            Orderers::Kafka => {
                Service::new::<orderer_kafka::Kafka>(role::ORDERER, said(role::ORDERER))
            }
        },
        Service::new::<goleveldb::LevelDb>(role::STATE_DB, said(role::STATE_DB)),
        Service::new::<fabric_peer::Peer>(role::PEER, said(role::PEER)),
    ];
    if spec.orderers == Orderers::Kafka {
        let brokers = Service::new::<kafka_zookeeper::KafkaZooKeeper>(role::KAFKA, &none);
        all.push(brokers);
    }
    if spec.release > Release::V1_4 {
        let ccaas = Service::new::<ccaas::Ccaas>(role::CHAINCODE, said(role::CHAINCODE));
        all.push(ccaas);
    } else if spec.kinds.get("chaincodes").is_some() {
        let dind = Service::new::<dind::Dind>(role::CHAINCODE, said(role::CHAINCODE));
        all.push(dind);
    }
    if spec.options.contains_key(role::CA) {
        all.push(Service::new::<fabric_ca::FabricCa>(
            role::CA,
            said(role::CA),
        ));
    }
    all
}

impl Network {
    /// Makes the network.
    ///
    /// # Errors
    /// What a plugin refuses.
    pub fn new(spec: Spec) -> Result<Self, Diagnostics> {
        let mut network = Self {
            topology: Topology {
                chain: "demo".to_owned(),
                stack: STACK.to_owned(),
                release: spec.release.name().to_owned(),
                subjects: Vec::new(),
                host_features: Vec::new(),
                extra: "{}".to_owned(),
            },
            now_ms: spec.now_ms,
            notes: Vec::new(),
            refused: RefCell::default(),
            log: Log::default(),
            runs: 0,
            may_read_secrets: true,
            services: services(&spec).into(),
            spec,
            next: BTreeMap::new(),
            facts: BTreeMap::new(),
            items: BTreeMap::new(),
            configured: BTreeMap::new(),
            made: BTreeSet::new(),
            state: BTreeMap::new(),
            renewing: Vec::new(),
        };
        network.apply()?;
        Ok(network)
    }

    /// The current settings under the keys of the stack's kinds.
    pub fn kinds(&self) -> &Value {
        &self.spec.kinds
    }

    /// Replaces these settings, and runs the pipeline. Existing subjects keep their keys.
    ///
    /// # Errors
    /// What a plugin refuses.
    pub fn change(&mut self, kinds: &Value) -> Result<(), Diagnostics> {
        self.spec.kinds = kinds.clone();
        self.apply()
    }

    /// Changes the spec by a merge patch, as the act `amend` does.
    ///
    /// # Errors
    /// What a plugin refuses.
    pub fn amend(&mut self, patch: &Value) -> Result<(), Diagnostics> {
        let mut kinds = self.spec.kinds.clone();
        json_patch::merge(&mut kinds, patch);
        self.change(&kinds)
    }

    /// Renews items, each named as `SUBJECT:ITEM`, as the act `renew` does.
    ///
    /// # Errors
    /// What a plugin refuses.
    pub fn renew(&mut self, items: &[String]) -> Result<(), Diagnostics> {
        self.renewing = items.to_vec();
        let applied = self.apply();
        self.renewing.clear();
        applied
    }

    fn apply(&mut self) -> Result<(), Diagnostics> {
        self.notes.clear();
        let stack = self.service(role::STACK)?;
        let specs: Vec<_> = self.services.iter().skip(1).map(Service::spec).collect();
        let options = stack.options.clone();
        let kinds = self.spec.kinds.as_object().into_iter().flatten();
        let spec = ExpandSpec {
            chain: self.topology.chain.clone(),
            namespace: "home".to_owned(),
            release: self.topology.release.clone(),
            services: specs.clone(),
            options: options.clone(),
            kinds: kinds
                .map(|(key, value)| (key.clone(), value.clone()))
                .collect(),
            ..ExpandSpec::default()
        };
        let mut born = self.topology.subjects.clone();
        // As the host does, forget the subjects that an operation has drained.
        for subject in &mut born {
            if self.state.get(&subject.id) == Some(&json!({"drained": true})) {
                self.state.remove(&subject.id);
                "{}".clone_into(&mut subject.extra);
            }
        }
        let subjects = fabric::Fabric::expand(spec, born, self.next.clone(), self.now_ms)?;
        for subject in &subjects {
            let next = self.next.entry(subject.kind.clone()).or_default();
            *next = (*next).max(subject.ordinal.saturating_add(1));
        }
        self.topology.subjects = subjects;
        self.topology.extra =
            json!({"services": specs, "options": options, "expose": null}).to_string();
        for level in self.levels()? {
            self.run_level(&level)?;
        }
        Ok(())
    }

    /// The phases of all services in an order that satisfies their needs; those of one level can run in any order.
    fn levels(&self) -> Result<Vec<Vec<(Phase, usize)>>, Diagnostics> {
        let phases = [Phase::Provision, Phase::Configure];
        let mut open: Vec<(Phase, usize)> = Vec::new();
        for phase in phases {
            let is_called_for = |index: &usize| {
                let service = self.services.get(*index);
                service.is_some_and(|it| it.descriptor.on.contains_key(&phase))
            };
            let able = (0..self.services.len()).filter(is_called_for);
            open.extend(able.map(|index| (phase, index)));
        }
        let mut levels = Vec::new();
        while !open.is_empty() {
            let waits = |phase: Phase, index: usize| {
                open.iter().any(|(other, maker)| {
                    let own = *maker == index && phase == Phase::Configure;
                    let needed = self.services.get(index).into_iter().any(|service| {
                        service.descriptor.needs.iter().any(|need| {
                            need.phase == phase
                                && need.from == *other
                                && self
                                    .services
                                    .get(*maker)
                                    .is_some_and(|it| it.role == need.role)
                        })
                    });
                    needed || (own && *other == Phase::Provision)
                })
            };
            let ready: Vec<(Phase, usize)> = open
                .iter()
                .copied()
                .filter(|(phase, index)| !waits(*phase, *index))
                .collect();
            if ready.is_empty() {
                return Err(vec![error("needs", "", "a loop of needs")]);
            }
            open.retain(|it| !ready.contains(it));
            levels.push(ready);
        }
        Ok(levels)
    }

    /// Runs one level: parents before their children, because the keys of parents sign for them.
    fn run_level(&mut self, tasks: &[(Phase, usize)]) -> Result<(), Diagnostics> {
        let mut subjects: Vec<(usize, String, String)> = Vec::new();
        for subject in self.topology.subjects.iter().filter(|it| !it.foreign) {
            let depth = self.ancestors(&subject.id).len();
            subjects.push((depth, subject.id.clone(), subject.kind.clone()));
        }
        subjects.sort_by_key(|(depth, ..)| *depth);
        let mut sessions = Vec::new();
        for (phase, index) in tasks {
            if let Some(service) = self.services.get(*index) {
                sessions.push((*phase, *index, service.open(&self.topology)?));
            }
        }
        for (_, id, kind) in &subjects {
            for (phase, index, session) in &sessions {
                let Some(service) = self.services.get(*index) else {
                    continue;
                };
                if !service.is_called_for(*phase, kind) {
                    continue;
                }
                let role = service.role.clone();
                if *phase == Phase::Configure && self.made.contains(&(id.clone(), role.clone())) {
                    continue;
                }
                let mut call = service.call(id, self.now_ms);
                let renewed = self.renewing.iter().filter_map(|it| it.rsplit_once(':'));
                let renewed = renewed.filter(|(subject, _)| subject == id);
                call.renew = renewed.map(|(_, item)| item.to_owned()).collect();
                let host_view = self.host_view(service, *phase, id);
                let context = CallContext {
                    call: &call,
                    host: &host_view,
                };
                if *phase == Phase::Provision {
                    let given = session.provision(&context)?;
                    for item in given.keep {
                        let named = service.descriptor.kept.iter().any(|kept| {
                            kept.name == item.name
                                && kept.secret == item.secret
                                && kept.kinds.contains(kind)
                        });
                        if !named {
                            let message = format!(
                                "{} kept {} about {id}, which its descriptor does not name so",
                                service.descriptor.name, item.name
                            );
                            return Err(vec![error("kept", "", message)]);
                        }
                        let item_key = (id.clone(), role.clone(), item.name.clone());
                        self.items.insert(item_key, item);
                    }
                    self.notes.extend(given.notes);
                    self.add_facts(id, &role, &given.facts)?;
                } else {
                    let given = session.configure(&context)?;
                    for file in given.files {
                        let item_key = (id.clone(), role.clone(), file.name);
                        self.configured.insert(item_key, file.bytes);
                    }
                    self.notes.extend(given.notes);
                    self.made.insert((id.clone(), role.clone()));
                    self.add_facts(id, &role, &given.facts)?;
                }
            }
        }
        Ok(())
    }

    fn add_facts(&mut self, subject: &str, role: &str, facts: &str) -> Result<(), Diagnostics> {
        let facts: Map<String, Value> = serde_json::from_str(facts)
            .map_err(|fault| vec![error("facts", "", format!("facts of {role}: {fault}"))])?;
        let item_key = (subject.to_owned(), role.to_owned());
        self.facts.entry(item_key).or_default().extend(facts);
        Ok(())
    }

    /// The host functions that a service sees in a call.
    pub(crate) fn host_view<'a>(
        &'a self,
        service: &'a Service,
        phase: Phase,
        subject: &'a str,
    ) -> HostView<'a> {
        HostView {
            network: self,
            service,
            phase,
            subject,
            operation: None,
            entropy_blocks: Cell::new(0),
        }
    }

    /// The service in a role; `stack` for the stack itself.
    pub(crate) fn service(&self, role: &str) -> Result<&Service, Diagnostics> {
        let found = self.services.iter().find(|it| it.role == role);
        found.ok_or_else(|| vec![error("role", "", format!("nobody fills the role {role}"))])
    }

    /// All services, the stack first.
    pub(crate) fn services(&self) -> &[Service] {
        &self.services
    }

    pub(crate) fn seed(&self) -> [u8; 8] {
        self.spec.seed.to_be_bytes()
    }

    /// A subject by its id.
    ///
    /// # Errors
    /// When there is none.
    pub fn subject(&self, id: &str) -> Result<&Subject, Diagnostics> {
        let found = self.topology.subjects.iter().find(|it| it.id == id);
        found.ok_or_else(|| vec![error("subject", "", format!("there is no {id}"))])
    }

    /// Subjects of a kind.
    pub fn of_kind<'a>(&'a self, kind: &'a str) -> impl Iterator<Item = &'a Subject> {
        let all = self.topology.subjects.iter();
        all.filter(move |subject| subject.kind == kind)
    }

    pub(crate) fn kind(&self, id: &str) -> Option<&str> {
        self.subject(id).ok().map(|it| it.kind.as_str())
    }

    fn ancestors(&self, id: &str) -> Vec<&str> {
        let parent = |id: &str| self.subject(id).ok()?.parent.as_deref();
        std::iter::successors(parent(id), |id| parent(id))
            .take(16)
            .collect()
    }

    pub(crate) fn is_ancestor(&self, ancestor: &str, of: &str) -> bool {
        self.ancestors(of).contains(&ancestor)
    }

    /// Whether the service that keeps a secret shares it with a role.
    pub(crate) fn shares(&self, from: &Ref, with: &str) -> bool {
        self.service(&from.role).is_ok_and(|maker| {
            let kept = maker.descriptor.kept.iter();
            kept.filter(|it| it.name == from.name)
                .any(|it| it.share.iter().any(|role| role == with))
        })
    }

    /// The facts that a role gives about a subject, as JSON text.
    pub fn facts(&self, subject: &str, role: &str) -> Option<String> {
        let item_key = (subject.to_owned(), role.to_owned());
        let facts = self.facts.get(&item_key)?;
        Some(Value::Object(facts.clone()).to_string())
    }

    /// A kept item.
    pub fn item(&self, item_key: &ItemKey) -> Option<&Item> {
        self.items.get(item_key)
    }

    /// A configured file.
    pub fn configured(&self, from: &Ref) -> Option<Vec<u8>> {
        self.configured.get(&item_key(from)).cloned()
    }

    /// What operations remembered about a subject.
    pub fn state(&self, subject: &str) -> Option<String> {
        self.state.get(subject).map(Value::to_string)
    }

    /// Remembers something about a subject.
    pub fn remember(&mut self, subject: &str, state: Value) {
        self.state.insert(subject.to_owned(), state);
    }

    /// What a role renders for a subject; none when it is not called for subjects of that kind.
    ///
    /// # Errors
    /// What the plugin refuses.
    pub fn rendered(&self, subject: &str, role: &str) -> Result<Option<Rendered>, Diagnostics> {
        let service = self.service(role)?;
        let kind = &self.subject(subject)?.kind;
        if !service.is_called_for(Phase::Render, kind) {
            return Ok(None);
        }
        let call = service.call(subject, 0);
        let host_view = self.host_view(service, Phase::Render, subject);
        let context = CallContext {
            call: &call,
            host: &host_view,
        };
        service.open(&self.topology)?.render(&context).map(Some)
    }

    /// The bytes of an item, a configured file or a rendered one.
    ///
    /// # Errors
    /// When there is no such thing.
    pub fn bytes(&self, from: &Ref) -> Result<Vec<u8>, Diagnostics> {
        if let Some(bytes) = self.configured(from) {
            return Ok(bytes);
        }
        if let Some(item) = self.item(&item_key(from)) {
            return Ok(item.bytes.clone());
        }
        let rendered = self.rendered(&from.subject, &from.role)?;
        let files = rendered.map(|it| it.files).unwrap_or_default();
        let Some(file) = files.into_iter().find(|file| file.name == from.name) else {
            let message = format!(
                "there is no {} of {} about {}",
                from.name, from.role, from.subject
            );
            return Err(vec![error("file", "", message)]);
        };
        match file.content {
            Content::Bytes(bytes) => Ok(bytes),
            Content::Kept(kept) => self.bytes(&kept),
            Content::Directory => Ok(Vec::new()),
        }
    }
}
