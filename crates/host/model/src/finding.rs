//! A problem that `status`, `doctor`, a preflight check or a plugin has found.

use std::fmt;

use serde::Serialize;

use crate::state::Head;
use crate::state::head::name_of_id;
use chain_diagnostic::{AsHints, Diagnose, Diagnostic, Suggestion, Text, suggest, text};

/// How serious a finding is.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "lowercase")]
pub enum Severity {
    /// A deleted chain still reserves a value that this chain wants, such as a node port. If the value is a default, the command chooses an
    /// unused value instead. If the user set the value, the command accepts it.
    #[serde(rename = "warning")]
    Reserved,
    /// Something may fail.
    Warning,
    /// Something has failed or will fail.
    Error,
}

/// The kind of a finding. Scripts match these names in JSON output, so they never change.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "kebab-case")]
#[non_exhaustive]
#[allow(missing_docs, reason = "docs/reference/findings.md explains each code")]
pub enum Code {
    Admission,
    Capacity,
    CertificateExpiry,
    ChainDeleted,
    ChainStopped,
    CheckFailed,
    ClockSkew,
    CommandInterrupted,
    CommandRunning,
    Drift,
    DuplicateIdentity,
    ExternalKeys,
    FaultTolerance,
    HealthCheckPending,
    ImageUpdate,
    JobFailed,
    KeysMissing,
    KubernetesNodeDown,
    NetworkPolicy,
    NoQuorum,
    NodeCrashing,
    NodeNotReady,
    NodeUnresponsive,
    ObjectMissing,
    ObjectTerminating,
    OpenPort,
    Permissions,
    Placement,
    Platform,
    PluginLimits,
    PluginUnavailable,
    Profile,
    Quota,
    RepairUnfinished,
    RevisionFailed,
    RevisionUnfinished,
    RotationUnfinished,
    Schedule,
    SpecOutdated,
    Storage,
    TakeoverUnfinished,
    UpgradePending,
    ValueTaken,
    VolumeFull,
    VolumeLost,
    VolumeResizePending,
    VolumeUnreachable,
    VulnerableImage,
    BundleOutdated,
    RulesDiffer,
    PartyNodeDown,
    WaitingForParty,
    Irreversible,
    VoterAbsent,
    AddressMismatch,
    /// A code that a plugin defines, with the prefix `plugin/`.
    #[serde(untagged)]
    Plugin(String),
}

impl Code {
    /// Converts a plugin's diagnostic code to a finding code, by adding the prefix `plugin/`.
    pub fn of_plugin(code: &str) -> Self {
        Self::Plugin(format!("plugin/{code}"))
    }

    /// Creates a finding without a machine-readable fix.
    pub fn finding(self, severity: Severity, diagnostic: impl Into<Diagnostic>) -> Finding {
        let Diagnostic { message, hints, .. } = diagnostic.into();
        Finding {
            severity,
            code: self,
            message,
            hints,
            remedy: Remedy::Manual,
            claim: None,
        }
    }

    /// Creates an error without a machine-readable fix.
    pub fn error(self, message: impl Into<Diagnostic>) -> Finding {
        self.finding(Severity::Error, message)
    }

    /// Creates a warning without a machine-readable fix.
    pub fn warning(self, message: impl Into<Diagnostic>) -> Finding {
        self.finding(Severity::Warning, message)
    }
}

/// The action that resolves a finding.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize)]
#[serde(
    tag = "type",
    rename_all = "kebab-case",
    rename_all_fields = "camelCase"
)]
#[non_exhaustive]
#[allow(missing_docs, reason = "each variant is named after its command")]
pub enum Remedy {
    /// No command fixes the problem. The user must read the hint and decide what to do.
    #[default]
    Manual,
    /// `doctor --fix` cleans up after an interrupted command.
    CleanUp,
    Apply {
        force_conflicts: bool,
    },
    Rollback {
        revision: Option<u32>,
    },
    Repair {
        node: String,
    },
    /// The `start` command. Without nodes, it starts the whole chain.
    Start {
        nodes: Vec<String>,
    },
    Run {
        operation: String,
    },
    Rotate {
        name: String,
        key: String,
    },
    /// `restart --rebalance` moves pods.
    Rebalance,
    Create,
    Delete,
    Restore,
    Restart {
        nodes: Vec<String>,
    },
}

impl Remedy {
    /// The `apply` command without `--force-conflicts`.
    pub const APPLY: Self = Self::Apply {
        force_conflicts: false,
    };

    /// Returns the command that the user should run to fix the problem, if there is one. `home` is the chain's primary namespace.
    pub fn command(&self, chain: &str, home: &str) -> Option<Suggestion> {
        let command = match self {
            Self::Manual => return None,
            Self::CleanUp => suggest!("doctor", chain, "--fix"),
            Self::Apply { force_conflicts } => {
                suggest!("apply", chain).with(force_conflicts.then_some("--force-conflicts"))
            }
            Self::Rollback { revision } => {
                suggest!("rollback", chain).with(revision.map(|number| number.to_string()))
            }
            Self::Repair { node } => suggest!("repair", node, "--chain", chain),
            Self::Start { nodes } if nodes.is_empty() => suggest!("start", chain, "--all"),
            Self::Start { nodes } => suggest!("start").with(nodes).with(["--chain", chain]),
            Self::Restart { nodes } => suggest!("restart").with(nodes).with(["--chain", chain]),
            Self::Run { operation } => suggest!("run", operation, "--chain", chain),
            Self::Rotate { name, key } => rotate_command(name, key, chain),
            Self::Rebalance => suggest!("restart", chain, "--rebalance"),
            Self::Create => suggest!("create", chain),
            Self::Delete => suggest!("delete", chain),
            Self::Restore => suggest!("restore", "FILE"),
        };
        Some(command.in_namespace(home))
    }
}

/// Returns the command that starts or resumes the rotation of a key.
pub fn rotate_command(name: &str, key: &str, chain: &str) -> Suggestion {
    suggest!("rotate", name, "--key", key, "--chain", chain)
}

/// A problem, and how to resolve it.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
pub struct Finding {
    /// How serious the problem is.
    pub severity: Severity,
    /// The kind of problem.
    pub code: Code,
    /// A description of the problem.
    pub message: Text,
    /// The suggested fix as text, which may have several lines.
    #[serde(
        rename = "hint",
        skip_serializing_if = "Vec::is_empty",
        serialize_with = "chain_diagnostic::serialize_hints"
    )]
    pub hints: Vec<Text>,
    /// The suggested fix in machine-readable form.
    #[serde(rename = "action")]
    pub remedy: Remedy,
    /// The value that this chain needs but another chain already uses, such as a node port. Set only for such conflicts.
    #[serde(skip)]
    pub claim: Option<String>,
}

impl Finding {
    /// Adds hints below the existing ones.
    #[must_use]
    pub fn hint(self, hints: impl AsHints) -> Self {
        Self {
            hints: self.diagnose().hint(hints).hints,
            ..self
        }
    }

    /// Creates the error for a value that another chain already uses. `claim` identifies the value, such as a node port.
    pub fn taken(claim: String, message: String) -> Self {
        Self {
            claim: Some(claim),
            ..Code::ValueTaken.error(message)
        }
    }

    /// Sets the suggested fix (`remedy`), and appends the fix's command to the hint.
    #[must_use]
    pub fn resolved_by(mut self, remedy: Remedy, chain: &str, home: &str) -> Self {
        if let Some(command) = remedy.command(chain, home) {
            let lead = self.hints.pop();
            self.hints
                .push(lead.map_or_else(|| text!("{command}"), |lead| text!("{lead}: {command}")));
        }
        Self { remedy, ..self }
    }

    /// Creates the error for a node that has lost data.
    pub fn needing_repair(message: String, node: &str, chain: &str, home: &str) -> Self {
        let node = node.to_owned();
        Code::VolumeLost
            .error(message)
            .resolved_by(Remedy::Repair { node }, chain, home)
    }

    /// Returns an error for each node that still needs a repair because its deleted volume was replaced with an empty volume.
    pub fn of_lost_volumes(head: &Head, home: &str) -> Vec<Self> {
        let nodes = head.subjects.iter().filter(|(_, record)| !record.retired);
        let findings = nodes.filter_map(|(id, _)| {
            let volumes: Vec<String> = head.lost_volumes(id).into_iter().collect();
            let name = name_of_id(id);
            (!volumes.is_empty()).then(|| {
                let message = format!("{name} lost the data on volume {}", volumes.join(", "));
                Self::needing_repair(message, name, &head.chain, home)
            })
        });
        findings.collect()
    }
}

impl fmt::Display for Finding {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.message.fmt(f)
    }
}

impl Diagnose for Finding {
    fn diagnose(&self) -> Diagnostic {
        Diagnostic::from(&self.message).hint(&self.hints)
    }
}
