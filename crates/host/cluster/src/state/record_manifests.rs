//! Renders a chain's records as manifests for GitOps tools. Commands need these records to recognize a chain that was applied from Git.

use serde_json::{Value, json};

use crate::labels::GITOPS;
use crate::store::chunked::RecordOwner;
use crate::{state::head_object, state::home_reference_object};
use chain_model::state::home_reference::kinds_by_namespace;
use chain_model::state::{
    ClusterNamespace, Head, HomeLocation, HomeReference, PublicData, Revision, StoreError,
};

/// Returns a chain's record manifests, each with the name of its cluster: the state `ConfigMap` in `namespace`, the current revision
/// with its public data and folders, and the reference `ConfigMap`s.
///
/// The objects are mutable, because a revision number is reused after a revert in Git. Fails if a record is too large for one object.
pub fn record_manifests(
    head: &Head,
    namespace: &str,
    revision: &Revision,
    public: &PublicData,
    folders: &[Vec<u8>],
) -> Result<Vec<(String, Value)>, StoreError> {
    let owner = RecordOwner {
        chain: &head.chain,
        uid: &head.uid,
        namespace,
    };
    let mut object = head_object::to_object(head, namespace, None)?;
    if let Some(annotations) = object.pointer_mut("/metadata/annotations")
        && let Value::Object(annotations) = annotations
    {
        annotations.insert(GITOPS.to_owned(), json!("true"));
    }
    let (_, public) = owner.public_objects(public)?;
    let (mut parts, mut files) = (public.parts, public.files);
    let mut of_revision = owner.revision_objects(revision)?;
    files.append(&mut of_revision.files);
    for archive in folders.iter().chain(files.values()) {
        parts.extend(owner.folder_objects(archive)?);
    }
    let mut all = vec![(String::new(), object)];
    for mut part in parts.into_iter().chain(of_revision.parts) {
        if let Value::Object(map) = &mut part {
            map.remove("immutable");
        }
        all.push((String::new(), part));
    }
    let places = kinds_by_namespace(head, &revision.inventory);
    let home = ClusterNamespace::home(namespace);
    for (place, kinds) in places.into_iter().filter(|(place, _)| *place != home) {
        let location = HomeLocation {
            namespace: namespace.to_owned(),
            uid: String::new(),
            context: (!place.cluster.is_empty()).then(String::new),
        };
        let reference = HomeReference::of(head, location, kinds);
        let object = home_reference_object::to_object(&reference, place.namespace, None)?;
        all.push((place.cluster.to_owned(), object));
    }
    Ok(all)
}
