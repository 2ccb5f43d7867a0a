//! Changes to the configuration of a channel: made, signed, wrapped, merged, reviewed and applied.
//!
//! A change names what it relies on (read set) and what it sets (write set), both by versions. Each
//! organisation signs the same bytes; the one that submits signs the envelope around them, which
//! only counts as a member's right to write. So files of several organisations can be merged, and
//! the bytes of the change must never be encoded again on the way.

mod create;
mod diff;
mod review;
mod sign;

use fabric_proto::Message;
use fabric_proto::common::{ChannelHeader, Envelope, Header, HeaderType, Payload, Timestamp};
use fabric_proto::configuration::{ConfigUpdate, ConfigUpdateEnvelope};

use crate::block::BlockError;
use crate::tree::TreeError;

pub use create::{channel_creation, first_anchor_update};
pub use diff::compute_update;
pub use review::{Change, Review, UnsatisfiedPolicy, missing, missing_organizations, review};
pub use sign::{merge, sign_update, signers, submission_envelope};

/// Why a change cannot be made, signed or applied.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum UpdateError {
    /// Nothing differs.
    #[error("the update does not change the configuration of channel `{channel}`")]
    NoDifference { channel: String },
    /// The description of the channel lacks a part that this change needs.
    #[error("channel `{channel}` has no {what}")]
    Incomplete { channel: String, what: String },
    /// A part of the tree cannot be built.
    #[error(transparent)]
    Tree(#[from] TreeError),
    /// A message does not decode.
    #[error(transparent)]
    Block(#[from] BlockError),
    /// Files to merge hold different changes.
    #[error(
        "file {index} contains a different update than the first file; all files must sign the same update"
    )]
    Different {
        /// Which file, from 0.
        index: usize,
    },
    /// There is nothing to merge.
    #[error("no files to merge, expected at least one")]
    Nothing,
    /// A version does not follow the configuration.
    #[error("{element} has version {found} in the {set} set, expected {expected}")]
    Version {
        element: String,
        /// `read` or `write`.
        set: &'static str,
        found: u64,
        expected: String,
    },
    /// The read set names what is not there.
    #[error("{element} is in the read set but not in the configuration")]
    Absent { element: String },
    /// The write set adds an element to a group whose version it does not raise.
    #[error("{element} is new, but the version of its group was not incremented")]
    Unlisted { element: String },
    /// An element is written as it is, without being read.
    #[error(
        "{element} is in the write set with an unchanged version, but is missing from the read set"
    )]
    Unread { element: String },
    /// What is written has no modification policy.
    #[error("{element} is in the write set without a modification policy")]
    Unguarded { element: String },
    /// The read or write set is absent.
    #[error("the update of channel `{channel}` has no {set} set")]
    NoSet {
        channel: String,
        /// `read` or `write`.
        set: &'static str,
    },
}

/// A change that nobody has signed.
pub fn unsigned(update: &ConfigUpdate) -> ConfigUpdateEnvelope {
    ConfigUpdateEnvelope {
        config_update: update.encode_to_vec(),
        signatures: Vec::new(),
    }
}

/// The file form of a change (`channel.tx`): an envelope without creator and signature.
///
/// The time is the maker's choice; anchor updates of 1.4 have none.
pub fn update_file(
    channel_id: &str,
    envelope: &ConfigUpdateEnvelope,
    timestamp: Option<Timestamp>,
) -> Envelope {
    Envelope {
        payload: payload(channel_id, envelope, timestamp, Vec::new()).encode_to_vec(),
        signature: Vec::new(),
    }
}

/// Payload around a change. Neither version nor transaction identifier is set, as Fabric's own
/// command does it.
fn payload(
    channel_id: &str,
    envelope: &ConfigUpdateEnvelope,
    timestamp: Option<Timestamp>,
    signature_header: Vec<u8>,
) -> Payload {
    let channel_header = ChannelHeader {
        r#type: HeaderType::ConfigUpdate as i32,
        timestamp,
        channel_id: channel_id.to_owned(),
        ..ChannelHeader::default()
    };
    Payload {
        header: Some(Header {
            channel_header: channel_header.encode_to_vec(),
            signature_header,
        }),
        data: envelope.encode_to_vec(),
    }
}

#[cfg(test)]
mod tests;
