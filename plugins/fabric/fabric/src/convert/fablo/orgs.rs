//! Fablo's `orgs`: organizations with their CAs, orderer groups and peers.

use std::collections::BTreeSet;

use chain_plugin_sdk::Diagnostics;
use fabric_service::Release;

use super::{choice, required, tools};
use crate::convert::label::{distinct, label};
use crate::convert::notes::Notes;
use crate::convert::org::{self, Node};
use crate::convert::place::Place;

/// Fablo's limit for the peers of an organization, and for its orderers.
const MAX_INSTANCES: u64 = 9;

/// The consensus of the converted orderer group.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Consensus {
    Raft,
    Bft,
}

/// An organization.
pub struct Org<'a> {
    /// The organization's name in Fablo's file.
    pub name: &'a str,
    /// The organization's entry in the chain.
    pub converted: org::Org<'a>,
}

impl Org<'_> {
    /// Returns the organization's peers. The `known` field of each peer holds the peer's name in Fablo's file.
    pub fn peers(&self) -> &[Node] {
        self.converted.peers.as_deref().unwrap_or_default()
    }
}

/// The organizations, and the settings that apply to the whole chain.
pub struct Network<'a> {
    /// The organizations that have nodes.
    pub orgs: Vec<Org<'a>>,
    /// The names of all orderer groups. A channel that names no group uses the first one.
    pub groups: Vec<&'a str>,
    /// The orderer group that becomes the ordering service.
    pub group: &'a str,
    /// The consensus of the orderer group in `group`.
    pub consensus: Consensus,
    /// Whether any peer uses `CouchDB`.
    pub uses_couchdb: bool,
}

/// Reads the organizations. A chain has one ordering service, which is the orderer group of the first channel.
pub fn read<'a>(
    root: &Place<'a>,
    release: Release,
    notes: &mut Notes,
) -> Result<Network<'a>, Diagnostics> {
    let entries = notes.list(root, "orgs")?;
    let mut groups = Vec::new();
    let mut uses_couchdb = false;
    for entry in &entries {
        for orderers in notes.list(entry, "orderers")? {
            groups.push(required(&orderers, "groupName", notes)?.0);
        }
        let database = entry.get("peer").and_then(|peer| peer.get("db"));
        uses_couchdb |= database.and_then(|place| place.node.text()) == Some("CouchDb");
    }
    let Some(default) = groups.first().copied() else {
        return Err(notes.refuse(root, "no organization has `orderers`", ""));
    };
    let channels = notes.list(root, "channels")?;
    let chosen = channels
        .first()
        .and_then(|channel| channel.get("ordererGroup")?.node.text());
    let group = chosen
        .filter(|name| groups.contains(name))
        .unwrap_or(default);
    let mut reader = Reader {
        release,
        group,
        uses_couchdb,
        consensus: None,
        names: BTreeSet::new(),
    };
    let mut orgs: Vec<Org<'a>> = Vec::new();
    for entry in &entries {
        let org = reader.org(entry, notes)?;
        if orgs.iter().any(|other| other.name == org.name) {
            return Err(notes.refuse(entry, "another organization has the same name", ""));
        }
        if org.converted.ordering || !org.peers().is_empty() {
            orgs.push(org);
        } else {
            notes.warn(
                entry,
                "skipped: the organization has no peers, and no orderers in the converted group",
                "",
            );
        }
    }
    Ok(Network {
        orgs,
        groups,
        group,
        consensus: reader.consensus.unwrap_or(Consensus::Raft),
        uses_couchdb,
    })
}

struct Reader<'a> {
    release: Release,
    group: &'a str,
    uses_couchdb: bool,
    consensus: Option<Consensus>,
    /// The names that are taken in the chain.
    names: BTreeSet<String>,
}

impl Reader<'_> {
    fn org<'a>(&mut self, entry: &Place<'a>, notes: &mut Notes) -> Result<Org<'a>, Diagnostics> {
        let Some(details) = notes.map(entry, "organization")? else {
            return Err(notes.refuse(entry, "`organization` is required", ""));
        };
        let (name, _) = required(&details, "name", notes)?;
        let (domain, _) = required(&details, "domain", notes)?;
        let id = notes.text(&details, "mspName")?;
        let orderers = self.orderers(entry, domain, notes)?;
        let peers = self.peers(entry, domain, notes)?;
        ca(entry, notes)?;
        tools(entry, notes)?;
        let converted = org::Org {
            name: distinct(&mut self.names, &[label(name, "org")]),
            id: id.map_or_else(|| format!("{name}MSP"), |(id, _)| id.to_owned()),
            said: None,
            namespace: label(domain, "org"),
            domain: domain.to_owned(),
            ordering: !orderers.is_empty(),
            users: Some(1),
            imported_users: BTreeSet::new(),
            orderers: Some(orderers).filter(|nodes| !nodes.is_empty()),
            peers: Some(peers),
            node_ous: true,
            subject: [None, None, None],
        };
        Ok(Org { name, converted })
    }

    fn orderers(
        &mut self,
        entry: &Place<'_>,
        domain: &str,
        notes: &mut Notes,
    ) -> Result<Vec<Node>, Diagnostics> {
        let mut orderers = Vec::new();
        for section in notes.list(entry, "orderers")? {
            let group = self.group;
            if required(&section, "groupName", notes)?.0 != group {
                let reason = format!(
                    "ignored: a chain has one ordering service, which is converted from group {group}"
                );
                notes.ignore(
                    &section,
                    &reason,
                    "to keep this group, convert it and its channels as another chain",
                );
                continue;
            }
            let Some((kind, place)) = choice(&section, "type", &["solo", "raft", "BFT"], notes)?
            else {
                return Err(notes.refuse(&section, "`type` is required", ""));
            };
            let consensus = if kind == "BFT" {
                Consensus::Bft
            } else {
                Consensus::Raft
            };
            if consensus == Consensus::Bft && self.release != Release::V3_1 {
                return Err(notes.refuse(
                    &place,
                    "BFT requires Fabric 3",
                    "set `global.fabricVersion` to 3.1.0 or later",
                ));
            }
            if self
                .consensus
                .replace(consensus)
                .is_some_and(|other| other != consensus)
            {
                return Err(notes.refuse(
                    &place,
                    "all orderers of a group must have the same type",
                    "",
                ));
            }
            let mut count = instances(&section, notes)?;
            if kind == "solo" {
                notes.warn(&place, "solo is replaced with one Raft orderer", "");
                count = 1;
            }
            let prefix = notes
                .text(&section, "prefix")?
                .map_or("orderer", |(text, _)| text);
            orderers.extend(
                (0..count).map(|index| node(format!("{prefix}{index}.{group}"), domain, false)),
            );
        }
        Ok(orderers)
    }

    fn peers(
        &self,
        entry: &Place<'_>,
        domain: &str,
        notes: &mut Notes,
    ) -> Result<Vec<Node>, Diagnostics> {
        let Some(section) = notes.map(entry, "peer")? else {
            return Ok(Vec::new());
        };
        let count = instances(&section, notes)?;
        let anchors = notes.number(&section, "anchorPeerInstances", count)?;
        let anchors = anchors
            .map(|(number, _)| number)
            .filter(|number| *number > 0)
            .unwrap_or(count);
        let database = choice(&section, "db", &["LevelDb", "CouchDb"], notes)?;
        if self.uses_couchdb && !matches!(database, Some(("CouchDb", _))) {
            let place = database.as_ref().map_or(&section, |(_, place)| place);
            notes.warn(place, "these peers use CouchDB instead of LevelDB, because all peers of a chain use the same type of database", "");
        }
        let prefix = notes
            .text(&section, "prefix")?
            .map_or("peer", |(text, _)| text);
        Ok((0..count)
            .map(|index| node(format!("{prefix}{index}"), domain, index < anchors))
            .collect())
    }
}

fn instances(section: &Place<'_>, notes: &mut Notes) -> Result<u64, Diagnostics> {
    match notes.number(section, "instances", MAX_INSTANCES)? {
        Some((count, _)) if count > 0 => Ok(count),
        _ => Err(notes.refuse(
            section,
            &format!("`instances` must be a number from 1 to {MAX_INSTANCES}"),
            "",
        )),
    }
}

/// Builds a node whose TLS certificate also covers its Fablo host name.
fn node(name: String, domain: &str, anchor: bool) -> Node {
    Node {
        name: label(&name, "node"),
        sans: vec![format!("{name}.{domain}")],
        known: vec![name],
        anchor,
    }
}

fn ca(entry: &Place<'_>, notes: &mut Notes) -> Result<(), Diagnostics> {
    let Some(section) = notes.map(entry, "ca")? else {
        return Ok(());
    };
    if let Some((_, place)) = notes
        .text(&section, "prefix")?
        .filter(|(prefix, _)| *prefix != "ca")
    {
        notes.ignore(&place, "ignored: the CA server is always named `ca`", "");
    }
    let database = choice(&section, "db", &["sqlite", "postgres", "mysql"], notes)?;
    if let Some((_, place)) = database.filter(|(name, _)| *name != "sqlite") {
        let hint = "to use your own database, set `database` and `datasourceFile` in `services.ca.options`";
        notes.ignore(
            &place,
            "ignored: no database server is deployed, so the CA uses SQLite",
            hint,
        );
    }
    Ok(())
}
