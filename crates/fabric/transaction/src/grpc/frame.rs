//! Encodes and decodes the message frames in a gRPC body.
//!
//! This is hand-written because gRPC libraries own the connection, and a plugin only receives the bytes of a body.

use thiserror::Error;

/// The length of the prefix before each message.
const PREFIX: usize = 5;

/// An error from splitting a gRPC body into messages.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
pub enum FrameError {
    /// The message is compressed, although the client did not offer compression.
    #[error(
        "message {0} of the gRPC body is compressed, or the body is not gRPC: expected a compression flag of 0"
    )]
    Compressed(usize),
    /// The message exceeds the size limit.
    #[error("message {number} of the gRPC body has {length} bytes: expected at most {limit}")]
    TooLarge {
        /// The index of the message, starting at 0.
        number: usize,
        /// The length given in the message's prefix.
        length: usize,
        /// The caller's limit.
        limit: usize,
    },
    /// The body ends in the middle of a message.
    #[error(
        "the gRPC body is truncated in message {number}, after {rest} bytes including the prefix"
    )]
    Truncated {
        /// The index of the message, starting at 0.
        number: usize,
        /// The number of bytes received for this message, including the prefix.
        rest: usize,
    },
    /// The body of a unary call does not contain exactly one message.
    #[error("the gRPC body has {0} messages: expected one")]
    Count(usize),
}

/// The complete messages in a partial body, and the remaining bytes.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Frames<'a> {
    /// The messages, in order.
    pub messages: Vec<&'a [u8]>,
    /// The start of the next message. Prepend it to the next chunk of the body.
    pub rest: &'a [u8],
}

/// Adds the frame prefix to a message. The body of a stream is a sequence of such frames.
pub fn frame(message: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(PREFIX + message.len());
    out.push(0);
    // The length always fits in 32 bits, because a WebAssembly guest cannot hold a longer message in memory.
    let length = u32::try_from(message.len()).unwrap_or(u32::MAX);
    out.extend_from_slice(&length.to_be_bytes());
    out.extend_from_slice(message);
    out
}

/// Splits off all complete messages from a body. Use this for streams, whose bodies arrive in chunks.
///
/// Fails if a message is compressed or is longer than `limit` bytes.
pub fn split_frames(body: &[u8], limit: usize) -> Result<Frames<'_>, FrameError> {
    let mut messages = Vec::new();
    let mut rest = body;
    while let Some(([flag, length @ ..], behind)) = rest.split_first_chunk::<PREFIX>() {
        let number = messages.len();
        if *flag != 0 {
            return Err(FrameError::Compressed(number));
        }
        let length = usize::try_from(u32::from_be_bytes(*length)).unwrap_or(usize::MAX);
        if length > limit {
            return Err(FrameError::TooLarge {
                number,
                length,
                limit,
            });
        }
        let Some((message, next)) = behind.split_at_checked(length) else {
            break;
        };
        messages.push(message);
        rest = next;
    }
    Ok(Frames { messages, rest })
}

/// Returns all messages of a complete body. Fails like [`split_frames`], and also if the last message is truncated.
pub fn all_messages(body: &[u8], limit: usize) -> Result<Vec<&[u8]>, FrameError> {
    let Frames { messages, rest } = split_frames(body, limit)?;
    if rest.is_empty() {
        Ok(messages)
    } else {
        Err(FrameError::Truncated {
            number: messages.len(),
            rest: rest.len(),
        })
    }
}

/// Returns the message in the body of a unary call. Fails like [`all_messages`], and also unless there is exactly one message.
///
/// Check the call's status first, because a failed call has no message.
pub fn single_message(body: &[u8], limit: usize) -> Result<&[u8], FrameError> {
    match all_messages(body, limit)?.as_slice() {
        [message] => Ok(message),
        messages => Err(FrameError::Count(messages.len())),
    }
}
