//! Requests blocks from orderers and peers.
//!
//! A signed envelope specifies the blocks. The response is a stream of blocks that ends with a status. Nodes wait for blocks that do
//! not exist yet, so an open-ended stream continues until the client closes it.

use fabric_proto::common::{
    Block, ChannelHeader, Envelope, Header, HeaderType, Payload, SignatureHeader,
};
use fabric_proto::peer::{
    DeliverResponse, DeliverResponseKind, Empty, FilteredBlock, OrdererDeliverResponse,
    OrdererDeliverResponseKind, SeekBehavior, SeekErrorResponse, SeekInfo, SeekPosition,
    SeekPositionKind, SeekSpecified,
};
use fabric_proto::{Message, Signer};
use thiserror::Error;

use crate::failure::{self, Verdict};
use crate::proposal::Stamp;

/// The blocks to request.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Seek {
    /// Only the newest block.
    Newest,
    /// Only block 0.
    Oldest,
    /// Only the block with this number. The node waits until the block exists.
    Number(u64),
    /// The newest block and all later blocks. To wait for a transaction, open this stream before submitting the transaction.
    FromNewest,
    /// The block with this number and all later blocks. Use this to resume a broken stream.
    From(u64),
    /// The blocks from the first number to the second number, inclusive.
    Range(u64, u64),
}

fn position(kind: SeekPositionKind) -> SeekPosition {
    SeekPosition { r#type: Some(kind) }
}

fn number(number: u64) -> SeekPosition {
    position(SeekPositionKind::Specified(SeekSpecified { number }))
}

impl Seek {
    /// Builds a request that waits for blocks that do not exist yet. With `best_effort`, an orderer delivers its existing blocks even
    /// while consensus is unavailable.
    pub fn info(self, best_effort: bool) -> SeekInfo {
        let newest = || position(SeekPositionKind::Newest(Empty {}));
        let oldest = || position(SeekPositionKind::Oldest(Empty {}));
        let (start, stop) = match self {
            Self::Newest => (newest(), newest()),
            Self::Oldest => (oldest(), oldest()),
            Self::Number(at) => (number(at), number(at)),
            Self::Range(first, last) => (number(first), number(last)),
            Self::FromNewest => (newest(), number(u64::MAX)),
            Self::From(at) => (number(at), number(u64::MAX)),
        };
        let error_response = if best_effort {
            SeekErrorResponse::BestEffort
        } else {
            SeekErrorResponse::Strict
        };
        SeekInfo {
            start: Some(start),
            stop: Some(stop),
            behavior: SeekBehavior::BlockUntilReady as i32,
            error_response: error_response as i32,
            content_type: 0,
        }
    }
}

/// Builds and signs an envelope that requests blocks from a channel. The request body is this envelope in a single gRPC frame.
pub fn envelope(channel: &str, seek: &SeekInfo, signer: &dyn Signer, stamp: &Stamp) -> Envelope {
    let channel_header = ChannelHeader {
        r#type: HeaderType::DeliverSeekInfo as i32,
        timestamp: Some(stamp.time.clone()),
        channel_id: channel.to_owned(),
        tls_cert_hash: stamp.tls_cert_hash.map(Vec::from).unwrap_or_default(),
        ..ChannelHeader::default()
    };
    let signature_header = SignatureHeader {
        creator: signer.creator(),
        nonce: stamp.nonce.to_vec(),
    };
    let payload = Payload {
        header: Some(Header {
            channel_header: channel_header.encode_to_vec(),
            signature_header: signature_header.encode_to_vec(),
        }),
        data: seek.encode_to_vec(),
    }
    .encode_to_vec();
    let signature = signer.sign(&payload);
    Envelope { payload, signature }
}

/// One message in a block stream.
#[derive(Clone, Debug, PartialEq)]
pub enum Delivered {
    /// A full block.
    Block(Block),
    /// A block without the contents of its transactions.
    Filtered(FilteredBlock),
    /// All requested blocks have been delivered.
    End,
}

/// An error in a block stream.
#[derive(Debug, Error)]
pub enum DeliverError {
    /// The message cannot be decoded.
    #[error("cannot decode a response from the deliver service")]
    Decode(#[source] fabric_proto::prost::DecodeError),
    /// The message has neither a block nor a status. It may be from a newer Fabric release.
    #[error("a response from the deliver service contains neither a block nor a status")]
    Empty,
    /// The node rejected the request.
    #[error("the node did not deliver blocks: status {status} ({})", self.explanation())]
    Refused {
        /// The numeric [`Status`](fabric_proto::common::Status).
        status: i32,
    },
}

impl DeliverError {
    /// Returns how the caller should handle the error.
    pub fn verdict(&self) -> Verdict {
        match self {
            Self::Refused { status } => failure::verdict(*status, ""),
            _ => Verdict::GiveUp,
        }
    }

    /// Explains the error for users. The Deliver service itself only returns a status code.
    pub fn explanation(&self) -> &'static str {
        match self {
            Self::Refused { status: 400 } => {
                "the request is malformed, or the clocks differ by more than 15 minutes, or the channel has no Readers policy"
            }
            Self::Refused { status: 403 } => {
                "the signer does not satisfy the channel's Readers policy, or its certificate has expired"
            }
            Self::Refused { status: 404 } => {
                "the node does not serve the channel yet, or the block does not exist"
            }
            Self::Refused { status: 503 } => {
                "the orderer currently has no leader, or is not a consenter of the channel"
            }
            _ => "unexpected response",
        }
    }

    /// Like [`Self::explanation`], but takes the channel's consensus type into account. Kafka orderers have no leader, and reject
    /// requests until they reach the brokers.
    pub fn explanation_with(&self, consensus: &str) -> &'static str {
        match self {
            Self::Refused { status: 503 } if consensus == "kafka" => {
                "the orderer cannot reach Kafka: the brokers are starting or down"
            }
            _ => self.explanation(),
        }
    }
}

/// Parses one message of an orderer's stream. Fails if the message is malformed or has an error status.
pub fn read_orderer(message: &[u8]) -> Result<Delivered, DeliverError> {
    let answer = OrdererDeliverResponse::decode(message).map_err(DeliverError::Decode)?;
    match answer.r#type {
        Some(OrdererDeliverResponseKind::Block(block)) => Ok(Delivered::Block(block)),
        Some(OrdererDeliverResponseKind::Status(status)) => end(status),
        None => Err(DeliverError::Empty),
    }
}

/// Parses one message of a peer's stream, whether filtered or not. Fails if the message is malformed or has an error status.
pub fn read_peer(message: &[u8]) -> Result<Delivered, DeliverError> {
    let answer = DeliverResponse::decode(message).map_err(DeliverError::Decode)?;
    match answer.r#type {
        Some(DeliverResponseKind::Block(block)) => Ok(Delivered::Block(block)),
        Some(DeliverResponseKind::FilteredBlock(block)) => Ok(Delivered::Filtered(block)),
        Some(DeliverResponseKind::Status(status)) => end(status),
        None => Err(DeliverError::Empty),
    }
}

fn end(status: i32) -> Result<Delivered, DeliverError> {
    if status == 200 {
        Ok(Delivered::End)
    } else {
        Err(DeliverError::Refused { status })
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::test_signer::{TestSigner, stamp};

    #[test]
    fn a_refusal_is_explained_as_what_it_is() {
        let unavailable = DeliverError::Refused { status: 503 };
        assert!(
            unavailable
                .explanation_with("etcdraft")
                .contains("no leader")
        );
        assert!(
            unavailable
                .explanation_with("kafka")
                .contains("cannot reach Kafka")
        );
        let forbidden = DeliverError::Refused { status: 403 };
        assert_eq!(forbidden.explanation_with("kafka"), forbidden.explanation());
    }

    #[test]
    fn positions_are_encoded_although_they_are_empty_or_zero() {
        // The expected bytes encode `start {newest {}}` and `stop {newest {}}`. The `behavior` field is 0, so it is omitted.
        assert_eq!(
            Seek::Newest.info(false).encode_to_vec(),
            [0x0a, 2, 0x0a, 0, 0x12, 2, 0x0a, 0]
        );
        assert_eq!(
            Seek::Oldest.info(true).encode_to_vec(),
            [0x0a, 2, 0x12, 0, 0x12, 2, 0x12, 0, 0x20, 1]
        );
        assert_eq!(
            Seek::Number(0).info(false).encode_to_vec(),
            [0x0a, 2, 0x1a, 0, 0x12, 2, 0x1a, 0]
        );
        let forever = [0x1a, 11, 8, 255, 255, 255, 255, 255, 255, 255, 255, 255, 1];
        let mut wanted = vec![0x0a, 2, 0x0a, 0, 0x12, 13];
        wanted.extend(forever);
        assert_eq!(Seek::FromNewest.info(false).encode_to_vec(), wanted);
        let mut wanted = vec![0x0a, 4, 0x1a, 2, 8, 7, 0x12, 13];
        wanted.extend(forever);
        assert_eq!(Seek::From(7).info(false).encode_to_vec(), wanted);
    }

    #[test]
    fn a_request_is_signed_and_has_no_transaction_id() {
        let signer = TestSigner::new(1);
        let mut stamp = stamp(9);
        stamp.tls_cert_hash = Some([5; 32]);
        let seek = Seek::Number(3).info(false);
        let envelope = envelope("mychannel", &seek, &signer, &stamp);
        assert!(signer.verify(&envelope.payload, &envelope.signature));
        let payload = Payload::decode(envelope.payload.as_slice()).unwrap();
        assert_eq!(SeekInfo::decode(payload.data.as_slice()).unwrap(), seek);
        let header = payload.header.unwrap();
        let channel = ChannelHeader::decode(header.channel_header.as_slice()).unwrap();
        assert_eq!((channel.r#type, channel.version), (5, 0));
        assert_eq!(channel.tx_id, "");
        assert_eq!(channel.tls_cert_hash, [5; 32]);
        let signature = SignatureHeader::decode(header.signature_header.as_slice()).unwrap();
        assert_eq!(signature.nonce, [9; 24]);
        assert_eq!(signature.creator, signer.creator());
    }

    #[test]
    fn a_stream_is_blocks_and_then_a_status() {
        assert_eq!(read_orderer(&[8, 0xc8, 1]).unwrap(), Delivered::End);
        assert_eq!(
            read_orderer(&[0x12, 4, 0x0a, 2, 8, 7]).unwrap(),
            read_peer(&[0x12, 4, 0x0a, 2, 8, 7]).unwrap()
        );
        let Delivered::Filtered(block) = read_peer(&[0x1a, 5, 0x0a, 1, b'c', 0x10, 2]).unwrap()
        else {
            panic!("not a filtered block")
        };
        assert_eq!((block.channel_id.as_str(), block.number), ("c", 2));
        let verdict = |status: u8| read_peer(&[8, status, 3]).unwrap_err().verdict();
        assert_eq!(verdict(0xf7), Verdict::TryAgain); // 503
        assert_eq!(verdict(0x94), Verdict::TryAgain); // 404
        assert_eq!(verdict(0x93), Verdict::GiveUp); // 403
        assert!(matches!(read_orderer(&[]), Err(DeliverError::Empty)));
        assert!(matches!(
            read_orderer(&[0x12, 9]),
            Err(DeliverError::Decode(_))
        ));
    }
}
