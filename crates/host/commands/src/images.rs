//! Lists the container images that a chain needs.

use std::collections::BTreeSet;

use chain_model::object::{pod_images, pod_spec_pointer, text};
use chain_model::spec::ChainSpec;
use chain_model::state::labels::IMAGES;
use chain_render::chain_update::Prepared;

/// Returns all container images that the chain uses. The temporary pods for backups add no image, because they reuse the node's
/// image. The exception is a scheduled backup that specifies its own image.
pub fn list(spec: &ChainSpec, prepared: &Prepared) -> BTreeSet<String> {
    let backups = spec
        .schedules
        .values()
        .filter_map(|schedule| schedule.backup.as_ref());
    let mut images: BTreeSet<String> = backups
        .filter_map(|backup| backup.copy_image.clone())
        .collect();
    for finished in &prepared.objects {
        let object = finished.object();
        let pod = pod_spec_pointer(object.kind()).and_then(|pointer| object.value.pointer(pointer));
        let indirect = text(&object.value, &["metadata", "annotations", IMAGES]).split_whitespace();
        images.extend(
            pod.into_iter()
                .flat_map(pod_images)
                .chain(indirect)
                .map(str::to_owned),
        );
    }
    images
}
