//! Finds the Besu validators that cannot read each other's messages.
//!
//! Such validators look healthy, because they have all blocks and all peers. Only their versions reveal that they do not take part in the
//! consensus. The quorum counts the largest group in which all validators understand each other.

use std::collections::{BTreeMap, BTreeSet};

use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::quorum::Liveness;
use quorum_formats::besu_releases::{ClientName, Encoding, Feature, LEGACY_FLAG};
use quorum_formats::version::Version;

use super::{NetworkView, member_id};
use crate::probe::{ChainProbe, NodeState};

/// The maximum number of blocks whose seals are read to infer the validators' encoding flags. Each seal costs a public key recovery.
const MAX_BLOCKS: u64 = 32;

/// What is known about a node's Besu client.
#[derive(Debug, Clone)]
pub struct Client {
    /// The release that the node reports.
    pub version: Version,
    /// The encodings that the node reads and writes.
    pub encoding: Encoding,
}

/// The reason why a node cannot, or possibly cannot, take part as a validator.
#[derive(Debug, Clone)]
pub struct Mismatch {
    /// The Besu version and message encoding of the affected node.
    pub client: Client,
    /// The ID of a validator that this node is incompatible with. That validator counts toward the quorum.
    pub other: String,
    /// The Besu version and message encoding of the validator that the node is incompatible with.
    pub other_client: Client,
    /// False if the mismatch is only possible, because it depends on a Besu flag whose value is unknown.
    pub is_certain: bool,
}

impl Client {
    fn describe(&self) -> String {
        let flag = match self.encoding {
            Encoding::Both {
                writes_legacy: Some(true),
            } => " with the legacy BFT encoding",
            _ => "",
        };
        format!("Besu {}{flag}", self.version)
    }
}

impl Mismatch {
    /// Returns the text that explains the version conflict in the node's status.
    pub fn reason(&self) -> String {
        let verb = if self.is_certain { "cannot" } else { "may not" };
        format!(
            "{} {verb} exchange consensus messages with {}",
            self.client.describe(),
            self.other_client.describe()
        )
    }

    /// Returns a hint that tells the user how to fix the mismatch, so that the node `id` can take part in the consensus.
    pub fn remedy(&self, probe: &ChainProbe, id: &str) -> String {
        let nodes = &probe.nodes;
        let is_own = |id: &str| nodes.subject(id).is_ok_and(|node| !node.foreign);
        let mut pair = [(id, &self.client), (&self.other, &self.other_client)];
        pair.sort_by_key(|(_, client)| client.encoding);
        let [(older, older_client), (newer, newer_client)] = pair;
        let apply = nodes.chain_command("apply");
        let upgrade = |id: &str| {
            let first = Feature::BothEncodings.first_release();
            if is_own(id) {
                let set_image = nodes.command("set image client=IMAGE");
                format!("upgrade to Besu {first} or later: {set_image}")
            } else {
                let name = nodes.describe(id);
                format!("ask the operator of {name} to upgrade to Besu {first} or later")
            }
        };
        match (older_client.encoding, newer_client.encoding) {
            (_, Encoding::Current) => upgrade(newer),
            // Suggest a plain `apply`. It sets the legacy encoding flag on this party's validators automatically, and removes the flag
            // later.
            (Encoding::Legacy, _) if is_own(newer) && is_own(older) => apply,
            (Encoding::Legacy, _) if is_own(newer) => {
                format!("{apply} --client-bft-encoding legacy")
            }
            (Encoding::Legacy, _) if !is_own(older) => format!(
                "ask the operator of {} to start Besu with --{LEGACY_FLAG}",
                nodes.describe(newer)
            ),
            _ if is_own(newer) => format!("{apply} --client-bft-encoding auto"),
            _ => upgrade(older),
        }
    }
}

/// Reads the client versions of this party's nodes and their peers. Marks the voters whose encoding is incompatible with the others.
pub(super) async fn classify(
    runner: &StepRunner,
    probe: &ChainProbe,
    states: &[NodeState],
    view: &mut NetworkView,
) {
    let own = states.iter();
    let own = own.filter_map(|state| Some((&state.id, state.client.as_ref()?)));
    let names: BTreeMap<&String, &ClientName> = own.chain(&view.peers.clients).collect();
    let client = |name: &ClientName| Client {
        version: name.version.clone(),
        encoding: name.encoding(),
    };
    let clients = names.iter().map(|(id, name)| ((*id).clone(), client(name)));
    let mut clients: BTreeMap<String, Client> = clients.collect();
    let voters: BTreeSet<&String> = view.voters().map(|member| &member.id).collect();
    let of_voters = || voters.iter().filter_map(|id| clients.get(*id));
    let is_in_doubt = of_voters().any(|client| client.encoding.writes_legacy().is_none())
        && of_voters().any(|client| client.encoding <= Encoding::Current);
    if let Some(top) = states.first().filter(|_| is_in_doubt) {
        learn_from_seals(runner, probe, top, &mut clients).await;
    }
    // Determine which of this party's nodes run with Besu's legacy encoding flag. The plugin sets `--identity` together with that flag,
    // unless the user has set a custom identity. So a node that reports no identity does not have the flag.
    for state in states {
        if let Some((client, name)) = clients.get_mut(&state.id).zip(state.client.as_ref())
            && let Encoding::Both { writes_legacy } = &mut client.encoding
            && name.identity.is_none()
        {
            writes_legacy.get_or_insert(false);
        }
    }
    let alive = view.voters().filter(|voter| voter.state != Liveness::Down);
    let alive: Vec<&str> = alive.map(|voter| voter.id.as_str()).collect();
    view.mismatches = mismatches(&clients, &alive);
    view.clients = clients;
    for voter in view.members.iter_mut().filter(|member| member.votes) {
        let mismatch = view.mismatches.get(&voter.id);
        if let Some(mismatch) = mismatch.filter(|_| voter.state != Liveness::Down) {
            voter.reason = mismatch.reason();
            voter.state = if mismatch.is_certain {
                Liveness::Down
            } else {
                Liveness::Unknown
            };
        }
    }
}

/// Infers whether each proposer has the legacy encoding flag, from the commit seals of its blocks. A validator seals only proposals that it
/// can read. So if a sealing validator can read only one encoding, the proposer must have written that encoding.
async fn learn_from_seals(
    runner: &StepRunner,
    probe: &ChainProbe,
    top: &NodeState,
    clients: &mut BTreeMap<String, Client>,
) {
    let count = MAX_BLOCKS.min(2 * top.validators.len() as u64);
    let heights = top.height.saturating_sub(count) + 1..=top.height;
    let blocks = probe
        .signers_with_seals(runner, &top.id, heights, count)
        .await;
    let mut seen = BTreeSet::new();
    // A restart can change the flag, so only the newest block of each proposer counts.
    for signers in blocks.unwrap_or_default().iter().rev() {
        let ids: Vec<String> = signers.iter().map(|id| member_id(probe, id)).collect();
        let Some(proposer) = ids.first().filter(|id| seen.insert((*id).clone())) else {
            continue;
        };
        let readers = ids.iter().filter_map(|id| clients.get(id));
        let single = readers.map(|reader| reader.encoding).min();
        if let Some(single) = single.filter(|encoding| *encoding <= Encoding::Current)
            && let Some(client) = clients.get_mut(proposer)
            && let Encoding::Both { writes_legacy } = &mut client.encoding
        {
            *writes_legacy = writes_legacy.or(single.writes_legacy());
        }
    }
}

/// Finds the largest group of `voters` that can read each other's messages. Returns the mismatch of each node that is incompatible with
/// that group.
fn mismatches(clients: &BTreeMap<String, Client>, voters: &[&str]) -> BTreeMap<String, Mismatch> {
    let voters = voters.iter().filter_map(|id| clients.get_key_value(*id));
    let group = |belongs: fn(Encoding) -> bool| -> Vec<(&String, &Client)> {
        let members = voters.clone().filter(|(_, voter)| belongs(voter.encoding));
        members.collect()
    };
    // List the candidate groups of compatible validators. The group that writes the legacy encoding is last, so that it wins a tie. The
    // other validators can join that group by setting a flag, while joining another group would require an upgrade.
    let groups = [
        group(|encoding| encoding > Encoding::Current),
        group(|encoding| encoding.writes_legacy() == Some(false)),
        group(|encoding| encoding.writes_legacy() == Some(true)),
    ];
    let mut largest = groups.into_iter().max_by_key(Vec::len).unwrap_or_default();
    largest.sort_by_key(|(_, voter)| voter.encoding);
    largest.dedup_by_key(|(_, voter)| voter.encoding);
    let compare = |client: &Client| {
        let verdicts = largest.iter().filter_map(|(other, other_client)| {
            let understands = client.encoding.understands(other_client.encoding);
            (understands != Some(true)).then(|| Mismatch {
                client: client.clone(),
                other: (*other).clone(),
                other_client: (*other_client).clone(),
                is_certain: understands.is_some(),
            })
        });
        verdicts.max_by_key(|mismatch| mismatch.is_certain)
    };
    let nodes = clients.iter();
    nodes
        .filter_map(|(id, client)| Some((id.clone(), compare(client)?)))
        .collect()
}
