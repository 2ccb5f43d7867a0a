//! Simulates chaincode servers. A peer dials the address in the package that its organization approved, and the server at that address
//! registers with its own package ID.

use std::collections::BTreeMap;

use chain_rehearsal::Error;
use fabric_service::kind;
use fabric_transaction::package::{self, Code, Limits};

use super::Ledger;
use super::peer::{Peer, fault};
use crate::network::Network;
use crate::pod;

impl Ledger {
    /// Replaces the simulated chaincode servers with the servers that the plugins render for `network`. Until this function is first
    /// called, every installed package has a working server.
    ///
    /// Fails if a plugin returns an error.
    pub fn start_servers(&mut self, network: &Network) -> Result<(), Error> {
        for (id, peer) in &mut self.peers {
            let org = &network.subject(id)?.parent;
            let mut servers = BTreeMap::new();
            for server in network
                .of_kind(kind::SERVER)
                .filter(|subject| subject.parent == *org)
            {
                let containers = pod::containers(network, &server.id)?;
                let package_ids = containers
                    .values()
                    .filter_map(|container| container.env.get("CHAINCODE_ID"));
                for (endpoint, package_id) in server.endpoints.iter().zip(package_ids) {
                    let address = format!("{}:{}", endpoint.service, endpoint.number);
                    servers.insert(address, package_id.clone());
                }
            }
            peer.servers = Some(servers);
        }
        Ok(())
    }
}

/// Connects a peer to the server of an installed package.
pub(super) fn connect(peer: &Peer, package_id: &str) -> Result<(), (i32, String)> {
    let (Some(servers), Some(bytes)) = (&peer.servers, peer.installed.get(package_id)) else {
        return Ok(());
    };
    let contents =
        package::read(bytes, &Limits::default()).map_err(|error| (500, error.to_string()))?;
    let Code::Service(connection) = contents.code else {
        return Ok(());
    };
    match servers.get(&connection.address) {
        Some(served) if served == package_id => Ok(()),
        // A real peer returns this error after five minutes, and commits no block in the meantime.
        Some(_) => fault(format!(
            "could not launch chaincode {package_id}: timeout expired while starting chaincode {package_id} for transaction"
        )),
        None => fault(format!(
            "could not launch chaincode {package_id}: error creating grpc connection to {}",
            connection.address
        )),
    }
}
