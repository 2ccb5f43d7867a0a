//! Checks that a chain's fixed node ports are unique, free and within the cluster's range.
//!
//! The list of Services shows which ports are in use. If the user may not list Services in all namespaces, every port is probed with a test
//! request to the API server. The lowest and highest ports are always probed, because only the API server knows its range.

mod fixed;
mod free;
mod probe;

use std::collections::{BTreeMap, BTreeSet};
use std::ops::RangeInclusive;

use futures::future::try_join;
use serde_json::Value;

use self::fixed::{FixedNodePort, ServiceKey, fixed, service_key};
use self::probe::{PortAnswer, probe_node_ports};
use super::{Finding, NamespaceState};
use crate::apply::ApplyPlan;
use crate::connect::Connection;
use crate::error::ClusterError;
use crate::labels::{CHAIN, label};
use crate::object_api::{ApiKind, identify};
use crate::request::ListQuery;
use chain_model::finding::Code;
use chain_model::node_ports::{is_service, ports_of};

pub use chain_model::node_ports::fixed_node_ports;
pub use free::{NodePortBlock, find_free_node_ports};

/// The default node port range of Kubernetes.
const NODE_PORTS: RangeInclusive<u16> = 30_000..=32_767;

/// The Services that the user may list.
#[derive(Debug, Default)]
struct ListedServices {
    services: Vec<Value>,
    /// Whether the list covers all namespaces.
    all_namespaces: bool,
}

impl ListedServices {
    /// Returns all node ports in use.
    fn ports(&self) -> impl Iterator<Item = u16> {
        self.services.iter().flat_map(ports_of).map(|entry| entry.0)
    }
}

/// Lists the Services of the whole cluster if permitted, and otherwise the Services in `namespaces`.
async fn list_services(
    connection: &Connection,
    namespaces: &BTreeSet<String>,
) -> Result<ListedServices, ClusterError> {
    let Some(kind) = ApiKind::known("", "Service") else {
        return Ok(ListedServices::default());
    };
    let query = ListQuery::default();
    match connection.list(&kind, "", query).await {
        Err(error) if error.is_forbidden() => {}
        all => {
            return Ok(ListedServices {
                services: all?,
                all_namespaces: true,
            });
        }
    }
    let mut seen = ListedServices::default();
    for namespace in namespaces {
        match connection.list(&kind, namespace, query).await {
            Ok(items) => seen.services.extend(items),
            Err(error) if error.is_forbidden() || error.is_not_found() => {}
            Err(error) => return Err(error),
        }
    }
    Ok(seen)
}

/// Returns the lowest and the highest port.
fn first_and_last(ports: impl Iterator<Item = u16>) -> BTreeSet<u16> {
    let all: BTreeSet<u16> = ports.collect();
    all.first().into_iter().chain(all.last()).copied().collect()
}

pub(super) async fn check_node_ports(
    connection: &Connection,
    plan: &ApplyPlan<'_>,
    states: &BTreeMap<String, NamespaceState>,
) -> Result<Vec<Finding>, ClusterError> {
    let fixed = fixed(plan.objects, &connection.namespace)?;
    if fixed.is_empty() {
        return Ok(Vec::new());
    }
    // The probe needs an existing namespace.
    let there = |(name, state): (&String, &NamespaceState)| {
        (*state != NamespaceState::Missing).then(|| name.clone())
    };
    let place = states.iter().find_map(there);
    let place = place.as_deref().unwrap_or(&connection.namespace);
    let namespaces = fixed
        .iter()
        .map(|node_port| node_port.place.0.clone())
        .collect();
    let listed = list_services(connection, &namespaces);
    let ports = || fixed.iter().map(|node_port| node_port.port);
    // Probe the ports of a new chain without waiting for the list of Services. The list is not needed, because a new chain cannot be using
    // these ports itself.
    let (seen, mut answer) = if plan.options.fresh {
        let asked = probe_node_ports(connection, place, first_and_last(ports()));
        let (seen, answer) = try_join(listed, asked).await?;
        (seen, Some(answer))
    } else {
        (listed.await?, None)
    };
    let mut planned = BTreeSet::new();
    for service in plan.objects.iter().filter(|object| is_service(object)) {
        let id = identify(service, "", &connection.namespace)?;
        planned.insert((id.namespace, id.name));
    }
    let (own, others): (Vec<&Value>, Vec<&Value>) = seen
        .services
        .iter()
        .partition(|service| planned.contains(&service_key(service)));
    let held: BTreeSet<u16> = own
        .into_iter()
        .flat_map(ports_of)
        .map(|entry| entry.0)
        .collect();
    let mut findings = duplicates(&fixed);
    let taken = taken_by_others(&fixed, &others, plan.cluster);
    if taken.is_empty() {
        let new = ports().filter(|port| !held.contains(port));
        let known = matches!(&answer, Some(PortAnswer::Range(_)));
        if !seen.all_namespaces && !known {
            answer = Some(probe_node_ports(connection, place, new.collect::<BTreeSet<_>>()).await?);
        } else if answer.is_none() {
            answer = Some(probe_node_ports(connection, place, first_and_last(new)).await?);
        }
        findings.extend(server_finding(&fixed, &held, answer.as_ref(), plan.cluster));
    }
    findings.extend(taken);
    Ok(findings)
}

/// Reports ports that the plan assigns twice. Two Services conflict regardless of protocol, but one Service may use the same number for
/// different protocols.
fn duplicates(fixed: &[FixedNodePort]) -> Vec<Finding> {
    let mut seen: BTreeMap<u16, &FixedNodePort> = BTreeMap::new();
    let mut findings = Vec::new();
    for one in fixed {
        let Some(other) = seen.insert(one.port, one) else {
            continue;
        };
        if other.place != one.place || other.protocol == one.protocol {
            let FixedNodePort { what, path, .. } = one;
            findings.push(Code::ValueTaken.error(format!(
                "{what}: {path} is {}/{}, which {} also uses",
                one.port, one.protocol, other.what
            )));
        }
    }
    findings
}

fn claim(cluster: &str, port: u16) -> String {
    format!("nodeport/{cluster}/{port}")
}

/// Returns the suffix ` (and N more ports)` for ports with the same problem.
fn and_more(count: usize) -> String {
    match count {
        0 => String::new(),
        1 => " (and 1 more port)".to_owned(),
        more => format!(" (and {more} more ports)"),
    }
}

/// Reports the node ports that are already used by Services outside the plan. The Services of another chain share one finding. A Service
/// that belongs to no chain gets its own finding.
fn taken_by_others(fixed: &[FixedNodePort], others: &[&Value], cluster: &str) -> Vec<Finding> {
    let wanted: BTreeMap<u16, &FixedNodePort> = fixed
        .iter()
        .map(|node_port| (node_port.port, node_port))
        .collect();
    let mut by_owner: BTreeMap<ServiceKey, Vec<(&FixedNodePort, ServiceKey)>> = BTreeMap::new();
    for service in others {
        let (namespace, name) = service_key(service);
        let chain = label(service, CHAIN);
        let owner = if chain.is_empty() {
            name.as_str()
        } else {
            chain
        };
        for (port, ..) in ports_of(service) {
            if let Some(one) = wanted.get(&port) {
                let of_owner = by_owner.entry((namespace.clone(), owner.to_owned()));
                of_owner
                    .or_default()
                    .push((*one, (name.clone(), chain.to_owned())));
            }
        }
    }
    let findings = by_owner
        .into_iter()
        .filter_map(|((namespace, _), mut ports)| {
            ports.sort_by_key(|(one, _)| one.port);
            let ((one, (name, chain)), more) = ports.split_first()?;
            let of = match chain.as_str() {
                "" => String::new(),
                chain => format!(" of chain {chain:?}"),
            };
            let message = format!(
                "{}: node port {}/{} is taken by service {name:?} in namespace {namespace:?}{of}{}",
                one.what,
                one.port,
                one.protocol,
                and_more(more.len())
            );
            Some(Finding::taken(claim(cluster, one.port), message))
        });
    findings.collect()
}

/// Converts the API server's answer to a node port probe into a finding. Ignores the ports in `held`, which the chain's own Services
/// already use.
fn server_finding(
    fixed: &[FixedNodePort],
    held: &BTreeSet<u16>,
    answer: Option<&PortAnswer>,
    cluster: &str,
) -> Option<Finding> {
    let mut new = fixed
        .iter()
        .filter(|node_port| !held.contains(&node_port.port));
    let (one, message) = match answer? {
        PortAnswer::Free => return None,
        PortAnswer::Taken(port) => {
            let one = new.find(|node_port| node_port.port == *port)?;
            let message = format!(
                "{}: node port {port}/{} is taken by a service that you cannot list or that is being created",
                one.what, one.protocol
            );
            (one, message)
        }
        PortAnswer::Range(range) => {
            let outside: Vec<&FixedNodePort> = new
                .filter(|node_port| !range.contains(&node_port.port))
                .collect();
            let (one, more) = outside.split_first()?;
            let message = format!(
                "{}: {} is {}, outside the cluster's node port range {}-{}{}",
                one.what,
                one.path,
                one.port,
                range.start(),
                range.end(),
                and_more(more.len())
            );
            (*one, message)
        }
    };
    Some(Finding::taken(claim(cluster, one.port), message))
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    fn service(name: &str, port: i64, protocol: &str) -> Value {
        json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": name, "namespace": "n"},
               "spec": {"ports": [{"port": 1, "nodePort": port, "protocol": protocol}]}})
    }

    fn texts(findings: &[Finding]) -> Vec<String> {
        findings.iter().map(ToString::to_string).collect()
    }

    #[test]
    fn a_number_is_given_once_whatever_its_protocol() {
        let objects = [
            service("a", 30_004, "TCP"),
            service("b", 30_004, "UDP"),
            service("c", 30_005, "TCP"),
        ];
        let wanted = fixed(&objects, "n").unwrap();
        assert_eq!(
            texts(&duplicates(&wanted)),
            ["service/b: .spec.ports[0].nodePort is 30004/UDP, which service/a also uses"]
        );
        let both = json!({"apiVersion": "v1", "kind": "Service", "metadata": {"name": "d"}, "spec": {"ports": [
            {"port": 1, "nodePort": 30_006, "protocol": "TCP"}, {"port": 1, "nodePort": 30_006, "protocol": "UDP"}]}});
        assert_eq!(duplicates(&fixed([&both], "n").unwrap()), []);
        let other = service("x", 30_005, "UDP");
        assert_eq!(
            texts(&taken_by_others(&wanted, &[&other], "")),
            ["service/c: node port 30005/TCP is taken by service \"x\" in namespace \"n\""]
        );
    }

    #[test]
    fn what_one_chain_has_is_told_once() {
        let wanted = fixed(
            &[service("a", 30_004, "TCP"), service("b", 30_009, "TCP")],
            "n",
        )
        .unwrap();
        let mut others = [service("y", 30_009, "TCP"), service("x", 30_004, "TCP")];
        for other in &mut others {
            other["metadata"]["labels"] = json!({"chain.dev/chain": "old"});
        }
        let found = taken_by_others(&wanted, &[&others[0], &others[1]], "west");
        assert_eq!(
            texts(&found),
            [
                "service/a: node port 30004/TCP is taken by service \"x\" in namespace \"n\" of chain \"old\" (and 1 more port)"
            ]
        );
        assert_eq!(found[0].claim.as_deref(), Some("nodeport/west/30004"));
    }

    #[test]
    fn the_servers_answer_is_about_ports_that_are_new() {
        let wanted = fixed(
            &[service("a", 30_004, "TCP"), service("b", 35_009, "TCP")],
            "n",
        )
        .unwrap();
        let told = |held: &[u16], answer: PortAnswer| {
            let held = held.iter().copied().collect();
            server_finding(&wanted, &held, Some(&answer), "").map(|finding| finding.message)
        };
        assert_eq!(told(&[], PortAnswer::Free), None);
        assert_eq!(told(&[30_004], PortAnswer::Taken(30_004)), None);
        assert!(
            told(&[], PortAnswer::Taken(30_004))
                .unwrap()
                .to_string()
                .contains("30004/TCP is taken")
        );
        let outside = "service/b: .spec.ports[0].nodePort is 35009, outside the cluster's node port range 30000-32767";
        assert_eq!(
            told(&[], PortAnswer::Range(30_000..=32_767)).unwrap(),
            outside.into()
        );
    }
}
