//! `executor_chaincode` for CITA-Cloud v4.0.0: runs chaincode of Hyperledger Fabric.
//!
//! A chaincode is a program that registers with the executor of each node on port 7052. The open implementation listens on the
//! loopback interface only, so chaincode runs in the pod, or the image is one's own. It has no tag that belongs to v4.0.0: the
//! default is the last one, and an image of its branch `main` fits better.

use chain_plugin_sdk::descriptor::{Descriptor, Port};
use chain_plugin_sdk::{
    CallContext, Diagnostics, Plugin, Provisioned, Rendered, Topology, export_plugin,
};
use cita_cloud_formats::service::Service;
use cita_cloud_service::container::{self, ServiceContainer};
use cita_cloud_service::{Grpc, Run, facts};

const SERVICE: Service = Service::Executor;

/// The plugin.
#[derive(Debug)]
pub struct Executor;

/// The stack makes a Service of them, and knows their places in the block of node ports by these names.
fn ports() -> Vec<Port> {
    vec![
        container::grpc(SERVICE, "call", "clients", "rpc"),
        container::port("chaincode", 7052, "clients", "chaincode"),
    ]
}

impl Plugin for Executor {
    fn descriptor() -> Descriptor {
        Descriptor {
            ports: ports(),
            resources: container::requests("50m", "64Mi"),
            notice: "the published executor_chaincode returns a state root of 33 bytes, which storage_sqlite rejects; \
                pass a corrected build with --executor-image"
                .to_owned(),
            ..container::descriptor(
                SERVICE,
                "executor_chaincode",
                "executor: Hyperledger Fabric chaincode, which registers on port 7052",
                "citacloud/executor_chaincode:v0.2.0",
            )
        }
    }

    fn open(_topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self)
    }

    fn provision(&self, _at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let grpc_port = SERVICE.grpc_port();
        Ok(facts::provisioned(&Grpc { grpc_port }))
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let container = ServiceContainer {
            service: SERVICE,
            run: Run::new("executor", &["executor", "run", "-p", "50002"]).folder("logs"),
            ports: ports(),
        };
        Ok(container.rendered(at)?.build())
    }
}

export_plugin!(Executor);

#[cfg(test)]
mod tests {
    use super::*;
    use chain_plugin_sdk::TestHost;
    use chain_plugin_sdk::serde_json::{Value, from_str, json};

    #[test]
    fn chaincode_finds_its_port() {
        let host = TestHost::new();
        let call = TestHost::call("node/node0", "executor", &json!({}), &[]);
        let rendered = Executor.render(&host.at(&call)).unwrap();
        let pod: Value = from_str(&rendered.fragments[0].body).unwrap();
        let ports = pod["spec"]["containers"][0]["ports"].as_array().unwrap();
        let numbers: Vec<u64> = ports
            .iter()
            .map(|it| it["containerPort"].as_u64().unwrap())
            .collect();
        assert_eq!(numbers, [50002, 7052]);
    }
}
