//! Submits envelopes to an orderer.
//!
//! Success only means that the orderer accepted the envelope. If the leader stops before it cuts a block, the transaction is lost. So
//! wait until the transaction appears in a block (see [`commit`](crate::commit)), and resubmit the same envelope if it does not. A
//! duplicate in a block is harmless.

use fabric_proto::Message;
use fabric_proto::common::Envelope;
use fabric_proto::peer::BroadcastResponse;
use thiserror::Error;

use crate::failure::{self, Verdict};
use crate::grpc::{self, FrameError};

/// An error from submitting an envelope.
#[derive(Debug, Error)]
pub enum BroadcastError {
    /// The body is not exactly one gRPC message.
    #[error("the orderer's broadcast response is malformed")]
    Frame(#[source] FrameError),
    /// The message cannot be decoded.
    #[error("cannot decode the orderer's broadcast response")]
    Decode(#[source] fabric_proto::prost::DecodeError),
    /// The orderer rejected the envelope.
    #[error("the orderer rejected the envelope: {status} {info}")]
    Refused {
        /// The numeric [`Status`](fabric_proto::common::Status).
        status: i32,
        /// The orderer's error message.
        info: String,
    },
}

impl BroadcastError {
    /// Returns how the caller should handle the error.
    pub fn verdict(&self) -> Verdict {
        match self {
            Self::Frame(FrameError::Truncated { .. } | FrameError::Count(0)) => Verdict::TryAgain,
            Self::Frame(_) | Self::Decode(_) => Verdict::GiveUp,
            Self::Refused { status, info } => failure::verdict(*status, info),
        }
    }

    /// Returns an explanation for users, if the error is a known one.
    pub fn explanation(&self) -> Option<&'static str> {
        match self {
            Self::Refused { info, .. } => failure::known_error(info).map(|known| known.explanation),
            _ => None,
        }
    }
}

/// Returns the request body for `AtomicBroadcast/Broadcast`. End the stream after sending it.
pub fn body(envelope: &Envelope) -> Vec<u8> {
    grpc::frame(&envelope.encode_to_vec())
}

/// Parses the response to one envelope. Fails if the orderer rejected the envelope, or if the body is malformed.
pub fn read(body: &[u8]) -> Result<(), BroadcastError> {
    let message = grpc::single_message(body, grpc::MAX_MESSAGE).map_err(BroadcastError::Frame)?;
    let answer = BroadcastResponse::decode(message).map_err(BroadcastError::Decode)?;
    if answer.status == 200 {
        Ok(())
    } else {
        Err(BroadcastError::Refused {
            status: answer.status,
            info: answer.info,
        })
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_success_is_the_three_bytes_of_status_200() {
        assert!(read(&[0, 0, 0, 0, 3, 8, 0xc8, 1]).is_ok());
        let error = read(&[0, 0, 0, 0, 3, 8, 0xf7, 3]).unwrap_err();
        assert_eq!(error.verdict(), Verdict::TryAgain);
        assert!(error.to_string().ends_with("503 "));
        assert_eq!(read(&[]).unwrap_err().verdict(), Verdict::TryAgain);
        assert!(read(&[0, 0, 0, 0, 2, 8, 0xf7]).is_err());
    }

    #[test]
    fn a_refusal_is_explained() {
        let answer = BroadcastResponse {
            status: 403,
            info: "implicit policy evaluation failed - 0 sub-policies were satisfied".to_owned(),
        };
        let error = read(&grpc::frame(&answer.encode_to_vec())).unwrap_err();
        assert_eq!(error.verdict(), Verdict::GiveUp);
        assert!(error.explanation().unwrap().contains("signatures"));
    }
}
