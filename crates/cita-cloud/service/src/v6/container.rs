//! Renders the container of a 6.7 service: its image, command, ports, probes and `config.toml`.
//!
//! The command, ports and paths match `cloud-config`. The 6.7 services wait for their dependencies themselves, exit on SIGTERM, and
//! support `grpc-health-probe`, which their images include.

use chain_plugin_sdk::descriptor::{Descriptor, Image, Phase, Port};
use chain_plugin_sdk::{CallContext, Change, Delivery, Ref, RenderedBuilder, reference};
use cita_cloud_formats::service::Service;
use plugin_pods::container::ports;
use serde_json::{Value, json};

use super::facts::{metrics_port, metrics_port_name};
use super::{RELEASE, REPOSITORY, TAG, file};
use crate::container::{VOLUME, probe};
use crate::paths::DATA;
use crate::{CHAIN, STACK, STACK_ROLE, run};

/// The script that assembles `config.toml` at container startup.
pub const SCRIPT: &str = pod_script::include!("config.sh");

/// The file name of the script that assembles `config.toml`. The stack plugin renders one copy for the whole chain.
pub const SCRIPT_FILE: &str = "config.sh";

/// The path from which a service reads its configuration.
pub const CONFIG_PATH: &str = "/etc/cita-cloud/config/config.toml";

/// The folder that contains [`CONFIG_PATH`].
const CONFIG_FOLDER: &str = "/etc/cita-cloud/config";

/// The folder for the script and its input files. Changing these files restarts the pod.
const PARTS: &str = "/etc/cita-cloud/parts";

/// The folder for files that change while the service runs.
const LIVE: &str = "/etc/cita-cloud/live";

/// The folder for the node's account files.
const ACCOUNT: &str = "/mnt";

/// How long the liveness probe script waits for the service to respond, in seconds.
pub const PATIENCE: u32 = 15;

/// The number of seconds for which a terminating pod keeps serving. The delay lets Kubernetes remove the pod from all Services before its
/// clients reconnect.
const DRAIN_SECONDS: u32 = 5;

/// A builder for the container of a 6.7 service.
#[derive(Debug)]
pub struct ServiceContainer {
    service: Service,
    command: Vec<String>,
    ports: Vec<Port>,
    /// The arguments for `config.sh`. If empty, the service reads the stack's rendered file directly.
    arguments: Vec<String>,
    /// The files that the container gets. Each entry holds the file's path, its source, its delivery mode, and what happens when it
    /// changes.
    files: Vec<(String, Ref, Delivery, Change)>,
    /// The path of the probe script. Without a script, readiness follows the gRPC health check and there is no liveness probe.
    probed_by: Option<String>,
}

impl ServiceContainer {
    /// Creates a container that runs `command` and listens on `ports`.
    #[must_use]
    pub fn new(service: Service, command: &[&str], ports: Vec<Port>) -> Self {
        Self {
            service,
            command: command.iter().map(|word| (*word).to_owned()).collect(),
            ports,
            arguments: Vec::new(),
            files: Vec::new(),
            probed_by: None,
        }
    }

    /// Mounts one of the node's account files, such as its private key, in `/mnt`. The `from` argument identifies the stored file.
    #[must_use]
    pub fn account(mut self, from: Ref) -> Self {
        let path = format!("{ACCOUNT}/{}", from.name);
        self.files
            .push((path, from, Delivery::Mounted, Change::Roll));
        self
    }

    /// Inserts the lines of a file after the header of `section` in `config.toml`.
    #[must_use]
    pub fn insert(mut self, section: &str, from: Ref) -> Self {
        let path = format!("{PARTS}/{}", from.name);
        self.arguments
            .extend(["--insert".to_owned(), format!("{section}:{path}")]);
        self.files
            .push((path, from, Delivery::Mounted, Change::Roll));
        self
    }

    /// Like [`Self::insert`], for a file that changes while the service runs. The node's own entry (`own`) is left out.
    #[must_use]
    pub fn follow(mut self, section: &str, from: Ref, own: String) -> Self {
        let path = format!("{LIVE}/{}", from.name);
        let insert = format!("{section}:{path}");
        let words = ["--insert", &insert, "--without", &own, "--follow"];
        self.arguments.extend(words.map(str::to_owned));
        self.files.push((path, from, Delivery::Live, Change::Wait));
        self
    }

    /// Appends a file to `config.toml`.
    #[must_use]
    pub fn append(mut self, from: Ref) -> Self {
        let path = format!("{PARTS}/{}", from.name);
        self.arguments.extend(["--append".to_owned(), path.clone()]);
        self.files
            .push((path, from, Delivery::Mounted, Change::Roll));
        self
    }

    /// Uses a Bash script for the readiness (`ready`) and liveness (`alive`) probes. The liveness check may take [`PATIENCE`] seconds.
    #[must_use]
    pub fn probed_by(mut self, script: Ref) -> Self {
        let path = format!("{PARTS}/{}", script.name);
        self.probed_by = Some(path.clone());
        self.files
            .push((path, script, Delivery::Mounted, Change::Roll));
        self
    }

    /// Renders the container with its files and the node's folder.
    #[must_use]
    pub fn rendered(self, at: &CallContext<'_>) -> RenderedBuilder {
        let name = self.service.name();
        let config = reference(STACK_ROLE, &at.call.subject, file::CONFIG);
        let mut files = self.files;
        let (command, folder) = if self.arguments.is_empty() {
            let path = CONFIG_PATH.to_owned();
            files.push((path, config, Delivery::Mounted, Change::Roll));
            (self.command, None)
        } else {
            let script = format!("{PARTS}/{SCRIPT_FILE}");
            let from = format!("{PARTS}/{}", file::CONFIG);
            let head = ["sh", &script, "--from", &from, "--to", CONFIG_PATH].map(str::to_owned);
            let command = head.into_iter().chain(self.arguments);
            let command = command.chain(["--".to_owned()]).chain(self.command);
            let text = reference(STACK_ROLE, CHAIN, SCRIPT_FILE);
            files.push((script, text, Delivery::Mounted, Change::Roll));
            files.push((from, config, Delivery::Mounted, Change::Roll));
            (command.collect(), Some(name))
        };
        // The network service writes its TLS key to its working directory, so that directory must be in memory.
        let working_dir = if self.service == Service::Network && folder.is_some() {
            CONFIG_FOLDER
        } else {
            DATA
        };
        let healthy = healthy(self.service.grpc_port());
        let mut container = json!({
            "name": name,
            "image": at.image(name),
            "command": command,
            "workingDir": working_dir,
            "ports": container_ports(self.service, &self.ports),
            "startupProbe": probe(&healthy, 2, 300),
            "readinessProbe": probe(&healthy, 10, 3),
            "lifecycle": {"preStop": {"sleep": {"seconds": DRAIN_SECONDS}}},
        });
        if let (Some(script), Some(fields)) = (&self.probed_by, container.as_object_mut()) {
            let ask = |what: &str| ["bash", script, what].map(str::to_owned);
            let alive = json!({
                "exec": {"command": ask("alive")},
                "periodSeconds": PATIENCE,
                "timeoutSeconds": PATIENCE + 5,
                "failureThreshold": 3,
                // Keep the grace period short, because a hung service ignores SIGTERM.
                "terminationGracePeriodSeconds": 2,
            });
            fields.insert("livenessProbe".to_owned(), alive);
            fields.insert("readinessProbe".to_owned(), probe(&ask("ready"), 5, 3));
        }
        let mut builder = RenderedBuilder::new().container(&container);
        if working_dir == DATA {
            builder = builder.volume(name, DATA, VOLUME, "");
        }
        if let Some(folder) = folder {
            // Give each service a separate folder, so that its secrets are not visible to the others.
            builder = builder.volume(name, CONFIG_FOLDER, run::VOLUME, folder);
        }
        for (path, from, delivery, change) in files {
            builder = builder.bind(name, &path, from, delivery, change);
        }
        builder
    }
}

fn container_ports(service: Service, own: &[Port]) -> Vec<Value> {
    let mut all = ports(own);
    // Add the metrics port here instead of in the descriptor, because a descriptor's ports apply to every release that the plugin supports.
    let (name, number) = (metrics_port_name(service), metrics_port(service));
    all.push(json!({"name": name, "containerPort": number, "protocol": "TCP"}));
    all
}

/// Returns the command for the gRPC health check. The controller reports itself unhealthy after five minutes without a block. CITA-Cloud's
/// `cloud-config` tool uses this check as a liveness probe. These plugins do not, because a restart cannot restore a lost quorum.
fn healthy(port: u16) -> [String; 4] {
    [
        "grpc-health-probe".to_owned(),
        format!("-addr=localhost:{port}"),
        // Use a timeout of four seconds. With the default of one second, busy nodes become unready. The timeout must be less than five
        // seconds, because the kubelet then ends the probe.
        "-connect-timeout=4s".to_owned(),
        "-rpc-timeout=4s".to_owned(),
    ]
}

/// Returns a descriptor with the fields that all services share. `image` is the name of the image repository.
#[must_use]
pub fn descriptor(service: Service, name: &str, summary: &str, image: &str) -> Descriptor {
    let node = || vec!["node".to_owned()];
    Descriptor {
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
            default: format!("{REPOSITORY}/{image}:{TAG}"),
        }],
        ..Descriptor::default()
    }
}

/// Adds the option `logLevel`, which every service has, to the schema of a service's own options.
#[must_use]
pub fn options(own: Value) -> Value {
    let description = "minimum level of the messages written to the container log";
    let mut schema = crate::container::options(own);
    if let Some(text) = schema.pointer_mut("/properties/logLevel/description") {
        *text = description.into();
    }
    schema
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::{Rendered, Source, Target, TestHost};

    use super::*;

    fn rendered(container: ServiceContainer) -> (Value, Rendered) {
        let call = TestHost::call("node/node0", "any", &json!({}), &[("network", "n:1")]);
        let rendered = container.rendered(&TestHost::new().at(&call)).build();
        let pod: Value = serde_json::from_str(&rendered.fragments[0].body).unwrap();
        (pod["spec"]["containers"][0].clone(), rendered)
    }

    #[test]
    fn a_service_without_secrets_runs_as_cloud_config_runs_it() {
        let command = ["executor", "run", "-c", CONFIG_PATH];
        let (container, rendered) =
            rendered(ServiceContainer::new(Service::Executor, &command, vec![]));
        assert_eq!(container["command"], json!(command));
        assert_eq!(container["workingDir"], "/data");
        assert_eq!(container["ports"][0]["containerPort"], 60002);
        assert_eq!(container["lifecycle"]["preStop"]["sleep"]["seconds"], 5);
        let probe = &container["readinessProbe"]["exec"]["command"];
        assert_eq!(
            probe,
            &json!([
                "grpc-health-probe",
                "-addr=localhost:50002",
                "-connect-timeout=4s",
                "-rpc-timeout=4s"
            ])
        );
        let config = rendered.bindings.last().unwrap();
        assert_eq!(config.target, Target::Path(CONFIG_PATH.to_owned()));
        assert_eq!(
            config.source,
            Source::File(reference("stack", "node/node0", "config.toml"))
        );
    }

    #[test]
    fn parts_are_put_together_in_a_folder_in_memory() {
        let secret = reference("network", "node/node0", "tls.toml");
        let peers = reference("network", "chain", "peers.toml");
        let container = ServiceContainer::new(Service::Network, &["network", "run"], vec![])
            .insert("network_zenoh", secret)
            .follow("network_zenoh", peers, "    me,".to_owned());
        let (container, rendered) = rendered(container);
        let words = container["command"].as_array().unwrap().iter();
        let words: Vec<&str> = words.map(|word| word.as_str().unwrap()).collect();
        assert_eq!(
            words.join(" "),
            "sh /etc/cita-cloud/parts/config.sh --from /etc/cita-cloud/parts/config.toml \
             --to /etc/cita-cloud/config/config.toml --insert network_zenoh:/etc/cita-cloud/parts/tls.toml \
             --insert network_zenoh:/etc/cita-cloud/live/peers.toml --without     me, --follow -- network run"
        );
        assert_eq!(container["workingDir"], CONFIG_FOLDER);
        let volume = Source::Volume(("run".to_owned(), "network".to_owned()));
        assert!(
            rendered
                .bindings
                .iter()
                .any(|binding| binding.source == volume)
        );
    }
}
