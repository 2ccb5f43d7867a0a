//! Calls to `lscc`, the system chaincode for the Fabric 1.x lifecycle. It was removed in Fabric 3.0.
//!
//! An install applies to one peer. A deploy (instantiate) or an upgrade is a single channel transaction that applies to all
//! organizations.

use fabric_proto::Message;
use fabric_proto::peer::{
    ChaincodeDeploymentSpec, ChaincodeId, ChaincodeInput, ChaincodeSpec, ChaincodeType,
    CollectionConfigPackage,
};
use fabric_proto::policies::SignaturePolicyEnvelope;

use super::Call;

/// A Fabric 1.x chaincode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct LegacyChaincode {
    /// The name of the chaincode.
    pub name: String,
    /// The version, which is part of the installed package's name.
    pub version: String,
    /// The import path of the code, relative to `src` in the archive.
    pub path: String,
    /// The language of the source code.
    pub language: ChaincodeType,
}

impl LegacyChaincode {
    fn spec(&self, args: &[Vec<u8>], code: &[u8]) -> Vec<u8> {
        ChaincodeDeploymentSpec {
            chaincode_spec: Some(ChaincodeSpec {
                r#type: self.language as i32,
                chaincode_id: Some(ChaincodeId {
                    path: self.path.clone(),
                    name: self.name.clone(),
                    version: self.version.clone(),
                }),
                input: Some(ChaincodeInput {
                    args: args.to_vec(),
                    ..ChaincodeInput::default()
                }),
                timeout: 0,
            }),
            code_package: code.to_vec(),
            exec_env: 0,
        }
        .encode_to_vec()
    }
}

fn call(channel: &str, args: Vec<Vec<u8>>) -> Call {
    Call::new(channel, "lscc", args)
}

/// Builds a call that installs code on a peer, which responds with `OK`.
///
/// `code` is a gzipped tar archive with the sources under `src/<path>`. All peers must receive the same bytes, because they compare
/// hashes when they endorse.
pub fn install(chaincode: &LegacyChaincode, code: &[u8]) -> Call {
    call("", vec![b"install".to_vec(), chaincode.spec(&[], code)])
}

/// The settings for instantiating a Fabric 1.x chaincode.
#[derive(Clone, Debug, Default, PartialEq, Eq)]
pub struct Instantiation {
    /// The arguments of `Init`.
    pub args: Vec<Vec<u8>>,
    /// The endorsement policy. If absent, any member can endorse.
    pub policy: Option<SignaturePolicyEnvelope>,
    /// The private data collections.
    pub collections: Option<CollectionConfigPackage>,
}

fn instantiate(
    function: &str,
    channel: &str,
    chaincode: &LegacyChaincode,
    with: &Instantiation,
) -> Call {
    let policy = with.policy.as_ref().map(Message::encode_to_vec);
    let mut args = vec![
        function.as_bytes().to_vec(),
        channel.as_bytes().to_vec(),
        chaincode.spec(&with.args, &[]),
        policy.unwrap_or_default(),
        b"escc".to_vec(),
        b"vscc".to_vec(),
    ];
    // Append the private data collections as the seventh argument, but only if they are set. A channel without private data support rejects
    // a seventh argument, even an empty one.
    args.extend(with.collections.as_ref().map(Message::encode_to_vec));
    call(channel, args)
}

/// Builds a transaction that instantiates a chaincode on a channel. The result is a
/// [`ChaincodeData`](fabric_proto::peer::ChaincodeData).
pub fn deploy(channel: &str, chaincode: &LegacyChaincode, with: &Instantiation) -> Call {
    instantiate("deploy", channel, chaincode, with)
}

/// Builds a transaction that upgrades a chaincode to another version. The result is the same as for [`deploy`].
pub fn upgrade(channel: &str, chaincode: &LegacyChaincode, with: &Instantiation) -> Call {
    instantiate("upgrade", channel, chaincode, with)
}

/// Builds a query for an instantiated chaincode. The result is a [`ChaincodeData`](fabric_proto::peer::ChaincodeData).
///
/// If the chaincode is not instantiated, the peer returns a 500 error that [`failure`](crate::failure) classifies as `Absent`.
pub fn chaincode_data(channel: &str, name: &str) -> Call {
    let args = [&b"getccdata"[..], channel.as_bytes(), name.as_bytes()];
    call(channel, args.iter().map(|arg| arg.to_vec()).collect())
}

/// Builds a query for all instantiated chaincodes. The result is a
/// [`ChaincodeQueryResponse`](fabric_proto::peer::ChaincodeQueryResponse).
pub fn instantiated(channel: &str) -> Call {
    call(channel, vec![b"getchaincodes".to_vec()])
}

/// Builds a query for the chaincodes installed on a peer. The result is a
/// [`ChaincodeQueryResponse`](fabric_proto::peer::ChaincodeQueryResponse).
pub fn installed() -> Call {
    call("", vec![b"getinstalledchaincodes".to_vec()])
}
