//! Converts one node's `config.toml`, as written by `cloud-config` 6.7, to the spec of its chain.
//!
//! The file lists all nodes. The folders of all nodes must have the same parent folder. The spec imports each node's account and
//! certificate from the node's folder, so that the chain keeps the same validators. An unknown section is an error, because it indicates
//! another release.

use std::collections::BTreeMap;

use chain_plugin_sdk::serde_json::{Map, Value, json};
use chain_plugin_sdk::{Blob, Diagnostic, Diagnostics, Severity, error, warning};
use cita_cloud_service::{STACK, v6};
use toml::de::{DeTable, DeValue};

/// The format name for the files of `cloud-config`.
pub const CLOUD_CONFIG: &str = "cloud-config";

/// The known sections of `config.toml`. If a section selects a plugin, its entry also has the role and the name of that plugin.
const SECTIONS: [(&str, Option<(&str, &str)>); 8] = [
    ("network_zenoh", Some(("network", "network_zenoh"))),
    (
        "consensus_overlord",
        Some(("consensus", "consensus_overlord")),
    ),
    ("consensus_raft", Some(("consensus", "consensus_raft"))),
    ("executor_evm", Some(("executor", "executor_evm"))),
    ("storage_opendal", Some(("storage", "storage_opendal"))),
    ("controller", Some(("controller", "controller_hsm"))),
    ("genesis_block", None),
    ("system_config", None),
];

/// The settings that become options, as (section, key, role, option). An empty role means the stack.
const SETTINGS: [(&str, &str, &str, &str); 10] = [
    (
        "genesis_block",
        "timestamp",
        "controller",
        "genesisTimestamp",
    ),
    ("genesis_block", "prevhash", "controller", "prevhash"),
    ("system_config", "chain_id", "controller", "chainId"),
    (
        "system_config",
        "block_interval",
        "controller",
        "blockInterval",
    ),
    ("system_config", "block_limit", "controller", "blockLimit"),
    ("system_config", "quota_limit", "controller", "quotaLimit"),
    ("system_config", "validators", "controller", "validators"),
    ("system_config", "admin", "", "superAdmin"),
    ("controller", "is_danger", "controller", "danger"),
    (
        "controller",
        "tx_persistence",
        "controller",
        "txPersistence",
    ),
];

/// Maps the settings in the `cloud_storage` table to options. The secret access key is omitted, because the user must pass it as a file.
const CLOUD_STORAGE: [(&str, &str); 6] = [
    ("service_type", "backend"),
    ("endpoint", "endpoint"),
    ("bucket", "bucket"),
    ("root", "root"),
    ("region", "region"),
    ("access_key_id", "accessKeyId"),
];

/// Converts one node's `config.toml` to a chain spec.
pub fn read(files: &[Blob]) -> Result<(String, Diagnostics), Diagnostics> {
    let [file] = files else {
        let message = format!("expected one file, got {}", files.len());
        let hint = "pass the config.toml of one node; that file lists all other nodes";
        return Err(vec![error(CLOUD_CONFIG, "", message).hint(hint)]);
    };
    let reader = Reader { name: &file.name };
    let text = str::from_utf8(&file.bytes)
        .map_err(|_| reader.refuse("", "the file is not valid UTF-8"))?;
    let root = DeTable::parse(text)
        .map_err(|fault| reader.refuse("", format!("invalid TOML: {}", fault.message())))?;
    let root = root.get_ref();
    let mut services: BTreeMap<&str, (&str, Map<String, Value>)> = BTreeMap::new();
    for (key, _) in root {
        let name: &str = key.get_ref().as_ref();
        let Some((_, plugin)) = SECTIONS.iter().find(|(known, _)| *known == name) else {
            let line = text.get(..key.span().start).unwrap_or_default();
            let line = line.matches('\n').count().saturating_add(1);
            let why = format!(
                "line {line}: release {} has no such section; the file is from another release",
                v6::RELEASE
            );
            return Err(reader.refuse(&format!("/{name}"), why));
        };
        if let Some((role, plugin)) = plugin {
            services.insert(*role, (*plugin, Map::new()));
        }
    }
    let section = |name: &str| root.get(name)?.get_ref().as_table();
    let mut stack = Map::new();
    for (table, key, role, option) in SETTINGS {
        let Some(value) = section(table).and_then(|table| value(table, key)) else {
            continue;
        };
        let options = match services.get_mut(role) {
            Some((_, options)) => options,
            None if role.is_empty() => &mut stack,
            None => continue,
        };
        let value = match (option, value) {
            // `cloud-config` writes the address without `0x`.
            ("superAdmin", Value::String(text)) => {
                json!(format!("0x{}", text.trim_start_matches("0x")))
            }
            (_, value) => value,
        };
        options.insert(option.to_owned(), value);
    }
    let storage = section("storage_opendal")
        .map(storage_options)
        .unwrap_or_default();
    let is_local = !storage.contains_key("backend");
    if let Some((_, options)) = services.get_mut("storage") {
        options.extend(storage);
    }
    let version = section("system_config").and_then(|table| value(table, "version"));
    if version.is_some_and(|version| version != 0) {
        return Err(reader.refuse("/system_config/version", "only version 0 is supported"));
    }
    let network = section("network_zenoh")
        .ok_or_else(|| reader.refuse("/network_zenoh", "the section is missing"))?;
    if let (Some(authority), Some((_, options))) =
        (value(network, "ca_cert"), services.get_mut("network"))
    {
        options.insert("authorityCertificate".to_owned(), authority);
    }
    let (chain, nodes) = reader.nodes(network)?;
    // CITA-Cloud's quick start names nodes `CHAIN-node0`. Keep those names, because the certificates contain them.
    let mut names = nodes.iter().map(|node| node.get("name")).enumerate();
    if names.any(|(place, name)| name == Some(&json!(format!("node{place}")))) {
        stack.insert("wholeNodeNames".to_owned(), json!(true));
    }
    let services: Map<String, Value> = services
        .into_iter()
        .map(|(role, (plugin, options))| {
            (
                role.to_owned(),
                json!({"plugin": plugin, "options": options}),
            )
        })
        .collect();
    let chain = json!({
        "metadata": {"name": chain},
        "spec": {
            "stack": STACK, "release": v6::RELEASE,
            "options": stack, "nodes": nodes, "services": services,
        },
    });
    Ok((chain.to_string(), notes(is_local)))
}

/// Returns the storage options for the object store and the exporter, if they are configured.
fn storage_options(section: &DeTable<'_>) -> Map<String, Value> {
    let given = |table: &str, key: &str, option: &str| {
        let value = value(section.get(table)?.get_ref().as_table()?, key)?;
        (value != "").then(|| (option.to_owned(), value))
    };
    let cloud = CLOUD_STORAGE
        .iter()
        .filter_map(|(key, option)| given("cloud_storage", key, option));
    cloud
        .chain(given("exporter", "base_path", "exporter"))
        .collect()
}

/// Returns the notes that the user must read before starting the converted chain.
fn notes(is_local: bool) -> Diagnostics {
    let mut notes = vec![Diagnostic {
        severity: Severity::Info,
        ..warning(
            CLOUD_CONFIG,
            "",
            "accounts and certificates are read from the node directories next to this one; stop the original nodes first, \
             because an identity must never run twice (see docs/guides/migrate-runner-k8s.md)",
        )
    }];
    if !is_local {
        let message = "the object store's secret access key is not imported from the file";
        let hint = "pass the key with `--storage-secret-access-key-file FILE`";
        notes.push(warning(CLOUD_CONFIG, "/storage_opendal/cloud_storage", message).hint(hint));
    }
    notes
}

/// Converts a scalar to JSON, and an array of strings to a comma-separated string. Returns `None` for other values.
pub(super) fn value(table: &DeTable<'_>, key: &str) -> Option<Value> {
    match table.get(key)?.get_ref() {
        DeValue::String(text) => Some(json!(&**text)),
        DeValue::Integer(number) => Some(json!(number.as_str().parse::<u64>().ok()?)),
        DeValue::Array(list) => {
            let texts: Option<Vec<&str>> =
                list.iter().map(|item| item.get_ref().as_str()).collect();
            Some(json!(texts?.join(",")))
        }
        DeValue::Boolean(flag) => Some(json!(flag)),
        _ => None,
    }
}

struct Reader<'a> {
    name: &'a str,
}

impl Reader<'_> {
    fn refuse(&self, path: &str, why: impl std::fmt::Display) -> Diagnostics {
        let colon = if path.is_empty() { "" } else { ": " };
        let message = format!("{}: {path}{colon}{why}", self.name);
        vec![error(CLOUD_CONFIG, path, message)]
    }

    /// Returns the chain's name and the spec entries of all nodes. Each node's domain and folder are named `<chain>-<suffix>`.
    fn nodes(&self, network: &DeTable<'_>) -> Result<(String, Vec<Value>), Diagnostics> {
        let domain = |table: &DeTable<'_>| match value(table, "domain") {
            Some(Value::String(domain)) => Some(domain),
            _ => None,
        };
        let own = domain(network)
            .ok_or_else(|| self.refuse("/network_zenoh/domain", "missing required key"))?;
        let peers = network
            .get("peers")
            .and_then(|peers| peers.get_ref().as_array());
        let peers = peers.into_iter().flatten();
        let peers = peers.filter_map(|peer| domain(peer.get_ref().as_table()?));
        let chain = own
            .rsplit_once('-')
            .map_or("", |(chain, _)| chain)
            .to_owned();
        let mut short = Vec::new();
        for full in peers.chain([own.clone()]) {
            let rest = full
                .strip_prefix(&chain)
                .and_then(|rest| rest.strip_prefix('-'));
            let Some(rest) = rest.filter(|rest| !chain.is_empty() && !rest.is_empty()) else {
                let why = format!("`{full}` and `{own}` do not begin with the same chain name");
                return Err(self.refuse("/network_zenoh/peers", why));
            };
            short.push(rest.to_owned());
        }
        // Sort numeric names first, in numeric order.
        short.sort_by_key(|name| (name.parse::<u32>().unwrap_or(u32::MAX), name.clone()));
        let nodes = short.iter().enumerate().map(|(place, name)| {
            let folder = format!("../{chain}-{name}");
            let mut node = json!({"services": {
                "crypto": {"options": {
                    "privateKeyFile": format!("{folder}/private_key"),
                    "nodeAddress": format!("{folder}/node_address"),
                }},
                "network": {"options": {"configFile": format!("{folder}/config.toml")}},
            }});
            // Omit the name if it equals the node's index, because unnamed nodes are numbered from 0.
            if *name != place.to_string()
                && let Some(node) = node.as_object_mut()
            {
                node.insert("name".to_owned(), json!(name));
            }
            node
        });
        Ok((chain.clone(), nodes.collect()))
    }
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::serde_json::from_str;

    use super::*;

    const CONFIG: &str = r#"
[network_zenoh]
domain = "demo-1"
ca_cert = """
-----BEGIN CERTIFICATE-----
"""
peers = [{ protocol = "quic", port = 40000, domain = "demo-10" }, { protocol = "quic", port = 40000, domain = "demo-0" }]

[consensus_raft]
grpc_listen_port = 50001

[storage_opendal.cloud_storage]
service_type = "s3"
bucket = "blocks"
root = ""

[storage_opendal.exporter]
base_path = "http://bridge.example"

[genesis_block]
timestamp = 1700000000000

[system_config]
admin = "8f81961f263f45f88230375623394c9301c033e7"
block_interval = 3
validators = ["0b", "0a"]
version = 0

[controller]
is_danger = false
"#;

    fn read_text(text: &str) -> Result<Value, Diagnostic> {
        let file = Blob {
            name: "config.toml".to_owned(),
            bytes: text.as_bytes().to_vec(),
        };
        let read = read(&[file]).map_err(|mut faults| faults.remove(0));
        read.map(|(chain, _)| from_str(&chain).unwrap())
    }

    #[test]
    fn a_node_tells_of_the_whole_chain() {
        let chain = read_text(CONFIG).unwrap();
        assert_eq!(chain["metadata"]["name"], "demo");
        let spec = &chain["spec"];
        let admin = "0x8f81961f263f45f88230375623394c9301c033e7";
        assert_eq!(spec["options"], json!({"superAdmin": admin}));
        let controller = json!({"genesisTimestamp": 1_700_000_000_000_u64, "blockInterval": 3, "danger": false, "validators": "0b,0a"});
        assert_eq!(spec["services"]["controller"]["options"], controller);
        assert_eq!(spec["services"]["consensus"]["plugin"], "consensus_raft");
        let storage =
            json!({"backend": "s3", "bucket": "blocks", "exporter": "http://bridge.example"});
        assert_eq!(spec["services"]["storage"]["options"], storage);
        let nodes = spec["nodes"].as_array().unwrap();
        assert_eq!(nodes.len(), 3);
        assert_eq!(
            (nodes[1].get("name"), &nodes[2]["name"]),
            (None, &json!("10"))
        );
        let key = &nodes[1]["services"]["crypto"]["options"]["privateKeyFile"];
        assert_eq!(key, "../demo-1/private_key");
    }

    #[test]
    fn nodes_of_the_quick_start_keep_the_names_in_their_certificates() {
        let chain = read_text(&CONFIG.replace("demo-", "demo-node")).unwrap();
        assert_eq!(chain["spec"]["options"]["wholeNodeNames"], true);
        assert_eq!(chain["spec"]["nodes"][1]["name"], "node1");
    }

    #[test]
    fn a_section_of_another_release_is_refused_with_its_place() {
        let text = format!("{CONFIG}\n[kms_sm]\nkms_port = 50005\n");
        let fault = read_text(&text).unwrap_err();
        assert_eq!(fault.path, "/kms_sm");
        assert!(
            fault.message.contains("line 32: release 6.7"),
            "{}",
            fault.message
        );
        let fault = read_text(&CONFIG.replace("demo-10", "other-1")).unwrap_err();
        assert_eq!(fault.path, "/network_zenoh/peers");
        let fault = read_text(&CONFIG.replace("version = 0", "version = 1")).unwrap_err();
        assert_eq!(fault.path, "/system_config/version");
    }
}
