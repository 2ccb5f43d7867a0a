//! Applies platform-specific settings to a chain: `spec.platform`, `spec.routes`, and the CPU architectures that the images support.

use chain_model::object::get;
use chain_model::spec::{Platform, RouteType};
use chain_model::state::{PublicData, Revision};
use chain_runtime::Note;
use serde::Deserialize as _;

use crate::Resolved;
use crate::manifest::{ChainLayout, Finished};
use chain_model::spec::shared_keys::host_value;

/// Returns the platform that a revision records for a cluster.
pub fn recorded(revision: &Revision, cluster: &str) -> Option<Platform> {
    let settings = match cluster {
        "" => &revision.spec,
        name => get(&revision.spec, &["clusters", name])?,
    };
    Platform::deserialize(host_value(settings, "platform")?).ok()
}

/// Where the spec does not set a cluster's platform, copies the platform from the last revision. Returns an updated copy of `resolved`, or
/// `None` if there is nothing to copy.
pub(crate) fn with_recorded(resolved: &Resolved, last: Option<&Revision>) -> Option<Resolved> {
    let last = last?;
    let mut platforms = resolved.spec.platforms();
    platforms.find(|(cluster, given)| given.is_none() && recorded(last, cluster).is_some())?;
    let mut resolved = resolved.clone();
    for (cluster, platform) in resolved.spec.platforms_mut() {
        *platform = platform.or(recorded(last, cluster));
    }
    Some(resolved)
}

/// Copies the route settings, the platform and the supported CPU architectures into `layout`, from which the manifests are built.
pub(crate) fn add_to_layout(layout: &mut ChainLayout, resolved: &Resolved, public: &PublicData) {
    layout.routes = resolved.spec.routes.clone();
    for (cluster, platform) in resolved.spec.platforms() {
        if platform == Some(Platform::OpenShift) {
            layout.openshift.insert(cluster.to_owned());
        }
    }
    if public.architecture_affinity {
        let services = resolved.all().chain(resolved.overrides.values());
        layout.architectures = services
            .flat_map(|service| service.plugin.descriptor.architectures.clone())
            .collect();
        layout.architectures.sort();
        layout.architectures.dedup();
    }
}

/// Returns a warning if `spec.routes` selects a route type other than Ingress, but the chain renders no route object. The warning is paired
/// with the name of the stack plugin.
pub(crate) fn unused_routes(resolved: &Resolved, objects: &[Finished]) -> Option<(String, Note)> {
    let is_route = |object: &Finished| object.id().kind.ends_with("Route");
    if resolved.spec.routes.route_type() == RouteType::Ingress || objects.iter().any(is_route) {
        return None;
    }
    let warning = Note {
        path: resolved.source.place("/spec/routes").unwrap_or_default(),
        ..Note::warning(
            "unused",
            "`routes` has no effect, because the chain has no Ingress to replace",
        )
        .hint("enable the Ingresses of the stack or of an add-on")
    };
    Some((resolved.stack.plugin.name().to_owned(), warning))
}
