//! Compares the `host` of each node with the Service that publishes the node.

use std::net::IpAddr;

use chain_cluster::addresses::Reach;
use chain_diagnostic::suggest;
use chain_model::finding::{Code, Finding};
use chain_runtime::contract::Subject;

use super::{Settings, own_subjects, ports};
use crate::stored::ChainContext;
use crate::stored::address_finder::AddressFinder;

/// Whether the spec gives any node an external address.
pub(crate) fn are_set(subjects: &[Subject]) -> bool {
    let mut endpoints = own_subjects(subjects).flat_map(|subject| &subject.endpoints);
    endpoints.any(|endpoint| endpoint.outside.is_some())
}

/// Returns a hint to turn on the stack option that publishes the peer-to-peer ports. Returns `None` if the stack has no such option, or if
/// the option is already on.
pub(super) fn publish_hint(chain: &ChainContext) -> Option<String> {
    let stack = &chain.resolved.stack;
    let mut options = stack.plugin.keywords().options.iter();
    let (name, _) = options.find(|(name, option)| {
        option.exposes_peers && stack.options.public.get(*name) != Some(&true.into())
    })?;
    let flag = format!("--{}", chain_runtime::flags::kebab(name));
    let kind = chain.resolved.spec.expose.kind.as_deref();
    let kind = kind
        .filter(|kind| *kind != "ClusterIP")
        .unwrap_or("NodePort");
    let apply = suggest!("apply", chain.head.chain, "--expose-type", kind, flag);
    Some(format!(
        "to publish the peer ports, run: {}",
        apply.in_namespace(&chain.resolved.namespace)
    ))
}

/// Returns a warning for each `host` that differs from the address of the node's load balancer. Also warns if `expose` does not publish the
/// peer-to-peer ports.
///
/// Both setups can be correct behind NAT or a custom route. The user confirms such a setup by running `export` with `--host`.
pub(super) fn check(
    chain: &ChainContext,
    finder: &AddressFinder<'_>,
    settings: &Settings,
) -> Vec<Finding> {
    let subjects = &chain.topology.subjects;
    let dialed = ports::dialed(&chain.resolved, subjects);
    let kind = chain.resolved.spec.expose.kind.as_deref();
    let (mut findings, mut unpublished) = (Vec::new(), Vec::new());
    for subject in own_subjects(subjects) {
        let mut endpoints = subject.endpoints.iter();
        let found = endpoints.find_map(|endpoint| {
            let host = host_of(endpoint.outside.as_deref()?)?;
            dialed
                .contains(endpoint.port.as_str())
                .then_some((endpoint, host))
        });
        let Some((endpoint, host)) =
            found.filter(|(_, host)| settings.host.as_deref() != Some(host))
        else {
            continue;
        };
        if let Some(assigned) = finder.of_load_balancer(subject, endpoint) {
            findings.extend(other_address(host, &assigned).map(|actual| {
                let name = &subject.name;
                let message = format!("{name} has the `host` {host}, but its load balancer has the address {actual}");
                let export = suggest!("export", chain.head.chain, "--host", host).in_namespace(&chain.resolved.namespace);
                let mut hint = format!("set `host` to {actual} or to a DNS name, and apply the chain file");
                // Suggest `export --host` only if all addresses use this host, because that flag confirms only one host.
                let mut addresses = own_subjects(subjects).flat_map(|subject| &subject.endpoints).filter_map(|endpoint| endpoint.outside.as_deref());
                if addresses.all(|address| host_of(address) == Some(host)) {
                    hint = format!("{hint}; if {host} does lead to {name}, as with NAT, run: {export} > bundle.yaml");
                }
                Code::AddressMismatch.warning(message).hint(hint)
            }));
        } else if kind.is_some_and(|kind| kind != "ClusterIP")
            && finder
                .assigned(subject, endpoint, Reach::Outside, Some(host))
                .is_none()
        {
            unpublished.push(subject.name.as_str());
        }
    }
    if let Some(hint) =
        publish_hint(chain).filter(|_| !unpublished.is_empty() && !settings.same_cluster)
    {
        let names = chain_model::reasons::list(&unpublished);
        let message = format!(
            "no Service publishes the peer port of {names}, because the option for peers-only exposure is off"
        );
        findings.push(Code::AddressMismatch.warning(message).hint(hint));
    }
    findings
}

fn host_of(address: &str) -> Option<&str> {
    Some(address.rsplit_once(':')?.0.trim_matches(['[', ']']))
}

/// Detects an outdated `host` setting. Returns the load balancer's address if it differs from `host` and is of the same type. Two
/// DNS names are compared only if they are in the same domain, like two names from one cloud provider. A name in another domain may
/// be just an alias.
fn other_address<'a>(host: &str, assigned: &[&'a str]) -> Option<&'a str> {
    let is_comparable = |address: &&str| match (host.parse::<IpAddr>(), address.parse::<IpAddr>()) {
        (Ok(host), Ok(address)) => host.is_ipv4() == address.is_ipv4(),
        (Err(_), Err(_)) => {
            let domain = |name: &str| {
                name.split_once('.')
                    .map(|(_, domain)| domain.to_ascii_lowercase())
            };
            domain(host).is_some_and(|own| Some(own) == domain(address))
        }
        _ => false,
    };
    let is_same = |address: &&str| {
        address.eq_ignore_ascii_case(host)
            || host
                .parse::<IpAddr>()
                .is_ok_and(|host| address.parse() == Ok(host))
    };
    assigned
        .iter()
        .copied()
        .find(is_comparable)
        .filter(|_| !assigned.iter().any(is_same))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_an_address_of_the_same_kind_replaces_a_host() {
        for (host, assigned, expected) in [
            ("192.0.2.1", &["192.0.2.2"][..], Some("192.0.2.2")),
            ("192.0.2.1", &["192.0.2.2", "192.0.2.1"], None),
            ("192.0.2.1", &["fd00::1", "a.elb.example"], None),
            ("fd00:0::1", &["fd00::1"], None),
            ("a.elb.example", &["b.elb.example"], Some("b.elb.example")),
            ("peer.bank.example", &["b.elb.example", "192.0.2.2"], None),
            ("192.0.2.1", &[], None),
        ] {
            assert_eq!(other_address(host, assigned), expected, "{host}");
        }
    }
}
