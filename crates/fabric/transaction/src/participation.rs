//! The channel participation API, through which an orderer joins and leaves channels. Added in Fabric 2.3.
//!
//! This module builds request paths and bodies, and parses responses. A join uploads block 0 as the only file in a multipart form.
//! Validate the block first, because some malformed blocks crash an orderer permanently.
//!
//! The API runs without TLS if it only listens on loopback. Otherwise it requires a client certificate.

use serde::Deserialize;
use thiserror::Error;

use crate::failure::Verdict;

/// The URL path for an orderer's channels. A GET request lists the channels, and a POST request joins a channel.
pub const CHANNELS: &str = "/participation/v1/channels";
/// The default limit on the size of a request body. `ORDERER_CHANNELPARTICIPATION_MAXREQUESTBODYSIZE` overrides it.
pub const MAX_BODY: usize = 1024 * 1024;
/// The name of the form field that holds the block.
const PART: &str = "config-block";

/// An error from building a request.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum RequestError {
    /// The channel name is invalid, and is unsafe to use in a path.
    #[error(
        "invalid channel name {0:?}: expected at most 249 lowercase letters, digits, dots and dashes, starting with a letter"
    )]
    Channel(String),
    /// The multipart boundary is invalid.
    #[error(
        "invalid multipart boundary {0:?}: expected 1 to 70 letters, digits, dashes or underscores"
    )]
    Boundary(String),
    /// The block contains the boundary, which would end the form part early.
    #[error("the block contains the multipart boundary {0:?}; use a different boundary")]
    BoundaryInBlock(String),
}

/// The body and content type of a join request.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct JoinRequest {
    /// The value of the `content-type` header.
    pub content_type: String,
    /// The multipart form.
    pub body: Vec<u8>,
}

/// Returns the path of a channel, or fails if the name is invalid. GET returns the channel's state, and DELETE leaves the channel.
pub fn channel_path(channel: &str) -> Result<String, RequestError> {
    let first = channel.starts_with(|c: char| c.is_ascii_lowercase());
    let rest = channel
        .bytes()
        .all(|byte| byte.is_ascii_lowercase() || byte.is_ascii_digit() || b".-".contains(&byte));
    if first && rest && channel.len() <= 249 {
        Ok(format!("{CHANNELS}/{channel}"))
    } else {
        Err(RequestError::Channel(channel.to_owned()))
    }
}

/// Builds the multipart form (RFC 7578) that joins an orderer to the channel of `block`.
///
/// Fails if the boundary is malformed or occurs in the block. Use a random boundary to avoid this.
pub fn join_request(block: &[u8], boundary: &str) -> Result<JoinRequest, RequestError> {
    let plain = boundary
        .bytes()
        .all(|byte| byte.is_ascii_alphanumeric() || b"-_".contains(&byte));
    if !plain || boundary.is_empty() || boundary.len() > 70 {
        return Err(RequestError::Boundary(boundary.to_owned()));
    }
    let needle = boundary.as_bytes();
    if block.windows(needle.len()).any(|window| window == needle) {
        return Err(RequestError::BoundaryInBlock(boundary.to_owned()));
    }
    let mut body = format!(
        "--{boundary}\r\nContent-Disposition: form-data; name=\"{PART}\"; filename=\"{PART}.block\"\r\nContent-Type: application/octet-stream\r\n\r\n"
    )
    .into_bytes();
    body.extend_from_slice(block);
    body.extend_from_slice(format!("\r\n--{boundary}--\r\n").as_bytes());
    Ok(JoinRequest {
        content_type: format!("multipart/form-data; boundary={boundary}"),
        body,
    })
}

/// An orderer's role in a channel.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
#[serde(rename_all = "kebab-case")]
pub enum Relation {
    /// The orderer takes part in consensus.
    Consenter,
    /// The orderer only replicates blocks. This also happens if its TLS key is missing from the channel's consenter set.
    Follower,
    /// The orderer only tracks the config. This occurs with a system channel.
    ConfigTracker,
    /// The consensus type has no roles (`solo` and `kafka`), or the role is from a newer Fabric release.
    #[serde(other)]
    Other,
}

/// The status of a channel on an orderer.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum State {
    /// The channel is running.
    Active,
    /// The orderer is catching up. It is fetching all blocks up to the config block that it received when it joined the channel.
    Onboarding,
    /// The channel is not running, because the orderer was removed from the consenter set.
    Inactive,
    /// The orderer failed to remove the channel.
    Failed,
    /// A status from a newer Fabric release.
    #[serde(other)]
    Unknown,
}

/// The state of one channel on an orderer.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub struct Channel {
    /// The name of the channel.
    pub name: String,
    /// The orderer's role in the channel.
    #[serde(rename = "consensusRelation")]
    pub relation: Relation,
    /// The status of the channel on this orderer.
    pub status: State,
    /// The number of blocks in the ledger.
    pub height: u64,
}

impl Channel {
    /// Returns whether the channel is running and the orderer is a consenter. This does not imply that the channel has a leader.
    pub fn is_active_consenter(&self) -> bool {
        self.relation == Relation::Consenter && self.status == State::Active
    }
}

/// The channels that an orderer has joined.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Channels {
    /// The system channel, if the orderer was started with a genesis block. Only Fabric 2.5 and earlier support this.
    pub system: Option<String>,
    /// The application channels, sorted by name.
    pub channels: Vec<String>,
}

/// An error response from the channel participation API.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum ParticipationError {
    /// 400: the block or its config is invalid.
    #[error("the orderer rejected the block: {0}")]
    Invalid(String),
    /// 403: the orderer has application channels, so it cannot join a system channel.
    #[error("the orderer is not allowed to join the channel: {0}")]
    Forbidden(String),
    /// 404: the orderer has not joined the channel.
    #[error("the orderer has not joined the channel: {0}")]
    NotFound(String),
    /// 405: the orderer has already joined the channel.
    #[error("the orderer has already joined the channel: {0}")]
    Exists(String),
    /// 405: the orderer has a system channel, so channels must be created through that channel.
    #[error("the orderer has a system channel: {0}")]
    SystemChannel(String),
    /// 409: the channel is being removed.
    #[error("the orderer is still removing the channel: {0}")]
    PendingRemoval(String),
    /// 500: the orderer failed to remove the channel's remaining data.
    #[error("the orderer failed: {0}")]
    Failed(String),
    /// 503: the API is disabled, or a proxy cannot reach the orderer.
    #[error("the orderer's channel participation API is unavailable: {0}")]
    Unavailable(String),
    /// Any other response.
    #[error("the orderer returned HTTP {status}: {text}")]
    Other {
        /// The HTTP status code.
        status: u16,
        /// The error message, or the start of the body.
        text: String,
    },
    /// The status indicates success, but the body is not the expected JSON.
    #[error("the orderer's response is not the expected JSON: {0}")]
    Malformed(String),
}

impl ParticipationError {
    /// Returns how the caller should handle the error. After a join request, [`Verdict::Done`] only means that the orderer already has a
    /// channel with the same name. The caller must verify that this channel is the intended one.
    pub fn verdict(&self) -> Verdict {
        match self {
            Self::Exists(_) => Verdict::Done,
            Self::NotFound(_) => Verdict::Absent,
            Self::Unavailable(text) if text.contains("is disabled") => Verdict::GiveUp,
            Self::PendingRemoval(_)
            | Self::Unavailable(_)
            | Self::Other {
                status: 429 | 502 | 504,
                ..
            } => Verdict::TryAgain,
            _ => Verdict::GiveUp,
        }
    }
}

/// Parses the response to a join request. Fails unless the status is 201.
pub fn read_join(status: u16, body: &[u8]) -> Result<Channel, ParticipationError> {
    read(status, 201, body)
}

/// Parses the response to a GET of one channel. Fails with [`ParticipationError::NotFound`] if the orderer has not joined it.
pub fn read_channel(status: u16, body: &[u8]) -> Result<Channel, ParticipationError> {
    read(status, 200, body)
}

/// Parses the response to a GET of all channels. Fails on an error status, such as 503 if the API is disabled.
pub fn read_list(status: u16, body: &[u8]) -> Result<Channels, ParticipationError> {
    #[derive(Deserialize)]
    struct Short {
        name: String,
    }
    #[derive(Deserialize)]
    struct List {
        #[serde(rename = "systemChannel")]
        system: Option<Short>,
        channels: Option<Vec<Short>>,
    }
    let list: List = read(status, 200, body)?;
    let mut channels: Vec<String> = list
        .channels
        .unwrap_or_default()
        .into_iter()
        .map(|channel| channel.name)
        .collect();
    channels.sort();
    Ok(Channels {
        system: list
            .system
            .map(|channel| channel.name)
            .filter(|name| !name.is_empty()),
        channels,
    })
}

/// Parses the response to a DELETE of a channel. Fails unless the status is 204.
pub fn read_removal(status: u16, body: &[u8]) -> Result<(), ParticipationError> {
    if status == 204 {
        Ok(())
    } else {
        Err(refusal(status, body))
    }
}

fn read<T: serde::de::DeserializeOwned>(
    status: u16,
    wanted: u16,
    body: &[u8],
) -> Result<T, ParticipationError> {
    if status != wanted {
        return Err(refusal(status, body));
    }
    serde_json::from_slice(body).map_err(|error| ParticipationError::Malformed(error.to_string()))
}

fn refusal(status: u16, body: &[u8]) -> ParticipationError {
    #[derive(Deserialize)]
    struct Refusal {
        error: String,
    }
    // Use the error message from the JSON body. If the body is not JSON, such as an HTML page from a proxy, use its first 200 characters.
    let text = serde_json::from_slice(body).map_or_else(
        |_| String::from_utf8_lossy(body).chars().take(200).collect(),
        |refusal: Refusal| refusal.error,
    );
    match status {
        400 => ParticipationError::Invalid(text),
        403 => ParticipationError::Forbidden(text),
        404 => ParticipationError::NotFound(text),
        405 if text.contains("system channel exists") => ParticipationError::SystemChannel(text),
        405 if text.contains("channel already exists") => ParticipationError::Exists(text),
        409 => ParticipationError::PendingRemoval(text),
        500 => ParticipationError::Failed(text),
        503 => ParticipationError::Unavailable(text),
        _ => ParticipationError::Other { status, text },
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_form_has_one_file_between_two_boundaries() {
        let request = join_request(&[0, 255, b'\r', b'\n'], "xYz").unwrap();
        assert_eq!(request.content_type, "multipart/form-data; boundary=xYz");
        let mut wanted = b"--xYz\r\nContent-Disposition: form-data; name=\"config-block\"; filename=\"config-block.block\"\r\nContent-Type: application/octet-stream\r\n\r\n".to_vec();
        wanted.extend([0, 255, b'\r', b'\n']);
        wanted.extend(b"\r\n--xYz--\r\n");
        assert_eq!(request.body, wanted);
    }

    #[test]
    fn a_boundary_may_not_break_the_form() {
        for boundary in ["", "a b", "a\r\nb", "\"", &"x".repeat(71)] {
            assert!(join_request(b"block", boundary).is_err(), "{boundary:?}");
        }
        assert_eq!(
            join_request(b"..\r\n--xYz", "xYz"),
            Err(RequestError::BoundaryInBlock("xYz".to_owned()))
        );
        assert!(join_request(b"", "xYz").is_ok());
    }

    #[test]
    fn names_of_channels_cannot_lead_elsewhere() {
        assert_eq!(
            channel_path("my.channel-1").unwrap(),
            "/participation/v1/channels/my.channel-1"
        );
        for name in ["", "1a", "My", "a/b", "..", "a?b", "a%2f", &"a".repeat(250)] {
            assert!(channel_path(name).is_err(), "{name:?}");
        }
    }

    #[test]
    fn a_join_is_answered_with_the_channel() {
        let body = br#"{"name":"mychannel","url":"/participation/v1/channels/mychannel","consensusRelation":"consenter","status":"active","height":1}"#;
        let channel = read_join(201, body).unwrap();
        assert!(channel.is_active_consenter());
        assert_eq!(channel.height, 1);
        let body = br#"{"name":"c","url":"","consensusRelation":"config-tracker","status":"onboarding","height":0}"#;
        let channel = read_channel(200, body).unwrap();
        assert_eq!(channel.relation, Relation::ConfigTracker);
        assert_eq!(channel.status, State::Onboarding);
        let body = br#"{"name":"c","url":"","consensusRelation":"new","status":"new","height":0}"#;
        let channel = read_channel(200, body).unwrap();
        assert_eq!(
            (channel.relation, channel.status),
            (Relation::Other, State::Unknown)
        );
    }

    #[test]
    fn a_list_may_be_empty_in_two_ways() {
        let none = read_list(200, br#"{"systemChannel":null,"channels":null}"#).unwrap();
        assert_eq!(none, read_list(200, br#"{"channels":[]}"#).unwrap());
        let list = read_list(
            200,
            br#"{"systemChannel":{"name":"sys","url":"u"},"channels":[{"name":"b","url":"u"},{"name":"a","url":"u"}]}"#,
        )
        .unwrap();
        assert_eq!(list.system.as_deref(), Some("sys"));
        assert_eq!(list.channels, ["a", "b"]);
    }

    #[test]
    fn each_refusal_says_what_to_do() {
        let verdict = |status, text: &str| {
            let body = format!("{{\"error\":{text:?}}}");
            read_join(status, body.as_bytes()).unwrap_err().verdict()
        };
        assert_eq!(
            verdict(405, "cannot join: channel already exists"),
            Verdict::Done
        );
        assert_eq!(
            verdict(405, "cannot join: system channel exists"),
            Verdict::GiveUp
        );
        assert_eq!(verdict(405, "invalid request method: PUT"), Verdict::GiveUp);
        assert_eq!(
            verdict(409, "cannot join: channel pending removal"),
            Verdict::TryAgain
        );
        assert_eq!(
            verdict(400, "invalid join block: block is not a config block"),
            Verdict::GiveUp
        );
        assert_eq!(
            verdict(403, "cannot join: application channels already exist"),
            Verdict::GiveUp
        );
        assert_eq!(verdict(404, "channel does not exist"), Verdict::Absent);
        assert_eq!(
            verdict(503, "channel participation API is disabled"),
            Verdict::GiveUp
        );
        assert_eq!(
            read_join(503, b"<html>").unwrap_err().verdict(),
            Verdict::TryAgain
        );
        assert!(read_removal(204, b"").is_ok());
        assert!(matches!(
            read_join(201, b"{}"),
            Err(ParticipationError::Malformed(_))
        ));
    }
}
