//! Computes example output for a newly generated plugin, so that the plugin works in a chain without edits. The output consists of the
//! facts that the stack requires, and the keys and files that other plugins use.
//!
//! The values are copied from an existing plugin for the same role (the reference plugin), which runs in a sample chain. If there is no
//! such plugin or the sample chain fails, the values are generated from the stack's schemas.

mod schema;
mod used_by_others;

use std::cmp::Reverse;
use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::descriptor::{Descriptor, Image, KeptSpec, Phase, Port, Release, Role};
use serde_json::{Map, Value};

use self::used_by_others::add_what_others_use;
use crate::role_output::RoleOutput;
use crate::sample_chain::{SEED, SampleChain, SampleChainError};
use chain_operate::run_state::covers;
use chain_render::options::properties;
use chain_render::resolve::split_key;
use chain_runtime::{Catalog, Runtime, SharedPlugin, fits_release, is_made_for};

pub use schema::example;
pub(crate) use used_by_others::used;

/// The name of a non-secret marker item. The generated plugin stores the marker for a subject that would otherwise have only secret items.
/// On later runs, the marker tells the plugin that the secrets were already generated.
pub(crate) const MADE: &str = "made";

/// The role that a new plugin will fill, together with the role's stack and release.
#[derive(Debug, Clone, Copy)]
pub struct RoleOfStack<'a> {
    /// The stack's descriptor.
    pub stack: &'a Descriptor,
    /// The release that the new plugin targets. This is the default release, if that release has the role. Otherwise, it is the last
    /// release that has the role.
    pub release: &'a str,
    /// The role's declaration in that release.
    pub role: &'a Role,
}

impl<'a> RoleOfStack<'a> {
    /// Finds a role by name.
    pub fn find(stack: &'a Descriptor, name: &str) -> Option<Self> {
        let default = stack.releases.get_key_value(&stack.default_release);
        let mut releases = default.into_iter().chain(stack.releases.iter().rev());
        releases.find_map(|(release, content): (&'a String, &'a Release)| {
            let role = content.roles.iter().find(|role| role.name == name)?;
            Some(Self {
                stack,
                release,
                role,
            })
        })
    }

    /// Returns the plugins that can fill the role. The first plugin is the best example for a new plugin to follow.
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

    /// Returns the existing plugin that serves as the model for this role (the reference plugin). This is usually the role's default
    /// plugin.
    pub(crate) fn usual_plugin(&self, catalog: &Catalog) -> Option<SharedPlugin> {
        self.plugins(catalog).into_iter().next()
    }

    /// Renders a sample chain that uses `plugin` for this role.
    pub(crate) fn sample(
        &self,
        plugin: &SharedPlugin,
        catalog: &Catalog,
        seed: u8,
        runtime: &Runtime,
    ) -> Result<SampleChain, SampleChainError> {
        // If the plugin belongs to a base stack, the sample chain uses the base stack. Do not pass the release then, because the base stack
        // has different release names.
        let release = (plugin.descriptor.stack == self.stack.stack).then_some(self.release);
        SampleChain::make(
            SampleChain::file(plugin, catalog, release),
            catalog,
            seed,
            runtime,
        )
    }
}

/// A plugin's example output for one subject.
#[derive(Debug, Clone, Default, PartialEq)]
pub struct SubjectExample {
    /// The subject's facts.
    pub facts: Map<String, Value>,
    /// The stored items, such as keys and certificates, that other plugins use, by name. The value is the text of a public item. For a
    /// secret item, the value is `None`, because each chain must generate its own secret.
    pub keep: BTreeMap<String, Option<String>>,
    /// The rendered files that other plugins use.
    pub files: BTreeMap<String, String>,
}

/// The example values for a new role plugin.
#[derive(Debug, Clone, Default)]
pub struct RoleExample {
    /// The descriptor, without the plugin's name.
    descriptor: Descriptor,
    /// Facts that are the same for all subjects of a kind, by phase and kind.
    pub facts: BTreeMap<Phase, BTreeMap<String, Value>>,
    /// The example output for individual subjects of the sample chain, by subject ID. It holds the values that differ between subjects or
    /// that other plugins use. If this map is not empty, it also holds all facts from the `provision` phase.
    pub subjects: BTreeMap<String, SubjectExample>,
    /// The subject kinds whose pods run the plugin's container.
    pub pods: BTreeSet<String>,
    /// An example subject ID for each kind.
    pub ids: BTreeMap<String, String>,
    /// The name of the existing plugin from which the example values were copied.
    pub usual_plugin: Option<String>,
    /// Whether the existing plugin that serves as the model has a container.
    pub has_container: bool,
    /// The persistent volumes that the container mounts, each with its path.
    pub(crate) mounts: Vec<(String, String)>,
}

impl RoleExample {
    /// Computes the example values for a new plugin. If the sample chain cannot be rendered, derives the values from the stack's schemas,
    /// and also returns the error.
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
        let usual = usual.as_ref().map(|plugin| &plugin.descriptor);
        let mut example = Self {
            usual_plugin: usual.map(|descriptor| descriptor.name.clone()),
            has_container: usual.is_some_and(|descriptor| !descriptor.container.is_empty()),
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

    /// Returns the descriptor for a plugin called `name`.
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

    /// Adds the facts that the stack requires for a subject kind. If all subjects have the same facts, stores a single copy. Otherwise,
    /// stores the facts per subject.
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

    /// If any example values are stored per subject, stores the `provision` facts per subject too, instead of once per subject kind.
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

    /// Returns the kinds of the subjects whose example matches `wanted`.
    fn kinds(
        &self,
        sample: Option<&SampleChain>,
        wanted: impl Fn(&SubjectExample) -> bool,
    ) -> BTreeSet<String> {
        let subjects = sample.into_iter().flat_map(|chain| &chain.outcome.subjects);
        subjects
            .filter(|subject| self.subjects.get(&subject.id).is_some_and(&wanted))
            .map(|subject| subject.kind.clone())
            .collect()
    }

    /// Returns the subject kinds for which the new plugin's `provision` function publishes facts or stores items such as keys.
    fn provisioned_kinds(&self, sample: Option<&SampleChain>) -> BTreeSet<String> {
        let gives =
            |example: &SubjectExample| !example.facts.is_empty() || !example.keep.is_empty();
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
        render.extend(self.kinds(sample, |example| !example.files.is_empty()));
        let mut on: BTreeMap<Phase, Vec<String>> = BTreeMap::new();
        on.insert(Phase::Provision, provision.into_iter().collect());
        let configure = configure.map(|(kind, _)| kind.clone());
        on.insert(Phase::Configure, configure.collect());
        on.insert(Phase::Render, render.into_iter().collect());
        on.retain(|_, kinds| !kinds.is_empty());
        let container = usual.map_or("", |descriptor| descriptor.container.as_str());
        let ports = usual
            .map(|descriptor| descriptor.ports.clone())
            .unwrap_or_default();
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

    /// Builds the `kept` list of the new plugin's descriptor, which declares the stored keys and certificates. The existing plugin `usual`
    /// determines which roles may read each secret.
    fn kept(&self, usual: Option<&Descriptor>, sample: Option<&SampleChain>) -> Vec<KeptSpec> {
        let items = self.subjects.values().flat_map(|example| &example.keep);
        let secrets: BTreeMap<&String, bool> =
            items.map(|(name, text)| (name, text.is_none())).collect();
        let spec = |(name, secret): (&String, bool)| {
            let mut specs = usual.into_iter().flat_map(|descriptor| &descriptor.kept);
            // Public items need no sharing, because every plugin can read them.
            let shared = specs.find(|declared| secret && covers(&declared.name, name));
            let kinds = self.kinds(sample, |example| example.keep.contains_key(name));
            KeptSpec {
                name: name.clone(),
                kinds: kinds.into_iter().collect(),
                secret,
                share: shared
                    .map(|declared| declared.share.clone())
                    .unwrap_or_default(),
                ..KeptSpec::default()
            }
        };
        secrets.into_iter().map(spec).collect()
    }

    fn add_ids(&mut self, sample: Option<&SampleChain>) {
        let subjects = sample.into_iter().flat_map(|chain| &chain.outcome.subjects);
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

/// Returns the phase (`provision` or `configure`) in which the new plugin should publish its facts about a subject kind.
///
/// If the role has an existing plugin (`usual`), returns the phase that this plugin uses, or `None` if it publishes no such facts. If the
/// role has no plugin yet, returns the phase that other plugins expect in their `needs`.
fn phase_of(
    of: RoleOfStack<'_>,
    kind: &str,
    usual: Option<&Descriptor>,
    catalog: &Catalog,
) -> Option<Phase> {
    if let Some(usual) = usual {
        let gives = |phase: &Phase| {
            let kinds = usual.on.get(phase);
            kinds.is_some_and(|kinds| kinds.iter().any(|name| name == kind))
        };
        return [Phase::Provision, Phase::Configure].into_iter().find(gives);
    }
    let others = catalog.all().map(|plugin| &plugin.descriptor);
    let mut needs = others
        .filter(|plugin| is_made_for(plugin, of.stack))
        .flat_map(|plugin| &plugin.needs);
    let need = needs.find(|need| need.role == of.role.name && need.kind.as_deref() == Some(kind));
    Some(need.map_or(Phase::Provision, |need| need.from))
}

/// Returns a role's facts about each subject of a kind, limited to the properties that the schema requires.
fn facts_in(
    sample: &SampleChain,
    role: &str,
    kind: &str,
    schema: &Value,
) -> Vec<(String, Map<String, Value>)> {
    let required = schema.get("required").and_then(Value::as_array);
    let is_wanted =
        |name: &str| required.is_none_or(|all| all.iter().any(|property| property == name));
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

/// Returns the subject kinds whose pods run the new plugin's container. Uses the same kinds as the role's existing plugin (`usual`), if
/// possible. The fallback is `provision`: the kinds for which the new plugin generates facts or keys.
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
        let mut of_kind = subjects
            .iter()
            .filter(|subject| subject.kind == **kind)
            .peekable();
        of_kind.peek().is_none() || of_kind.any(|subject| subject.workload.is_some())
    };
    let rendered = usual.and_then(|descriptor| descriptor.on.get(&Phase::Render));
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
    let with_pod = subjects.iter().filter(|subject| subject.workload.is_some());
    with_pod
        .map(|subject| subject.kind.clone())
        .take(1)
        .collect()
}

/// Returns a port whose name and number no other plugin of the stack uses.
fn free_port(of: RoleOfStack<'_>, catalog: &Catalog) -> Port {
    let plugins = catalog.all().map(|plugin| &plugin.descriptor);
    let taken: Vec<&Port> = plugins
        .filter(|plugin| is_made_for(plugin, of.stack))
        .flat_map(|plugin| &plugin.ports)
        .collect();
    let name: String = of.role.name.replace('_', "-").chars().take(13).collect();
    let name = name.trim_end_matches('-');
    let mut names = (1..100).map(|number| match number {
        1 => name.to_owned(),
        number => format!("{name}{number}"),
    });
    let is_free = |name: &String| taken.iter().all(|port| port.name != *name);
    Port {
        name: names.find(is_free).unwrap_or_default(),
        number: (7000..u16::MAX)
            .find(|number| taken.iter().all(|port| port.number != *number))
            .unwrap_or(7000),
        reach: "pod".to_owned(),
        ..Port::default()
    }
}
