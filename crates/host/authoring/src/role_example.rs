//! What a new plugin of a role says and gives at first, so that a chain works with it at once: the facts that the stack asks for,
//! and the items and files that other plugins use.
//!
//! The values are taken from a plugin that fills the role already, in a small chain. Where there is none, or its chain cannot be
//! made, they come from the schemas of the stack.

mod schema;
mod used_by_others;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::descriptor::{Descriptor, Image, KeptSpec, Phase, Port, Release, Role};
use serde_json::{Map, Value};

use self::used_by_others::add_what_others_use;
use crate::role_output::RoleOutput;
use crate::sample_chain::{SEED, SampleChain, SampleChainError};
use chain_render::options::properties;
use chain_render::resolve::split_key;
use chain_render::run_state::covers;
use chain_runtime::{Catalog, Runtime, SharedPlugin, fits_release, is_made_for};

pub use schema::example;
pub(crate) use used_by_others::used;

/// The only item of a subject that keeps nothing but secrets: public, so that a later run sees that they were made.
pub const MADE: &str = "made";

/// A role, in the release of its stack for which a new plugin is begun.
#[derive(Debug, Clone, Copy)]
pub struct RoleOfStack<'a> {
    /// The descriptor of the stack.
    pub stack: &'a Descriptor,
    /// The release: the default one, or else the last that has the role.
    pub release: &'a str,
    /// The role.
    pub role: &'a Role,
}

impl<'a> RoleOfStack<'a> {
    /// Finds a role by its name.
    pub fn find(stack: &'a Descriptor, name: &str) -> Option<Self> {
        let default = stack.releases.get_key_value(&stack.default_release);
        let mut releases = default.into_iter().chain(stack.releases.iter().rev());
        releases.find_map(|(release, content): (&'a String, &'a Release)| {
            let role = content.roles.iter().find(|it| it.name == name)?;
            Some(Self {
                stack,
                release,
                role,
            })
        })
    }

    /// The plugins for the role. The best model for a new plugin comes first.
    pub(crate) fn plugins(&self, catalog: &Catalog) -> Vec<SharedPlugin> {
        let mut plugins: Vec<SharedPlugin> = catalog
            .of_role(&self.stack.stack, &self.role.name)
            .map(|plugin| plugin.replaces.as_ref().unwrap_or(plugin))
            .filter(|plugin| fits_release(&plugin.descriptor, self.stack, self.release))
            .cloned()
            .collect();
        plugins.sort_by_key(|plugin| {
            let options = properties(&plugin.descriptor.options).count();
            let has_container = !plugin.descriptor.container.is_empty();
            let is_default = plugin.name() == self.role.default;
            Reverse((plugin.is_built_in(), has_container, is_default, options))
        });
        plugins
    }

    /// The plugin that usually fills the role.
    pub(crate) fn usual_plugin(&self, catalog: &Catalog) -> Option<SharedPlugin> {
        self.plugins(catalog).into_iter().next()
    }

    /// Makes a small chain with `plugin` in the role.
    pub(crate) fn sample(
        &self,
        plugin: &SharedPlugin,
        catalog: &Catalog,
        seed: u8,
        runtime: &Runtime,
    ) -> Result<SampleChain, SampleChainError> {
        // A plugin of an extended stack is shown in that one, whose releases have other names.
        let release = (plugin.descriptor.stack == self.stack.stack).then_some(self.release);
        SampleChain::make(
            SampleChain::file(plugin, catalog, release),
            catalog,
            seed,
            runtime,
        )
    }
}

/// What a plugin gives about one subject.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct SubjectExample {
    /// Its facts.
    pub facts: Map<String, Value>,
    /// Items that others use: the text of a public one, nothing for a secret, which each chain must have for itself.
    pub keep: BTreeMap<String, Option<String>>,
    /// Rendered files that others use.
    pub files: BTreeMap<String, String>,
}

/// A new plugin of a role.
#[derive(Debug, Clone, Default)]
pub struct RoleExample {
    /// The descriptor, still without the plugin's own name.
    descriptor: Descriptor,
    /// Facts that are the same for all subjects of a kind, by phase and kind.
    pub facts: BTreeMap<Phase, BTreeMap<String, Value>>,
    /// What differs between subjects, or is used by others, for each subject of the small chain. If there is any, all facts of
    /// `provision` are here.
    pub subjects: BTreeMap<String, SubjectExample>,
    /// The kinds in whose pods the plugin has its container.
    pub pods: BTreeSet<String>,
    /// An id of a subject of each kind.
    pub ids: BTreeMap<String, String>,
    /// The plugin that the values are from.
    pub usual_plugin: Option<String>,
    /// Whether that plugin has a container.
    pub has_container: bool,
    /// The persistent volumes that the container mounts, each with its path.
    pub(crate) mounts: Vec<(String, String)>,
}

impl RoleExample {
    /// Begins a plugin. When the small chain cannot be made, the second value says why.
    pub fn begin(
        of: RoleOfStack<'_>,
        catalog: &Catalog,
        runtime: &Runtime,
    ) -> (Self, Option<SampleChainError>) {
        let usual = of.usual_plugin(catalog);
        let sample = usual
            .as_ref()
            .map(|plugin| of.sample(plugin, catalog, SEED, runtime));
        let (sample, fault) = match sample {
            Some(Ok(sample)) => (Some(sample), None),
            Some(Err(fault)) => (None, Some(fault)),
            None => (None, None),
        };
        let usual = usual.as_ref().map(|it| &it.descriptor);
        let mut example = Self {
            usual_plugin: usual.map(|it| it.name.clone()),
            has_container: usual.is_some_and(|it| !it.container.is_empty()),
            ..Self::default()
        };
        for (kind, schema) in &of.role.facts {
            if let Some(phase) = phase_of(of, kind, usual, catalog) {
                example.add_facts(of.role, phase, kind, schema, sample.as_ref());
            }
        }
        if let Some(sample) = &sample {
            add_what_others_use(&mut example.subjects, sample, &of.role.name);
            example.gather_by_subject(sample);
            let disks = RoleOutput::new(&sample.outcome, &of.role.name).disks();
            example.mounts.extend(
                disks
                    .into_iter()
                    .map(|(volume, path)| (volume.to_owned(), path.to_owned())),
            );
        }
        let provision = example.provisioned_kinds(sample.as_ref());
        example.pods = kinds_with_pod(usual, sample.as_ref(), &provision);
        example.descriptor = example.describe(of, usual, sample.as_ref(), catalog);
        example.add_ids(sample.as_ref());
        (example, fault)
    }

    /// The descriptor of a plugin with this name.
    pub fn descriptor(&self, name: &str) -> Descriptor {
        let own = &self.descriptor;
        Descriptor {
            name: name.to_owned(),
            version: "0.1.0".to_owned(),
            summary: format!("{} of {}", own.role, own.stack),
            license: "Apache-2.0".to_owned(),
            images: vec![Image {
                name: own.container.clone(),
                default: format!("registry.example/{name}:0.1.0"),
            }],
            ..own.clone()
        }
    }

    /// Adds the facts that the stack asks for about a kind: once, or for each subject where they differ.
    fn add_facts(
        &mut self,
        role: &Role,
        phase: Phase,
        kind: &str,
        schema: &Value,
        sample: Option<&SampleChain>,
    ) {
        let told: Vec<(String, Map<String, Value>)> = sample
            .map(|sample| facts_in(sample, &role.name, kind, schema))
            .unwrap_or_default();
        let first = told.first().map(|(_, facts)| facts);
        let is_same = told.iter().all(|(_, facts)| Some(facts) == first);
        if !is_same && phase == Phase::Provision {
            for (subject, facts) in told {
                self.subjects.entry(subject).or_default().facts = facts;
            }
            return;
        }
        let facts = first.map_or_else(|| example(schema), |facts| Value::Object(facts.clone()));
        let of_phase = self.facts.entry(phase).or_default();
        of_phase.insert(kind.to_owned(), facts);
    }

    /// Puts all facts of `provision` beside what differs between subjects, if anything does.
    fn gather_by_subject(&mut self, sample: &SampleChain) {
        if self.subjects.is_empty() {
            return;
        }
        let of_kinds = self.facts.remove(&Phase::Provision).unwrap_or_default();
        for subject in &sample.outcome.subjects {
            if let Some(Value::Object(facts)) = of_kinds.get(&subject.kind) {
                let example = self.subjects.entry(subject.id.clone()).or_default();
                example.facts = facts.clone();
            }
        }
        for example in self.subjects.values_mut() {
            if !example.keep.is_empty() && example.keep.values().all(Option::is_none) {
                example.keep.insert(MADE.to_owned(), Some("yes".to_owned()));
            }
        }
    }

    /// The kinds of the subjects whose example is `wanted`.
    fn kinds(
        &self,
        sample: Option<&SampleChain>,
        wanted: impl Fn(&SubjectExample) -> bool,
    ) -> BTreeSet<String> {
        let subjects = sample.into_iter().flat_map(|it| &it.outcome.subjects);
        subjects
            .filter(|it| self.subjects.get(&it.id).is_some_and(&wanted))
            .map(|it| it.kind.clone())
            .collect()
    }

    /// The kinds about which it says or keeps something in `provision`.
    fn provisioned_kinds(&self, sample: Option<&SampleChain>) -> BTreeSet<String> {
        let gives = |it: &SubjectExample| !it.facts.is_empty() || !it.keep.is_empty();
        let mut kinds = self.kinds(sample, gives);
        let of_kinds = self.facts.get(&Phase::Provision).into_iter().flatten();
        kinds.extend(of_kinds.map(|(kind, _)| kind.clone()));
        kinds
    }

    fn describe(
        &self,
        of: RoleOfStack<'_>,
        usual: Option<&Descriptor>,
        sample: Option<&SampleChain>,
        catalog: &Catalog,
    ) -> Descriptor {
        let provision = self.provisioned_kinds(sample);
        let configure = self.facts.get(&Phase::Configure).into_iter().flatten();
        let mut render = self.pods.clone();
        render.extend(self.kinds(sample, |it| !it.files.is_empty()));
        let mut on: BTreeMap<Phase, Vec<String>> = BTreeMap::new();
        on.insert(Phase::Provision, provision.into_iter().collect());
        let configure = configure.map(|(kind, _)| kind.clone());
        on.insert(Phase::Configure, configure.collect());
        on.insert(Phase::Render, render.into_iter().collect());
        on.retain(|_, kinds| !kinds.is_empty());
        let container = usual.map_or("", |it| it.container.as_str());
        let ports = usual.map(|it| it.ports.clone()).unwrap_or_default();
        Descriptor {
            stack: of.stack.stack.clone(),
            role: of.role.name.clone(),
            series: vec![of.release.to_owned()],
            on,
            kept: self.kept(usual, sample),
            volumes: usual
                .into_iter()
                .flat_map(|usual| &usual.volumes)
                .filter(|volume| self.mounts.iter().any(|(name, _)| *name == volume.name))
                .cloned()
                .collect(),
            container: if container.is_empty() {
                of.role.name.replace('_', "-")
            } else {
                container.to_owned()
            },
            ports: if ports.is_empty() {
                vec![free_port(of, catalog)]
            } else {
                ports
            },
            ..Descriptor::default()
        }
    }

    /// The items of all subjects, each shared with the roles with which the usual plugin shares it.
    fn kept(&self, usual: Option<&Descriptor>, sample: Option<&SampleChain>) -> Vec<KeptSpec> {
        let items = self.subjects.values().flat_map(|it| &it.keep);
        let secrets: BTreeMap<&String, bool> =
            items.map(|(name, text)| (name, text.is_none())).collect();
        let spec = |(name, secret): (&String, bool)| {
            let mut specs = usual.into_iter().flat_map(|it| &it.kept);
            // What is no secret is everybody's.
            let shared = specs.find(|it| secret && covers(&it.name, name));
            let kinds = self.kinds(sample, |it| it.keep.contains_key(name));
            KeptSpec {
                name: name.clone(),
                kinds: kinds.into_iter().collect(),
                secret,
                share: shared.map(|it| it.share.clone()).unwrap_or_default(),
                ..KeptSpec::default()
            }
        };
        secrets.into_iter().map(spec).collect()
    }

    fn add_ids(&mut self, sample: Option<&SampleChain>) {
        let subjects = sample.into_iter().flat_map(|it| &it.outcome.subjects);
        for subject in subjects {
            let id = self.ids.entry(subject.kind.clone());
            id.or_insert_with(|| subject.id.clone());
        }
        for kind in self.descriptor.on.values().flatten() {
            let id = self.ids.entry(kind.clone());
            id.or_insert_with(|| match kind.as_str() {
                "chain" => "chain".to_owned(),
                kind => format!("{kind}/{kind}0"),
            });
        }
    }
}

/// The phase in which a role gives facts about a kind: that of the usual plugin, or the one from which others need them. None when
/// the usual plugin says nothing about the kind.
fn phase_of(
    of: RoleOfStack<'_>,
    kind: &str,
    usual: Option<&Descriptor>,
    catalog: &Catalog,
) -> Option<Phase> {
    if let Some(usual) = usual {
        let gives = |phase: &Phase| {
            let kinds = usual.on.get(phase);
            kinds.is_some_and(|kinds| kinds.iter().any(|it| it == kind))
        };
        return [Phase::Provision, Phase::Configure].into_iter().find(gives);
    }
    let others = catalog.all().map(|plugin| &plugin.descriptor);
    let mut needs = others
        .filter(|it| is_made_for(it, of.stack))
        .flat_map(|it| &it.needs);
    let need = needs.find(|it| it.role == of.role.name && it.kind.as_deref() == Some(kind));
    Some(need.map_or(Phase::Provision, |it| it.from))
}

/// What a role says about each subject of a kind, as far as the schema requires it.
fn facts_in(
    sample: &SampleChain,
    role: &str,
    kind: &str,
    schema: &Value,
) -> Vec<(String, Map<String, Value>)> {
    let required = schema.get("required").and_then(Value::as_array);
    let is_wanted = |name: &str| required.is_none_or(|all| all.iter().any(|it| it == name));
    let subjects = sample.outcome.subjects.iter();
    subjects
        .filter(|subject| subject.kind == kind)
        .filter_map(|subject| {
            let services = sample.outcome.public.facts.get(&subject.id)?;
            let mut services = services.iter();
            let (_, facts) = services.find(|(key, _)| split_key(key).0 == role)?;
            let wanted = facts
                .as_object()?
                .iter()
                .filter(|(name, _)| is_wanted(name));
            let wanted = wanted.map(|(name, value)| (name.clone(), value.clone()));
            Some((subject.id.clone(), wanted.collect()))
        })
        .collect()
}

/// The kinds in whose pods the plugin has its container: those of the usual plugin, or else those about which it says something.
fn kinds_with_pod(
    usual: Option<&Descriptor>,
    sample: Option<&SampleChain>,
    provision: &BTreeSet<String>,
) -> BTreeSet<String> {
    let Some(sample) = sample else {
        return BTreeSet::from(["node".to_owned()]);
    };
    let subjects = &sample.outcome.subjects;
    let has_pod = |kind: &&String| {
        let mut of_kind = subjects.iter().filter(|it| it.kind == **kind).peekable();
        of_kind.peek().is_none() || of_kind.any(|it| it.workload.is_some())
    };
    let rendered = usual.and_then(|it| it.on.get(&Phase::Render));
    let rendered: BTreeSet<String> = rendered
        .into_iter()
        .flatten()
        .filter(has_pod)
        .cloned()
        .collect();
    if !rendered.is_empty() {
        return rendered;
    }
    let provisioned: BTreeSet<String> = provision.iter().filter(has_pod).cloned().collect();
    if !provisioned.is_empty() {
        return provisioned;
    }
    let with_pod = subjects.iter().filter(|it| it.workload.is_some());
    with_pod.map(|it| it.kind.clone()).take(1).collect()
}

/// A port that no other plugin of the stack has.
fn free_port(of: RoleOfStack<'_>, catalog: &Catalog) -> Port {
    let plugins = catalog.all().map(|plugin| &plugin.descriptor);
    let taken: Vec<&Port> = plugins
        .filter(|it| is_made_for(it, of.stack))
        .flat_map(|it| &it.ports)
        .collect();
    let name: String = of.role.name.replace('_', "-").chars().take(13).collect();
    let name = name.trim_end_matches('-');
    let mut names = (1..100).map(|number| match number {
        1 => name.to_owned(),
        number => format!("{name}{number}"),
    });
    let is_free = |name: &String| taken.iter().all(|it| it.name != *name);
    Port {
        name: names.find(is_free).unwrap_or_default(),
        number: (7000..u16::MAX)
            .find(|number| taken.iter().all(|it| it.number != *number))
            .unwrap_or(7000),
        reach: "pod".to_owned(),
        ..Port::default()
    }
}
