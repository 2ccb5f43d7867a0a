//! The client `besu`: node keys, the genesis block, the list of nodes, and the container.
//!
//! The plugin supports the consensus protocols `qbft` and `ibft2`, and translates their facts into Besu's configuration. Besu stores no
//! accounts, so senders must sign their own transactions. Besu 25.6 removed private transactions, so the plugin rejects a privacy
//! manager.

mod allowlist;
mod arguments;
mod clone;
mod config_values;
mod contract_notes;
mod convert;
mod discovery;
mod encoding;
mod existing_genesis;
mod fork;
mod genesis;
mod genesis_template;
mod goquorum_genesis;
mod keys;
mod node;
mod operations;
mod options;
mod peer_list;
mod plugin_jars;
mod pool;
mod schedule;
mod settings;
mod transitions;
mod upgrade;

use chain_plugin_sdk::descriptor::{Descriptor, Image, Phase};
use chain_plugin_sdk::{
    CallContext, Configured, Diagnostics, Plugin, Provisioned, Rendered, Topology, export_plugin,
};
use quorum_service::api_keys;
use quorum_service::block_timing::ClientPace;
use quorum_service::bootnodes::Peering;
use quorum_service::container::{kept, need};
use quorum_service::external_key::{self, ExternalKey};
use quorum_service::facts::{self, ClientFacts, ClientSupport};
use quorum_service::fault::refuse_with;
use quorum_service::funded_account;
use quorum_service::genesis_settings::{self, Imported};
use quorum_service::nodes::plain_enode;
use quorum_service::rotation;
use quorum_service::{CHAIN, CLIENT, CONSENSUS, EXPLORER, MONITOR, Nodes, PRIVACY, RELEASE, STACK};
use serde::Serialize;

pub use crate::operations::RunningOperation;
use crate::options::CONTAINER;
use crate::schedule::{NodeSchedule, Schedule};

/// The consensus protocols that the client supports.
const SUPPORTED: [&str; 2] = ["qbft", "ibft2"];

/// A session of the `besu` plugin.
#[derive(Debug)]
pub struct Besu {
    nodes: Nodes,
}

/// The data (facts) that this plugin publishes about a node for other plugins.
#[derive(Serialize)]
struct NodeFacts {
    #[serde(flatten)]
    client: ClientFacts,
    #[serde(flatten)]
    support: ClientSupport,
    #[serde(flatten)]
    pace: ClientPace,
    #[serde(flatten)]
    schedule: NodeSchedule,
    #[serde(flatten)]
    imported: Imported,
    #[serde(flatten)]
    peering: Peering,
    #[serde(flatten)]
    external: external_key::Facts,
}

impl Plugin for Besu {
    fn descriptor() -> Descriptor {
        let node = || "node".to_owned();
        let mut needs = Vec::new();
        for phase in [Phase::Configure, Phase::Render] {
            needs.extend([
                need(phase, CONSENSUS, Phase::Configure, CHAIN, false),
                need(phase, CONSENSUS, Phase::Provision, "node", false),
            ]);
        }
        needs.push(need(
            Phase::Operate,
            CONSENSUS,
            Phase::Configure,
            CHAIN,
            false,
        ));
        rotation::with_keys(api_keys::declare(Descriptor {
            name: "besu".to_owned(),
            version: env!("CARGO_PKG_VERSION").to_owned(),
            summary: "client: Besu, with JSON-RPC on port 8545 and WebSocket on port 8546"
                .to_owned(),
            license: "Apache-2.0".to_owned(),
            stack: STACK.to_owned(),
            role: CLIENT.to_owned(),
            series: vec![RELEASE.to_owned()],
            options: options::schema(),
            on: [
                (Phase::Provision, vec![CHAIN.to_owned(), node()]),
                (Phase::Configure, vec![CHAIN.to_owned()]),
                (Phase::Render, vec![CHAIN.to_owned(), node()]),
            ]
            .into(),
            needs,
            kept: [kept(keys::NODE_KEY, true), kept(keys::NODE_ID, false)]
                .into_iter()
                .chain(funded_account::kept())
                .chain(funded_account::kept_for_allowlist())
                .collect(),
            container: CONTAINER.to_owned(),
            images: vec![
                Image {
                    name: CONTAINER.to_owned(),
                    default: options::DEFAULT_IMAGE.to_owned(),
                },
                quorum_service::rpc_proxy::image(),
            ],
            ports: [node::ports(), vec![quorum_service::rpc_proxy::port()]].concat(),
            resources: node::resources(),
            permissions: vec![external_key::PERMISSION.to_owned()],
            operations: operations::operations(),
            formats: convert::formats(),
            budget: genesis_settings::budget().into(),
            ..Descriptor::default()
        }))
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self {
            nodes: Nodes::new(topology),
        })
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        self.check_privacy()?;
        if at.call.subject == CHAIN {
            let mut provisioned = funded_account::provision(&self.nodes, at)?;
            if !options::Options::of(at)?.allowed_accounts.is_empty() {
                provisioned
                    .keep
                    .extend(funded_account::provision_for_allowlist(at)?);
            }
            return Ok(provisioned);
        }
        if let Some(key) = api_keys::provision(&self.nodes, at) {
            return Ok(key);
        }
        let node = self.nodes.subject(&at.call.subject)?;
        let external =
            ExternalKey::provision(&self.nodes, at, at.kept_text(keys::NODE_ID).as_deref())?;
        let (keep, id) = keys::identity(&self.nodes, at, external.as_ref())?;
        let stored_key =
            external_key::stored_key_warning(&self.nodes, at).filter(|_| !keep.is_empty());
        let fork_times = at.options::<Schedule>()?.times();
        let discovery = discovery::Discovery::of_chain(&self.nodes, &options::Options::of(at)?);
        if !keep.is_empty() {
            discovery.check()?;
            schedule::check_new_node(&self.nodes, at, &fork_times)?;
        }
        let facts = NodeFacts {
            client: ClientFacts {
                node_id: id.to_string(),
                node_address: id.address().to_string(),
                account_address: None,
                enode: plain_enode(&self.nodes, node, id)?.to_string(),
            },
            support: ClientSupport {
                consensus: Some(SUPPORTED.map(str::to_owned).into()),
                roles: Some([EXPLORER, MONITOR].map(str::to_owned).into()),
                short_blocks: keys::has_short_blocks(at)?,
            },
            pace: ClientPace::of(at)?,
            schedule: NodeSchedule { fork_times },
            imported: options::Options::of(at)?.imported(),
            peering: discovery.peering,
            external: external_key::Facts::of(external.as_ref()),
        };
        Ok(Provisioned {
            keep,
            notes: rotation::ignored_key(&self.nodes, at)
                .into_iter()
                .chain(stored_key)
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

impl Besu {
    /// Rejects a privacy manager, because Besu does not support private transactions.
    fn check_privacy(&self) -> Result<(), Diagnostics> {
        let Some(manager) = self.nodes.extra.service(PRIVACY) else {
            return Ok(());
        };
        let message = format!(
            "{} does not work with Besu, which removed private transactions in release 25.6",
            manager.plugin
        );
        let hint = "remove `--privacy`; for private transactions, run Paladin with Besu \
         (https://docs.besu-eth.org/private-networks/concepts/privacy-with-paladin), or use `--stack quorum --client \
         goquorum`";
        Err(refuse_with("privacy", "", message, hint))
    }
}

export_plugin!(Besu, operate = RunningOperation, convert = Besu);

#[cfg(test)]
mod tests;
