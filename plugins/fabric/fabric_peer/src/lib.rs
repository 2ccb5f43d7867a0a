//! Peers, which endorse and commit transactions and run their organization's chaincode.
//!
//! The `chaincode` role decides how chaincode runs. A peer's health check includes the Docker daemon if `core.yaml` configures one, and
//! no environment variable can disable that. Without Docker, the container therefore removes the setting with `sed` just before the
//! peer starts. An init container would slow down every pod start.

mod chaincode;
mod databases;
mod environment;
mod options;
mod overrides;
mod revocation;

use chain_plugin_sdk::descriptor::{Descriptor, Phase, SecretRequest};
use chain_plugin_sdk::{
    CallContext, Diagnostics, Plugin, Rendered, RenderedBuilder, Topology, export_plugin,
    reference, schema, warning,
};
use fabric_service::container::{self, requests};
use fabric_service::descriptor::{disk, kinds, need, plugin, port, scratch, takes_identity};
use fabric_service::facts::{self, NodeIdentity, OrgIdentity, StateDatabase};
use fabric_service::{
    CHAIN, Network, Release, checkpoint, extra, image, kind, lifecycle, port as ports, role,
};
use serde_json::json;

use chaincode::ChaincodeRuntime;
use environment::Environment;
use options::Options;
use overrides::ChannelOverrides;

/// The name of the container and of its image.
const CONTAINER: &str = "peer";
/// The default image repository.
const REPOSITORY: &str = "hyperledger/fabric-peer";
/// The volume of the ledger.
const LEDGER: &str = "ledger";
/// The volume of the configuration.
const CONFIG: &str = "peer-config";
/// The volume in which chaincode is built.
const TMP: &str = "peer-tmp";
/// The name of the state database's password item.
const PASSWORD: &str = "password";
/// Where the ledger is mounted.
const DATA: &str = "/var/hyperledger/production";
/// Where the configuration is mounted.
const CONFIG_PATH: &str = "/etc/hyperledger/cfg";

/// How long a peer keeps serving after it was removed from its organization's Service. The delay lets clients finish their transactions.
/// In a rolling restart, it also gives gossip time to announce the peer that restarted before this one.
const STOP_DELAY_SECONDS: u32 = 5;

/// The command that copies the image's `core.yaml` without the Docker endpoint. The indentation differs between releases.
const REMOVE_DOCKER_ENDPOINT: &str = r#"sed '/^vm:/,/^[a-z]/s#^\( *endpoint:\).*#\1#' "${FABRIC_CFG_PATH:-/etc/hyperledger/fabric}/core.yaml" > /etc/hyperledger/cfg/core.yaml"#;

/// A session of the peer plugin.
#[derive(Debug)]
pub struct Peer {
    network: Network,
    overrides: ChannelOverrides,
    owns_all_orderers: bool,
    has_imported_channel: bool,
}

impl Plugin for Peer {
    fn descriptor() -> Descriptor {
        let after = |role: &str, kind: &str, optional: bool| {
            need(Phase::Render, role, Phase::Provision, kind, optional)
        };
        let mut listeners = vec![
            port(ports::PEER, 7051, "clients", "rpc"),
            port(ports::PEER_OPS, 9443, "peers", "metrics"),
            port(ports::PEER_CHAINCODE, 7052, "cluster", "chaincode"),
        ];
        for port in &mut listeners {
            if port.name != ports::PEER_CHAINCODE {
                port.operators = vec![role::STACK.to_owned()];
            }
        }
        let mut takes = takes_identity();
        let [.., docker_key] = facts::DOCKER_TLS;
        takes.extend(
            [(role::STATE_DB, PASSWORD), (role::CHAINCODE, docker_key)].map(|(role, item)| {
                SecretRequest {
                    role: role.to_owned(),
                    item: item.to_owned(),
                    phases: Vec::new(),
                }
            }),
        );
        Descriptor {
            options: container::with_variable_rules(
                image::by_release(schema::of::<Options>(), REPOSITORY),
                "CORE",
                &environment::PRESETS,
            ),
            on: [(Phase::Render, kinds(&[kind::PEER]))].into(),
            needs: vec![
                after(role::MSP, kind::ORG, false),
                after(role::MSP, kind::PEER, true),
                after(role::MSP, kind::ORDERER, true),
                after(role::STACK, kind::CHANNEL, true),
                after(role::STACK, CHAIN, true),
                after(role::STATE_DB, kind::PEER, true),
                after(role::CHAINCODE, CHAIN, true),
            ],
            takes,
            container: CONTAINER.to_owned(),
            images: image::images(CONTAINER, REPOSITORY),
            ports: listeners,
            volumes: vec![
                disk(LEDGER, "10Gi", kind::PEER),
                scratch(CONFIG, "16Mi", kind::PEER),
                scratch(TMP, "1Gi", kind::PEER),
            ],
            resources: requests("150m", "256Mi"),
            ..plugin(
                "fabric_peer",
                role::PEER,
                "peers: endorse and commit transactions, and store the ledger",
                &Release::ALL,
            )
        }
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        let network = Network::new(topology)?;
        Ok(Self {
            owns_all_orderers: environment::owns_all_orderers(&network),
            has_imported_channel: environment::has_imported_channel(&network),
            network,
            overrides: ChannelOverrides::default(),
        })
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let options: Options = at.options()?;
        let network = &self.network;
        let peer = network.subject(&at.call.subject)?;
        let org = network.parent(peer)?;
        let identity: OrgIdentity = at.fact(&org.id, role::MSP)?;
        let state: Option<StateDatabase> = facts::optional(at, &peer.id, role::STATE_DB)?;
        let node: Option<NodeIdentity> = facts::optional(at, &peer.id, role::MSP)?;
        let runtime = ChaincodeRuntime::of(at, network, peer, org)?;
        let environment = Environment {
            network,
            peer,
            org,
            msp_id: &identity.msp_id,
            tls_certificate: node.as_ref().map(|node| node.tls_certificate.as_str()),
            state: state.as_ref(),
            runtime: &runtime,
            options: &options,
            owns_all_orderers: self.owns_all_orderers,
            has_imported_channel: self.has_imported_channel,
        };
        let without_docker = runtime.without_docker(network.release);
        let overrides = self.overrides.of(at, network, &org.id)?;
        let mut variables = environment.all()?;
        variables.extend(overrides.variable());
        let open: Vec<_> = Self::descriptor()
            .ports
            .into_iter()
            .filter(|port| port.name != ports::PEER_CHAINCODE || runtime.dials_peer())
            .collect();
        let (startup, readiness) = probes(&environment);
        let mut own = json!({
            "name": CONTAINER,
            "image": at.image(CONTAINER),
            "env": container::environment(&variables),
            "ports": container::ports(&open),
            "startupProbe": startup,
            "readinessProbe": readiness,
            "lifecycle": {"preStop": {"sleep": {"seconds": STOP_DELAY_SECONDS}}},
            "securityContext": {"readOnlyRootFilesystem": true},
        });
        let upgrade = databases::upgrade(at, network.release);
        let command = databases::command(start_command(), without_docker, upgrade);
        if network.release > Release::V1_4 {
            let start = command.as_deref().unwrap_or(databases::START);
            container::linger_after_stop(
                &mut own,
                &start.replace(databases::START, &lifecycle::run_peer()),
            );
        } else if let (Some(command), Some(own)) = (command, own.as_object_mut()) {
            own.insert("command".to_owned(), json!(["sh", "-c", command]));
        }
        // Name the default container, because the container of a state database or a builder can come first in the pod.
        let annotations = json!({"kubectl.kubernetes.io/default-container": CONTAINER});
        let mut builder = RenderedBuilder::new()
            .pod(&json!({"metadata": {"annotations": annotations}}))
            .container(&own)
            .volume(CONTAINER, DATA, LEDGER, "")
            .volume(CONTAINER, "/tmp", TMP, "");
        builder = checkpoint::declare(builder, network.release, LEDGER, &checkpoint::ledger());
        if without_docker {
            builder = builder.volume(CONTAINER, CONFIG_PATH, CONFIG, "");
        }
        if let Some((path, volume)) = runtime.builder_volume() {
            builder = builder.volume(CONTAINER, path, volume, "");
        }
        if state.is_some_and(|state| state.user.is_some()) {
            let password = reference(role::STATE_DB, &peer.id, PASSWORD);
            let variable = "CORE_LEDGER_STATE_COUCHDBCONFIG_PASSWORD";
            builder = builder.env(CONTAINER, variable, password);
        }
        if runtime.uses_docker() {
            builder = runtime.bind_certificate(builder, CONTAINER);
            let images = options.docker_images(network.release).join(" ");
            builder = builder.object(&json!({
                "apiVersion": "v1", "kind": "ServiceAccount",
                "metadata": {"name": fabric_service::names::workload_of(peer), "annotations": {"chain.dev/images": images}},
            }));
        }
        if options.names_images() && !runtime.uses_docker() {
            let why = "options `chaincodeBuilder`, `chaincodeGo`, `chaincodeJava` and `chaincodeNode` have no effect: this chain \
             does not build chaincode with a Docker daemon";
            builder = builder.note(warning("option", "", why));
        }
        builder = overrides.mount(at, builder);
        builder = revocation::list(builder, network, &org.id);
        builder = revocation::administrators(builder, at, &org.id)?;
        let administrators = if identity.node_ous {
            Vec::new()
        } else {
            extra::administrators(network, &org.id)?
        };
        Ok(container::identity(
            builder,
            CONTAINER,
            &peer.id,
            &org.id,
            &identity,
            &administrators,
        )
        .build())
    }
}

/// Returns the command of a peer that runs without Docker. `FABRIC_CFG_PATH` is set after `sed`, which still needs the image's value.
fn start_command() -> String {
    format!(
        "{REMOVE_DOCKER_ENDPOINT} && export FABRIC_CFG_PATH={CONFIG_PATH} && exec peer node start"
    )
}

/// Returns the startup and readiness probes. In Fabric 1.4, `/healthz` checks the Docker daemon even if the peer runs without Docker.
/// In that case, the probes only check that the peer is listening.
fn probes(peer: &Environment<'_>) -> (serde_json::Value, serde_json::Value) {
    let (release, runtime) = (peer.network.release, peer.runtime);
    let probe = |period: u32, failures: u32| {
        if release == Release::V1_4 && !runtime.uses_docker() {
            json!({
                "tcpSocket": {"port": ports::PEER},
                "periodSeconds": period,
                "failureThreshold": failures,
                "timeoutSeconds": 5,
            })
        } else {
            container::probe("/healthz", ports::PEER_OPS, period, failures)
        }
    };
    if release == Release::V1_4 {
        return (probe(1, 300), probe(5, 3));
    }
    let channels = format!("{DATA}/ledgersData/chains/chains");
    let sibling = peer.sibling().map(|(host, _)| host);
    (
        lifecycle::startup_probe("9443", &channels, sibling.as_deref()),
        sibling.map_or_else(
            || probe(5, 3),
            |host| lifecycle::readiness_probe("9443", &host),
        ),
    )
}

export_plugin!(Peer);

#[cfg(test)]
mod tests;
