//! The `k8s_builder` chaincode runtime: peers start chaincode as Kubernetes Jobs through an external builder.
//!
//! Each peer gets the builder's binaries on a pod volume, a token for its own service account, and permission to create Jobs and
//! Secrets in its namespace. Anyone who can create Jobs can use one to read every Secret in that namespace.

use std::collections::BTreeMap;

use chain_plugin_sdk::descriptor::{Descriptor, Image as DeclaredImage, Phase};
use chain_plugin_sdk::schema::{self, JsonSchema, SmartDefault, schemars};
use chain_plugin_sdk::{
    CallContext, Diagnostics, Plugin, Provisioned, Rendered, RenderedBuilder, Subject, Topology,
    export_plugin, warning,
};
use fabric_service::extra::{self, Chaincode};
use fabric_service::facts::{self, Builder, Package, Runtime};
use fabric_service::fault::{refuse, refuse_with};
use fabric_service::{CHAIN, Network, Release, container, descriptor, kind, role};
use fabric_transaction::package::{Code, Image, Index, KUBERNETES_LABEL, build};
use serde::Deserialize;
use serde_json::{Value, json};

/// The name of the init container that copies the builder's binaries, and of its image.
const CONTAINER: &str = "k8s-builder";
/// The volume that holds the builder's binaries.
const VOLUME: &str = "k8s-builder";
/// The path of the binaries, both in the builder's image and in the peer's container.
const PROGRAMS: &str = "/opt/hyperledger/k8s_builder";
/// The directory to which the init container copies the binaries.
const TARGET: &str = "/builder";
/// The peer's environment variables that the builder also needs: the peer's name and the API server's address.
const PASSED_VARIABLES: [&str; 3] = [
    "CORE_PEER_ID",
    "KUBERNETES_SERVICE_HOST",
    "KUBERNETES_SERVICE_PORT",
];
/// The API group of Roles and role bindings.
const RBAC: &str = "rbac.authorization.k8s.io";

#[derive(Debug, Clone, SmartDefault, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
struct Options {
    /// how long a peer waits for a chaincode pod to start
    #[default = "3m"]
    #[schemars(pattern(r"^([0-9]+(\.[0-9]+)?(ms|s|m|h))+$"))]
    start_timeout: String,
    /// name prefix for chaincode Jobs and Secrets
    #[default = "hlfcc"]
    #[schemars(pattern("^[a-z]([-a-z0-9]{0,28}[a-z0-9])?$"))]
    name_prefix: String,
    /// run chaincode only on Kubernetes nodes whose fabric-builder-k8s-role label and taint have this value
    #[schemars(pattern("^[A-Za-z0-9]([-A-Za-z0-9_.]{0,61}[A-Za-z0-9])?$"))]
    node_role: Option<String>,
    /// image pull Secret for chaincode images; must be listed in images.pullSecrets
    #[schemars(pattern("^[a-z0-9]([-a-z0-9.]{0,251}[a-z0-9])?$"))]
    pull_secret: Option<String>,
    /// write the builder's debug output to the peer's log
    debug: bool,
}

/// The plugin that lets peers start chaincode as Kubernetes Jobs.
#[derive(Debug)]
pub struct K8sBuilder {
    network: Network,
}

impl Plugin for K8sBuilder {
    fn descriptor() -> Descriptor {
        Descriptor {
            options: schema::of::<Options>(),
            on: [
                (
                    Phase::Provision,
                    descriptor::kinds(&[CHAIN, kind::CHAINCODE]),
                ),
                (Phase::Render, descriptor::kinds(&[kind::PEER])),
            ]
            .into(),
            container: CONTAINER.to_owned(),
            images: vec![DeclaredImage {
                name: CONTAINER.to_owned(),
                default: "ghcr.io/hyperledger-labs/fabric-builder-k8s/k8s-fabric-peer:0.15.2"
                    .to_owned(),
            }],
            volumes: vec![descriptor::scratch(VOLUME, "512Mi", kind::PEER)],
            permissions: vec!["rbac".to_owned(), "token".to_owned()],
            ..descriptor::plugin(
                "k8s_builder",
                role::CHAINCODE,
                "chaincode in Jobs that peers start; requires Kubernetes API permissions (RBAC)",
                &[Release::V2_5, Release::V3_1],
            )
        }
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self {
            network: Network::new(topology)?,
        })
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        if at.call.subject == CHAIN {
            return Ok(facts::provisioned(&self.runtime(&at.options()?)));
        }
        let subject = self.network.subject(&at.call.subject)?;
        Ok(facts::provisioned(&package(subject)?))
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let options: Options = at.options()?;
        let peer = self.network.subject(&at.call.subject)?;
        let name = workload(peer)?;
        let rights = format!("{name}-chaincode");
        let mut images = Vec::new();
        for chaincode in self
            .network
            .of_kind(kind::CHAINCODE)
            .filter(|subject| !subject.foreign)
        {
            images.push(extra::of::<Chaincode>(chaincode)?.image);
        }
        let mut account = json!({
            "apiVersion": "v1",
            "kind": "ServiceAccount",
            "metadata": {"name": self.account(), "annotations": {"chain.dev/images": images.join(" ")}},
            "automountServiceAccountToken": false,
        });
        if let (Some(secret), Some(map)) = (options.pull_secret, account.as_object_mut()) {
            map.insert("imagePullSecrets".to_owned(), json!([{"name": secret}]));
        }
        let note = warning(
            "restricted",
            "",
            format!(
                "chaincode Jobs have no security context, so namespace {} must not enforce the `restricted` Pod Security Standard",
                peer.namespace
            ),
        );
        Ok(RenderedBuilder::new()
            .object(&account)
            .object(&builder_role(&rights))
            .object(&builder_role_binding(&rights, name))
            .pod(&json!({"spec": {
                "automountServiceAccountToken": true,
                "initContainers": [{
                    "name": CONTAINER,
                    "image": at.image(CONTAINER),
                    "command": ["cp", "-R", format!("{PROGRAMS}/."), format!("{TARGET}/")],
                    "resources": container::requests("10m", "32Mi"),
                }],
            }}))
            .volume(CONTAINER, TARGET, VOLUME, "")
            .note(note.hint("use the `baseline` standard, or use `--chaincode ccaas`"))
            .build())
    }
}

impl K8sBuilder {
    /// Returns the service account name for chaincode pods. Each namespace with peers has this account, without permissions or a token.
    fn account(&self) -> String {
        format!("{}-chaincode-jobs", self.network.topology.chain)
    }

    fn runtime(&self, options: &Options) -> Runtime {
        let mut environment: BTreeMap<String, String> = [
            ("SERVICE_ACCOUNT", self.account()),
            ("START_TIMEOUT", options.start_timeout.clone()),
            ("OBJECT_NAME_PREFIX", options.name_prefix.clone()),
            ("DEBUG", options.debug.to_string()),
        ]
        .map(|(name, value)| (format!("FABRIC_K8S_BUILDER_{name}"), value))
        .into();
        if let Some(node_role) = &options.node_role {
            environment.insert("FABRIC_K8S_BUILDER_NODE_ROLE".to_owned(), node_role.clone());
        }
        Runtime {
            kind: "k8s".to_owned(),
            tls: false,
            builder: Some(Builder {
                name: "k8s_builder".to_owned(),
                path: PROGRAMS.to_owned(),
                volume: Some(VOLUME.to_owned()),
                environment,
                passed: PASSED_VARIABLES.map(str::to_owned).into(),
            }),
        }
    }
}

/// Builds a chaincode's package, which references its image by digest and has a label that the builder accepts.
fn package(subject: &Subject) -> Result<Package, Diagnostics> {
    let chaincode: Chaincode = extra::of(subject)?;
    let Some((tagged, digest)) = chaincode.image.split_once('@') else {
        let message = format!(
            "image {:?} of {} has no digest; peers start chaincode only by digest",
            chaincode.image, subject.id
        );
        let hint = "use the form registry.example/basic@sha256:<64 hex digits>; to find the digest, run `docker inspect --format \
         '{{index .RepoDigests 0}}' IMAGE`";
        return Err(refuse_with("digest", "", message, hint));
    };
    let image = Image {
        name: untagged(tagged).to_owned(),
        digest: digest.to_owned(),
    };
    let full = format!("{}@{}", image.name, image.digest);
    let label = label(&chaincode);
    let indexes = chaincode.packaged_indexes();
    let files: Vec<_> = indexes.iter().map(Index::from).collect();
    let package = build(&label, &Code::Image(image), &files)
        .map_err(|fault| refuse("package", "", format!("{}: {fault}", subject.id)))?;
    Ok(Package {
        kind: "k8s".to_owned(),
        label,
        address: None,
        dial_timeout: None,
        root_certificate: None,
        image: Some(full),
        indexes,
        package_id: package.id,
    })
}

/// Returns the package label: `name-version` converted to a DNS label. The builder rejects other labels, such as the usual `basic_1.0`.
/// Two chaincodes may safely share a label, because a package ID also includes the package's hash.
fn label(chaincode: &Chaincode) -> String {
    let plain = |c: char| if c.is_ascii_alphanumeric() { c } else { '-' };
    let both = format!("{}-{}", chaincode.name, chaincode.version);
    let mut label: String = both.to_ascii_lowercase().chars().map(plain).collect();
    if !label.starts_with(|c: char| c.is_ascii_lowercase()) {
        label.insert_str(0, "cc-");
    }
    // The label is pure ASCII here, so truncating cannot split a character.
    label.truncate(KUBERNETES_LABEL);
    label.truncate(label.trim_end_matches('-').len());
    label
}

/// Removes the tag from an image name, keeping the registry's port.
fn untagged(image: &str) -> &str {
    let start = image.rfind('/').map_or(0, |slash| slash + 1);
    let colon = image.get(start..).and_then(|last| last.find(':'));
    colon
        .and_then(|colon| image.get(..start + colon))
        .unwrap_or(image)
}

/// Returns the name of a peer's workload, which is also the name of its service account.
fn workload(peer: &Subject) -> Result<&str, Diagnostics> {
    let named = peer
        .workload
        .as_deref()
        .and_then(|reference| reference.split_once('/'));
    named
        .map(|(_, name)| name)
        .ok_or_else(|| refuse("workload", "", format!("{} has no pod", peer.id)))
}

/// Returns the Role that the builder needs to apply a Secret, and to create and watch a Job.
fn builder_role(name: &str) -> Value {
    json!({
        "apiVersion": format!("{RBAC}/v1"),
        "kind": "Role",
        "metadata": {"name": name},
        "rules": [
            {"apiGroups": ["batch"], "resources": ["jobs"], "verbs": ["create", "get", "list", "watch"]},
            {"apiGroups": [""], "resources": ["secrets"], "verbs": ["create", "patch"]},
        ],
    })
}

fn builder_role_binding(name: &str, account: &str) -> Value {
    json!({
        "apiVersion": format!("{RBAC}/v1"),
        "kind": "RoleBinding",
        "metadata": {"name": name},
        "roleRef": {"apiGroup": RBAC, "kind": "Role", "name": name},
        "subjects": [{"kind": "ServiceAccount", "name": account}],
    })
}

export_plugin!(K8sBuilder);

#[cfg(test)]
mod tests;
