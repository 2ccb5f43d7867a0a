//! Determines which pod volume provides a mounted file. The volume is backed by a `ConfigMap`, a Secret or an `emptyDir`.

use std::collections::BTreeMap;

use serde_json::{Value, json};

use super::bind::ContentLocation;
use super::file_objects::{FileObjects, Group};

/// The source of a volume that the host adds to a pod. Volumes are numbered in this type's sort order.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum VolumeSource<'s> {
    /// A `ConfigMap` or Secret that the host built to hold files. The fields are the file group, the object's index in that group, and
    /// the object's name.
    Object(&'s Group<'s>, usize, &'s str),
    /// A key Secret, by name.
    Vault(&'s str),
    /// The `emptyDir` with unpacked archives. The flag is true for the volume with secret files.
    Unpacked(bool),
}

/// The `items` of a `ConfigMap` or Secret volume. Maps each data key to the file's path and mode.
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

/// Returns the volume source that holds the content, and the content's key in that source.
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

/// Returns the name of the volume field for this source: `configMap`, `secret` or `emptyDir`.
pub(crate) fn volume_field(from: &VolumeSource<'_>) -> &'static str {
    match from {
        VolumeSource::Object(group, ..) if !group.secret => "configMap",
        VolumeSource::Unpacked(_) => "emptyDir",
        _ => "secret",
    }
}

/// Builds the `configMap`, `secret` or `emptyDir` field of a volume. `volume` is false for a source in a projected volume, which names its
/// Secret with `name` instead of `secretName`.
pub(crate) fn source_json(from: &VolumeSource<'_>, items: &Items, volume: bool) -> Value {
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
