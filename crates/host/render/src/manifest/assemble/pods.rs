//! Writes the planned files and volumes into pod templates.

use serde_json::Value;

use super::{Assembler, PlannedPod};
use crate::manifest::input::Subject;
use crate::manifest::merge::{Layer, combine};
use crate::manifest::mounts::{self, WriteContext};
use crate::manifest::parsed::ParsedPart;
use crate::manifest::pod::{TemplateParts, make_template};
use crate::manifest::problem::Problem;
use crate::manifest::{harden_containers, pod_templates};
use chain_model::object::Object;
use chain_model::state::ObjectId;

impl<'a> Assembler<'a> {
    /// Merges the plugins' fragments of a pod template, and adds the host's fields.
    pub(super) fn template(
        &self,
        id: &ObjectId,
        pod: &PlannedPod<'a>,
        problems: &mut Vec<Problem>,
    ) -> Value {
        let subject = pod.plan.subject;
        let layer = |part: &ParsedPart<'a>| Layer {
            plugin: part.plugin(),
            fragments: part.pod(),
        };
        let layers = pod.parts.iter().map(layer).collect();
        let service = |part: &ParsedPart<'a>| self.services.get(&part.part.owner).copied();
        let parts = TemplateParts {
            layout: self.layout,
            name: pod.name,
            plan: &pod.plan,
            template: combine("PodTemplate", &id.to_string(), layers, problems),
            group: self.groups.get(&*subject.id).copied(),
            services: pod.parts.iter().filter_map(service).collect(),
        };
        make_template(parts, &mut self.write_context(subject, problems))
    }

    fn write_context<'s>(
        &'s self,
        subject: &Subject,
        problems: &'s mut Vec<Problem>,
    ) -> WriteContext<'s, 'a> {
        WriteContext {
            store: &self.store,
            volumes: &self.volumes,
            first_disk: self.first_disk,
            settings: self.settings_of(subject),
            problems,
        }
    }

    /// Adds the requested file mounts to a workload that a plugin defines itself, such as a Job. Reports a problem if several plugins
    /// contributed to the workload. Returns a copy of the object from before the change.
    pub(super) fn mount_into(
        &self,
        id: &ObjectId,
        object: &mut Object,
        problems: &mut Vec<Problem>,
    ) -> Option<Object> {
        let plugins = self.origin.plugins.get(id)?;
        let plan = plugins.iter().find_map(|plugin| {
            self.object_mounts
                .get(&[*plugin, &id.cluster, &id.namespace, &id.name])
        })?;
        let unmounted = object.clone();
        pod_templates::edit(&mut object.value, |template| {
            if plugins.len() > 1 {
                problems.push(Problem::never(
                    id,
                    "mounts",
                    "",
                    "mounting files into an object of several plugins",
                ));
            }
            mounts::write_plan(
                plan,
                template,
                &mut self.write_context(plan.subject, problems),
            );
            harden_containers(template);
        });
        Some(unmounted)
    }
}
