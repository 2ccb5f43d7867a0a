//! Checks the objects of schedules. The host creates them, so only the fields that patches add need a permission.

use chain_model::object::Object;

use super::{Requirement, forbid, requirements};

/// Compares an object before and after the user's patches. Returns the added fields that need a permission. Changes to RBAC fields are
/// never allowed.
pub(super) fn added_requirements(original: &Object, patched: &Object) -> Vec<Requirement> {
    let of = |object: &Object| {
        let mut found = Vec::new();
        requirements(object.kind(), &object.value, &mut found);

        found
    };
    let (before, mut added) = (of(original), of(patched));
    added.retain(|requirement| !before.contains(requirement));
    for field in ["rules", "roleRef", "subjects"] {
        if original.value.get(field) != patched.value.get(field) {
            forbid(&mut added, field, "changing the permissions of a schedule");
        }
    }
    added
}
