//! The `controller_hsm` plugin for CITA-Cloud 6.7, which manages blocks, transactions, the genesis and the RPC.
//!
//! The genesis and system configuration are generated once per chain. The service waits for the other services itself, and finalizes a
//! block only after its executor has executed the block.

mod options;
mod probe;

use chain_plugin_sdk::descriptor::{Descriptor, Phase, Port, SecretRequest};
use chain_plugin_sdk::serde_json::{Value, json};
use chain_plugin_sdk::{
    Blob, CallContext, Configured, Diagnostics, Plugin, Provisioned, Rendered, Topology, error,
    export_plugin, reference, schema,
};
use cita_cloud_formats::genesis::Genesis;
use cita_cloud_formats::service::Service;
use cita_cloud_formats::v6::Family;
use cita_cloud_service::facts::{self, ChainFacts};
use cita_cloud_service::v6::container::{self, CONFIG_PATH, ServiceContainer};
use cita_cloud_service::v6::facts::{CryptoFacts, ServiceFacts, log_config, metrics_port};
use cita_cloud_service::v6::{HEALTHY_SECONDS, config_toml, crypto, file};
use cita_cloud_service::{CHAIN, Nodes, SUPER_ADMIN, StackOptions};
use plugin_pods::descriptor::need;

use crate::options::Options;

const SERVICE: Service = Service::Controller;

/// The file with the `genesis_block` and `system_config` sections, which all nodes share.
const GENESIS: &str = "genesis.toml";

/// Two years, in seconds. The plugin uses this value as the interval of the controller's peer connection check, which effectively disables
/// the check. By default the check runs daily, and it deadlocks any controller that has a peer. All controllers of a chain would run it in
/// the same minute.
const NEVER: u32 = 2 * 365 * 24 * 3600;

/// An instance of the `controller_hsm` plugin, which handles the host's calls for one chain.
#[derive(Debug)]
pub struct Controller {
    nodes: Nodes,
}

fn port() -> Port {
    cita_cloud_service::container::grpc(SERVICE, "rpc", "clients", "rpc")
}

impl Plugin for Controller {
    fn descriptor() -> Descriptor {
        let configure = |role: &str, kind: &str, optional: bool| {
            need(Phase::Configure, role, Phase::Provision, kind, optional)
        };
        let mut descriptor = Descriptor {
            options: container::options(schema::of::<Options>()),
            needs: vec![
                configure(crypto::ROLE, "node", false),
                configure(crypto::ROLE, "account", true),
                configure("consensus", "node", false),
                need(Phase::Render, crypto::ROLE, Phase::Provision, "node", false),
            ],
            // The plugin only mounts the private key and never reads it, so the request lists no phases.
            takes: vec![SecretRequest {
                role: crypto::ROLE.to_owned(),
                item: file::PRIVATE_KEY.to_owned(),
                phases: Vec::new(),
            }],
            ports: vec![port()],
            resources: cita_cloud_service::container::requests("50m", "128Mi"),
            ..container::descriptor(
                SERVICE,
                "controller_hsm",
                "controller: blocks, transactions and the RPC on port 50004",
                "controller_hsm",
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
        let options: Options = at.options()?;
        let mut section = json!({
            "consensus_port": Service::Consensus.grpc_port(),
            "controller_port": SERVICE.grpc_port(),
            "domain": "",
            "enable_metrics": true,
            "executor_port": Service::Executor.grpc_port(),
            "is_danger": options.danger,
            "log_config": log_config(at, SERVICE)?,
            "metrics_port": metrics_port(SERVICE),
            "network_port": Service::Network.grpc_port(),
            "node_address": "/mnt/node_address",
            "origin_node_reconnect_interval": NEVER,
            "storage_port": Service::Storage.grpc_port(),
            "tx_persistence": options.tx_persistence,
            "validator_address": "/mnt/validator_address",
        });
        // Raise the health check timeout for long block intervals. Otherwise the node would become unready between blocks.
        let patience = options.block_interval.saturating_mul(2);
        if patience > HEALTHY_SECONDS
            && let Some(section) = section.as_object_mut()
        {
            section.insert("health_check_timeout".to_owned(), json!(patience));
        }
        Ok(ServiceFacts::new(SERVICE, "controller", section).provisioned())
    }

    fn configure(&self, at: &CallContext<'_>) -> Result<Configured, Diagnostics> {
        let options: Options = at.options()?;
        let chain = self.nodes.chain()?;
        let genesis = Genesis {
            timestamp_ms: options.genesis_timestamp.unwrap_or(chain.born_ms),
            prevhash: options.prevhash()?,
        };
        let validators = options.validators(self.founders(at)?)?;
        let chain_id = options.chain_id(&self.nodes.topology.chain);
        let system = json!({
            "admin": self.admin(at)?,
            "block_interval": options.block_interval,
            "block_limit": options.block_limit,
            "chain_id": chain_id,
            "quota_limit": options.quota_limit,
            "validators": validators,
            "version": 0,
        });
        let block = json!({
            "prevhash": options.prevhash_text(),
            "timestamp": genesis.timestamp_ms,
        });
        let mut text = String::new();
        for (name, table) in [("genesis_block", &block), ("system_config", &system)] {
            if let Value::Object(table) = table {
                text.push_str(&config_toml::section(name, table));
            }
        }
        let genesis_hash = self.family(at)?.genesis_hash(&genesis);
        let facts = ChainFacts {
            chain_id: format!("0x{chain_id}"),
            block_interval: options.block_interval,
            genesis_hash: genesis_hash.clone(),
            validators: Some(validators.len()),
            release: Some(self.nodes.topology.release.clone()),
        };
        Ok(Configured {
            files: vec![Blob {
                name: GENESIS.to_owned(),
                bytes: text.into_bytes(),
            }],
            facts: facts::text(&facts),
            fingerprint: Some(genesis_hash),
            notes: Vec::new(),
        })
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let node = &at.call.subject;
        let command = [
            "controller",
            "run",
            "-c",
            CONFIG_PATH,
            "-p",
            "/mnt/private_key",
        ];
        let container = ServiceContainer::new(SERVICE, &command, vec![port()])
            .account(reference(crypto::ROLE, node, file::PRIVATE_KEY))
            .account(reference(crypto::ROLE, node, file::NODE_ADDRESS))
            .account(reference("consensus", node, file::VALIDATOR_ADDRESS))
            .append(at.own_of(CHAIN, GENESIS))
            .probed_by(at.own(probe::FILE));
        let script = probe::script(SERVICE.grpc_port(), facts::has_blocks_often(at));
        let mut rendered = container.rendered(at).file(probe::FILE, script).build();
        if self
            .nodes
            .own()
            .next()
            .is_some_and(|first| first.id == *node)
        {
            rendered
                .notes
                .extend(crypto::image_warning(at, "controller_hsm", "eth"));
        }
        Ok(rendered)
    }
}

impl Controller {
    /// Returns the super admin's address: the user's `superAdmin` option, or the account generated for the chain.
    fn admin(&self, at: &CallContext<'_>) -> Result<String, Diagnostics> {
        match StackOptions::of(&self.nodes.topology)?.super_admin {
            Some(named) => Ok(named.trim_start_matches("0x").to_ascii_lowercase()),
            None => Ok(at.fact::<CryptoFacts>(SUPER_ADMIN, crypto::ROLE)?.address),
        }
    }

    /// Returns the validator addresses of the nodes that were created with the chain.
    fn founders(&self, at: &CallContext<'_>) -> Result<Vec<String>, Diagnostics> {
        let born_ms = self.nodes.chain()?.born_ms;
        let founders = self
            .nodes
            .all()
            .filter(|node| node.foreign || node.born_ms == born_ms);
        let mut validators = Vec::new();
        for node in founders {
            let facts: ServiceFacts = at.fact(&node.id, "consensus")?;
            let address = facts.validator_address.ok_or_else(|| {
                let message = format!(
                    "the consensus plugin returned no validator address for {}",
                    node.id
                );
                vec![error("facts", "", message)]
            })?;
            if validators.contains(&address) {
                let message = format!(
                    "{} has the same account as another node: {address}",
                    node.id
                );
                let hint = "each node needs its own account; set `privateKeyFile` on one node only";
                return Err(vec![error("account", "", message).hint(hint)]);
            }
            validators.push(address);
        }
        Ok(validators)
    }

    /// Returns the crypto family of the nodes' accounts.
    fn family(&self, at: &CallContext<'_>) -> Result<Family, Diagnostics> {
        let Some(node) = self.nodes.all().next() else {
            return Ok(Family::default());
        };
        let facts: CryptoFacts = at.fact(&node.id, crypto::ROLE)?;
        facts
            .family
            .parse()
            .map_err(|fault| vec![error("facts", "", format!("{}: {fault}", node.id))])
    }
}

export_plugin!(Controller);

#[cfg(test)]
mod tests;
