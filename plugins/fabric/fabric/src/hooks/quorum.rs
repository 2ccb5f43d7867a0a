//! The `quorum` hook, which reports the consenters of each channel and how many of them must run.
//!
//! The hook reads the metrics of the running orderers.
//! If no orderer runs, the hook relies on the spec: an orderer is a consenter of every channel in
//! which its organization is an ordering organization. Exceptions that operations have recorded take precedence.
//! The nodes of other parties are observed in the same way as in the `health` hook.

mod members;
mod own_orderers;
pub mod requirements;

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::quorum::{Liveness, Member, Needed, Quorum, Requirement, ViewArguments};
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Topology};
use fabric_service::facts::Ordering;
use fabric_service::fault::at as fault_at;
use fabric_service::{CHAIN, Network, extra, kind, role};
use fabric_transaction::metrics::{Channel, Metrics};
use fabric_transaction::participation::{Relation, State};
use serde_json::json;

use crate::client::context::{OperationContext, fact};
use crate::client::hint;
use crate::client::metrics::height;
use crate::config::parties::{Parties, has_foreign_orderers};
use crate::config::quorum::quorum_rule;
use crate::config::revoked::remembered;
use crate::config::veto;
use crate::config::votes::Votes;
use crate::config::waits;
use crate::hooks::health::survey::snapshot;
use crate::hooks::health::view::View;
use crate::report::report;

/// The name of the hook.
pub const NAME: &str = "orderer-quorum";

/// The maximum number of times that the orderers' metrics are read.
/// They are read again if they still count a consenter that has just left.
const ATTEMPTS: u32 = 3;
/// The pause between two queries of the orderers' metrics, in milliseconds.
const PAUSE: u32 = 500;

/// One of this party's orderers.
#[derive(Debug)]
struct Orderer {
    id: String,
    /// Whether the orderer's pod is ready.
    ready: bool,
    /// Whether the orderer is being removed, which means that the new spec has no pod for it.
    removed: bool,
    /// The names of the channels in which this orderer's organization is an ordering organization, according to the spec.
    channels: BTreeSet<String>,
}

/// The orderers, and the state needed to compute their quorum.
#[derive(Debug)]
pub struct Consenters {
    /// The quorum rule, or `None` if the consensus type has no consenters.
    needed: Option<Needed>,
    /// This party's orderers. The orderers that are being removed come last.
    orderers: Vec<Orderer>,
    /// The names of the channels in the spec.
    channels: Vec<String>,
    /// Names of the channels that other tools manage too.
    external: BTreeSet<String>,
    /// The stored state of each channel, by channel name. It records which orderers are not consenters.
    votes: BTreeMap<String, Votes>,
    hint: String,
    requirements: Vec<Requirement>,
    /// The nodes of other parties, by the name of the channel.
    views: BTreeMap<String, View>,
    /// Set only if the network has other parties.
    context: Option<OperationContext>,
    arguments: ViewArguments,
}

impl Consenters {
    /// Reads the orderers and channels of the chain.
    pub fn gather(all: Topology, what: &Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        let asked: ViewArguments =
            serde_json::from_str(&what.args).map_err(fault_at("args", "/ready"))?;
        let network = Network::new(all)?;
        let ordering: Option<Ordering> = fact(host, CHAIN, role::ORDERER)?;
        let mut of_org: BTreeMap<String, BTreeSet<String>> = BTreeMap::new();
        let mut channels = Vec::new();
        let mut votes: BTreeMap<String, Votes> = BTreeMap::new();
        let mut views = BTreeMap::new();
        let mut external = BTreeSet::new();
        for channel in network
            .of_kind(kind::CHANNEL)
            .filter(|channel| !channel.foreign)
        {
            let about: extra::Channel = extra::of(channel)?;
            channels.push(channel.name.clone());
            if about.block.is_some() {
                external.insert(channel.name.clone());
            }
            votes.insert(channel.name.clone(), remembered(host, &channel.id));
            let parties = Parties::stored(&network, &about, votes.get(&channel.name));
            views.insert(channel.name.clone(), View::unobserved(&network, &parties));
            for org in about.ordering {
                of_org.entry(org).or_default().insert(channel.name.clone());
            }
        }
        let orderer = |subject: &chain_plugin_sdk::Subject| {
            let removed = subject.workload.is_none();
            let ready = asked
                .ready
                .as_ref()
                .is_none_or(|all| all.contains(&subject.id));
            let org = subject.parent.as_deref().unwrap_or_default();
            Orderer {
                id: subject.id.clone(),
                ready: ready && !removed,
                removed,
                // If the orderer's organization was removed from the spec, count the orderer in all channels.
                channels: of_org.get(org).cloned().unwrap_or_else(|| {
                    let all = channels.iter().filter(|_| removed);
                    all.cloned().collect()
                }),
            }
        };
        let own = network.of_kind(kind::ORDERER).filter(|node| !node.foreign);
        let mut orderers: Vec<Orderer> = own.map(orderer).collect();
        orderers.sort_by_key(|orderer| orderer.removed);
        let is_shared = !external.is_empty()
            || network.of_kind(kind::ORG).any(|org| org.foreign)
            || votes
                .values()
                .any(|votes| votes.parties.is_some() || !votes.waits.is_empty());
        let signs = asked.details && asked.ready.as_ref().is_none_or(|ready| !ready.is_empty());
        let old = network.release.system_channel();
        let needed = ordering.and_then(|settings| quorum_rule(&settings.kind));
        Ok(Self {
            needed,
            requirements: requirements::of(&network, needed.is_some(), &views)?,
            orderers,
            channels,
            external,
            votes,
            hint: if old {
                "keep {name}: Fabric 1.4 lists consenters in the system channel, which no operation can update".to_owned()
            } else {
                let command = hint::command(&network, "run orderer-remove {name}");
                format!(
                    "first remove {{name}} from its channels, which also removes the node: {command}"
                )
            },
            views,
            // Ignore errors here.
            // If the chain is only planned, its certificates may not exist yet, and the other parties are then treated as unknown.
            context: is_shared
                .then(|| OperationContext::gather(network, what, host, signs).ok())
                .flatten(),
            arguments: asked,
        })
    }

    /// Reports the consenters and the quorum of each channel, the nodes of other parties, and what those parties must do.
    pub async fn run(mut self, runner: StepRunner) -> Result<Report, Diagnostics> {
        let context = self
            .context
            .take()
            .map(|context| context.with_runner(runner.clone()));
        let mut unknown = self.external.clone();
        unknown.retain(|name| {
            self.votes
                .get(name)
                .is_none_or(|votes| votes.parties.is_none())
        });
        let (mut waits, mut vetoes) = (Vec::new(), Vec::new());
        if let Some(context) = &context {
            let ViewArguments { ready, details, .. } = &self.arguments;
            let has_other_voters = !unknown.is_empty()
                || has_foreign_orderers(&context.network)
                || self.views.values().any(|view| !view.orderers.is_empty());
            if *details || (has_other_voters && self.orderers.iter().any(|orderer| orderer.ready)) {
                // Query the nodes that the host lists as ready. Without `details`, that list has only orderers, so also query every peer.
                let is_asked = |id: &str| {
                    (!details && id.starts_with(kind::PEER))
                        || ready
                            .as_ref()
                            .is_none_or(|ready| ready.iter().any(|node| node == id))
                };
                let states = Box::pin(snapshot(context, is_asked)).await.channels;
                vetoes.extend(context.channels.iter().filter_map(|channel| {
                    let state = states.iter().find(|state| state.channel.id == channel.id);
                    veto::of_party(context, channel, state)
                }));
                for state in states {
                    unknown.remove(&state.channel.name);
                    self.views.insert(state.channel.name.clone(), state.others);
                }
                self.requirements =
                    requirements::of(&context.network, self.needed.is_some(), &self.views)?;
            }
            waits = Box::pin(waits::list(context)).await;
        }
        let mut members = members::of(
            context.as_ref().map(|context| &context.network),
            &self.views,
        );
        members.extend(
            unknown
                .iter()
                .map(|name| Member::new(format!("a node of channel {name}"), Liveness::Unknown)),
        );
        let (text, quorums, own) = self.quorums(runner).await;
        members.extend(own);
        let mut table = BTreeMap::from([
            ("quorums", json!(quorums)),
            ("requirements", json!(self.requirements)),
        ]);
        if !members.is_empty() || !waits.is_empty() {
            table.extend([("members", json!(members)), ("waits", json!(waits))]);
        }
        table.extend((!vetoes.is_empty()).then(|| ("vetoes", json!(vetoes))));
        Ok(report(text, &json!(table)))
    }

    /// Reads the metrics of this party's orderers, and returns a description, the quorums and the state of these orderers.
    async fn quorums(&self, runner: StepRunner) -> (String, Vec<Quorum>, Vec<Member>) {
        let Some(needed) = self.needed else {
            return (
                "orderers of this type are not consenters".to_owned(),
                Vec::new(),
                Vec::new(),
            );
        };
        let mut attempts = 0;
        let ready = self.orderers.iter().filter(|orderer| orderer.ready);
        let ready: Vec<String> = ready.map(|orderer| orderer.id.clone()).collect();
        let (found, seen) = loop {
            let seen = own_orderers::read(&runner, &ready).await;
            attempts += 1;
            let (found, counts_removed) = self.consenters(&seen);
            if !counts_removed || seen.is_empty() || attempts >= ATTEMPTS {
                break (found, seen);
            }
            runner.sleep(CHAIN, "", PAUSE).await;
        };
        let quorum = |(channel, voters, away): (String, Vec<String>, Vec<String>)| Quorum {
            called: format!("consenters of channel {channel}"),
            voters,
            away,
            needed,
            follows: false,
            hint: self.hint.clone(),
        };
        let channels: Vec<String> = found.iter().map(|(name, ..)| name.clone()).collect();
        let mut quorums: Vec<Quorum> = found.into_iter().map(quorum).collect();
        let groups = channels.iter().zip(&mut quorums).collect();
        let own = own_orderers::classify(&runner, &ready, &seen, groups).await;
        let lines = quorums.iter().map(|group| {
            let count = group.voters.len();
            let (needed, voters) = (needed.of(count), group.voters.join(", "));
            format!("{needed} of {count} {} must run: {voters}", group.called)
        });
        let text = lines.collect::<Vec<_>>().join("\n");
        (text, quorums, own)
    }

    /// Returns one entry per channel: the channel's name, its consenters, and the consenters that cannot vote.
    /// The last list has only the cases that the host cannot detect from stopped pods.
    /// The returned flag is true if an orderer that is being removed still counts as a consenter.
    fn consenters(
        &self,
        seen: &BTreeMap<&str, Metrics>,
    ) -> (Vec<(String, Vec<String>, Vec<String>)>, bool) {
        let mut names: BTreeSet<&String> = self.channels.iter().collect();
        names.extend(seen.values().flat_map(|metrics| metrics.channels.keys()));
        let mut counts_removed = false;
        let mut all = Vec::new();
        for name in names {
            let of_channel = || {
                let is_known = self.channels.contains(name);
                let orderers = self.orderers.iter();
                orderers.filter(move |orderer| !is_known || orderer.channels.contains(name))
            };
            let metrics_by_orderer: BTreeMap<&str, &Channel> = seen
                .iter()
                .filter_map(|(id, metrics)| Some((*id, metrics.channels.get(name)?)))
                .collect();
            let mut voters: Vec<String> = metrics_by_orderer
                .iter()
                .filter(|(_, channel)| is_consenter(channel))
                .map(|(id, _)| (*id).to_owned())
                .collect();
            // Use the metrics of the orderer with the most blocks, because that orderer has the newest configuration.
            let newest = metrics_by_orderer
                .values()
                .max_by_key(|channel| (is_consenter(channel), height(channel)));
            let silent = of_channel()
                .filter(|orderer| !metrics_by_orderer.contains_key(orderer.id.as_str()));
            // BFT orderers do not update their cluster size while they run.
            let is_bft = self.needed == Some(Needed::TwoThirds);
            let size = newest
                .filter(|channel| is_consenter(channel))
                .and_then(|channel| channel.cluster_size)
                .filter(|_| !is_bft);
            let size = size.and_then(|count| usize::try_from(count).ok());
            let non_voters = self.votes.get(name).map(|votes| &votes.non_voters);
            let (mut others, unlikely): (Vec<&Orderer>, Vec<&Orderer>) =
                silent.partition(|orderer| non_voters.is_none_or(|ids| !ids.contains(&orderer.id)));
            let foreign = self.views.get(name).map_or(&[][..], |view| &view.orderers);
            let room = size.map_or(usize::MAX, |size| size.saturating_sub(voters.len()));
            voters.extend(foreign.iter().take(room).map(|orderer| orderer.id.clone()));
            match size {
                // Prefer the cluster size that the orderers report.
                // The stored state does not include changes that were submitted from files.
                Some(size) => {
                    others.extend(unlikely);
                    others.truncate(size.saturating_sub(voters.len()));
                }
                None if is_bft || metrics_by_orderer.is_empty() => {}
                None => others.clear(),
            }
            counts_removed |= size.is_some() && others.iter().any(|orderer| orderer.removed);
            voters.extend(others.iter().map(|orderer| orderer.id.clone()));
            let has_blocks = newest.is_some_and(|channel| height(channel) > Some(1));
            let is_idle = |id: &&String| match metrics_by_orderer.get(id.as_str()) {
                Some(channel) => {
                    channel.status.is_some_and(|state| state != State::Active)
                        || (has_blocks && height(channel) <= Some(1))
                }
                None if seen.contains_key(id.as_str()) => newest.is_some() || !foreign.is_empty(),
                None => foreign
                    .iter()
                    .any(|orderer| orderer.id == **id && orderer.state == Liveness::Down),
            };
            let mut away: Vec<String> = voters.iter().filter(is_idle).cloned().collect();
            for number in 1..=size.unwrap_or(0).saturating_sub(voters.len()) {
                let nameless = format!("consenter {number} (no orderer in this chain)");
                voters.push(nameless.clone());
                if !self.external.contains(name) {
                    away.push(nameless);
                }
            }
            if !voters.is_empty() {
                all.push((name.clone(), voters, away));
            }
        }
        (all, counts_removed)
    }
}

/// Returns whether an orderer is a consenter of a channel. Fabric 1.4 orderers report only the cluster size.
fn is_consenter(channel: &Channel) -> bool {
    match channel.relation {
        Some(relation) => relation == Relation::Consenter,
        None => channel.cluster_size.is_some(),
    }
}

#[cfg(test)]
mod tests {
    use fabric_channel::tree::bft_quorum;
    use fabric_transaction::metrics::read;

    use super::*;

    #[test]
    fn the_fraction_of_bft_is_that_of_its_library() {
        for consenters in 1..100 {
            assert_eq!(Needed::TwoThirds.of(consenters), bft_quorum(consenters));
        }
    }

    /// Returns three local orderers, the last of which is being removed, and one orderer of another party.
    fn ours_and_another() -> Consenters {
        let orderer = |id: &str, removed: bool| Orderer {
            id: id.to_owned(),
            ready: true,
            removed,
            channels: ["a".to_owned()].into(),
        };
        Consenters {
            needed: Some(Needed::Majority),
            orderers: vec![
                orderer("o0", false),
                orderer("o1", false),
                orderer("o2", true),
                orderer("beta", false),
            ],
            channels: vec!["a".to_owned()],
            external: BTreeSet::new(),
            votes: BTreeMap::new(),
            hint: String::new(),
            requirements: Vec::new(),
            views: BTreeMap::new(),
            context: None,
            arguments: ViewArguments::default(),
        }
    }

    fn seen(all: &[(&'static str, &str)]) -> BTreeMap<&'static str, Metrics> {
        all.iter()
            .map(|(id, text)| (*id, read(text).unwrap()))
            .collect()
    }

    fn metrics(channel: &str, relation: u32, size: u32, height: u32) -> String {
        format!(
            "ledger_blockchain_height{{channel=\"{channel}\"}} {height}\nparticipation_consensus_relation{{channel=\"{channel}\"}} {relation}\nconsensus_etcdraft_cluster_size{{channel=\"{channel}\"}} {size}\n"
        )
    }

    #[test]
    fn without_an_answer_each_orderer_of_a_channel_is_a_consenter() {
        let (all, _) = ours_and_another().consenters(&BTreeMap::new());
        let voters = ["o0", "o1", "o2", "beta"].map(str::to_owned).to_vec();
        assert_eq!(all, [("a".to_owned(), voters, Vec::new())]);
    }

    #[test]
    fn orderers_say_who_is_one_and_how_many_there_are() {
        let four = metrics("a", 1, 4, 9);
        let (all, counts_removed) =
            ours_and_another().consenters(&seen(&[("o0", &four), ("o1", &four)]));
        assert_eq!(
            (all[0].1.len(), all[0].2.len(), counts_removed),
            (4, 0, true)
        );
        // The newest configuration shows that the removed orderer has left.
        let (three, two) = (metrics("a", 1, 3, 8), metrics("a", 1, 2, 9));
        let (all, counts_removed) =
            ours_and_another().consenters(&seen(&[("o0", &three), ("o1", &two)]));
        assert_eq!(
            (all[0].1.clone(), counts_removed),
            (vec!["o0".into(), "o1".into()], false)
        );
        // A follower has no vote. Consenters that this party does not know count as down.
        let follows = metrics("a", 2, 0, 7);
        let six = metrics("a", 1, 6, 9);
        let (all, _) = ours_and_another().consenters(&seen(&[("o0", &six), ("o1", &follows)]));
        assert_eq!(all[0].1[..3], ["o0", "o2", "beta"]);
        assert_eq!((all[0].1.len(), all[0].2.len()), (6, 3));
        // A channel that is not in the spec also counts.
        let other = metrics("b", 1, 1, 1);
        let (all, _) = ours_and_another().consenters(&seen(&[("o0", &other)]));
        assert!(
            all.iter()
                .any(|(name, voters, _)| name == "b" && *voters == ["o0"])
        );
    }
}
