//! Queries for endorsement plans and running peers, from `discovery/protocol.proto` and `gossip/message.proto`.

use std::collections::BTreeMap;

/// A payload with its signature. This type represents two Fabric messages: the discovery `SignedRequest` and the gossip `Envelope`.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct Signed {
    /// The encoded [`Request`] or [`GossipMessage`].
    #[prost(bytes = "vec", tag = "1")]
    pub payload: Vec<u8>,
    /// The signature of the payload.
    #[prost(bytes = "vec", tag = "2")]
    pub signature: Vec<u8>,
}

/// A discovery request, which holds the queries of one client.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct Request {
    /// The identity of the client.
    #[prost(message, optional, tag = "1")]
    pub authentication: Option<AuthInfo>,
    /// The queries.
    #[prost(message, repeated, tag = "2")]
    pub queries: Vec<Query>,
}

/// The identity of a client.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct AuthInfo {
    /// The encoded `SerializedIdentity`.
    #[prost(bytes = "vec", tag = "1")]
    pub client_identity: Vec<u8>,
    /// SHA-256 of the client's TLS certificate.
    #[prost(bytes = "vec", tag = "2")]
    pub client_tls_cert_hash: Vec<u8>,
}

/// A query about a channel.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct Query {
    /// The name of the channel.
    #[prost(string, tag = "1")]
    pub channel: String,
    /// If set, the query asks for the running peers. It has no filter, so it matches all peers.
    #[prost(message, optional, tag = "3")]
    pub peer_query: Option<()>,
    /// The request for endorsement plans.
    #[prost(message, optional, tag = "4")]
    pub cc_query: Option<ChaincodeQuery>,
}

/// A request for endorsement plans.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct ChaincodeQuery {
    /// The planned transactions, each described by the chaincodes that it calls. The response has one endorsement plan for each entry.
    #[prost(message, repeated, tag = "1")]
    pub interests: Vec<ChaincodeInterest>,
}

/// The chaincodes that a transaction calls.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct ChaincodeInterest {
    /// One entry for each chaincode.
    #[prost(message, repeated, tag = "1")]
    pub chaincodes: Vec<ChaincodeCall>,
}

/// A chaincode that a transaction calls.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct ChaincodeCall {
    /// The name of the chaincode.
    #[prost(string, tag = "1")]
    pub name: String,
}

/// The response to a [`Request`].
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct Response {
    /// The results, in the order of the queries.
    #[prost(message, repeated, tag = "1")]
    pub results: Vec<QueryResult>,
}

/// The result of one query: an error, a list of endorsement plans, or a list of running peers.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct QueryResult {
    /// Set if the query failed.
    #[prost(message, optional, tag = "1")]
    pub error: Option<QueryError>,
    /// The endorsement plans. Set if a query for endorsement plans succeeded.
    #[prost(message, optional, tag = "3")]
    pub cc_query_res: Option<ChaincodeQueryResult>,
    /// Set if a query for the running peers succeeded.
    #[prost(message, optional, tag = "4")]
    pub members: Option<PeerMembershipResult>,
}

/// The running peers of a channel.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct PeerMembershipResult {
    /// The peers by MSP ID.
    #[prost(btree_map = "string, message", tag = "1")]
    pub peers_by_org: BTreeMap<String, Peers>,
}

/// Why a query failed.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct QueryError {
    /// The error text.
    #[prost(string, tag = "1")]
    pub content: String,
}

/// The result of a [`ChaincodeQuery`].
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct ChaincodeQueryResult {
    /// One endorsement plan for each entry in the query's `interests`.
    #[prost(message, repeated, tag = "1")]
    pub content: Vec<EndorsementDescriptor>,
}

/// An endorsement plan, which lists the combinations of peers that can satisfy a chaincode's endorsement policy.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct EndorsementDescriptor {
    /// The available endorsing peers, by group name. Each group holds the peers that match one principal of the endorsement policy.
    #[prost(btree_map = "string, message", tag = "2")]
    pub endorsers_by_groups: BTreeMap<String, Peers>,
    /// The alternative ways to satisfy the policy.
    #[prost(message, repeated, tag = "3")]
    pub layouts: Vec<Layout>,
}

/// One way to satisfy a policy.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct Layout {
    /// The number of endorsements that are required from each group of peers, by group name.
    #[prost(btree_map = "string, uint32", tag = "1")]
    pub quantities_by_group: BTreeMap<String, u32>,
}

/// A group of endorsers.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct Peers {
    /// The endorsers.
    #[prost(message, repeated, tag = "1")]
    pub peers: Vec<Peer>,
}

/// An endorser.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct Peer {
    /// The peer's latest gossip message about its state in the channel.
    #[prost(message, optional, tag = "1")]
    pub state_info: Option<Signed>,
    /// The peer's latest gossip "alive" message, which contains its endpoint.
    #[prost(message, optional, tag = "2")]
    pub membership_info: Option<Signed>,
}

/// A message between peers.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct GossipMessage {
    /// Set if this message announces that a peer is alive.
    #[prost(message, optional, tag = "5")]
    pub alive_msg: Option<AliveMessage>,
    /// Set if this message announces a peer's state in a channel.
    #[prost(message, optional, tag = "15")]
    pub state_info: Option<StateInfo>,
}

/// A gossip message in which a peer announces its state in a channel.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct StateInfo {
    /// The peer's state.
    #[prost(message, optional, tag = "5")]
    pub properties: Option<Properties>,
}

/// The state of a peer in a channel.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct Properties {
    /// The number of blocks.
    #[prost(uint64, tag = "1")]
    pub ledger_height: u64,
    /// The chaincodes that the peer can endorse. Only their names are decoded.
    #[prost(message, repeated, tag = "3")]
    pub chaincodes: Vec<ChaincodeCall>,
}

/// A gossip message in which a peer announces that it is alive.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct AliveMessage {
    /// The peer that sent this gossip message.
    #[prost(message, optional, tag = "1")]
    pub membership: Option<Member>,
}

/// A peer in the gossip network.
#[derive(Clone, PartialEq, ::prost::Message)]
pub struct Member {
    /// The external endpoint, as `host:port`.
    #[prost(string, tag = "1")]
    pub endpoint: String,
}
