//! Policies, and the principals that they name.
//!
//! From `common/policies.proto` and `msp/msp_principal.proto`.

use crate::Message;

/// The type of the message in [`Policy::value`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, ::prost::Enumeration)]
#[repr(i32)]
pub enum PolicyType {
    /// The type is not set.
    Unknown = 0,
    /// A [`SignaturePolicyEnvelope`].
    Signature = 1,
    /// Reserved and never used.
    Msp = 2,
    /// An [`ImplicitMetaPolicy`].
    ImplicitMeta = 3,
}

/// A policy of any type.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct Policy {
    /// A [`PolicyType`].
    #[prost(int32, tag = "1")]
    pub r#type: i32,
    /// The encoded policy of the given type.
    #[prost(bytes = "vec", tag = "2")]
    pub value: Vec<u8>,
}

/// A signature policy, and the principals that it refers to.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct SignaturePolicyEnvelope {
    /// The format version, which is always 0.
    #[prost(int32, tag = "1")]
    pub version: i32,
    /// The rule, which refers to `identities` by index.
    #[prost(message, optional, tag = "2")]
    pub rule: Option<SignaturePolicy>,
    /// The principals in the order in which they were parsed, including duplicates.
    #[prost(message, repeated, tag = "3")]
    pub identities: Vec<MspPrincipal>,
}

/// A node in the rule tree of a signature policy.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct SignaturePolicy {
    /// The rule. Absent only in a malformed policy.
    #[prost(oneof = "SignatureRule", tags = "1, 2")]
    pub r#type: Option<SignatureRule>,
}

/// The requirement of a [`SignaturePolicy`].
#[derive(Clone, PartialEq, Eq, ::prost::Oneof)]
pub enum SignatureRule {
    /// Requires a signature from the principal at this index.
    #[prost(int32, tag = "1")]
    SignedBy(i32),
    /// Requires a minimum number of nested rules to be satisfied.
    #[prost(message, tag = "2")]
    NOutOf(NOutOf),
}

impl Policy {
    /// Wraps a signature policy.
    #[must_use]
    pub fn from_signature(policy: &SignaturePolicyEnvelope) -> Self {
        Self {
            r#type: PolicyType::Signature as i32,
            value: policy.encode_to_vec(),
        }
    }

    /// Wraps an implicit meta policy.
    #[must_use]
    pub fn from_implicit_meta(policy: &ImplicitMetaPolicy) -> Self {
        Self {
            r#type: PolicyType::ImplicitMeta as i32,
            value: policy.encode_to_vec(),
        }
    }
}

/// A rule that is satisfied if at least `n` of its nested rules are.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct NOutOf {
    /// The number of rules that must be satisfied.
    #[prost(int32, tag = "1")]
    pub n: i32,
    /// The nested rules.
    #[prost(message, repeated, tag = "2")]
    pub rules: Vec<SignaturePolicy>,
}

/// How many child groups must satisfy the sub-policy of an [`ImplicitMetaPolicy`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, ::prost::Enumeration)]
#[repr(i32)]
pub enum ImplicitMetaRule {
    /// At least one child group. Also satisfied if there are no child groups.
    Any = 0,
    /// All child groups.
    All = 1,
    /// More than half of the child groups.
    Majority = 2,
}

/// A policy that combines the policies of the child groups, such as `MAJORITY Admins`.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ImplicitMetaPolicy {
    /// The name of the policy to evaluate in each child group.
    #[prost(string, tag = "1")]
    pub sub_policy: String,
    /// How many child groups must satisfy `sub_policy`.
    #[prost(enumeration = "ImplicitMetaRule", tag = "2")]
    pub rule: i32,
}

/// The type of the message in [`MspPrincipal::principal`].
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, ::prost::Enumeration)]
#[repr(i32)]
pub enum PrincipalClassification {
    /// An [`MspRole`].
    Role = 0,
    /// An [`OrganizationUnit`].
    OrganizationUnit = 1,
    /// A [`SerializedIdentity`](crate::msp::SerializedIdentity), which matches exactly one identity.
    Identity = 2,
    /// An [`MspIdentityAnonymity`].
    Anonymity = 3,
    /// A [`CombinedPrincipal`].
    Combined = 4,
}

/// A set of identities from which a policy can require a signature.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct MspPrincipal {
    /// The type of `principal`.
    #[prost(enumeration = "PrincipalClassification", tag = "1")]
    pub principal_classification: i32,
    /// The encoded principal.
    #[prost(bytes = "vec", tag = "2")]
    pub principal: Vec<u8>,
}

/// The roles that an MSP distinguishes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, ::prost::Enumeration)]
#[repr(i32)]
pub enum MspRoleType {
    /// Any member of the organization.
    Member = 0,
    /// An administrator.
    Admin = 1,
    /// A client, identified by its organizational unit.
    Client = 2,
    /// A peer, identified by its organizational unit.
    Peer = 3,
    /// An orderer, identified by its organizational unit.
    Orderer = 4,
}

/// A principal that matches any identity with a given role in an organization.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct MspRole {
    /// The MSP ID.
    #[prost(string, tag = "1")]
    pub msp_identifier: String,
    /// The required role.
    #[prost(enumeration = "MspRoleType", tag = "2")]
    pub role: i32,
}

/// A principal that matches any identity in an organizational unit.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct OrganizationUnit {
    /// The MSP ID.
    #[prost(string, tag = "1")]
    pub msp_identifier: String,
    /// The name of the organizational unit.
    #[prost(string, tag = "2")]
    pub organizational_unit_identifier: String,
    /// The hash of the CA's certificate chain.
    #[prost(bytes = "vec", tag = "3")]
    pub certifiers_identifier: Vec<u8>,
}

/// Whether an identity is anonymous.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, ::prost::Enumeration)]
#[repr(i32)]
pub enum MspIdentityAnonymityType {
    /// The identity reveals its owner.
    Nominal = 0,
    /// The identity is anonymous, as in Idemix.
    Anonymous = 1,
}

/// A principal that matches identities by their anonymity.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct MspIdentityAnonymity {
    /// The required type of anonymity.
    #[prost(enumeration = "MspIdentityAnonymityType", tag = "1")]
    pub anonymity_type: i32,
}

/// A principal that matches an identity only if all nested principals match.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct CombinedPrincipal {
    /// The nested principals.
    #[prost(message, repeated, tag = "1")]
    pub principals: Vec<MspPrincipal>,
}
