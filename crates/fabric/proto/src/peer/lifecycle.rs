//! The chaincode lifecycle of Fabric 2.0 and later: packages, approvals and definitions.
//!
//! From `peer/lifecycle/lifecycle.proto`.

use std::collections::BTreeMap;

use super::Empty;
use super::collections::CollectionConfigPackage;

/// Argument of `InstallChaincode`.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct InstallChaincodeArgs {
    /// The package, as a gzipped tar archive.
    #[prost(bytes = "vec", tag = "1")]
    pub chaincode_install_package: Vec<u8>,
}

/// A package that is installed on a peer. `QueryInstalledChaincodes` returns a list of these messages. `InstallChaincode` returns one
/// message that has only the first two fields.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct InstalledChaincode {
    /// The package ID.
    #[prost(string, tag = "1")]
    pub package_id: String,
    /// The package label.
    #[prost(string, tag = "2")]
    pub label: String,
    /// The chaincode definitions that use the package, by channel.
    #[prost(btree_map = "string, message", tag = "3")]
    pub references: BTreeMap<String, InstalledReferences>,
}

/// The chaincode definitions in one channel that use a package.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct InstalledReferences {
    /// One entry for each definition.
    #[prost(message, repeated, tag = "1")]
    pub chaincodes: Vec<InstalledReference>,
}

/// A chaincode definition that uses a package.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct InstalledReference {
    /// The name of the chaincode.
    #[prost(string, tag = "1")]
    pub name: String,
    /// The version in the definition.
    #[prost(string, tag = "2")]
    pub version: String,
}

/// The empty argument of `QueryInstalledChaincodes`.
pub type QueryInstalledChaincodesArgs = Empty;

/// Result of `QueryInstalledChaincodes`.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct QueryInstalledChaincodesResult {
    /// All packages installed on the peer.
    #[prost(message, repeated, tag = "1")]
    pub installed_chaincodes: Vec<InstalledChaincode>,
}

/// Argument of `ApproveChaincodeDefinitionForMyOrg`. Empty plugin names default to `escc` and `vscc`. An empty validation parameter
/// defaults to the channel's endorsement policy.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ApproveChaincodeDefinitionForMyOrgArgs {
    /// The sequence number of the definition, which is the committed sequence plus one.
    #[prost(int64, tag = "1")]
    pub sequence: i64,
    /// The name of the chaincode.
    #[prost(string, tag = "2")]
    pub name: String,
    /// The version, as free-form text.
    #[prost(string, tag = "3")]
    pub version: String,
    /// The name of the endorsement plugin.
    #[prost(string, tag = "4")]
    pub endorsement_plugin: String,
    /// The name of the validation plugin.
    #[prost(string, tag = "5")]
    pub validation_plugin: String,
    /// Encoded [`ApplicationPolicy`](super::ApplicationPolicy).
    #[prost(bytes = "vec", tag = "6")]
    pub validation_parameter: Vec<u8>,
    /// The private data collections.
    #[prost(message, optional, tag = "7")]
    pub collections: Option<CollectionConfigPackage>,
    /// Whether the first call must set `is_init`.
    #[prost(bool, tag = "8")]
    pub init_required: bool,
    /// The package that this organization runs.
    #[prost(message, optional, tag = "9")]
    pub source: Option<ChaincodeSource>,
}

/// The source of an organization's chaincode package.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ChaincodeSource {
    /// The source. Absent only in a malformed message.
    #[prost(oneof = "ChaincodeSourceKind", tags = "1, 2")]
    pub r#type: Option<ChaincodeSourceKind>,
}

/// Whether an organization's peers have a package for the chaincode.
#[derive(Clone, PartialEq, Eq, ::prost::Oneof)]
pub enum ChaincodeSourceKind {
    /// The peers have no package. The organization approves the definition, but does not endorse.
    #[prost(message, tag = "1")]
    Unavailable(Empty),
    /// The peers use an installed package.
    #[prost(message, tag = "2")]
    LocalPackage(LocalPackage),
}

/// An installed package.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct LocalPackage {
    /// The package ID.
    #[prost(string, tag = "1")]
    pub package_id: String,
}

/// Argument of `CommitChaincodeDefinition` and of `CheckCommitReadiness`, which have the same fields.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct CommitChaincodeDefinitionArgs {
    /// The sequence number of the definition, which is the committed sequence plus one.
    #[prost(int64, tag = "1")]
    pub sequence: i64,
    /// The name of the chaincode.
    #[prost(string, tag = "2")]
    pub name: String,
    /// The version, as free-form text.
    #[prost(string, tag = "3")]
    pub version: String,
    /// The name of the endorsement plugin.
    #[prost(string, tag = "4")]
    pub endorsement_plugin: String,
    /// The name of the validation plugin.
    #[prost(string, tag = "5")]
    pub validation_plugin: String,
    /// Encoded [`ApplicationPolicy`](super::ApplicationPolicy).
    #[prost(bytes = "vec", tag = "6")]
    pub validation_parameter: Vec<u8>,
    /// The private data collections.
    #[prost(message, optional, tag = "7")]
    pub collections: Option<CollectionConfigPackage>,
    /// Whether the first call must set `is_init`.
    #[prost(bool, tag = "8")]
    pub init_required: bool,
}

/// Argument of `CheckCommitReadiness`.
pub type CheckCommitReadinessArgs = CommitChaincodeDefinitionArgs;

/// Result of `CheckCommitReadiness`.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct CheckCommitReadinessResult {
    /// Whether each organization has approved exactly this definition, by MSP ID.
    #[prost(btree_map = "string, bool", tag = "1")]
    pub approvals: BTreeMap<String, bool>,
    /// How each organization's approval differs from this definition, by MSP ID. Added in Fabric 2.5.
    #[prost(btree_map = "string, message", tag = "2")]
    pub mismatches: BTreeMap<String, Mismatches>,
}

/// The differences between an approved definition and the requested definition.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct Mismatches {
    /// The names of the fields that differ.
    #[prost(string, repeated, tag = "1")]
    pub items: Vec<String>,
}

/// Argument of `QueryApprovedChaincodeDefinition`.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct QueryApprovedChaincodeDefinitionArgs {
    /// The name of the chaincode.
    #[prost(string, tag = "1")]
    pub name: String,
    /// The sequence number of the definition, or 0 for the latest.
    #[prost(int64, tag = "2")]
    pub sequence: i64,
}

/// Result of `QueryApprovedChaincodeDefinition`.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct QueryApprovedChaincodeDefinitionResult {
    /// The sequence number of the definition.
    #[prost(int64, tag = "1")]
    pub sequence: i64,
    /// The version in the definition.
    #[prost(string, tag = "2")]
    pub version: String,
    /// The name of the endorsement plugin.
    #[prost(string, tag = "3")]
    pub endorsement_plugin: String,
    /// The name of the validation plugin.
    #[prost(string, tag = "4")]
    pub validation_plugin: String,
    /// Encoded [`ApplicationPolicy`](super::ApplicationPolicy).
    #[prost(bytes = "vec", tag = "5")]
    pub validation_parameter: Vec<u8>,
    /// The private data collections.
    #[prost(message, optional, tag = "6")]
    pub collections: Option<CollectionConfigPackage>,
    /// Whether the first call must set `is_init`.
    #[prost(bool, tag = "7")]
    pub init_required: bool,
    /// The package that this organization runs.
    #[prost(message, optional, tag = "8")]
    pub source: Option<ChaincodeSource>,
}

/// Argument of `QueryChaincodeDefinition`.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct QueryChaincodeDefinitionArgs {
    /// The name of the chaincode.
    #[prost(string, tag = "1")]
    pub name: String,
}

/// Result of `QueryChaincodeDefinition`.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct QueryChaincodeDefinitionResult {
    /// The sequence number of the committed definition.
    #[prost(int64, tag = "1")]
    pub sequence: i64,
    /// The version in the definition.
    #[prost(string, tag = "2")]
    pub version: String,
    /// The name of the endorsement plugin.
    #[prost(string, tag = "3")]
    pub endorsement_plugin: String,
    /// The name of the validation plugin.
    #[prost(string, tag = "4")]
    pub validation_plugin: String,
    /// Encoded [`ApplicationPolicy`](super::ApplicationPolicy).
    #[prost(bytes = "vec", tag = "5")]
    pub validation_parameter: Vec<u8>,
    /// The private data collections.
    #[prost(message, optional, tag = "6")]
    pub collections: Option<CollectionConfigPackage>,
    /// Whether the first call must set `is_init`.
    #[prost(bool, tag = "7")]
    pub init_required: bool,
    /// Whether each organization has approved the definition, by MSP ID.
    #[prost(btree_map = "string, bool", tag = "8")]
    pub approvals: BTreeMap<String, bool>,
}

/// Result of `QueryChaincodeDefinitions`.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct QueryChaincodeDefinitionsResult {
    /// All chaincode definitions in the channel.
    #[prost(message, repeated, tag = "1")]
    pub chaincode_definitions: Vec<DefinedChaincode>,
}

/// An entry of [`QueryChaincodeDefinitionsResult`].
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct DefinedChaincode {
    /// The name of the chaincode.
    #[prost(string, tag = "1")]
    pub name: String,
    /// The sequence of the committed definition.
    #[prost(int64, tag = "2")]
    pub sequence: i64,
    /// The version in the definition.
    #[prost(string, tag = "3")]
    pub version: String,
    /// The encoded endorsement policy.
    #[prost(bytes = "vec", tag = "6")]
    pub validation_parameter: Vec<u8>,
    /// The private data collections.
    #[prost(message, optional, tag = "7")]
    pub collections: Option<CollectionConfigPackage>,
}
