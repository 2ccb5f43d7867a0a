//! Determines the next step of the chaincode lifecycle from the observed state.
//!
//! The caller queries the state before each step, and never caches it. So a new run resumes an interrupted run, and concurrent runs are
//! safe.

use std::collections::{BTreeMap, BTreeSet};

use fabric_proto::peer::ChaincodeData;
use thiserror::Error;

use super::{Definition, Difference, InvalidDefinition};

/// An organization's approval of a chaincode definition.
#[derive(Clone, Debug, PartialEq)]
pub struct Approved {
    /// The approved definition, including its sequence number.
    pub definition: Definition,
    /// The ID of the approved package, or `None` if the organization approved without a package.
    pub package_id: Option<String>,
}

/// The chaincode state of one organization that the caller manages: its package, its peers and its approval.
#[derive(Clone, Debug, Default, PartialEq)]
pub struct Organisation {
    /// The ID of the package that the organization's peers should run. If `None`, the organization approves the definition without a
    /// package.
    pub package_id: Option<String>,
    /// The peers that need the package, each with the IDs of its installed packages.
    pub peers: BTreeMap<String, BTreeSet<String>>,
    /// The definition that this organization has approved, if any. Query it with the sequence number that [`target`] returns. Do not query
    /// with sequence 0, which selects the latest approval. The latest approval may be for a higher sequence number that was never
    /// committed.
    pub approved: Option<Approved>,
}

/// The observed state of one chaincode in a channel.
#[derive(Clone, Debug, PartialEq)]
pub struct State {
    /// The committed definition.
    pub committed: Option<Definition>,
    /// The organizations that the caller acts for, by MSP ID.
    pub organisations: BTreeMap<String, Organisation>,
    /// For each organization in the channel, whether it has approved the requested definition (see [`target`]). The values come from
    /// `CheckCommitReadiness`, or from the `approvals` field of the committed definition.
    pub approvals: BTreeMap<String, bool>,
    /// Whether the definition has enough approvals to be committed under the channel's `LifecycleEndorsement` policy. The organizations
    /// that the caller manages always count as approvers. Other organizations count only if they have already approved.
    pub can_commit: bool,
}

/// The next step of the lifecycle. The actions within one step can run concurrently.
#[derive(Clone, Debug, PartialEq)]
pub enum Step {
    /// Install packages. Each entry holds an organization, a peer and a package ID.
    Install(Vec<(String, String, String)>),
    /// Approve the definition for each organization, with that organization's package.
    Approve {
        /// The definition, including its sequence number.
        definition: Box<Definition>,
        /// Each organization, with its package ID if it runs the chaincode.
        organisations: Vec<(String, Option<String>)>,
    },
    /// Commit the definition, with an endorsement from one peer of each organization in `endorsers`.
    Commit {
        /// The definition, including its sequence number.
        definition: Box<Definition>,
        /// The caller's organizations, all of which have approved.
        endorsers: Vec<String>,
        /// The organizations that have approved, but that the caller does not manage. If `endorsers` alone does not satisfy the channel's
        /// policy, some of these organizations must endorse too.
        other_approvers: Vec<String>,
    },
    /// Wait for other organizations to approve.
    Wait(Waiting),
    /// The requested chaincode is installed, approved and committed. If the definition has `init_required`, the chaincode may still need
    /// its init call. No query can detect whether that call was made.
    Done,
}

/// The approvals that a commit is waiting for.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Waiting {
    /// The organizations that have not approved the definition.
    pub missing: Vec<String>,
    /// The number of organizations that have approved.
    pub approved: usize,
    /// The total number of organizations.
    pub all: usize,
}

/// The reason why a requested definition cannot be committed.
#[derive(Clone, Debug, Error, PartialEq)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum DefinitionError {
    /// The definition itself is not valid.
    #[error(transparent)]
    Invalid(#[from] InvalidDefinition),
    /// A later sequence is already committed.
    #[error(
        "sequence {requested} of chaincode {name}: sequence {committed} is already committed; expected {} (or 0 for the next one)", .committed + 1
    )]
    Old {
        name: String,
        requested: i64,
        /// The committed sequence number.
        committed: i64,
    },
    /// The requested sequence skips a number.
    #[error(
        "sequence {requested} of chaincode {name}: expected {expected}, because sequence numbers must be consecutive"
    )]
    Gap {
        name: String,
        requested: i64,
        /// The next sequence number.
        expected: i64,
    },
    /// The sequence is already committed with different content.
    #[error(
        "sequence {sequence} of chaincode {name} is already committed with a different {}: expected sequence {}",
        .differences.iter().map(|d| d.part).collect::<Vec<_>>().join(", "), .sequence + 1
    )]
    Taken {
        name: String,
        sequence: i64,
        /// The fields that differ.
        differences: Vec<Difference>,
    },
}

/// Returns the requested definition with its final sequence number. A requested sequence of 0 means automatic. An unchanged definition
/// then keeps the committed sequence, and a changed definition gets the next sequence.
///
/// Fails if the definition is invalid, or if it conflicts with the committed definition.
pub fn target(
    wanted: &Definition,
    committed: Option<&Definition>,
) -> Result<Definition, DefinitionError> {
    wanted.check()?;
    let differences = committed.map(|committed| wanted.differences_of_content(committed));
    let last = committed.map_or(0, |committed| committed.sequence);
    let name = || wanted.name.clone();
    let sequence = match (wanted.sequence, &differences) {
        (0, Some(differences)) if differences.is_empty() => last,
        (0, _) => last + 1,
        (requested, Some(differences)) if requested == last => {
            if !differences.is_empty() {
                return Err(DefinitionError::Taken {
                    name: name(),
                    sequence: last,
                    differences: differences.clone(),
                });
            }
            last
        }
        (requested, _) if requested < last => {
            return Err(DefinitionError::Old {
                name: name(),
                requested,
                committed: last,
            });
        }
        (requested, _) if requested > last + 1 => {
            return Err(DefinitionError::Gap {
                name: name(),
                requested,
                expected: last + 1,
            });
        }
        (requested, _) => requested,
    };
    if let Some(committed) = committed {
        wanted.check_follows(committed)?;
    }
    Ok(Definition {
        sequence,
        ..wanted.clone()
    })
}

/// Lists the chaincode packages that still must be installed. Each entry holds an organization, one of its peers, and the ID of the package
/// that this peer lacks.
pub fn missing_installs(
    organizations: &BTreeMap<String, Organisation>,
) -> Vec<(String, String, String)> {
    let mut missing_installs = Vec::new();
    for (name, organization) in organizations {
        for (peer, installed) in &organization.peers {
            if let Some(package) = &organization.package_id
                && !installed.contains(package)
            {
                missing_installs.push((name.clone(), peer.clone(), package.clone()));
            }
        }
    }
    missing_installs
}

/// Returns the next lifecycle step toward the requested definition (`wanted`). Fails in the same cases as [`target`].
pub fn next(wanted: &Definition, state: &State) -> Result<Step, DefinitionError> {
    let definition = target(wanted, state.committed.as_ref())?;

    let missing_installs = missing_installs(&state.organisations);
    if !missing_installs.is_empty() {
        return Ok(Step::Install(missing_installs));
    }

    let has_approved = |organization: &Organisation| {
        organization.approved.as_ref().is_some_and(|approved| {
            approved.package_id == organization.package_id
                && approved.definition.differences(&definition).is_empty()
        })
    };
    let approvals: Vec<_> = state
        .organisations
        .iter()
        .filter(|(_, organization)| !has_approved(organization))
        .map(|(name, organization)| (name.clone(), organization.package_id.clone()))
        .collect();
    if !approvals.is_empty() {
        return Ok(Step::Approve {
            definition: Box::new(definition),
            organisations: approvals,
        });
    }
    if state.committed.as_ref().map(|committed| committed.sequence) == Some(definition.sequence) {
        return Ok(Step::Done);
    }

    // Work out which organizations have approved. For the caller's organizations, trust the answers of their own peers. Use the
    // channel-wide list (`state.approvals`) only for other organizations, because it comes from a single peer and may be outdated.
    let all: BTreeSet<&String> = state
        .approvals
        .keys()
        .chain(state.organisations.keys())
        .collect();
    let missing: Vec<String> = all
        .iter()
        .filter(|name| {
            !state.organisations.contains_key(**name) && state.approvals.get(**name) != Some(&true)
        })
        .map(|name| (*name).clone())
        .collect();
    // Wait if too few organizations have approved the definition. A peer endorses the commit only if its own organization has approved.
    if !state.can_commit {
        return Ok(Step::Wait(Waiting {
            approved: all.len() - missing.len(),
            all: all.len(),
            missing,
        }));
    }
    Ok(Step::Commit {
        definition: Box::new(definition),
        other_approvers: all
            .into_iter()
            .filter(|name| !state.organisations.contains_key(*name) && !missing.contains(name))
            .cloned()
            .collect(),
        endorsers: state.organisations.keys().cloned().collect(),
    })
}

/// The next step of the Fabric 1.x chaincode lifecycle.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum LegacyStep {
    /// Install the chaincode on the peers that lack it.
    Install,
    /// Instantiate the chaincode.
    Deploy,
    /// Upgrade the chaincode to the requested version.
    Upgrade,
    /// The chaincode matches the request.
    Done,
}

/// Returns the next step that is needed to run the given version of a Fabric 1.x chaincode. `installed_everywhere` is true if all peers
/// have that version installed.
pub fn next_legacy(
    version: &str,
    installed_everywhere: bool,
    instantiated: Option<&ChaincodeData>,
) -> LegacyStep {
    match instantiated {
        _ if !installed_everywhere => LegacyStep::Install,
        None => LegacyStep::Deploy,
        Some(data) if data.version == version => LegacyStep::Done,
        Some(_) => LegacyStep::Upgrade,
    }
}
