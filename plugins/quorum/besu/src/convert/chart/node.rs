//! Reads one release of the chart `besu-node` from its StatefulSet, and from the objects that its pod mounts.

use std::collections::BTreeSet;

use chain_plugin_sdk::container::Variable;
use chain_plugin_sdk::{Diagnostics, error};
use quorum_formats::besu_releases::{self, Feature};
use quorum_formats::enode::NodeId;
use quorum_formats::live_objects::{Container, LiveObjects, below, items, template_labels, text};
use quorum_formats::node_key::NodeKey;
use quorum_formats::yaml::Node;
use quorum_service::external_key::DRIVER;
use quorum_service::take_over::REPLACES;
use serde_json::{Map, Value, json};

use super::{EXPORT_HINT, command};
use crate::convert::permissions::{DEFAULT_FILE, Enforced, Lists};
use crate::convert::translation::{Omission, Translation, is_of_the_pod, join};
use crate::convert::{CODE, config_file, is_administrative, served_apis};
use crate::settings::{ACCOUNTS_FILE, NODES_FILE, Setting, Settings};

/// The pod labels that the host sets to its own values.
const OWN_LABELS: [&str; 4] = ["component", "instance", "managed-by", "name"];

/// The name of the chart's init container that changes the owner of the volume. The new pod runs as the user who then owns the volume.
const PERMISSION_FIX: &str = "volume-permission-besu";

/// Besu's minimum gas price without a profile, in wei.
const DEFAULT_GAS_PRICE: u64 = 1000;

const JOIN_HINT: &str = "change the release first, or replace the node instead: see \
    docs/guides/migrate-besu.md#move-a-running-network";

/// A running node.
pub struct OldNode {
    /// The name of the Helm release.
    pub name: String,
    /// The name of the StatefulSet and of its Service.
    pub workload: String,
    pub namespace: String,
    pub image: String,
    pub id: NodeId,
    /// The options that give the new node its key.
    pub key_options: Map<String, Value>,
    pub genesis: String,
    /// The name of the PVC.
    pub claim: String,
    /// The enode URLs of the node's static nodes and bootnodes.
    pub peers: Vec<String>,
    /// The JSON-RPC namespaces that the node serves to other pods. WebSocket adds no administrative ones.
    pub apis: BTreeSet<String>,
    pub enforced: Enforced,
    /// The enforced lists, as far as the objects include them.
    pub lists: Lists,
    pub pull_secrets: Vec<String>,
    pub translation: Translation,
    /// The `image`, `resources` and `env` fields for the Besu container.
    pub container: Map<String, Value>,
    pub storage: Map<String, Value>,
    pub placement: Map<String, Value>,
    /// The parts of the old pod's template that the new pod keeps.
    template: Value,
}

fn json_of(node: &Node, path: &[&str]) -> Option<Value> {
    let value: Value = below(node, path)?.read().ok()?;
    (value != json!({}) && !value.is_null()).then_some(value)
}

/// Returns the settings in the container's command, if it only starts Besu. Joins the values of a repeated flag, as Besu does.
fn command_settings(container: &Container<'_>) -> Option<Vec<Setting>> {
    let words = command::arguments(&container.command_line().collect::<Vec<_>>())?;
    let mut settings: Vec<Setting> = Vec::new();
    for setting in Settings::new(&words, &[]).0 {
        if !setting.name.starts_with('-') || setting.name.contains(['$', ' ']) {
            return None;
        }
        match settings.iter_mut().find(|first| first.flag == setting.flag) {
            Some(first) => {
                *first =
                    Setting::argument(&first.name, &format!("{},{}", first.text(), setting.text()));
            }
            None => settings.push(setting),
        }
    }
    Some(settings)
}

/// Reads the enforced lists from the mounted files, or else from a volume with Besu's default file. The chart has such a volume.
fn exported_lists(container: &Container<'_>, settings: &Settings) -> Lists {
    let read = |flag| {
        let path = settings.get(flag).map_or(DEFAULT_FILE, Setting::text);
        let name = path.rsplit('/').next().unwrap_or(path);
        let text = container
            .file(path)
            .or_else(|| container.unmounted_file(name));
        let lists = Lists::parse(&text?);
        lists.filter(|_| settings.enables(flag))
    };
    Lists {
        accounts: read(ACCOUNTS_FILE).unwrap_or_default().accounts,
        nodes: read(NODES_FILE).unwrap_or_default().nodes,
    }
}

impl OldNode {
    /// Returns the node, or all reasons why it cannot be taken over.
    pub fn read(set: &Node, live: &LiveObjects) -> Result<Self, Diagnostics> {
        let workload = text(set, &["metadata", "name"]).unwrap_or_default();
        let fault = |problem: String, hint: &str| {
            error(CODE, "", format!("statefulset/{workload} {problem}")).hint(hint)
        };
        let lacks = |what: &str| {
            vec![fault(
                format!("needs {what}, which the objects do not include"),
                EXPORT_HINT,
            )]
        };
        let pod = below(set, &["spec", "template", "spec"]).unwrap_or(set);
        let names = |key| {
            items(pod, &[key])
                .iter()
                .filter_map(|entry| text(entry, &["name"]))
        };
        let main = names("containers").find(|name| name.ends_with("besu"));
        let container = main.and_then(|name| Container::find(set, name, live));
        let container = container.ok_or_else(|| lacks("a Besu container"))?;
        let others = names("containers").chain(names("initContainers"));
        let others = others.filter(|name| Some(*name) != main && *name != PERMISSION_FIX);
        let mut faults: Diagnostics = others
            .map(|name| {
                fault(
                    format!("has the container {name}, which the chain cannot run"),
                    JOIN_HINT,
                )
            })
            .collect();
        if below(set, &["spec", "replicas"]).and_then(Node::number) > Some(1) {
            faults.push(fault(
                "has several replicas".to_owned(),
                "scale it to one replica",
            ));
        }
        let Some(arguments) = command_settings(&container) else {
            faults.push(fault(
                "runs a script that does more than start Besu".to_owned(),
                JOIN_HINT,
            ));
            return Err(faults);
        };
        let (variables, env) = environment(&container);
        let mut settings = Settings([arguments, Settings::new(&[], &variables).0].concat());
        let computed = settings
            .0
            .iter()
            .filter(|setting| setting.text().contains('$') && !is_of_the_pod(&setting.flag));
        faults.extend(computed.map(|setting| {
            fault(
                format!("computes {} when it starts", setting.name),
                JOIN_HINT,
            )
        }));
        if !items(container.node(), &["envFrom"]).is_empty() {
            faults.push(fault(
                "has `envFrom`, which the new pod would lack".to_owned(),
                JOIN_HINT,
            ));
        }
        // Besu's image has variables for these hosts, which override a configuration file.
        let mut with_image = settings.clone();
        with_image.0.extend(
            ["rpc-http-host", "rpc-ws-host"].map(|flag| Setting::argument(flag, "0.0.0.0")),
        );
        if let Some(path) = settings.get("config-file").map(Setting::text) {
            let file = container
                .file(path)
                .ok_or_else(|| lacks("its configuration file"))?;
            let read = config_file::read(&file);
            settings
                .0
                .extend(read.map_err(|reason| vec![fault(format!("has {reason}"), EXPORT_HINT)])?);
        }
        with_image.0.extend(settings.0.clone());
        let path = |flag: &str| settings.get(flag).map_or("", Setting::text);
        let used = [
            "config-file",
            "data-path",
            "genesis-file",
            "node-private-key-file",
            "static-nodes-file",
            ACCOUNTS_FILE,
            NODES_FILE,
        ];
        // The files of omitted settings, such as the key of authentication that is turned off, are not needed either.
        let mut translation = translate(&settings);
        let unused = translation
            .omitted
            .get(&Omission::NoEffect)
            .into_iter()
            .flatten();
        let paths: Vec<&str> = used
            .into_iter()
            .chain(unused.map(String::as_str))
            .map(path)
            .collect();
        for (mount, is_scratch) in container.mounts_without(&paths) {
            // The new pod has its own /tmp.
            let is_needed = mount.trim_end_matches('/') != "/tmp"
                && env.iter().any(|variable| variable.value.contains(mount));
            if is_scratch && !is_needed {
                continue;
            }
            faults.push(fault(
                format!("mounts {mount}, which the new pod would lack"),
                JOIN_HINT,
            ));
        }
        faults.extend(unsupported(&translation).map(|problem| fault(problem, JOIN_HINT)));
        let store = container.csi_file(path("node-private-key-file"));
        if store.as_ref().is_some_and(|(csi, _)| {
            text(csi, &["driver"]) != Some(DRIVER) || csi.get("nodePublishSecretRef").is_some()
        }) {
            let problem =
                "reads its key through another CSI driver, or with `nodePublishSecretRef`";
            faults.push(fault(problem.to_owned(), JOIN_HINT));
        }
        let place = container
            .place(path("data-path"))
            .filter(|(_, folder)| folder.is_empty());
        faults.extend(place.is_none().then(|| {
            fault(
                "does not keep its data at the root of a PVC".to_owned(),
                JOIN_HINT,
            )
        }));
        let Some((claim, _)) = place.filter(|_| faults.is_empty()) else {
            return Err(faults);
        };
        let genesis = container
            .file(path("genesis-file"))
            .ok_or_else(|| lacks("its genesis file"))?;
        let mut peers: Vec<String> = match path("static-nodes-file") {
            "" => Vec::new(),
            list => {
                let list = container
                    .file(list)
                    .and_then(|list| serde_json::from_str(&list).ok());
                list.ok_or_else(|| lacks("a valid list of static nodes"))?
            }
        };
        let listed = |flag| {
            settings
                .get(flag)
                .into_iter()
                .flat_map(Setting::items)
                .map(str::to_owned)
        };
        peers.extend(listed("bootnodes"));
        let (id, key_options) = if let Some((csi, file)) = &store {
            let id = listed_id(&peers, workload).ok_or_else(|| {
                let problem = "reads its key from a secret store, and its public key is not in its node list";
                vec![fault(problem.to_owned(), "add the node's enode URL to the ConfigMap besu-peers, and export the objects again")]
            })?;
            let class = text(csi, &["volumeAttributes", "secretProviderClass"]).map(Value::from);
            (
                id,
                present([
                    ("publicKey", Some(id.to_string().into())),
                    ("secretProviderClass", class),
                    ("keyFileName", Some(json!(file))),
                ]),
            )
        } else {
            let key = container
                .file(path("node-private-key-file"))
                .ok_or_else(|| lacks("the Secret with its node key"))?;
            let key = NodeKey::parse(key.trim())
                .map_err(|_| vec![fault("has an invalid node key".to_owned(), EXPORT_HINT)])?;
            (
                key.id(),
                present([("nodeKey", Some(key.key_file().trim().into()))]),
            )
        };
        let image = container.image().to_owned();
        add_defaults(&mut translation.options, &image);
        let client = [
            ("image", Some(json!(image))),
            ("resources", json_of(container.node(), &["resources"])),
            ("env", (!env.is_empty()).then(|| json!(env))),
        ];
        let placement = [
            "affinity",
            "nodeSelector",
            "priorityClassName",
            "tolerations",
        ]
        .map(|key| (key, json_of(pod, &[key])));
        let claims = items(set, &["spec", "volumeClaimTemplates"])
            .iter()
            .map(AsRef::as_ref);
        let mut claims = live
            .find("PersistentVolumeClaim", &claim)
            .into_iter()
            .chain(claims);
        let size =
            claims.find_map(|claim| text(claim, &["spec", "resources", "requests", "storage"]));
        let release = text(set, &["metadata", "labels", "app.kubernetes.io/release"]);
        Ok(Self {
            name: release.unwrap_or(workload).replace('.', "-"),
            workload: workload.to_owned(),
            namespace: text(set, &["metadata", "namespace"])
                .unwrap_or_default()
                .to_owned(),
            apis: apis(&with_image, &mut translation.options),
            enforced: Enforced::of(&settings),
            lists: exported_lists(&container, &settings),
            pull_secrets: names("imagePullSecrets").map(str::to_owned).collect(),
            container: present(client),
            storage: present([("size", size.map(Value::from))]),
            placement: present(placement),
            template: template(set, pod, store.is_some()),
            image,
            id,
            key_options,
            genesis,
            claim,
            peers,
            translation,
        })
    }

    /// Returns whether the node already serves everything that the option `rpcAdmin` opens.
    pub fn is_open(&self) -> bool {
        let has = |api: &str| self.apis.contains(api);
        has("admin") && has("debug") && (has("ibft") || has("qbft"))
    }

    /// Returns the host name of the old pod, which resolves only while that pod runs.
    pub fn host(&self) -> String {
        format!("{0}-0.{0}", self.workload)
    }

    /// Returns the patch of the new workload.
    pub fn patch(&self) -> Value {
        json!({
            "target": {"kind": "StatefulSet", "name": format!("{{chain}}-{}", self.name)},
            "patch": {
                "metadata": {"annotations": {REPLACES: format!("statefulset/{}", self.workload)}},
                "spec": {"template": self.template},
            },
        })
    }
}

/// Returns the namespaces that a node serves to other pods. Turns off a WebSocket that they cannot reach, because the new pod would open it.
fn apis(settings: &Settings, options: &mut Map<String, Value>) -> BTreeSet<String> {
    let websocket = served_apis(settings, "ws");
    if websocket.is_empty() {
        options.insert("ws".to_owned(), false.into());
    }
    let websocket = websocket.into_iter().filter(|api| !is_administrative(api));
    websocket.chain(served_apis(settings, "http")).collect()
}

/// Finds the URL in `peers` that points to the pod or the Service of `workload`, and returns the public key in that URL.
fn listed_id(peers: &[String], workload: &str) -> Option<NodeId> {
    peers.iter().find_map(|url| {
        let (id, address) = url.strip_prefix("enode://")?.split_once('@')?;
        let name = address.split(['.', ':']).next()?;
        let is_own = name == workload || name.strip_suffix("-0") == Some(workload);
        id.trim_start_matches("0x").parse().ok().filter(|_| is_own)
    })
}

fn present<const N: usize>(fields: [(&str, Option<Value>); N]) -> Map<String, Value> {
    let fields = fields.into_iter();
    fields
        .filter_map(|(key, value)| Some((key.to_owned(), value?)))
        .collect()
}

/// Splits the container's environment variables into two lists. The first has the Besu settings whose values are known. The second has all
/// other variables, which the new container keeps.
fn environment(container: &Container<'_>) -> (Vec<Variable>, Vec<Variable>) {
    let all = items(container.node(), &["env"]).iter();
    let all = all.filter_map(|entry| entry.read::<Variable>().ok());
    let mut all: Vec<Variable> = all
        .filter(|variable| !["POD_IP", "POD_NAME"].contains(&variable.name.as_str()))
        .collect();
    for variable in &mut all {
        let reference = variable
            .value_from
            .as_ref()
            .and_then(|source| source.get("configMapKeyRef"));
        let part = |key| reference?.get(key)?.as_str();
        if let Some(value) = part("name")
            .zip(part("key"))
            .and_then(|(name, key)| container.config_value(name, key))
        {
            (variable.value, variable.value_from) = (value.to_owned(), None);
        }
    }
    all.into_iter().partition(|variable| {
        Setting::variable(variable).is_some_and(|setting| setting.value.is_some())
    })
}

/// Describes the unsupported settings. Without them, the node or its applications would behave differently in the new pod.
fn unsupported(translation: &Translation) -> impl Iterator<Item = String> {
    let ports = translation.omitted.get(&Omission::OtherPort);
    let ports =
        ports.map(|names| format!("sets {} to other than Besu's default ports", join(names)));
    let paths = &translation.paths;
    let paths = (!paths.is_empty()).then(|| format!("needs the files of {}", join(paths)));
    let features = translation.unsupported.iter();
    let features =
        features.map(|name| format!("uses Besu's {name}, which a chain does not support"));
    ports.into_iter().chain(features).chain(paths)
}

/// Translates the settings that the converter does not read itself.
fn translate(settings: &Settings) -> Translation {
    let mut own = settings.0.clone();
    own.retain(|setting| !["config-file", "bootnodes"].contains(&setting.flag.as_str()));
    Translation::of(&own)
}

/// Sets options explicitly where this plugin's default differs from Besu's default, so that the node behaves as before.
fn add_defaults(options: &mut Map<String, Value>, image: &str) {
    let version = besu_releases::of_image(image);
    let has = |feature: Feature| feature.is_in(version.as_ref());
    let is_enterprise = options.contains_key("profile");
    let is_bonsai =
        has(Feature::BonsaiDefault) && !(is_enterprise && has(Feature::EnterpriseForest));
    for (option, value) in [
        (
            "storageFormat",
            json!(if is_bonsai { "bonsai" } else { "forest" }),
        ),
        (
            "minGasPrice",
            json!(if is_enterprise { 0 } else { DEFAULT_GAS_PRICE }),
        ),
        ("profile", json!("none")),
        ("ws", json!(false)),
    ] {
        options.entry(option).or_insert(value);
    }
}

/// Builds the pod template patch. Its labels keep the old Service working, and its annotations keep Prometheus scraping.
fn template(set: &Node, pod: &Node, has_store: bool) -> Value {
    let is_own = |key: &str| {
        key.strip_prefix("app.kubernetes.io/")
            .is_some_and(|name| OWN_LABELS.contains(&name))
    };
    let labels: Value = template_labels(set)
        .filter(|(key, _)| !is_own(key))
        .collect();
    let mut annotations = json_of(set, &["spec", "template", "metadata", "annotations"]);
    if let Some(Value::Object(annotations)) = &mut annotations {
        annotations.retain(|key, _| !key.starts_with("kubectl.kubernetes.io/"));
    }
    let metadata = present([("labels", Some(labels)), ("annotations", annotations)]);
    let spec = present([
        ("securityContext", json_of(pod, &["securityContext"])),
        // Keep the ServiceAccount if the node uses a secret store, because the store trusts that ServiceAccount.
        (
            "serviceAccountName",
            json_of(pod, &["serviceAccountName"]).filter(|_| has_store),
        ),
    ]);
    let spec = (!spec.is_empty()).then(|| spec.into());
    present([("metadata", Some(metadata.into())), ("spec", spec)]).into()
}
