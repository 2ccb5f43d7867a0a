//! Resolves the environment variables, files and volumes that a pod's containers see at startup.

use std::collections::BTreeMap;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use chain_model::object::{get, list, text};
use chain_rehearsal::Error;
use serde_json::Value;

use crate::network::Network;

/// A rendered container, with its environment variables and mounts resolved.
#[derive(Debug, Clone, Default)]
pub struct Container {
    /// The container's entry in the pod template.
    pub template: Value,
    /// The environment variables.
    pub env: BTreeMap<String, String>,
    /// The mounted files, by absolute path.
    pub files: BTreeMap<String, Vec<u8>>,
    /// The mounted volumes, by absolute path.
    pub volumes: BTreeMap<String, String>,
}

/// Returns the containers in the pod of a subject, such as a peer, by container name. Includes init containers.
pub fn containers(network: &Network, subject: &str) -> Result<BTreeMap<String, Container>, Error> {
    let subject = network.subject(subject)?;
    let objects = network.objects(&subject.namespace);
    let workload = subject
        .workload
        .as_deref()
        .and_then(|workload| workload.split_once('/'));
    let (kind, name) = workload.ok_or("the subject has no pod")?;
    let spec = get(find(&objects, kind, name)?, &["spec", "template", "spec"]);
    from_spec(spec.ok_or("the workload has no pod template")?, &objects)
}

/// Returns the containers of a pod `spec` by name. `objects` must contain each ConfigMap and Secret that the pod refers to.
pub fn from_spec(spec: &Value, objects: &[Value]) -> Result<BTreeMap<String, Container>, Error> {
    let mut volumes = BTreeMap::new();
    for volume in list(spec, &["volumes"]) {
        let mut files = BTreeMap::new();
        for (kind, name, source) in sources(volume) {
            for item in list(source, &["items"]) {
                let bytes = content(find(objects, kind, name)?, text(item, &["key"]))?;
                files.insert(text(item, &["path"]), bytes);
            }
        }
        volumes.insert(text(volume, &["name"]), files);
    }
    let mut containers = BTreeMap::new();
    for template in [list(spec, &["containers"]), list(spec, &["initContainers"])]
        .into_iter()
        .flatten()
    {
        let mut container = Container {
            template: template.clone(),
            ..Container::default()
        };
        for variable in list(template, &["env"]) {
            let mut value = text(variable, &["value"]).to_owned();
            for (kind, field) in [("Secret", "secretKeyRef"), ("ConfigMap", "configMapKeyRef")] {
                if let Some(source) = get(variable, &["valueFrom", field]) {
                    let object = find(objects, kind, text(source, &["name"]))?;
                    value = String::from_utf8(content(object, text(source, &["key"]))?)?;
                }
            }
            container
                .env
                .insert(text(variable, &["name"]).to_owned(), value);
        }
        for mount in list(template, &["volumeMounts"]) {
            let (name, path) = (text(mount, &["name"]), text(mount, &["mountPath"]));
            let files = volumes
                .get(name)
                .ok_or_else(|| format!("volume {name} not found"))?;
            let sub_path = text(mount, &["subPath"]);
            if files.is_empty() {
                container.volumes.insert(path.to_owned(), name.to_owned());
            } else if sub_path.is_empty() {
                let mounted = files
                    .iter()
                    .map(|(file, bytes)| (format!("{path}/{file}"), bytes.clone()));
                container.files.extend(mounted);
            } else {
                let bytes = files
                    .get(sub_path)
                    .ok_or_else(|| format!("{name} has no {sub_path}"))?;
                container.files.insert(path.to_owned(), bytes.clone());
            }
        }
        containers.insert(text(template, &["name"]).to_owned(), container);
    }
    Ok(containers)
}

/// Returns the kind and name of each object that a volume mounts, with the volume field that refers to it.
pub fn sources(volume: &Value) -> impl Iterator<Item = (&'static str, &str, &Value)> {
    let projected = list(volume, &["projected", "sources"]);
    projected.iter().chain([volume]).filter_map(|entry| {
        let secret = entry.get("secret").map(|source| ("Secret", source));
        let (kind, source) = secret.or_else(|| Some(("ConfigMap", entry.get("configMap")?)))?;
        let name = source.get("secretName").or_else(|| source.get("name"))?;
        Some((kind, name.as_str()?, source))
    })
}

fn find<'a>(objects: &'a [Value], kind: &str, name: &str) -> Result<&'a Value, Error> {
    let found = objects.iter().find(|object| {
        text(object, &["kind"]).eq_ignore_ascii_case(kind)
            && text(object, &["metadata", "name"]) == name
    });
    found.ok_or_else(|| format!("{kind} {name} not found").into())
}

/// Returns the value of a key in a ConfigMap or Secret.
fn content(object: &Value, key: &str) -> Result<Vec<u8>, Error> {
    let value = |field| get(object, &[field, key]).and_then(Value::as_str);
    match (text(object, &["kind"]), value("data"), value("binaryData")) {
        ("ConfigMap", Some(plain), _) => Ok(plain.into()),
        (_, Some(encoded), _) | (_, _, Some(encoded)) => Ok(BASE64.decode(encoded)?),
        (kind, ..) => Err(format!("{kind} has no key {key}").into()),
    }
}
