//! The `cita-cloud` stack plugin.
//!
//! Each node is one pod with one container per service, as in CITA-Cloud's `runner_k8s`. This plugin decides which nodes and accounts
//! the chain has (`expand`). It also renders everything that belongs to no single service: the pod settings, the folders, the run
//! script, Syncthing (`sync`), and the Services and `NetworkPolicy` (`objects`).
//!
//! The `status` operation reports whether the chain produces blocks, and `observe` reports which node proposes them.

mod connect;
mod convert;
mod current;
mod descriptor;
mod device;
mod expand;
mod exposure;
mod inherited;
mod made;
mod metrics;
mod names;
mod network_keys;
mod objects;
mod observe;
mod operations;
mod options;
mod parties;
mod port_block;
mod roles;
mod status;
mod sync;
mod tools;
mod volumes;

use std::collections::BTreeMap;

use chain_plugin_sdk::descriptor::Descriptor;
use chain_plugin_sdk::quorum::Needed;
use chain_plugin_sdk::serde_json::json;
use chain_plugin_sdk::spec::ExpandSpec;
use chain_plugin_sdk::{
    CallContext, Change, Delivery, Diagnostic, Diagnostics, Plugin, Provisioned, Rendered,
    RenderedBuilder, Severity, Stack, Subject, Topology, error, export_plugin, warning,
};
use chain_verdict::has_quorum;
use cita_cloud_service::facts::{self, ChainFacts};
use cita_cloud_service::{CHAIN, Nodes, RELEASE, Release, run, v6};

pub use crate::convert::Converter;
pub use crate::operations::Operation;
use crate::options::Extra;

/// The folders that must exist before the services start. The controller lists the shared folders for blocks, proposals and
/// transactions at startup, and the consensus service exits without `logs`.
const FOLDERS: [&str; 5] = ["blocks", "proposals", "txs", "tx_infos", "logs"];

/// The pod's termination grace period. Each service normally exits within milliseconds.
const GRACE_PERIOD_SECONDS: u32 = 30;

/// An instance of the stack plugin, which handles the host's calls for one chain.
#[derive(Debug)]
pub struct CitaCloud {
    nodes: Nodes,
    extra: Extra,
}

impl Plugin for CitaCloud {
    fn descriptor() -> Descriptor {
        inherited::declare(descriptor::descriptor())
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        let extra = Extra::of(&topology)?;
        Ok(Self {
            nodes: Nodes::new(topology),
            extra,
        })
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        if current::is_current(&self.nodes.topology) {
            return Ok(facts::provisioned(&json!({})));
        }
        let node = self.nodes.subject(&at.call.subject)?;
        let mut given = sync::provision(at, node)?;
        // Recommend the latest release only once: for the first node, when the chain is created.
        let is_new = !given.keep.is_empty() && node.born_ms == self.nodes.chain()?.born_ms;
        if is_new && self.nodes.number(&node.id)? == 0 {
            given.notes.push(self.newer_release_note());
        }
        Ok(given)
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        if at.call.subject == CHAIN {
            self.render_chain(at)
        } else {
            self.render_node(at)
        }
    }
}

impl CitaCloud {
    fn render_chain(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        self.check_release(at)?;
        let exposure = exposure::of(self.nodes.chain()?)?;
        let is_current = current::is_current(&self.nodes.topology);
        let mut rendered = if is_current {
            current::render_chain(&self.nodes, &self.extra, &exposure)?
        } else {
            network_keys::check(at, &self.nodes)?;
            let rendered = RenderedBuilder::new()
                .file(run::FILE, run::SCRIPT)
                .file(sync::CONFIG, sync::config(at, &self.nodes)?);
            objects::of_chain(rendered, &self.nodes, &self.extra, &exposure)?
        };
        if let Some(note) = exposure.note() {
            rendered = rendered.note(note);
        }
        if let Some(note) = self.late_nodes_note()? {
            rendered = rendered.note(note);
        }
        // These warnings apply only to v4.0.0. Later releases can remove validators, and the consensus plugin's `quorum` hook tracks the
        // changes.
        if self.has_fixed_validators() {
            let notes = [
                self.removed_validators_warning(at),
                parties::clash_warning(&self.nodes)?,
            ];
            rendered = notes
                .into_iter()
                .flatten()
                .fold(rendered, RenderedBuilder::note);
        }
        Ok(rendered.build())
    }

    fn render_node(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let node = self.nodes.subject(&at.call.subject)?;
        let exposure = exposure::of(self.nodes.chain()?)?;
        if current::is_current(&self.nodes.topology) {
            return current::render_node(at, &self.nodes, node, &self.extra, &exposure);
        }
        let chain = &self.nodes.topology.chain;
        let mut rendered = RenderedBuilder::new().pod(&json!({
            "metadata": {
                "labels": objects::labels(chain, Some(names::workload_of(node))),
                "annotations": {"kubectl.kubernetes.io/default-container": "controller"},
            },
            "spec": {
                // Share the process namespace, so that no service runs as PID 1. The services have no SIGTERM handler, so as PID 1 they
                // would ignore the signal.
                "shareProcessNamespace": true,
                "terminationGracePeriodSeconds": GRACE_PERIOD_SECONDS,
            },
        }));
        rendered = sync::rendered(rendered, at);
        let release = Release::of(&self.nodes.topology);
        rendered = tools::rendered(rendered, at, &self.extra.options, release);
        for folder in FOLDERS {
            let path = format!("{}/{folder}", sync::HOME);
            rendered = rendered.directory(folder).bind(
                sync::CONTAINER,
                &path,
                at.own(folder),
                Delivery::SeedStart,
                Change::Roll,
            );
        }
        let rendered = objects::of_node(rendered, &self.nodes, node, &self.extra, &exposure)?;
        Ok(rendered.build())
    }

    /// Returns whether the validator set is fixed. The v4.0.0 controller rejects the transaction that would change it.
    fn has_fixed_validators(&self) -> bool {
        self.nodes.topology.release == RELEASE
    }

    /// Refuses any release other than the release that created the chain.
    fn check_release(&self, at: &CallContext<'_>) -> Result<(), Diagnostics> {
        let Ok(facts) = at.fact::<ChainFacts>(CHAIN, "controller") else {
            return Ok(());
        };
        let made = facts.release.unwrap_or_else(|| RELEASE.to_owned());
        let asked = &self.nodes.topology.release;
        if made == *asked {
            return Ok(());
        }
        let message = format!(
            "cannot change the release from {made} to {asked}: the new services would read different files and silently sign with the wrong key"
        );
        let hint = format!("keep `--release {made}`, or create a new chain with release {asked}");
        Err(vec![error("release", "/release", message).hint(hint)])
    }

    /// Returns a note that recommends the latest release.
    fn newer_release_note(&self) -> Diagnostic {
        let message = format!(
            "release {} is outdated; to use the latest release of CITA-Cloud, from 2024, create the chain with `--release {current}`",
            self.nodes.topology.release,
            current = v6::RELEASE
        );
        Diagnostic {
            severity: Severity::Info,
            ..warning("release", "/release", message)
        }
    }

    /// Returns a warning if genesis validators were removed.
    fn removed_validators_warning(&self, at: &CallContext<'_>) -> Option<Diagnostic> {
        if self.extra.options.authorities.is_some() {
            // Do not warn, because the missing validators may belong to other parties that have not joined yet.
            return None;
        }
        let facts: ChainFacts = at.fact(CHAIN, "controller").ok()?;
        let votes = facts.validators?;
        let nodes = self.nodes.all().count();
        let gone = votes.checked_sub(nodes).filter(|gone| *gone > 0)?;
        let needed = Needed::Majority.of(votes);
        let means = if has_quorum(Needed::Majority, votes, nodes) {
            format!("quorum requires {needed} of the {nodes} remaining nodes")
        } else {
            format!(
                "quorum requires {needed} nodes and only {nodes} remain, so the chain is halted"
            )
        };
        let message = format!(
            "{gone} of the {votes} validators no longer have a node, but still count because {RELEASE} cannot change its validators: {means}"
        );
        let hint = "only releases v5.0.0 and 6.7 support `kubectl chain run remove-validator`";
        Some(warning("validators-gone", "", message).hint(hint))
    }

    /// Returns a note about nodes that were added after the chain was created.
    fn late_nodes_note(&self) -> Result<Option<Diagnostic>, Diagnostics> {
        let born_ms = self.nodes.chain()?.born_ms;
        let late: Vec<&str> = self
            .nodes
            .all()
            .filter(|node| !node.foreign && node.born_ms != born_ms)
            .map(|node| node.name.as_str())
            .collect();
        if late.is_empty() {
            return Ok(None);
        }
        let votes = if self.has_fixed_validators() {
            "cannot vote, because v4.0.0 cannot change its validators"
        } else {
            "cannot vote unless the super admin runs `kubectl chain run add-validator NODE`"
        };
        let files = if current::is_current(&self.nodes.topology) {
            ""
        } else {
            "; a new node receives blocks after about two minutes, when the other pods have the new node list"
        };
        let message = format!(
            "{} joined after genesis and {votes}{files}",
            late.join(", ")
        );
        Ok(Some(Diagnostic {
            severity: Severity::Info,
            ..warning("late-node", "", message)
        }))
    }
}

impl Stack for CitaCloud {
    fn expand(
        spec: ExpandSpec,
        existing: Vec<Subject>,
        next: BTreeMap<String, u32>,
        now_ms: u64,
    ) -> Result<Vec<Subject>, Diagnostics> {
        expand::expand(&spec, &existing, &next, now_ms)
    }
}

export_plugin!(
    CitaCloud,
    stack = CitaCloud,
    operate = Operation,
    convert = Converter
);

#[cfg(test)]
mod tests;
