//! Determines how a peer runs chaincode, from the data that the chaincode runtime plugin publishes.

use chain_plugin_sdk::{
    CallContext, Change, Delivery, Diagnostics, RenderedBuilder, Subject, reference,
};
use fabric_service::facts::{self, Builder, DOCKER_TLS, Runtime};
use fabric_service::fault::refuse_with;
use fabric_service::{CHAIN, Network, Release, kind, port, role};
use serde_json::{Value, json};

/// The folder of the items [`DOCKER_TLS`].
const TLS_FOLDER: &str = "/etc/docker-tls";

/// The way in which a peer runs chaincode.
#[derive(Debug, PartialEq, Eq)]
pub enum ChaincodeRuntime {
    /// Chaincode runs as a server that the peer connects to. Also used if there is no chaincode runtime.
    Service,
    /// The peer starts chaincode with an external builder, and the chaincode connects to the peer.
    ExternalBuilder {
        /// The builder, or `None` if the peer's image already includes and configures it.
        builder: Option<Builder>,
        /// The peer's chaincode address, as `host:port`.
        address: String,
    },
    /// A Docker daemon builds and runs chaincode, and the chaincode connects to the peer.
    Docker {
        /// The daemon's address, as `tcp://host:port`.
        daemon: String,
        /// The ID of the organization, if the daemon requires its certificate.
        tls_of: Option<String>,
        /// The peer's chaincode address, as `host:port`.
        address: String,
    },
}

impl ChaincodeRuntime {
    /// Returns how the peers of `org` run chaincode, according to the chaincode runtime plugin.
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
            let (host, number) = network.direct_address(peer, port::PEER_CHAINCODE)?;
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
                    tls_of: runtime.tls.then(|| org.id.clone()),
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

    /// Returns whether a Docker daemon runs the chaincode.
    pub const fn uses_docker(&self) -> bool {
        matches!(self, Self::Docker { .. })
    }

    /// Returns whether chaincode connects to the peer, which then needs a chaincode port.
    pub const fn dials_peer(&self) -> bool {
        !matches!(self, Self::Service)
    }

    /// Returns whether the Docker endpoint is removed from the peer's `core.yaml`. A Fabric 1.4 peer cannot start without that
    /// endpoint.
    pub fn without_docker(&self, release: Release) -> bool {
        !self.uses_docker() && release > Release::V1_4
    }

    /// Returns the builder's mount path and volume.
    pub fn builder_volume(&self) -> Option<(&str, &str)> {
        match self {
            Self::ExternalBuilder {
                builder: Some(builder),
                ..
            } => Some((&builder.path, builder.volume.as_deref()?)),
            _ => None,
        }
    }

    /// Mounts the files with which the peer authenticates to its Docker daemon.
    pub fn bind_certificate(&self, builder: RenderedBuilder, container: &str) -> RenderedBuilder {
        let Self::Docker {
            tls_of: Some(org), ..
        } = self
        else {
            return builder;
        };
        DOCKER_TLS.into_iter().fold(builder, |builder, name| {
            let item = reference(role::CHAINCODE, org, name);
            builder.bind(
                container,
                &format!("{TLS_FOLDER}/{name}"),
                item,
                Delivery::Mounted,
                Change::Roll,
            )
        })
    }

    /// Returns the peer's environment variables for this runtime.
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
            Self::Docker { daemon, tls_of, .. } => {
                set("CORE_VM_ENDPOINT", daemon.clone());
                if tls_of.is_some() {
                    set("CORE_VM_DOCKER_TLS_ENABLED", "true".to_owned());
                    for (part, name) in ["CA", "CERT", "KEY"].into_iter().zip(DOCKER_TLS) {
                        set(
                            &format!("CORE_VM_DOCKER_TLS_{part}_FILE"),
                            format!("{TLS_FOLDER}/{name}"),
                        );
                    }
                }
                // Use the network of the daemon's pod, where cluster DNS names resolve.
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

/// Returns the list of external builders: `builder` and the image's `ccaas` builder. It replaces the image's default list.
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
