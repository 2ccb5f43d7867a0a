//! Prevents the Ingresses and routes of an add-on from receiving requests that are meant for another plugin.

use chain_model::object::{Object, get, list, text};
use serde_json::Value;

use crate::manifest::Problem;
use crate::manifest::allow_list::Origin;

/// The host and the path of a route. An empty host matches all hosts. The path is `None` unless it is a literal path.
type Address<'a> = (&'a str, Option<&'a str>);

/// Returns whether an object is an Ingress or a route.
pub(super) fn is_route(object: &Object) -> bool {
    object.kind() == "Ingress" || object.kind().ends_with("Route")
}

/// Checks the Ingresses and routes of add-ons. Refuses an address that another plugin already serves. Also refuses annotations that would
/// make an ingress controller serve additional addresses.
pub(super) fn check(origin: &Origin<'_>, objects: &[Object]) -> Vec<Problem> {
    let routes = objects.iter().filter(|object| is_route(object));
    let routes: Vec<_> = routes
        .map(|route| (route, origin.addon_plugin(&route.id()), addresses(route)))
        .collect();
    let mut problems = Vec::new();
    for (route, addon, own) in &routes {
        let Some(plugin) = addon else { continue };
        let annotations =
            get(&route.value, &["metadata", "annotations"]).and_then(Value::as_object);
        for key in annotations
            .into_iter()
            .flat_map(|annotations| annotations.keys())
        {
            if key.contains("snippet") || key.ends_with("/server-alias") {
                problems.push(Problem::never(
                    &route.id(),
                    "metadata.annotations",
                    plugin,
                    &format!("the annotation {key}"),
                ));
            }
        }
        for (other, _, served) in routes.iter().filter(|(_, owner, _)| owner != addon) {
            if own
                .iter()
                .any(|address| served.iter().any(|served| takes_from(*address, *served)))
            {
                let action = format!("a host and path that {} serves", other.display());
                problems.push(Problem::never(&route.id(), "spec.rules", plugin, &action));
            }
        }
    }
    problems
}

/// Returns whether a route for the first host and path would capture requests that are meant for the second host and path. Ingress
/// controllers send each request to the most specific matching route.
fn takes_from((host, path): Address<'_>, (other_host, other_path): Address<'_>) -> bool {
    let has_host = host == other_host
        || other_host
            .strip_prefix('*')
            .is_some_and(|domain| host.ends_with(domain));
    has_host
        && path
            .zip(other_path)
            .is_none_or(|(path, other)| path.starts_with(other.trim_end_matches('/')))
}

fn addresses(route: &Object) -> Vec<Address<'_>> {
    if route.kind() != "Ingress" {
        let hosts: Vec<_> = list(&route.value, &["spec", "hostnames"])
            .iter()
            .map(|host| (text(host, &[]), None))
            .collect();
        return if hosts.is_empty() {
            vec![(text(&route.value, &["spec", "host"]), None)]
        } else {
            hosts
        };
    }
    // Ignore the paths of a route with TLS passthrough, because passthrough applies to the whole host.
    let has_paths = !get(&route.value, &["metadata", "annotations"])
        .is_some_and(|all| all.to_string().contains("passthrough"));
    let is_plain = |path: &&str| {
        has_paths
            && path
                .chars()
                .all(|letter| letter.is_ascii_alphanumeric() || "/-_".contains(letter))
    };
    let mut found = Vec::new();
    for rule in list(&route.value, &["spec", "rules"]) {
        let paths = list(rule, &["http", "paths"]).iter();
        found.extend(paths.map(|entry| {
            (
                text(rule, &["host"]),
                Some(text(entry, &["path"])).filter(is_plain),
            )
        }));
    }
    found.extend(get(&route.value, &["spec", "defaultBackend"]).map(|_| ("", Some(""))));
    found
}
