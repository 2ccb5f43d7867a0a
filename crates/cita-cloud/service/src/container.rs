//! Renders the container of a node's service: its image, command, ports, probes and data folder.

use chain_plugin_sdk::descriptor::{Image, Phase, Port};
use chain_plugin_sdk::{CallContext, Diagnostics, RenderedBuilder, schema};
use cita_cloud_formats::service::Service;
use plugin_pods::container::ports;
pub use plugin_pods::container::{port, requests};
use serde_json::{Value, json};

use crate::paths::DATA;
use crate::run::{self, Run};
use crate::{RELEASE, STACK, log};

/// The volume that holds the node's data folder. The stack declares it.
pub const VOLUME: &str = "data";

/// A service's container.
#[derive(Debug, Clone)]
pub struct ServiceContainer {
    /// The service, which determines the names of the container and its files.
    pub service: Service,
    /// How the service is started.
    pub run: Run,
    /// The ports on which the service listens.
    pub ports: Vec<Port>,
}

impl ServiceContainer {
    /// Renders the container with the node's folder, the run script and the log configuration. It is ready while its gRPC port is open.
    pub fn rendered(&self, at: &CallContext<'_>) -> Result<RenderedBuilder, Diagnostics> {
        self.rendered_from(at, &at.image(self.service.name()))
    }

    /// Like [`rendered`](Self::rendered), with a custom image.
    pub fn rendered_from(
        &self,
        at: &CallContext<'_>,
        image: &str,
    ) -> Result<RenderedBuilder, Diagnostics> {
        let ready = probe(&listens(self.service.grpc_port()), 10, 3);
        self.rendered_with(at, image, &ready)
    }

    /// Like [`rendered`](Self::rendered), with a custom image and readiness probe.
    pub fn rendered_with(
        &self,
        at: &CallContext<'_>,
        image: &str,
        ready: &Value,
    ) -> Result<RenderedBuilder, Diagnostics> {
        let name = self.service.name();
        let builder = RenderedBuilder::new()
            .container(&self.container(image, ready))
            .volume(name, DATA, VOLUME, "");
        log::rendered(run::bind_script(builder, name), at, self.service)
    }

    fn container(&self, image: &str, ready: &Value) -> Value {
        json!({
            "name": self.service.name(),
            "image": image,
            "command": self.run.command(),
            "workingDir": DATA,
            "ports": ports(&self.ports),
            "startupProbe": probe(&listens(self.service.grpc_port()), 2, 300),
            "readinessProbe": ready,
        })
    }
}

/// Returns a probe command that connects to `port` from inside the container, because most services listen only on loopback.
#[must_use]
pub fn listens(port: u16) -> [String; 3] {
    let connect = format!("</dev/tcp/127.0.0.1/{port}");
    ["bash".to_owned(), "-c".to_owned(), connect]
}

/// Returns a probe that runs `command` in the container.
///
/// The probe is not used for liveness, because an operator should examine a hung service before it restarts. The exceptions are known
/// failures from which a service never recovers. The `run.sh` script restarts the service in those cases.
#[must_use]
pub fn probe(command: &[String], period: u32, failures: u32) -> Value {
    json!({
        "exec": {"command": command},
        "periodSeconds": period,
        "timeoutSeconds": 5,
        "failureThreshold": failures,
    })
}

/// Returns the declaration of a service's gRPC port inside the pod.
#[must_use]
pub fn grpc(service: Service, name: &str, reach: &str, purpose: &str) -> Port {
    port(name, service.grpc_port(), reach, purpose)
}

/// Returns a descriptor with the fields that all services share.
#[must_use]
pub fn descriptor(
    service: Service,
    name: &str,
    summary: &str,
    image: &str,
) -> chain_plugin_sdk::descriptor::Descriptor {
    let node = || vec!["node".to_owned()];
    chain_plugin_sdk::descriptor::Descriptor {
        name: name.to_owned(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        summary: summary.to_owned(),
        license: "Apache-2.0".to_owned(),
        stack: STACK.to_owned(),
        role: service.name().to_owned(),
        series: vec![RELEASE.to_owned()],
        options: options(json!({})),
        on: [(Phase::Provision, node()), (Phase::Render, node())].into(),
        container: service.name().to_owned(),
        images: vec![Image {
            name: service.name().to_owned(),
            default: image.to_owned(),
        }],
        ..Default::default()
    }
}

/// Adds the option `logLevel`, which every service has, to the schema of a service's own options.
#[must_use]
pub fn options(own: Value) -> Value {
    let properties = json!({"logLevel": log::schema()});
    let common = json!({"type": "object", "additionalProperties": false, "properties": properties});
    schema::merge([common, own])
}
