//! Where content is for a pod: an object of the store, or a vault, and how volumes name it.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::bind::ContentLocation;
use super::file_objects::{FileObjects, Group};

/// A volume of the pod that the host makes, in the order in which they are numbered.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum VolumeSource<'s> {
    /// An object of the store: group, number within it, name.
    Object(&'s Group<'s>, usize, &'s str),
    /// A vault, by name.
    Vault(&'s str),
    /// The `emptyDir` with unpacked archives, and whether it is the one for secret files.
    Unpacked(bool),
}

/// What a volume shows of an object: key -> (path, mode).
pub type Items = BTreeMap<String, (String, u32)>;

impl std::hash::Hash for VolumeSource<'_> {
    fn hash<H: std::hash::Hasher>(&self, state: &mut H) {
        match self {
            VolumeSource::Object(group, chunk, object) => (group, chunk, object).hash(state),
            VolumeSource::Vault(name) => name.hash(state),
            VolumeSource::Unpacked(secret) => secret.hash(state),
        }
    }
}

/// Where content is, and under which key.
pub fn locate<'s>(
    content: &'s ContentLocation<'_>,
    store: &'s FileObjects<'_>,
) -> Option<(VolumeSource<'s>, &'s str)> {
    match content {
        ContentLocation::Slot(slot) => {
            let location = store.location(slot)?;
            Some((
                VolumeSource::Object(location.group, location.chunk, location.object),
                &slot.key,
            ))
        }
        ContentLocation::Vault(secret, key) => Some((VolumeSource::Vault(secret), key)),
        ContentLocation::Unpacked { id, secret } => Some((VolumeSource::Unpacked(*secret), id)),
    }
}

/// The field of a volume that refers to it.
pub fn volume_field(from: &VolumeSource<'_>) -> &'static str {
    match from {
        VolumeSource::Object(group, ..) if !group.secret => "configMap",
        VolumeSource::Unpacked(_) => "emptyDir",
        _ => "secret",
    }
}

/// The `configMap`, `secret` or `emptyDir` of a volume; a projected source spells the Secret's name otherwise.
pub fn source_json(from: &VolumeSource<'_>, items: &Items, volume: bool) -> Value {
    let object = match from {
        VolumeSource::Object(_, _, object) | VolumeSource::Vault(object) => object,
        VolumeSource::Unpacked(true) => return json!({"medium": "Memory"}),
        VolumeSource::Unpacked(false) => return json!({}),
    };
    let field = if volume && volume_field(from) == "secret" {
        "secretName"
    } else {
        "name"
    };
    let items: Vec<Value> = items
        .iter()
        .map(|(key, (path, mode))| json!({"key": key, "path": path, "mode": mode}))
        .collect();
    json!({field: object, "items": items})
}
