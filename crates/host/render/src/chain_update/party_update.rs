//! Compares a newly received bundle with the stored data about the party that sent it.

use std::collections::{BTreeMap, BTreeSet};

use chain_diagnostic::{Diagnostic, suggest};
use chain_model::spec::names::invalid_label;
use chain_model::state::PublicData;
use chain_model::state::bundle::{Bundle, ForeignSubject, Party};
use chain_runtime::Note;
use chain_runtime::PluginError;
use chain_runtime::contract::Severity;
use serde_json::Value;

use crate::chain_update::ChainUpdateError;
use crate::parties::PartyChange;
use crate::run::Outcome;

/// The maximum length of a party's name. The name is used as a prefix in the names of the party's nodes.
pub const MAX_NAME: usize = 30;

/// The key under which a bundle stores its timestamp. The key is in the `facts` map of the bundle's first subject. The timestamp is not a
/// bundle field, because earlier releases refuse unknown fields but accept any fact.
const TIME: &str = "chain.dev/time";

/// The diagnostic code that a plugin uses to warn that some subjects, such as two nodes, conflict with each other. The diagnostic's `path`
/// lists the IDs of these subjects, separated by spaces.
const CONFLICT: &str = "subject-conflict";

/// Records when the content of a bundle last changed, in milliseconds since 1970.
pub fn set_time(party: &mut Party, time_ms: u64) {
    if let Some(first) = party.subjects.first_mut() {
        first.facts.insert(TIME.to_owned(), time_ms.into());
    }
}

fn time(party: &Party) -> Option<u64> {
    party.subjects.first()?.facts.get(TIME)?.as_u64()
}

/// A validated request to add, update or remove a party, with the messages for the user.
#[derive(Default)]
pub(crate) struct Update {
    /// The requested change. If the chain already knows the party under another name, the change uses that name.
    pub change: Option<PartyChange>,
    /// The lines that describe the change to the user, such as `party beta: remove node0`.
    pub lines: Vec<String>,
    pub warnings: Vec<Note>,
}

impl Update {
    /// Compares a party's join or departure with the stored parties. Fails if the bundle is older than the sender's previous bundle, or if
    /// a new party has an invalid name.
    pub fn new(
        change: Option<&PartyChange>,
        public: &PublicData,
        chain: &str,
    ) -> Result<Self, ChainUpdateError> {
        let (mut update, parties) = (Self::default(), &public.parties);
        match change {
            Some(PartyChange::Joins(bundle)) => {
                let mut bundle = bundle.clone();
                update.skip_known_nodes(&mut bundle, public)?;
                update.join(bundle, parties, chain)?;
            }
            Some(PartyChange::Leaves(name)) => {
                update.lines = describe(name, parties.get(name), &Party::default());
                update.change = change.cloned();
            }
            None => {}
        }
        Ok(update)
    }

    /// Removes nodes from the bundle if they belong to this party or to a third party. A bundle that was converted from another tool's file
    /// often lists the whole network.
    fn skip_known_nodes(
        &mut self,
        bundle: &mut Bundle,
        public: &PublicData,
    ) -> Result<(), ChainUpdateError> {
        if !bundle.spec.uid.is_empty() {
            return Ok(());
        }
        let party = &bundle.metadata.party;
        let theirs = public
            .parties
            .get(party)
            .into_iter()
            .flat_map(|known| &known.subjects);
        let theirs: BTreeSet<&str> = theirs.filter_map(|node| node_id(&node.facts)).collect();
        let known = public
            .facts
            .iter()
            .filter_map(|(id, facts)| Some((node_id(facts)?, id.as_str())));
        let known: BTreeMap<&str, &str> = known.filter(|(key, _)| !theirs.contains(key)).collect();
        let mut skipped = Vec::new();
        bundle.spec.subjects.retain(|node| {
            let id = node_id(&node.facts).and_then(|key| known.get(key));
            skipped.extend(id.copied());
            id.is_none()
        });
        if skipped.is_empty() {
            return Ok(());
        }
        let skipped = chain_model::reasons::list(&skipped);
        let hint = "to update the nodes of a party, pass its name with --party";
        if bundle.spec.subjects.is_empty() {
            let message =
                format!("the file lists only nodes that this chain already has: {skipped}");
            return Err(ChainUpdateError::Fixed(
                Diagnostic::from(message).hint(hint.to_owned()),
            ));
        }
        self.warn(
            format!("ignoring the listed nodes that this chain already has: {skipped}"),
            Some(hint),
        );
        Ok(())
    }

    fn join(
        &mut self,
        mut bundle: Box<Bundle>,
        parties: &BTreeMap<String, Party>,
        chain: &str,
    ) -> Result<(), ChainUpdateError> {
        let (name, sent) = (&mut bundle.metadata.party, &bundle.spec);
        let is_sender = |party: &Party| !party.uid.is_empty() && party.uid == sent.uid;
        let remove = |name: &str| suggest!("join", "--remove", name, "--chain", chain);
        if !parties.get(name).is_some_and(is_sender)
            && let Some((known, _)) = parties.iter().find(|(_, party)| is_sender(party))
        {
            let shown = if invalid_label(name, MAX_NAME).is_none() {
                format!("`{name}`")
            } else {
                "this party".to_owned()
            };
            self.warn(
                format!("the chain knows {shown} as party `{known}`, and keeps that name"),
                None,
            );
            name.clone_from(known);
        }
        let known = parties.get(name);
        let refuse = |message, hint| {
            Err(ChainUpdateError::Fixed(
                Diagnostic::from(message).hint(hint),
            ))
        };
        match known {
            None => {
                if let Some(why) = invalid_label(name, MAX_NAME) {
                    let hint = "choose a local name for the party with --party".to_owned();
                    return refuse(format!("invalid party name: {why}"), hint);
                }
                if let Some((other, _)) = parties.iter().find(|(_, party)| shares_node(party, sent)) {
                    let message = format!("the bundle of party `{name}` has a node that this chain knows from party `{other}`");
                    return refuse(message, format!("if both are the same party, add `--party {other}`, or first run: {}", remove(other)));
                }
            }
            // The fingerprints differ, so the bundle belongs to another chain. Do nothing here, because a later check reports that error.
            Some(known) if known.fingerprint.as_ref().zip(sent.fingerprint.as_ref()).is_some_and(|(one, other)| one != other) => {}
            Some(known) if !is_sender(known) && (!known.uid.is_empty() || is_stranger(known, sent)) => {
                let hint = format!(
                    "if this is another party, choose a name with --party; if `{name}` has deleted its chain and joined again, first run: {}",
                    remove(name)
                );
                return refuse(format!("another party has already joined as `{name}`"), hint);
            }
            Some(known) => match (time(known), time(sent)) {
                (Some(last), Some(this)) if this < last => {
                    let message = format!("the bundle of party `{name}` is older than the bundle that this chain has joined");
                    return refuse(message, format!("use the party's newest bundle, or ask `{name}` to export again"));
                }
                (Some(_), None) => self.warn(
                    format!("the bundle of party `{name}` comes from an earlier release, and may be older than the bundle that it replaces"),
                    Some("check the changed nodes in the plan, and compare the digest with a new export"),
                ),
                _ => {}
            },
        }
        self.lines = describe(name, known, sent);
        self.change = Some(PartyChange::Joins(bundle));
        Ok(())
    }

    fn warn(&mut self, message: String, hint: Option<&str>) {
        self.warnings
            .push(Note::warning("party", message).hint(hint.map(str::to_owned)));
    }
}

/// Returns the party's nodes by name. Any subject with a network address counts as a node.
fn nodes(party: &Party) -> BTreeMap<&str, &ForeignSubject> {
    let nodes = party
        .subjects
        .iter()
        .filter(|node| !node.endpoints.is_empty());
    nodes.map(|node| (node.name.as_str(), node)).collect()
}

/// Returns the data that plugins have published about a node, such as its public keys. Omits the host's own `chain.dev/` entries.
fn identity(node: &ForeignSubject) -> Vec<(&String, &Value)> {
    let facts = node.facts.iter();
    facts
        .filter(|(key, _)| !key.starts_with("chain.dev/"))
        .collect()
}

/// Returns whether two bundles have a node in common, with the same address and the same public keys. A bundle that was converted from
/// another tool's file has no sender ID, so a common node is the way to recognize its sender.
fn shares_node(one: &Party, other: &Party) -> bool {
    nodes(one).values().any(|node| {
        let mut others = other.subjects.iter();
        !identity(node).is_empty()
            && others.any(|subject| {
                subject.endpoints == node.endpoints && identity(subject) == identity(node)
            })
    })
}

/// Returns the fact `nodeId`, which identifies a node in its network.
fn node_id(facts: &BTreeMap<String, Value>) -> Option<&str> {
    facts
        .values()
        .find_map(|facts| facts.get("nodeId")?.as_str())
}

/// Returns whether a received bundle (`sent`) seems to come from someone other than the stored party (`known`). This applies only to a
/// bundle without a sender ID, which was converted from another tool's file. Returns true if no node ID and no address match.
fn is_stranger(known: &Party, sent: &Party) -> bool {
    let is_known = |node: &ForeignSubject| {
        let mut others = known.subjects.iter();
        others.any(|other| {
            other.endpoints == node.endpoints || node_id(&other.facts) == node_id(&node.facts)
        })
    };
    sent.uid.is_empty() && !sent.subjects.iter().any(is_known)
}

/// Compares a party's stored nodes (`known`) with its new bundle (`sent`). Returns one message for each added, moved, updated or removed
/// node.
fn describe(party: &str, known: Option<&Party>, sent: &Party) -> Vec<String> {
    let (mut before, after) = (known.map(nodes).unwrap_or_default(), nodes(sent));
    let mut lines = Vec::new();
    for (name, node) in after {
        let only_in = |one: &ForeignSubject, other: Option<&ForeignSubject>| {
            let own = one.endpoints.iter();
            let own = own
                .filter(|endpoint| other.is_none_or(|other| !other.endpoints.contains(endpoint)));
            let addresses: Vec<&str> = own.map(|endpoint| endpoint.address.as_str()).collect();
            if addresses.is_empty() {
                "no address".to_owned()
            } else {
                addresses.join(", ")
            }
        };
        let Some(old) = before.remove(name) else {
            lines.push(format!("add {name} at {}", only_in(node, None)));
            continue;
        };
        if old.endpoints != node.endpoints {
            let (from, to) = (only_in(old, Some(node)), only_in(node, Some(old)));
            lines.push(format!("move {name} from {from} to {to}"));
        } else if identity(old) != identity(node) {
            lines.push(format!("update the keys or public settings of {name}"));
        }
    }
    lines.extend(before.keys().map(|name| format!("remove {name}")));
    let prefixed = lines.iter().map(|line| format!("party {party}: {line}"));
    prefixed.collect()
}

/// Fails if a plugin reports a conflict that involves a new subject. `known` holds the IDs of the existing subjects. A conflict among
/// existing subjects stays a warning, so that the chain remains operable.
pub(crate) fn check_conflicts(
    outcome: &Outcome,
    known: &BTreeSet<String>,
) -> Result<(), ChainUpdateError> {
    let subjects = &outcome.subjects;
    let is_new = |id: &str| !known.contains(id) && subjects.iter().any(|subject| subject.id == id);
    let mut conflicts = outcome
        .notes
        .iter()
        .filter(|(_, note)| note.code == CONFLICT);
    let Some((plugin, note)) = conflicts.find(|(_, note)| note.path.split(' ').any(is_new)) else {
        return Ok(());
    };
    let error = Note {
        severity: Severity::Error,
        path: String::new(),
        ..note.clone()
    };
    Err(PluginError::Diagnosed {
        plugin: plugin.clone(),
        about: CONFLICT.to_owned(),
        diagnostics: vec![error],
    }
    .into())
}
