//! Checks a channel config before any node sees it.
//!
//! A config error has one of three effects. Nodes reject the config, or they crash, or they accept the config and then stop working
//! permanently without logging a reason. The linter finds all three kinds of error, and reports the element's path and a hint.

mod bft;
mod block;
mod capability;
mod certificate;
mod consensus;
mod organization;
mod policy;
mod shape;
mod values;

use fabric_identity::Certificate;
use fabric_proto::configuration::ConfigGroup;

use crate::block::ConfigBlock;
use crate::model::Release;
use crate::tree::{APPLICATION, CHANNEL, CONSORTIUMS, ORDERER};

pub use block::check_channel_id;

/// The severity of a finding.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Severity {
    /// The config works, but differs from the output of Fabric's own tools.
    Note,
    /// The config works now, but it is fragile, or some feature will fail when it is used.
    Warning,
    /// Nodes accept the config, but the channel or a part of it will never work.
    Broken,
    /// Nodes reject the config, or crash on it.
    Refused,
}

/// A problem that the linter found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Diagnostic {
    /// The stable name of the rule, such as `endpoints-missing`.
    pub code: &'static str,
    /// How serious the problem is.
    pub severity: Severity,
    /// The path of the element, such as `/Channel/Orderer/BatchTimeout`, or `block` for a problem outside the config tree.
    pub path: String,
    /// The problem and its consequence.
    pub message: String,
    /// How to fix the problem.
    pub hint: String,
}

/// The environment for which a channel is checked: a Fabric release, and optionally a point in time.
#[derive(Clone, Copy, Debug)]
pub struct Target {
    /// The oldest release among the nodes.
    pub release: Release,
    /// The Unix time at which certificates must be valid. If `None`, validity periods are not checked.
    pub now: Option<i64>,
}

impl Target {
    /// Creates a target for a release, without checking validity periods.
    pub fn new(release: Release) -> Self {
        Self { release, now: None }
    }

    /// Sets the Unix time at which certificates must be valid.
    #[must_use]
    pub fn at(self, now: i64) -> Self {
        Self {
            now: Some(now),
            ..self
        }
    }
}

/// The state of one lint run: the channel config to check, and the problems found so far.
struct Linter<'a> {
    root: &'a ConfigGroup,
    target: Target,
    found: Vec<Diagnostic>,
    /// The consenters' TLS server certificates, collected while checking the consensus settings.
    servers: Vec<Certificate>,
}

impl<'a> Linter<'a> {
    fn add(
        &mut self,
        severity: Severity,
        code: &'static str,
        path: impl Into<String>,
        message: impl Into<String>,
        hint: impl Into<String>,
    ) {
        self.found.push(Diagnostic {
            code,
            severity,
            path: path.into(),
            message: message.into(),
            hint: hint.into(),
        });
    }

    fn orderer(&self) -> Option<&'a ConfigGroup> {
        self.root.groups.get(ORDERER)
    }

    fn application(&self) -> Option<&'a ConfigGroup> {
        self.root.groups.get(APPLICATION)
    }

    fn consortiums(&self) -> Option<&'a ConfigGroup> {
        self.root.groups.get(CONSORTIUMS)
    }

    /// Decodes a config value. Reports a problem if the value is malformed. Does not report a missing value, so the caller must do that.
    fn value<M: fabric_proto::Message + Default>(
        &mut self,
        group: &ConfigGroup,
        path: &str,
        name: &str,
    ) -> Option<M> {
        let value = group.values.get(name)?;
        match M::decode(value.value.as_slice()) {
            Ok(message) => Some(message),
            Err(error) => {
                self.add(
                    Severity::Refused,
                    "value-undecodable",
                    format!("{path}/{name}"),
                    format!("cannot decode the value ({error}), so nodes reject the channel"),
                    "regenerate the value",
                );
                None
            }
        }
    }
}

fn path_of(group: &str) -> String {
    format!("/{CHANNEL}/{group}")
}

fn finish(mut found: Vec<Diagnostic>) -> Vec<Diagnostic> {
    found.sort_by(|a, b| {
        b.severity
            .cmp(&a.severity)
            .then_with(|| a.path.cmp(&b.path))
            .then_with(|| a.code.cmp(b.code))
    });
    found
}

/// Checks a channel config. Returns the findings with the most severe first.
pub fn lint_config(channel_id: &str, root: &ConfigGroup, target: Target) -> Vec<Diagnostic> {
    let mut linter = Linter {
        root,
        target,
        found: Vec::new(),
        servers: Vec::new(),
    };
    linter.channel_id(channel_id);
    linter.shape();
    linter.root_values();
    linter.capabilities();
    linter.orderer_values();
    linter.consensus();
    linter.organizations();
    linter.addresses();
    linter.policies();
    finish(linter.found)
}

/// Checks a genesis block, including its header, metadata and config.
pub fn lint_block(block: &ConfigBlock, target: Target) -> Vec<Diagnostic> {
    let mut found = lint_config(block.channel_id(), &block.group, target);
    let mut linter = Linter {
        root: &block.group,
        target,
        found: Vec::new(),
        servers: Vec::new(),
    };
    linter.block(block);
    found.append(&mut linter.found);
    finish(found)
}

/// Returns whether any finding means that nodes would reject the channel, or that it would not work.
pub fn is_faulty(findings: &[Diagnostic]) -> bool {
    findings.iter().any(|one| one.severity >= Severity::Broken)
}

#[cfg(test)]
mod tests;
