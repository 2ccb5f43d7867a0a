//! Assembles the parts that plugins rendered into final objects. It parses the parts, plans each pod, builds the `ConfigMaps`, Secrets,
//! PVCs and workloads, merges all other objects, and then finishes each object.
//!
//! Pod templates take most of the memory in a large chain. Each template is built only when its workload is finished, so that few exist
//! as JSON trees at once.

mod pods;

use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet, HashMap};

use super::addons::isolation;
use super::allow_list;
use super::bind::{BindContext, ContentLocation, PodPlan, object_of, plan_bindings};
use super::checkpoint;
use super::file_objects::{FileObjects, Group, SharedFiles};
use super::finish::Finisher;
use super::finished::Finished;
use super::fragments::FragmentsByObject;
use super::input::{
    ChainLayout, KeptPlace, Owner, Part, Service, Subject, SubjectSettings, VolumeDecl,
};
use super::leak::Scanner;
use super::parsed::{ParsedPart, parse_workload, workload_display};
use super::pod::{budgets, make_workload};
use super::problem::{Problem, in_parallel};
use super::seed;
use super::sources::Sources;
use super::{names, unbound, volumes};
use crate::budget::Budget;
use chain_model::object::{Object, apply_order, set};
use chain_model::state::ObjectId;
use chain_runtime::Note;

/// The minimum number of pods per thread. For fewer pods, a thread costs more than it saves.
const PODS_PER_THREAD: usize = 2;

/// The minimum number of objects per thread. A pod has at least five objects.
const OBJECTS_PER_THREAD: usize = PODS_PER_THREAD * 5;

/// The final Kubernetes objects of a chain, with the plugins' diagnostics and the values that the chain reserves.
#[derive(Debug)]
pub struct Assembled {
    /// The objects of all clusters, sorted by [`apply_order`].
    pub objects: Vec<Finished>,
    /// The plugins' diagnostics, each with its owner and subject.
    pub notes: Vec<(Owner, String, Note)>,
    /// The values that this chain reserves, such as node ports. No other chain may use them.
    pub claims: BTreeSet<String>,
}

/// Builds the final Kubernetes objects of a chain from the plugins' output (`parts`). On failure, returns all problems in a
/// deterministic order. Fails if a value from `secrets` appears in any object other than a Secret. The order of `parts` does not
/// matter, because [`ChainLayout::services`] sets the container order.
pub fn assemble(
    layout: &ChainLayout,
    parts: Vec<Part>,
    secrets: &Scanner<'_>,
) -> Result<Assembled, Vec<Problem>> {
    assemble_within(layout, parts, secrets, &Budget::default())
}

/// Like [`assemble()`], but shares a memory budget with the earlier stages of rendering. File copies and pods count toward that budget.
pub(crate) fn assemble_within(
    layout: &ChainLayout,
    mut parts: Vec<Part>,
    secrets: &Scanner<'_>,
    budget: &Budget,
) -> Result<Assembled, Vec<Problem>> {
    let check_budget = || {
        budget.check().map_err(|exceeded| {
            let (subject, why) = (format!("chain {}", layout.chain), exceeded.to_string());
            vec![Problem::Layout { subject, why }]
        })
    };
    let service_order: HashMap<&Owner, usize> = layout
        .services
        .iter()
        .enumerate()
        .map(|(at, s)| (&s.owner, at))
        .collect();
    let subject_order: HashMap<&str, usize> = layout
        .subjects
        .iter()
        .enumerate()
        .map(|(at, s)| (&*s.id, at))
        .collect();
    parts.sort_by_cached_key(|part| {
        let service = service_order.get(&part.owner).copied();
        let unknown = service.is_none().then(|| part.owner.clone());
        (subject_order.get(&*part.subject).copied(), service, unknown)
    });
    unbound::free(&mut parts);
    let subjects: HashMap<&str, &Subject> = layout.subjects.iter().map(|s| (&*s.id, s)).collect();
    let mut problems = Vec::new();
    let sources = Sources::new(layout, &subjects, &parts, &mut problems);
    let (volumes, first_disk) = volumes::declared_volumes(layout, &mut problems);
    let mut assembler = Assembler {
        layout,
        budget,
        volumes,
        first_disk,
        store: FileObjects::new(&layout.chain),
        pods: HashMap::new(),
        object_mounts: HashMap::new(),
        usual: &SubjectSettings::default(),
        services: layout.services.iter().map(|s| (&s.owner, s)).collect(),
        groups: HashMap::new(),
        settings: layout
            .settings
            .iter()
            .map(|(id, settings)| (&**id, settings))
            .collect(),
        origin: allow_list::Origin::default(),
        problems,
    };
    assembler.check_layout();
    let mut objects = assembler.objects(&parts, &subjects, &sources);
    check_budget()?;
    if !layout.addons.is_empty() {
        super::addons::add(
            layout,
            &mut assembler.origin,
            &mut objects,
            &mut assembler.problems,
        );
        let pods = assembler.pods.iter().map(|(id, pod)| {
            let group = assembler.groups.get(&*pod.plan.subject.id).copied();
            isolation::Pod::of_subject(
                layout,
                id,
                super::labels::pod(layout, pod.plan.subject, pod.name, group),
                &pod.parts,
            )
        });
        assembler.problems.extend(isolation::enforce(
            layout,
            &assembler.origin,
            pods.collect(),
            &mut objects,
        ));
    }
    super::routes::replace_ingresses(
        &layout.routes,
        &mut objects,
        &mut assembler.origin,
        &mut assembler.problems,
    );
    objects.extend(layout.connect_secrets.iter().cloned());
    objects.extend(layout.schedules.iter().cloned());
    let objects = assembler.finish(objects, secrets);
    check_budget()?;
    let mut problems = assembler.problems;
    problems.extend(assembler.store.leaks(secrets));
    if !problems.is_empty() {
        problems.sort();
        problems.dedup();
        return Err(problems);
    }
    let mut notes = Vec::new();
    let mut claims = BTreeSet::new();
    for part in parts {
        claims.extend(part.rendered.claims);
        for note in part.rendered.notes {
            notes.push((part.owner.clone(), part.subject.clone(), note.into()));
        }
    }
    Ok(Assembled {
        objects,
        notes,
        claims,
    })
}

/// The lookup tables and intermediate results of [`assemble()`].
struct Assembler<'a> {
    layout: &'a ChainLayout,
    budget: &'a Budget,
    services: HashMap<&'a Owner, &'a Service>,
    /// The disruption group of each subject.
    groups: HashMap<&'a str, &'a str>,
    settings: HashMap<&'a str, &'a SubjectSettings>,
    /// The default settings, for subjects that are not in `settings`.
    usual: &'a SubjectSettings,
    /// Declared volumes by name.
    volumes: BTreeMap<&'a str, &'a VolumeDecl>,
    /// The name of the first declared disk volume. On a shared PVC, this volume is stored directly in each node's folder, not in a
    /// subfolder.
    first_disk: Option<&'a str>,
    store: FileObjects<'a>,
    /// The planned pods, by workload.
    pods: HashMap<ObjectId, PlannedPod<'a>>,
    /// The mounts for workloads that plugins define themselves, such as Jobs. The map key is [plugin, cluster, namespace, object name].
    object_mounts: HashMap<[&'a str; 4], PodPlan<'a>>,
    origin: allow_list::Origin<'a>,
    problems: Vec<Problem>,
}

/// A pod whose mounts are planned but not yet written to its template. The `ConfigMaps` and Secrets with its files have no names yet.
struct PlannedPod<'a> {
    name: &'a str,
    plan: PodPlan<'a>,
    parts: Vec<ParsedPart<'a>>,
}

/// The workload of one subject, such as a node, after its mounts are planned and before its pod template is built.
struct PlannedWorkload<'a> {
    id: ObjectId,
    name: &'a str,
    plan: PodPlan<'a>,
    /// The PVCs, the service account, and the workload without its pod template.
    objects: Vec<Object>,
}

/// Parses the output of all plugins for one subject. Reports a problem and returns `None` if the subject is unknown or belongs to
/// another party.
fn parse_subject<'a>(
    layout: &'a ChainLayout,
    parts: &'a [Part],
    subjects: &HashMap<&'a str, &'a Subject>,
    problems: &mut Vec<Problem>,
) -> Option<(&'a Subject, Vec<ParsedPart<'a>>)> {
    let id = &parts.first()?.subject;
    let Some(subject) = subjects.get(id.as_str()).filter(|subject| !subject.foreign) else {
        problems.push(Problem::Layout {
            subject: id.clone(),
            why: "a plugin rendered output for this subject, but the subject does not belong to this party"
                .to_owned(),
        });
        return None;
    };
    let parsed = parts
        .iter()
        .map(|part| ParsedPart::new(layout, part, subject, problems));
    Some((subject, parsed.collect()))
}

impl<'a> Assembler<'a> {
    /// Indexes the disruption groups by subject, and validates the groups and the chain's name.
    fn check_layout(&mut self) {
        for group in &self.layout.groups {
            for subject in &group.subjects {
                if let Some(other) = self.groups.insert(subject, &group.name) {
                    self.problems.push(Problem::Layout {
                        subject: subject.clone(),
                        why: format!(
                            "the subject is in two disruption groups, {other} and {}",
                            group.name
                        ),
                    });
                }
            }
        }
        let chain = &self.layout.chain;
        let named = names::check_label(chain, names::WORKLOAD_MAX).and_then(|()| {
            // Reject chain names that start with `chain-`. The state of a chain `NAME` is stored in an object `chain-NAME`, so the
            // object names could collide.
            if chain.starts_with("chain-") {
                return Err(format!(
                    "name {chain} starts with chain-, which is reserved for chain state objects"
                ));
            }
            Ok(())
        });
        if let Err(why) = named {
            self.problems.push(Problem::Name {
                object: format!("chain {}", self.layout.chain),
                why,
            });
        }
    }

    fn settings_of(&self, subject: &Subject) -> &'a SubjectSettings {
        self.settings
            .get(&*subject.id)
            .copied()
            .unwrap_or(self.usual)
    }

    /// Builds all objects. The workloads of subjects do not have their pod templates yet.
    fn objects(
        &mut self,
        parts: &'a [Part],
        subjects: &'a HashMap<&'a str, &'a Subject>,
        sources: &'a Sources<'a>,
    ) -> Vec<Object> {
        let layout = self.layout;
        let mut fragments = FragmentsByObject::default();
        let mut objects = Vec::new();
        let by_subject = parts.chunk_by(|a, b| a.subject == b.subject);
        let files = SharedFiles::new(&layout.chain, self.budget);
        let mut problems = std::mem::take(&mut self.problems);
        let plan = |parts, problems: &mut Vec<Problem>| {
            let (subject, parsed) = parse_subject(layout, parts, subjects, problems)?;
            let mut context = BindContext {
                sources,
                store: &files,
                volumes: &self.volumes,
                problems,
            };
            let planned = self.plan_workload(subject, &parsed, &mut context);
            let mut mounts = Vec::new();
            for part in &parsed {
                for name in part
                    .part
                    .rendered
                    .bindings
                    .iter()
                    .filter_map(object_of)
                    .collect::<BTreeSet<_>>()
                {
                    let plan = plan_bindings(
                        subject,
                        name,
                        Some(name),
                        std::slice::from_ref(part),
                        &mut context,
                    );
                    mounts.push((
                        [part.plugin(), &subject.cluster, &subject.namespace, name],
                        plan,
                    ));
                }
            }
            Some((parsed, planned, mounts))
        };
        let planned = in_parallel(by_subject, PODS_PER_THREAD, &mut problems, plan);
        self.problems = problems;
        if self.budget.check().is_err() {
            return objects;
        }
        for (mut parts, planned, mounts) in planned.into_iter().flatten() {
            self.object_mounts.extend(mounts);
            for one in &mut parts {
                fragments.add(layout, one, &mut self.problems);
            }
            if let Some(planned) = planned {
                let (name, plan) = (planned.name, planned.plan);
                if let Some(addon) = layout.addon_of(plan.subject) {
                    self.origin
                        .addons
                        .extend(planned.objects.iter().map(|object| (object.id(), addon)));
                }
                self.record(planned.id, PlannedPod { name, plan, parts });
                objects.extend(planned.objects);
            }
        }
        self.store = files.into_inner();
        objects.extend(self.store.finish(&mut self.problems));
        for group in &layout.groups {
            objects.extend(budgets(layout, group));
        }
        for (at, place) in &layout.kept {
            if let (KeptPlace::Vault { secret, .. }, Some(subject)) =
                (place, subjects.get(&*at.subject))
            {
                self.origin
                    .vaults
                    .insert((&subject.cluster, &subject.namespace, secret));
            }
        }
        let more = fragments.finish(
            layout,
            &self.settings,
            &mut objects,
            &mut self.origin,
            &mut self.problems,
        );
        objects.extend(more);
        objects
    }

    /// Plans the workload of a subject, if it has one.
    fn plan_workload(
        &self,
        subject: &'a Subject,
        parsed: &[ParsedPart<'a>],
        context: &mut BindContext<'_, 'a>,
    ) -> Option<PlannedWorkload<'a>> {
        let Some(text) = subject.workload.as_deref() else {
            for one in parsed.iter().filter(|p| {
                p.part
                    .rendered
                    .bindings
                    .iter()
                    .any(|binding| object_of(binding).is_none())
            }) {
                context.problems.push(one.unusable(
                    &subject.id,
                    "the plugin mounts files, but the subject has no pod",
                ));
            }
            return None;
        };
        let Some((kind, name)) = parse_workload(text) else {
            context.problems.push(Problem::Layout {
                subject: subject.id.clone(),
                why: format!(
                    "invalid workload {text}: expected statefulset/NAME or deployment/NAME"
                ),
            });
            return None;
        };
        if let Err(why) = names::check_label(name, names::WORKLOAD_MAX) {
            context.problems.push(Problem::Name {
                object: workload_display(text),
                why,
            });
        }
        let (settings, store) = (self.settings_of(subject), context.store);
        let mut plan = plan_bindings(subject, name, None, parsed, context);
        let (volumes, storage) = (&self.volumes, &settings.storage);
        let manifest = seed::manifest(self.layout, &plan, volumes, self.first_disk, storage);
        let group = Group {
            cluster: &subject.cluster,
            namespace: &subject.namespace,
            workload: Some(name),
            maker: ("", "", ""),
            secret: false,
            mutable: false,
        };
        if kind == "StatefulSet" || !plan.volume_uses.is_empty() || !plan.init_steps.is_empty() {
            let own = self
                .layout
                .configured
                .get(&seed::script_address(&subject.id));
            let mut script = Cow::Borrowed(own.map_or(seed::SCRIPT.as_bytes(), Vec::as_slice));
            // Check whether the node uses an existing PVC of its own (`nodeClaims`). Such a node may have only one disk volume.
            // It gets backup checkpoints, unlike a node on a shared PVC, because a backup never reads a shared PVC.
            let has_node_claim = super::volumes::is_used(self.layout, storage);
            let is_other_disk = |name: &&str| {
                let is_disk = volumes
                    .get(name)
                    .is_some_and(|volume| volume.medium == super::input::VolumeMedium::Disk);
                is_disk && Some(*name) != self.first_disk
            };
            if has_node_claim && plan.volumes().into_iter().any(|name| is_other_disk(&name)) {
                context.problems.push(Problem::Layout {
                    subject: subject.id.clone(),
                    why: "`nodeClaims` supports only nodes with one persistent volume".to_owned(),
                });
            }
            if storage.claim.is_none() || has_node_claim {
                plan.checkpoints = checkpoint::declared(&plan, parsed, context.problems);
            }
            if !plan.checkpoints.is_empty() {
                let more = checkpoint::script(&plan.checkpoints);
                script.to_mut().extend(more.into_bytes());
            }
            let script = store.put(
                group.clone(),
                (&subject.id, "chain", "chain", "seed.sh"),
                script,
            );
            let manifest = store.put(
                group,
                (&subject.id, "chain", "chain", "manifest"),
                Cow::Owned(manifest.into_bytes()),
            );
            plan.script = Some((
                ContentLocation::Slot(script),
                ContentLocation::Slot(manifest),
            ));
        }
        let [account, workload] = make_workload(self.layout, subject, (kind, name), settings);
        let id = workload.id();
        let mut objects = volumes::claims(&plan, volumes, settings);
        super::addons::label_claims(self.layout, subject, &mut objects);
        objects.extend([account, workload]);
        Some(PlannedWorkload {
            id,
            name,
            plan,
            objects,
        })
    }

    /// Stores a workload's pod, and records which plugins produced the workload and its containers.
    fn record(&mut self, workload: ObjectId, pod: PlannedPod<'a>) {
        let origin = &mut self.origin;
        let containers = origin.containers.entry(workload.clone()).or_default();
        let plugins = origin.plugins.entry(workload.clone()).or_default();
        for part in &pod.parts {
            containers.extend(
                part.containers
                    .iter()
                    .map(|name| (name.clone(), part.plugin())),
            );
            plugins.insert(part.plugin());
        }
        origin.from_bindings.insert(workload.clone());
        self.pods.insert(workload, pod);
    }

    /// Sorts the objects, adds the pod templates to the workloads, and finishes each object.
    fn finish(&mut self, mut objects: Vec<Object>, secrets: &Scanner<'_>) -> Vec<Finished> {
        objects.sort_by_cached_key(apply_order);
        let ids: Vec<ObjectId> = objects.iter().map(Object::id).collect();
        let mut problems = std::mem::take(&mut self.problems);
        let finisher = Finisher::new(self.layout, &ids, &self.origin, secrets, &mut problems);
        let all = ids.iter().zip(objects);
        let done = in_parallel(
            all,
            OBJECTS_PER_THREAD,
            &mut problems,
            |(id, mut object), problems| {
                self.budget.check().ok()?;
                let unmounted = self
                    .mount_into(id, &mut object, problems)
                    .filter(|_| !self.pods.contains_key(id));
                if let Some(pod) = self.pods.get(id) {
                    let template = self.template(id, pod, problems);
                    set(&mut object.value, &["spec"], "template", template);
                }
                let object = finisher.finish(id, object, unmounted, problems);
                self.budget.charge(object.template_bytes()).ok()?;
                Some(object)
            },
        );
        problems.extend(finisher.final_problems());
        self.problems = problems;
        done.into_iter().flatten().collect()
    }
}
