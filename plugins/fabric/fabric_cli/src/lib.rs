//! The `fabric_cli` plugin: a pod with Fabric's command-line tools, configured as an organization's admin.
//!
//! The pod idles until someone opens a shell in it.
//! The pod holds the private key of one user, so anyone who may open that shell can act as that user.

use chain_plugin_sdk::descriptor::{Descriptor, Image, Phase};
use chain_plugin_sdk::schema::{self, JsonSchema, SmartDefault, schemars};
use chain_plugin_sdk::{
    CallContext, Change, Delivery, Diagnostics, Plugin, Rendered, RenderedBuilder, Subject,
    Topology, export_plugin,
};
use fabric_service::facts::OrgIdentity;
use fabric_service::fault::refuse_with;
use fabric_service::{Network, Release, container, descriptor, extra, image, kind, port, role};
use serde::Deserialize;
use serde_json::json;

/// The name of the container and its image.
const CONTAINER: &str = "cli";
/// The image with all Fabric tools. Not every release has one.
const TOOLS: &str = "hyperledger/fabric-tools";
/// The releases that the plugin supports.
const SERIES: [Release; 3] = Release::ALL;
/// The volume for the user's working files, and its mount path.
const WORK: &str = "cli-work";
const HOME: &str = "/var/hyperledger/work";
/// The file that bundles the certificates of all TLS CAs in the network.
const ROOTS: &str = "tls-roots.pem";
const ROOTS_PATH: &str = "/etc/hyperledger/network/tls-roots.pem";
/// A script that idles and exits immediately on SIGTERM. A plain `sleep` would ignore the signal as PID 1.
const SLEEP: &str =
    "trap 'kill \"$!\"; exit 0' TERM INT; while :; do sleep 3600 & wait \"$!\"; done";

#[derive(Debug, Clone, SmartDefault, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[allow(clippy::doc_markdown, reason = "the comments are help text")]
struct Options {
    /// log levels of the Fabric tools, in FABRIC_LOGGING_SPEC format
    #[default = "warning"]
    #[schemars(pattern("^[A-Za-z0-9_.,:=-]+$"))]
    logging: String,
}

/// The plugin that runs a pod with the Fabric CLI tools.
#[derive(Debug)]
pub struct FabricCli {
    network: Network,
}

impl Plugin for FabricCli {
    fn descriptor() -> Descriptor {
        let image = |name: &str, default: &str| Image {
            name: name.to_owned(),
            default: default.to_owned(),
        };
        Descriptor {
            options: image::by_release(schema::of::<Options>(), TOOLS),
            on: [(Phase::Render, descriptor::kinds(&[kind::CLI]))].into(),
            needs: vec![descriptor::need(
                Phase::Render,
                role::MSP,
                Phase::Provision,
                kind::ORG,
                false,
            )],
            takes: descriptor::takes_identity(),
            container: CONTAINER.to_owned(),
            images: vec![
                image(CONTAINER, "hyperledger/fabric-tools:2.5.16"),
                image("cli-1.4", "hyperledger/fabric-tools:1.4.12"),
                // Fabric 3.x has no tools image, but the peer image contains the `peer` command.
                image("cli-3.1", "hyperledger/fabric-peer:3.1.5"),
            ],
            volumes: vec![descriptor::disk(WORK, "1Gi", kind::CLI)],
            resources: container::requests("10m", "32Mi"),
            ..descriptor::plugin(
                "fabric_cli",
                role::CLI,
                "a pod with the Fabric CLI tools, configured as an organization's admin",
                &SERIES,
            )
        }
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self {
            network: Network::new(topology)?,
        })
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let options: Options = at.options()?;
        let here = self.network.subject(&at.call.subject)?;
        let user = self.user(here)?;
        let org = self.network.org(here)?;
        let identity: OrgIdentity = at.fact(&org.id, role::MSP)?;
        let administrators = if identity.node_ous {
            Vec::new()
        } else {
            extra::administrators(&self.network, &org.id)?
        };
        let environment = self.environment(&options, org, &identity)?;
        let builder = RenderedBuilder::new()
            .file(ROOTS, self.roots(at)?)
            .pod(&json!({"spec": {
                "terminationGracePeriodSeconds": 5,
                "containers": [{
                    "name": CONTAINER,
                    "image": at.image(CONTAINER),
                    "command": ["sh", "-c", SLEEP],
                    "workingDir": HOME,
                    "env": container::environment(&environment),
                }],
            }}))
            .volume(CONTAINER, HOME, WORK, "work")
            .bind(
                CONTAINER,
                ROOTS_PATH,
                at.own(ROOTS),
                Delivery::Live,
                Change::Wait,
            );
        let builder = container::identity(
            builder,
            CONTAINER,
            &user.id,
            &org.id,
            &identity,
            &administrators,
        );
        Ok(builder.build())
    }
}

impl FabricCli {
    /// Returns the Fabric user that the CLI pod acts as. The argument `here` is the subject of that pod.
    fn user(&self, here: &Subject) -> Result<&Subject, Diagnostics> {
        let parent = self.network.parent(here)?;
        if parent.kind == kind::USER {
            return Ok(parent);
        }
        let message = format!(
            "{} belongs to {}, but a CLI pod must belong to a user, whose keys it uses",
            here.id, parent.id
        );
        Err(refuse_with(
            "user",
            "",
            message,
            "set its parent to an admin of the organization, as the `fabric` stack does",
        ))
    }

    fn environment(
        &self,
        options: &Options,
        org: &Subject,
        identity: &OrgIdentity,
    ) -> Result<Vec<(&'static str, String)>, Diagnostics> {
        let id = container::IDENTITY;
        let mut all = vec![
            ("FABRIC_CFG_PATH", "/etc/hyperledger/fabric".to_owned()),
            ("FABRIC_LOGGING_SPEC", options.logging.clone()),
            ("HOME", HOME.to_owned()),
            ("CORE_PEER_LOCALMSPID", identity.msp_id.clone()),
            ("CORE_PEER_MSPCONFIGPATH", format!("{id}/msp")),
            ("CORE_PEER_TLS_ENABLED", "true".to_owned()),
            ("CORE_PEER_TLS_ROOTCERT_FILE", ROOTS_PATH.to_owned()),
        ];
        if let Some(peer) = self.network.children(&org.id, kind::PEER).next() {
            let (host, number) = self.network.address(peer, port::PEER)?;
            all.push(("CORE_PEER_ADDRESS", format!("{host}:{number}")));
        }
        let mut orderers = self.network.of_kind(kind::ORDERER);
        if let Some(orderer) = orderers.find(|node| !node.foreign) {
            let (host, number) = self.network.address(orderer, port::ORDERER)?;
            all.push(("ORDERER_ADDRESS", format!("{host}:{number}")));
            all.push(("ORDERER_CA", ROOTS_PATH.to_owned()));
        }
        Ok(all)
    }

    /// Concatenates the TLS root certificates of all organizations, so that the tools can verify any node.
    fn roots(&self, at: &CallContext<'_>) -> Result<String, Diagnostics> {
        let mut all = String::new();
        for org in self.network.of_kind(kind::ORG) {
            let identity: OrgIdentity = at.fact(&org.id, role::MSP)?;
            all.push_str(identity.tls_roots().trim_end());
            all.push('\n');
        }
        Ok(all)
    }
}

export_plugin!(FabricCli);

#[cfg(test)]
mod tests;
