//! Merges the organizations of both files into chain entries with names, namespaces, nodes and anchor peers.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::Value;

use super::configtx::{Configtx, TxOrg, counterpart};
use super::crypto::{CryptoOrg, Member, in_ascii};
use super::key_folder::KeyFolder;
use super::label::{distinct, label};
use super::naming::{Named, Naming};
use super::notes::Notes;
use super::ordering::Consenter;
use super::org::{Node, Org};
use super::peers::{USERS, anchors, take_from_peers, usual_peers};
use super::place::Place;

/// The port that orderers listen on.
const ORDERER_PORT: u64 = 7050;
/// The plugin for a single orderer without consensus.
const SOLO: &str = "orderer_solo";

/// The converted organizations.
#[derive(Debug)]
pub struct Orgs {
    /// The entries for `orgs`.
    pub entries: Vec<Value>,
    /// The names of the peer organizations, keyed by their MSP IDs in the file.
    pub with_peers: BTreeMap<String, String>,
}

/// Merges the organizations of `crypto-config.yaml` and `configtx.yaml`.
pub fn orgs(
    crypto: &[CryptoOrg<'_>],
    tx: &Configtx<'_>,
    keys: Option<&KeyFolder>,
    notes: &mut Notes,
) -> Orgs {
    let mut builder = Builder {
        tx,
        naming: Naming::new(crypto, tx),
        orgs: Vec::new(),
    };
    let joined = split_organizations(crypto, tx);
    for (index, org) in crypto.iter().enumerate() {
        if joined.values().any(|other| *other == index) {
            continue;
        }
        let other = joined.get(&index).copied();
        let of_channels = tx.orgs.iter().find(|entry| {
            let meant = entry.crypto == Some(index) || (other.is_some() && entry.crypto == other);
            meant && (other.is_none() || (entry.orders && entry.has_peers))
        });
        let other = other.and_then(|at| crypto.get(at));
        builder.add_crypto_org(org, other, of_channels, notes);
    }
    for org in tx.orgs.iter().filter(|org| org.crypto.is_none()) {
        if !crypto.is_empty() {
            let reason = "no organization in crypto-config.yaml matches this one, so its nodes are derived from this file";
            notes.warn(&org.place, reason, "");
        }
        builder.add_configtx_org(org, notes);
    }
    if let Some(keys) = keys {
        keys.complete(&mut builder.orgs, notes);
    }
    builder.compare_consenters(notes);
    builder.compare_addresses(notes);
    builder.keep_one_solo_orderer(notes);
    anchors(tx, &mut builder.orgs, notes);
    let ordering = builder.orgs.iter().any(|org| org.ordering);
    if !ordering && !builder.orgs.is_empty() {
        notes.inform_about_all("no ordering organization is defined; adding one named `orderer`");
    }
    builder.orgs.sort_by_key(|org| !org.ordering);
    let with_peers = builder
        .orgs
        .iter()
        .filter(|org| org.peers.as_ref().is_none_or(|peers| !peers.is_empty()))
        .filter(|org| org.peers.is_some() || !org.ordering)
        .map(|org| (org.said.unwrap_or(&org.id).to_owned(), org.name.clone()))
        .collect();
    Orgs {
        entries: builder.orgs.iter().map(Org::entry).collect(),
        with_peers,
    }
}

/// Finds organizations that `crypto-config.yaml` lists twice, once for peers and once for orderers, but
/// that are a single organization in `configtx.yaml`. Returns a map from the index of the peer entry to the index of the orderer entry.
fn split_organizations(crypto: &[CryptoOrg<'_>], tx: &Configtx<'_>) -> BTreeMap<usize, usize> {
    let used = || tx.orgs.iter().filter(|org| org.orders || org.has_peers);
    let both = used().filter(|org| org.orders && org.has_peers);
    let pair = |org: &TxOrg<'_>| {
        let at = org.crypto?;
        let other = counterpart(crypto, at)?;
        if used().any(|entry| entry.crypto == Some(other)) {
            return None;
        }
        let orders = crypto.get(at)?.ordering;
        Some(if orders { (other, at) } else { (at, other) })
    };
    both.filter_map(pair).collect()
}

struct Builder<'a> {
    tx: &'a Configtx<'a>,
    naming: Naming,
    orgs: Vec<Org<'a>>,
}

impl<'a> Builder<'a> {
    /// Adds an organization from `crypto-config.yaml`.
    /// If the file lists the organization's orderers in a separate entry, `orderers` refers to that entry.
    fn add_crypto_org(
        &mut self,
        org: &CryptoOrg<'_>,
        orderers: Option<&CryptoOrg<'_>>,
        tx: Option<&'a TxOrg<'a>>,
        notes: &mut Notes,
    ) {
        let some_order = self.tx.orgs.iter().any(|entry| entry.orders);
        if org.ordering && some_order && !tx.is_some_and(|entry| entry.orders) {
            let reason = "skipped: no converted profile uses this organization for ordering";
            notes.ignore(&org.place, reason, "");
            return;
        }
        let namespace = org.namespace.clone();
        let Named { name, id } = self.naming.names_of_crypto_org(org, tx, notes);
        if namespace != org.domain {
            let at = org.place.get("Domain").unwrap_or_else(|| org.place.clone());
            let message = format!(
                "{} is not a DNS label, so the namespace is {namespace} and node hosts are NODE.{namespace}; CA names keep the \
                 domain, and each certificate also covers NODE.{}",
                org.domain, org.domain
            );
            notes.inform(&at, &message);
        }
        let mut members = org.members.clone();
        let mut other =
            orderers.map(|part| self.nodes(&part.members, &namespace, &part.place, notes));
        if let Some(tx) = tx.filter(|tx| tx.orders && !org.ordering && other.is_none()) {
            other = self.orderers(tx, &namespace, &org.domain, notes);
            for orderer in other.iter_mut().flatten() {
                take_from_peers(orderer, &mut members);
            }
        }
        let made = self.nodes(&members, &namespace, &org.place, notes);
        let orders = org.ordering || tx.is_some_and(|entry| entry.orders);
        let (orderers, peers) = if org.ordering {
            (Some(made), None)
        } else {
            (other, Some(made))
        };
        for peer in peers
            .iter()
            .flatten()
            .filter(|peer| peer.name.starts_with("orderer"))
        {
            let reason = format!(
                "{} becomes a peer, because no converted profile of configtx.yaml has it as an orderer",
                peer.name
            );
            notes.warn(&org.place, &reason, "");
        }
        self.orgs.push(Org {
            name,
            id,
            said: tx.map(|entry| entry.id),
            namespace,
            domain: org.domain.clone(),
            ordering: orders,
            orderers,
            peers,
            users: (!org.ordering).then_some(org.users),
            imported_users: BTreeSet::new(),
            node_ous: org.node_ous,
            subject: org.subject.clone(),
        });
    }

    fn nodes(
        &self,
        members: &[Member],
        namespace: &str,
        place: &Place<'_>,
        notes: &mut Notes,
    ) -> Vec<Node> {
        let mut taken = BTreeSet::new();
        let mut made = Vec::new();
        for member in members {
            let wanted = label(&member.hostname, "node");
            let name = distinct(&mut taken, &[wanted]);
            if name != member.hostname {
                let reason = format!(
                    "{} is not a DNS label, so the node is named {name}; its certificate also covers the old name",
                    member.hostname
                );
                notes.warn(place, &reason, "");
            }
            let host = format!("{name}.{namespace}");
            let hostname = in_ascii(&member.hostname);
            // The host names that every node certificate includes by default. They do not need to be listed as additional names.
            let own = [
                name.clone(),
                host.clone(),
                format!("{host}.svc"),
                format!("{host}.svc.cluster.local"),
                "localhost".to_owned(),
                "127.0.0.1".to_owned(),
            ];
            let mut sans: Vec<String> = Vec::new();
            let said = [&member.common_name, &hostname];
            for san in said.into_iter().chain(&member.sans) {
                if !own.contains(san) && !sans.contains(san) && !san.is_empty() {
                    sans.push(san.clone());
                }
            }
            made.push(Node {
                known: vec![member.common_name.clone(), hostname, host],
                name,
                sans,
                anchor: false,
            });
        }
        made
    }

    /// Adds an organization that appears only in `configtx.yaml`.
    fn add_configtx_org(&mut self, org: &'a TxOrg<'a>, notes: &mut Notes) {
        let namespace = org.domain.map(|domain| label(domain, "org"));
        let Named { name, id } =
            self.naming
                .names_of_configtx_org(org, namespace.as_deref(), notes);
        let namespace = namespace.unwrap_or_else(|| name.clone());
        let domain = org.domain.map_or_else(|| namespace.clone(), in_ascii);
        let orderers = if org.orders {
            self.orderers(org, &namespace, &domain, notes)
        } else {
            None
        };
        // Fabric's samples also list their ordering organization under `Application`, although it has no peers.
        let has_peers = org.has_peers && !(org.of_orderers && org.anchors.is_empty());
        if has_peers {
            let reason = "no crypto-config.yaml defines the peers of this organization; using the default number";
            notes.inform(&org.place, reason);
        }
        // An ordering organization has no peers or users by default, so set them explicitly.
        let both = org.orders && has_peers;
        self.orgs.push(Org {
            name,
            id,
            said: Some(org.id),
            peers: both.then(|| usual_peers(org, &namespace, &domain)),
            users: both.then_some(USERS),
            imported_users: BTreeSet::new(),
            namespace,
            domain,
            ordering: org.orders,
            orderers,
            node_ous: true,
            subject: [None, None, None],
        });
    }

    /// Derives an organization's orderers from `configtx.yaml` when cryptogen's file lists none. Returns `None` if neither file lists
    /// any.
    fn orderers(
        &self,
        org: &TxOrg<'_>,
        namespace: &str,
        domain: &str,
        notes: &mut Notes,
    ) -> Option<Vec<Node>> {
        let told = self.orderers_of_file(org, namespace, domain, notes);
        if told.is_empty() {
            let reason =
                "no file defines the orderers of this organization; using the default number";
            let hint = "to change the number, set `orderers` on the organization";
            notes.warn(&org.place, reason, hint);
            return None;
        }
        Some(told)
    }

    /// Derives an organization's orderers from the consenters' certificates and hosts, or else from the orderer addresses.
    fn orderers_of_file(
        &self,
        org: &TxOrg<'_>,
        namespace: &str,
        domain: &str,
        notes: &mut Notes,
    ) -> Vec<Node> {
        let Some(ordering) = &self.tx.ordering else {
            return Vec::new();
        };
        let alone = self.tx.orgs.iter().filter(|entry| entry.orders).count() == 1;
        let known = org.domain.is_some() || org.crypto.is_some();
        let mut hosts: Vec<&str> = Vec::new();
        for consenter in &ordering.consenters {
            let path = consenter.path.filter(|_| known);
            let of_path = path.map(|(_, of)| in_ascii(of) == domain);
            let of_msp = consenter.msp_id.map(|id| id == org.id);
            let host = common_name(consenter);
            let below = host.is_some_and(|host| host.ends_with(&format!(".{domain}")));
            if of_path.or(of_msp).unwrap_or(alone || below) {
                hosts.extend(host);
            }
        }
        if hosts.is_empty() {
            let addresses = org.endpoints.iter().chain(&ordering.addresses);
            let names = addresses.map(|(text, _)| host_and_port(text).0);
            let below = |host: &&str| host.ends_with(&format!(".{domain}"));
            hosts.extend(names.filter(below));
        }
        let mut members: Vec<Member> = Vec::new();
        for host in hosts {
            let short = host.strip_suffix(&format!(".{domain}")).unwrap_or(host);
            let number = host.parse::<std::net::IpAddr>().is_ok();
            let hostname = if number {
                format!("orderer{}", members.len())
            } else {
                let first = short.split('.').next().unwrap_or(short);
                let is_taken = members
                    .iter()
                    .any(|other| other.hostname == first && other.common_name != host);
                String::from(if is_taken { short } else { first })
            };
            if !members.iter().any(|member| member.hostname == hostname) {
                members.push(Member {
                    hostname,
                    common_name: host.to_owned(),
                    sans: Vec::new(),
                });
            }
        }
        self.nodes(&members, namespace, &org.place, notes)
    }

    /// Adds notes for consenters that match no orderer, and for orderers that are not consenters. In this stack, every orderer is a
    /// consenter.
    fn compare_consenters(&mut self, notes: &mut Notes) {
        let Some(ordering) = &self.tx.ordering else {
            return;
        };
        let mut named = BTreeSet::new();
        for consenter in &ordering.consenters {
            let all = self.orgs.iter().flat_map(|org| {
                let own = org.orderers.iter().flatten();
                own.map(move |node| (org, node))
            });
            let wanted = common_name(consenter);
            let known = |node: &Node| {
                wanted.is_some_and(|wanted| node.known.iter().any(|name| name == wanted))
            };
            let Some((org, node)) = all.into_iter().find(|(_, node)| known(node)) else {
                let reason = "ignored: no orderer has this name";
                notes.ignore(&consenter.place, reason, "");
                continue;
            };
            let host = format!("{}.{}", node.name, org.namespace);
            named.insert(host.clone());
            if let Some((text, at)) = &consenter.host
                && !node.known.iter().any(|name| name == text)
            {
                let reason = format!("ignored: other nodes connect to {host}:{ORDERER_PORT}");
                notes.ignore(at, &reason, "");
            }
            if let Some((port, at)) = &consenter.port
                && *port != ORDERER_PORT
            {
                let reason = format!("ignored: orderers listen on port {ORDERER_PORT}");
                notes.ignore(at, &reason, "");
            }
        }
        if named.is_empty() {
            return;
        }
        for org in &self.orgs {
            for node in org.orderers.iter().flatten() {
                let host = format!("{}.{}", node.name, org.namespace);
                if !named.contains(&host) {
                    let message = format!(
                        "{host} is not a consenter in configtx.yaml, but every orderer of an ordering organization becomes one"
                    );
                    notes.inform_about_all(&message);
                }
            }
        }
    }

    /// Adds notes for orderer addresses that have no effect.
    fn compare_addresses(&self, notes: &mut Notes) {
        let addresses = self
            .tx
            .ordering
            .iter()
            .flat_map(|ordering| &ordering.addresses);
        let endpoints = self.tx.orgs.iter().filter(|org| org.orders);
        let endpoints = endpoints.flat_map(|org| &org.endpoints);
        for (text, place) in addresses.chain(endpoints) {
            let (host, port) = host_and_port(text);
            let mut known = self
                .orgs
                .iter()
                .flat_map(|org| org.orderers.iter().flatten());
            let same = known.any(|node| node.known.iter().any(|name| name == host));
            if !same || port != Some(ORDERER_PORT) {
                let reason = format!(
                    "{text} is ignored: an orderer's address is its Service, such as orderer0.NAMESPACE:{ORDERER_PORT}"
                );
                notes.ignore(
                    place,
                    &reason,
                    "to give the orderer an external address, set its `host`",
                );
            }
        }
        for org in self.tx.orgs.iter().filter(|org| !org.orders) {
            if let Some(place) = org.place.get("OrdererEndpoints") {
                notes.ignore(&place, "ignored: this is not an ordering organization", "");
            }
        }
    }

    /// Removes all orderers but one if the consensus type is solo. Fabric's sample files list more orderers for their other profiles.
    /// Keeps the orderer whose address is in `configtx.yaml`. If no address matches, keeps the first orderer.
    fn keep_one_solo_orderer(&mut self, notes: &mut Notes) {
        let Some(ordering) = &self.tx.ordering else {
            return;
        };
        let plugin = ordering.service.get("plugin").and_then(Value::as_str);
        let all: Vec<(usize, usize)> = self
            .orgs
            .iter()
            .enumerate()
            .flat_map(|(at, org)| (0..org.orderers.iter().flatten().count()).map(move |n| (at, n)))
            .collect();
        if plugin != Some(SOLO) || all.len() < 2 {
            return;
        }
        let endpoints = self.tx.orgs.iter().filter(|org| org.orders);
        let endpoints = endpoints.flat_map(|org| &org.endpoints);
        let hosts: Vec<&str> = ordering
            .addresses
            .iter()
            .chain(endpoints)
            .map(|(text, _)| host_and_port(text).0)
            .collect();
        let node = |(at, n): &(usize, usize)| {
            let orderers = self.orgs.get(*at).and_then(|org| org.orderers.as_ref());
            orderers.and_then(|all| all.get(*n))
        };
        let said = |place: &&(usize, usize)| {
            node(place).is_some_and(|orderer| {
                orderer
                    .known
                    .iter()
                    .any(|name| hosts.contains(&name.as_str()))
            })
        };
        let Some(chosen) = all.iter().find(said).or_else(|| all.first()).copied() else {
            return;
        };
        let name = |place: &(usize, usize)| {
            let org = self
                .orgs
                .get(place.0)
                .map_or("", |org| org.namespace.as_str());
            format!(
                "{}.{org}",
                node(place).map_or("", |orderer| orderer.name.as_str())
            )
        };
        let left: Vec<String> = all
            .iter()
            .filter(|position| **position != chosen)
            .map(name)
            .collect();
        let reason = format!(
            "solo runs only one orderer, {}; skipped: {}",
            name(&chosen),
            left.join(", ")
        );
        if let Some(org) = self.tx.orgs.iter().find(|org| org.orders) {
            let hint = "to keep all orderers, use Raft: `services: {orderer: orderer_raft}`";
            notes.warn(&org.place, &reason, hint);
        } else {
            notes.inform_about_all(&reason);
        }
        for (at, org) in self.orgs.iter_mut().enumerate() {
            let mut n = 0;
            if let Some(orderers) = &mut org.orderers {
                orderers.retain(|_| {
                    n += 1;
                    (at, n - 1) == chosen
                });
            }
        }
    }
}

/// Returns the common name of a consenter's certificate, or else its host.
fn common_name<'a>(consenter: &Consenter<'a>) -> Option<&'a str> {
    let host = || consenter.host.as_ref().map(|(host, _)| *host);
    consenter.path.map(|(name, _)| name).or_else(host)
}

fn host_and_port(text: &str) -> (&str, Option<u64>) {
    match text.rsplit_once(':') {
        Some((host, port)) => (host, port.parse().ok()),
        None => (text, None),
    }
}
