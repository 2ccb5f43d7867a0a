//! The gRPC wire format: paths, headers, message framing and call status. The host handles HTTP/2.
//!
//! A body is a sequence of messages. Each is prefixed with a one-byte compression flag and a four-byte big-endian length. A unary call
//! carries one message, and a stream carries several. The status is in the trailers, or in the headers if there is no body.

mod frame;
mod status;
#[cfg(test)]
mod tests;

pub use frame::{FrameError, Frames, all_messages, frame, single_message, split_frames};
pub use status::{CallError, Code, check};

/// The HTTP method of every gRPC call.
pub const HTTP_METHOD: &str = "POST";

/// The headers of every request. Without `te`, some servers and proxies drop the trailers.
pub const HEADERS: [(&str, &str); 2] = [("content-type", "application/grpc"), ("te", "trailers")];

/// The default limit, in bytes, on messages that peers and orderers send and receive.
pub const MAX_MESSAGE: usize = 100 * 1024 * 1024;

/// The Fabric gRPC methods that this project calls.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Hash)]
pub enum Method {
    /// Sends a [`SignedProposal`](fabric_proto::peer::SignedProposal) to a peer, which returns a
    /// [`ProposalResponse`](fabric_proto::peer::ProposalResponse).
    ProcessProposal,
    /// Sends envelopes to an orderer, which returns a [`BroadcastResponse`](fabric_proto::peer::BroadcastResponse) for each.
    Broadcast,
    /// Requests blocks from an orderer, as a stream of [`OrdererDeliverResponse`](fabric_proto::peer::OrdererDeliverResponse).
    OrdererDeliver,
    /// Requests full blocks from a peer, as a stream of [`DeliverResponse`](fabric_proto::peer::DeliverResponse).
    PeerDeliver,
    /// Requests filtered blocks from a peer. Any member of the channel may read them.
    DeliverFiltered,
    /// Sends a [`SubmitRequest`](fabric_proto::peer::SubmitRequest) to a peer, which forwards it to the orderers.
    GatewaySubmit,
    /// Sends an [`EndorseRequest`](fabric_proto::peer::EndorseRequest) to a peer, which collects the endorsements.
    GatewayEndorse,
    /// Sends a signed [`Request`](fabric_proto::discovery::Request) to a peer. The call needs a TLS client certificate.
    Discover,
    /// Requests blocks and their private data from a peer, as a stream of
    /// [`PrivateDeliverResponse`](fabric_proto::rwset::PrivateDeliverResponse).
    DeliverWithPrivateData,
}

impl Method {
    /// Returns the HTTP path of the method.
    pub fn path(self) -> &'static str {
        match self {
            Self::ProcessProposal => "/protos.Endorser/ProcessProposal",
            Self::Broadcast => "/orderer.AtomicBroadcast/Broadcast",
            Self::OrdererDeliver => "/orderer.AtomicBroadcast/Deliver",
            Self::PeerDeliver => "/protos.Deliver/Deliver",
            Self::DeliverFiltered => "/protos.Deliver/DeliverFiltered",
            Self::GatewaySubmit => "/gateway.Gateway/Submit",
            Self::GatewayEndorse => "/gateway.Gateway/Endorse",
            Self::Discover => "/discovery.Discovery/Discover",
            Self::DeliverWithPrivateData => "/protos.Deliver/DeliverWithPrivateData",
        }
    }

    /// Returns whether the response is a stream, which may continue until the client closes it.
    pub fn streams(self) -> bool {
        !matches!(
            self,
            Self::ProcessProposal | Self::GatewaySubmit | Self::GatewayEndorse | Self::Discover
        )
    }
}
