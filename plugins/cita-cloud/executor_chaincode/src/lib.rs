//! The `executor_chaincode` plugin for CITA-Cloud v4.0.0, which runs Hyperledger Fabric chaincode.
//!
//! A chaincode is a program that registers with the executor of each node on port 7052. The executor has two problems. It listens only on
//! the loopback interface, and it returns a 33-byte state root that the storage service rejects. An nginx proxy (the adapter) in front of
//! the executor works around both problems.

use chain_plugin_sdk::descriptor::{Descriptor, Image, Port};
use chain_plugin_sdk::schema::{self, JsonSchema, SmartDefault, schemars};
use chain_plugin_sdk::{
    CallContext, Change, Delivery, Diagnostics, Plugin, Provisioned, Rendered, RenderedBuilder,
    Topology, export_plugin,
};
use cita_cloud_formats::service::Service;
use cita_cloud_service::container::{self, ServiceContainer};
use cita_cloud_service::{Grpc, Run, facts, run};
use serde::Deserialize;
use serde_json::json;

const SERVICE: Service = Service::Executor;

/// The name of the adapter's container and image.
const ADAPTER: &str = "executor-adapter";
/// The name under which `run.sh` runs the executor process. The name `executor` is given to the nginx proxy in front of that process. As a
/// result, the controller waits for both the proxy and the executor.
const PROGRAM: &str = "executor-program";
/// The port on which the executor listens behind the nginx proxy. The executor derives its chaincode port, 7152, from this port.
const INNER_PORT: u16 = 51002;
const FILES: [(&str, &str); 2] = [
    ("nginx.conf", pod_script::include!("adapter/nginx.conf")),
    ("root.js", pod_script::include!("adapter/root.js")),
];

#[derive(Debug, SmartDefault, Deserialize, JsonSchema)]
#[serde(default)]
struct Options {
    /// run a proxy that corrects the executor's state root and opens its ports
    #[default = true]
    #[schemars(extend("x-chain-previous-default" = false))]
    adapter: bool,
}

/// An instance of the `executor_chaincode` plugin, which handles the host's calls for one chain.
#[derive(Debug)]
pub struct Executor;

/// Returns the executor's ports. The stack exposes them in a Service, and uses their names to assign `NodePorts`.
fn ports() -> Vec<Port> {
    vec![
        container::grpc(SERVICE, "call", "clients", "rpc"),
        container::port("chaincode", 7052, "clients", "chaincode"),
    ]
}

impl Plugin for Executor {
    fn descriptor() -> Descriptor {
        let mut descriptor = Descriptor {
            options: container::options(schema::of::<Options>()),
            ports: ports(),
            resources: container::requests("50m", "64Mi"),
            ..container::descriptor(
                SERVICE,
                "executor_chaincode",
                "executor: Hyperledger Fabric chaincode, which registers on port 7052",
                "citacloud/executor_chaincode:v0.2.0",
            )
        };
        descriptor.images.push(Image {
            name: ADAPTER.to_owned(),
            default: "nginx:1.30.8-alpine".to_owned(),
        });
        descriptor
    }

    fn open(_topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self)
    }

    fn provision(&self, _at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let grpc_port = SERVICE.grpc_port();
        Ok(facts::provisioned(&Grpc { grpc_port }))
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let has_adapter = at.options::<Options>()?.adapter;
        let (name, port) = if has_adapter {
            (PROGRAM, INNER_PORT)
        } else {
            (SERVICE.name(), SERVICE.grpc_port())
        };
        let container = ServiceContainer {
            service: SERVICE,
            run: Run::new(name, &["executor", "run", "-p", &port.to_string()]).folder("logs"),
            ports: ports(),
        };
        let mut builder = container.rendered(at)?;
        if has_adapter {
            builder = add_adapter(builder, at);
        }
        Ok(builder.build())
    }
}

/// Adds the adapter container. The executor's probes connect to the adapter's port.
fn add_adapter(builder: RenderedBuilder, at: &CallContext<'_>) -> RenderedBuilder {
    let nginx = ["nginx", "-e", "stderr", "-c", "/etc/adapter/nginx.conf"];
    let builder = builder.container(&json!({
        "name": ADAPTER,
        "image": at.image(ADAPTER),
        "command": Run::new(SERVICE.name(), &nginx).after(PROGRAM, INNER_PORT).command(),
        "resources": {"requests": {"cpu": "10m", "memory": "16Mi"}},
    }));
    let builder = builder
        .volume(ADAPTER, run::VOLUME_PATH, run::VOLUME, "")
        .bind(
            ADAPTER,
            run::PATH,
            chain_plugin_sdk::reference(
                cita_cloud_service::STACK_ROLE,
                cita_cloud_service::CHAIN,
                run::FILE,
            ),
            Delivery::Mounted,
            Change::Roll,
        );
    FILES.iter().fold(builder, |builder, (name, text)| {
        let (path, file) = (format!("/etc/adapter/{name}"), at.own(name));
        let builder = builder.file(name, *text);
        builder.bind(ADAPTER, &path, file, Delivery::Mounted, Change::Roll)
    })
}

export_plugin!(Executor);

#[cfg(test)]
mod tests {
    use super::*;
    use chain_plugin_sdk::TestHost;
    use chain_plugin_sdk::serde_json::{Value, from_str};

    fn containers(options: &Value) -> Vec<Value> {
        let host = TestHost::new();
        let call = TestHost::call("node/node0", "executor", options, &[]);
        let rendered = Executor.render(&host.at(&call)).unwrap();
        let pods = rendered.fragments.iter();
        let pods = pods.map(|fragment| from_str::<Value>(&fragment.body).unwrap());
        let lists = pods.filter_map(|pod| pod["spec"]["containers"].as_array().cloned());
        let containers = lists.flatten();
        containers
            .filter(|container| container["command"].is_array())
            .collect()
    }

    fn command(container: &Value) -> String {
        let words = container["command"].as_array().unwrap().iter();
        let words: Vec<&str> = words.filter_map(Value::as_str).collect();
        words.join(" ")
    }

    #[test]
    fn the_adapter_takes_the_ports_and_the_name_of_the_executor() {
        let [executor, adapter] = &containers(&json!({}))[..] else {
            panic!("expected two containers");
        };
        assert!(command(executor).ends_with("executor run -p 51002"));
        assert!(command(adapter).contains("--name executor --after executor-program:51002 "));
        let ports = executor["ports"].as_array().unwrap().iter();
        let ports: Vec<&Value> = ports.map(|port| &port["containerPort"]).collect();
        assert_eq!(ports, [50002, 7052]);
    }

    #[test]
    fn a_chain_without_the_adapter_keeps_its_pods() {
        let containers = containers(&json!({"adapter": false}));
        let commands: Vec<String> = containers.iter().map(command).collect();
        assert_eq!(
            commands,
            ["sh /opt/cita-cloud/run.sh --name executor --folder logs -- executor run -p 50002"]
        );
    }
}
