//! The `dind` chaincode runtime: one Docker daemon per organization, which builds and runs chaincode for the organization's peers.
//!
//! It is meant for releases and chaincode that support no other runtime. The daemon is privileged: any client of its API is root on the
//! Kubernetes node, so it needs a client certificate, and a network policy admits only the organization's peers.
//! If chaincode or the daemon stops, the peer restarts the
//! chaincode on the next call. A supervisor container logs what stopped and why. It restarts nothing, because peers reject chaincode
//! that they did not start.

mod tls;

use chain_plugin_sdk::descriptor::{Descriptor, Image, KeptSpec, Phase};
use chain_plugin_sdk::rotate::Key;
use chain_plugin_sdk::schema::{self, JsonSchema, schemars};
use chain_plugin_sdk::{
    CallContext, Change, Delivery, Diagnostics, Plugin, Provisioned, Rendered, RenderedBuilder,
    Subject, Topology, export_plugin,
};
use fabric_service::facts::{self, DOCKER_TLS, Runtime};
use fabric_service::fault::refuse;
use fabric_service::{
    CHAIN, Network, Release, container, descriptor, extra, istio, kind, linkerd, port, role,
};
use serde::Deserialize;
use serde_json::{Value, json};

/// The name of the daemon's container and image.
const CONTAINER: &str = "docker";
/// The name of the sidecar container.
const SUPERVISOR: &str = "supervisor";
/// The daemon's port.
const PORT: u16 = 2376;
/// The folder of the items [`DOCKER_TLS`].
const TLS_FOLDER: &str = "/etc/docker-tls";
/// The volume that stores images and containers, and its mount path.
const DATA: &str = "docker-data";
const DATA_PATH: &str = "/var/lib/docker";
/// The supervisor's script.
const SCRIPT: &str = "supervisor.sh";
const SCRIPT_PATH: &str = "/etc/hyperledger/docker/supervisor.sh";
const SCRIPT_FOLDER: &str = "/etc/hyperledger/docker";
/// The file that lists the peers that use this daemon.
/// Each peer is listed by its `CORE_PEER_ID`, which also appears in the names of its chaincode containers.
/// The file has its own directory, so that adding a peer does not restart the pod.
const PEERS: &str = "peers";
const PEERS_PATH: &str = "/etc/hyperledger/docker/peers/peers";

#[derive(Debug, Clone, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
struct Options {
    /// URLs of Docker Hub mirrors for the images that build chaincode
    #[schemars(inner(pattern("^https?://[^ ]+$")))]
    registry_mirrors: Vec<String>,
    /// registries to use without a trusted certificate, as HOST:PORT
    #[schemars(inner(pattern("^[A-Za-z0-9.:/_-]+$")))]
    insecure_registries: Vec<String>,
    /// DNS servers for chaincode; defaults to the cluster DNS servers that the daemon's pod uses
    #[schemars(inner(pattern("^[0-9A-Fa-f.:]+$")))]
    dns: Vec<String>,
    /// DNS search domains for chaincode; defaults to the search domains of the daemon's pod
    #[schemars(inner(pattern("^[A-Za-z0-9.-]+$")))]
    dns_search: Vec<String>,
    /// DNS resolver options for chaincode, such as ndots:2
    #[schemars(inner(pattern("^[a-z0-9-]+(:[0-9]+)?$")))]
    dns_options: Vec<String>,
    /// MTU of the chaincode network; large packets are dropped if it exceeds the cluster's MTU
    #[schemars(range(min = 576, max = 9216))]
    mtu: Option<u16>,
}

impl Options {
    /// Returns the daemon's command line.
    fn arguments(&self) -> Vec<String> {
        let mut all = [
            "dockerd",
            "--host=unix:///var/run/docker.sock",
            &format!("--host=tcp://0.0.0.0:{PORT}"),
            "--tlsverify",
        ]
        .map(str::to_owned)
        .to_vec();
        let files = ["tlscacert", "tlscert", "tlskey"]
            .into_iter()
            .zip(DOCKER_TLS);
        all.extend(files.map(|(flag, name)| format!("--{flag}={}", tls_path(name))));
        let lists = [
            ("registry-mirror", &self.registry_mirrors),
            ("insecure-registry", &self.insecure_registries),
            ("dns", &self.dns),
            ("dns-search", &self.dns_search),
            ("dns-opt", &self.dns_options),
        ];
        for (flag, values) in lists {
            all.extend(values.iter().map(|value| format!("--{flag}={value}")));
        }
        all.extend(self.mtu.map(|mtu| format!("--mtu={mtu}")));
        all
    }
}

/// Returns the path of one of the items [`DOCKER_TLS`], with the file name that Docker's client expects.
fn tls_path(item: &str) -> String {
    format!("{TLS_FOLDER}/{}", item.trim_start_matches("docker-"))
}

/// The plugin that runs a Docker daemon for each organization.
#[derive(Debug)]
pub struct Dind {
    network: Network,
}

impl Plugin for Dind {
    fn descriptor() -> Descriptor {
        let [ca, certificate, key] = DOCKER_TLS;
        let kept = |name, secret| descriptor::kept(name, &[kind::ORG], secret);
        Descriptor {
            options: schema::of::<Options>(),
            on: [
                (Phase::Provision, descriptor::kinds(&[CHAIN, kind::ORG])),
                (Phase::Render, descriptor::kinds(&[kind::DOCKER])),
            ]
            .into(),
            kept: vec![kept(ca, false), kept(certificate, false), KeptSpec { share: vec![role::PEER.to_owned()], ..kept(key, true) }],
            container: CONTAINER.to_owned(),
            // Docker 29 cannot be used: its API is too new for peers before 2.5.15.
            images: vec![Image {
                name: CONTAINER.to_owned(),
                default: "docker:28.5.2-dind".to_owned(),
            }],
            ports: vec![descriptor::port(port::DOCKER, PORT, "cluster", "docker")],
            volumes: vec![descriptor::disk(DATA, "20Gi", kind::DOCKER)],
            resources: container::requests("250m", "512Mi"),
            permissions: ["privileged", "root", "capabilities"]
                .map(str::to_owned)
                .into(),
            ..descriptor::plugin(
                "dind",
                role::CHAINCODE,
                "chaincode built and run by one privileged Docker daemon per organization, for Fabric 1.4",
                &[Release::V1_4, Release::V2_5],
            )
        }
        .with_key("docker-tls", &Key::new(&DOCKER_TLS))
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self {
            network: Network::new(topology)?,
        })
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        if at.call.subject == CHAIN {
            return Ok(facts::provisioned(&Runtime {
                kind: "docker".to_owned(),
                builder: None,
                tls: true,
            }));
        }
        let ([ca, ..], mut provisioned) = (DOCKER_TLS, facts::provisioned(&json!({})));
        // The organization holds the items, because a pod can mount only its own secrets and those of its ancestors.
        let daemon = self.network.children(&at.call.subject, kind::DOCKER).next();
        if let Some(daemon) = daemon.filter(|_| at.kept(ca).is_none()) {
            let (host, _) = self.network.address(daemon, port::DOCKER)?;
            provisioned.keep = tls::generate(at, host)?;
        }
        Ok(provisioned)
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let options: Options = at.options()?;
        let here = self.network.subject(&at.call.subject)?;
        let (org, peers) = (&self.network.org(here)?.id, self.peers(here)?);
        let names = peers
            .iter()
            .map(|peer| Ok(format!("{}\n", extra::of::<extra::Node>(peer)?.host)))
            .collect::<Result<String, Diagnostics>>()?;
        // The kubelet has no client certificate, so the probes use the daemon's socket.
        let ping = json!({"command": ["docker", "--host=unix:///var/run/docker.sock", "version"]});
        let files = [CONTAINER, SUPERVISOR]
            .into_iter()
            .flat_map(|container| DOCKER_TLS.map(|name| (container, name)));
        let builder = files.fold(RenderedBuilder::new(), |builder, (container, name)| {
            builder.bind(
                container,
                &tls_path(name),
                at.own_of(org, name),
                Delivery::Mounted,
                Change::Roll,
            )
        });
        Ok(builder
            .file(SCRIPT, pod_script::include!("supervisor.sh"))
            .file(PEERS, names)
            .object(&network_policy(here, &peers)?)
            .container(&json!({
                "name": CONTAINER,
                "image": at.image(CONTAINER),
                "args": options.arguments(),
                // An empty value stops the image's entry point from generating certificates.
                "env": container::environment(&[("DOCKER_TLS_CERTDIR", "")]),
                "ports": container::ports(&Self::descriptor().ports),
                "startupProbe": {"exec": ping, "periodSeconds": 1, "failureThreshold": 300, "timeoutSeconds": 5},
                "readinessProbe": {"exec": ping, "periodSeconds": 10, "timeoutSeconds": 5},
                // Without an explicit list, the host drops all capabilities, and even a privileged container then cannot mount. The
                // daemon never needs SYS_BOOT.
                "securityContext": {
                    "privileged": true, "runAsUser": 0, "runAsGroup": 0, "capabilities": {"drop": ["SYS_BOOT"]},
                },
            }))
            .container(&json!({
                "name": SUPERVISOR,
                "image": at.image(CONTAINER),
                "command": ["sh", SCRIPT_PATH],
                "env": container::environment(&[
                    ("DOCKER_HOST", format!("tcp://127.0.0.1:{PORT}")),
                    ("DOCKER_TLS_VERIFY", "1".to_owned()),
                    ("DOCKER_CERT_PATH", TLS_FOLDER.to_owned()),
                    // Point `DOCKER_CONFIG` to an existing directory that contains no Docker client configuration. Any such directory
                    // works.
                    ("DOCKER_CONFIG", SCRIPT_FOLDER.to_owned()),
                    ("SUPERVISOR_PEERS", PEERS_PATH.to_owned()),
                ]),
                "resources": container::requests("10m", "32Mi"),
                "securityContext": {"readOnlyRootFilesystem": true},
            }))
            .volume(CONTAINER, DATA_PATH, DATA, "docker")
            .bind(SUPERVISOR, SCRIPT_PATH, at.own(SCRIPT), Delivery::Mounted, Change::Roll)
            .bind(SUPERVISOR, PEERS_PATH, at.own(PEERS), Delivery::Live, Change::Wait)
            .build())
    }
}

impl Dind {
    /// Returns the peers that use the given Docker daemon (`here`). These are this party's peers in the daemon's organization.
    fn peers<'a>(&'a self, here: &'a Subject) -> Result<Vec<&'a Subject>, Diagnostics> {
        let org = &self.network.org(here)?.id;
        let all = self.network.children(org, kind::PEER);
        Ok(all.filter(|peer| !peer.foreign).collect())
    }
}

/// Builds a `NetworkPolicy` that admits only the organization's peers. The host adds the selector for the daemon's pod. Peers are
/// selected by workload, because two organizations may share a namespace.
fn network_policy(here: &Subject, peers: &[&Subject]) -> Result<Value, Diagnostics> {
    let workload = |of: &Subject| {
        let named = of
            .workload
            .as_deref()
            .and_then(|reference| reference.split_once('/'));
        named
            .map(|(_, name)| name.to_owned())
            .ok_or_else(|| refuse("workload", "", format!("{} has no pod", of.id)))
    };
    let near = peers
        .iter()
        .filter(|peer| peer.namespace == here.namespace && peer.cluster == here.cluster);
    let names = near
        .map(|peer| workload(peer))
        .collect::<Result<Vec<_>, _>>()?;
    let ingress = if names.is_empty() {
        json!([])
    } else {
        json!([{
            "from": [{"podSelector": {"matchExpressions": [
                {"key": "chain.dev/workload", "operator": "In", "values": names},
            ]}}],
            "ports": [{"protocol": "TCP", "port": PORT}, istio::tunnel_port(), linkerd::proxy_port()],
        }, istio::probe_ingress()])
    };
    Ok(json!({
        "apiVersion": "networking.k8s.io/v1",
        "kind": "NetworkPolicy",
        "metadata": {"name": format!("{}-peers", workload(here)?)},
        "spec": {"policyTypes": ["Ingress"], "ingress": ingress},
    }))
}

export_plugin!(Dind);

#[cfg(test)]
mod supervision;
#[cfg(test)]
mod tests;
