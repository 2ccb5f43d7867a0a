//! Lists what a transaction needs besides a quorum of consenters: enough endorsers and, with Solo or Kafka, running orderers.
//!
//! The policies come from the channel's configuration if it could be read, and from the spec if not.
//! An organization whose peers could not be observed counts neither as available nor as down.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::quorum::{Condition, Liveness, Requirement};
use chain_plugin_sdk::{Diagnostics, Subject};
use fabric_channel::policy::{parse_signature, principal_members};
use fabric_proto::policies::{MspPrincipal, SignaturePolicy, SignatureRule};
use fabric_service::{Network, extra, kind};
use serde_json::json;

use crate::hooks::health::view::{Remote, View};

/// The pods of one of this party's organizations.
#[derive(Default)]
struct Org {
    msp_id: String,
    peers: Vec<Condition>,
    docker: Option<Condition>,
    /// The servers by chaincode ID and address. During an upgrade, peers may call the old or the new address.
    servers: BTreeMap<String, BTreeMap<String, Vec<Condition>>>,
}

/// The endorsers of one chaincode, or of a channel without chaincode.
struct Endorsers<'a> {
    members: &'a BTreeMap<&'a str, &'a Org>,
    /// The peers of other parties.
    others: &'a [Remote],
    chaincode: Option<&'a str>,
}

/// Returns the conditions that must hold for transactions to commit.
/// If several requirements have the same condition, returns only the first.
pub fn of(
    network: &Network,
    has_consenters: bool,
    views: &BTreeMap<String, View>,
) -> Result<Vec<Requirement>, Diagnostics> {
    let orgs = orgs(network)?;
    let (mut requirements, mut seen) = (Vec::new(), BTreeSet::new());
    let mut require = |name: String, needs: Condition| {
        if !needs.holds(&|_| false) && seen.insert(json!(needs).to_string()) {
            requirements.push(Requirement { name, needs });
        }
    };
    let mut chaincodes: BTreeMap<String, Vec<_>> = BTreeMap::new();
    for subject in network
        .of_kind(kind::CHAINCODE)
        .filter(|chaincode| !chaincode.foreign)
    {
        let about: extra::Chaincode = extra::of(subject)?;
        let entry = (
            Some(subject.id.as_str()),
            format!(" of {}", about.name),
            about.policy,
        );
        chaincodes.entry(about.channel).or_default().push(entry);
    }
    for channel in network
        .of_kind(kind::CHANNEL)
        .filter(|channel| !channel.foreign)
    {
        let mut about: extra::Channel = extra::of(channel)?;
        let view = views.get(&channel.name);
        if let Some(policies) = view.and_then(|view| view.policies.as_ref()) {
            about.policies.clone_from(policies);
        }
        let others = view.map_or(&[][..], |view| &view.peers);
        let members = about.orgs.iter().filter_map(|id| orgs.get(id.as_str()));
        let members = &members.map(|org| (org.msp_id.as_str(), org)).collect();
        let deployed = chaincodes.remove(&channel.id);
        for (chaincode, of_name, policy) in deployed.unwrap_or_else(|| vec![Default::default()]) {
            let needs = Endorsers {
                members,
                others,
                chaincode,
            }
            .policy(resolve(network, &about, &policy));
            require(
                format!("endorsement{of_name} on channel {}", channel.name),
                needs,
            );
        }
    }
    if !has_consenters {
        let pods = |kind| -> Vec<Condition> {
            let exists = |subject: &&Subject| subject.foreign || subject.workload.is_some();
            network.of_kind(kind).filter(exists).map(running).collect()
        };
        let (brokers, ensemble) = (pods(kind::KAFKA), pods(kind::ZOOKEEPER));
        for (name, count, of) in [
            ("ordering", 1, pods(kind::ORDERER)),
            // Require all brokers but one.
            // A topic tolerates the loss of only one replica, and any two brokers may hold replicas of the same topic.
            (
                "Kafka replication",
                brokers.len().saturating_sub(1).max(1),
                brokers,
            ),
            ("the ZooKeeper quorum", ensemble.len() / 2 + 1, ensemble),
        ] {
            require(name.to_owned(), threshold(count.min(of.len()), of));
        }
    }
    Ok(requirements)
}

fn orgs(network: &Network) -> Result<BTreeMap<&str, Org>, Diagnostics> {
    let mut orgs: BTreeMap<&str, Org> = BTreeMap::new();
    for subject in network
        .topology
        .subjects
        .iter()
        .filter(|subject| !subject.foreign)
    {
        let is_relevant = subject.kind == kind::ORG || subject.workload.is_some();
        let Some(Ok(org)) = is_relevant.then(|| network.org(subject)) else {
            continue;
        };
        let org = orgs.entry(&org.id).or_default();
        match subject.kind.as_str() {
            kind::ORG => org.msp_id = extra::of::<extra::Org>(subject)?.msp_id,
            kind::PEER => org.peers.push(running(subject)),
            kind::DOCKER => org.docker = Some(running(subject)),
            kind::SERVER => {
                let server: extra::Server = extra::of(subject)?;
                let addresses = org.servers.entry(server.chaincode).or_default();
                addresses
                    .entry(server.address)
                    .or_default()
                    .push(running(subject));
            }
            _ => {}
        }
    }
    Ok(orgs)
}

/// Returns the rule that a chaincode's endorsement policy stands for.
/// If `policy` is a path such as `/Channel/Application/Endorsement`, returns the rule of that channel policy.
/// If `policy` is empty, returns the channel's default endorsement rule.
fn resolve<'a>(network: &Network, channel: &'a extra::Channel, policy: &'a str) -> &'a str {
    let name = match policy.strip_prefix("/Channel/Application/") {
        Some(name) => name,
        None if !policy.is_empty() => return policy,
        None if network.release.system_channel() => return "ANY",
        None => "Endorsement",
    };
    match (channel.policies.get(name), name) {
        (Some(policy), _) => policy,
        (None, "Readers" | "Writers") => "ANY",
        (None, "Endorsement" | "LifecycleEndorsement") => "MAJORITY",
        (None, _) => "ALL",
    }
}

impl Endorsers<'_> {
    /// Returns the condition of a channel policy. A policy that the spec does not define is assumed to need all members.
    fn policy(&self, text: &str) -> Condition {
        if let Ok(policy) = parse_signature(text) {
            return Condition::all(self.rules(policy.rule.as_slice(), &policy.identities));
        }
        let others = self.others.iter().map(|peer| peer.msp_id.as_str());
        let msp_ids: BTreeSet<&str> = self.members.keys().copied().chain(others).collect();
        let members = msp_ids.len();
        let count = match text.split_whitespace().next() {
            Some("ANY") => 1,
            Some("MAJORITY") => members / 2 + 1,
            _ => members,
        };
        let observed = msp_ids.iter().filter_map(|id| self.org(id, 1));
        among_observed(count, observed.collect()).unwrap_or_else(|| Condition::all([]))
    }

    /// Converts the nested rules of an `OutOf` policy to conditions. If the rules name an organization several times, each occurrence needs
    /// a separate peer.
    fn rules(&self, rules: &[SignaturePolicy], principals: &[MspPrincipal]) -> Vec<Condition> {
        let mut mentions: BTreeMap<String, usize> = BTreeMap::new();
        let convert = |rule: &SignaturePolicy| match rule.r#type.as_ref()? {
            SignatureRule::NOutOf(inner) => among_observed(
                usize::try_from(inner.n).ok()?,
                self.rules(&inner.rules, principals),
            ),
            SignatureRule::SignedBy(index) => {
                let principal = principals.get(usize::try_from(*index).ok()?)?;
                let msp_id = principal_members(principal, 0).pop()?;
                let peers = mentions.entry(msp_id.clone()).or_default();
                *peers += 1;
                self.org(&msp_id, *peers)
            }
        };
        rules.iter().filter_map(convert).collect()
    }

    /// Returns the condition that enough peers of an organization are available. Returns `None` if the state of the organization's peers is
    /// unknown.
    fn org(&self, msp_id: &str, peers: usize) -> Option<Condition> {
        let Some(org) = self.members.get(msp_id) else {
            let observed = self
                .others
                .iter()
                .filter(|peer| peer.msp_id == msp_id && peer.state != Liveness::Unknown);
            return among_observed(
                peers,
                observed
                    .map(|peer| Condition::Running(peer.id.clone()))
                    .collect(),
            );
        };
        let mut needs = vec![threshold(peers, org.peers.clone())];
        if let Some(chaincode) = self.chaincode {
            let addresses = org.servers.get(chaincode).into_iter().flatten();
            needs.extend(addresses.map(|(_, servers)| threshold(1, servers.clone())));
            needs.extend(org.docker.clone());
        }
        Some(threshold(needs.len(), needs))
    }
}

/// Returns a condition that requires `count` of the observed endorsers.
/// If fewer endorsers were observed, the condition requires all of them.
fn among_observed(count: usize, observed: Vec<Condition>) -> Option<Condition> {
    (!observed.is_empty()).then(|| threshold(count.min(observed.len()), observed))
}

fn running(subject: &Subject) -> Condition {
    Condition::Running(subject.id.clone())
}

/// Returns a condition that holds if at least `at_least` of the given conditions hold.
/// If there is only one condition, returns it directly, to keep the stored result small.
fn threshold(at_least: usize, mut of: Vec<Condition>) -> Condition {
    if (at_least, of.len()) == (1, 1) {
        return of.remove(0);
    }
    Condition::Threshold { at_least, of }
}
