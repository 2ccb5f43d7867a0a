//! Reconstructs the user's spec from the chain's subjects.
//!
//! A spec patch replaces a whole list, so an operation that changes one entry needs all the other entries too.
//! The reconstructed spec describes the same subjects as the original, and omits default values.
//! Counts become lists: `orgs: 2` becomes two entries.

use chain_plugin_sdk::{Diagnostics, Subject};
use fabric_service::fault::{at as fault_at, refuse_with};
use fabric_service::{Network, extra, kind};
use serde_json::{Value, json};

use crate::input::{Chaincode, Channel, Node, Org, Several, key};
use crate::names;
use crate::options::{Namespaces, Options};

/// Returns the spec entries of this party's organizations.
pub fn orgs(network: &Network) -> Result<Vec<Org>, Diagnostics> {
    let options = Options::of(&network.session.options)?;
    let home = network.known_namespace(network.chain()?);
    let own = || network.of_kind(kind::ORG).filter(|org| !org.foreign);
    let mut all = Vec::new();
    for org in own() {
        let about: extra::Org = extra::of(org)?;
        let tenants = own()
            .filter(|other| other.namespace == org.namespace)
            .count();
        let usual_namespace = match options.namespaces {
            Namespaces::PerOrg => &org.name,
            Namespaces::One => home,
        };
        let alone = options.namespaces == Namespaces::PerOrg && tenants == 1;
        let usual_domain = if alone {
            network.known_namespace(org)
        } else {
            &org.name
        };
        let unlike = |said: &str, usual: &str| (said != usual).then(|| said.to_owned());
        all.push(Org {
            name: org.name.clone(),
            msp_id: unlike(&about.msp_id, &names::msp_id(&org.name)),
            namespace: unlike(network.known_namespace(org), usual_namespace),
            domain: unlike(&about.domain, usual_domain),
            host: about.host.clone(),
            ordering: about.ordering,
            orderers: if about.ordering {
                Some(nodes(network, org, kind::ORDERER)?)
            } else {
                None
            },
            peers: Some(nodes(network, org, kind::PEER)?),
            users: Some(users(network, org)),
            admins: names_with_role(network, org, "admin"),
            node_ous: (!about.node_ous).then_some(false),
            country: unlike(&about.country, ""),
            province: unlike(&about.province, ""),
            locality: unlike(&about.locality, ""),
        });
    }
    Ok(all)
}

fn nodes(network: &Network, org: &Subject, of_kind: &str) -> Result<Several<Node>, Diagnostics> {
    let mut all = Vec::new();
    let mut usual = true;
    for (index, subject) in network.children(&org.id, of_kind).enumerate() {
        let about: extra::Node = extra::of(subject)?;
        let suffix = format!(".{}", org.name);
        let name = subject.name.strip_suffix(&suffix).unwrap_or(&subject.name);
        let node = Node {
            name: name.to_owned(),
            host: external_address(subject),
            sans: own_sans(network, org, subject, &about),
            anchor: about.anchor,
        };
        usual = usual
            && node.name == format!("{of_kind}{index}")
            && node.host.is_none()
            && node.sans.is_empty()
            && node.anchor == (of_kind == kind::PEER && index == 0);
        all.push(node);
    }
    Ok(if usual {
        Several::Count(u32::try_from(all.len()).unwrap_or(u32::MAX))
    } else {
        Several::List(all)
    })
}

/// Returns the `host` that the user set for a node. The result includes a port only if the external port differs from the pod's port.
fn external_address(subject: &Subject) -> Option<String> {
    let first = subject.endpoints.first()?.outside.as_deref()?;
    let usual = subject.endpoints.iter().all(|endpoint| {
        let port = endpoint
            .outside
            .as_deref()
            .and_then(|address| address.rsplit_once(':'));
        port.is_some_and(|(_, port)| port == endpoint.number.to_string())
    });
    if usual {
        first.rsplit_once(':').map(|(host, _)| host.to_owned())
    } else {
        Some(first.to_owned())
    }
}

/// Returns the additional certificate names that the user set, without the names that every node has.
fn own_sans(
    network: &Network,
    org: &Subject,
    subject: &Subject,
    about: &extra::Node,
) -> Vec<String> {
    // Skip the in-cluster names, `localhost` and the loopback address.
    let mut usual = 5;
    if external_address(subject).is_some() {
        usual += 1;
    }
    // Also skip the names of the Service in front of all peers.
    let shared = names::peer_service_hosts(
        &network.topology.chain,
        &org.name,
        network.known_namespace(org),
    );
    let own = about.sans.iter().skip(usual);
    own.filter(|name| !shared.contains(name)).cloned().collect()
}

/// Returns the names of an organization's users that have the given `role`. Omits the default user `Admin`.
fn names_with_role(network: &Network, org: &Subject, role: &str) -> Vec<String> {
    let suffix = format!("@{}", org.name);
    let users = network
        .children(&org.id, kind::USER)
        .filter(|user| extra::of::<extra::User>(user).is_ok_and(|user| user.role == role));
    users
        .map(|user| {
            user.name
                .strip_suffix(&suffix)
                .unwrap_or(&user.name)
                .to_owned()
        })
        .filter(|name| name != "Admin")
        .collect()
}

fn users(network: &Network, org: &Subject) -> Several<String> {
    let all = names_with_role(network, org, "client");
    let usual = (1..).zip(&all).all(|(n, name)| *name == format!("User{n}"));
    if usual {
        Several::Count(u32::try_from(all.len()).unwrap_or(u32::MAX))
    } else {
        Several::List(all)
    }
}

/// Returns the spec entries of the channels. Lists all members explicitly, so that an organization that is added later does not join
/// automatically.
pub fn channels(network: &Network) -> Result<Vec<Channel>, Diagnostics> {
    let mut all = Vec::new();
    for channel in network
        .of_kind(kind::CHANNEL)
        .filter(|channel| !channel.foreign)
    {
        let about: extra::Channel = extra::of(channel)?;
        let mut orgs = Vec::new();
        for id in &about.orgs {
            orgs.push(network.subject(id)?.name.clone());
        }
        all.push(Channel {
            name: channel.name.clone(),
            orgs,
            policies: about.policies,
            block: about.block,
            snapshot_peers: about.snapshot_peers,
        });
    }
    Ok(all)
}

/// Returns the spec entries of the chaincodes.
pub fn chaincodes(network: &Network) -> Result<Vec<Chaincode>, Diagnostics> {
    let mut all = Vec::new();
    for chaincode in network
        .of_kind(kind::CHAINCODE)
        .filter(|chaincode| !chaincode.foreign)
    {
        let about: extra::Chaincode = extra::of(chaincode)?;
        let some = |text: &str| (!text.is_empty()).then(|| text.to_owned());
        let data = match about.file_keys {
            Some(keys) => serde_json::from_value(keys).map_err(fault_at("extra", ""))?,
            None => Chaincode {
                collections: Some(about.collections).filter(|all| !all.is_empty()),
                indexes: about.indexes,
                ..Chaincode::default()
            },
        };
        all.push(Chaincode {
            channel: Some(network.subject(&about.channel)?.name.clone()),
            image: some(&about.image),
            version: some(&about.version),
            committed_version: None,
            policy: some(&about.policy),
            init_required: about.init_required,
            init_args: about.init_args,
            tls: about.tls,
            env: crate::input::Variables {
                plain: about.env,
                secret: about.secret_env,
            },
            resources: about.resources,
            port: about.port,
            command: about.command,
            name: about.name,
            ..data
        });
    }
    Ok(all)
}

/// Finds an organization's entry by name.
pub fn org<'a>(orgs: &'a mut [Org], name: &str) -> Result<&'a mut Org, Diagnostics> {
    let known: Vec<String> = orgs.iter().map(|org| org.name.clone()).collect();
    orgs.iter_mut()
        .find(|org| org.name == name)
        .ok_or_else(|| unknown("org", "organization", name, &known))
}

/// Returns a not-found error that lists the available names.
pub fn unknown(code: &str, what: &str, name: &str, known: &[String]) -> Diagnostics {
    let message = format!("this party has no {what} {name}");
    let hint = format!("available: {}", known.join(", "));
    refuse_with(code, &format!("/{code}"), message, hint)
}

/// Returns the nodes as a list, expanding a count into entries.
pub fn node_list(said: Option<&Several<Node>>, word: &str) -> Vec<Node> {
    match said {
        None => Vec::new(),
        Some(Several::List(nodes)) => nodes.clone(),
        Some(Several::Count(count)) => (0..*count)
            .map(|n| Node {
                name: format!("{word}{n}"),
                anchor: word == kind::PEER && n == 0,
                ..Node::default()
            })
            .collect(),
    }
}

/// Returns the user names, expanding a count into `User1`, `User2` and so on.
pub fn user_names(said: Option<&Several<String>>) -> Vec<String> {
    match said {
        None => Vec::new(),
        Some(Several::List(names)) => names.clone(),
        Some(Several::Count(count)) => (1..=*count).map(|n| format!("User{n}")).collect(),
    }
}

/// Returns the patch that replaces the list of organizations.
pub fn orgs_patch(orgs: &[Org]) -> Value {
    json!({ (key::ORGS): orgs })
}

/// Returns the patch that replaces the list of channels.
pub fn channels_patch(channels: &[Channel]) -> Value {
    json!({ (key::CHANNELS): channels })
}

/// Returns the patch that replaces the list of chaincodes.
pub fn chaincodes_patch(chaincodes: &[Chaincode]) -> Value {
    json!({ (key::CHAINCODES): chaincodes })
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use chain_plugin_sdk::Topology;
    use chain_plugin_sdk::spec::ExpandSpec;

    use super::*;
    use crate::expand::expand;
    use crate::tests::expand::spec;

    fn network(spec: &ExpandSpec, subjects: Vec<Subject>) -> Network {
        Network::new(Topology {
            chain: spec.chain.clone(),
            stack: "fabric".to_owned(),
            release: spec.release.clone(),
            subjects,
            host_features: Vec::new(),
            extra: json!({"services": spec.services, "options": spec.options}).to_string(),
        })
        .unwrap()
    }

    fn amended(spec: &ExpandSpec, patches: &[Value]) -> ExpandSpec {
        let mut spec = spec.clone();
        for patch in patches {
            let entries = patch.as_object().unwrap().clone();
            spec.kinds.extend(entries);
        }
        spec
    }

    #[test]
    fn what_is_built_again_is_the_same_network() {
        let whole = json!({"orgs": [
            {"name": "bank", "mspId": "TheBank", "domain": "bank.example.com", "ordering": true,
             "orderers": [{"name": "east", "host": "east.example.com"}, {"name": "west", "host": "west.example.com:31050"}],
             "peers": [{"name": "one"}, {"name": "two", "anchor": true, "sans": ["two.example.com", "10.0.0.2"]}],
             "users": ["Alice", "Bob"], "nodeOus": false, "country": "CH", "locality": "Bern"},
            {"name": "org1", "namespace": "bank", "host": "org1.example.com", "peers": 1, "users": 0},
            {"name": "shop", "namespace": "market", "peers": [{"name": "peer0", "host": "shop.example.com", "sans": ["x"]}]},
            {"name": "watcher", "peers": 0},
        ], "channels": [
            {"name": "trade", "orgs": ["bank", "shop"], "policies": {"Endorsement": "OR('TheBank.peer')"}},
            {"name": "all"},
        ], "chaincodes": [
            {"name": "basic", "channel": "trade", "image": "registry.example/basic:1", "version": "2.1",
             "policy": "OR('TheBank.peer')", "initRequired": true, "initArgs": ["a", "b"],
             "collections": [{"name": "secrets", "policy": "OR('TheBank.member')", "requiredPeerCount": 1, "memberOnlyRead": true,
                              "indexes": {"price": {"index": {"fields": ["price"]}}}}],
             "indexes": {"owner": {"index": {"fields": ["owner"]}}}},
            {"name": "next", "channel": "all", "image": "registry.example/next:1"},
            {"name": "filed", "channel": "all", "image": "registry.example/filed:1",
             "collectionsFile": "[{\"name\": \"bids\", \"policy\": \"OR('TheBank.member')\"}]"},
        ]});
        for (kinds, options) in [
            (json!({}), json!({})),
            (
                json!({"orgs": 3, "peers": 1, "orderers": 5, "users": 2, "channels": [{"name": "c"}]}),
                json!({"ordererOrg": "notary"}),
            ),
            (json!({"orgs": 2, "users": 0}), json!({"namespaces": "one"})),
            (whole.clone(), json!({})),
            (whole, json!({"namespaces": "one"})),
        ] {
            let said = spec(&kinds, &options);
            let first = expand(&said, &[], &BTreeMap::new(), 5).unwrap();
            let network = network(&said, first.clone());
            let again = amended(
                &said,
                &[
                    orgs_patch(&orgs(&network).unwrap()),
                    channels_patch(&channels(&network).unwrap()),
                    chaincodes_patch(&chaincodes(&network).unwrap()),
                ],
            );
            let second = expand(&again, &first, &BTreeMap::new(), 9).unwrap();
            let show = |all: &[Subject]| -> Vec<String> {
                all.iter().map(|subject| format!("{subject:?}")).collect()
            };
            assert_eq!(show(&first), show(&second), "{kinds}");
        }
    }

    #[test]
    fn what_a_custom_says_is_left_out() {
        let said = spec(&json!({"orgs": 1}), &json!({}));
        let first = expand(&said, &[], &BTreeMap::new(), 5).unwrap();
        let network = network(&said, first);
        assert_eq!(
            orgs_patch(&orgs(&network).unwrap()),
            json!({"orgs": [
                {"name": "orderer", "ordering": true, "orderers": 3, "peers": 0, "users": 0},
                {"name": "org1", "peers": 2, "users": 1},
            ]})
        );
    }

    #[test]
    fn numbers_become_names_when_one_of_them_is_special() {
        assert_eq!(user_names(Some(&Several::Count(2))), ["User1", "User2"]);
        let nodes = node_list(Some(&Several::Count(2)), kind::PEER);
        assert_eq!((nodes[0].anchor, nodes[1].anchor), (true, false));
        assert!(!node_list(Some(&Several::Count(1)), kind::ORDERER)[0].anchor);
        let mut orgs = vec![Org {
            name: "a".to_owned(),
            ..Org::default()
        }];
        let fault = org(&mut orgs, "b").unwrap_err();
        assert!(fault[0].hint.as_deref().unwrap().ends_with(": a"));
    }
}
