//! Warnings and notes about a chain, which are shown on every run.

use std::collections::BTreeMap;

use chain_plugin_sdk::quorum::Needed;
use chain_plugin_sdk::{Diagnostic, Diagnostics, Host, Severity, Subject, warning};
use chain_verdict::has_quorum;
use fabric_channel::policy::{
    MemberSet, parse_implicit, parse_signature, policy_members, satisfiable_signature,
};
use fabric_proto::policies::SignaturePolicyEnvelope;
use fabric_service::facts::OrgIdentity;
use fabric_service::{Network, Release, extra, kind, port, role};

use crate::client::context::fact;
use crate::data;
use crate::exposure::{ip_address, main_port};
use crate::names::{self, comma_separated};

/// The state database that does not support indexes.
const PLAIN_STATE: &str = "goleveldb";

/// Returns notes about two problems: nodes that share an address, and MSP IDs that had to be generated.
/// An MSP ID is generated for an organization with a non-ASCII name, because channels accept only ASCII IDs.
pub fn of_orgs(network: &Network) -> Result<Diagnostics, Diagnostics> {
    let mut made = Vec::new();
    for org in network.of_kind(kind::ORG).filter(|org| !org.foreign) {
        let about: extra::Org = extra::of(org)?;
        if org.name.starts_with("xn-") && about.msp_id == names::msp_id(&org.name) {
            made.push(format!("{} is {}", org.name, about.msp_id));
        }
    }
    let mut notes = shared_addresses(network);
    if made.is_empty() {
        return Ok(notes);
    }
    let message = format!(
        "in channels, organization {}; to choose another MSP ID, set `mspId` before you create the chain",
        made.join(", ")
    );
    notes.push(Diagnostic {
        severity: Severity::Info,
        ..warning("mspId", "/orgs", message)
    });
    Ok(notes)
}

/// Warns if two nodes of any party have the same external address, because an address can reach only one node.
/// This is not an error, because existing chains may already have such nodes.
/// However, `address-update` refuses to write such an address to a channel.
pub fn shared_addresses(network: &Network) -> Diagnostics {
    let mut subjects: Vec<&Subject> = network.topology.subjects.iter().collect();
    subjects.sort_by_key(|subject| !subject.foreign);
    let mut taken = BTreeMap::new();
    let mut notes = Diagnostics::new();
    for subject in subjects {
        let address = main_port(&subject.kind).and_then(|port| Network::outside(subject, port));
        let Some((host, port)) = address else {
            continue;
        };
        let other = *taken
            .entry((host.to_ascii_lowercase(), port))
            .or_insert(subject);
        if subject.foreign || other.id == subject.id {
            continue;
        }
        let whose = if other.foreign {
            " of another party"
        } else {
            ""
        };
        let message = format!(
            "the address of {}, {host}:{port}, is already used by {}{whose}",
            subject.name, other.name
        );
        notes.push(warning("host", "/orgs", message).hint("give the node its own `host`"));
    }
    notes
}

/// Warns if losing one IP address would break the quorum, because too many orderers share that address.
/// The channel could not recover, because changing an orderer's address also needs a quorum.
pub fn shared_ip_address(network: &Network) -> Option<Diagnostic> {
    let mut counts = BTreeMap::<_, usize>::new();
    for orderer in network.of_kind(kind::ORDERER).filter(|node| !node.foreign) {
        let host = Network::outside(orderer, port::ORDERER);
        if let Some(address) = host.and_then(|(host, _)| ip_address(&host)) {
            *counts.entry(address).or_default() += 1;
        }
    }
    let (address, count) = counts.into_iter().max_by_key(|(_, count)| *count)?;
    let all = network.of_kind(kind::ORDERER).count();
    let is_bft = network
        .service(role::ORDERER)
        .is_some_and(|service| service.plugin == "orderer_bft");
    let rule = if is_bft {
        Needed::TwoThirds
    } else {
        Needed::Majority
    };
    (count > 1 && !has_quorum(rule, all, all - count)).then(|| {
        let message = format!(
            "{count} of {all} orderers dial each other at {address}, so ordering halts if that address changes, as when a Kubernetes node is replaced"
        );
        warning("host", "/orgs", message).hint("set `host` to a DNS name that you can point to another address")
    })
}

/// Reports each organization of another party that has the same MSP ID as `org` but a different CA.
/// If either organization is new, the host refuses the change instead.
pub fn shared_msp_id(
    network: &Network,
    host: &dyn Host,
    org: &Subject,
) -> Result<Diagnostics, Diagnostics> {
    let identity = |org: &Subject| fact::<OrgIdentity>(host, &org.id, role::MSP);
    let mut notes = Diagnostics::new();
    for other in network
        .of_kind(kind::ORG)
        .filter(|candidate| candidate.foreign)
    {
        let (Some(ours), Some(theirs)) = (identity(org)?, identity(other)?) else {
            continue;
        };
        let trusts = |one: &OrgIdentity, other: &OrgIdentity| {
            one.ca_certificate == other.ca_certificate
                || one.trusted_cas.contains(&other.ca_certificate)
        };
        if ours.msp_id != theirs.msp_id || trusts(&ours, &theirs) || trusts(&theirs, &ours) {
            continue;
        }
        let message = format!(
            "organization {} and {} of another party have the MSP ID {}, but different CAs; a channel has only one organization for each ID",
            org.name, other.name, ours.msp_id
        );
        let hint = "an MSP ID cannot change later, so the party that joins needs an organization with another name (`--orgs NAME`) or `mspId`";
        notes.push(
            warning(
                "subject-conflict",
                &format!("{} {}", org.id, other.id),
                message,
            )
            .hint(hint),
        );
    }
    Ok(notes)
}

/// The explanation that the user sees when [`needs_later_release`] returns true for a policy.
pub const LATER_RELEASE_REASON: &str = "it refers to an organization policy that exists only in Fabric 2.0 and later, and Fabric 1.4 does not use it";

/// Returns whether a channel rule refers to an organization policy that does not exist in `release`.
pub fn needs_later_release(release: Release, rule: &str) -> bool {
    release == Release::V1_4
        && parse_implicit(rule).is_ok_and(|implicit| implicit.sub_policy == "Endorsement")
}

/// Warns if a policy or a private data collection names an organization that is not in the channel.
/// This is not an error, because other parties may have added members that this party does not know.
/// Also warns about indexes that no peer uses.
pub fn of_channel(network: &Network, channel: &Subject) -> Result<Diagnostics, Diagnostics> {
    let about: extra::Channel = extra::of(channel)?;
    let mut members = MemberSet::new();
    for org in network.of_kind(kind::ORG) {
        let said: extra::Org = extra::of(org)?;
        if about.orgs.contains(&org.id) || (org.foreign && said.application) {
            members.insert(said.msp_id);
        }
    }
    let mut notes = Diagnostics::new();
    for (name, rule) in &about.policies {
        if needs_later_release(network.release, rule) {
            let message = format!(
                "channel {}: policy {name} (`{rule}`) is skipped: {LATER_RELEASE_REASON}",
                channel.name
            );
            notes.push(Diagnostic {
                severity: Severity::Info,
                ..warning("policy", "/channels", message)
            });
        }
    }
    for chaincode in network.children(&channel.id, kind::CHAINCODE) {
        let said: extra::Chaincode = extra::of(chaincode)?;
        notes.extend(policy(channel, &said, &members));
        for collection in &said.collections {
            notes.extend(holders(channel, &said, collection, &members));
        }
        for (path, message) in data::index_faults(&said, "/chaincodes") {
            let message = format!("{message}; peers will accept the chaincode without this index");
            notes.push(warning("indexes", &path, message).hint(data::INDEX_EXAMPLE));
        }
        let state = network.service(role::STATE_DB);
        let plain = state.filter(|service| service.plugin == PLAIN_STATE);
        if plain.is_some() && !said.packaged_indexes().is_empty() {
            let message = format!(
                "chaincode {}: indexes require CouchDB, but peers store their state in {PLAIN_STATE}",
                said.name
            );
            let hint = "use `--state-db couchdb`; existing peers keep their current database";
            notes.push(warning("indexes", "/chaincodes", message).hint(hint));
        }
    }
    Ok(notes)
}

fn policy(channel: &Subject, said: &extra::Chaincode, members: &MemberSet) -> Option<Diagnostic> {
    // Skip anything but a signature policy: a path is resolved in the channel, and invalid policies were already rejected.
    let rule = parse_signature(&said.policy).ok()?;
    if satisfiable_signature(&rule, members) {
        return None;
    }
    let message = format!(
        "chaincode {}: policy `{}` refers to {}, which is not a peer organization of channel {} in this chain (members: {})",
        said.name,
        said.policy,
        non_members(&rule, members)?,
        channel.name,
        comma_separated(members)
    );
    let hint = "use the MSP IDs of the channel's members; ignore this warning if another party has added that organization";
    Some(warning("policy", "/chaincodes", message).hint(hint))
}

fn holders(
    channel: &Subject,
    said: &extra::Chaincode,
    collection: &extra::Collection,
    members: &MemberSet,
) -> Option<Diagnostic> {
    let rule = parse_signature(&collection.policy).ok()?;
    let message = format!(
        "chaincode {}: collection {} includes {}, which is not a peer organization of channel {} in this chain (members: {})",
        said.name,
        collection.name,
        non_members(&rule, members)?,
        channel.name,
        comma_separated(members)
    );
    let hint = "peers reject a collection that includes non-members; ignore this warning if another party has added that organization";
    Some(warning("collections", "/chaincodes", message).hint(hint))
}

/// Lists the non-members that a policy names, or returns `None` if it names only members.
fn non_members(rule: &SignaturePolicyEnvelope, members: &MemberSet) -> Option<String> {
    let named = policy_members(rule);
    let non_members = comma_separated(named.difference(members));
    (!non_members.is_empty()).then_some(non_members)
}

#[cfg(test)]
mod tests {
    use fabric_service::fixture::{ROLES, Size, topology};

    use super::*;

    fn told(policy: &str, change: impl Fn(&mut Subject)) -> Vec<String> {
        let with = |about: &mut extra::Chaincode| policy.clone_into(&mut about.policy);
        told_of(&ROLES, with, change)
    }

    fn told_of(
        roles: &[(&str, &str)],
        with: impl Fn(&mut extra::Chaincode),
        change: impl Fn(&mut Subject),
    ) -> Vec<String> {
        let mut all = topology(Release::V2_5, Size::default(), roles);
        for subject in &mut all.subjects {
            if subject.kind == kind::CHAINCODE {
                let mut about: extra::Chaincode = extra::of(subject).unwrap();
                with(&mut about);
                subject.extra = serde_json::to_string(&about).unwrap();
            }
            change(subject);
        }
        let network = Network::new(all).unwrap();
        let channel = network.subject("channel/mychannel").unwrap();
        let notes = of_channel(&network, channel).unwrap();
        notes.into_iter().map(|note| note.message).collect()
    }

    #[test]
    fn a_policy_that_members_cannot_satisfy_is_told() {
        let none = |_: &mut Subject| {};
        for fine in [
            "",
            "OR('Org1MSP.peer', 'Org9MSP.peer')",
            "/Channel/Application/Admins",
        ] {
            assert_eq!(told(fine, none), [""; 0], "{fine}");
        }
        let notes = told("AND('Org1MSP.peer', 'Org9MSP.peer')", none);
        assert_eq!(notes.len(), 1);
        for part in [
            "chaincode basic",
            "refers to Org9MSP",
            "members: Org1MSP, Org2MSP",
        ] {
            assert!(notes[0].contains(part), "{part}: {notes:?}");
        }
        // An orderer-only organization cannot endorse.
        assert_eq!(told("OR('OrdererMSP.peer')", none).len(), 1);
        // Another party's organization counts as a member.
        let away = |subject: &mut Subject| {
            if subject.id == "org/org2" {
                subject.foreign = true;
            }
        };
        assert_eq!(told("AND('Org1MSP.peer', 'Org2MSP.peer')", away), [""; 0]);
    }

    #[test]
    fn an_address_of_another_partys_node_is_told() {
        let mut all = topology(Release::V2_5, Size::default(), &ROLES);
        for subject in &mut all.subjects {
            if ["peer/peer0.org1", "peer/peer0.org2"].contains(&subject.id.as_str()) {
                subject.endpoints[0].outside = Some("p.example:443".to_owned());
                subject.foreign = subject.id.ends_with("org2");
            }
        }
        let notes = of_orgs(&Network::new(all).unwrap()).unwrap();
        assert_eq!(notes.len(), 1, "{notes:?}");
        let said = &notes[0].message;
        assert!(
            said.contains("peer0.org1") && said.contains("used by peer0.org2"),
            "{said}"
        );
    }

    #[test]
    fn data_that_strangers_would_hold_and_indexes_that_nobody_reads_are_told() {
        let with = |members: &'static str| {
            move |about: &mut extra::Chaincode| {
                about.collections = vec![extra::Collection {
                    name: "secrets".to_owned(),
                    policy: members.to_owned(),
                    ..extra::Collection::default()
                }];
            }
        };
        let none = |_: &mut Subject| {};
        let fine = told_of(&ROLES, with("OR('Org1MSP.member')"), none);
        assert_eq!(fine, [""; 0]);
        let notes = told_of(&ROLES, with("OR('Org1MSP.member', 'Org9MSP.member')"), none);
        assert_eq!(notes.len(), 1);
        assert!(
            notes[0].contains("collection secrets includes Org9MSP"),
            "{notes:?}"
        );
        let indexed = |about: &mut extra::Chaincode| {
            about.indexes = [("owner".to_owned(), serde_json::json!({"index": {}}))].into();
        };
        let notes = told_of(&ROLES, indexed, none);
        assert!(notes[0].contains("state in goleveldb"), "{notes:?}");
        let mut roles = ROLES;
        roles[3] = (role::STATE_DB, "couchdb");
        assert_eq!(told_of(&roles, indexed, none), [""; 0]);
    }
}
