//! Recovers the content of a key Secret from running pods that have mounted it. The mounted files remain after the Secret is deleted.

use std::time::Duration;

use chain_model::object::{get, list, text};
use serde_json::Value;

use crate::exec::{ExecRequest, exec};
use crate::labels::{CHAIN, meta};
use crate::live::is_terminating;
use crate::request::ListQuery;
use crate::{ClusterError, Connection};

const INIT_CONTAINER: &str = "chain-init";
const MANIFEST_PATH: &str = "/chain/manifest";
/// Where the init container mounts the root of each volume.
const VOLUMES_PATH: &str = "/chain/volumes/";
const TIMEOUT: Duration = Duration::from_secs(20);

/// Returns whether a pod, or a workload's pod, uses a Secret.
pub fn uses(object: &Value, secret: &str) -> bool {
    match object {
        Value::Array(items) => items.iter().any(|item| uses(item, secret)),
        Value::Object(fields) => fields.iter().any(|(key, field)| match key.as_str() {
            "secret" | "secretKeyRef" => source_name(field) == secret,
            _ => uses(field, secret),
        }),
        _ => false,
    }
}

fn source_name(source: &Value) -> &str {
    let name = source.get("secretName").or(source.get("name"));
    name.and_then(Value::as_str).unwrap_or_default()
}

/// Returns the chain's running pods that use the given Secret. Searches only the connection's namespace.
pub async fn holders(
    connection: &Connection,
    chain: &str,
    secret: &str,
) -> Result<Vec<Value>, ClusterError> {
    let labels = format!("{CHAIN}={chain}");
    let query = ListQuery {
        labels: &labels,
        ..ListQuery::default()
    };
    let kind = connection.kind_of("v1", "Pod").await?;
    let mut pods = connection.list(&kind, &connection.namespace, query).await?;
    pods.retain(|pod| {
        text(pod, &["status", "phase"]) == "Running" && !is_terminating(pod) && uses(pod, secret)
    });
    Ok(pods)
}

/// One data entry of a Secret or `ConfigMap`, mounted as a file in a volume.
struct Entry<'a> {
    volume: &'a str,
    object: &'a str,
    key: &'a str,
    path: &'a str,
}

/// Returns the Secret or `ConfigMap` entries that a pod mounts as files. `kind` selects the type: `secret` or `configMap`.
fn entries<'a>(pod: &'a Value, kind: &'a str) -> impl Iterator<Item = Entry<'a>> {
    list(pod, &["spec", "volumes"])
        .iter()
        .flat_map(move |volume| {
            let holders = list(volume, &["projected", "sources"])
                .iter()
                .chain([volume]);
            holders
                .filter_map(move |holder| holder.get(kind))
                .flat_map(move |source| {
                    list(source, &["items"]).iter().map(move |item| Entry {
                        volume: text(volume, &["name"]),
                        object: source_name(source),
                        key: text(item, &["key"]),
                        path: text(item, &["path"]),
                    })
                })
        })
}

fn containers(pod: &Value) -> impl Iterator<Item = &Value> {
    ["containers", "initContainers"]
        .into_iter()
        .flat_map(|key| list(pod, &["spec", key]))
}

/// Finds the containers that mount a file of a volume. Returns the name of each container and the file's path inside it.
fn places<'a>(pod: &'a Value, volume: &str, path: &str) -> Vec<(&'a str, String)> {
    let mounts = containers(pod).flat_map(|container| {
        let mounts = list(container, &["volumeMounts"]).iter();
        mounts.map(move |mount| (text(container, &["name"]), mount))
    });
    let places = mounts
        .filter(|(_, mount)| text(mount, &["name"]) == volume)
        .filter_map(|(container, mount)| {
            let rest = std::path::Path::new(path)
                .strip_prefix(text(mount, &["subPath"]))
                .ok()?;
            let full = format!(
                "{}/{}",
                text(mount, &["mountPath"]),
                rest.to_str()?.replace('\\', "/")
            );
            Some((container, full.trim_end_matches('/').to_owned()))
        });
    places.collect()
}

/// Finds where the init container has copied the file at the path `source`. Returns the target volume and the path in that volume.
async fn copy_of(connection: &Connection, pod: &Value, source: &str) -> Option<(String, String)> {
    let is_manifest = |entry: &Entry<'_>| {
        places(pod, entry.volume, entry.path).contains(&(INIT_CONTAINER, MANIFEST_PATH.to_owned()))
    };
    let entry = entries(pod, "configMap").find(is_manifest)?;
    let kind = connection.kind_of("v1", "ConfigMap").await.ok()?;
    let object = connection
        .get(&kind, meta(pod, "namespace"), entry.object)
        .await
        .ok()??;
    let target = text(&object, &["data", entry.key])
        .lines()
        .find_map(|line| {
            let (_, target) = line.split_once(&format!("\t{source}\t"))?;
            target.strip_prefix(VOLUMES_PATH)?.split_once('/')
        });
    target.map(|(volume, path)| (volume.to_owned(), path.to_owned()))
}

/// Reads one entry of a Secret from its mounted file in a pod. Returns `None` if no running container has that file.
pub async fn read(
    connection: &Connection,
    pod: &Value,
    secret: &str,
    key: &str,
) -> Option<Vec<u8>> {
    let mut commands = Vec::new();
    for entry in entries(pod, "secret").filter(|entry| entry.object == secret && entry.key == key) {
        for (container, path) in places(pod, entry.volume, entry.path) {
            let found = match container {
                INIT_CONTAINER => copy_of(connection, pod, &path)
                    .await
                    .map(|(volume, path)| places(pod, &volume, &path)),
                _ => Some(vec![(container, path)]),
            };
            commands.extend(
                found
                    .into_iter()
                    .flatten()
                    .map(|(container, path)| (container, "cat", path)),
            );
        }
    }
    for container in containers(pod) {
        let variables = list(container, &["env"]).iter().filter(|variable| {
            let source = get(variable, &["valueFrom", "secretKeyRef"]).unwrap_or_default();
            source_name(source) == secret && text(source, &["key"]) == key
        });
        commands.extend(variables.map(|variable| {
            (
                text(container, &["name"]),
                "printenv",
                text(variable, &["name"]).to_owned(),
            )
        }));
    }
    for (container, program, argument) in commands
        .into_iter()
        .filter(|(container, ..)| *container != INIT_CONTAINER)
    {
        let request = ExecRequest {
            namespace: meta(pod, "namespace").to_owned(),
            pod: meta(pod, "name").to_owned(),
            container: container.to_owned(),
            command: vec![program.to_owned(), argument],
            stdin: Vec::new(),
            timeout: TIMEOUT,
        };
        if let Ok(mut output) = exec(&connection.client, &request).await
            && output.code == 0
        {
            output
                .stdout
                .pop_if(|last| program == "printenv" && *last == b'\n');
            return Some(output.stdout);
        }
    }
    None
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn a_file_is_found_through_any_mount_of_its_volume() {
        let mount =
            |at: &str, folder: &str| json!({"name": "data", "mountPath": at, "subPath": folder});
        let mounts = [
            mount("/all", ""),
            mount("/db", "kms"),
            mount("/key", "kms/key"),
            mount("/other", "km"),
        ];
        let pod = json!({"spec": {"containers": [{"name": "kms", "volumeMounts": mounts}]}});
        let paths: Vec<String> = places(&pod, "data", "kms/key")
            .into_iter()
            .map(|(_, path)| path)
            .collect();
        assert_eq!(paths, ["/all/kms/key", "/db/key", "/key"]);
    }
}
