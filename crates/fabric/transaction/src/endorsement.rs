//! Checks that the endorsers of a proposal returned the same result, and that their signatures are valid.

use std::collections::BTreeSet;

use fabric_proto::Message;
use fabric_proto::peer::{ChaincodeAction, Endorsement, ProposalResponse, ProposalResponsePayload};
use thiserror::Error;

use crate::failure::Verdict;
use crate::proposal::{AnswerError, PreparedProposal, success};

/// One peer's response to a proposal.
#[derive(Clone, Debug, PartialEq)]
pub struct Reply {
    /// The name of the peer, for error messages.
    pub peer: String,
    /// The peer's response.
    pub answer: ProposalResponse,
}

/// The result that all endorsers of a proposal agree on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Endorsed {
    /// The encoded [`ProposalResponsePayload`], which is the same for all endorsers.
    pub payload: Vec<u8>,
    /// One endorsement per endorser, in the order of the replies.
    pub endorsements: Vec<Endorsement>,
    /// The data that the chaincode returned.
    pub result: Vec<u8>,
}

/// The reason why the responses cannot form a transaction.
#[derive(Debug, Error)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum EndorsementError {
    /// The list of replies is empty.
    #[error("no endorsements: expected a response from at least one peer")]
    None,
    /// A peer or the chaincode rejected the proposal.
    #[error("peer {peer} did not endorse the proposal")]
    Refused {
        peer: String,
        #[source]
        source: AnswerError,
    },
    /// The call succeeded, but the response has no endorsement. Peers do not endorse a proposal that names no channel.
    #[error("peer {peer} responded without an endorsement: only calls on a channel are endorsed")]
    Unsigned { peer: String },
    /// The response belongs to another proposal.
    #[error("peer {peer} endorsed a different proposal: the proposal hash does not match")]
    Hash { peer: String },
    /// The result cannot be decoded.
    #[error("cannot decode the result that peer {peer} endorsed")]
    Malformed {
        peer: String,
        #[source]
        source: fabric_proto::prost::DecodeError,
    },
    /// Two peers returned different results.
    #[error("peer {peer} differs from peer {other} in {parts}")]
    Differs {
        /// The peer whose result differs.
        peer: String,
        /// The peer that sent the first reply in the list. All other replies are compared with that reply.
        other: String,
        /// The parts of the result that differ.
        parts: String,
    },
    /// An endorsement signature is invalid.
    #[error("the endorsement signature of peer {peer} is invalid")]
    Signature { peer: String },
}

impl EndorsementError {
    /// Returns how the caller should handle the error. Differing results can be temporary, because peers may have different ledger
    /// heights. With a nondeterministic chaincode, however, the results differ on every retry.
    pub fn verdict(&self) -> Verdict {
        match self {
            Self::Refused { source, .. } => source.verdict(),
            Self::Differs { .. } => Verdict::TryAgain,
            _ => Verdict::GiveUp,
        }
    }
}

/// Checks that all replies endorse the proposal (`prepared`) with the same result and a valid signature. The error names the first peer
/// whose reply fails the check.
///
/// `verify` receives an endorser's encoded identity, the message and the signature. It returns whether that identity signed the
/// message.
pub fn combine_endorsements(
    prepared: &PreparedProposal,
    replies: &[Reply],
    mut verify: impl FnMut(&[u8], &[u8], &[u8]) -> bool,
) -> Result<Endorsed, EndorsementError> {
    let mut endorsed: Option<(&str, Endorsed)> = None;
    let mut endorsers = BTreeSet::new();
    for Reply { peer, answer } in replies {
        let response = success(answer).map_err(|source| EndorsementError::Refused {
            peer: peer.clone(),
            source,
        })?;
        let endorsement = answer
            .endorsement
            .as_ref()
            .ok_or_else(|| EndorsementError::Unsigned { peer: peer.clone() })?;
        let payload = payload(peer, &answer.payload)?;
        if payload.proposal_hash != prepared.hash() {
            return Err(EndorsementError::Hash { peer: peer.clone() });
        }
        let message = [answer.payload.as_slice(), &endorsement.endorser].concat();
        if !verify(&endorsement.endorser, &message, &endorsement.signature) {
            return Err(EndorsementError::Signature { peer: peer.clone() });
        }
        match &mut endorsed {
            None => {
                endorsed = Some((
                    peer,
                    Endorsed {
                        payload: answer.payload.clone(),
                        endorsements: Vec::new(),
                        result: response.payload.clone(),
                    },
                ));
            }
            Some((first, endorsed)) if endorsed.payload != answer.payload => {
                return Err(EndorsementError::Differs {
                    peer: peer.clone(),
                    other: (*first).to_owned(),
                    parts: differences(first, &endorsed.payload, peer, &answer.payload)?,
                });
            }
            Some(_) => {}
        }
        // Add only one endorsement per endorser, even if an endorser replied twice.
        if let Some((_, endorsed)) = &mut endorsed
            && endorsers.insert(&endorsement.endorser)
        {
            endorsed.endorsements.push(endorsement.clone());
        }
    }
    endorsed
        .map(|(_, endorsed)| endorsed)
        .ok_or(EndorsementError::None)
}

fn payload(peer: &str, bytes: &[u8]) -> Result<ProposalResponsePayload, EndorsementError> {
    ProposalResponsePayload::decode(bytes).map_err(|source| EndorsementError::Malformed {
        peer: peer.to_owned(),
        source,
    })
}

/// Lists the parts in which two results differ.
fn differences(
    first: &str,
    theirs: &[u8],
    peer: &str,
    ours: &[u8],
) -> Result<String, EndorsementError> {
    let action = |peer: &str, bytes: &[u8]| {
        let payload = payload(peer, bytes)?;
        ChaincodeAction::decode(payload.extension.as_slice()).map_err(|source| {
            EndorsementError::Malformed {
                peer: peer.to_owned(),
                source,
            }
        })
    };
    let (a, b) = (action(first, theirs)?, action(peer, ours)?);
    let parts: Vec<&str> = [
        (a.results != b.results, "the read-write set"),
        (a.response != b.response, "the chaincode response"),
        (a.events != b.events, "the chaincode event"),
        (a.chaincode_id != b.chaincode_id, "the chaincode version"),
    ]
    .into_iter()
    .filter_map(|(differs, part)| differs.then_some(part))
    .collect();
    Ok(if parts.is_empty() {
        "the encoding of the result".to_owned()
    } else {
        parts.join(", ")
    })
}
