//! Checks that our crates predict the required signers and the result of a config update, by comparing with a real orderer.
//!
//! Needs Fabric's programs, see [`fabric_loopback::VARIABLE`].

use std::collections::BTreeMap;

use crate::network::channel::{CHANNEL, Network, Ordering, block_of};
use crate::network::organization::{Organization, entropy};
use crate::network::wire::{retry, time};
use fabric_channel::edit::{self, Endpoint, Level};
use fabric_channel::model::{AnchorPeer, BatchSize, OrganizationRole, Release};
use fabric_channel::policy::{self, MemberSet};
use fabric_channel::update::{
    UpdateError, compute_update, merge, missing, missing_organizations, review, sign_update,
    signers, submission_envelope, unsigned,
};
use fabric_identity::Identity;
use fabric_loopback::Programs;
use fabric_proto::Message;
use fabric_proto::configuration::{Acls, ApiResource, ConfigGroup, ConfigUpdate, ConfigValue};
use fabric_transaction::broadcast::BroadcastError;
use fabric_transaction::failure::Verdict;

fn at<'a>(root: &'a mut ConfigGroup, path: &[&str]) -> &'a mut ConfigGroup {
    path.iter()
        .fold(root, |group, name| group.groups.get_mut(*name).unwrap())
}

struct UpdateTest<'a> {
    network: &'a Network,
    administrators: BTreeMap<String, Identity>,
    release: Release,
}

impl UpdateTest<'_> {
    /// Submits an update. Each signer signs a separate copy, as the members of a consortium do, and the copies are merged.
    fn submit(&self, update: &ConfigUpdate, signed: &MemberSet) -> Result<(), BroadcastError> {
        let mut files = vec![unsigned(update)];
        for name in signed {
            let mut own = unsigned(update);
            sign_update(&mut own, &self.administrators[name], &entropy(24));
            files.push(own);
        }
        let change = merge(&files).unwrap();
        let found: MemberSet = signers(&change)
            .unwrap()
            .into_iter()
            .map(|signer| signer.mspid)
            .collect();
        assert_eq!(&found, signed);
        // The submitter must be a writer and, in maintenance mode, must belong to an orderer organization. The envelope's signature
        // does not count toward the update's policies.
        let envelope =
            submission_envelope(&change, &self.network.admin, &entropy(24), time()).unwrap();
        let orderer = self.network.orderer(0);
        retry(
            || self.network.wire.broadcast(orderer, &envelope),
            BroadcastError::verdict,
        )
    }

    fn subsets(&self) -> Vec<MemberSet> {
        let names: Vec<&String> = self.administrators.keys().collect();
        let mut all: Vec<MemberSet> = (0..1_usize << names.len())
            .map(|bits| {
                let chosen = names.iter().enumerate();
                chosen
                    .filter(|(at, _)| bits >> at & 1 == 1)
                    .map(|(_, name)| (*name).clone())
                    .collect()
            })
            .collect();
        all.sort_by_key(MemberSet::len);
        all
    }

    /// Tests which signatures a config update needs. First submits the update with each set of signers that should be insufficient. Then
    /// submits the update with enough signers.
    fn change(&self, name: &str, edit: impl FnOnce(&mut ConfigGroup)) {
        let orderer = self.network.orderer(0);
        let config = self.network.config(orderer);
        let mut group = config.group.clone();
        edit(&mut group);
        let update = compute_update(CHANNEL, &config.group, &group).unwrap();
        let needed = missing_organizations(&config.config, &update, &MemberSet::new())
            .unwrap()
            .unwrap_or_else(|| panic!("{name}: nobody could"));
        for signed in self.subsets() {
            let open = missing(&config.config, &update, &signed).unwrap();
            if open.is_empty() {
                assert!(signed.len() >= needed.len(), "{name}: {signed:?} would do");
                continue;
            }
            let refusal = self.submit(&update, &signed);
            let refusal = refusal.expect_err(&format!("{name}: {signed:?} does, {open:#?}"));
            assert_eq!(refusal.verdict(), Verdict::GiveUp, "{name}: {refusal}");
        }
        if let Err(refusal) = self.submit(&update, &needed) {
            panic!("{name}: {needed:?} does not do: {refusal}");
        }
        let predicted = review(&config.config, &update).unwrap().result;
        let now = retry(
            || {
                let now = self.network.config(orderer);
                if now.config.sequence > config.config.sequence {
                    Ok(now.config)
                } else {
                    Err(Verdict::TryAgain)
                }
            },
            |verdict| *verdict,
        );
        let now = now.unwrap();
        assert!(now == predicted, "{name}: {now:#?}\n{predicted:#?}");
        println!("{name}: {needed:?}");

        // Check that the same config update is rejected if it is applied a second time.
        let stale = review(&now, &update).unwrap_err();
        assert!(!matches!(stale, UpdateError::Block(_)), "{stale}");
        let refusal = self.submit(&update, &needed).unwrap_err();
        assert_eq!(refusal.verdict(), Verdict::GiveUp, "{name}: {refusal}");
    }
}

fn anchor(host: &str) -> [AnchorPeer; 1] {
    [AnchorPeer {
        host: host.to_owned(),
        port: 7051,
    }]
}

#[test]
#[ignore = "needs the programs of Fabric 2.5 or 3.1: make test-real-programs"]
fn changes_take_the_signatures_that_are_predicted() {
    let programs = Programs::from_env(&["2.", "3."]).unwrap();
    let network = Network::start(&programs, 1, "none:0");
    let block = block_of(&network.channel(Ordering::Raft, 1)).encode_to_vec();
    network.wire.join(network.orderer(0), &block).unwrap();

    let again = |org: &Organization, name: &str| org.signer(&org.member(name, "admin", &[]));
    let mut administrators: BTreeMap<String, Identity> = network
        .orgs
        .iter()
        .map(|(org, ..)| (org.msp_id.clone(), again(org, "Admin2")))
        .collect();
    let ordering = &network.ordering;
    administrators.insert(ordering.msp_id.clone(), again(ordering, "Admin2"));
    let release = if network.release.starts_with("3.") {
        Release::V3_1
    } else {
        Release::V2_5
    };
    let mut update_test = UpdateTest {
        network: &network,
        administrators,
        release,
    };
    values(&update_test);

    let newcomer = Organization::new("org3", "Org3MSP");
    let role = OrganizationRole::Application;
    update_test.change("a third organisation", |group| {
        let third = newcomer.in_channel("org3", role);
        edit::add_application_organization(group, update_test.release, &third).unwrap();
    });
    let third = again(&newcomer, "Admin@org3");
    update_test
        .administrators
        .insert(newcomer.msp_id.clone(), third);
    members(&update_test, &newcomer);
}

fn values(update_test: &UpdateTest<'_>) {
    let level = if update_test.release == Release::V3_1 {
        &["V3_0", "V2_0"][..]
    } else {
        &["V2_0", "V1_4_3"]
    };
    update_test.change("batch timeout", |group| {
        edit::set_batch_timeout(group, "200ms").unwrap();
    });
    update_test.change("anchors of the first", |group| {
        edit::set_anchor_peers(group, "org1", &anchor("peer9.org1")).unwrap();
    });
    update_test.change("no anchors of the second", |group| {
        edit::set_anchor_peers(group, "org2", &[]).unwrap();
    });
    update_test.change("capabilities of applications", |group| {
        edit::set_capabilities(group, Level::Application, &["V2_0"]).unwrap();
    });
    update_test.change("capabilities of the channel", |group| {
        edit::set_capabilities(group, Level::Channel, level).unwrap();
    });
    update_test.change("size and anchors at once", |group| {
        let size = BatchSize {
            max_message_count: 7,
            ..BatchSize::default()
        };
        edit::set_batch_size(group, size).unwrap();
        edit::set_anchor_peers(group, "org2", &anchor("peer0.org2")).unwrap();
    });
    update_test.change("maintenance", |group| {
        edit::set_maintenance(group, true).unwrap();
    });
    update_test.change("no maintenance", |group| {
        edit::set_maintenance(group, false).unwrap();
    });
    update_test.change("rights", |group| {
        let right = ApiResource {
            policy_ref: "/Channel/Application/Admins".to_owned(),
        };
        let value = ConfigValue {
            value: Acls {
                acls: [("qscc/GetChainInfo".to_owned(), right)].into(),
            }
            .encode_to_vec(),
            mod_policy: "Admins".to_owned(),
            ..ConfigValue::default()
        };
        at(group, &["Application"])
            .values
            .insert("ACLs".to_owned(), value);
    });
    update_test.change("no rights", |group| {
        at(group, &["Application"]).values.remove("ACLs");
    });
    update_test.change("an endpoint more", |group| {
        let endpoint = Endpoint {
            organization: "OrdererOrg",
            address: "orderer7.orderer:7050",
        };
        edit::add_endpoint(group, endpoint).unwrap();
    });
}

fn members(update_test: &UpdateTest<'_>, newcomer: &Organization) {
    update_test.change("anchors of the third", |group| {
        edit::set_anchor_peers(group, "org3", &anchor("peer0.org3")).unwrap();
    });
    update_test.change("a policy of an organisation", |group| {
        let new = policy::parse("OR('Org1MSP.peer', 'Org1MSP.admin')").unwrap();
        let one = at(group, &["Application", "org1"]);
        one.policies.get_mut("Endorsement").unwrap().policy = Some(new);
    });
    update_test.change("a policy of all", |group| {
        let new = policy::parse("ANY Endorsement").unwrap();
        let one = at(group, &["Application"]);
        one.policies.get_mut("Endorsement").unwrap().policy = Some(new);
    });
    update_test.change("another guard", |group| {
        let one = at(group, &["Application", "org2"]);
        "/Channel/Application/Admins"
            .clone_into(&mut one.values.get_mut("MSP").unwrap().mod_policy);
    });
    update_test.change("a value behind the other guard", |group| {
        let one = at(group, &["Application", "org2"]);
        "Admins".clone_into(&mut one.values.get_mut("MSP").unwrap().mod_policy);
    });
    update_test.change("administrators by signatures", |group| {
        let rule =
            "OutOf(2, 'Org1MSP.admin', 'Org2MSP.admin', 'Org3MSP.admin', 'OrdererMSP.admin')";
        let one = at(group, &["Application"]);
        one.policies.get_mut("Admins").unwrap().policy = Some(policy::parse(rule).unwrap());
    });
    update_test.change("capabilities behind signatures", |group| {
        edit::set_capabilities(group, Level::Application, &["V2_5"]).unwrap();
    });
    update_test.change("the third orders too", |group| {
        let mut third = newcomer.in_channel("org3", OrganizationRole::Orderer);
        third.endpoints = vec!["orderer0.org3:7050".to_owned()];
        edit::add_orderer_organization(group, &third).unwrap();
    });
    update_test.change("a majority of those who order", |group| {
        edit::set_batch_timeout(group, "300ms").unwrap();
    });
    update_test.change("the third orders no more", |group| {
        edit::remove_orderer_organization(group, "org3").unwrap();
    });
    update_test.change("no third organisation", |group| {
        edit::remove_application_organization(group, "org3").unwrap();
    });
}
