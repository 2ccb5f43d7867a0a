//! Builds signed proposals, which call user or system chaincodes.
//!
//! Proposals match the output of Fabric's own client. The version and epoch are 0. The header type is 3 (endorser transaction), except
//! that a channel join uses type 1 (config).
//!
//! The transaction ID is the SHA-256 hash of the nonce and creator, and peers verify it. Peers also verify the signer against the
//! channel's MSPs, or against their local MSP if the proposal names no channel.

pub mod arguments;
pub mod legacy;
pub mod lifecycle;
pub mod system;
#[cfg(test)]
mod tests;

use std::collections::BTreeMap;

use fabric_proto::common::{ChannelHeader, Header, HeaderType, SignatureHeader, Timestamp};
use fabric_proto::peer::{
    ChaincodeHeaderExtension, ChaincodeId, ChaincodeInput, ChaincodeInvocationSpec,
    ChaincodeProposalPayload, ChaincodeSpec, ChaincodeType, Proposal, ProposalResponse, Response,
    SignedProposal,
};
use fabric_proto::{Message, Signer};
use sha2::{Digest as _, Sha256};
use thiserror::Error;

use crate::failure::{self, Verdict};
use crate::grpc::{self, FrameError};

/// The conventional length of a nonce, in bytes.
pub const NONCE: usize = 24;

/// A call to a chaincode.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Call {
    /// The name of the channel. It is empty for a call that concerns only the peer itself. Peers do not endorse such calls.
    pub channel: String,
    /// The name of the chaincode.
    pub chaincode: String,
    /// The function name, followed by its arguments.
    pub args: Vec<Vec<u8>>,
    /// The transient data, which is private input for the chaincode.
    pub transient: BTreeMap<String, Vec<u8>>,
    /// Whether this call initializes a chaincode that has `init_required` set.
    pub is_init: bool,
    /// The chaincode type that Fabric's own client sends for this call. Peers ignore it.
    pub kind: ChaincodeType,
    /// The type in the channel header.
    pub header: HeaderType,
}

impl Call {
    /// Creates a call to a user chaincode, for either a transaction or a query.
    pub fn new(channel: &str, chaincode: &str, args: Vec<Vec<u8>>) -> Self {
        Self {
            channel: channel.to_owned(),
            chaincode: chaincode.to_owned(),
            args,
            transient: BTreeMap::new(),
            is_init: false,
            kind: ChaincodeType::Golang,
            header: HeaderType::EndorserTransaction,
        }
    }
}

/// The nonce and time that make a message unique. The caller supplies them, because this crate has no clock or random number generator.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Stamp {
    /// Random bytes that must never be reused.
    pub nonce: [u8; NONCE],
    /// The current time. Nodes reject a Deliver request if this time differs from their clock by more than 15 minutes. Since Fabric 3.1,
    /// the same limit applies to proposals.
    pub time: Timestamp,
    /// The SHA-256 hash of the client's DER-encoded TLS certificate. Only Deliver requests over mutual TLS need it.
    pub tls_cert_hash: Option<[u8; 32]>,
}

/// A signed proposal that can be sent to any number of peers.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct PreparedProposal {
    /// The ID that the resulting transaction will have.
    pub tx_id: String,
    /// The name of the channel, or empty if the call names no channel.
    pub channel: String,
    /// The channel header and signature header, exactly as they were signed.
    pub header: Header,
    /// Encoded [`ChaincodeInvocationSpec`].
    pub input: Vec<u8>,
    /// The proposal with its signature.
    pub signed: SignedProposal,
}

impl PreparedProposal {
    /// Returns the request body for `Endorser/ProcessProposal`.
    pub fn body(&self) -> Vec<u8> {
        grpc::frame(&self.signed.encode_to_vec())
    }

    /// Returns the payload without its transient map, as it appears in a transaction.
    pub fn public_payload(&self) -> Vec<u8> {
        ChaincodeProposalPayload {
            input: self.input.clone(),
            transient_map: BTreeMap::new(),
        }
        .encode_to_vec()
    }

    /// Returns the proposal hash that each endorser includes in its response.
    pub fn hash(&self) -> [u8; 32] {
        Sha256::new()
            .chain_update(&self.header.channel_header)
            .chain_update(&self.header.signature_header)
            .chain_update(self.public_payload())
            .finalize()
            .into()
    }
}

/// Computes the transaction ID from a nonce and a creator.
pub fn tx_id(nonce: &[u8], creator: &[u8]) -> String {
    hex::encode(
        Sha256::new()
            .chain_update(nonce)
            .chain_update(creator)
            .finalize(),
    )
}

/// Builds and signs the proposal for a call.
pub fn prepare(call: &Call, signer: &dyn Signer, stamp: &Stamp) -> PreparedProposal {
    let creator = signer.creator();
    let tx_id = tx_id(&stamp.nonce, &creator);
    let chaincode = ChaincodeId {
        name: call.chaincode.clone(),
        ..ChaincodeId::default()
    };
    let channel_header = ChannelHeader {
        r#type: call.header as i32,
        timestamp: Some(stamp.time.clone()),
        channel_id: call.channel.clone(),
        tx_id: tx_id.clone(),
        extension: ChaincodeHeaderExtension {
            chaincode_id: Some(chaincode.clone()),
        }
        .encode_to_vec(),
        tls_cert_hash: stamp.tls_cert_hash.map(Vec::from).unwrap_or_default(),
        ..ChannelHeader::default()
    };
    let header = Header {
        channel_header: channel_header.encode_to_vec(),
        signature_header: SignatureHeader {
            creator,
            nonce: stamp.nonce.to_vec(),
        }
        .encode_to_vec(),
    };
    let input = ChaincodeInvocationSpec {
        chaincode_spec: Some(ChaincodeSpec {
            r#type: call.kind as i32,
            chaincode_id: Some(chaincode),
            input: Some(ChaincodeInput {
                args: call.args.clone(),
                is_init: call.is_init,
                ..ChaincodeInput::default()
            }),
            timeout: 0,
        }),
    }
    .encode_to_vec();
    let proposal_bytes = Proposal {
        header: header.encode_to_vec(),
        payload: ChaincodeProposalPayload {
            input: input.clone(),
            transient_map: call.transient.clone(),
        }
        .encode_to_vec(),
        extension: Vec::new(),
    }
    .encode_to_vec();
    let signature = signer.sign(&proposal_bytes);
    PreparedProposal {
        tx_id,
        channel: call.channel.clone(),
        header,
        input,
        signed: SignedProposal {
            proposal_bytes,
            signature,
        },
    }
}

/// An error from reading a proposal response.
#[derive(Debug, Error)]
pub enum AnswerError {
    /// The body is not exactly one gRPC message.
    #[error("the peer's proposal response is malformed")]
    Frame(#[source] FrameError),
    /// The message cannot be decoded.
    #[error("cannot decode the peer's {what}")]
    Decode {
        /// The name of the message type.
        what: &'static str,
        /// The decoding error.
        #[source]
        source: fabric_proto::prost::DecodeError,
    },
    /// The message has no `response` field.
    #[error(
        "the proposal response has no `response` field; check that the address belongs to a peer"
    )]
    Empty,
    /// The peer or the chaincode rejected the proposal.
    #[error(transparent)]
    Refused(#[from] Refusal),
}

impl AnswerError {
    /// Returns how the caller should handle the error.
    pub fn verdict(&self) -> Verdict {
        match self {
            Self::Refused(refusal) => refusal.verdict(),
            _ => Verdict::GiveUp,
        }
    }
}

/// An error response from a peer or a chaincode.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("status {status}: {message}")]
pub struct Refusal {
    /// The status code, usually 500. The lifecycle returns 404 for unknown objects, and chaincodes may use any code of 400 or higher.
    pub status: i32,
    /// The error message.
    pub message: String,
}

impl Refusal {
    /// Returns how the caller should handle the error. This relies on the message, because peers have no status code for temporary
    /// errors.
    pub fn verdict(&self) -> Verdict {
        failure::known_error(&self.message).map_or(
            if self.status == 404 {
                Verdict::Absent
            } else {
                Verdict::GiveUp
            },
            |known| known.verdict,
        )
    }

    /// Returns an explanation for users, if the error is a known one.
    pub fn explanation(&self) -> Option<&'static str> {
        failure::known_error(&self.message).map(|known| known.explanation)
    }
}

/// Decodes a response body. Check the gRPC status of the call first.
pub fn read_answer(body: &[u8]) -> Result<ProposalResponse, AnswerError> {
    let message = grpc::single_message(body, grpc::MAX_MESSAGE).map_err(AnswerError::Frame)?;
    decode("ProposalResponse", message)
}

/// Returns the chaincode's response, or fails if its status is an error. A status from 200 to 399 means success. So does status 0, which
/// Fabric 1.x returns for a channel join.
pub fn success(answer: &ProposalResponse) -> Result<&Response, AnswerError> {
    let response = answer.response.as_ref().ok_or(AnswerError::Empty)?;
    if response.status == 0 || (200..400).contains(&response.status) {
        Ok(response)
    } else {
        Err(AnswerError::Refused(Refusal {
            status: response.status,
            message: response.message.clone(),
        }))
    }
}

/// Decodes the result of a query or lifecycle call as `T`. Fails if the call was rejected or the result is malformed.
pub fn result<T: Message + Default>(answer: &ProposalResponse) -> Result<T, AnswerError> {
    decode("result", &success(answer)?.payload)
}

fn decode<T: Message + Default>(what: &'static str, bytes: &[u8]) -> Result<T, AnswerError> {
    T::decode(bytes).map_err(|source| AnswerError::Decode { what, source })
}
