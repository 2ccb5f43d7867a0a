//! Optional sidecar containers for v4.0.0 and v5.0.0: the two Prometheus exporters from `runner_k8s` (`need_monitor`), and a debug
//! container with a shell and common tools (`need_debug`).

use chain_plugin_sdk::descriptor::{Image, Port};
use chain_plugin_sdk::serde_json::{Value, json};
use chain_plugin_sdk::{CallContext, RenderedBuilder};
use cita_cloud_service::release::Images;
use cita_cloud_service::{DATA, Release, container};

use crate::options::Options;

/// The exporter for the pod's process metrics.
const PROCESSES: Images = Images {
    container: "monitor-process",
    v4: "citacloud/monitor-process-exporter:0.4.0",
    v5: "citacloud/monitor-process-exporter:0.4.1",
};

/// The exporter that queries the controller for the height and peer count.
const CHAIN_STATUS: Images = Images {
    container: "monitor-citacloud",
    v4: "citacloud/monitor-citacloud-exporter:0.1.0",
    v5: "citacloud/monitor-citacloud-exporter:0.1.1",
};

/// The name and image of the debug container.
const DEBUG: (&str, &str) = ("debug", "busybox:1.37");

/// Prints whatever arrives on the debug port, which shows whether the pod is reachable.
const DEBUG_COMMAND: &str = "while :; do nc -l -p 9999; sleep 1; done";

/// Returns the images for the plugin descriptor.
pub fn images() -> Vec<Image> {
    let debug = Image {
        name: DEBUG.0.to_owned(),
        default: DEBUG.1.to_owned(),
    };
    let monitors = [PROCESSES, CHAIN_STATUS];
    let monitors = monitors.iter().flat_map(Images::declared);
    monitors.chain([debug]).collect()
}

/// Returns the exporters' ports. Their names must match the port names that the chain uses to assign `NodePorts`.
pub fn monitor_ports(options: &Options) -> Vec<Port> {
    if !options.need_monitor {
        return Vec::new();
    }
    vec![
        container::port("process", 9256, "clients", "metrics"),
        container::port("exporter", 9349, "clients", "metrics"),
    ]
}

/// Returns the port of the debug container, if it is enabled.
pub fn debug_port(options: &Options) -> Option<Port> {
    let port = || container::port("debug", 9999, "clients", "debug");
    options.need_debug.then(port)
}

/// Adds the enabled sidecar containers.
pub fn rendered(
    builder: RenderedBuilder,
    at: &CallContext<'_>,
    options: &Options,
    release: Release,
) -> RenderedBuilder {
    let mut containers = Vec::new();
    if let Some(port) = debug_port(options) {
        containers.push(json!({
            "name": DEBUG.0,
            "image": at.image(DEBUG.0),
            "command": ["sh", "-c", DEBUG_COMMAND],
            "ports": ports(&[port]),
        }));
    }
    let exporter = |images: &Images, args: &[&str], port: &Port| {
        json!({
            "name": images.container,
            "image": images.chosen(at, release),
            "args": args,
            "ports": ports(std::slice::from_ref(port)),
        })
    };
    if let [process, status] = monitor_ports(options).as_slice() {
        let files = [
            "--procfs",
            "/proc",
            "--config.path",
            "/config/process_list.yml",
        ];
        containers.push(exporter(&PROCESSES, &files, process));
        let node = [
            "--node-grpc-host",
            "localhost",
            "--node-grpc-port",
            "50004",
            "--node-data-folder",
            ".",
        ];
        containers.push(exporter(&CHAIN_STATUS, &node, status));
    }
    containers.into_iter().fold(builder, |builder, one| {
        let name = one.get("name").and_then(Value::as_str).unwrap_or_default();
        let builder = builder.volume(name, DATA, container::VOLUME, "");
        builder.container(&with_folder(one))
    })
}

/// Sets a container's working directory to the node's folder, and gives it small resource requests.
fn with_folder(mut container: Value) -> Value {
    if let Some(map) = container.as_object_mut() {
        map.insert("workingDir".to_owned(), json!(DATA));
        map.insert("resources".to_owned(), container::requests("10m", "16Mi"));
    }
    container
}

fn ports(all: &[Port]) -> Vec<Value> {
    plugin_pods::container::ports(all)
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::TestHost;
    use chain_plugin_sdk::serde_json::from_str;

    use super::*;

    fn containers(options: &Options, release: Release) -> Vec<Value> {
        let images = images();
        let images: Vec<(&str, &str)> = images
            .iter()
            .map(|image| (image.name.as_str(), image.default.as_str()))
            .collect();
        let call = TestHost::call("node/node0", "stack", &json!({}), &images);
        let host = TestHost::new();
        let rendered = rendered(RenderedBuilder::new(), &host.at(&call), options, release).build();
        let pods = rendered.fragments.iter();
        pods.map(|pod| from_str::<Value>(&pod.body).unwrap()["spec"]["containers"][0].clone())
            .collect()
    }

    #[test]
    fn nothing_is_there_unless_it_is_asked_for() {
        assert!(containers(&Options::default(), Release::V4).is_empty());
    }

    #[test]
    fn the_monitor_is_the_originals() {
        let options = Options {
            need_monitor: true,
            need_debug: true,
            ..Options::default()
        };
        let all = containers(&options, Release::V5);
        let told: Vec<(&str, &str, u64)> = all
            .iter()
            .map(|container| {
                let port = &container["ports"][0]["containerPort"];
                (
                    container["name"].as_str().unwrap(),
                    container["image"].as_str().unwrap(),
                    port.as_u64().unwrap(),
                )
            })
            .collect();
        let expected = [
            ("debug", "busybox:1.37", 9999),
            (
                "monitor-process",
                "citacloud/monitor-process-exporter:0.4.1",
                9256,
            ),
            (
                "monitor-citacloud",
                "citacloud/monitor-citacloud-exporter:0.1.1",
                9349,
            ),
        ];
        assert_eq!(told, expected);
        assert!(
            all.iter()
                .all(|container| container["workingDir"] == "/data")
        );
    }
}
