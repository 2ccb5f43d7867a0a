//! Checks the objects of schedules. The host creates them, so only the fields that patches add need a permission.

use chain_model::object::Object;

use super::{Requirement, forbid, requirements};

/// Returns the permission requirements that patches have added: those that `patched` has and `original` does not have.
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
