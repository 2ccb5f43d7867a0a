//! The controller plugin for CITA-Cloud v4.0.0 (`controller_poc`) and v5.0.0 (`controller`), which manages the chain, genesis and RPC.
//!
//! The plugin generates `genesis.toml` and `init_sys_config.toml` once per chain.
//!
//! The controller starts after all other services listen, and restarts whenever one of them restarts. There are three reasons for this. The
//! controller registers only once. It never retries a call to the executor. And it permanently stores a wrong state root if the executor is
//! down when a block is finalized.

mod access;
mod named_validators;
mod options;

use chain_plugin_sdk::descriptor::{Descriptor, Need, Phase, Port};
use chain_plugin_sdk::{
    Blob, CallContext, Change, Configured, Delivery, Diagnostics, Plugin, Provisioned, Rendered,
    Topology, error, export_plugin, reference, schema,
};
use cita_cloud_formats::address::Address;
use cita_cloud_formats::controller_config::ControllerConfig;
use cita_cloud_formats::genesis::Genesis;
use cita_cloud_formats::service::Service;
use cita_cloud_formats::sys_config::SysConfig;
use cita_cloud_service::container::{self, ServiceContainer};
use cita_cloud_service::facts::{self, ChainFacts};
use cita_cloud_service::release::Images;
use cita_cloud_service::{
    Authorities, CHAIN, Grpc, KmsFacts, Nodes, Release, Run, SUPER_ADMIN, StackOptions,
};

use crate::options::Options;

const SERVICE: Service = Service::Controller;

/// The default images. The repository was renamed in v5.0.0.
const IMAGES: Images = Images {
    container: "controller",
    v4: "citacloud/controller_poc:v4.0.0",
    v5: "citacloud/controller:v5.0.0",
};

/// The folders that the controller needs at startup. It exits if any of the first three is missing.
const FOLDERS: [&str; 5] = ["blocks", "proposals", "txs", "tx_infos", "logs"];

/// An instance of the `controller_poc` plugin, which handles the host's calls for one chain.
#[derive(Debug)]
pub struct Controller {
    nodes: Nodes,
}

fn port() -> Port {
    container::grpc(SERVICE, "rpc", "clients", "rpc")
}

fn need(phase: Phase, role: &str, kind: &str, optional: bool) -> Need {
    Need {
        phase,
        role: role.to_owned(),
        from: Phase::Provision,
        kind: Some(kind.to_owned()),
        optional,
    }
}

impl Plugin for Controller {
    fn descriptor() -> Descriptor {
        let render = |role: &str| need(Phase::Render, role, "node", false);
        let mut descriptor = Descriptor {
            options: container::options(schema::of::<Options>()),
            needs: vec![
                need(Phase::Configure, "kms", "node", false),
                need(Phase::Configure, "kms", "account", true),
                render("network"),
                render("consensus"),
                render("executor"),
                render("storage"),
                render("kms"),
            ],
            ports: vec![port()],
            resources: container::requests("50m", "64Mi"),
            series: Release::series(),
            images: IMAGES.declared(),
            ..container::descriptor(
                SERVICE,
                "controller_poc",
                "controller: blocks, transactions and the RPC on port 50004",
                IMAGES.v4,
            )
        };
        descriptor
            .on
            .insert(Phase::Configure, vec![CHAIN.to_owned()]);
        descriptor
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self {
            nodes: Nodes::new(topology),
        })
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        // Validate the options before any key is generated, to reject settings with which the chain would never produce a block.
        Options::of(at)?;
        let grpc_port = SERVICE.grpc_port();
        Ok(facts::provisioned(&Grpc { grpc_port }))
    }

    fn configure(&self, at: &CallContext<'_>) -> Result<Configured, Diagnostics> {
        let options = Options::of(at)?;
        let chain = self.nodes.chain()?;
        let genesis = Genesis {
            timestamp_ms: options.genesis_timestamp.unwrap_or(chain.born_ms),
            prevhash: options.prevhash()?,
        };
        let sys_config = SysConfig {
            version: 0,
            chain_id: options.chain_id(&self.nodes.topology.chain)?,
            admin: self.admin(at)?,
            block_interval: options.block_interval,
            validators: self.validators(at)?,
        };
        let genesis_hash = genesis.block_hash_text();
        let release = Release::of(&self.nodes.topology);
        let facts = ChainFacts {
            chain_id: sys_config.chain_id.to_string(),
            block_interval: sys_config.block_interval,
            genesis_hash: genesis_hash.clone(),
            validators: Some(sys_config.validators.len()),
            release: Some(release.name().to_owned()),
        };
        let file = |name: &str, text: String| Blob {
            name: name.to_owned(),
            bytes: text.into_bytes(),
        };
        Ok(Configured {
            files: vec![
                file(Genesis::FILE_NAME, genesis.render()),
                file(SysConfig::FILE_NAME, sys_config.render()),
            ],
            facts: facts::text(&facts),
            fingerprint: Some(genesis_hash),
            // Warn about open RPC access only in v4.0.0. Later controllers verify who signed a settings change.
            notes: match release {
                Release::V4 => access::note(&self.nodes).into_iter().collect(),
                Release::V5 => Vec::new(),
            },
        })
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let options = Options::of(at)?;
        let kms: KmsFacts = facts::of(at, "kms")?;
        let config = ControllerConfig {
            network_port: facts::grpc_port(at, "network")?,
            consensus_port: facts::grpc_port(at, "consensus")?,
            storage_port: facts::grpc_port(at, "storage")?,
            kms_port: kms.grpc_port.unwrap_or_else(|| Service::Kms.grpc_port()),
            executor_port: facts::grpc_port(at, "executor")?,
            block_delay_number: options.block_delay_number,
        };
        let run = Run::new("controller", &["controller", "run", "-p", "50004"])
            .after("network", config.network_port)
            .after("consensus", config.consensus_port)
            .after("executor", config.executor_port)
            .after("storage", config.storage_port)
            .after("kms", config.kms_port)
            .file("key_id")
            .file("node_address");
        let container = ServiceContainer {
            service: SERVICE,
            run: FOLDERS.iter().fold(run, |run, folder| run.folder(folder)),
            ports: vec![port()],
        };
        let image = IMAGES.chosen(at, Release::of(&self.nodes.topology));
        let mut rendered = container
            .rendered_from(at, &image)?
            .file(ControllerConfig::FILE_NAME, config.render());
        let node = &at.call.subject;
        for (name, from) in [
            (
                ControllerConfig::FILE_NAME,
                at.own(ControllerConfig::FILE_NAME),
            ),
            (Genesis::FILE_NAME, at.own_of(CHAIN, Genesis::FILE_NAME)),
            (SysConfig::FILE_NAME, at.own_of(CHAIN, SysConfig::FILE_NAME)),
            ("key_id", reference("kms", node, "key_id")),
            ("node_address", reference("kms", node, "node_address")),
        ] {
            let path = format!("/data/{name}");
            rendered = rendered.bind("controller", &path, from, Delivery::SeedStart, Change::Roll);
        }
        Ok(rendered.build())
    }
}

impl Controller {
    /// Returns the super admin's address: the user's `superAdmin` option, or the account generated for the chain.
    fn admin(&self, at: &CallContext<'_>) -> Result<Address, Diagnostics> {
        match StackOptions::of(&self.nodes.topology)?.super_admin {
            Some(named) => address(&named, "super admin"),
            None => address(
                &at.fact::<KmsFacts>(SUPER_ADMIN, "kms")?.address,
                SUPER_ADMIN,
            ),
        }
    }

    /// Returns the genesis validators: the `authorities` option if set, or else the nodes that were created with the chain.
    fn validators(&self, at: &CallContext<'_>) -> Result<Vec<Address>, Diagnostics> {
        if let Some(named) = Authorities::of(&self.nodes.topology)? {
            return named_validators::checked(at, &self.nodes, &named);
        }
        let born_ms = self.nodes.chain()?.born_ms;
        let mut validators = Vec::new();
        for node in self.nodes.all() {
            if !node.foreign && node.born_ms != born_ms {
                continue;
            }
            let own = address(&at.fact::<KmsFacts>(&node.id, "kms")?.address, &node.id)?;
            if validators.contains(&own) {
                let message = format!("{} has the same account as another node: {own}", node.id);
                let hint = "each node needs its own account; set `databaseFile` on one node only";
                return Err(vec![error("account", "", message).hint(hint)]);
            }
            validators.push(own);
        }
        Ok(validators)
    }
}

fn address(text: &str, whose: &str) -> Result<Address, Diagnostics> {
    text.parse()
        .map_err(|fault| vec![error("address", "", format!("{whose}: {fault}"))])
}

export_plugin!(Controller);

#[cfg(test)]
mod tests;
