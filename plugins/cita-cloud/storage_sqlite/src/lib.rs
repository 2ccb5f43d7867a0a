//! The `storage_sqlite` plugin for CITA-Cloud v4.0.0 and v5.0.0, which stores blocks in `storage.db` in the node's folder.
//!
//! The plugin stores no keys or other items. The service listens on the loopback interface.

use chain_plugin_sdk::descriptor::{Descriptor, Port};
use chain_plugin_sdk::{
    CallContext, Diagnostics, Plugin, Provisioned, Rendered, Topology, export_plugin,
};
use cita_cloud_formats::service::Service;
use cita_cloud_service::container::{self, ServiceContainer};
use cita_cloud_service::release::Images;
use cita_cloud_service::{Grpc, Release, Run, facts};

const SERVICE: Service = Service::Storage;

const IMAGES: Images = Images {
    container: "storage",
    v4: "citacloud/storage_sqlite:v4.0.0",
    v5: "citacloud/storage_sqlite:v5.0.0",
};

/// An instance of the `storage_sqlite` plugin, which handles the host's calls for one chain.
#[derive(Debug, Default)]
pub struct Storage {
    release: Release,
}

fn port() -> Port {
    container::grpc(SERVICE, "storage", "pod", "grpc")
}

impl Plugin for Storage {
    fn descriptor() -> Descriptor {
        Descriptor {
            ports: vec![port()],
            resources: container::requests("20m", "32Mi"),
            series: Release::series(),
            images: IMAGES.declared(),
            ..container::descriptor(
                SERVICE,
                "storage_sqlite",
                "storage: one SQLite file in the node's volume",
                IMAGES.v4,
            )
        }
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self {
            release: Release::of(&topology),
        })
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
        let image = IMAGES.chosen(at, self.release);
        Ok(container.rendered_from(at, &image)?.build())
    }
}

export_plugin!(Storage);

#[cfg(test)]
mod tests {
    use super::*;
    use chain_plugin_sdk::TestHost;
    use chain_plugin_sdk::serde_json::{Value, json};

    #[test]
    fn it_runs_in_the_nodes_folder_and_is_probed_from_inside() {
        let host = TestHost::new();
        let call = TestHost::call("node/node0", "storage", &json!({}), &[("storage", "db:1")]);
        let rendered = Storage::default().render(&host.at(&call)).unwrap();
        let pod: Value = serde_json::from_str(&rendered.fragments[0].body).unwrap();
        let container = &pod["spec"]["containers"][0];
        assert_eq!(container["image"], "db:1");
        assert_eq!(container["workingDir"], "/data");
        assert_eq!(
            container["readinessProbe"]["exec"]["command"],
            json!(["bash", "-c", "</dev/tcp/127.0.0.1/50003"])
        );
        assert_eq!(container.get("livenessProbe"), None);
    }

    #[test]
    fn its_log_goes_to_the_container_too_at_the_level_that_was_asked_for() {
        let host = TestHost::new();
        let options = json!({"logLevel": "debug"});
        let call = TestHost::call("node/node0", "storage", &options, &[]);
        let rendered = Storage::default().render(&host.at(&call)).unwrap();
        let file = rendered
            .files
            .iter()
            .find(|file| file.name == "storage-log4rs.yaml")
            .unwrap();
        let chain_plugin_sdk::Content::Bytes(bytes) = &file.content else {
            panic!("no bytes")
        };
        let text = std::str::from_utf8(bytes).unwrap();
        assert!(
            text.contains("level: debug") && text.contains("    - stdout\n"),
            "{text}"
        );
    }

    #[test]
    fn it_tells_its_port() {
        let host = TestHost::new();
        let call = TestHost::call("node/node0", "storage", &json!({}), &[]);
        assert_eq!(
            Storage::default().provision(&host.at(&call)).unwrap().facts,
            r#"{"grpcPort":50003}"#
        );
    }
}
