//! Asks a peer which chaincodes a channel has, which peers run, and which of them can endorse.

use fabric_identity::identity::Identity;
use fabric_proto::Message as _;
use fabric_proto::discovery::{
    AuthInfo, ChaincodeCall, ChaincodeInterest, ChaincodeQuery, EndorsementDescriptor,
    GossipMessage, Peer, Query, QueryResult, Request, Response, Signed,
};
use fabric_proto::peer::{
    ChaincodeQueryResponse, DefinedChaincode, QueryChaincodeDefinitionsResult,
};
use fabric_service::{Network, Release, port};
use fabric_transaction::failure::Verdict;
use fabric_transaction::grpc::Method;
use fabric_transaction::proposal::{legacy, lifecycle};
use sha2::{Digest as _, Sha256};

use crate::client::context::{Channel, Node, OperationContext};
use crate::client::error::NodeError;

/// The combinations of peers that can endorse a chaincode.
/// In each combination, all peers are running and have the chaincode, and together they satisfy the committed endorsement policy.
#[derive(Debug)]
pub struct EndorsementPlan(Vec<EndorsementDescriptor>);

impl EndorsementPlan {
    /// Returns whether the policy can still be met when some peers are excluded.
    /// The exclusion is needed because discovery also lists peers that are behind, or that stopped up to half a minute ago.
    /// `unavailable` lists this party's excluded peers.
    /// `unreachable` lists the addresses of other parties' peers that accept no connection.
    pub fn is_met_without(
        &self,
        network: &Network,
        unavailable: &[&Node],
        unreachable: &[&str],
    ) -> bool {
        let subjects = unavailable
            .iter()
            .flat_map(|node| network.subject(&node.id));
        let addresses = subjects.flat_map(|peer| {
            [
                network.address(peer, port::PEER),
                network.published(peer, port::PEER),
            ]
        });
        let excluded: Vec<String> = addresses
            .flatten()
            .map(|(host, port)| format!("{host}:{port}"))
            .chain(unreachable.iter().map(|address| (*address).to_owned()))
            .collect();
        let is_available =
            |peer: &&Peer| endpoint(peer).is_none_or(|endpoint| !excluded.contains(&endpoint));
        self.0.iter().any(|plan| {
            let has_enough = |(group, needed): (&String, &u32)| {
                let peers = plan
                    .endorsers_by_groups
                    .get(group)
                    .into_iter()
                    .flat_map(|group| &group.peers);
                peers.filter(is_available).count() >= *needed as usize
            };
            plan.layouts
                .iter()
                .any(|layout| layout.quantities_by_group.iter().all(has_enough))
        })
    }
}

fn endpoint(peer: &Peer) -> Option<String> {
    let message = GossipMessage::decode(peer.membership_info.as_ref()?.payload.as_slice()).ok()?;
    Some(message.alive_msg?.membership?.endpoint)
}

/// A peer that is running, or that stopped less than half a minute ago.
#[derive(Debug, Clone)]
pub struct DiscoveredPeer {
    /// The MSP ID of the peer's organization.
    pub msp_id: String,
    /// The peer's external endpoint, as `host:port`.
    pub endpoint: String,
    /// The number of blocks that the peer announced a few seconds ago.
    pub height: u64,
    /// The names of the chaincodes that the peer can endorse.
    pub chaincodes: Vec<String>,
}

impl DiscoveredPeer {
    fn decode(msp_id: &str, peer: &Peer) -> Option<Self> {
        let message = GossipMessage::decode(peer.state_info.as_ref()?.payload.as_slice()).ok()?;
        let properties = message.state_info?.properties?;
        Some(Self {
            msp_id: msp_id.to_owned(),
            endpoint: endpoint(peer)?,
            height: properties.ledger_height,
            chaincodes: properties
                .chaincodes
                .into_iter()
                .map(|chaincode| chaincode.name)
                .collect(),
        })
    }
}

impl OperationContext {
    /// Returns the committed definition of each chaincode in the spec.
    /// Ignores other definitions, because a ledger also keeps chaincodes that are no longer used.
    /// With the Fabric 1.4 lifecycle, each result contains only the chaincode's name.
    pub async fn deployed_chaincodes(
        &self,
        channel: &Channel,
        (peer, admin): (&Node, &Identity),
        has_lifecycle: bool,
    ) -> Result<Vec<DefinedChaincode>, NodeError> {
        let in_spec = self
            .chaincodes
            .iter()
            .filter(|chaincode| chaincode.about.channel == channel.id);
        let mut names: Vec<&String> = in_spec.map(|chaincode| &chaincode.about.name).collect();
        let mut deployed = Vec::new();
        if has_lifecycle && !names.is_empty() {
            let found: Option<QueryChaincodeDefinitionsResult> = self
                .find(peer, &lifecycle::definitions(&channel.name), admin)
                .await?;
            deployed = found.unwrap_or_default().chaincode_definitions;
            deployed.retain(|chaincode| names.contains(&&chaincode.name));
            names.retain(|name| deployed.iter().all(|chaincode| chaincode.name != **name));
        }
        if self.network.release < Release::V3_1 && !names.is_empty() {
            let found: Option<ChaincodeQueryResponse> = self
                .find(peer, &legacy::instantiated(&channel.name), admin)
                .await?;
            let instantiated = found
                .unwrap_or_default()
                .chaincodes
                .into_iter()
                .map(|chaincode| chaincode.name);
            let instantiated = instantiated.filter(|name| names.contains(&name));
            deployed.extend(instantiated.map(|name| DefinedChaincode {
                name,
                ..DefinedChaincode::default()
            }));
        }
        Ok(deployed)
    }

    /// Asks a peer's discovery service which peers can endorse a chaincode. `admin` is the administrator of the peer's organization.
    pub async fn endorsement_plan(
        &self,
        channel: &Channel,
        chaincode: &str,
        (peer, admin): (&Node, &Identity),
    ) -> Result<EndorsementPlan, NodeError> {
        let chaincodes = vec![ChaincodeCall {
            name: chaincode.to_owned(),
        }];
        let query = Query {
            channel: channel.name.clone(),
            peer_query: None,
            cc_query: Some(ChaincodeQuery {
                interests: vec![ChaincodeInterest { chaincodes }],
            }),
        };
        let QueryResult {
            error,
            cc_query_res,
            ..
        } = self.discover(query, (peer, admin)).await?;
        match error {
            // This error text means that no combination of peers satisfies the policy.
            Some(error) if !error.content.contains("failed constructing descriptor") => {
                Err(NodeError::new(&peer.name, error.content, Verdict::GiveUp))
            }
            _ => Ok(EndorsementPlan(cc_query_res.unwrap_or_default().content)),
        }
    }

    /// Asks the discovery service of a peer for the channel's running peers, including itself.
    pub async fn discover_peers(
        &self,
        channel: &Channel,
        (peer, admin): (&Node, &Identity),
    ) -> Result<Vec<DiscoveredPeer>, NodeError> {
        let query = Query {
            channel: channel.name.clone(),
            peer_query: Some(()),
            cc_query: None,
        };
        let result = self.discover(query, (peer, admin)).await?;
        if let Some(error) = result.error {
            return Err(NodeError::new(&peer.name, error.content, Verdict::GiveUp));
        }
        let orgs = result.members.unwrap_or_default().peers_by_org;
        let peers = orgs.iter().flat_map(|(msp_id, org)| {
            org.peers
                .iter()
                .filter_map(|peer| DiscoveredPeer::decode(msp_id, peer))
        });
        Ok(peers.collect())
    }

    async fn discover(
        &self,
        query: Query,
        (peer, admin): (&Node, &Identity),
    ) -> Result<QueryResult, NodeError> {
        let request = Request {
            authentication: Some(AuthInfo {
                client_identity: admin.creator().to_vec(),
                client_tls_cert_hash: Sha256::digest(admin.certificate().der()).to_vec(),
            }),
            queries: vec![query],
        };
        let payload = request.encode_to_vec();
        let signed = Signed {
            signature: admin.sign(&payload),
            payload,
        };
        let mut response: Response = self.unary(peer, Method::Discover, &signed).await?;
        Ok(response.results.pop().unwrap_or_default())
    }
}
