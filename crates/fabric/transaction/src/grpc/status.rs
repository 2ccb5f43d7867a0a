//! Reads the status of a gRPC call, and converts a failure to an error that indicates whether to retry.

use thiserror::Error;

use crate::failure::{Verdict, known_error};

/// The gRPC status codes.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
#[repr(u8)]
pub enum Code {
    /// The call succeeded.
    Ok = 0,
    /// The client canceled the call.
    Cancelled = 1,
    /// An unclassified error. Peers return their own errors with this code.
    Unknown = 2,
    /// The request is malformed.
    InvalidArgument = 3,
    /// The deadline expired before the call finished.
    DeadlineExceeded = 4,
    /// The requested entity was not found.
    NotFound = 5,
    /// The entity already exists.
    AlreadyExists = 6,
    /// The client is not authorized.
    PermissionDenied = 7,
    /// The node has too many concurrent requests, or a message is too large.
    ResourceExhausted = 8,
    /// The node is not in the state that the call requires.
    FailedPrecondition = 9,
    /// The call conflicted with a concurrent call.
    Aborted = 10,
    /// The request is outside the valid range.
    OutOfRange = 11,
    /// The node does not provide the service, for example because a peer request was sent to an orderer.
    Unimplemented = 12,
    /// The node had an internal error.
    Internal = 13,
    /// The node is unreachable, or is not ready yet.
    Unavailable = 14,
    /// Data was lost or corrupted.
    DataLoss = 15,
    /// The client is not authenticated.
    Unauthenticated = 16,
}

impl Code {
    /// Converts a numeric code. An undefined number becomes [`Code::Unknown`].
    pub fn from_number(number: u32) -> Self {
        match number {
            0 => Self::Ok,
            1 => Self::Cancelled,
            3 => Self::InvalidArgument,
            4 => Self::DeadlineExceeded,
            5 => Self::NotFound,
            6 => Self::AlreadyExists,
            7 => Self::PermissionDenied,
            8 => Self::ResourceExhausted,
            9 => Self::FailedPrecondition,
            10 => Self::Aborted,
            11 => Self::OutOfRange,
            12 => Self::Unimplemented,
            13 => Self::Internal,
            14 => Self::Unavailable,
            15 => Self::DataLoss,
            16 => Self::Unauthenticated,
            _ => Self::Unknown,
        }
    }

    /// Maps the HTTP status of a response that has no gRPC status, as specified in gRPC's `http-grpc-status-mapping`.
    fn from_http(status: u16) -> Self {
        match status {
            400 => Self::Internal,
            401 => Self::Unauthenticated,
            403 => Self::PermissionDenied,
            404 => Self::Unimplemented,
            429 | 502..=504 => Self::Unavailable,
            _ => Self::Unknown,
        }
    }

    /// Returns the name used in the gRPC documentation.
    pub fn name(self) -> &'static str {
        match self {
            Self::Ok => "OK",
            Self::Cancelled => "CANCELLED",
            Self::Unknown => "UNKNOWN",
            Self::InvalidArgument => "INVALID_ARGUMENT",
            Self::DeadlineExceeded => "DEADLINE_EXCEEDED",
            Self::NotFound => "NOT_FOUND",
            Self::AlreadyExists => "ALREADY_EXISTS",
            Self::PermissionDenied => "PERMISSION_DENIED",
            Self::ResourceExhausted => "RESOURCE_EXHAUSTED",
            Self::FailedPrecondition => "FAILED_PRECONDITION",
            Self::Aborted => "ABORTED",
            Self::OutOfRange => "OUT_OF_RANGE",
            Self::Unimplemented => "UNIMPLEMENTED",
            Self::Internal => "INTERNAL",
            Self::Unavailable => "UNAVAILABLE",
            Self::DataLoss => "DATA_LOSS",
            Self::Unauthenticated => "UNAUTHENTICATED",
        }
    }

    /// Returns how the caller should handle this gRPC status code, such as by retrying. This result is a fallback for errors whose message
    /// text is not recognized.
    fn verdict(self) -> Verdict {
        match self {
            Self::Ok => Verdict::Done,
            Self::Unavailable | Self::DeadlineExceeded | Self::Aborted => Verdict::TryAgain,
            _ => Verdict::GiveUp,
        }
    }
}

/// The error from a failed gRPC call.
#[derive(Clone, Debug, Error, PartialEq, Eq)]
#[error("{}: {message}", code.name())]
pub struct CallError {
    /// The gRPC status code.
    pub code: Code,
    /// The node's decoded error message, or a description of an invalid response.
    pub message: String,
}

impl CallError {
    /// Returns how the caller should handle the error.
    pub fn verdict(&self) -> Verdict {
        known_error(&self.message).map_or_else(|| self.code.verdict(), |known| known.verdict)
    }

    /// Returns an explanation for users, if the error is a known one.
    pub fn explanation(&self) -> Option<&'static str> {
        known_error(&self.message).map(|known| known.explanation)
    }
}

/// Checks the status of a finished call. Reads `trailers` first and then `headers`, matching names case-insensitively.
///
/// Fails if the status is not OK, or is missing because the response is not gRPC or the connection broke.
pub fn check<N: AsRef<str>, V: AsRef<str>>(
    http_status: u16,
    headers: &[(N, V)],
    trailers: &[(N, V)],
) -> Result<(), CallError> {
    let field = |name: &str| {
        [trailers, headers]
            .into_iter()
            .flatten()
            .find(|(key, _)| key.as_ref().eq_ignore_ascii_case(name))
            .map(|(_, value)| value.as_ref())
    };
    let message = decode(field("grpc-message").unwrap_or_default());
    match field("grpc-status") {
        Some("0") => Ok(()),
        Some(number) => Err(CallError {
            code: number
                .trim()
                .parse()
                .map_or(Code::Unknown, Code::from_number),
            message,
        }),
        None if http_status != 200 => Err(CallError {
            code: Code::from_http(http_status),
            message: format!("received HTTP {http_status} without a gRPC status"),
        }),
        None => Err(CallError {
            code: Code::Unavailable,
            message: "the response ended without a gRPC status".to_owned(),
        }),
    }
}

/// Percent-decodes `grpc-message`. Invalid escapes are left unchanged.
fn decode(text: &str) -> String {
    let hex = |byte: Option<&u8>| char::from(*byte?).to_digit(16);
    let bytes = text.as_bytes();
    let mut out = Vec::with_capacity(bytes.len());
    let mut at = 0;
    while let Some(byte) = bytes.get(at) {
        let high = hex(bytes.get(at + 1));
        let low = hex(bytes.get(at + 2));
        if let (b'%', Some(high), Some(low)) = (byte, high, low) {
            out.push(u8::try_from(high * 16 + low).unwrap_or_default());
            at += 3;
        } else {
            out.push(*byte);
            at += 1;
        }
    }
    String::from_utf8_lossy(&out).into_owned()
}
