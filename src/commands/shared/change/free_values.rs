//! Values that no two chains may share, such as node ports. Where the user sets none and another chain has the default,
//! a free one is chosen and printed, and everything is computed with it. A taken value that the user set is an error.
//!
//! Mostly this shows before the first write. Two chains that are created at the same moment may both find a port free:
//! then the server refuses the Services of one of them, and that one is tried again with other ports.

use std::collections::BTreeSet;
use std::sync::{Mutex, PoisonError};

use anyhow::bail;
use serde_json::Value;

use super::cluster::FormedAgain;
use super::part::Part;
use super::{Change, ResolvedRequest};
use crate::commands::Context;
use crate::ui::{Level, Message, Printer};
use chain_cluster::ClusterError;
use chain_cluster::preflight::{Finding, NodePortBlock, find_free_node_ports, fixed_node_ports};
use chain_model::state::Head;
use chain_render::Resolved;
use chain_render::chain_update::{ChainUpdateError, Prepared, Verb};
use chain_render::exclusive::{ChosenValues, FIRST_PORT, Source, is_node_port, is_settled};

/// How many taken values are replaced in one run.
const MAX_REPLACED: usize = 16;

/// How often a run is tried again with other node ports after a server refused them.
const MAX_REFUSALS: u32 = 8;

/// What a run found out about values that other chains have.
#[derive(Debug, Default)]
pub(super) struct TakenValues {
    /// How often a server refused the chain's node ports when they were written, though they had been free.
    refusals: u32,
    /// Messages about what was chosen.
    notes: Vec<String>,
    /// Messages that were printed: another attempt does not repeat them.
    printed: Mutex<BTreeSet<String>>,
}

impl TakenValues {
    /// Whether a server refused the chain's node ports, so that even those of an unchanged chain are to be checked.
    pub fn are_ports_refused(&self) -> bool {
        self.refusals > 0
    }

    /// Prints what was chosen, and why.
    pub fn print_notes(&self, printer: &Printer) {
        for note in self.notes.iter().filter(|note| self.is_new(note)) {
            printer.message(&Message::new(Level::Info, note.clone()));
        }
    }

    /// True when this message was not printed before.
    pub fn is_new(&self, message: &str) -> bool {
        let mut printed = self.printed.lock().unwrap_or_else(PoisonError::into_inner);
        printed.insert(message.to_owned())
    }
}

/// Free values for those that other chains have. As an error it ends an attempt; the next one uses them.
#[derive(Debug, Default)]
pub(super) struct Replacement {
    chosen: ChosenValues,
    notes: Vec<String>,
    /// The claims that are taken.
    claims: BTreeSet<String>,
    /// A message about each of them.
    found: Vec<String>,
}

impl std::error::Error for Replacement {}

impl std::fmt::Display for Replacement {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.write_str(&self.found.join("\n"))
    }
}

impl Replacement {
    fn add(&mut self, place: String, value: Value, claim: &str, found: &str) {
        let name = place.trim_start_matches('/').replace('/', ".");
        self.notes
            .push(format!("{name} is set to {value}, because {found}"));
        self.found.push(found.to_owned());
        self.chosen.insert(place, value);
        self.claims.insert(claim.to_owned());
    }

    /// A value instead of one that another chain has taken since the checks.
    fn instead_of(claim: &str, fault: &ChainUpdateError, resolved: &Resolved) -> Option<Self> {
        let source = resolved.source_of(claim, false).filter(|it| !it.given)?;
        let mut another = Self::default();
        let found = fault.to_string();
        let found = found.lines().next().unwrap_or_default();
        another.add(source.place, resolved.another(claim)?, claim, found);
        Some(another)
    }
}

impl Change {
    /// `create` and `apply` in a cluster: attempts are repeated while another chain has a value that is free to choose.
    pub(super) async fn apply_to_clusters(
        &self,
        mut verb: Verb,
        request: &mut ResolvedRequest,
        context: &Context,
    ) -> anyhow::Result<bool> {
        let mut replaced = Replacement::default();
        loop {
            let fault = match Box::pin(self.attempt(verb, request, context)).await {
                Err(fault) => fault,
                done => return done,
            };
            if fault.is::<FormedAgain>() {
                continue;
            }
            if is_about_node_ports(&fault) && request.taken_values.refusals < MAX_REFUSALS {
                // The chain's state is written by now, so the next attempt changes it.
                request.taken_values.refusals += 1;
                verb = Verb::Apply;
                continue;
            }
            let another = match fault.downcast_ref::<ChainUpdateError>() {
                Some(form @ ChainUpdateError::Claimed { claim, .. }) => {
                    Replacement::instead_of(claim, form, &request.resolved)
                }
                // A plugin refuses the chosen value: it depends on something else that the user set.
                Some(ChainUpdateError::Pipeline(_)) if !replaced.found.is_empty() => {
                    bail!(
                        "{replaced}\nhint: change the value in one of the two chains, or delete the other chain"
                    )
                }
                _ => None,
            };
            let another = match another {
                Some(another) => another,
                None => fault.downcast::<Replacement>()?,
            };
            if !another.claims.is_disjoint(&replaced.claims) || replaced.claims.len() > MAX_REPLACED
            {
                bail!(
                    "{another}\nhint: the conflict remains with a different value; check whether `patches` in the chain file sets the old value"
                )
            }
            for (place, value) in &another.chosen {
                request.resolved.choose(place, value);
            }
            request.taken_values.notes.extend(another.notes);
            replaced.claims.extend(another.claims);
            replaced.found = another.found;
        }
    }
}

fn is_about_node_ports(fault: &anyhow::Error) -> bool {
    let fault = fault.downcast_ref::<ClusterError>();
    fault.is_some_and(ClusterError::is_about_node_ports)
}

/// Tells which taken values may be replaced, and chooses free ones.
pub(super) struct ValueChooser<'a> {
    pub request: &'a ResolvedRequest,
    pub prepared: &'a Prepared,
    pub parts: &'a [Part],
}

impl ValueChooser<'_> {
    /// The stored head of a chain that was created before.
    fn head(&self) -> Option<&Head> {
        let stored = self.prepared.stored.as_ref().map(|stored| &stored.head);
        stored.filter(|head| head.revision > 0)
    }

    fn source(&self, claim: &str) -> Option<Source> {
        self.request
            .resolved
            .source_of(claim, self.head().is_some())
    }

    /// Whether another value may be chosen for one that another chain has.
    pub fn may_replace(&self, finding: &Finding) -> bool {
        finding.claim.as_ref().is_some_and(|claim| {
            let open = self.source(claim).is_some_and(|source| !source.given);
            open && !is_settled(claim, self.head())
        })
    }

    /// What to do about a value that another chain has and that may not be replaced.
    pub async fn hint(&self, claim: &str) -> Result<String, ClusterError> {
        let Some(source) = self.source(claim) else {
            return Ok(
                "change the value in one of the two chains, or delete the other chain".to_owned(),
            );
        };
        let (flag, settled) = (&source.flag, is_settled(claim, self.head()));
        if !is_node_port(claim) {
            return Ok(if settled {
                "the value cannot change after the chain is created; delete one of the two chains"
                    .to_owned()
            } else {
                format!(
                    "choose another value with {flag}, or omit {flag} to select a free value automatically"
                )
            });
        }
        Ok(match self.free_port().await? {
            None => format!(
                "no free block of ports is large enough: use fewer nodes, or --expose-type ClusterIP, or set the first port with {flag}"
            ),
            Some(port) if settled => format!(
                "ports from {port} are free; use {flag} {port} to move all ports of the chain"
            ),
            Some(port) => format!(
                "ports from {port} are free; use {flag} {port}, or omit {flag} to select free ports automatically"
            ),
        })
    }

    /// Chooses free values for those that other chains have.
    ///
    /// # Errors
    /// Always: [`Replacement`], for the next attempt, or why no value is free.
    pub async fn replace(&self, taken: &[Finding]) -> anyhow::Result<()> {
        let mut another = Replacement::default();
        for finding in taken {
            let Some((claim, source)) = finding
                .claim
                .as_ref()
                .and_then(|claim| Some((claim, self.source(claim)?)))
            else {
                continue;
            };
            if another.chosen.contains_key(&source.place) {
                another.claims.insert(claim.clone());
                continue;
            }
            let value = if source.place == FIRST_PORT {
                self.free_port().await?.map(Value::from)
            } else {
                self.request.resolved.another(claim)
            };
            let Some(value) = value else {
                bail!("{finding}\nhint: {}", self.hint(claim).await?);
            };
            another.add(source.place, value, claim, &finding.message);
        }
        Err(another.into())
    }

    /// The first port of a block that is free in every cluster of the chain.
    async fn free_port(&self) -> Result<Option<u16>, ClusterError> {
        let blocks: Vec<NodePortBlock<'_>> = self
            .parts
            .iter()
            .map(|part| NodePortBlock {
                connection: &part.connection,
                namespaces: &part.namespaces,
                ports: part.objects.iter().flat_map(fixed_node_ports).collect(),
            })
            .collect();
        let ports = blocks.iter().flat_map(|block| &block.ports);
        let Some(first) = self.request.resolved.first_port().or(ports.min().copied()) else {
            return Ok(None);
        };
        let head = &self.prepared.head;
        // Chains that are created at the same moment see the same free blocks: the UID decides which one each takes.
        let skip = match self.request.taken_values.refusals {
            0 => 0,
            times => {
                head.uid
                    .bytes()
                    .fold(times, |sum, byte| sum * 31 % 251 + u32::from(byte))
                    % 8
            }
        };
        find_free_node_ports(&head.chain, &head.uid, first, &blocks, skip).await
    }
}
