//! The `storage_rocksdb` plugin for CITA-Cloud v5.0.0, which stores blocks with `RocksDB` in `chain_data/` in the node's folder.

use chain_plugin_sdk::descriptor::{Descriptor, Port};
use chain_plugin_sdk::{
    CallContext, Diagnostics, Plugin, Provisioned, Rendered, Topology, export_plugin,
};
use cita_cloud_formats::service::Service;
use cita_cloud_service::container::{self, ServiceContainer};
use cita_cloud_service::{Grpc, Release, Run, facts};

const SERVICE: Service = Service::Storage;

/// An instance of the `storage_rocksdb` plugin, which handles the host's calls for one chain.
#[derive(Debug)]
pub struct Storage;

fn port() -> Port {
    container::grpc(SERVICE, "storage", "pod", "grpc")
}

impl Plugin for Storage {
    fn descriptor() -> Descriptor {
        Descriptor {
            ports: vec![port()],
            series: vec![Release::V5.name().to_owned()],
            resources: container::requests("20m", "64Mi"),
            ..container::descriptor(
                SERVICE,
                "storage_rocksdb",
                "storage: RocksDB in the node's volume",
                "citacloud/storage_rocksdb:v5.0.0",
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
            run: Run::new("storage", &["storage", "run", "-p", "50003"]).folder("logs"),
            ports: vec![port()],
        };
        Ok(container.rendered(at)?.build())
    }
}

export_plugin!(Storage);

#[cfg(test)]
mod tests {
    use super::*;
    use chain_plugin_sdk::TestHost;
    use chain_plugin_sdk::serde_json::{Value, from_str, json};

    #[test]
    fn it_is_of_v5_0_0_alone_and_runs_in_the_nodes_folder() {
        assert_eq!(Storage::descriptor().series, ["v5.0.0"]);
        let host = TestHost::new();
        let call = TestHost::call("node/node0", "storage", &json!({}), &[("storage", "db:1")]);
        let rendered = Storage.render(&host.at(&call)).unwrap();
        let pod: Value = from_str(&rendered.fragments[0].body).unwrap();
        let container = &pod["spec"]["containers"][0];
        assert_eq!(container["image"], "db:1");
        assert_eq!(container["workingDir"], "/data");
    }
}
