//! One service of a node as a container: image, start, ports, probes, and the node's folder.

use chain_plugin_sdk::descriptor::{Image, Phase, Port};
use chain_plugin_sdk::{CallContext, Diagnostics, RenderedBuilder, schema};
use cita_cloud_formats::service::Service;
use plugin_pods::container::ports;
pub use plugin_pods::container::{port, requests};
use serde_json::{Value, json};

use crate::paths::DATA;
use crate::run::{self, Run};
use crate::{RELEASE, STACK, log};

/// The volume on which it lies; the stack declares it.
pub const VOLUME: &str = "data";

/// A service's container.
#[derive(Debug, Clone)]
pub struct ServiceContainer {
    /// Which service; gives container name and files.
    pub service: Service,
    /// How it is started.
    pub run: Run,
    /// The ports on which it listens.
    pub ports: Vec<Port>,
}

impl ServiceContainer {
    /// The container with the node's folder, the run script and the log configuration. It is ready while it listens.
    pub fn rendered(&self, at: &CallContext<'_>) -> Result<RenderedBuilder, Diagnostics> {
        self.rendered_from(at, &at.image(self.service.name()))
    }

    /// As [`rendered`](Self::rendered), with another image.
    pub fn rendered_from(
        &self,
        at: &CallContext<'_>,
        image: &str,
    ) -> Result<RenderedBuilder, Diagnostics> {
        let ready = probe(&listens(self.service.grpc_port()), 10, 3);
        self.rendered_with(at, image, &ready)
    }

    /// As [`rendered`](Self::rendered), with another image and another readiness probe.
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

/// The command of a probe that connects from inside the container, since most services listen on the loopback interface only.
#[must_use]
pub fn listens(port: u16) -> [String; 3] {
    let connect = format!("</dev/tcp/127.0.0.1/{port}");
    ["bash".to_owned(), "-c".to_owned(), connect]
}

/// A probe that runs a command in the container. There is no liveness probe: a service that hangs should be examined by a
/// person, and `run.sh` restarts those that are known not to recover.
#[must_use]
pub fn probe(command: &[String], period: u32, failures: u32) -> Value {
    json!({
        "exec": {"command": command},
        "periodSeconds": period,
        "timeoutSeconds": 5,
        "failureThreshold": failures,
    })
}

/// The port of a service's gRPC inside the pod.
#[must_use]
pub fn grpc(service: Service, name: &str, reach: &str, purpose: &str) -> Port {
    port(name, service.grpc_port(), reach, purpose)
}

/// The part of a descriptor that all services share.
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
