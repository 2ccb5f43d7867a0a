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

/// Longest time between a message and the clock of a node, in milliseconds.
pub const WINDOW: u64 = 15 * 60 * 1000;

/// A decoded envelope. Its signature is not verified.
#[derive(Debug, Clone)]
pub struct DecodedEnvelope {
    /// The channel header: type, channel and transaction id.
    pub channel: ChannelHeader,
    /// The signature header: creator and nonce.
    pub signature: SignatureHeader,
    /// Both headers as they are signed.
    pub header: Header,
    /// The message inside.
    pub data: Vec<u8>,
}

/// Decodes the layers of an envelope.
pub fn decode_envelope(envelope: &Envelope) -> Result<DecodedEnvelope, String> {
    let payload =
        Payload::decode(envelope.payload.as_slice()).map_err(|it| format!("payload: {it}"))?;
    let header = payload.header.ok_or("envelope has no header")?;
    Ok(DecodedEnvelope {
        channel: ChannelHeader::decode(header.channel_header.as_slice())
            .map_err(|it| format!("channel header: {it}"))?,
        signature: SignatureHeader::decode(header.signature_header.as_slice())
            .map_err(|it| format!("signature header: {it}"))?,
        data: payload.data,
        header,
    })
}

/// Checks that the time of a message is within 15 minutes of the node's clock. Nodes do so before they deliver blocks, and from
/// 3.1 on before they endorse.
/// Orderers accept transactions of any age.
pub fn check_timestamp(time: Option<&Timestamp>, now_ms: u64) -> Result<(), String> {
    let time = time.ok_or("channel header has no timestamp")?;
    let said = u64::try_from(time.seconds)
        .ok()
        .and_then(|it| it.checked_mul(1000))
        .ok_or("timestamp is not one")?
        .saturating_add(u64::try_from(time.nanos).unwrap_or(0) / 1_000_000);
    if said.abs_diff(now_ms) > WINDOW {
        return Err(format!(
            "envelope timestamp {said} is more than 15m0s apart from current server time {now_ms}"
        ));
    }
    Ok(())
}

/// Checks that the id of a transaction is the hash of its nonce and creator.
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
    /// The channel header: type, channel and transaction id.
    pub channel: ChannelHeader,
    /// The signature header: creator and nonce.
    pub signature: SignatureHeader,
    /// Name of the chaincode.
    pub chaincode: String,
    /// Function and arguments.
    pub input: ChaincodeInput,
    /// The hash that endorsers sign.
    pub hash: Vec<u8>,
}

/// The hash of a proposal: of both headers, and of the payload without private input.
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

/// The chaincode and its input in a proposal's payload.
pub fn invocation(payload: &ChaincodeProposalPayload) -> Result<(String, ChaincodeInput), String> {
    let spec = ChaincodeInvocationSpec::decode(payload.input.as_slice())
        .map_err(|it| format!("invocation: {it}"))?
        .chaincode_spec
        .ok_or("invocation has no spec")?;
    let name = spec.chaincode_id.ok_or("spec names no chaincode")?.name;
    Ok((name, spec.input.ok_or("spec has no input")?))
}

/// Decodes the layers of a proposal.
pub fn decode_proposal(signed: &SignedProposal) -> Result<DecodedProposal, String> {
    let proposal = Proposal::decode(signed.proposal_bytes.as_slice())
        .map_err(|it| format!("proposal: {it}"))?;
    let header =
        Header::decode(proposal.header.as_slice()).map_err(|it| format!("header: {it}"))?;
    let channel = ChannelHeader::decode(header.channel_header.as_slice())
        .map_err(|it| format!("channel header: {it}"))?;
    let kinds = [
        HeaderType::EndorserTransaction as i32,
        HeaderType::Config as i32,
    ];
    if !kinds.contains(&channel.r#type) {
        return Err(format!("invalid header type {}", channel.r#type));
    }
    let signature = SignatureHeader::decode(header.signature_header.as_slice())
        .map_err(|it| format!("signature header: {it}"))?;
    check_tx_id(&channel, &signature)?;
    let payload = ChaincodeProposalPayload::decode(proposal.payload.as_slice())
        .map_err(|it| format!("proposal payload: {it}"))?;
    let (chaincode, input) = invocation(&payload)?;
    let extension = ChaincodeHeaderExtension::decode(channel.extension.as_slice())
        .map_err(|it| format!("extension: {it}"))?;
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

/// Counters of what the model verified and refused, for the assertions of tests.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Audit {
    /// Number of valid signatures of envelopes, proposals, config updates and endorsements.
    pub verified: u64,
    /// How often each definition was committed: by channel, chaincode and sequence.
    pub raised: std::collections::BTreeMap<(String, String, i64), u64>,
    /// How often each channel was created.
    pub created: std::collections::BTreeMap<String, u64>,
    /// Invalid transactions in blocks: channel, id and validation code. Copies of a valid envelope count in `duplicates`.
    pub invalid: Vec<(String, String, i32)>,
    /// Number of envelopes that are in a block a second time, byte for byte. That is harmless.
    pub duplicates: u64,
    /// Messages that were refused because they broke a rule, with the node that refused.
    pub refusals: Vec<String>,
    /// If set, records the peer and the transaction ID of each proposal.
    pub proposals: Option<Vec<(String, String)>>,
}

impl Audit {
    /// A description of the audit, if it shows a fault of the client: an invalid transaction, a refusal, a definition that was
    /// committed twice, a channel that was created twice, or no verified signature at all. None when all is well.
    pub fn fault(&self) -> Option<String> {
        let once = self.raised.values().chain(self.created.values());
        // A config update that is sent again after its answer was lost is outdated, which is no fault.
        let mut refused = self
            .refusals
            .iter()
            .filter(|it| !it.contains("error applying config update to existing channel"));
        let clean = self.invalid.is_empty()
            && refused.next().is_none()
            && once.into_iter().all(|it| *it == 1)
            && self.verified > 0;
        (!clean).then(|| format!("{self:#?}"))
    }

    /// Verifies the signature of an identity, and counts it.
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
