//! The final steps for each object: applying the user's patches, adding the chain's labels, checking the allowlist, and scanning for
//! secrets.

use super::allow_list::{self, FinalCheck, Origin};
use super::finished::Finished;
use super::input::ChainLayout;
use super::labels::OwnershipLabels;
use super::leak::Scanner;
use super::names::short_hash;
use super::patch::Patches;
use super::problem::Problem;
use super::{architecture, init_limits, openshift, source_ranges};
use chain_model::addon::REPLICAS;
use chain_model::object::Object;
use chain_model::object::{get, map_mut, set};
use chain_model::state::ObjectId;
use serde_json::{Value, json};

/// Finishes the objects of a chain. Objects can be finished in any order and in parallel.
pub struct Finisher<'a> {
    patches: Patches<'a>,
    ownership: OwnershipLabels<'a>,
    allow_list: FinalCheck<'a>,
    secrets: &'a Scanner<'a>,
    layout: &'a ChainLayout,
    origin: &'a Origin<'a>,
}

impl<'a> Finisher<'a> {
    /// Returns an error for each patched container name that exists in no pod. Call this after all objects are finished.
    pub(super) fn final_problems(&self) -> Vec<Problem> {
        if self.layout.is_partial {
            Vec::new()
        } else {
            self.patches.unknown_containers()
        }
    }

    /// Creates a finisher, and runs the checks that involve several objects. `objects` must be sorted.
    pub fn new(
        layout: &'a ChainLayout,
        objects: &'a [ObjectId],
        origin: &'a Origin<'a>,
        secrets: &'a Scanner<'a>,
        problems: &mut Vec<Problem>,
    ) -> Self {
        for alike in objects.chunk_by(|a, b| a == b) {
            if let [id, _, ..] = alike {
                problems.push(Problem::Name {
                    object: id.to_string(),
                    why: format!("two objects in namespace {} have this name", id.namespace),
                });
            }
        }
        Self {
            patches: Patches::new(
                &layout.patches,
                (!layout.is_partial).then_some(objects),
                problems,
            ),
            origin,
            ownership: OwnershipLabels::new(layout, objects),
            allow_list: FinalCheck::new(layout, objects, origin, problems),
            secrets,
            layout,
        }
    }

    /// Applies the user's patches and the chain's labels to one object, and validates the result. If the host has added file mounts to
    /// the object, `unmounted` is the version without them.
    pub fn finish(
        &self,
        id: &ObjectId,
        mut object: Object,
        unmounted: Option<Object>,
        problems: &mut Vec<Problem>,
    ) -> Finished {
        // Adapt the object to OpenShift before the patches are applied, so that a patch can still set a user or group ID.
        if self.layout.openshift.contains(&object.cluster) {
            openshift::adapt(&mut object);
        }
        let unpatched = self.patches.has_one_for(id).then(|| object.clone());
        let subject = self.origin.services.get(id).copied();
        source_ranges::around_patches(self.layout, subject, &mut object, |value| {
            self.patches.apply(id, value, problems);
        });
        // Set the limits of init containers after the patches are applied, because a patch may set the limits of any container.
        if self.layout.init_limits {
            init_limits::inherit(&mut object.value);
        }
        problems.extend(architecture::require(&self.layout.architectures, &mut object).err());
        self.ownership.apply(&mut object);
        self.allow_list.check(
            id,
            &object,
            &allow_list::Earlier {
                unmounted,
                unpatched,
            },
            problems,
        );
        problems.extend(self.secrets.scan(&object));
        match (
            id.group.as_str(),
            id.kind.as_str(),
            self.origin.addons.get(id),
        ) {
            ("batch", "Job", addon) => {
                self.finish_job(id, &mut object.value, addon.map(|addon| &addon.options));
            }
            ("apps", "Deployment", Some(_)) if self.origin.from_bindings.contains(id) => {
                self.record_replicas(id, &mut object.value);
            }
            // Give an add-on's pod its own name label. With the stack's name in that label, a Service that selects the whole stack would
            // route to the pod.
            ("", "Pod", Some(addon)) => {
                set(
                    &mut object.value,
                    &["metadata", "labels"],
                    "app.kubernetes.io/name",
                    json!(format!("addon-{}", addon.name)),
                );
            }
            _ => {}
        }
        object.into()
    }

    /// Appends a hash of the Job's spec and `options` to the Job's name. Jobs are immutable, so each change must create a new Job. The
    /// old Job is then pruned.
    fn finish_job(&self, id: &ObjectId, job: &mut Value, options: Option<&Value>) {
        let Some(spec) = map_mut(job, &["spec"]) else {
            return;
        };
        // Remove the TTL. Otherwise the next `apply` would run an expired Job again.
        spec.remove("ttlSecondsAfterFinished");
        let mut inputs = vec![json!(spec), json!(options)];
        inputs.extend((self.layout.resets > 0).then(|| json!(self.layout.resets)));
        let hash = short_hash(&[&id.name, &json!(inputs).to_string()], 8);
        if self.layout.is_stopped {
            spec.insert("suspend".to_owned(), json!(true));
        }
        let name = format!("{:.54}", id.name);
        set(
            job,
            &["metadata"],
            "name",
            json!(format!("{}-{hash}", name.trim_end_matches('.'))),
        );
    }

    /// Stores the replica count of a Deployment in an annotation, if an add-on or a patch has set more than one replica. `start` and
    /// `status` can then read the count without calling the plugin.
    fn record_replicas(&self, id: &ObjectId, deployment: &mut Value) {
        let replicas = get(deployment, &["spec", "replicas"]).and_then(Value::as_u64);
        if let Some(replicas) = replicas.filter(|replicas| *replicas > 1) {
            set(
                deployment,
                &["metadata", "annotations"],
                REPLICAS,
                json!(replicas.to_string()),
            );
        }
        let workload = Some(format!("deployment/{}", id.name));
        let subject = self
            .layout
            .subjects
            .iter()
            .find(|subject| subject.workload == workload);
        if subject
            .and_then(|subject| self.layout.settings.get(&subject.id))
            .is_some_and(|settings| settings.stopped)
        {
            set(deployment, &["spec"], "replicas", json!(0));
        }
    }
}
