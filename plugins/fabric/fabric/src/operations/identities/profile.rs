//! Builds an organization's connection profile, which tells clients where the nodes are and which CAs to trust.
//!
//! The format is version 1.0.0 of the common connection profile, which Fabric's Go, Java and Node.js SDKs read as JSON. It contains
//! certificates and addresses, but no private keys.

use std::collections::BTreeMap;

use chain_plugin_sdk::{Blob, Diagnostics, Host, Report, Request, Subject, warning};
use fabric_service::facts::{CaServer, OrgIdentity};
use fabric_service::fault::{at as fault_at, refuse_with};
use fabric_service::{Network, extra, kind, port, role};
use serde::Serialize;
use serde_json::{Value, json};

use crate::client::context::{fact, required_fact};
use crate::report::report;

/// The name of the operation.
pub const NAME: &str = "connection-profile";

/// Returns the argument schema of `connection-profile`.
pub fn args() -> Value {
    json!({"type": "object", "additionalProperties": false, "properties": {"outside": {
        "type": "boolean", "default": false,
        "description": "use the external address (`host`) of each node, for clients outside the cluster",
    }}})
}

/// The connection profile. All maps are keyed by name.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Profile {
    name: String,
    version: &'static str,
    client: Client,
    channels: BTreeMap<String, Channel>,
    organizations: BTreeMap<String, Organization>,
    orderers: BTreeMap<String, Node>,
    peers: BTreeMap<String, Node>,
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    certificate_authorities: BTreeMap<String, Authority>,
}

#[derive(Debug, Serialize)]
struct Client {
    organization: String,
}

#[derive(Debug, Default, Serialize)]
struct Channel {
    orderers: Vec<String>,
    /// The roles of each peer. An empty map grants all roles.
    peers: BTreeMap<String, BTreeMap<String, bool>>,
}

#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Organization {
    mspid: String,
    peers: Vec<String>,
    #[serde(skip_serializing_if = "Vec::is_empty")]
    certificate_authorities: Vec<String>,
}

/// An orderer or a peer.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct Node {
    url: String,
    grpc_options: GrpcOptions,
    #[serde(rename = "tlsCACerts")]
    tls_ca_certs: Pem<String>,
}

/// The host name in a node's certificate, under the option names that different SDKs read. It lets a client connect through a forwarded
/// port.
#[derive(Debug, Serialize)]
#[serde(rename_all = "camelCase")]
struct GrpcOptions {
    #[serde(rename = "ssl-target-name-override")]
    ssl_target_name_override: String,
    hostname_override: String,
}

#[derive(Debug, Clone, Serialize)]
struct Pem<T> {
    pem: T,
}

/// A CA server.
#[derive(Debug, Clone, Serialize)]
struct Authority {
    url: String,
    #[serde(rename = "tlsCACerts", skip_serializing_if = "Option::is_none")]
    tls_ca_certs: Option<Pem<[String; 1]>>,
}

/// Where a client reaches a node.
#[derive(Debug, Clone)]
pub struct Target {
    /// `HOST:PORT`.
    pub address: String,
    /// A host name in the node's TLS certificate.
    pub tls_name: String,
}

/// Selects which addresses a connection profile lists for this party's nodes.
#[derive(Debug)]
pub enum Addresses {
    /// The names of Services.
    Cluster,
    /// External addresses.
    Outside,
    /// Forwarded ports, by node ID. Other nodes are omitted.
    Forwarded(BTreeMap<String, Target>),
}

/// Looks up the addresses and certificates of nodes.
struct Directory<'a> {
    network: &'a Network,
    host: &'a dyn Host,
    addresses: Addresses,
}

impl Directory<'_> {
    /// Returns the address that clients use for a node's port, or `None` if the node has no external address.
    fn address(&self, node: &Subject, port: &str) -> Result<Option<Target>, Diagnostics> {
        let address = match &self.addresses {
            Addresses::Cluster if self.network.is_copy() && !node.foreign => {
                let ((host, number), (tls_name, _)) = (
                    self.network.direct_address(node, port)?,
                    self.network.address(node, port)?,
                );
                return Ok(Some(Target {
                    address: format!("{host}:{number}"),
                    tls_name,
                }));
            }
            // These addresses lead to the original and its partners.
            _ if self.network.is_copy()
                && (node.foreign || matches!(self.addresses, Addresses::Outside)) =>
            {
                None
            }
            _ if node.foreign => self.network.address(node, port).ok(),
            Addresses::Cluster => Some(self.network.address(node, port)?),
            Addresses::Outside => Network::outside(node, port),
            Addresses::Forwarded(targets) => return Ok(targets.get(&node.id).cloned()),
        };
        Ok(address.map(|(host, number)| Target {
            address: format!("{host}:{number}"),
            tls_name: host,
        }))
    }

    /// Returns the names of the orderers and peers that the profile omits because they have no address.
    fn without_address(&self, profile: &Profile) -> Vec<&str> {
        let orderers = self.network.of_kind(kind::ORDERER);
        let peers = self.network.of_kind(kind::PEER);
        let names = orderers.chain(peers).map(|node| node.name.as_str());
        names
            .filter(|name| {
                !profile.orderers.contains_key(*name) && !profile.peers.contains_key(*name)
            })
            .collect()
    }

    /// Returns an organization's nodes of one kind, by name.
    fn nodes(
        &self,
        org: &Subject,
        (of_kind, port): (&str, &str),
        tls_ca: &str,
    ) -> Result<BTreeMap<String, Node>, Diagnostics> {
        let mut all = BTreeMap::new();
        for node in self.network.children(&org.id, of_kind) {
            if let Some(Target { address, tls_name }) = self.address(node, port)? {
                let about = Node {
                    url: format!("grpcs://{address}"),
                    grpc_options: GrpcOptions {
                        ssl_target_name_override: tls_name.clone(),
                        hostname_override: tls_name,
                    },
                    tls_ca_certs: Pem {
                        pem: tls_ca.to_owned(),
                    },
                };
                all.insert(node.name.clone(), about);
            }
        }
        Ok(all)
    }

    /// Returns an organization's CA servers, by name.
    fn authorities(
        &self,
        org: &Subject,
        tls_ca: &str,
    ) -> Result<BTreeMap<String, Authority>, Diagnostics> {
        let mut all = BTreeMap::new();
        for server in self.network.children(&org.id, kind::CA) {
            if let Some(Target { address, .. }) = self.address(server, port::CA)? {
                let facts: Option<CaServer> = fact(self.host, &server.id, role::CA)?;
                let tls = facts.is_none_or(|settings| settings.tls);
                let scheme = if tls { "https" } else { "http" };
                let about = Authority {
                    url: format!("{scheme}://{address}"),
                    tls_ca_certs: tls.then(|| Pem {
                        pem: [tls_ca.to_owned()],
                    }),
                };
                all.insert(server.name.clone(), about);
            }
        }
        Ok(all)
    }

    /// Builds the profile for one of this party's organizations.
    fn profile(&self, of: &Subject) -> Result<Profile, Diagnostics> {
        let mut members = Vec::new();
        for channel in self.network.of_kind(kind::CHANNEL) {
            let about: extra::Channel = extra::of(channel)?;
            if about.orgs.contains(&of.id) {
                members.push((channel.name.clone(), about));
            }
        }
        let mut profile = Profile {
            name: format!("{}-{}", self.network.topology.chain, of.name),
            version: "1.0.0",
            client: Client {
                organization: of.name.clone(),
            },
            channels: BTreeMap::new(),
            organizations: BTreeMap::new(),
            orderers: BTreeMap::new(),
            peers: BTreeMap::new(),
            certificate_authorities: BTreeMap::new(),
        };
        for org in self.network.of_kind(kind::ORG) {
            let identity: OrgIdentity = required_fact(self.host, &org.id, role::MSP)?;
            let tls_ca = &identity.tls_roots();
            let peers = self.nodes(org, (kind::PEER, port::PEER), tls_ca)?;
            let orderers = self.nodes(org, (kind::ORDERER, port::ORDERER), tls_ca)?;
            // Only the organization's own CA servers can register its users.
            let authorities = if org.id == of.id {
                self.authorities(org, tls_ca)?
            } else {
                BTreeMap::new()
            };
            for (name, about) in &members {
                let channel = profile.channels.entry(name.clone()).or_default();
                if about.orgs.contains(&org.id) {
                    let all = peers.keys().map(|peer| (peer.clone(), BTreeMap::new()));
                    channel.peers.extend(all);
                }
                if about.ordering.contains(&org.id) {
                    channel.orderers.extend(orderers.keys().cloned());
                }
            }
            let about = Organization {
                mspid: identity.msp_id,
                peers: peers.keys().cloned().collect(),
                certificate_authorities: authorities.keys().cloned().collect(),
            };
            profile.organizations.insert(org.name.clone(), about);
            profile.peers.extend(peers);
            profile.orderers.extend(orderers);
            // Fabric's samples look up their CA as `ca.DOMAIN`.
            if let (Addresses::Forwarded(_), Some(first)) =
                (&self.addresses, authorities.values().next())
            {
                let name = format!("ca.{}", extra::of::<extra::Org>(org)?.domain);
                profile.certificate_authorities.insert(name, first.clone());
            }
            profile.certificate_authorities.extend(authorities);
        }
        Ok(profile)
    }
}

impl Profile {
    fn to_json(&self) -> Result<String, Diagnostics> {
        let text = serde_json::to_string_pretty(self).map_err(fault_at("profile", ""))?;
        Ok(text + "\n")
    }
}

/// Returns the profile of one of this party's organizations as JSON.
pub fn json_text(
    network: &Network,
    host: &dyn Host,
    org: &Subject,
    addresses: Addresses,
) -> Result<String, Diagnostics> {
    let directory = Directory {
        network,
        host,
        addresses,
    };
    directory.profile(org)?.to_json()
}

/// Runs `connection-profile`, and returns the profile as a file.
pub fn make(network: &Network, what: &Request, host: &dyn Host) -> Result<Report, Diagnostics> {
    let args: Value = serde_json::from_str(&what.args).map_err(fault_at("args", ""))?;
    let of = network.subject(&what.subject)?;
    if of.foreign {
        let message = format!("{} belongs to another party", of.id);
        let hint = "that party must run this operation for its own clients";
        return Err(refuse_with("org", "", message, hint));
    }
    let directory = Directory {
        network,
        host,
        addresses: match args.get("outside") {
            Some(Value::Bool(true)) => Addresses::Outside,
            _ => Addresses::Cluster,
        },
    };
    let profile = directory.profile(of)?;
    let without_address = directory.without_address(&profile);
    let hint = "to give a node an external address, its party sets `host` in chain.yaml, then runs `kubectl chain apply -f chain.yaml` and \
     `kubectl chain run cert-renew`";
    let asked = profile.organizations.get(&of.name);
    if asked.is_none_or(|org| org.peers.is_empty()) {
        let message = format!("{} has no peer that a client can connect to", of.id);
        return Err(refuse_with("peers", "", message, hint));
    }
    let notes = if without_address.is_empty() {
        Vec::new()
    } else {
        let message = format!(
            "skipped nodes that have no address: {}",
            without_address.join(", ")
        );
        vec![warning("addresses", "", message).hint(hint)]
    };
    let bytes = profile.to_json()?.into_bytes();
    let text = format!(
        "{}: the file contains addresses and certificates for clients of {}, but no private key; user keys are in key \
         Secrets in namespace {}",
        profile.name, of.name, of.namespace
    );
    let table = json!({"org": of.name, "peers": profile.peers.keys().collect::<Vec<_>>()});
    Ok(Report {
        files: vec![Blob {
            name: format!("connection-{}.json", of.name.replace('/', "-")),
            bytes,
        }],
        notes,
        ..report(text, &table)
    })
}
