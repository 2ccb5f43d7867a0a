//! Reads, merges and verifies files that contain proposals and transactions.
//!
//! A proposal that needs endorsements is stored as a [`ProposedTransaction`]. A transaction that only needs ordering is stored as its
//! signed envelope, in Fabric's wire format. Neither contains a private key or transient data.

use chain_plugin_sdk::{Blob, Diagnostics};
use fabric_channel::block::open_envelope;
use fabric_channel::policy::MemberSet;
use fabric_proto::Message as _;
use fabric_proto::common::{Envelope, HeaderType};
use fabric_proto::msp::SerializedIdentity;
use fabric_proto::peer::{ChaincodeAction, ProposalResponse, ProposalResponsePayload};
use fabric_proto::proposed::ProposedTransaction;
use fabric_service::fault::{refuse, refuse_with};
use fabric_transaction::endorsement::{Endorsed, Reply, combine_endorsements};
use fabric_transaction::open;
use fabric_transaction::proposal::PreparedProposal;

use crate::client::context::Channel;
use crate::client::error::error_chain;
use crate::config::membership::{Member, Membership};
use crate::files::invocation::TransactionKind;

/// The type of a file's contents.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileKind {
    /// A channel config update.
    Change,
    /// A proposal that needs endorsements.
    Proposal,
    /// An endorsed and signed transaction that needs an orderer.
    Transaction,
    /// An unrecognized file.
    Unknown,
}

/// Detects the type of a file's contents.
pub fn file_kind(file: &Blob) -> FileKind {
    let opened = Envelope::decode(file.bytes.as_slice())
        .ok()
        .and_then(|envelope| open_envelope(&envelope).ok());
    match opened.map(|payload| HeaderType::try_from(payload.channel_header.r#type)) {
        Some(Ok(HeaderType::ConfigUpdate)) => FileKind::Change,
        Some(Ok(HeaderType::EndorserTransaction)) => FileKind::Transaction,
        Some(_) => FileKind::Unknown,
        None => match ProposedTransaction::decode(file.bytes.as_slice()) {
            Ok(proposed) if proposed.proposal.is_some() => FileKind::Proposal,
            _ => FileKind::Unknown,
        },
    }
}

/// A proposal with its endorsements.
#[derive(Debug, Clone)]
pub struct Proposed {
    /// The signed proposal.
    pub prepared: PreparedProposal,
    /// The action that the proposal performs.
    pub kind: TransactionKind,
    /// The serialized identity of the creator.
    pub creator: Vec<u8>,
    /// The endorsers' responses.
    pub replies: Vec<Reply>,
    /// See [`ProposedTransaction::sequence`].
    pub sequence: i64,
    /// The signed envelope, if the proposal is already a complete transaction.
    pub envelope: Option<Envelope>,
}

/// The result of verifying a proposal's signatures.
#[derive(Debug)]
pub struct Checked {
    /// The verified creator.
    pub creator: Member,
    /// The organizations that have endorsed.
    pub by: MemberSet,
    /// The endorsed result, or `None` if there are no endorsements.
    pub endorsed: Option<Endorsed>,
}

/// Returns the MSP ID in a serialized identity, without verifying it.
pub fn msp_of(identity: &[u8]) -> String {
    let identity = SerializedIdentity::decode(identity);
    identity.map(|decoded| decoded.mspid).unwrap_or_default()
}

/// Rebuilds an endorser's response, using only the fields that the endorser signed.
/// Anyone could have changed the other fields in the file.
fn signed_reply(answer: ProposalResponse) -> Reply {
    let action = ProposalResponsePayload::decode(answer.payload.as_slice())
        .and_then(|payload| ChaincodeAction::decode(payload.extension.as_slice()));
    let endorser = answer
        .endorsement
        .as_ref()
        .map(|endorsement| endorsement.endorser.as_slice());
    Reply {
        peer: format!("of {}", msp_of(endorser.unwrap_or_default())),
        answer: ProposalResponse {
            version: 1,
            timestamp: None,
            response: action.ok().and_then(|decoded| decoded.response),
            ..answer
        },
    }
}

impl Proposed {
    /// Combines a proposal with its responses. Fails if this kind of call cannot be endorsed through a file.
    pub fn new(
        prepared: PreparedProposal,
        replies: Vec<Reply>,
        sequence: i64,
    ) -> Result<Self, String> {
        let call = prepared.invocation().map_err(|fault| error_chain(&fault))?;
        Ok(Self {
            kind: TransactionKind::read(call)?,
            creator: prepared.creator().map_err(|fault| error_chain(&fault))?,
            prepared,
            replies: replies
                .into_iter()
                .map(|reply| signed_reply(reply.answer))
                .collect(),
            sequence,
            envelope: None,
        })
    }

    /// Serializes the proposal to a file for other parties to endorse.
    pub fn file(&self, name: &str) -> Blob {
        let proposed = ProposedTransaction {
            transaction_id: self.prepared.tx_id.clone(),
            proposal: Some(self.prepared.signed.clone()),
            responses: self
                .replies
                .iter()
                .map(|reply| reply.answer.clone())
                .collect(),
            sequence: self.sequence,
        };
        Blob {
            name: name.to_owned(),
            bytes: proposed.encode_to_vec(),
        }
    }

    /// Describes what the proposal does.
    pub fn description(&self) -> String {
        self.kind.description(&msp_of(&self.creator))
    }

    /// Returns the prefix for the proposal's file names.
    pub fn file_stem(&self) -> String {
        self.kind.file_stem(&self.prepared.tx_id)
    }

    /// Verifies all signatures, that the signers belong to the channel, and that the endorsements match this proposal.
    pub fn check(&self, membership: &Membership, name: &str) -> Result<Checked, Diagnostics> {
        let fault = |why: &str| refuse("file", "", format!("{name}: {why}"));
        let (message, signature) = if let Some(envelope) = &self.envelope {
            (&envelope.payload, &envelope.signature)
        } else {
            let signed = &self.prepared.signed;
            (&signed.proposal_bytes, &signed.signature)
        };
        let creator = membership
            .verify_signer(&self.creator, message, signature)
            .map_err(|why| fault(&format!("invalid creator: {why}")))?;
        let mut checked = Checked {
            creator,
            by: MemberSet::new(),
            endorsed: None,
        };
        if self.replies.is_empty() {
            return Ok(checked);
        }
        let mut why_not = None;
        let endorsed =
            combine_endorsements(&self.prepared, &self.replies, |endorser, message, given| {
                match membership.verify_signer(endorser, message, given) {
                    Ok(member) => {
                        checked.by.insert(member.msp_id);
                        true
                    }
                    Err(why) => {
                        why_not = Some(why);
                        false
                    }
                }
            });
        match endorsed {
            Ok(endorsed) => checked.endorsed = Some(endorsed),
            Err(found) => {
                let why = why_not
                    .map(|reason| format!(": {reason}"))
                    .unwrap_or_default();
                return Err(fault(&format!("{}{why}", error_chain(&found))));
            }
        }
        Ok(checked)
    }
}

fn check_channel(
    channel: &Channel,
    file: &Blob,
    prepared: &PreparedProposal,
) -> Result<(), Diagnostics> {
    if prepared.channel == channel.name {
        return Ok(());
    }
    let message = format!(
        "{} is for channel {}, not {}",
        file.name, prepared.channel, channel.name
    );
    Err(refuse("file", "", message))
}

/// Reads several files that contain the same proposal, and merges their endorsements.
pub fn read(channel: &Channel, files: &[Blob]) -> Result<Proposed, Diagnostics> {
    let mut whole: Option<(&str, Proposed)> = None;
    for file in files {
        let fault = |why: String| refuse("file", "", format!("{}: {why}", file.name));
        match file_kind(file) {
            FileKind::Proposal => {}
            FileKind::Transaction => {
                let hint = format!(
                    "to submit it, run: kubectl chain run channel-submit {} --file {}",
                    channel.name, file.name
                );
                let message = format!(
                    "{}: the transaction is already endorsed and signed",
                    file.name
                );
                return Err(refuse_with("file", "", message, hint));
            }
            FileKind::Change => {
                let hint = format!(
                    "to sign it, run: kubectl chain run channel-sign {} --file {}",
                    channel.name, file.name
                );
                let message = format!(
                    "{}: the file is a channel update, not a transaction proposal",
                    file.name
                );
                return Err(refuse_with("file", "", message, hint));
            }
            FileKind::Unknown => {
                return Err(fault("not a transaction proposal".to_owned()));
            }
        }
        let said = ProposedTransaction::decode(file.bytes.as_slice())
            .map_err(|error| fault(error.to_string()))?;
        if said.encode_to_vec() != file.bytes {
            return Err(fault(
                "the file was modified after it was written".to_owned(),
            ));
        }
        let prepared = PreparedProposal::open(&said.proposal.unwrap_or_default())
            .map_err(|error| fault(error_chain(&error)))?;
        if prepared.tx_id != said.transaction_id {
            return Err(fault(format!(
                "the file declares transaction {}, but contains {}",
                said.transaction_id, prepared.tx_id
            )));
        }
        check_channel(channel, file, &prepared)?;
        let replies: Vec<Reply> = said.responses.into_iter().map(signed_reply).collect();
        match &mut whole {
            None => {
                let made = Proposed::new(prepared, replies, said.sequence).map_err(fault)?;
                whole = Some((&file.name, made));
            }
            Some((first, whole)) => {
                if whole.prepared.signed != prepared.signed || whole.sequence != said.sequence {
                    return Err(fault(format!(
                        "the proposal differs from the one in {first}"
                    )));
                }
                for signed_reply in replies {
                    if !whole.replies.contains(&signed_reply) {
                        whole.replies.push(signed_reply);
                    }
                }
            }
        }
    }
    whole.map(|(_, proposed)| proposed).ok_or_else(|| {
        let hint = "pass `--file FILE`, once for each organization's endorsement";
        refuse_with("file", "", "a proposal file is required", hint)
    })
}

/// Reads a signed transaction from a file.
pub fn read_transaction(channel: &Channel, file: &Blob) -> Result<Proposed, Diagnostics> {
    let fault = |why: String| refuse("file", "", format!("{}: {why}", file.name));
    let envelope =
        Envelope::decode(file.bytes.as_slice()).map_err(|error| fault(error.to_string()))?;
    let (prepared, answers) =
        open::transaction(&envelope).map_err(|error| fault(error_chain(&error)))?;
    check_channel(channel, file, &prepared)?;
    let replies = answers.into_iter().map(signed_reply).collect();
    let mut proposed = Proposed::new(prepared, replies, 0).map_err(fault)?;
    proposed.envelope = Some(envelope);
    Ok(proposed)
}
