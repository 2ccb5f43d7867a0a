//! Replaces the Ingresses that plugins render with Gateway API routes or OpenShift Routes: one route for each path.
//!
//! The routes include the fields that the API server would default, so that an unchanged route compares as equal.

use std::collections::{BTreeSet, HashMap};

use chain_diagnostic::Diagnose;
use chain_model::object::{Object, get, list, map_mut, set, text};
use chain_model::spec::{RouteType, Routes};
use chain_model::state::labels::{INGRESS_SPEC, TLS_PASSTHROUGH};
use serde_json::{Value, json};

use super::allow_list::Origin;
use super::problem::Problem;

/// The chain's Services by cluster, namespace and name.
type Services<'a> = HashMap<(&'a str, &'a str, &'a str), &'a Value>;

/// Why an Ingress has no equivalent routes.
#[derive(Debug, thiserror::Error, Diagnose)]
enum RouteError {
    #[error(
        "TLS passthrough requires routes; add `--routes-gateway NAMESPACE/NAME`, or `--routes-type Route` on OpenShift"
    )]
    RoutesRequired,
    #[error("{0} has no equivalent in a route; use `--routes-type Ingress`")]
    Unsupported(String),
    #[error("its backend {0:?} is not a port of a Service of this chain")]
    UnknownBackend(String),
    #[error("this type of route requires a host name; set the host of the Ingress")]
    HostRequired,
    #[error(
        "the Gateway terminates TLS; add the certificate to an HTTPS listener, and select it with `--routes-listener NAME`"
    )]
    ListenerRequired,
}

/// Replaces all Ingresses with the routes that `settings` select.
pub(crate) fn replace_ingresses(
    settings: &Routes,
    objects: &mut Vec<Object>,
    origin: &mut Origin<'_>,
    problems: &mut Vec<Problem>,
) {
    let mut report = |ingress: &Object, error: RouteError| {
        problems.push(Problem::Layout {
            subject: ingress.display(),
            why: error.to_string(),
        });
    };
    if settings.route_type() == RouteType::Ingress {
        let needs_routes = |object: &&Object| {
            get(&object.value, &["metadata", "annotations", TLS_PASSTHROUGH]).is_some()
        };
        if let Some(ingress) = objects.iter().find(needs_routes) {
            report(ingress, RouteError::RoutesRequired);
        }
        return;
    }
    let ingresses: Vec<Object> = objects
        .extract_if(.., |object| object.kind() == "Ingress")
        .collect();
    let services: Services<'_> = objects
        .iter()
        .filter(|object| object.kind() == "Service")
        .map(|service| {
            (
                (&*service.cluster, service.namespace(), service.name()),
                &service.value,
            )
        })
        .collect();
    let mut routes = Vec::new();
    for ingress in &ingresses {
        let plugins = origin.plugins.remove(&ingress.id()).unwrap_or_default();
        match convert(settings, ingress, &services) {
            Ok(converted) => {
                for route in converted {
                    origin.plugins.insert(route.id(), plugins.clone());
                    origin.routes.insert(route.id());
                    if let Some(addon) = origin.addons.get(&ingress.id()).copied() {
                        origin.addons.insert(route.id(), addon);
                    }
                    routes.push(route);
                }
            }
            Err(error) => report(ingress, error),
        }
    }
    objects.extend(routes);
}

fn convert(
    settings: &Routes,
    ingress: &Object,
    services: &Services<'_>,
) -> Result<Vec<Object>, RouteError> {
    if get(&ingress.value, &["spec", "defaultBackend"]).is_some() {
        return Err(RouteError::Unsupported("spec.defaultBackend".to_owned()));
    }
    let mut metadata = ingress.value.get("metadata").cloned().unwrap_or_default();
    let passthrough = take_passthrough(&mut metadata)?;
    let (mut routes, mut names) = (Vec::new(), BTreeSet::new());
    for rule in list(&ingress.value, &["spec", "rules"]) {
        let host = text(rule, &["host"]);
        for entry in list(rule, &["http", "paths"]) {
            let service = text(entry, &["backend", "service", "name"]);
            let port = services
                .get(&(&*ingress.cluster, ingress.namespace(), service))
                .and_then(|service| backend_port(service, entry))
                .ok_or_else(|| RouteError::UnknownBackend(service.to_owned()))?;
            let tls = list(&ingress.value, &["spec", "tls"])
                .iter()
                .find(|tls| covers(tls, host));
            let path = Path {
                host,
                entry,
                service,
                port,
                tls,
                passthrough,
            };
            let mut value = match settings.route_type() {
                RouteType::Route => path.openshift_route()?,
                RouteType::Gateway | RouteType::Ingress => path.gateway_route(settings)?,
            };
            let mut name = path.name(ingress.name());
            if !names.insert(name.clone()) {
                name = format!("{name}-{}", routes.len());
            }
            set(&mut value, &[], "metadata", metadata.clone());
            set(&mut value, &["metadata"], "name", json!(name));
            if !passthrough && !host.is_empty() {
                let spec = json!({"rules": [{"host": host, "http": {"paths": [entry]}}], "tls": tls.as_slice()});
                set(
                    &mut value,
                    &["metadata", "annotations"],
                    INGRESS_SPEC,
                    json!(spec.to_string()),
                );
            }
            routes.push(Object {
                cluster: ingress.cluster.clone(),
                value,
            });
        }
    }
    Ok(routes)
}

/// Removes the TLS passthrough annotations from `metadata`, and returns whether passthrough was enabled. Fails on any other ingress
/// controller annotation, such as one for authentication, because a route would silently ignore it.
fn take_passthrough(metadata: &mut Value) -> Result<bool, RouteError> {
    let annotations = map_mut(metadata, &[]).and_then(|fields| fields.remove("annotations"));
    let mut passthrough = false;
    for (key, value) in annotations.iter().filter_map(Value::as_object).flatten() {
        if key == TLS_PASSTHROUGH || key.ends_with("/ssl-passthrough") {
            passthrough |= value == "true";
        } else if key.contains("ingress")
            || key.starts_with("haproxy.org/")
            || key.starts_with("nginx.org/")
        {
            return Err(RouteError::Unsupported(format!("annotation {key}")));
        } else {
            set(metadata, &["annotations"], key, value.clone());
        }
    }
    Ok(passthrough)
}

fn backend_port<'a>(service: &'a Value, entry: &Value) -> Option<&'a Value> {
    let wanted = get(entry, &["backend", "service", "port"])?;
    list(service, &["spec", "ports"])
        .iter()
        .find(|port| match wanted.get("name") {
            Some(name) => port.get("name") == Some(name),
            None => port.get("port") == wanted.get("number") && text(port, &["protocol"]) != "UDP",
        })
}

/// Whether an entry of an Ingress's `spec.tls` applies to a host.
fn covers(tls: &Value, host: &str) -> bool {
    let wildcard = host
        .split_once('.')
        .map(|(_, domain)| format!("*.{domain}"));
    let hosts = list(tls, &["hosts"]);
    hosts.is_empty()
        || hosts
            .iter()
            .any(|name| name == host || name.as_str() == wildcard.as_deref())
}

/// One path of an Ingress.
struct Path<'a> {
    host: &'a str,
    /// The entry of `http.paths`.
    entry: &'a Value,
    service: &'a str,
    /// The entry of the Service's `spec.ports`.
    port: &'a Value,
    /// The entry of the Ingress's `spec.tls`.
    tls: Option<&'a Value>,
    passthrough: bool,
}

impl Path<'_> {
    /// Names the route after its backend, so that the name stays the same when other paths are removed.
    fn name(&self, ingress: &str) -> String {
        let service = if ingress.contains(self.service) {
            ""
        } else {
            self.service
        };
        let mut parts = vec![ingress, service, text(self.port, &["name"])];
        parts.retain(|part| !part.is_empty());
        parts.join("-")
    }

    fn path(&self) -> &str {
        self.entry
            .get("path")
            .and_then(Value::as_str)
            .unwrap_or("/")
    }

    fn gateway_route(&self, settings: &Routes) -> Result<Value, RouteError> {
        let (namespace, name) = settings.gateway_name().unwrap_or_default();
        let mut parent =
            json!({"group": "gateway.networking.k8s.io", "kind": "Gateway", "name": name});
        if let Some(namespace) = namespace {
            set(&mut parent, &[], "namespace", json!(namespace));
        }
        match &settings.listener {
            Some(listener) => set(&mut parent, &[], "sectionName", json!(listener)),
            // Require a listener name. Otherwise the route would also attach to listeners without TLS.
            None if self.tls.is_some() && !self.passthrough => {
                return Err(RouteError::ListenerRequired);
            }
            None => {}
        }
        let mut rule = json!({"backendRefs": [
            {"group": "", "kind": "Service", "name": self.service, "port": self.port.get("port"), "weight": 1},
        ]});
        if !self.passthrough {
            let kind = match text(self.entry, &["pathType"]) {
                "Exact" => "Exact",
                _ => "PathPrefix",
            };
            set(
                &mut rule,
                &[],
                "matches",
                json!([{"path": {"type": kind, "value": self.path()}}]),
            );
        }
        let mut spec = json!({"parentRefs": [parent], "rules": [rule]});
        if !self.host.is_empty() {
            set(&mut spec, &[], "hostnames", json!([self.host]));
        } else if self.passthrough {
            return Err(RouteError::HostRequired);
        }
        let kind = if self.passthrough {
            "TLSRoute"
        } else {
            "HTTPRoute"
        };
        Ok(json!({"apiVersion": "gateway.networking.k8s.io/v1", "kind": kind, "spec": spec}))
    }

    fn openshift_route(&self) -> Result<Value, RouteError> {
        if self.host.is_empty() {
            return Err(RouteError::HostRequired);
        }
        // Choose the Route's `targetPort`. Prefer the name of the Service port, and then its `targetPort`. An OpenShift Route looks up
        // the port in the Service's endpoints. They use the name of the Service port, but the number of the pod's port.
        let target = ["name", "targetPort", "port"]
            .into_iter()
            .find_map(|key| self.port.get(key));
        let mut spec = json!({
            "host": self.host,
            "to": {"kind": "Service", "name": self.service, "weight": 100},
            "port": {"targetPort": target},
            "wildcardPolicy": "None",
        });
        if self.passthrough {
            set(&mut spec, &["tls"], "termination", json!("passthrough"));
        } else {
            set(&mut spec, &[], "path", json!(self.path()));
            if let Some(tls) = self.tls {
                set(&mut spec, &["tls"], "termination", json!("edge"));
                if let Some(secret) = tls.get("secretName") {
                    set(
                        &mut spec,
                        &["tls", "externalCertificate"],
                        "name",
                        secret.clone(),
                    );
                }
            }
        }
        Ok(json!({"apiVersion": "route.openshift.io/v1", "kind": "Route", "spec": spec}))
    }
}
