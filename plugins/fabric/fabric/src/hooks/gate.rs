//! The hooks that wait until a restarted orderer or peer takes part in its channels again. The node's pod reports ready much earlier.
//!
//! The hooks read metrics and check that the node answers gRPC calls. They read no private keys, and ignore channels that are not in
//! the spec.

mod heights;
mod listener;

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::async_operation::{Retry, StepRunner, join, join_all};
use chain_plugin_sdk::quorum::Needed;
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Subject, Topology, reference, warning};
use chain_verdict::has_quorum;
use fabric_service::facts::NodeIdentity;
use fabric_service::fault::refuse_with;
use fabric_service::{CHAIN, Network, Release, extra, item, kind, port, role};
use fabric_transaction::metrics::{Channel, Metrics};
use fabric_transaction::participation::{Relation, State};
use serde_json::json;

use self::heights::{Import, TargetHeights};
use self::listener::Listener;
use crate::client::context::fact;
use crate::client::hint;
use crate::client::metrics::{fetch_metrics, height};
use crate::config::consenters::is_consenter_in_block;
use crate::config::revoked::remembered;
use crate::config::votes::Votes;
use crate::hooks::health::lag::MAX_LAG_MS;
use crate::hooks::status::expires_at;
use crate::operations::identities::expired_ca;
use crate::report::report;

/// The name suffix of the hooks that check the health of a restarted orderer or peer.
pub const GATE: &str = "-gate";

/// How long a node may go without progress, in milliseconds. Elections take up to 20 seconds.
const NO_PROGRESS_MS: u64 = 120_000;
/// The maximum wait after the node last received a missing block, in milliseconds.
const GIVE_UP_AFTER_MS: u64 = 1_800_000;
/// The delay before the first progress message, and the interval between messages, in milliseconds.
const REPORT_AFTER_MS: u64 = 10_000;
/// The initial and the maximum polling interval, in milliseconds.
const PAUSES_MS: (u32, u32) = (200, 500);
/// How often the certificates of the other nodes are checked during a wait, in milliseconds.
const EXPIRY_CHECK_EVERY_MS: u64 = 5_000;
/// How long a peer that has all blocks waits for gossip, in milliseconds. With Fabric's defaults, peers retry a lost connection
/// every 25 seconds, and update the metric every 5 seconds.
const GOSSIP_WAIT_MS: u64 = 35_000;
/// How long to wait for peers to reconnect to a restarted BFT orderer, in milliseconds.
/// A peer's Gateway must reach a quorum of the orderers. The wait is fixed, because no metric shows the Gateway's connections.
/// After an outage of up to 20 seconds, gRPC reconnects within this time.
const BFT_RECONNECT_MS: u32 = 15_000;

/// Another node of this party, which the restarted node is compared with.
#[derive(Debug)]
struct OtherNode {
    id: String,
    is_orderer: bool,
    /// Whether a stored certificate of the node has expired.
    is_expired: bool,
    listener: Listener,
}

/// A channel in the spec that the node belongs to.
#[derive(Debug)]
struct NodeChannel {
    name: String,
    /// Whether block 0 lists the node as a consenter.
    is_founding_consenter: bool,
}

/// The health check that waits for one restarted node.
#[derive(Debug)]
pub struct Gate {
    subject: Subject,
    listener: Listener,
    channels: Vec<NodeChannel>,
    others: Vec<OtherNode>,
    /// The command that shows the node's log.
    logs_command: String,
    /// How long the node may go without progress, in milliseconds.
    patience_ms: u64,
}

/// The metrics of all nodes at one moment.
#[derive(Debug, Default)]
struct Snapshot {
    mine: Metrics,
    others: BTreeMap<String, Metrics>,
    /// Ids of the other nodes whose certificates have expired.
    expired: BTreeSet<String>,
}

/// The reason why a restarted node is not ready yet.
#[derive(Debug, PartialEq, Eq)]
struct NotReady {
    why: String,
    /// A channel that cannot reach quorum until the certificates of other orderers are renewed.
    channel_without_quorum: Option<String>,
}

impl Gate {
    /// Reads the stored facts about the restarted node and the other nodes.
    pub fn gather(all: Topology, what: &Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        let network = Network::new(all)?;
        let subject = network.subject(&what.subject)?.clone();
        let org = network.parent(&subject)?;
        let is_orderer = subject.kind == kind::ORDERER;
        let port = if is_orderer {
            port::ORDERER
        } else {
            port::PEER
        };
        let address = network.address(&subject, port);
        // Block 0 may list the node by its internal or its external address.
        // If the address has changed since then, only the TLS key matches.
        let known = network.published(&subject, port);
        let addresses: Vec<String> = address
            .iter()
            .chain(&known)
            .map(|(host, port)| format!("{host}:{port}"))
            .collect();
        let own: Option<NodeIdentity> = fact(host, &subject.id, role::MSP)?;
        let now = i64::try_from(what.now_ms / 1000).unwrap_or(i64::MAX);
        let is_expired =
            |identity: &NodeIdentity| expires_at(identity).is_some_and(|end| end < now);
        if own.as_ref().is_some_and(is_expired) {
            let message = format!("a certificate of {} has expired", subject.name);
            let hint = hint::command(&network, "run cert-renew");
            return Err(refuse_with("gate", "", message, hint));
        }
        let tls_certificate = own
            .map(|identity| identity.tls_certificate)
            .unwrap_or_default();
        let mut channels = Vec::new();
        for channel in network
            .of_kind(kind::CHANNEL)
            .filter(|channel| !channel.foreign)
        {
            let about: extra::Channel = extra::of(channel)?;
            let members = if is_orderer {
                &about.ordering
            } else {
                &about.orgs
            };
            let state: Votes = remembered(host, &channel.id);
            if !members.contains(&org.id) || (!is_orderer && state.joining.contains(&org.id)) {
                continue;
            }
            // No block 0 is stored if the orderers created it themselves.
            let first = host.kept(&reference(role::STACK, &channel.id, item::BLOCK));
            let is_founding_consenter = first.is_some_and(|block| {
                is_consenter_in_block(&block, |consenter| {
                    addresses.contains(&consenter.address())
                        || consenter.has_key_of(&tls_certificate)
                })
            });
            channels.push(NodeChannel {
                name: channel.name.clone(),
                is_founding_consenter,
            });
        }
        if expired_ca::is_restarting(&network, host, org) {
            channels.clear();
        }
        let mut others = Vec::new();
        for other in &network.topology.subjects {
            let of_orderers = other.kind == kind::ORDERER;
            let counts = of_orderers || (!is_orderer && other.kind == kind::PEER);
            if !counts || other.foreign || other.id == subject.id {
                continue;
            }
            let identity: Option<NodeIdentity> = fact(host, &other.id, role::MSP)?;
            others.push(OtherNode {
                id: other.id.clone(),
                is_orderer: of_orderers,
                is_expired: identity.as_ref().is_some_and(is_expired),
                listener: Listener::of(&network, other, host)?,
            });
        }
        // A peer upgraded from 1.4 rebuilds its databases before it responds, and reports no progress meanwhile.
        let genesis = reference(role::STACK, CHAIN, item::GENESIS);
        let is_renewed = network.release == Release::V2_5 && host.kept(&genesis).is_some();
        Ok(Self {
            patience_ms: if is_renewed && !is_orderer {
                GIVE_UP_AFTER_MS
            } else {
                NO_PROGRESS_MS
            },
            listener: Listener::of(&network, &subject, host)?,
            channels,
            others,
            logs_command: hint::command(&network, &format!("logs {}", subject.name)),
            subject,
        })
    }

    /// Waits until the node takes part in its channels again. Fails with the reason if the node stops making progress.
    pub async fn run(self, runner: StepRunner) -> Result<Report, Diagnostics> {
        let name = &self.subject.name;
        if self.channels.is_empty() {
            return Ok(report(format!("{name} is not in any channel"), &json!({})));
        }
        let mut retry = Retry::new(&runner, PAUSES_MS.0, self.patience_ms)
            .backoff(|ms| (ms * 2).min(PAUSES_MS.1))
            .report_every(REPORT_AFTER_MS);
        let mut silent = Some(String::new());
        let (mut targets, mut targets_ms) = (TargetHeights::default(), runner.now_ms());
        let (mut gossip_until, mut has_asked_again) = (None, false);
        let (mut import, mut last_why) = (Import::new(&runner), String::new());
        let (mut expired, mut next_expiry_check) = (BTreeSet::new(), runner.now_ms());
        loop {
            let mut snapshot = self.take_snapshot(&runner, &mut silent).await;
            // If a peer took a long time to reach the target block heights, the channels may have grown a lot meanwhile.
            // Use the current heights as new targets.
            if self.subject.kind == kind::PEER
                && runner.now_ms().saturating_sub(targets_ms) > MAX_LAG_MS
                && snapshot
                    .as_ref()
                    .is_some_and(|now| self.missing(now, &targets).is_none())
            {
                (targets, targets_ms) = (TargetHeights::default(), runner.now_ms());
            }
            targets.record(snapshot.as_ref());
            let missing = match &mut snapshot {
                Some(snapshot) => {
                    let must_wait = self.missing(snapshot, &targets).is_some()
                        || self.missing_gossip(snapshot).is_some();
                    if must_wait && runner.now_ms() >= next_expiry_check {
                        expired = self.find_expired(&runner).await;
                        next_expiry_check = runner.now_ms().saturating_add(EXPIRY_CHECK_EVERY_MS);
                    }
                    snapshot.expired.clone_from(&expired);
                    self.missing(snapshot, &targets).or_else(|| {
                        let now = runner.now_ms();
                        let until = *gossip_until.get_or_insert(now.saturating_add(GOSSIP_WAIT_MS));
                        self.missing_gossip(snapshot).filter(|_| now < until)
                    })
                }
                None => Some(NotReady {
                    why: "it does not respond to requests".to_owned(),
                    channel_without_quorum: None,
                }),
            };
            // A node that did not answer may be down, or only the request was lost: ask once more.
            let is_partial = snapshot
                .as_ref()
                .is_some_and(|latest| latest.others.len() < self.others.len());
            if missing.is_none() && is_partial && !std::mem::replace(&mut has_asked_again, true) {
                continue;
            }
            let Some(NotReady {
                why,
                channel_without_quorum,
            }) = missing
            else {
                let mut channels = snapshot.iter().flat_map(|last| last.mine.channels.values());
                if channels.any(|channel| channel.bft_leader.is_some_and(|leader| leader > 0)) {
                    let progress = format!("waiting for peers to reconnect to {name}");
                    runner
                        .sleep(&self.subject.id, &progress, BFT_RECONNECT_MS)
                        .await;
                }
                let text = format!("{name} is active in its channels");
                return Ok(report(text, &json!({})));
            };
            if let Some(channel) = channel_without_quorum {
                let message = format!(
                    "not waiting for {name} ({why}): channel {channel} has no quorum until more orderers run with renewed certificates"
                );
                return Ok(Report {
                    notes: vec![warning("gate", "", message)],
                    ..report(String::new(), &json!({}))
                });
            }
            let pace = snapshot.map_or_else(String::new, |latest| {
                import.record(&runner, &latest, &targets)
            });
            if why != last_why {
                retry.reset_timeout(self.patience_ms);
                last_why.clone_from(&why);
            }
            if runner.now_ms().saturating_sub(import.advanced_ms) >= GIVE_UP_AFTER_MS
                || !retry
                    .wait(&self.subject.id, &format!("waiting: {why}{pace}"))
                    .await
            {
                let because = silent.map_or_else(String::new, |reason| format!(" ({reason})"));
                let message = format!(
                    "the pod of {name} is ready, but after {} s {why}{because}",
                    retry.elapsed_ms() / 1000
                );
                let hint = format!("to find the cause, run: {}", self.logs_command);
                return Err(refuse_with("gate", "", message, &hint));
            }
        }
    }

    /// Reads the metrics of all nodes.
    /// If the restarted node does not answer gRPC calls yet, returns `None` and stores the reason in the argument `silent`.
    /// The gRPC check is needed because a node already serves metrics before it has opened its channels.
    async fn take_snapshot(
        &self,
        runner: &StepRunner,
        silent: &mut Option<String>,
    ) -> Option<Snapshot> {
        if silent.is_some() {
            *silent = self
                .listener
                .check(runner)
                .await
                .err()
                .map(|failure| failure.message);
            if silent.is_some() {
                return None;
            }
        }
        let ops = |is_orderer: bool| {
            if is_orderer {
                port::ORDERER_OPS
            } else {
                port::PEER_OPS
            }
        };
        let others = self.others.iter().map(|other| async move {
            let metrics = fetch_metrics(runner, &other.id, ops(other.is_orderer))
                .await
                .ok()?;
            Some((other.id.clone(), metrics))
        });
        let own = ops(self.subject.kind == kind::ORDERER);
        let (mine, others) = join(
            fetch_metrics(runner, &self.subject.id, own),
            join_all(others.collect::<Vec<_>>()),
        )
        .await;
        Some(Snapshot {
            // The node may have restarted, so the next snapshot checks its listener again.
            mine: mine.map_err(|error| *silent = Some(error)).ok()?,
            others: others.into_iter().flatten().collect(),
            expired: BTreeSet::new(),
        })
    }

    /// The other nodes whose certificates have expired. No node can connect to them.
    async fn find_expired(&self, runner: &StepRunner) -> BTreeSet<String> {
        let checks = self.others.iter().map(|other| async move {
            let is_expired =
                other.is_expired || other.listener.serves_expired_certificate(runner).await;
            is_expired.then(|| other.id.clone())
        });
        let expired = join_all(checks.collect::<Vec<_>>()).await;
        expired.into_iter().flatten().collect()
    }

    /// Returns a channel's metrics on the other nodes of the same kind that are up and accept connections.
    fn reachable<'a>(
        &self,
        snapshot: &'a Snapshot,
        channel: &str,
        orderers: bool,
    ) -> Vec<&'a Channel> {
        let others = self.others.iter();
        others
            .filter(|other| other.is_orderer == orderers && !snapshot.expired.contains(&other.id))
            .filter_map(|other| snapshot.others.get(&other.id)?.channels.get(channel))
            .collect()
    }

    /// Returns the reason why a restarted peer has not yet rejoined the other peers through gossip.
    /// Until it rejoins, Gateways do not use it for endorsements. The organization's next peer must therefore not be stopped yet.
    fn missing_gossip(&self, snapshot: &Snapshot) -> Option<NotReady> {
        if self.subject.kind != kind::PEER {
            return None;
        }
        self.channels.iter().find_map(|NodeChannel { name, .. }| {
            let mine = snapshot.mine.channels.get(name)?;
            let peers = self.reachable(snapshot, name, false);
            // Expect only as many discovered peers as the best-connected other peer has.
            // Peers that could not find each other before the restart will not find each other now.
            let best = peers.iter().filter_map(|peer| peer.peers_known).max()?;
            let expected = best.min(u64::try_from(peers.len()).ok()?);
            let known = peers.iter().chain([&mine]);
            let known = known.map(|peer| peer.peers_known.unwrap_or(0)).min()?;
            (known < expected).then(|| NotReady {
                why: format!(
                    "a peer of channel {name} has discovered {known} of {expected} other peers"
                ),
                channel_without_quorum: None,
            })
        })
    }

    /// Returns the reason why the node is not ready, or `None` if it is ready.
    fn missing(&self, snapshot: &Snapshot, targets: &TargetHeights) -> Option<NotReady> {
        for channel in &self.channels {
            // Skip a channel that the node never joined, because waiting would not help.
            let Some(mine) = snapshot.mine.channels.get(&channel.name) else {
                continue;
            };
            let orderers = self.reachable(snapshot, &channel.name, true);
            // Do not wait for a leader during a migration from Raft to BFT.
            // There is no leader until a quorum of orderers runs BFT, so the next orderer must be allowed to restart.
            let is_raft = |orderer: &&Channel| orderer.raft_active_nodes.is_some();
            if mine.bft_leader.is_some() && orderers.iter().any(is_raft) {
                continue;
            }
            let target = targets.of(&channel.name, &snapshot.expired);
            let own = height(mine).unwrap_or(0);
            let why = missing_participation(channel, mine, &orderers).or_else(|| {
                let name = &channel.name;
                (own < target).then(|| format!("it has {own} of {target} blocks of channel {name}"))
            });
            if let Some(why) = why {
                // Without a quorum, orderers neither elect a leader nor deliver blocks.
                let others = snapshot.others.values();
                let views = others.filter_map(|metrics| metrics.channels.get(&channel.name));
                let is_lost = views
                    .chain([mine])
                    .any(|view| self.has_lost_quorum(snapshot, view));
                return Some(NotReady {
                    why,
                    channel_without_quorum: is_lost.then(|| channel.name.clone()),
                });
            }
        }
        None
    }

    /// Returns whether the channel has lost its quorum because the certificates of other orderers have expired. `orderer` is the
    /// channel's state on any orderer.
    fn has_lost_quorum(&self, snapshot: &Snapshot, orderer: &Channel) -> bool {
        let Some(size) = orderer
            .cluster_size
            .and_then(|count| usize::try_from(count).ok())
        else {
            return false;
        };
        let expired = self.others.iter().filter(|node| node.is_orderer);
        let expired = expired.filter(|node| snapshot.expired.contains(&node.id));
        let rule = if orderer.bft_leader.is_some() {
            Needed::TwoThirds
        } else {
            Needed::Majority
        };
        size == 0 || !has_quorum(rule, size, size.saturating_sub(expired.count()))
    }
}

/// Returns the reason why an orderer does not take part in a channel's consensus.
/// Returns `None` if it takes part, or if it is not a consenter.
/// Also returns `None` for peers and Fabric 1.4 orderers, which do not report the needed metrics.
fn missing_participation(
    channel: &NodeChannel,
    mine: &Channel,
    others: &[&Channel],
) -> Option<String> {
    let name = &channel.name;
    match mine.relation? {
        Relation::Consenter => {}
        Relation::Follower if channel.is_founding_consenter => {
            return Some(format!(
                "it is a follower of channel {name} instead of a consenter, because its TLS key has changed"
            ));
        }
        _ => return None,
    }
    if let Some(state) = mine.status.filter(|status| *status != State::Active) {
        return Some(format!("its status in channel {name} is {state:?}").to_lowercase());
    }
    // Skip the check of the active node count while the leader still runs Fabric 1.4.
    // Such a leader does not send the count to its followers, and it is the last orderer to restart.
    let is_old_leader = |other: &&Channel| {
        other.is_leader == Some(true)
            && other.raft_active_nodes.is_none()
            && other.bft_leader.is_none()
    };
    if let Some(active) = mine
        .raft_active_nodes
        .filter(|_| !others.iter().any(is_old_leader))
    {
        // Once an orderer knows the leader, it reports the leader's count of active nodes.
        let consent = |other: &&&Channel| other.relation == Some(Relation::Consenter);
        let own = others.iter().filter(consent).count().saturating_add(1);
        if active == 0 {
            return Some(format!("it sees no leader in channel {name}"));
        }
        if usize::try_from(active).is_ok_and(|count| count < own) {
            return Some(format!(
                "only {active} orderers are active in channel {name}, although {own} are running here"
            ));
        }
    }
    (mine.bft_leader == Some(0)).then(|| format!("it sees no leader in channel {name}"))
}

#[cfg(test)]
mod tests;
