//! Identities, and the MSP definition that a channel stores for each organization.
//!
//! From `msp/identities.proto` and `msp/msp_config.proto`. Each certificate is a complete PEM file, including the final newline.

/// An identity, as stored in the `creator` field of a header.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct SerializedIdentity {
    /// The MSP ID, such as `Org1MSP`.
    #[prost(string, tag = "1")]
    pub mspid: String,
    /// The certificate, as PEM.
    #[prost(bytes = "vec", tag = "2")]
    pub id_bytes: Vec<u8>,
}

/// The [`MspConfig::type`] of an X.509 MSP.
pub const MSP_TYPE_FABRIC: i32 = 0;

/// The [`MspConfig::type`] of an Idemix MSP.
pub const MSP_TYPE_IDEMIX: i32 = 1;

/// The `MSP` value of an organization's group.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct MspConfig {
    /// [`MSP_TYPE_FABRIC`] or [`MSP_TYPE_IDEMIX`].
    #[prost(int32, tag = "1")]
    pub r#type: i32,
    /// For an X.509 MSP, the encoded [`FabricMspConfig`].
    #[prost(bytes = "vec", tag = "2")]
    pub config: Vec<u8>,
}

/// An MSP based on X.509 certificates.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct FabricMspConfig {
    /// The MSP ID.
    #[prost(string, tag = "1")]
    pub name: String,
    /// The root CA certificates for identities.
    #[prost(bytes = "vec", repeated, tag = "2")]
    pub root_certs: Vec<Vec<u8>>,
    /// The intermediate CA certificates for identities.
    #[prost(bytes = "vec", repeated, tag = "3")]
    pub intermediate_certs: Vec<Vec<u8>>,
    /// The admin certificates. May be empty if an admin OU is configured.
    #[prost(bytes = "vec", repeated, tag = "4")]
    pub admins: Vec<Vec<u8>>,
    /// The certificate revocation lists.
    #[prost(bytes = "vec", repeated, tag = "5")]
    pub revocation_list: Vec<Vec<u8>>,
    /// The node's signing identity. It is set only in a local MSP, never in a channel config.
    #[prost(message, optional, tag = "6")]
    pub signing_identity: Option<SigningIdentityInfo>,
    /// The organizational units (OUs) that identities must belong to.
    #[prost(message, repeated, tag = "7")]
    pub organizational_unit_identifiers: Vec<FabricOuIdentifier>,
    /// The hash functions, if specified.
    #[prost(message, optional, tag = "8")]
    pub crypto_config: Option<FabricCryptoConfig>,
    /// The root CA certificates for TLS.
    #[prost(bytes = "vec", repeated, tag = "9")]
    pub tls_root_certs: Vec<Vec<u8>>,
    /// The intermediate CA certificates for TLS.
    #[prost(bytes = "vec", repeated, tag = "10")]
    pub tls_intermediate_certs: Vec<Vec<u8>>,
    /// The mapping from OUs to roles.
    #[prost(message, optional, tag = "11")]
    pub fabric_node_ous: Option<FabricNodeOus>,
}

/// The hash functions of an MSP.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct FabricCryptoConfig {
    /// The hash family for signatures, such as `SHA2`.
    #[prost(string, tag = "1")]
    pub signature_hash_family: String,
    /// The hash function that derives an identity's ID, such as `SHA256`.
    #[prost(string, tag = "2")]
    pub identity_identifier_hash_function: String,
}

/// A node's own certificate and key.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct SigningIdentityInfo {
    /// The certificate, as PEM.
    #[prost(bytes = "vec", tag = "1")]
    pub public_signer: Vec<u8>,
    /// The private key, or a reference to it.
    #[prost(message, optional, tag = "2")]
    pub private_signer: Option<KeyInfo>,
}

/// A private key, or its name in a key store.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct KeyInfo {
    /// The name of the key.
    #[prost(string, tag = "1")]
    pub key_identifier: String,
    /// The key bytes. Empty if the key is in a key store.
    #[prost(bytes = "vec", tag = "2")]
    pub key_material: Vec<u8>,
}

/// An organizational unit (OU), optionally restricted to one CA.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct FabricOuIdentifier {
    /// The PEM certificate of one of the MSP's CAs. Empty means any of its CAs.
    #[prost(bytes = "vec", tag = "1")]
    pub certificate: Vec<u8>,
    /// The value of the `OU` attribute.
    #[prost(string, tag = "2")]
    pub organizational_unit_identifier: String,
}

/// The OUs that classify an identity as a client, peer, administrator or orderer.
///
/// The admin and orderer OUs require channel capability `V1_4_3` or later.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct FabricNodeOus {
    /// Whether OUs determine roles.
    #[prost(bool, tag = "1")]
    pub enable: bool,
    /// The OU of clients.
    #[prost(message, optional, tag = "2")]
    pub client_ou_identifier: Option<FabricOuIdentifier>,
    /// The OU of peers.
    #[prost(message, optional, tag = "3")]
    pub peer_ou_identifier: Option<FabricOuIdentifier>,
    /// The OU of administrators.
    #[prost(message, optional, tag = "4")]
    pub admin_ou_identifier: Option<FabricOuIdentifier>,
    /// The OU of orderers.
    #[prost(message, optional, tag = "5")]
    pub orderer_ou_identifier: Option<FabricOuIdentifier>,
}
