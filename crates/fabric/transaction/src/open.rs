//! Decodes proposals and transactions from other parties, and runs the checks that need no channel config.
//!
//! The checks ensure that the ID matches the nonce and creator, that all parts name the same chaincode, and that there is no transient
//! data. The caller must verify the signatures. For endorsements, use
//! [`combine_endorsements`](crate::endorsement::combine_endorsements).

use fabric_proto::Message;
use fabric_proto::common::{
    ChannelHeader, Envelope, Header, HeaderType, Payload, SignatureHeader, Timestamp,
};
use fabric_proto::peer::{
    ChaincodeAction, ChaincodeActionPayload, ChaincodeHeaderExtension, ChaincodeInvocationSpec,
    ChaincodeProposalPayload, Proposal, ProposalResponse, ProposalResponsePayload, SignedProposal,
    Transaction,
};
use thiserror::Error;

use crate::proposal::{PreparedProposal, tx_id};

/// An error from decoding a proposal or a transaction.
#[derive(Debug, Error)]
pub enum OpenError {
    /// A nested message cannot be decoded.
    #[error("its {what} cannot be decoded")]
    Decode {
        /// The name of the message type.
        what: &'static str,
        /// The decoding error.
        #[source]
        source: fabric_proto::prost::DecodeError,
    },
    /// A required part is missing.
    #[error("it has no {0}")]
    Missing(&'static str),
    /// The header type is not an endorser transaction.
    #[error("its header has type {0}, expected 3 (ENDORSER_TRANSACTION)")]
    Type(i32),
    /// The transaction ID does not match the nonce and creator.
    #[error("its ID is {found}, expected {expected} (the hash of its nonce and creator)")]
    Id {
        /// The ID in the header.
        found: String,
        /// The hash of the nonce and creator.
        expected: String,
    },
    /// The header and the input name different chaincodes.
    #[error("its header specifies chaincode `{header}`, but its input specifies `{input}`")]
    Chaincode {
        /// The chaincode named in the header.
        header: String,
        /// The chaincode named in the input.
        input: String,
    },
    /// The proposal contains transient data, which is private. A proposal file must not contain such data, because anyone with the file
    /// could read it.
    #[error("it contains private data (a transient map), which must not be stored in a file")]
    Private,
    /// The transaction does not have exactly one action.
    #[error("it has {0} actions, expected 1")]
    Actions(usize),
    /// The transaction's action was created for a different proposal than the transaction's header.
    #[error("its action and its header belong to different proposals")]
    Action,
}

/// The chaincode invocation in a proposal.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Invocation {
    /// The name of the chaincode.
    pub chaincode: String,
    /// The function name, followed by its arguments.
    pub args: Vec<Vec<u8>>,
    /// Whether this call initializes the chaincode.
    pub is_init: bool,
}

fn decode<T: Message + Default>(what: &'static str, bytes: &[u8]) -> Result<T, OpenError> {
    T::decode(bytes).map_err(|source| OpenError::Decode { what, source })
}

impl PreparedProposal {
    /// Decodes a signed proposal. Fails if a part is missing or malformed, or if the parts are inconsistent.
    pub fn open(signed: &SignedProposal) -> Result<Self, OpenError> {
        let proposal: Proposal = decode("Proposal", &signed.proposal_bytes)?;
        let header: Header = decode("Header", &proposal.header)?;
        let payload: ChaincodeProposalPayload =
            decode("ChaincodeProposalPayload", &proposal.payload)?;
        Self::of(header, payload, signed.clone())
    }

    fn of(
        header: Header,
        payload: ChaincodeProposalPayload,
        signed: SignedProposal,
    ) -> Result<Self, OpenError> {
        if !payload.transient_map.is_empty() {
            return Err(OpenError::Private);
        }
        let channel: ChannelHeader = decode("ChannelHeader", &header.channel_header)?;
        let signature: SignatureHeader = decode("SignatureHeader", &header.signature_header)?;
        if channel.r#type != HeaderType::EndorserTransaction as i32 {
            return Err(OpenError::Type(channel.r#type));
        }
        let expected = tx_id(&signature.nonce, &signature.creator);
        if channel.tx_id != expected {
            return Err(OpenError::Id {
                found: channel.tx_id,
                expected,
            });
        }
        let extension: ChaincodeHeaderExtension =
            decode("ChaincodeHeaderExtension", &channel.extension)?;
        let named = extension.chaincode_id.unwrap_or_default().name;
        let prepared = Self {
            tx_id: channel.tx_id,
            channel: channel.channel_id,
            header,
            input: payload.input,
            signed,
        };
        let called = prepared.invocation()?.chaincode;
        if named != called {
            return Err(OpenError::Chaincode {
                header: named,
                input: called,
            });
        }
        Ok(prepared)
    }

    /// Decodes the chaincode invocation. Fails if the input is malformed.
    pub fn invocation(&self) -> Result<Invocation, OpenError> {
        let spec: ChaincodeInvocationSpec = decode("ChaincodeInvocationSpec", &self.input)?;
        let spec = spec
            .chaincode_spec
            .ok_or(OpenError::Missing("ChaincodeSpec"))?;
        let input = spec.input.ok_or(OpenError::Missing("ChaincodeInput"))?;
        Ok(Invocation {
            chaincode: spec.chaincode_id.unwrap_or_default().name,
            args: input.args,
            is_init: input.is_init,
        })
    }

    /// Returns the encoded identity of the proposal's creator. Fails if the header is malformed.
    pub fn creator(&self) -> Result<Vec<u8>, OpenError> {
        let header: SignatureHeader = decode("SignatureHeader", &self.header.signature_header)?;
        Ok(header.creator)
    }

    /// Returns the time when the proposal was created. Fails if the header is malformed or has no timestamp.
    pub fn time(&self) -> Result<Timestamp, OpenError> {
        let header: ChannelHeader = decode("ChannelHeader", &self.header.channel_header)?;
        header.timestamp.ok_or(OpenError::Missing("timestamp"))
    }
}

/// Decodes a transaction envelope. Returns the original proposal, and one proposal response for each endorsement. The returned proposal is
/// unsigned, because a transaction does not contain the proposal's signature.
///
/// Fails in the same cases as [`PreparedProposal::open`].
pub fn transaction(
    envelope: &Envelope,
) -> Result<(PreparedProposal, Vec<ProposalResponse>), OpenError> {
    let payload: Payload = decode("Payload", &envelope.payload)?;
    let header = payload.header.ok_or(OpenError::Missing("Header"))?;
    let channel: ChannelHeader = decode("ChannelHeader", &header.channel_header)?;
    if channel.r#type != HeaderType::EndorserTransaction as i32 {
        return Err(OpenError::Type(channel.r#type));
    }
    let transaction: Transaction = decode("Transaction", &payload.data)?;
    let [action] = transaction.actions.as_slice() else {
        return Err(OpenError::Actions(transaction.actions.len()));
    };
    if action.header != header.signature_header {
        return Err(OpenError::Action);
    }
    let action: ChaincodeActionPayload = decode("ChaincodeActionPayload", &action.payload)?;
    let proposed: ChaincodeProposalPayload = decode(
        "ChaincodeProposalPayload",
        &action.chaincode_proposal_payload,
    )?;
    let endorsed = action
        .action
        .ok_or(OpenError::Missing("ChaincodeEndorsedAction"))?;
    let outcome: ProposalResponsePayload = decode(
        "ProposalResponsePayload",
        &endorsed.proposal_response_payload,
    )?;
    let outcome: ChaincodeAction = decode("ChaincodeAction", &outcome.extension)?;
    let prepared = PreparedProposal::of(header, proposed, SignedProposal::default())?;
    if prepared.public_payload() != action.chaincode_proposal_payload {
        return Err(OpenError::Action);
    }
    let responses = endorsed.endorsements.into_iter();
    let responses = responses.map(|endorsement| ProposalResponse {
        version: 1,
        timestamp: None,
        response: outcome.response.clone(),
        payload: endorsed.proposal_response_payload.clone(),
        endorsement: Some(endorsement),
    });
    Ok((prepared, responses.collect()))
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use fabric_proto::Signer as _;
    use fabric_proto::peer::{Endorsement, Response};

    use super::*;
    use crate::endorsement::{Endorsed, Reply, combine_endorsements};
    use crate::proposal::{Call, prepare};
    use crate::test_signer::{TestSigner, stamp};
    use crate::transaction::assemble;

    fn prepared(transient: bool) -> PreparedProposal {
        let mut call = Call::new("mychannel", "kv", vec![b"put".to_vec(), b"k".to_vec()]);
        if transient {
            call.transient = BTreeMap::from([("k".to_owned(), b"secret".to_vec())]);
        }
        prepare(&call, &TestSigner::new(1), &stamp(1))
    }

    fn endorsed(prepared: &PreparedProposal) -> Endorsed {
        let action = ChaincodeAction {
            response: Some(Response {
                status: 200,
                payload: b"ok".to_vec(),
                ..Response::default()
            }),
            ..ChaincodeAction::default()
        };
        let payload = ProposalResponsePayload {
            proposal_hash: prepared.hash().to_vec(),
            extension: action.encode_to_vec(),
        };
        let endorsement = |number| Endorsement {
            endorser: vec![number],
            signature: vec![number],
        };
        Endorsed {
            payload: payload.encode_to_vec(),
            endorsements: vec![endorsement(2), endorsement(3)],
            result: b"ok".to_vec(),
        }
    }

    #[test]
    fn what_is_signed_opens_as_it_was_made() {
        let made = prepared(false);
        assert_eq!(PreparedProposal::open(&made.signed).unwrap(), made);
        let call = made.invocation().unwrap();
        assert_eq!(call.args, [b"put".to_vec(), b"k".to_vec()]);
        assert_eq!((call.chaincode.as_str(), call.is_init), ("kv", false));
        assert_eq!(made.creator().unwrap(), TestSigner::new(1).creator());
        assert_eq!(made.time().unwrap(), stamp(1).time);
    }

    #[test]
    fn a_transaction_opens_into_what_it_was_put_together_of() {
        let made = prepared(true);
        let endorsed = endorsed(&made);
        let envelope = assemble(&made, &endorsed, &TestSigner::new(1)).unwrap();
        let (opened, responses) = transaction(&envelope).unwrap();
        assert_eq!(opened.hash(), made.hash());
        assert_eq!(
            (opened.tx_id, opened.channel),
            (made.tx_id.clone(), made.channel.clone())
        );
        let replies: Vec<Reply> = responses
            .into_iter()
            .map(|answer| Reply {
                peer: "p".to_owned(),
                answer,
            })
            .collect();
        let again = combine_endorsements(&made, &replies, |_, _, _| true).unwrap();
        assert_eq!(again, endorsed);
    }

    #[test]
    fn parts_that_do_not_fit_are_refused() {
        // A proposal may carry transient data, but a proposal file must not.
        let private = PreparedProposal::open(&prepared(true).signed).unwrap_err();
        assert!(matches!(private, OpenError::Private), "{private}");
        let changed = |change: &dyn Fn(&mut ChannelHeader)| {
            let mut proposal =
                Proposal::decode(prepared(false).signed.proposal_bytes.as_slice()).unwrap();
            let mut header = Header::decode(proposal.header.as_slice()).unwrap();
            let mut channel = ChannelHeader::decode(header.channel_header.as_slice()).unwrap();
            change(&mut channel);
            header.channel_header = channel.encode_to_vec();
            proposal.header = header.encode_to_vec();
            PreparedProposal::open(&SignedProposal {
                proposal_bytes: proposal.encode_to_vec(),
                signature: Vec::new(),
            })
        };
        assert!(changed(&|_| ()).is_ok());
        let id = changed(&|header| header.tx_id = "00".to_owned());
        assert!(matches!(id, Err(OpenError::Id { .. })), "{id:?}");
        let kind = changed(&|header| header.r#type = 1);
        assert!(matches!(kind, Err(OpenError::Type(1))), "{kind:?}");
        let other = changed(&|header| header.extension.clear());
        assert!(
            matches!(other, Err(OpenError::Chaincode { .. })),
            "{other:?}"
        );

        let made = prepared(false);
        let envelope = assemble(&made, &endorsed(&made), &TestSigner::new(1)).unwrap();
        let mut payload = Payload::decode(envelope.payload.as_slice()).unwrap();
        let mut all = Transaction::decode(payload.data.as_slice()).unwrap();
        all.actions[0].header.push(0);
        payload.data = all.encode_to_vec();
        let envelope = Envelope {
            payload: payload.encode_to_vec(),
            signature: Vec::new(),
        };
        let action = transaction(&envelope);
        assert!(matches!(action, Err(OpenError::Action)), "{action:?}");
    }
}
