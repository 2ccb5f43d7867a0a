//! Chaincode definitions, which the organizations in a channel must agree on before a chaincode can run.
//!
//! Each organization approves the whole definition, and then it is committed once. Every change increments the sequence number. The
//! package is not part of the definition, and each organization chooses its own. [`next()`] determines the next step from the observed
//! state.

mod next;
#[cfg(test)]
mod tests;

pub use next::{
    Approved, DefinitionError, LegacyStep, Organisation, State, Step, Waiting, missing_installs,
    next, next_legacy, target,
};

use std::collections::{BTreeMap, BTreeSet};

use fabric_proto::Message;
use fabric_proto::peer::{
    ApplicationPolicy, ApplicationPolicyKind, ApproveChaincodeDefinitionForMyOrgArgs,
    ChaincodeSource, ChaincodeSourceKind, CollectionConfigKind, CollectionConfigPackage,
    CollectionPolicyKind, CommitChaincodeDefinitionArgs, Empty, LocalPackage,
    QueryApprovedChaincodeDefinitionResult, QueryChaincodeDefinitionResult, StaticCollectionConfig,
};
use fabric_proto::policies::{SignaturePolicy, SignaturePolicyEnvelope, SignatureRule};
use thiserror::Error;

/// The channel policy that applies if a definition has no endorsement policy.
pub const DEFAULT_POLICY: &str = "/Channel/Application/Endorsement";
/// The default endorsement plugin.
const ESCC: &str = "escc";
/// The default validation plugin.
const VSCC: &str = "vscc";

/// Returns whether `name` is a system chaincode.
pub fn is_system(name: &str) -> bool {
    ["cscc", "escc", "lscc", "qscc", "vscc", "_lifecycle"].contains(&name)
}

/// The endorsement policy of a chaincode.
#[derive(Clone, Debug, PartialEq)]
pub enum EndorsementPolicy {
    /// The path of a channel policy, usually [`DEFAULT_POLICY`].
    Channel(String),
    /// An inline signature policy.
    Signature(SignaturePolicyEnvelope),
    /// The policy as raw bytes. This is used if the validation plugin is not `vscc`, or if the policy has an unknown format.
    Other(Vec<u8>),
}

impl Default for EndorsementPolicy {
    fn default() -> Self {
        Self::Channel(DEFAULT_POLICY.to_owned())
    }
}

impl EndorsementPolicy {
    /// Encodes the policy as a `validation_parameter`.
    pub fn encode(&self) -> Vec<u8> {
        let kind = match self {
            Self::Channel(path) => {
                ApplicationPolicyKind::ChannelConfigPolicyReference(path.clone())
            }
            Self::Signature(policy) => ApplicationPolicyKind::SignaturePolicy(policy.clone()),
            Self::Other(bytes) => return bytes.clone(),
        };
        ApplicationPolicy { r#type: Some(kind) }.encode_to_vec()
    }

    /// Decodes a `validation_parameter`. Empty bytes mean the channel's default policy.
    ///
    /// Peers compare the raw bytes, so a policy that would re-encode differently is kept as [`Self::Other`].
    pub fn decode(bytes: &[u8]) -> Self {
        if bytes.is_empty() {
            return Self::default();
        }
        let kind = ApplicationPolicy::decode(bytes).ok().and_then(|p| p.r#type);
        let policy = match kind {
            Some(ApplicationPolicyKind::ChannelConfigPolicyReference(path)) => Self::Channel(path),
            Some(ApplicationPolicyKind::SignaturePolicy(policy)) => Self::Signature(policy),
            None => return Self::Other(bytes.to_vec()),
        };
        if policy.encode() == bytes {
            policy
        } else {
            Self::Other(bytes.to_vec())
        }
    }
}

/// The definition of a chaincode on a channel.
#[derive(Clone, Debug, PartialEq)]
pub struct Definition {
    /// The name of the chaincode.
    pub name: String,
    /// The version, as free-form text. It is informational only.
    pub version: String,
    /// The sequence number of the definition, starting at 1. A caller can pass 0 to select the number automatically. An unchanged
    /// definition then keeps the committed number, and a changed definition gets the next number.
    pub sequence: i64,
    /// The name of the endorsement plugin.
    pub endorsement_plugin: String,
    /// The name of the validation plugin.
    pub validation_plugin: String,
    /// The endorsement policy.
    pub endorsement: EndorsementPolicy,
    /// Whether the first call must set `is_init`.
    pub init_required: bool,
    /// The private data collections, which may be empty.
    pub collections: CollectionConfigPackage,
}

/// A field that differs between two definitions.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Difference {
    /// The name of the field.
    pub part: &'static str,
    /// The value in this definition.
    pub ours: String,
    /// The value in the other definition.
    pub theirs: String,
}

/// The reason why peers would reject a definition.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum InvalidDefinition {
    /// The chaincode name is invalid.
    #[error(
        "invalid chaincode name {0:?}: expected letters and digits, optionally separated by a single `-` or `_`, and \
         not the name of a system chaincode"
    )]
    Name(String),
    /// The version is invalid.
    #[error("version {1:?} of chaincode {0}: expected letters, digits and `_.+-`")]
    Version(String, String),
    /// The sequence number is negative.
    #[error("sequence {1} of chaincode {0}: expected 1 or more, or 0 for the next one")]
    Sequence(String, i64),
    /// A collection is invalid.
    #[error("collection {collection:?} of chaincode {chaincode}: {reason}")]
    Collection {
        chaincode: String,
        collection: String,
        reason: String,
    },
}

/// Returns whether the policy rule is a plain `OR`, which needs a signature from only one of its principals.
fn is_any_of(rule: &SignaturePolicy) -> bool {
    match &rule.r#type {
        Some(SignatureRule::NOutOf(gate)) => gate.n == 1 && gate.rules.iter().all(is_any_of),
        _ => true,
    }
}

impl Definition {
    /// Creates a definition with the default policy and plugins. Its sequence number is chosen automatically.
    pub fn new(name: &str, version: &str) -> Self {
        Self {
            name: name.to_owned(),
            version: version.to_owned(),
            sequence: 0,
            endorsement_plugin: ESCC.to_owned(),
            validation_plugin: VSCC.to_owned(),
            endorsement: EndorsementPolicy::default(),
            init_required: false,
            collections: CollectionConfigPackage::default(),
        }
    }

    /// Runs the checks that peers apply, except for checks that depend on the channel. Returns the first error.
    pub fn check(&self) -> Result<(), InvalidDefinition> {
        let words = self
            .name
            .split(['-', '_'])
            .all(|word| !word.is_empty() && word.bytes().all(|b| b.is_ascii_alphanumeric()));
        if !words || is_system(&self.name) {
            return Err(InvalidDefinition::Name(self.name.clone()));
        }
        let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"_.+-".contains(&byte);
        if self.version.is_empty() || !self.version.bytes().all(plain) {
            return Err(InvalidDefinition::Version(
                self.name.clone(),
                self.version.clone(),
            ));
        }
        if self.sequence < 0 {
            return Err(InvalidDefinition::Sequence(
                self.name.clone(),
                self.sequence,
            ));
        }
        self.check_collections()
    }

    fn bad_collection(&self, collection: &str, reason: &str) -> InvalidDefinition {
        InvalidDefinition::Collection {
            chaincode: self.name.clone(),
            collection: collection.to_owned(),
            reason: reason.to_owned(),
        }
    }

    fn check_collections(&self) -> Result<(), InvalidDefinition> {
        let mut names = BTreeSet::new();
        let all = self.static_collections();
        if all.len() != self.collections.config.len() {
            return Err(self.bad_collection("", "the collection is empty"));
        }
        for collection in all {
            let bad = |reason| Err(self.bad_collection(&collection.name, reason));
            let plain = |byte: u8| byte.is_ascii_alphanumeric() || b"-_".contains(&byte);
            if collection.name.is_empty()
                || collection.name.starts_with('_')
                || !collection.name.bytes().all(plain)
            {
                return bad(
                    "expected a name of letters, digits, `-` and `_` that does not start with `_`",
                );
            }
            if !names.insert(&collection.name) {
                return bad("the collection is defined twice");
            }
            if collection.required_peer_count < 0 {
                return bad("expected a required peer count of 0 or more");
            }
            if collection.maximum_peer_count < collection.required_peer_count {
                return bad("the maximum peer count must be at least the required peer count");
            }
            let policy = collection.member_orgs_policy.as_ref();
            let Some(CollectionPolicyKind::SignaturePolicy(members)) =
                policy.and_then(|policy| policy.payload.as_ref())
            else {
                return bad("expected a policy that lists the member organizations");
            };
            if !members.rule.as_ref().is_none_or(is_any_of) {
                return bad(
                    "the policy lists the organizations that store the data, so it must use only OR, not AND or OutOf",
                );
            }
        }
        Ok(())
    }

    /// Checks that the collections are a valid update of the committed collections. An update cannot remove a collection or change its
    /// `block_to_live`.
    pub fn check_follows(&self, committed: &Self) -> Result<(), InvalidDefinition> {
        let ours: BTreeMap<&str, u64> = self
            .static_collections()
            .into_iter()
            .map(|collection| (collection.name.as_str(), collection.block_to_live))
            .collect();
        for collection in committed.static_collections() {
            match ours.get(collection.name.as_str()) {
                None => {
                    return Err(self.bad_collection(
                        &collection.name,
                        "a committed collection cannot be removed",
                    ));
                }
                Some(blocks) if *blocks != collection.block_to_live => {
                    return Err(self.bad_collection(
                        &collection.name,
                        &format!(
                            "blockToLive is committed as {} and cannot be changed",
                            collection.block_to_live
                        ),
                    ));
                }
                Some(_) => {}
            }
        }
        Ok(())
    }

    /// Returns the private data collections.
    pub fn static_collections(&self) -> Vec<&StaticCollectionConfig> {
        self.collections
            .config
            .iter()
            .filter_map(|config| config.payload.as_ref())
            .map(|CollectionConfigKind::StaticCollectionConfig(collection)| collection)
            .collect()
    }

    /// Returns the fields that differ between two definitions, including the sequence number.
    pub fn differences(&self, other: &Self) -> Vec<Difference> {
        let mut all = self.differences_of_content(other);
        if self.sequence != other.sequence {
            all.insert(0, difference("sequence", &self.sequence, &other.sequence));
        }
        all
    }

    /// Returns the fields that differ between two chaincode definitions, ignoring the sequence number. Two definitions with the same number
    /// can differ, because an organization may change its approval until that number is committed.
    pub fn differences_of_content(&self, other: &Self) -> Vec<Difference> {
        let mut all = Vec::new();
        let mut compare = |part, ours: &str, theirs: &str| {
            if ours != theirs {
                all.push(difference(part, &ours, &theirs));
            }
        };
        compare("name", &self.name, &other.name);
        compare("version", &self.version, &other.version);
        compare(
            "endorsement plugin",
            &self.endorsement_plugin,
            &other.endorsement_plugin,
        );
        compare(
            "validation plugin",
            &self.validation_plugin,
            &other.validation_plugin,
        );
        if self.endorsement.encode() != other.endorsement.encode() {
            let show = |policy: &EndorsementPolicy| match policy {
                EndorsementPolicy::Channel(path) => path.clone(),
                EndorsementPolicy::Signature(policy) => {
                    format!(
                        "a signature policy with {} principals, {}",
                        policy.identities.len(),
                        hex::encode(policy.encode_to_vec())
                    )
                }
                EndorsementPolicy::Other(bytes) => hex::encode(bytes),
            };
            compare(
                "endorsement policy",
                &show(&self.endorsement),
                &show(&other.endorsement),
            );
        }
        compare(
            "init required",
            &self.init_required.to_string(),
            &other.init_required.to_string(),
        );
        if self.collections != other.collections {
            let show = |definition: &Self| {
                let names: Vec<&str> = definition
                    .static_collections()
                    .into_iter()
                    .map(|collection| collection.name.as_str())
                    .collect();
                format!(
                    "[{}] {}",
                    names.join(", "),
                    hex::encode(definition.collections.encode_to_vec())
                )
            };
            compare("collections", &show(self), &show(other));
        }
        all
    }

    /// Builds the request message for the lifecycle functions `CommitChaincodeDefinition` and `CheckCommitReadiness`.
    pub fn commit_args(&self) -> CommitChaincodeDefinitionArgs {
        CommitChaincodeDefinitionArgs {
            sequence: self.sequence,
            name: self.name.clone(),
            version: self.version.clone(),
            endorsement_plugin: self.endorsement_plugin.clone(),
            validation_plugin: self.validation_plugin.clone(),
            validation_parameter: self.endorsement.encode(),
            collections: self.collections_arg(),
            init_required: self.init_required,
        }
    }

    /// Builds the request message for `ApproveChaincodeDefinitionForMyOrg`. If `package_id` is `None`, the organization approves the
    /// definition, but its peers will not run the chaincode or endorse its transactions.
    pub fn approve_args(&self, package_id: Option<&str>) -> ApproveChaincodeDefinitionForMyOrgArgs {
        let commit = self.commit_args();
        let source = match package_id {
            Some(package_id) => ChaincodeSourceKind::LocalPackage(LocalPackage {
                package_id: package_id.to_owned(),
            }),
            None => ChaincodeSourceKind::Unavailable(Empty {}),
        };
        ApproveChaincodeDefinitionForMyOrgArgs {
            sequence: commit.sequence,
            name: commit.name,
            version: commit.version,
            endorsement_plugin: commit.endorsement_plugin,
            validation_plugin: commit.validation_plugin,
            validation_parameter: commit.validation_parameter,
            collections: commit.collections,
            init_required: commit.init_required,
            source: Some(ChaincodeSource {
                r#type: Some(source),
            }),
        }
    }

    /// Converts a `CommitChaincodeDefinition` request message to a definition. An approval request starts with the same fields, so it can
    /// be decoded as this message too.
    pub fn from_commit_args(args: &CommitChaincodeDefinitionArgs) -> Self {
        Self {
            name: args.name.clone(),
            version: args.version.clone(),
            sequence: args.sequence,
            endorsement_plugin: or(&args.endorsement_plugin, ESCC),
            validation_plugin: or(&args.validation_plugin, VSCC),
            endorsement: EndorsementPolicy::decode(&args.validation_parameter),
            init_required: args.init_required,
            collections: args.collections.clone().unwrap_or_default(),
        }
    }

    fn collections_arg(&self) -> Option<CollectionConfigPackage> {
        (!self.collections.config.is_empty()).then(|| self.collections.clone())
    }

    /// Builds a definition from a peer's response to `QueryChaincodeDefinition`, which returns the committed definition.
    pub fn from_committed(name: &str, result: &QueryChaincodeDefinitionResult) -> Self {
        Self {
            name: name.to_owned(),
            version: result.version.clone(),
            sequence: result.sequence,
            endorsement_plugin: or(&result.endorsement_plugin, ESCC),
            validation_plugin: or(&result.validation_plugin, VSCC),
            endorsement: EndorsementPolicy::decode(&result.validation_parameter),
            init_required: result.init_required,
            collections: result.collections.clone().unwrap_or_default(),
        }
    }

    /// Builds an approval from a peer's response to `QueryApprovedChaincodeDefinition`. The response holds the definition and the package
    /// that the peer's organization has approved.
    pub fn from_approved(name: &str, result: &QueryApprovedChaincodeDefinitionResult) -> Approved {
        let source = result.source.as_ref().and_then(|s| s.r#type.as_ref());
        let package_id = match source {
            // Treat an empty package ID as no package. A peer returns an empty ID if the organization approved without a package.
            Some(ChaincodeSourceKind::LocalPackage(package)) if !package.package_id.is_empty() => {
                Some(package.package_id.clone())
            }
            _ => None,
        };
        Approved {
            definition: Self {
                name: name.to_owned(),
                version: result.version.clone(),
                sequence: result.sequence,
                endorsement_plugin: or(&result.endorsement_plugin, ESCC),
                validation_plugin: or(&result.validation_plugin, VSCC),
                endorsement: EndorsementPolicy::decode(&result.validation_parameter),
                init_required: result.init_required,
                collections: result.collections.clone().unwrap_or_default(),
            },
            package_id,
        }
    }
}

fn or(text: &str, default: &str) -> String {
    if text.is_empty() { default } else { text }.to_owned()
}

fn difference(part: &'static str, ours: &impl ToString, theirs: &impl ToString) -> Difference {
    Difference {
        part,
        ours: ours.to_string(),
        theirs: theirs.to_string(),
    }
}
