//! The record of the last export, and the check whether other parties need a new bundle.

use std::collections::BTreeMap;

use anyhow::Result;
use chain_diagnostic::suggest;
use chain_model::finding::{Code, Finding};
use chain_model::state::store::digest_of;
use chain_model::state::{Head, PublicData};
use chain_render::parties::rules;
use serde::{Deserialize, Serialize};
use serde_json::json;

use super::{Settings, hosts, own_subjects, ports, stack_facts};
use crate::stored::ChainContext;
use crate::stored::address_finder::AddressFinder;

/// The name of the entry that stores the [`Record`] in the chain's state. A backup includes this entry, and a rollback does not
/// change it.
const MARK: &str = "chain.dev/export";

/// The name of a boolean entry in the chain's state. The entry becomes true when the chain is first exported for parties in other
/// clusters. A later export for parties in the same cluster does not reset it.
const PUBLISHED: &str = "chain.dev/exported-outside";

/// A summary of the last export. It holds the data that other parties depend on, such as node addresses.
#[derive(PartialEq, Serialize, Deserialize)]
pub struct Record {
    /// The settings of the export.
    pub settings: Settings,
    /// The nodes that other parties dial, by name.
    nodes: BTreeMap<String, Node>,
    /// The digest of the settings that must be identical for all parties. Settings without a value are left out.
    rules: String,
    /// When an export first had this content, in milliseconds since 1970.
    #[serde(default)]
    pub time_ms: u64,
}

#[derive(PartialEq, Serialize, Deserialize)]
struct Node {
    /// The addresses by port name.
    addresses: BTreeMap<String, String>,
    /// The digest of the node's public data (facts), which includes its public keys.
    facts: String,
}

impl Record {
    /// Reads the record of the last export, if the state has one.
    pub fn of(head: &Head) -> Option<Self> {
        head.parsed_mark("chain", MARK)
    }

    pub(super) fn store(&self, head: &mut Head) {
        let is_outside = |record: &Self| !record.settings.same_cluster;
        if is_outside(self) || Self::of(head).as_ref().is_some_and(is_outside) {
            head.set_mark("chain", PUBLISHED, Some(true.into()));
        }
        head.set_mark("chain", MARK, Some(json!(self)));
    }

    /// Sets the record's timestamp. Keeps the timestamp of the last export if the content is unchanged, so that a repeated export
    /// has the same digest.
    pub(super) fn with_time(mut self, head: &Head, now_ms: u64) -> Self {
        let last = Self::of(head);
        self.time_ms = last.as_ref().map_or(0, |last| last.time_ms);
        if self.time_ms == 0 || last.as_ref() != Some(&self) {
            self.time_ms = now_ms.max(self.time_ms.saturating_add(1));
        }
        self
    }

    /// Builds the record that an export would store now. If the user may not list Kubernetes nodes, the host addresses come from the
    /// previous record (`last`).
    pub(super) fn current(
        chain: &ChainContext,
        finder: &AddressFinder<'_>,
        settings: &Settings,
        last: Option<&Self>,
    ) -> Self {
        let dialed = ports::dialed(&chain.resolved, &chain.topology.subjects);
        let mut nodes = BTreeMap::new();
        for subject in own_subjects(&chain.topology.subjects) {
            let mut endpoints = subject
                .endpoints
                .iter()
                .filter(|endpoint| dialed.contains(endpoint.port.as_str()))
                .peekable();
            if endpoints.peek().is_none() {
                continue;
            }
            let addresses = endpoints.filter_map(|endpoint| {
                let find = |host: Option<&str>| {
                    finder.for_parties(subject, endpoint, settings.reach(), host)
                };
                let address = find(settings.host.as_deref()).or_else(|| {
                    let known = last?
                        .nodes
                        .get(&subject.name)?
                        .addresses
                        .get(&endpoint.port)?;
                    find(Some(known.rsplit_once(':')?.0.trim_matches(['[', ']'])))
                });
                Some((endpoint.port.clone(), address?))
            });
            let node = Node {
                addresses: addresses.collect(),
                facts: digest(&stack_facts(chain, subject)),
            };
            nodes.insert(subject.name.clone(), node);
        }
        let mut rules = rules::of(&chain.resolved);
        rules.retain(|_, value| !value.is_null());
        Self {
            settings: settings.clone(),
            nodes,
            rules: digest(&rules),
            time_ms: 0,
        }
    }

    /// Describes each kind of change since `last`.
    fn changes_since(&self, last: &Self) -> Vec<String> {
        let mut names = BTreeMap::<&str, Vec<&str>>::new();
        for (name, node) in &self.nodes {
            let change = match last.nodes.get(name) {
                None => "added",
                Some(old) if old.addresses != node.addresses => "changed the address of",
                Some(old) if old.facts != node.facts => "changed the keys or public settings of",
                Some(_) => continue,
            };
            names.entry(change).or_default().push(name);
        }
        for name in last
            .nodes
            .keys()
            .filter(|name| !self.nodes.contains_key(*name))
        {
            names.entry("removed").or_default().push(name);
        }
        let of_nodes = names
            .iter()
            .map(|(change, names)| format!("{change} {}", names.join(", ")));
        of_nodes
            .chain((self.rules != last.rules).then(|| "changed the shared rules".to_owned()))
            .collect()
    }
}

fn digest(value: &impl Serialize) -> String {
    digest_of(json!(value).to_string().as_bytes())
}

/// Returns whether other parties may be using the chain's external addresses. Earlier releases did not record exports. So a chain
/// without an export record counts as published if it has other parties.
pub fn is_published(head: &Head, public: &PublicData) -> bool {
    let nodes = public.parties.values().flat_map(|party| &party.subjects);
    let mut addresses = nodes.flat_map(|node| &node.endpoints);
    head.parsed_mark("chain", PUBLISHED) == Some(true)
        || Record::of(head).map_or(!public.parties.is_empty(), |record| {
            !record.settings.same_cluster
                || addresses.any(|endpoint| !endpoint.address.contains(".svc:"))
        })
}

/// Returns warnings if a `host` does not lead to its node, or if the chain differs from its last export.
pub async fn check(chain: &ChainContext) -> Result<Vec<Finding>> {
    let last = Record::of(&chain.head);
    if last.is_none() && !hosts::are_set(&chain.topology.subjects) {
        return Ok(Vec::new());
    }
    let finder = AddressFinder::of(chain).await?;
    let mut findings = hosts::check(chain, &finder, &Settings::of(chain));
    findings.extend(last.and_then(|last| outdated(chain, &finder, &last)));
    Ok(findings)
}

fn outdated(chain: &ChainContext, finder: &AddressFinder<'_>, last: &Record) -> Option<Finding> {
    let changes = Record::current(chain, finder, &last.settings, Some(last)).changes_since(last);
    (!changes.is_empty()).then(|| {
        let message = format!("the other parties need a new bundle: since the last export, this party has {}", changes.join(", and "));
        let export = suggest!("export", chain.head.chain).in_namespace(&chain.resolved.namespace);
        let hint = format!("each party passes the bundle to `join -f`; to write the bundle, run: {export} > bundle.yaml");
        Code::BundleOutdated.warning(message).hint(hint)
    })
}
