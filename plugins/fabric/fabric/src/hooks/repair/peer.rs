//! Repairs a peer: discards the data that it cannot use, joins it to its channels, and waits until it has their blocks.

use chain_plugin_sdk::repair::Plan;
use chain_plugin_sdk::{Diagnostics, Report, warning};
use fabric_channel::block::decode_config_block;
use fabric_proto::Message as _;
use fabric_service::{port, role};
use serde_json::json;

use super::node::{Paths, catch_up, restart_without, start, wait_until_serving};
use super::{LEDGER_VOLUME, Target};
use crate::client::blocks::{self, BlockSelector};
use crate::client::context::{Channel, Node, OperationContext};
use crate::client::hint;
use crate::client::probe::Availability;
use crate::config::genesis_check;
use crate::config::{history, parties};
use crate::hooks::health::survey::{ChannelState, Member, Problem, Survey, snapshot};
use crate::hooks::health::view::known_height;
use crate::operations::chaincodes::chaincode::install_before_joining;
use crate::operations::channels::channel::join_peers;
use crate::operations::channels::imported;
use crate::operations::channels::late_organizations::{LateOrganizations, wait_for_membership};
use crate::report::report;

/// The volume of `CouchDB`.
const COUCHDB_VOLUME: &str = "couchdb";

/// The directories with the ledgers of all channels, and with the private data of uncommitted transactions.
/// They do not contain the installed chaincode packages.
const LEDGERS: [&str; 2] = ["ledgersData", "transientstore"];

/// The databases that a peer rebuilds from its blocks: the paths that `peer node rebuild-dbs` drops, and the redo log of `CouchDB`. The
/// repair cannot use that command, because a stopped peer has no container to run it in.
const DATABASES: [&str; 6] = [
    "ledgersData/stateLeveldb",
    "ledgersData/configHistory",
    "ledgersData/bookkeeper",
    "ledgersData/historyLeveldb",
    "ledgersData/chains/index",
    "ledgersData/couchdbRedoLogs",
];

/// What happens to the peer before it joins its channels.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
enum Reset {
    /// Nothing: the peer only lacks channels.
    None,
    /// The peer restarts, which reconnects it to the orderers.
    Restart,
    /// The peer rebuilds its databases from its own blocks.
    Databases,
    /// The old state in `CouchDB` is discarded. The peer has lost its blocks, so the database is ahead of the ledger.
    LeftoverState,
    /// The peer's ledgers are discarded. This is needed if its blocks differ from the orderers' blocks.
    /// It is also needed if the peer may have committed blocks on top of outdated state in `CouchDB`.
    Ledgers,
}

/// The repair of a peer.
#[derive(Debug)]
pub struct PeerRepair {
    /// What the repair does, for the user.
    pub plan: Plan,
    reset: Reset,
    has_couchdb: bool,
    /// Ids of the peer's channels, each with the height to reach.
    channels: Vec<(String, u64)>,
}

impl PeerRepair {
    /// Decides what the peer needs. The plan is empty if it is healthy.
    pub(super) fn new(
        context: &OperationContext,
        survey: &Survey<'_>,
        target: &Target<'_>,
    ) -> Self {
        let channels = survey.channels.iter().filter_map(|state| {
            let peer = state
                .peers
                .iter()
                .find(|peer| peer.node.id == target.node.id)?;
            (peer.receives_blocks || state.orderers.is_empty() || state.foreign > 0)
                .then_some((state, peer))
        });
        let channels: Vec<(&ChannelState<'_>, &Member<'_>)> = channels.collect();
        let mut ports = context.network.ports(role::STATE_DB).iter();
        let has_couchdb = ports.any(|port| port.name == port::COUCHDB);
        let is_lost = |volume: &str| target.lost_volumes.iter().any(|lost| lost == volume);
        let has_problem = |is_wanted: fn(&Problem) -> bool| {
            let mut problems = channels.iter().flat_map(|(_, peer)| &peer.problem);
            problems.any(is_wanted)
        };
        let divergences = channels.iter();
        let mut losses: Vec<String> = divergences
            .filter_map(|(state, peer)| divergence(state, peer))
            .collect();
        if target.probe.availability == Availability::Crashing {
            losses.push(
                "the transactions in this peer's blocks that the orderers do not have".to_owned(),
            );
        }
        let is_missing = has_problem(|problem| *problem == Problem::Missing);
        let ledgers = &target.probe.metrics.channels;
        let is_empty = is_missing && ledgers.is_empty() && target.probe.unloaded.is_empty();
        let reset = if !losses.is_empty() || (has_couchdb && is_lost(LEDGER_VOLUME) && !is_empty) {
            Reset::Ledgers
        } else if has_couchdb && is_empty {
            Reset::LeftoverState
        } else if !is_lost(LEDGER_VOLUME)
            && (is_lost(COUCHDB_VOLUME) || has_problem(|problem| *problem == Problem::Unloaded))
        {
            Reset::Databases
        } else if has_problem(|problem| {
            matches!(problem, Problem::Stuck(_) | Problem::Unavailable(_))
        }) {
            Reset::Restart
        } else {
            Reset::None
        };
        let has_no_data = reset == Reset::Ledgers || is_empty || is_lost(LEDGER_VOLUME);
        if has_no_data {
            losses.push("private data that no other peer has; the peer fetches the rest from the other members of each collection".to_owned());
        }
        if reset == Reset::Ledgers {
            let is_in_spec = |name: &&String| context.channels.iter().any(|own| own.name == **name);
            let others = ledgers.keys().filter(|name| !is_in_spec(name));
            losses.extend(others.map(|name| {
                format!("the peer's ledger of channel {name}, which is not in the spec")
            }));
        }
        let mut actions = Vec::from_iter(reset.description().map(str::to_owned));
        if has_no_data || is_missing {
            if !context.chaincodes.is_empty() && !context.network.release.system_channel() {
                actions.push("install the chaincode packages that the peer lacks".to_owned());
            }
            let joined = channels
                .iter()
                .filter(|(_, peer)| has_no_data || peer.ledger.is_none());
            actions.extend(joined.map(|(state, _)| {
                format!("join channel {} and fetch its blocks", state.channel.name)
            }));
        }
        if actions.is_empty() && has_problem(|problem| matches!(problem, Problem::FarBehind(_))) {
            actions.push("wait until the peer has caught up".to_owned());
        }
        let channels = channels.iter().map(|(state, peer)| {
            // Decide whether the peer can receive blocks. It cannot if the channel has no leader, or if its organization is not a member
            // yet.
            let receives_blocks = peer.receives_blocks && state.outage.is_none();
            let target = if receives_blocks {
                state.target_height()
            } else {
                0
            };
            (state.channel.id.clone(), target)
        });
        Self {
            plan: Plan { actions, losses },
            reset,
            has_couchdb,
            channels: channels.collect(),
        }
    }

    /// Whether the repair discards blocks of the peer.
    pub fn discards_blocks(&self) -> bool {
        self.reset == Reset::Ledgers
    }

    /// Carries out the repair.
    pub async fn run(
        self,
        mut context: OperationContext,
        peer: &Node,
    ) -> Result<Report, Diagnostics> {
        let mut first_blocks = Vec::new();
        for (id, _) in &self.channels {
            let channel = context.channel(id)?;
            let is_imported = channel.is_external() || imported::has_later_block(channel);
            first_blocks.push(
                if is_imported
                    && let Some(block) = imported::genesis(&context, channel, peer).await?
                {
                    block
                } else if !is_imported && decode_config_block(&channel.first).is_ok() {
                    genesis_check::check(&context, channel)?;
                    channel.first.clone()
                } else {
                    let block = blocks::fetch(&context, channel, BlockSelector::Oldest).await?;
                    block.encode_to_vec()
                },
            );
        }
        if self.reset == Reset::None {
            start(&context, peer).await?;
        } else {
            restart_without(&context, peer, self.discarded_paths()).await?;
        }
        // Ignore the `snapshotPeers` setting, because a repaired peer never joins from a ledger snapshot.
        for channel in &mut context.channels {
            channel.about.snapshot_peers.clear();
        }
        let history = history::collect(&context).await.0;
        // Use only the repaired peer, because the other peers may be broken or stopped.
        for org in &mut context.orgs {
            org.peers.retain(|other| other.id == peer.id);
        }
        let mut notes = Vec::new();
        let is_on_peer = |channel: &String| self.channels.iter().any(|(id, _)| id == channel);
        for chaincode in context
            .chaincodes
            .iter()
            .filter(|own| is_on_peer(&own.about.channel))
        {
            if context.network.release.system_channel() {
                let name = chaincode.qualified_name();
                let message = format!(
                    "if {} lost the code of chaincode {name}, install it again from your file",
                    peer.name
                );
                let command = format!("run chaincode-install {name} --file FILE");
                notes.push(
                    warning("chaincode", "", message)
                        .hint(hint::command(&context.network, &command)),
                );
            } else {
                install_before_joining(&context, chaincode).await?;
            }
        }
        for ((id, _), block) in self.channels.iter().zip(&first_blocks) {
            join_peers(&context, context.channel(id)?, block).await?;
        }
        history
            .redirect_peers(&context, self.reset == Reset::Restart)
            .await?;
        for (id, target) in &self.channels {
            let channel = context.channel(id)?;
            let target = Box::pin(shared_height(&context, channel, peer))
                .await?
                .unwrap_or(*target);
            catch_up(&context, peer, &channel.name, target).await?;
        }
        // Wait again, because a peer that skipped private data restarts when it has caught up.
        wait_until_serving(&context, peer).await?;
        let text = format!("{} is in its channels", peer.name);
        Ok(Report {
            notes,
            ..report(text, &json!({"repaired": peer.name}))
        })
    }

    fn discarded_paths(&self) -> Paths {
        let on_ledger: &[&str] = match self.reset {
            Reset::None | Reset::Restart => return Paths::new(),
            Reset::LeftoverState => &[],
            Reset::Databases => &DATABASES,
            Reset::Ledgers => &LEDGERS,
        };
        let on_couchdb: &[&str] = if self.has_couchdb { &["."] } else { &[] };
        [(LEDGER_VOLUME, on_ledger), (COUCHDB_VOLUME, on_couchdb)]
            .into_iter()
            .filter(|(_, paths)| !paths.is_empty())
            .map(|(volume, paths)| {
                let paths = paths.iter().map(|path| (*path).to_owned());
                (volume.to_owned(), paths.collect())
            })
            .collect()
    }
}

/// Returns the block height of a channel whose orderers belong to other parties.
/// This party may be unable to query those orderers until its peer has rejoined the channel.
async fn shared_height(
    context: &OperationContext,
    channel: &Channel,
    peer: &Node,
) -> Result<Option<u64>, Diagnostics> {
    if !parties::is_shared(context, channel) {
        return Ok(None);
    }
    let survey = snapshot(context, |id| id == peer.id).await;
    let state = survey
        .channels
        .iter()
        .find(|state| state.channel.id == channel.id);
    let Some(others) = state
        .map(|state| &state.others)
        .filter(|others| others.possible_voters() > 0)
    else {
        return Ok(None);
    };
    if others.orderers.iter().any(|orderer| orderer.is_leaderless) {
        return Ok(None);
    }
    if let height @ 1.. = known_height(&others.orderers) {
        return Ok(Some(height));
    }
    if !channel.is_external() && parties::is_recorded(context, channel) {
        wait_for_membership(context, channel, &LateOrganizations::all(channel)).await?;
    }
    Ok(None)
}

impl Reset {
    fn description(self) -> Option<&'static str> {
        Some(match self {
            Self::None => return None,
            Self::Restart => {
                "restart the peer, so that it reconnects to the orderers and skips private data that no peer has"
            }
            Self::Databases => "rebuild the state database from the peer's blocks",
            Self::LeftoverState => "discard the state in CouchDB, for which the peer has no blocks",
            Self::Ledgers => "discard the peer's ledgers and state database",
        })
    }
}

/// Describes the blocks that a peer has but the orderers do not have.
/// Ignores a disagreement between two peers, because it does not show which peer is wrong.
fn divergence(state: &ChannelState<'_>, peer: &Member<'_>) -> Option<String> {
    let channel = &state.channel.name;
    let is_orderer = |name: &String| state.peers.iter().all(|own| own.node.name != *name);
    match peer.problem.as_ref()? {
        Problem::Ahead(orderers) => Some(format!(
            "the transactions in blocks {orderers} to {} of channel {channel}, which the orderers do not have",
            peer.height().saturating_sub(1)
        )),
        Problem::Forked(number, reference) if is_orderer(reference) => Some(format!(
            "the transactions in the peer's blocks of channel {channel} that differ from the orderers' blocks (up to block {number})"
        )),
        _ => None,
    }
}
