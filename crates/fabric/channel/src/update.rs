//! Creates, signs, merges, reviews and applies channel config updates.
//!
//! An update has a read set, which lists the versions that it depends on, and a write set, which holds the changes. Every organization
//! signs the same bytes, so separately signed files can be merged. Never re-encode an update, because the signatures cover its exact
//! bytes.
//!
//! The submitter also signs the enclosing envelope. That signature only proves permission to write to the channel, and does not approve
//! the update.

mod create;
mod diff;
mod review;
mod sign;

use fabric_proto::Message;
use fabric_proto::common::{ChannelHeader, Envelope, Header, HeaderType, Payload, Timestamp};
use fabric_proto::configuration::{ConfigUpdate, ConfigUpdateEnvelope};

use crate::block::BlockError;
use crate::tree::TreeError;

pub use create::channel_creation;
pub use diff::compute_update;
pub use review::{Change, Review, UnsatisfiedPolicy, missing, missing_organizations, review};
pub use sign::{merge, sign_update, signers, submission_envelope};

/// An error from creating, signing or applying a config update.
#[derive(Debug, thiserror::Error)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum UpdateError {
    /// The update changes nothing.
    #[error("the update does not change the configuration of channel `{channel}`")]
    NoDifference { channel: String },
    /// The channel description lacks a part that the update needs.
    #[error("channel `{channel}` has no {what}")]
    Incomplete { channel: String, what: String },
    /// A part of the config tree cannot be built.
    #[error(transparent)]
    Tree(#[from] TreeError),
    /// A message cannot be decoded.
    #[error(transparent)]
    Block(#[from] BlockError),
    /// The files to merge contain different updates.
    #[error(
        "file {index} contains a different update than the first file; all files must sign the same update"
    )]
    Different {
        /// The index of the first file that differs, starting at 0.
        index: usize,
    },
    /// There are no files to merge.
    #[error("no files to merge, expected at least one")]
    Nothing,
    /// An element's version is inconsistent with the current config.
    #[error("{element} has version {found} in the {set} set, expected {expected}")]
    Version {
        element: String,
        /// The affected set: `read` or `write`.
        set: &'static str,
        found: u64,
        expected: String,
    },
    /// The read set refers to an element that does not exist.
    #[error("{element} is in the read set but not in the configuration")]
    Absent { element: String },
    /// The write set adds an element to a group without incrementing the group's version.
    #[error("{element} is new, but the version of its group was not incremented")]
    Unlisted { element: String },
    /// An unchanged element is in the write set, but not in the read set.
    #[error(
        "{element} is in the write set with an unchanged version, but is missing from the read set"
    )]
    Unread { element: String },
    /// A new or changed element has no modification policy.
    #[error("{element} is in the write set without a modification policy")]
    Unguarded { element: String },
    /// The read set or the write set is missing.
    #[error("the update of channel `{channel}` has no {set} set")]
    NoSet {
        channel: String,
        /// The missing set: `read` or `write`.
        set: &'static str,
    },
}

/// Wraps an update in an envelope that has no signatures yet.
pub fn unsigned(update: &ConfigUpdate) -> ConfigUpdateEnvelope {
    ConfigUpdateEnvelope {
        config_update: update.encode_to_vec(),
        signatures: Vec::new(),
    }
}

/// Wraps an update in the file format of `channel.tx`, which is an envelope without a creator or signature.
///
/// The timestamp is optional. Anchor peer updates in Fabric 1.4 have none.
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

/// Builds the payload for an update. Like Fabric's own CLI, this sets no version or transaction ID.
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
