//! The last steps of each object: the user's patches, the labels of the chain, the allow-list, and the search for secrets.

use super::allow_list::{self, FinalCheck, Origin};
use super::finished::Finished;
use super::input::ChainLayout;
use super::labels::OwnershipLabels;
use super::leak::Scanner;
use super::patch::Patches;
use super::problem::Problem;
use super::{architecture, init_limits, openshift};
use chain_model::object::Object;
use chain_model::state::ObjectId;

/// Finishes the objects of a chain, in any order and side by side.
pub struct Finisher<'a> {
    patches: Patches<'a>,
    ownership: OwnershipLabels<'a>,
    allow_list: FinalCheck<'a>,
    secrets: &'a Scanner<'a>,
    layout: &'a ChainLayout,
}

impl<'a> Finisher<'a> {
    /// Checks what concerns the objects together. They are sorted.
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
            patches: Patches::new(&layout.patches, objects, problems),
            ownership: OwnershipLabels::new(layout, objects),
            allow_list: FinalCheck::new(layout, objects, origin, problems),
            secrets,
            layout,
        }
    }

    /// Finishes one of them.
    pub fn finish(
        &self,
        id: &ObjectId,
        mut object: Object,
        problems: &mut Vec<Problem>,
    ) -> Finished {
        // Before the patches, so that a patch can set an ID.
        if self.layout.openshift.contains(&object.cluster) {
            openshift::adapt(&mut object);
        }
        let unpatched = self.patches.has_one_for(id).then(|| {
            let mut required = Vec::new();
            allow_list::requirements(&id.kind, &object.value, &mut required);
            required
        });
        self.patches.apply(id, &mut object.value, problems);
        // After the patches, which may set the limits of any container.
        if self.layout.init_limits {
            init_limits::inherit(&mut object.value);
        }
        problems.extend(architecture::require(&self.layout.architectures, &mut object).err());
        self.ownership.apply(&mut object);
        self.allow_list
            .check(id, &object, unpatched.as_deref(), problems);
        problems.extend(self.secrets.scan(&object));
        object.into()
    }
}
