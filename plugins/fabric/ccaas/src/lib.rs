//! The chaincode runtime `ccaas`, chaincode as a service: one or two servers for each organization, to which peers connect.
//!
//! The package contains an address instead of an image, so its ID is known in advance and the chaincode pods can start together with
//! the peers. A peer connects on the first call, and reconnects on the first call after the connection breaks.

mod source;

use chain_plugin_sdk::descriptor::{Descriptor, Phase, Port};
use chain_plugin_sdk::schema::{self, JsonSchema, SmartDefault, schemars};
use chain_plugin_sdk::{
    CallContext, Change, Delivery, Diagnostics, Plugin, Provisioned, Rendered, RenderedBuilder,
    Topology, export_plugin, reference, warning,
};
use fabric_service::extra::{self, Server};
use fabric_service::facts::{self, OrgIdentity, Package, Runtime};
use fabric_service::fault::{at as fault_at, refuse_with};
use fabric_service::{CHAIN, Network, Release, container, descriptor, item, kind, port, role};
use fabric_transaction::package::{Code, Connection, Index, PackageError, build};
use serde::Deserialize;
use serde_json::{Value, json};

const CONTAINER: &str = "chaincode";
/// Where chaincode listens in its pod, unless its entry sets `port`.
const PORT: u16 = 9999;
/// The volume for the chaincode's temporary files.
const SCRATCH: &str = "chaincode-tmp";
/// The mount paths of the server's TLS certificate and key.
const TLS_CERTIFICATE: &str = "/etc/hyperledger/tls/server.crt";
const TLS_KEY: &str = "/etc/hyperledger/tls/server.key";
/// How long a pod keeps serving after it was removed from its Service.
const STOP_DELAY_SECONDS: u32 = 5;
/// The maximum length of a Kubernetes label value.
const LABEL_VALUE_MAX: usize = 63;

#[derive(Debug, Clone, SmartDefault, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
struct Options {
    /// timeout for a peer to connect to the chaincode; stored in the chaincode package
    #[default = "10s"]
    #[schemars(pattern(r"^([0-9]+(\.[0-9]+)?(ms|s|m))+$"), extend("x-chain-fixed" = true))]
    dial_timeout: String,
    /// mount the chaincode container's root filesystem read-only; /tmp stays writable
    read_only_root: bool,
}

/// The plugin that runs chaincode as a service.
#[derive(Debug)]
pub struct Ccaas {
    network: Network,
}

impl Plugin for Ccaas {
    fn descriptor() -> Descriptor {
        Descriptor {
            options: schema::of::<Options>(),
            on: [
                (Phase::Provision, descriptor::kinds(&[CHAIN, kind::SERVER])),
                (Phase::Render, descriptor::kinds(&[kind::SERVER])),
            ]
            .into(),
            // Declare the data needed from other plugins. If a chaincode server uses TLS, its package must contain the organization's TLS
            // root certificate.
            needs: [Phase::Provision, Phase::Render]
                .map(|phase| descriptor::need(phase, role::MSP, Phase::Provision, kind::ORG, false))
                .to_vec(),
            takes: vec![descriptor::take(item::TLS_KEY)],
            container: CONTAINER.to_owned(),
            images: source::images(),
            ports: vec![Port {
                // Allow the stack plugin to connect to this port. It checks that the chaincode server is running before it approves the
                // package.
                operators: vec![role::STACK.to_owned()],
                ..descriptor::port(port::CHAINCODE, PORT, "cluster", "chaincode")
            }],
            resources: container::requests("50m", "64Mi"),
            ..descriptor::plugin(
                "ccaas",
                role::CHAINCODE,
                "chaincode as a service: servers in each organization, which peers connect to",
                &[Release::V2_5, Release::V3_1],
            )
        }
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self {
            network: Network::new(topology)?,
        })
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        if at.call.subject == CHAIN {
            return Ok(facts::provisioned(&Runtime {
                kind: "ccaas".to_owned(),
                ..Runtime::default()
            }));
        }
        let server = self.server(at)?;
        let root = self.tls_root(at, &server)?;
        let package_id = package_id(at, &server, root.as_deref())?;
        // The `fabric` stack plugin rebuilds the package from the `Package` facts below, so the facts
        // must describe everything in the package.
        let default_timeout = Connection::plain(&server.address).dial_timeout;
        let options: Options = at.options()?;
        Ok(facts::provisioned(&Package {
            kind: "ccaas".to_owned(),
            label: server.label,
            address: Some(server.address),
            dial_timeout: Some(options.dial_timeout).filter(|timeout| *timeout != default_timeout),
            root_certificate: root,
            image: None,
            indexes: server.indexes,
            package_id,
        }))
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let options: Options = at.options()?;
        let server = self.server(at)?;
        let subject = self.network.subject(&at.call.subject)?;
        let original = Network::replica_of(subject);
        let built = server.source.as_ref();
        let image = built.map_or_else(|| server.image.clone(), |code| source::image(at, code));
        if image.is_empty() {
            let message = format!("{} has no image to run", server.chaincode);
            let hint = "set an image that contains the chaincode server, such as registry.example/basic:1.0";
            return Err(refuse_with("image", "", message, hint));
        }
        let root = self.tls_root(at, &server)?;
        let id = package_id(at, &server, root.as_deref())?;
        let environment = self.environment(at, &server, id)?;
        let mut ports = Self::descriptor().ports;
        for declared in &mut ports {
            declared.number = server.port.unwrap_or(PORT);
        }
        let listens = json!({"port": port::CHAINCODE});
        let mut builder = RenderedBuilder::new();
        if let Some(why) = unpinned(&image) {
            let message = format!(
                "image {image} of {} {why}, so a later pull may run different code under the same package ID",
                server.chaincode
            );
            builder = builder
                .note(warning("image", "", message).hint("use a fixed version tag or a digest"));
        }
        if server.tls {
            for (path, name) in [(TLS_CERTIFICATE, item::TLS_CERT), (TLS_KEY, item::TLS_KEY)] {
                let from = reference(role::MSP, original.unwrap_or(&subject.id), name);
                builder = builder.bind(CONTAINER, path, from, Delivery::Mounted, Change::Roll);
            }
        }
        if let Some(code) = built {
            builder = source::render(builder, at, &server, code);
            builder = source::share_downloads(builder, &self.network, subject, &server)?;
        }
        if !server.command.is_empty() {
            builder = builder.pod(
                &json!({"spec": {"containers": [{"name": CONTAINER, "command": server.command}]}}),
            );
        }
        if let Some(resources) = &server.resources {
            builder = builder.pod(&json!({
                "metadata": {"annotations": {"chain.dev/own-resources": "true"}},
                "spec": {"containers": [{"name": CONTAINER, "resources": resources}]},
            }));
        }
        let workload = subject.workload.as_deref().filter(|_| original.is_none());
        if let Some(name) = workload.and_then(|workload| workload.strip_prefix("deployment/")) {
            // Use a rolling update for the main server: the new pod starts before the old pod stops, so the organization keeps endorsing.
            // The second server (the replica) stops its old pod first.
            // If both old pods still ran, they would count for the topology spread, and the scheduler
            // could put both new pods on one Kubernetes node.
            builder = builder.object(&json!({
                "apiVersion": "apps/v1", "kind": "Deployment",
                "metadata": {"name": name},
                "spec": {"strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}},
            }));
        }
        // Declare the volume directly in the pod, instead of asking the plugin host for a volume binding.
        // For a binding, the host adds an init container that needs a shell in the pod's first image.
        // Chaincode images often have no shell.
        Ok(builder
            .pod(&json!({"spec": {
                "terminationGracePeriodSeconds": 10,
                "volumes": [{"name": SCRATCH, "emptyDir": {"sizeLimit": "256Mi"}}],
                "containers": [{
                    "name": CONTAINER,
                    "image": image,
                    "env": environment,
                    "ports": container::ports(&ports),
                    "startupProbe": {"tcpSocket": listens, "periodSeconds": 1, "failureThreshold": 300},
                    "readinessProbe": {"tcpSocket": listens, "periodSeconds": 5, "timeoutSeconds": 5},
                    // A peer reconnects when its connection breaks. Delay the shutdown until the Service routes only to other pods.
                    "lifecycle": {"preStop": {"sleep": {"seconds": STOP_DELAY_SECONDS}}},
                    "securityContext": {"readOnlyRootFilesystem": options.read_only_root},
                    "volumeMounts": [{"name": SCRATCH, "mountPath": "/tmp"}],
                }],
            }}))
            .build())
    }
}

impl Ccaas {
    /// Returns the environment variables of the server whose package ID is `id`.
    fn environment(
        &self,
        at: &CallContext<'_>,
        server: &Server,
        id: String,
    ) -> Result<Vec<Value>, Diagnostics> {
        let mut environment = vec![
            ("CHAINCODE_ID", id.clone()),
            // The Java and Node.js shims read this variable.
            ("CORE_CHAINCODE_ID_NAME", id),
            (
                "CHAINCODE_SERVER_ADDRESS",
                format!("0.0.0.0:{}", server.port.unwrap_or(PORT)),
            ),
        ];
        if server.tls {
            // Fabric's samples read the `CHAINCODE_TLS_*` variables. The Node.js shim reads the `CORE_*` variables.
            environment.extend([
                ("CHAINCODE_TLS_DISABLED", "false".to_owned()),
                ("CHAINCODE_TLS_CERT", TLS_CERTIFICATE.to_owned()),
                ("CHAINCODE_TLS_KEY", TLS_KEY.to_owned()),
                ("CORE_CHAINCODE_TLS_CERT_FILE", TLS_CERTIFICATE.to_owned()),
                ("CORE_CHAINCODE_TLS_KEY_FILE", TLS_KEY.to_owned()),
            ]);
            if let Some(code) = &server.source {
                environment.extend(source::tls_variables(code));
            }
        }
        let subject = self.network.subject(&at.call.subject)?;
        let org: extra::Org = extra::of(self.network.org(subject)?)?;
        environment.push(("CORE_PEER_LOCALMSPID", org.msp_id));
        environment.retain(|(name, _)| {
            !server.env.contains_key(*name) && !server.secret_env.contains_key(*name)
        });
        Ok([container::environment(&environment), user_variables(server)].concat())
    }

    /// Returns the certificate of the CA that issues the server's TLS certificate, or `None` if the server does not use TLS.
    fn tls_root(
        &self,
        at: &CallContext<'_>,
        server: &Server,
    ) -> Result<Option<String>, Diagnostics> {
        if !server.tls {
            return Ok(None);
        }
        let subject = self.network.subject(&at.call.subject)?;
        let org: OrgIdentity = at.fact(&self.network.org(subject)?.id, role::MSP)?;
        Ok(Some(
            server.tls_root.clone().unwrap_or(org.tls_ca_certificate),
        ))
    }

    /// Returns the description of the chaincode server that this plugin call is for.
    /// Fails if the server's name is not a valid label value.
    fn server(&self, at: &CallContext<'_>) -> Result<Server, Diagnostics> {
        let subject = self.network.subject(&at.call.subject)?;
        let fits = |c: char| c.is_ascii_alphanumeric() || "-_.".contains(c);
        if subject.name.len() > LABEL_VALUE_MAX || !subject.name.chars().all(fits) {
            let message = format!(
                "{} ({} characters) is not a valid label value: expected at most {LABEL_VALUE_MAX} letters, digits and `-_.`",
                subject.id,
                subject.name.len()
            );
            return Err(refuse_with(
                "name",
                "",
                message,
                "use a shorter name for the chaincode or its organization",
            ));
        }
        extra::of(subject)
    }
}

/// Returns the environment variables that the user set for a server.
fn user_variables(server: &Server) -> Vec<Value> {
    let mut variables = container::environment(&server.env.iter().collect::<Vec<_>>());
    let secrets = server.secret_env.iter();
    variables.extend(
        secrets.map(|(name, key)| json!({"name": name, "valueFrom": {"secretKeyRef": key}})),
    );
    variables
}

/// Computes the ID of the package that peers install. The package is identical in all organizations except for `root`, the certificate
/// that peers use to verify a TLS server.
fn package_id(
    at: &CallContext<'_>,
    server: &Server,
    root: Option<&str>,
) -> Result<String, Diagnostics> {
    let options: Options = at.options()?;
    let connection = Connection {
        dial_timeout: options.dial_timeout,
        tls_required: root.is_some(),
        root_cert: root.unwrap_or_default().to_owned(),
        ..Connection::plain(&server.address)
    };
    let indexes: Vec<_> = server.indexes.iter().map(Index::from).collect();
    let package = build(&server.label, &Code::Service(connection), &indexes).map_err(|fault| match &fault {
        PackageError::Label(_) => refuse_with(
            "label",
            "",
            format!("{}: {fault}", server.chaincode),
            "the label is built from the chaincode name and version; both must start with a letter or digit, followed by \
             letters, digits and `_.+-`",
        ),
        _ => fault_at("package", "")(fault),
    })?;
    Ok(package.id)
}

/// Returns the reason why an image reference may later point to a different image, or `None` for a digest or a version tag.
fn unpinned(image: &str) -> Option<&'static str> {
    if image.contains('@') {
        return None;
    }
    let last = image.rsplit('/').next().unwrap_or_default();
    match last.split_once(':') {
        None => Some("has no tag"),
        Some((_, "latest")) => Some("uses the `latest` tag"),
        Some(_) => None,
    }
}

export_plugin!(Ccaas);

#[cfg(test)]
mod tests;
