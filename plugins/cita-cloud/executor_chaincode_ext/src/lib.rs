//! The `executor_chaincode_ext` plugin for CITA-Cloud v4.0.0 and v5.0.0, which runs Fabric chaincode with its state in `CouchDB`.
//!
//! The executor is closed source, so the user must provide its image. The command, ports and database container come from CITA-Cloud's
//! own deployment tool, which is the only known way to run it.

mod couchdb;

use chain_plugin_sdk::descriptor::{Descriptor, Image, Port};
use chain_plugin_sdk::{
    CallContext, Diagnostics, Plugin, Provisioned, Rendered, Topology, export_plugin, schema,
};
use cita_cloud_formats::service::Service;
use cita_cloud_service::container::{self, ServiceContainer};
use cita_cloud_service::{Grpc, Release, Run, facts};
use plugin_pods::descriptor::kept_by_node;

const SERVICE: Service = Service::Executor;

/// An instance of the `executor_chaincode_ext` plugin, which handles the host's calls for one chain.
#[derive(Debug)]
pub struct Executor;

/// Returns the executor's ports. The stack exposes them in a Service, and uses their names to assign `NodePorts`.
fn ports() -> Vec<Port> {
    vec![
        container::grpc(SERVICE, "call", "clients", "rpc"),
        container::port("chaincode", 7052, "clients", "chaincode"),
        container::port("eventhub", 7053, "clients", "events"),
    ]
}

impl Plugin for Executor {
    fn descriptor() -> Descriptor {
        let mut descriptor = Descriptor {
            options: container::options(schema::of::<couchdb::Options>()),
            kept: vec![
                kept_by_node(couchdb::PASSWORD, true),
                kept_by_node(couchdb::USER, false),
            ],
            ports: ports(),
            series: Release::series(),
            resources: container::requests("50m", "64Mi"),
            notice:
                "executor_chaincode_ext is closed source; pass your own image with --executor-image"
                    .to_owned(),
            ..container::descriptor(
                SERVICE,
                "executor_chaincode_ext",
                "executor: Hyperledger Fabric chaincode with events and CouchDB; requires your own image",
                "citacloud/executor_chaincode_ext:v4.0.0",
            )
        };
        descriptor.images.push(Image {
            name: couchdb::CONTAINER.to_owned(),
            default: couchdb::IMAGE.to_owned(),
        });
        descriptor
    }

    fn open(_topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self)
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let grpc_port = SERVICE.grpc_port();
        Ok(Provisioned {
            keep: couchdb::kept(at)?,
            ..facts::provisioned(&Grpc { grpc_port })
        })
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let name = SERVICE.name();
        // Kubernetes expands the `$(...)` variables.
        let command = [
            "executor",
            "run",
            "-p",
            "50002",
            "--couchdb-username",
            "$(COUCHDB_USER)",
            "--couchdb-password",
            "$(COUCHDB_PASSWORD)",
        ];
        let container = ServiceContainer {
            service: SERVICE,
            run: Run::new(name, &command)
                .after(couchdb::CONTAINER, couchdb::PORT)
                .folder("logs"),
            ports: ports(),
        };
        let rendered = couchdb::credentials(container.rendered(at)?, at, name);
        Ok(couchdb::rendered(rendered, at).build())
    }
}

export_plugin!(Executor);

#[cfg(test)]
mod tests {
    use super::*;
    use chain_plugin_sdk::serde_json::{Value, from_str, json};
    use chain_plugin_sdk::{Target, TestHost};

    #[test]
    fn it_starts_after_its_database_and_knows_its_password_by_reference() {
        let host = TestHost::new();
        let images = [("executor", "own:1"), ("couchdb", "couchdb:3")];
        let call = TestHost::call("node/node0", "executor", &json!({}), &images);
        let rendered = Executor.render(&host.at(&call)).unwrap();
        let containers: Vec<Value> = rendered
            .fragments
            .iter()
            .map(|fragment| from_str::<Value>(&fragment.body).unwrap())
            .map(|pod| pod["spec"]["containers"][0].clone())
            .collect();
        let names: Vec<&str> = containers
            .iter()
            .map(|container| container["name"].as_str().unwrap())
            .collect();
        assert_eq!(names, ["executor", "couchdb"]);
        assert_eq!(containers[1]["image"], "couchdb:3");
        let command = containers[0]["command"].to_string();
        assert!(command.contains(r#""--after","couchdb:5984""#), "{command}");
        assert!(command.contains("$(COUCHDB_PASSWORD)"), "{command}");
        let variables = rendered
            .bindings
            .iter()
            .filter(|binding| binding.target == Target::Env("COUCHDB_PASSWORD".to_owned()));
        let of: Vec<&str> = variables
            .map(|binding| binding.container.as_str())
            .collect();
        assert_eq!(of, ["executor", "couchdb"]);
    }
}
