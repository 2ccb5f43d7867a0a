//! The client `goquorum`: keys and accounts of nodes, the genesis block, the lists of nodes, and the container.
//!
//! The plugin translates the facts of the consensus and the privacy manager into flags and configuration for the client's version. Its
//! operations vote on validators, run scripts and deploy test contracts.

mod access;
mod chain_facts;
mod consensus_config;
mod discovery;
mod existing_genesis;
mod genesis;
mod helpers;
mod kept_gas_limit;
mod keys;
mod node;
mod operations;
mod options;
mod peers;
mod permissions;
mod recommit;
mod transitions;

use chain_plugin_sdk::descriptor::{Descriptor, Image, Phase};
use chain_plugin_sdk::rotate::Key;
use chain_plugin_sdk::{
    CallContext, Configured, Diagnostics, Plugin, Provisioned, Rendered, Topology, export_plugin,
};
use quorum_service::api_keys;
use quorum_service::block_timing::ClientPace;
use quorum_service::bootnodes::Peering;
use quorum_service::container::{kept, need, requests};
use quorum_service::external_key::{self, ExternalKey};
use quorum_service::facts::{self, ClientFacts};
use quorum_service::funded_account;
use quorum_service::genesis_settings::{self, Imported, Settings};
use quorum_service::nodes::enode;
use quorum_service::rotation;
use quorum_service::{CHAIN, CLIENT, CONSENSUS, Nodes, PRIVACY, RELEASE, STACK};
use serde::Serialize;

pub use crate::operations::RunningOperation;
use crate::options::CONTAINER;

/// The data (facts) that this plugin publishes about a node for other plugins.
#[derive(Serialize)]
struct NodeFacts {
    #[serde(flatten)]
    client: ClientFacts,
    #[serde(flatten)]
    pace: ClientPace,
    #[serde(flatten)]
    imported: Imported,
    #[serde(flatten)]
    peering: Peering,
    #[serde(flatten)]
    external: external_key::Facts,
}

/// A session of the `goquorum` plugin.
#[derive(Debug)]
pub struct GoQuorum {
    nodes: Nodes,
}

impl Plugin for GoQuorum {
    fn descriptor() -> Descriptor {
        let chain = || CHAIN.to_owned();
        let mut needs = Vec::new();
        for phase in [Phase::Configure, Phase::Render] {
            needs.extend([
                need(phase, CONSENSUS, Phase::Configure, CHAIN, false),
                need(phase, CONSENSUS, Phase::Provision, "node", false),
                need(phase, PRIVACY, Phase::Configure, CHAIN, true),
                need(phase, PRIVACY, Phase::Provision, "node", true),
            ]);
        }
        needs.extend(operations::needs());
        rotation::with_keys(api_keys::declare(Descriptor {
            name: "goquorum".to_owned(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            summary: "client: GoQuorum, with JSON-RPC on port 8545 and WebSocket on port 8546".to_owned(),
            license: "Apache-2.0".to_owned(),
            notice: "GoQuorum has been unsupported since its repository was archived in June 2026; to migrate to Besu, see docs/guides/migrate-qubernetes.md".to_owned(),
            stack: STACK.to_owned(),
            role: CLIENT.to_owned(),
            series: vec![RELEASE.to_owned()],
            options: options::schema(),
            on: [
                (Phase::Provision, vec![chain(), "node".to_owned()]),
                (Phase::Configure, vec![chain()]),
                (Phase::Render, vec![chain(), "node".to_owned()]),
            ]
            .into(),
            needs,
            kept: [
                kept(keys::NODE_KEY, true),
                kept(keys::NODE_ID, false),
                kept(keys::KEYSTORE, true),
                kept(keys::ACCOUNT, false),
                kept(keys::PASSWORD, true),
            ].into_iter().chain(funded_account::kept()).collect(),
            container: CONTAINER.to_owned(),
            images: vec![Image {
                name: CONTAINER.to_owned(),
                default: "quorumengineering/quorum:24.4.1".to_owned(),
            }, quorum_service::rpc_proxy::image()],
            ports: [node::ports(), vec![quorum_service::rpc_proxy::port()]].concat(),
            resources: requests(quorum_service::rpc_proxy::CPU_REQUEST, "1Gi"),
            permissions: vec![external_key::PERMISSION.to_owned()],
            operations: operations::operations(),
            // These resource limits are also enough for scrypt with its standard parameters, which needs 256 MiB at once.
            budget: genesis_settings::budget().into(),
            ..Descriptor::default()
        }))
        .with_key(rotation::ACCOUNT, &Key::coordinated(&[keys::KEYSTORE, keys::ACCOUNT, keys::PASSWORD]))
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self {
            nodes: Nodes::new(topology),
        })
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        if at.call.subject == CHAIN {
            return funded_account::provision(&self.nodes, at);
        }
        if let Some(key) = api_keys::provision(&self.nodes, at) {
            return Ok(key);
        }
        let node = self.nodes.subject(&at.call.subject)?;
        let external =
            ExternalKey::provision(&self.nodes, at, at.kept_text(keys::NODE_ID).as_deref())?;
        let (keep, identity) = keys::identity(at, external.as_ref())?;
        let of_new_key = match &external {
            _ if keep.is_empty() => None,
            Some(key) => keys::order_warning(&self.nodes, at, key),
            None => external_key::stored_key_warning(&self.nodes, at),
        };
        let facts = ClientFacts {
            node_id: identity.node.to_string(),
            node_address: identity.node.address().to_string(),
            enode: enode(&self.nodes, node, identity.node)?.to_string(),
            account_address: Some(identity.account),
        };
        let options = options::Options::of(at)?;
        let bootnodes = discovery::bootnodes(&options);
        bootnodes.check()?;
        let facts = NodeFacts {
            client: facts,
            pace: ClientPace::of(at)?,
            imported: Imported::of(options.genesis.as_deref(), Settings::of_goquorum),
            peering: bootnodes.peering(options.genesis.is_some()),
            external: external_key::Facts::of(external.as_ref()),
        };
        Ok(Provisioned {
            keep,
            notes: rotation::ignored_key(&self.nodes, at)
                .into_iter()
                .chain(of_new_key)
                .collect(),
            ..facts::provisioned(&facts)
        })
    }

    fn configure(&self, at: &CallContext<'_>) -> Result<Configured, Diagnostics> {
        genesis::configured(&self.nodes, at)
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        if at.call.subject == CHAIN {
            node::render_chain(&self.nodes, at)
        } else {
            node::render_node(&self.nodes, at)
        }
    }
}

export_plugin!(GoQuorum, operate = RunningOperation);

#[cfg(test)]
mod tests;
