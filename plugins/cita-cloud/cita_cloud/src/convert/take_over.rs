//! Converts a running chain that `runner_k8s` deployed, so that `kubectl chain take-over` can migrate its nodes.
//!
//! Both tools use the same folders, labels and Service names. The existing Services therefore select both the old and the new pods. For
//! that reason, the converted chain creates no Services of its own until all nodes are migrated.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;
use chain_plugin_sdk::serde_json::{Value, json};
use chain_plugin_sdk::{Blob, Diagnostics, error};
use cita_cloud_service::RELEASE;
use plugin_pods::take_over::{REPLACES, set};
use plugin_yaml::Node;
use toml::de::DeTable;

use super::cloud_config::value;
use super::split_tag;
use crate::names;
use crate::roles::ROLES;

const CODE: &str = "take-over";
const USAGE: &str = "in the folder of create_k8s_config.py, run: kubectl get -f CHAIN.yaml -o yaml > live.yaml && kubectl chain convert \
    service-config.toml live.yaml cita-cloud/CHAIN/node0/genesis.toml cita-cloud/CHAIN/node0/init_sys_config.toml";
const PREPARE: &str = pod_script::include!("take_over/prepare.sh");

/// The genesis settings. Each entry maps a setting in one of the two genesis files to an option of the chain.
const GENESIS: [(&str, &str); 6] = [
    ("timestamp", "/services/controller/options/genesisTimestamp"),
    ("prevhash", "/services/controller/options/prevhash"),
    ("chain_id", "/services/controller/options/chainId"),
    (
        "block_interval",
        "/services/controller/options/blockInterval",
    ),
    ("admin", "/options/superAdmin"),
    ("validators", "/options/authorities"),
];

fn refuse(message: impl Into<String>) -> Diagnostics {
    vec![error(CODE, "", message.into()).hint(USAGE)]
}

fn text<'a>(object: &'a Value, pointer: &str) -> &'a str {
    let value = object.pointer(pointer);
    value.and_then(Value::as_str).unwrap_or_default()
}

fn list<'a>(object: &'a Value, pointer: &str) -> &'a [Value] {
    let value = object.pointer(pointer);
    value.and_then(Value::as_array).map_or(&[], Vec::as_slice)
}

/// Finds a container or a volume of a Deployment by name. `field` is either `containers` or `volumes`.
fn in_pod<'a>(deployment: &'a Value, field: &str, name: &str) -> &'a Value {
    let mut entries = list(deployment, &format!("/spec/template/spec/{field}")).iter();
    let entry = entries.find(|entry| text(entry, "/name") == name);
    entry.unwrap_or(&Value::Null)
}

/// The objects of the chain in its cluster.
struct Objects(Vec<Value>);

impl Objects {
    fn find(&self, kind: &str, name: &str) -> Option<&Value> {
        let mut all = self.0.iter();
        all.find(|object| text(object, "/kind") == kind && text(object, "/metadata/name") == name)
    }

    /// Returns the chain's Deployments, sorted by node, and the chain's name.
    fn deployments(&self) -> Result<(Vec<&Value>, &str), Diagnostics> {
        let all = self
            .0
            .iter()
            .filter(|object| text(object, "/kind") == "Deployment");
        let chains = all.map(|object| text(object, "/metadata/labels/chain_name"));
        let chains: Vec<&str> = chains.filter(|name| !name.is_empty()).collect();
        let first = chains.first().copied();
        let Some(chain) = first.filter(|first| chains.iter().all(|name| name == first)) else {
            return Err(refuse("expected the Deployments of exactly one chain"));
        };
        if self.find("Service", &names::rpc(chain)).is_none() {
            return Err(refuse(format!(
                "service {} not found; only chains from `local_cluster` can be taken over",
                names::rpc(chain)
            )));
        }
        let deployments = (0..chains.len()).map(|number| {
            let name = format!("{chain}-{number}");
            let found = self.find("Deployment", &name);
            found.ok_or_else(|| refuse(format!("deployment {name} not found")))
        });
        Ok((deployments.collect::<Result<_, _>>()?, chain))
    }

    /// Reads one data entry (`key`) from a Secret. The Secret is identified by the Deployment's volume that mounts it.
    fn secret(&self, deployment: &Value, volume: &str, key: &str) -> Result<String, Diagnostics> {
        let name = text(in_pod(deployment, "volumes", volume), "/secret/secretName");
        let secret = self.find("Secret", name).unwrap_or(&Value::Null);
        let bytes = STANDARD.decode(text(secret, &format!("/data/{key}")));
        let decoded = bytes.ok().and_then(|bytes| String::from_utf8(bytes).ok());
        let decoded = decoded.filter(|text| !text.is_empty());
        decoded.ok_or_else(|| refuse(format!("secret `{name}` with the key {key} not found")))
    }

    /// Returns the entry of a node under `spec.nodes`.
    fn node(&self, deployment: &Value, folder: &str) -> Result<Value, Diagnostics> {
        let volume = in_pod(deployment, "volumes", "datadir");
        let claim = text(volume, "/persistentVolumeClaim/claimName");
        let mut mounts = list(in_pod(deployment, "containers", "kms"), "/volumeMounts").iter();
        if claim.is_empty() || !mounts.any(|mount| text(mount, "/subPath") == folder) {
            let name = text(deployment, "/metadata/name");
            return Err(refuse(format!(
                "deployment {name} does not mount the folder {folder} of a PVC"
            )));
        }
        Ok(json!({
            "storage": {"claim": claim},
            "services": {
                "kms": {"options": {
                    "databaseFile": format!("{folder}/kms.db"),
                    "password": self.secret(deployment, "kms-key", "key_file")?,
                }},
                "network": {"options": {"key": self.secret(deployment, "network-key", "network-key")?}},
                "stack": {"options": {
                    "deviceCertificate": format!("{folder}/config/cert.pem"),
                    "deviceKeyFile": format!("{folder}/config/key.pem"),
                }},
            },
        }))
    }
}

/// Changes a converted spec so that it continues a running chain. The `files` contain the Kubernetes objects and the two genesis files of
/// the running chain.
pub fn apply(chain: &mut Value, files: &[Blob]) -> Result<Diagnostics, Diagnostics> {
    let mut spec = chain.get("spec").cloned().unwrap_or_default();
    if text(&spec, "/release") != RELEASE {
        let message = format!("only chains of release {RELEASE} can be taken over");
        return Err(vec![error(CODE, "", message)]);
    }
    let objects = read(&mut spec, files)?;
    let (deployments, name) = objects.deployments()?;
    let validators = text(&spec, "/options/authorities").split(',').count();
    if validators != deployments.len() {
        return Err(refuse(format!(
            "the chain has {validators} validators, but the objects have {} Deployments",
            deployments.len()
        )));
    }
    let (mut nodes, mut patches) = (Vec::new(), Vec::new());
    for (number, deployment) in deployments.iter().enumerate() {
        check_images(&spec, deployment)?;
        let folder = format!("cita-cloud/{name}/node{number}");
        nodes.push(objects.node(deployment, &folder)?);
        patches.push(patch(text(deployment, "/metadata/name"), &folder));
    }
    for (container, option) in [("debug", "needDebug"), ("monitor-process", "needMonitor")] {
        let mut all = deployments.iter();
        if all.any(|deployment| !in_pod(deployment, "containers", container).is_null()) {
            set(&mut spec, &format!("/options/{option}"), json!(true));
        }
    }
    let rpc = objects.find("Service", &names::rpc(name));
    let port = rpc.and_then(|rpc| rpc.pointer("/spec/ports/0/nodePort"));
    let expose = port.map_or_else(
        || json!({"type": "ClusterIP"}),
        |port| json!({"type": "NodePort", "port": port}),
    );
    set(&mut spec, "/expose", expose);
    set(&mut spec, "/options/originalServices", json!(true));
    // Applications must keep their access when the chain's own Services replace the old ones.
    set(&mut spec, "/options/publishExecutor", json!(true));
    set(&mut spec, "/options/clientsFrom", json!("anywhere"));
    set(&mut spec, "/nodes", json!(nodes));
    set(&mut spec, "/patches", json!(patches));
    set(&mut spec, "/stopped", json!(true));
    *chain = json!({"metadata": {"name": name}, "spec": spec});
    Ok(Diagnostics::new())
}

/// Parses the input files. Copies the genesis settings into `spec`, and returns the Kubernetes objects that the files contain.
fn read(spec: &mut Value, files: &[Blob]) -> Result<Objects, Diagnostics> {
    let (mut objects, mut tables) = (Vec::new(), Vec::new());
    for file in files {
        let content = str::from_utf8(&file.bytes).unwrap_or_default();
        if let Ok(table) = DeTable::parse(content) {
            tables.push(table.into_inner());
            continue;
        }
        let tree = Node::parse(content).map(|tree| tree.json());
        let tree = tree.map_err(|fault| refuse(format!("{}: {fault}", file.name)))?;
        objects.extend_from_slice(list(&tree, "/items"));
        objects.push(tree);
    }
    for (key, option) in GENESIS {
        let found = tables.iter().find_map(|table| value(table, key));
        let message = || format!("no file has the genesis setting `{key}`");
        set(spec, option, found.ok_or_else(|| refuse(message()))?);
    }
    Ok(Objects(objects))
}

/// Refuses a Deployment whose images differ from those of `service-config.toml`.
fn check_images(spec: &Value, deployment: &Value) -> Result<(), Diagnostics> {
    for (role, _) in ROLES {
        let running = text(in_pod(deployment, "containers", role), "/image");
        let (repository, tag) = split_tag(running);
        let is_same = match text(spec, &format!("/services/{role}/image")) {
            "" => {
                let plugin = text(spec, &format!("/services/{role}/plugin"));
                tag.is_none() && repository.rsplit('/').next() == Some(plugin)
            }
            image => image == running,
        };
        if !is_same {
            let name = text(deployment, "/metadata/name");
            let message = format!(
                "deployment {name} runs `{running}` as {role}, which differs from service-config.toml"
            );
            let hint = "set the running image in service-config.toml";
            return Err(vec![error(CODE, "", message).hint(hint)]);
        }
    }
    Ok(())
}

/// Returns a patch that makes a node's StatefulSet replace the Deployment of the same name. If the user renames the chain, the patch no
/// longer matches and the host rejects the patch. This is intended, because a renamed chain would use different folders.
fn patch(name: &str, folder: &str) -> Value {
    let script = PREPARE.lines().filter(|line| !line.starts_with('#'));
    let script: String = script.flat_map(|line| [line, "\n"]).collect();
    // Remove the readiness probe. The default probe waits for a block, but the original Services route only to ready pods, so the node
    // would never receive a block.
    let consensus = json!({"name": "consensus", "readinessProbe": null});
    let init = json!({
        "name": "chain-init",
        "command": [
            "sh", "-c", script, "sh", format!("/chain/volumes/data/{folder}"),
            "sh", "/chain/seed.sh", "/chain/manifest",
        ],
    });
    json!({
        "target": {"kind": "StatefulSet", "name": name},
        "patch": {
            "metadata": {"annotations": {REPLACES: format!("deployment/{name}")}},
            "spec": {"template": {"spec": {"initContainers": [init], "containers": [consensus]}}},
        },
    })
}
