//! Finds the images that a cluster cannot pull.

use crate::event::plan::UnpulledImage;
use std::collections::BTreeSet;

use chain_cluster::readiness::is_image_pull_error;
use chain_render::ResolvedService;
use chain_runtime::flags::image_flag;

/// Finds the images of `services` that could not be pulled. `reason` is the Kubernetes error message, which names the images.
pub(super) fn unpulled_images<'a>(
    services: &'a [ResolvedService],
    reason: &str,
) -> BTreeSet<UnpulledImage<'a>> {
    let mut found = BTreeSet::new();
    for service in services.iter().filter(|_| is_image_pull_error(reason)) {
        for (name, image) in service
            .images
            .iter()
            .filter(|(_, image)| reason.contains(image.as_str()))
        {
            let role = &service.role;
            let flag = (*name == service.plugin.descriptor.container).then(|| image_flag(role));
            found.insert(UnpulledImage {
                image,
                flag,
                role,
                name,
            });
        }
    }
    found
}

#[cfg(test)]
mod tests {
    use std::sync::Arc;

    use super::*;
    use chain_render::options::Options;
    use chain_runtime::Plugin;

    #[test]
    fn an_image_that_cannot_be_pulled_is_named_with_the_flag_for_another() {
        let descriptor =
            r#"{"name": "p", "stack": "s", "role": "controller", "container": "controller"}"#;
        let plugin = Plugin::built_in(descriptor, "sha256:0", &[]).unwrap();
        let image = |name: &str, image: &str| (name.to_owned(), image.to_owned());
        let services = [ResolvedService {
            is_addon: false,
            role: "controller".to_owned(),
            instance: "controller".to_owned(),
            plugin: Arc::new(plugin),
            options: Options::default(),
            images: vec![
                image("controller", "old/controller:4"),
                image("tool", "t:1"),
            ],
            resources: serde_json::Value::Null,
            env: Vec::new(),
        }];
        let reason = "pod c-0-0: container controller: ImagePullBackOff: Back-off pulling image \"old/controller:4\"";
        let found = unpulled_images(&services, reason);
        assert_eq!(found.len(), 1);
        let first = found.first().unwrap();
        assert_eq!(first.image, "old/controller:4");
        assert_eq!(first.flag.as_deref(), Some("controller-image"));
        assert!(unpulled_images(&services, "CrashLoopBackOff of old/controller:4").is_empty());
    }
}
