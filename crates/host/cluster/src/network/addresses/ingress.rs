//! Finds the Ingress routes that lead to a port.

use serde_json::Value;

use super::{ServicePort, bracketed, host_port, load_balancer_address};
use crate::labels::meta;

/// Returns all routes from `ingresses` to a port.
pub(super) fn routes<'a>(
    ingresses: impl IntoIterator<Item = &'a Value>,
    inside: ServicePort<'a>,
) -> impl Iterator<Item = Route<'a>> {
    let here = move |ingress: &&Value| meta(ingress, "namespace") == inside.namespace;
    let list = |value: &'a Value, path: &str| {
        let found = value.pointer(path).and_then(Value::as_array);
        found.into_iter().flatten()
    };
    let ingresses = ingresses.into_iter().filter(here);
    ingresses.flat_map(move |ingress| {
        list(ingress, "/spec/rules").flat_map(move |rule| {
            list(rule, "/http/paths").filter_map(move |path| {
                let leads = backend_matches(path.pointer("/backend/service")?, inside);
                // A rule without a host matches every address of the Ingress.
                let named = rule.get("host").and_then(Value::as_str);
                let host = named.or_else(|| load_balancer_address(ingress))?;
                leads.then(|| Route {
                    host,
                    path: path.get("path").and_then(Value::as_str).unwrap_or("/"),
                    tls: has_tls(ingress, named),
                    web_socket: inside.web_socket,
                })
            })
        })
    })
}

/// Returns the URL at which one of `ingresses` exposes a port.
pub(crate) fn url_by_ingress(ingresses: &[&Value], inside: ServicePort<'_>) -> Option<String> {
    routes(ingresses.iter().copied(), inside).find_map(Route::url)
}

/// An Ingress host and path that route to a port.
#[derive(Debug, Clone, Copy)]
pub(super) struct Route<'a> {
    host: &'a str,
    path: &'a str,
    tls: bool,
    web_socket: bool,
}

impl Route<'_> {
    /// Returns the address of the route if it covers all paths of its host.
    pub(crate) fn whole_host(self) -> Option<String> {
        match (self.path, self.tls) {
            ("/", false) => Some(host_port(self.host, 80)),
            ("/", true) => Some(format!("{}://{}", self.scheme(), host_port(self.host, 443))),
            _ => None,
        }
    }

    /// Returns the route's URL, which uses the default port of its scheme.
    pub fn url(self) -> Option<String> {
        let host = bracketed(self.host);
        // Some Ingress controllers accept regular expressions as paths. A URL cannot be built from such a path.
        let plain = |c: char| c.is_ascii_alphanumeric() || "/-._~%".contains(c);
        let is_path = self.path.starts_with('/') && self.path.chars().all(plain);
        is_path.then(|| format!("{}://{host}{}", self.scheme(), self.path))
    }

    fn scheme(self) -> &'static str {
        match (self.web_socket, self.tls) {
            (false, false) => "http",
            (false, true) => "https",
            (true, false) => "ws",
            (true, true) => "wss",
        }
    }
}

/// Returns whether an Ingress terminates TLS for `host`, or for all hosts if `host` is `None`.
fn has_tls(ingress: &Value, host: Option<&str>) -> bool {
    let tls = ingress.pointer("/spec/tls").and_then(Value::as_array);
    tls.into_iter().flatten().any(|one| {
        let hosts = one.get("hosts").and_then(Value::as_array);
        let mut hosts = hosts
            .into_iter()
            .flatten()
            .filter_map(Value::as_str)
            .peekable();
        // A TLS entry without hosts applies to all hosts.
        hosts.peek().is_none()
            || host.is_some_and(|host| hosts.any(|pattern| host_matches(pattern, host)))
    })
}

/// Returns whether `host` equals `pattern`, or matches a wildcard pattern `*.domain`. The wildcard covers one label.
fn host_matches(pattern: &str, host: &str) -> bool {
    match (pattern.strip_prefix("*."), host.split_once('.')) {
        (Some(domain), Some((_, rest))) => domain == rest,
        _ => pattern == host,
    }
}

/// Returns whether an Ingress backend refers to the given port.
fn backend_matches(backend: &Value, inside: ServicePort<'_>) -> bool {
    let text = |path: &str| backend.pointer(path).and_then(Value::as_str);
    let number = backend.pointer("/port/number").and_then(Value::as_u64);
    // An Ingress that routes to the Service port `PORT-proxy` or `PORT-auth` also counts as a route to `PORT`.
    let is_port = |name: &str| {
        matches!(
            name.strip_prefix(inside.port),
            Some("" | "-proxy" | "-auth")
        )
    };
    text("/name") == Some(inside.service)
        && (text("/port/name").is_some_and(is_port) || number == Some(u64::from(inside.number)))
}
