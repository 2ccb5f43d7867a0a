//! Example values for the fields of chain.yaml, shown in error hints.

use plugin_yaml::DeserializeError;

/// An example for each field of `spec`.
const EXAMPLES: [(&str, &str); 20] = [
    ("stack", "stack: NAME"),
    ("release", "release: NAME"),
    (
        "nodes",
        "nodes: 4` or `nodes: [{name: node0}, {name: node1}]",
    ),
    ("options", "options: {NAME: VALUE}"),
    (
        "services",
        "services: {ROLE: {plugin: NAME, options: {NAME: VALUE}}}",
    ),
    ("plugins", "plugins: [{name: NAME, digest: 'sha256:…'}]"),
    ("storage", "storage: {class: fast, size: 20Gi}"),
    ("expose", "expose: {type: NodePort, port: 30004}"),
    (
        "images",
        "images: {prefix: mirror.example/, pullSecrets: [regcred]}",
    ),
    ("routes", "routes: {gateway: infra/public}"),
    ("platform", "platform: openshift"),
    ("placement", "placement: {nodeSelector: {disk: fast}}"),
    ("clusters", "clusters: {west: {context: west}}"),
    ("addons", "addons: [{plugin: gateway, options: {rate: 50}}]"),
    (
        "schedules",
        "schedules: {renew: {cron: '0 4 * * *', renew: {daysBefore: 45}}}",
    ),
    ("stopped", "stopped: [node0]"),
    ("connectSecrets", "connectSecrets: {app: {}}"),
    (
        "patches",
        "patches: [{target: {kind: StatefulSet}, patch: {spec: {}}}]",
    ),
    ("labels", "labels: {team: blue}"),
    ("annotations", "annotations: {team: blue}"),
];

/// Returns an example of the field that contains the value at `pointer`.
pub(super) fn example(pointer: &str) -> Option<&'static str> {
    if pointer.split('/').any(|key| key == "env") {
        return Some("env: [{name: NAME, value: VALUE}]");
    }
    let mut parts = pointer.split('/').skip(1);
    let field = match parts.next()? {
        "spec" | "metadata" => parts.next(),
        _ => None,
    };
    let Some(field) = field else {
        return Some("spec: {nodes: 4}");
    };
    let mut all = EXAMPLES.into_iter();
    all.find(|(name, _)| *name == field).map(|(_, like)| like)
}

/// Returns a hint if a field of `spec` was written at the top level of the file.
pub(super) fn belongs_under_spec(fault: &DeserializeError) -> Option<String> {
    let mut quoted = fault.message.split('`');
    let field = quoted.nth(1)?;
    let known =
        EXAMPLES.into_iter().any(|(name, _)| name == field) || super::shared_keys::is_shared(field);
    (fault.pointer.is_empty() && known).then(|| format!("`{field}` belongs under `spec`"))
}

/// Returns a hint to use `spec.patches` if the user wrote a Kubernetes field that chain.yaml does not support. Examples are `envFrom` under
/// a service, and `loadBalancerIP` under `expose`.
pub(super) fn needs_patch(fault: &DeserializeError) -> Option<String> {
    let field = fault.message.split('`').nth(1)?;
    let of_service = match field {
        "externalTrafficPolicy" => Some(("'*-outside'", "Local")),
        "loadBalancerClass" => Some(("'*-outside'", "CLASS")),
        "loadBalancerIP" => Some(("SERVICE", "ADDRESS")),
        _ => None,
    };
    if let Some((name, value)) = of_service {
        return Some(format!(
            "a patch sets `{field}`; add this to `spec.patches`: {{target: {{kind: Service, name: {name}}}, patch: {{spec: {{{field}: {value}}}}}}}"
        ));
    }
    let template = match field {
        "envFrom" => {
            "spec: {containers: [{name: CONTAINER, envFrom: [{secretRef: {name: NAME}}]}]}"
        }
        "labels" | "podLabels" => "metadata: {labels: {NAME: VALUE}}",
        "annotations" | "podAnnotations" => "metadata: {annotations: {NAME: VALUE}}",
        _ => return None,
    };
    let patch =
        "{target: {kind: StatefulSet}, patch: {spec: {template: {…}}}}".replace('…', template);
    fault
        .pointer
        .contains("/services/")
        .then(|| format!("to set `{field}`, add this to `spec.patches`: {patch}"))
}
