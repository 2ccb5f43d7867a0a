//! Finds actions of a third-party plugin that the user has not approved, such as running an undeclared image or creating an Ingress.
//!
//! The contract requires no permission for these actions. A missing permission is therefore only a warning, which is shown before
//! anything is written.

use std::collections::{BTreeMap, BTreeSet};

use chain_diagnostic::text;
use chain_model::object::{get, list, text};
use chain_model::state::labels::{IMAGES, KEEP};
use chain_runtime::Note;
use chain_runtime::contract::{Place, Source};
use serde_json::Value;

use crate::manifest::{ChainLayout, Problem, allow_list, pod_templates};
use crate::missing_permission::warning;
use crate::run::{RenderedPart, node_of};
use crate::{Outcome, Resolved, ResolvedService};

/// Substrings of label and annotation keys. A label or annotation with such a key gives a pod an identity outside the cluster, such as a
/// cloud IAM role.
const IDENTITY_KEYS: [&str; 7] = [
    "amazonaws.com/",
    "azure.workload.identity/",
    "aadpodidbinding",
    "gke.io/",
    "iam.cloud.google.com/",
    "alibabacloud.com/",
    "vault.hashicorp.com/",
];

/// Checks the output of third-party plugins for actions that need a permission, such as creating an Ingress. Returns a warning for each
/// action, unless the user has granted the permission or requested the action in the spec. Each warning is paired with the plugin's name.
pub fn warnings(
    resolved: &Resolved,
    outcome: &Outcome,
    granted: &BTreeMap<String, BTreeSet<String>>,
) -> Vec<(String, Note)> {
    if resolved.spec.plugins.is_empty() {
        return Vec::new();
    }
    let expected = expected_texts(resolved);
    let mut found = BTreeMap::new();
    for part in &outcome.parts {
        let Some(service) =
            renderer(resolved, outcome, part).filter(|service| !service.plugin.is_built_in())
        else {
            continue;
        };
        let name = service.plugin.name();
        for fragment in &part.rendered.fragments {
            // Treat invalid JSON as empty here. A later step reports the error when it merges the plugins' output.
            let body: Value = serde_json::from_str(&fragment.body).unwrap_or_default();
            let mut effects = Effects {
                expected: &expected,
                found: Vec::new(),
            };
            match fragment.place {
                Place::Pod => effects.add_pod(&body),
                Place::Object(_) => effects.add_object(&body, service, resolved),
            }
            for (permission, effect) in effects.found {
                if !granted
                    .get(name)
                    .is_some_and(|all| all.contains(&permission))
                {
                    found
                        .entry((name, effect.clone()))
                        .or_insert_with(|| warning(&service.plugin, permission, &effect));
                }
            }
        }
    }
    found.into_values().collect()
}

/// Warns if a plugin extends a base plugin and declares a new image that no container uses. The author probably meant to override an image
/// of the base plugin, but misspelled its name.
pub fn unused_images(resolved: &Resolved, outcome: &Outcome) -> Vec<(String, Note)> {
    let mut notes = Vec::new();
    for service in resolved.all().chain(resolved.overrides.values()) {
        let Some(base) = service.plugin.base().map(|base| &base.descriptor) else {
            continue;
        };
        let known: Vec<&str> = base.images.iter().map(|image| &*image.name).collect();
        for (name, image) in &service.images {
            let quoted = Value::from(image.as_str()).to_string();
            let parts = outcome.parts.iter();
            let mut fragments = parts.flat_map(|part| &part.rendered.fragments);
            if known.contains(&&**name) || fragments.any(|fragment| fragment.body.contains(&quoted))
            {
                continue;
            }
            let note = Note::warning(
                "unused-image",
                format!(
                    "no container runs the image {image}, because its base has no image `{name}`"
                ),
            )
            .hint(text!(
                "to replace an image of {}, use its name under `images`: {}",
                base.name,
                known.join(", ")
            ));
            notes.push((service.plugin.name().to_owned(), note));
        }
    }
    notes
}

/// Returns a warning for each disk volume of a template plugin that no container mounts. Such a volume gets no PVC.
pub fn unused_volumes(resolved: &Resolved, outcome: &Outcome) -> Vec<(String, Note)> {
    let is_mounted = |name: &String| {
        let mut bindings = outcome
            .parts
            .iter()
            .flat_map(|part| &part.rendered.bindings);
        bindings
            .any(|binding| matches!(&binding.source, Source::Volume((volume, _)) if volume == name))
    };
    let plugins = resolved.all().map(|service| &service.plugin);
    let notes = plugins.filter(|plugin| plugin.is_template()).flat_map(|plugin| {
        let volumes = plugin.declared().volumes.iter();
        let disks = volumes.filter(|volume| !["memory", "scratch"].contains(&volume.medium.as_str()));
        let unused = disks.map(|volume| &volume.name).filter(|name| !is_mounted(name));
        unused.map(|name| {
            let note = Note::warning("unused-volume", format!("no container mounts the volume `{name}`, so it gets no PVC and stores no data")).hint(text!("add `{{path: PATH, volume: {name}}}` to the `mounts` of a container, or remove the volume"));
            (plugin.name().to_owned(), note)
        })
    });
    notes.collect()
}

/// Checks permissions when a node overrides a role's plugin with a third-party plugin. Returns the violations in that plugin's output.
///
/// The later, general check attributes this output to the role's chain-wide plugin. Without this extra check, the node's plugin could use
/// the permissions of the chain-wide plugin.
pub(crate) fn problems_of_node_plugins(
    resolved: &Resolved,
    outcome: &Outcome,
    granted: &BTreeMap<String, BTreeSet<String>>,
) -> Vec<Problem> {
    let mut problems = Vec::new();
    if resolved.spec.plugins.is_empty() {
        return problems;
    }
    let layout = ChainLayout {
        granted: granted.clone(),
        ..ChainLayout::default()
    };
    for part in &outcome.parts {
        let of_chain = outcome
            .services
            .get(part.service)
            .map(|service| service.plugin.name());
        let plugin = renderer(resolved, outcome, part).map(|service| &service.plugin);
        let Some(plugin) =
            plugin.filter(|plugin| !plugin.is_built_in() && Some(plugin.name()) != of_chain)
        else {
            continue;
        };
        let mut required = Vec::new();
        for fragment in &part.rendered.fragments {
            let body: Value = serde_json::from_str(&fragment.body).unwrap_or_default();
            match fragment.place {
                Place::Pod => {
                    allow_list::template_requirements(&body, "spec.template.", &mut required);
                }
                Place::Object(_) => {
                    allow_list::requirements(text(&body, &["kind"]), &body, &mut required);
                }
            }
        }
        allow_list::check_fragment(
            &layout,
            plugin.name(),
            &part.subject,
            required,
            &mut problems,
        );
    }
    problems
}

/// Returns the service whose plugin rendered `part`. If the node overrides the chain-wide service, returns the node's version.
fn renderer<'a>(
    resolved: &'a Resolved,
    outcome: &'a Outcome,
    part: &RenderedPart,
) -> Option<&'a ResolvedService> {
    let service = outcome.services.get(part.service)?;
    if resolved.overrides.is_empty() {
        return Some(service);
    }
    let subject = outcome
        .subjects
        .iter()
        .find(|subject| subject.id == part.subject);
    let node = subject.and_then(|subject| node_of(subject, &outcome.subjects));
    node.and_then(|node| resolved.overrides.get(&(node, service.key())))
        .or(Some(service))
}

/// Returns the strings that may appear in a plugin's output without a warning, because the user has seen or written them. These are the
/// images that plugins declare, and the values that the user has set in options or in stack-specific spec entries.
fn expected_texts(resolved: &Resolved) -> BTreeSet<&str> {
    let mut texts = BTreeSet::new();
    let mut pending: Vec<&Value> = resolved.spec.kinds.values().collect();
    for service in resolved.all().chain(resolved.overrides.values()) {
        let plugin = &service.plugin.descriptor;
        texts.extend(service.images.iter().map(|(_, image)| image.as_str()));
        texts.extend(plugin.images.iter().map(|image| image.default.as_str()));
        let set = service.options.public.iter().filter(|(name, value)| {
            get(&plugin.options, &["properties", name.as_str(), "default"]) != Some(*value)
                && !resolved.chosen.values().any(|chosen| chosen == *value)
        });
        pending.extend(set.map(|(_, value)| value));
    }
    while let Some(value) = pending.pop() {
        match value {
            Value::Array(items) => pending.extend(items),
            Value::Object(fields) => pending.extend(fields.values()),
            scalar => texts.extend(scalar.as_str()),
        }
    }
    texts.remove("");
    texts
}

/// Collects the actions in one rendered object or pod that need a permission. `found` holds pairs of (permission, description).
struct Effects<'a> {
    expected: &'a BTreeSet<&'a str>,
    found: Vec<(String, String)>,
}

impl Effects<'_> {
    fn add(&mut self, permission: &str, effect: String) {
        self.found.push((permission.to_owned(), effect));
    }

    fn add_pod(&mut self, pod: &Value) {
        for field in ["containers", "initContainers"] {
            for container in list(pod, &["spec", field]) {
                let image = text(container, &["image"]);
                if !image.is_empty() && !self.expected.contains(image) {
                    self.add(
                        &format!("image:{image}"),
                        format!("runs the undeclared image {image}"),
                    );
                }
            }
        }
        for field in ["labels", "annotations"] {
            self.add_identities(pod, field, |key| {
                IDENTITY_KEYS.iter().any(|part| key.contains(part))
            });
        }
    }

    fn add_identities(&mut self, object: &Value, field: &str, is_identity: impl Fn(&str) -> bool) {
        let entries = get(object, &["metadata", field]).and_then(Value::as_object);
        for (key, value) in entries.into_iter().flatten() {
            if is_identity(key) && !self.expected.contains(text(value, &[])) {
                self.add(
                    "cloudRole",
                    format!("sets {key}: {value}, which can give its pods a cloud role"),
                );
            }
        }
    }

    fn add_object(&mut self, object: &Value, service: &ResolvedService, resolved: &Resolved) {
        for (_, pod) in pod_templates::all(object) {
            self.add_pod(pod);
        }
        let kind = text(object, &["kind"]);
        // Treat add-ons more strictly than stacks, because the host renders the exposed Service of an add-on. A stack renders its own
        // exposed Services, and may use node ports by default.
        let is_addon = service.is_addon();
        match (kind, text(object, &["spec", "type"])) {
            ("Service", "LoadBalancer")
                if is_addon || resolved.spec.expose.kind.as_deref() != Some("LoadBalancer") =>
            {
                self.add(
                    "loadBalancer",
                    "creates a LoadBalancer Service without `expose`".to_owned(),
                );
            }
            ("Service", "NodePort") if is_addon => {
                self.add(
                    "nodePort",
                    "creates a NodePort Service without `expose`".to_owned(),
                );
            }
            ("Ingress", _) => {
                let hosts = list(object, &["spec", "rules"])
                    .iter()
                    .map(|rule| text(rule, &["host"]));
                for host in hosts.chain(get(object, &["spec", "defaultBackend"]).map(|_| "")) {
                    if !self.expected.contains(host) {
                        let host = if host.is_empty() { "every host" } else { host };
                        self.add("ingress", format!("creates an Ingress for {host}"));
                    }
                }
            }
            // Check all annotations of a ServiceAccount, except the host's own. Each cloud provider uses a different annotation for
            // workload identity, so any annotation could grant a cloud role.
            ("ServiceAccount", _) => {
                self.add_identities(object, "annotations", |key| ![KEEP, IMAGES].contains(&key));
            }
            _ => {}
        }
        if !is_addon && text(object, &["metadata", "annotations", KEEP]) == "true" {
            self.add(
                "keep",
                format!("sets {KEEP}, so its {kind} outlives the chain"),
            );
        }
    }
}
