//! Decodes envelopes and proposals, and checks their headers.

use fabric_proto::Message as _;
use fabric_proto::common::{
    ChannelHeader, Envelope, Header, HeaderType, Payload, SignatureHeader, Timestamp,
};
use fabric_proto::peer::{
    ChaincodeHeaderExtension, ChaincodeInput, ChaincodeInvocationSpec, ChaincodeProposalPayload,
    Proposal, SignedProposal,
};
use fabric_transaction::proposal::tx_id;
use sha2::{Digest as _, Sha256};

use super::member::VerifiedIdentity;

/// The maximum difference between a message's timestamp and a node's clock, in milliseconds.
pub const WINDOW: u64 = 15 * 60 * 1000;

/// A decoded envelope. Its signature is not verified.
#[derive(Debug, Clone)]
pub struct DecodedEnvelope {
    /// The channel header: type, channel and transaction ID.
    pub channel: ChannelHeader,
    /// The signature header: creator and nonce.
    pub signature: SignatureHeader,
    /// Both headers, in the encoding that is signed.
    pub header: Header,
    /// The payload data.
    pub data: Vec<u8>,
}

/// Decodes the layers of an envelope.
pub fn decode_envelope(envelope: &Envelope) -> Result<DecodedEnvelope, String> {
    let payload = Payload::decode(envelope.payload.as_slice())
        .map_err(|error| format!("payload: {error}"))?;
    let header = payload.header.ok_or("envelope has no header")?;
    Ok(DecodedEnvelope {
        channel: ChannelHeader::decode(header.channel_header.as_slice())
            .map_err(|error| format!("channel header: {error}"))?,
        signature: SignatureHeader::decode(header.signature_header.as_slice())
            .map_err(|error| format!("signature header: {error}"))?,
        data: payload.data,
        header,
    })
}

/// Checks that a message's timestamp is within 15 minutes of the node's clock.
///
/// Nodes check this before they deliver blocks and, in Fabric 3.1 and later, before they endorse. Orderers accept transactions of any
/// age.
pub fn check_timestamp(time: Option<&Timestamp>, now_ms: u64) -> Result<(), String> {
    let time = time.ok_or("channel header has no timestamp")?;
    let said = u64::try_from(time.seconds)
        .ok()
        .and_then(|seconds| seconds.checked_mul(1000))
        .ok_or("timestamp is not one")?
        .saturating_add(u64::try_from(time.nanos).unwrap_or(0) / 1_000_000);
    if said.abs_diff(now_ms) > WINDOW {
        return Err(format!(
            "envelope timestamp {said} is more than 15m0s apart from current server time {now_ms}"
        ));
    }
    Ok(())
}

/// Checks that a transaction ID is the hash of the nonce and the creator.
pub fn check_tx_id(channel: &ChannelHeader, signature: &SignatureHeader) -> Result<(), String> {
    if signature.nonce.len() < 24 {
        return Err(format!(
            "nonce has {} bytes, expected 24",
            signature.nonce.len()
        ));
    }
    let own = tx_id(&signature.nonce, &signature.creator);
    if channel.tx_id == own {
        Ok(())
    } else {
        Err(format!(
            "invalid txid: {} is not {own}, the hash of nonce and creator",
            channel.tx_id
        ))
    }
}

/// A decoded proposal. Its signature is not verified.
#[derive(Debug, Clone)]
pub struct DecodedProposal {
    /// The channel header: type, channel and transaction ID.
    pub channel: ChannelHeader,
    /// The signature header: creator and nonce.
    pub signature: SignatureHeader,
    /// The name of the chaincode.
    pub chaincode: String,
    /// The function name and arguments.
    pub input: ChaincodeInput,
    /// The hash that endorsers sign.
    pub hash: Vec<u8>,
}

/// Returns the proposal hash, which covers both headers and the payload without transient data.
pub fn proposal_hash(header: &Header, payload: &ChaincodeProposalPayload) -> Vec<u8> {
    let public = ChaincodeProposalPayload {
        input: payload.input.clone(),
        ..ChaincodeProposalPayload::default()
    };
    Sha256::new()
        .chain_update(&header.channel_header)
        .chain_update(&header.signature_header)
        .chain_update(public.encode_to_vec())
        .finalize()
        .to_vec()
}

/// Extracts the chaincode name and input from a proposal's payload.
pub fn invocation(payload: &ChaincodeProposalPayload) -> Result<(String, ChaincodeInput), String> {
    let spec = ChaincodeInvocationSpec::decode(payload.input.as_slice())
        .map_err(|error| format!("invocation: {error}"))?
        .chaincode_spec
        .ok_or("invocation has no spec")?;
    let name = spec.chaincode_id.ok_or("spec names no chaincode")?.name;
    Ok((name, spec.input.ok_or("spec has no input")?))
}

/// Decodes the layers of a proposal.
pub fn decode_proposal(signed: &SignedProposal) -> Result<DecodedProposal, String> {
    let proposal = Proposal::decode(signed.proposal_bytes.as_slice())
        .map_err(|error| format!("proposal: {error}"))?;
    let header =
        Header::decode(proposal.header.as_slice()).map_err(|error| format!("header: {error}"))?;
    let channel = ChannelHeader::decode(header.channel_header.as_slice())
        .map_err(|error| format!("channel header: {error}"))?;
    let kinds = [
        HeaderType::EndorserTransaction as i32,
        HeaderType::Config as i32,
    ];
    if !kinds.contains(&channel.r#type) {
        return Err(format!("invalid header type {}", channel.r#type));
    }
    let signature = SignatureHeader::decode(header.signature_header.as_slice())
        .map_err(|error| format!("signature header: {error}"))?;
    check_tx_id(&channel, &signature)?;
    let payload = ChaincodeProposalPayload::decode(proposal.payload.as_slice())
        .map_err(|error| format!("proposal payload: {error}"))?;
    let (chaincode, input) = invocation(&payload)?;
    let extension = ChaincodeHeaderExtension::decode(channel.extension.as_slice())
        .map_err(|error| format!("extension: {error}"))?;
    let named = extension.chaincode_id.unwrap_or_default().name;
    if named != chaincode {
        return Err(format!(
            "header names chaincode {named}, invocation {chaincode}"
        ));
    }
    Ok(DecodedProposal {
        hash: proposal_hash(&header, &payload),
        channel,
        signature,
        chaincode,
        input,
    })
}

/// Records what the simulator verified and rejected, for test assertions.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Audit {
    /// The number of valid signatures on envelopes, proposals, config updates and endorsements.
    pub verified: u64,
    /// How many times each chaincode definition was committed. The map key is the channel name, the chaincode name and the sequence number.
    pub raised: std::collections::BTreeMap<(String, String, i64), u64>,
    /// How many times each channel was created.
    pub created: std::collections::BTreeMap<String, u64>,
    /// The channel, ID and validation code of each invalid transaction. A second copy of a valid envelope is not listed here, but is
    /// counted in `duplicates`.
    pub invalid: Vec<(String, String, i32)>,
    /// The number of identical envelopes that were ordered a second time. Such duplicates are harmless.
    pub duplicates: u64,
    /// The messages that were rejected for breaking a rule, each with the node that rejected it.
    pub refusals: Vec<String>,
    /// If set, records the peer and the transaction ID of each proposal.
    pub proposals: Option<Vec<(String, String)>>,
}

impl Audit {
    /// Returns a dump of the audit if it shows a client bug, or `None` otherwise.
    ///
    /// A bug is an invalid transaction, a rejected message, a definition committed twice, a channel created twice, or the absence of
    /// any verified signature.
    pub fn fault(&self) -> Option<String> {
        let once = self.raised.values().chain(self.created.values());
        // Ignore config updates that were rejected as outdated. A client resends an update if the response was lost, so such a rejection is
        // not a client bug.
        let mut refused = self.refusals.iter().filter(|refusal| {
            !refusal.contains("error applying config update to existing channel")
        });
        let clean = self.invalid.is_empty()
            && refused.next().is_none()
            && once.into_iter().all(|count| *count == 1)
            && self.verified > 0;
        (!clean).then(|| format!("{self:#?}"))
    }

    /// Verifies that a signature was made by the given identity (`who`), and increments the `verified` counter.
    pub fn verify_signature(
        &mut self,
        who: &VerifiedIdentity,
        message: &[u8],
        signature: &[u8],
    ) -> Result<(), String> {
        who.verify(message, signature)?;
        self.verified += 1;
        Ok(())
    }
}
