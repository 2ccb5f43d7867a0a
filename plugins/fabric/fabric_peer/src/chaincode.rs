//! How a peer runs chaincode, from the facts of the role `chaincode`.

use chain_plugin_sdk::{CallContext, Diagnostics, Subject};
use fabric_service::facts::{self, Builder, Runtime};
use fabric_service::fault::refuse_with;
use fabric_service::{CHAIN, Network, Release, kind, port, role};
use serde_json::{Value, json};

/// How chaincode runs.
#[derive(Debug, PartialEq, Eq)]
pub enum ChaincodeRuntime {
    /// As servers to which the peer connects; also when no chaincode runs.
    Service,
    /// The peer starts it with an external builder, and it connects to the peer.
    ExternalBuilder {
        /// The builder; `None` when the peer's image has the builder and its configuration.
        builder: Option<Builder>,
        /// `host:port` of the peer.
        address: String,
    },
    /// A docker daemon builds and runs it, and it connects to the peer.
    Docker {
        /// The daemon, `tcp://host:port`.
        daemon: String,
        /// `host:port` of the peer.
        address: String,
    },
}

impl ChaincodeRuntime {
    /// Reads the facts of the role `chaincode` for a peer of `org`.
    pub fn of(
        at: &CallContext<'_>,
        network: &Network,
        peer: &Subject,
        org: &Subject,
    ) -> Result<Self, Diagnostics> {
        let runtime: Option<Runtime> = facts::optional(at, CHAIN, role::CHAINCODE)?;
        let Some(runtime) = runtime else {
            return Ok(Self::Service);
        };
        let address = || {
            let (host, number) = network.address(peer, port::PEER_CHAINCODE)?;
            Ok::<_, Diagnostics>(format!("{host}:{number}"))
        };
        match runtime.kind.as_str() {
            "docker" => {
                let daemon = network.children(&org.id, kind::DOCKER).next();
                let daemon = daemon.ok_or_else(|| {
                    let message = format!("{} has no Docker daemon to run chaincode", org.id);
                    refuse_with(
                        "chaincode",
                        "",
                        message,
                        "each organization with peers needs a Docker daemon, which the `fabric` stack adds",
                    )
                })?;
                let (host, number) = network.address(daemon, port::DOCKER)?;
                Ok(Self::Docker {
                    daemon: format!("tcp://{host}:{number}"),
                    address: address()?,
                })
            }
            "k8s" => Ok(Self::ExternalBuilder {
                builder: runtime.builder,
                address: address()?,
            }),
            _ => Ok(Self::Service),
        }
    }

    /// Whether a docker daemon runs it.
    pub const fn uses_docker(&self) -> bool {
        matches!(self, Self::Docker { .. })
    }

    /// Whether chaincode connects to the peer, which then needs a port for it.
    pub const fn dials_peer(&self) -> bool {
        !matches!(self, Self::Service)
    }

    /// Whether the peer starts with a `core.yaml` that names no docker daemon. A peer of 1.4 cannot start
    /// without that endpoint.
    pub fn without_docker(&self, release: Release) -> bool {
        !self.uses_docker() && release > Release::V1_4
    }

    /// Where the builder is mounted, and from which volume.
    pub fn builder_volume(&self) -> Option<(&str, &str)> {
        match self {
            Self::ExternalBuilder {
                builder: Some(builder),
                ..
            } => Some((&builder.path, builder.volume.as_deref()?)),
            _ => None,
        }
    }

    /// The peer's environment variables for it.
    pub fn variables(&self) -> Vec<(String, String)> {
        let mut all: Vec<(String, String)> = Vec::new();
        let mut set = |name: &str, value: String| all.push((name.to_owned(), value));
        match self {
            Self::Service => {
                set(
                    "CORE_PEER_CHAINCODELISTENADDRESS",
                    "127.0.0.1:7052".to_owned(),
                );
            }
            Self::ExternalBuilder { address, .. } | Self::Docker { address, .. } => {
                set(
                    "CORE_PEER_CHAINCODELISTENADDRESS",
                    "0.0.0.0:7052".to_owned(),
                );
                set("CORE_PEER_CHAINCODEADDRESS", address.clone());
            }
        }
        match self {
            Self::Docker { daemon, .. } => {
                set("CORE_VM_ENDPOINT", daemon.clone());
                // The network of the daemon's pod, in which the names of the cluster are known.
                set("CORE_VM_DOCKER_HOSTCONFIG_NETWORKMODE", "host".to_owned());
            }
            Self::ExternalBuilder {
                builder: Some(builder),
                ..
            } => {
                set(
                    "CORE_CHAINCODE_EXTERNALBUILDERS",
                    builders(builder).to_string(),
                );
                for (name, value) in &builder.environment {
                    set(name, value.clone());
                }
            }
            _ => {}
        }
        all
    }
}

/// The list of external builders, which replaces that of the image: `builder`, and the image's own one for `ccaas`.
fn builders(builder: &Builder) -> Value {
    let mut seen: Vec<&String> = builder.environment.keys().collect();
    seen.extend(&builder.passed);
    json!([
        {"name": builder.name, "path": builder.path, "propagateEnvironment": seen},
        {
            "name": "ccaas_builder",
            "path": "/opt/hyperledger/ccaas_builder",
            "propagateEnvironment": ["CHAINCODE_AS_A_SERVICE_BUILDER_CONFIG"],
        },
    ])
}
