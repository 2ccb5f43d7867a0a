//! Proposals and transactions as files: read, merged, and checked before anything is done with them.
//!
//! A proposal that others must endorse is a [`ProposedTransaction`]; a transaction that only has to be ordered is its
//! signed envelope, as Fabric itself sends it. Neither has a key or transient data in it.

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

/// What a file holds.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum FileKind {
    /// A change of a channel's configuration.
    Change,
    /// A proposal that needs endorsements.
    Proposal,
    /// An endorsed and signed transaction that needs an orderer.
    Transaction,
    /// Something else.
    Unknown,
}

/// Tells what a file holds.
pub fn file_kind(file: &Blob) -> FileKind {
    let opened = Envelope::decode(file.bytes.as_slice())
        .ok()
        .and_then(|it| open_envelope(&it).ok());
    match opened.map(|it| HeaderType::try_from(it.channel_header.r#type)) {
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
    /// The proposal.
    pub prepared: PreparedProposal,
    /// What it does.
    pub kind: TransactionKind,
    /// Encoded identity of its creator.
    pub creator: Vec<u8>,
    /// Responses with endorsements.
    pub replies: Vec<Reply>,
    /// See [`ProposedTransaction::sequence`].
    pub sequence: i64,
    /// The signed envelope, if it is a transaction already.
    pub envelope: Option<Envelope>,
}

/// A proposal whose signatures are valid.
#[derive(Debug)]
pub struct Checked {
    /// Its creator.
    pub creator: Member,
    /// Organisations that have endorsed.
    pub by: MemberSet,
    /// The result that they endorsed. None if there are no endorsements.
    pub endorsed: Option<Endorsed>,
}

/// The MSP id that an encoded identity claims; not verified.
pub fn msp_of(identity: &[u8]) -> String {
    let identity = SerializedIdentity::decode(identity);
    identity.map(|it| it.mspid).unwrap_or_default()
}

/// A response with only what its endorser signed: the rest of a file could have been changed by anybody.
fn signed_reply(answer: ProposalResponse) -> Reply {
    let action = ProposalResponsePayload::decode(answer.payload.as_slice())
        .and_then(|it| ChaincodeAction::decode(it.extension.as_slice()));
    let endorser = answer.endorsement.as_ref().map(|it| it.endorser.as_slice());
    Reply {
        peer: format!("of {}", msp_of(endorser.unwrap_or_default())),
        answer: ProposalResponse {
            version: 1,
            timestamp: None,
            response: action.ok().and_then(|it| it.response),
            ..answer
        },
    }
}

impl Proposed {
    /// A proposal of this party.
    ///
    /// # Errors
    /// What it calls, if that cannot be endorsed by a file.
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
                .map(|it| signed_reply(it.answer))
                .collect(),
            sequence,
            envelope: None,
        })
    }

    /// Its file, for others to endorse it.
    pub fn file(&self, name: &str) -> Blob {
        let proposed = ProposedTransaction {
            transaction_id: self.prepared.tx_id.clone(),
            proposal: Some(self.prepared.signed.clone()),
            responses: self.replies.iter().map(|it| it.answer.clone()).collect(),
            sequence: self.sequence,
        };
        Blob {
            name: name.to_owned(),
            bytes: proposed.encode_to_vec(),
        }
    }

    /// What it does, in words.
    pub fn description(&self) -> String {
        self.kind.description(&msp_of(&self.creator))
    }

    /// The beginning of its files' names.
    pub fn file_stem(&self) -> String {
        self.kind.file_stem(&self.prepared.tx_id)
    }

    /// Verifies all signatures, that the signers belong to the channel, and that the endorsements are of this proposal.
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
                let why = why_not.map(|it| format!(": {it}")).unwrap_or_default();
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

/// Reads one proposal from several files, with all their endorsements.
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
            .map_err(|it| fault(it.to_string()))?;
        if said.encode_to_vec() != file.bytes {
            return Err(fault(
                "the file was modified after it was written".to_owned(),
            ));
        }
        let prepared = PreparedProposal::open(&said.proposal.unwrap_or_default())
            .map_err(|it| fault(error_chain(&it)))?;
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
    let envelope = Envelope::decode(file.bytes.as_slice()).map_err(|it| fault(it.to_string()))?;
    let (prepared, answers) = open::transaction(&envelope).map_err(|it| fault(error_chain(&it)))?;
    check_channel(channel, file, &prepared)?;
    let replies = answers.into_iter().map(signed_reply).collect();
    let mut proposed = Proposed::new(prepared, replies, 0).map_err(fault)?;
    proposed.envelope = Some(envelope);
    Ok(proposed)
}
