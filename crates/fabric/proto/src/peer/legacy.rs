//! Requests and responses of lscc, the system chaincode that implements the Fabric 1.x lifecycle.
//!
//! From `peer/chaincode.proto` and `peer/query.proto`.

use super::proposals::ChaincodeSpec;
use crate::policies::SignaturePolicyEnvelope;

/// The argument of the lscc install and deploy calls. Only an install includes the code.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ChaincodeDeploymentSpec {
    /// The language, name, version and path. A deploy also includes the arguments of `Init`.
    #[prost(message, optional, tag = "1")]
    pub chaincode_spec: Option<ChaincodeSpec>,
    /// The source code as a gzipped tar archive. Must be empty in a deploy.
    #[prost(bytes = "vec", tag = "3")]
    pub code_package: Vec<u8>,
    /// The execution environment, where 0 means Docker. Removed in Fabric 2.0.
    #[prost(int32, tag = "4")]
    pub exec_env: i32,
}

/// An instantiated chaincode, as returned by lscc `getccdata`.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ChaincodeData {
    /// The name of the chaincode.
    #[prost(string, tag = "1")]
    pub name: String,
    /// The instantiated version.
    #[prost(string, tag = "2")]
    pub version: String,
    /// The name of the endorsement plugin.
    #[prost(string, tag = "3")]
    pub escc: String,
    /// The name of the validation plugin.
    #[prost(string, tag = "4")]
    pub vscc: String,
    /// The endorsement policy.
    #[prost(message, optional, tag = "5")]
    pub policy: Option<SignaturePolicyEnvelope>,
    /// The hashes of the code.
    #[prost(bytes = "vec", tag = "6")]
    pub data: Vec<u8>,
    /// The hash of the package. It differs between peers that installed different code.
    #[prost(bytes = "vec", tag = "7")]
    pub id: Vec<u8>,
    /// The policy that controls who may instantiate the chaincode.
    #[prost(message, optional, tag = "8")]
    pub instantiation_policy: Option<SignaturePolicyEnvelope>,
}

/// Result of lscc `getchaincodes` and `getinstalledchaincodes`.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ChaincodeQueryResponse {
    /// One entry for each chaincode.
    #[prost(message, repeated, tag = "1")]
    pub chaincodes: Vec<ChaincodeInfo>,
}

/// A Fabric 1.x chaincode.
#[derive(Clone, PartialEq, Eq, ::prost::Message)]
pub struct ChaincodeInfo {
    /// The name of the chaincode.
    #[prost(string, tag = "1")]
    pub name: String,
    /// The version of the chaincode.
    #[prost(string, tag = "2")]
    pub version: String,
    /// The source path that the package was built from.
    #[prost(string, tag = "3")]
    pub path: String,
    /// The arguments of `Init`. Set only for an instantiated chaincode.
    #[prost(string, tag = "4")]
    pub input: String,
    /// The name of the endorsement plugin.
    #[prost(string, tag = "5")]
    pub escc: String,
    /// The name of the validation plugin.
    #[prost(string, tag = "6")]
    pub vscc: String,
    /// The hash of the package.
    #[prost(bytes = "vec", tag = "7")]
    pub id: Vec<u8>,
}
