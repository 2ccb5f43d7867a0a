//! Tests the stack's operations against the Fabric simulator. Each must reach the desired state even if messages are lost.

mod addresses;
mod admission;
mod calls;
mod chaincode_upgrades;
mod connect;
mod deployment;
mod faults;
mod from_legacy;
mod health;
mod identities;
mod members;
mod profile;
mod renewal;
mod repair;
mod rotation;
mod shared_network;
mod spec_changes;
mod test_transaction;
mod transaction;
mod upgrades;
mod votes;

use chain_rehearsal::{Diagnostics, Report};
use fabric_rehearsal::driver::{FAULTS, Faults, run};
use fabric_rehearsal::ledger::Ledger;
use fabric_rehearsal::network::{Network, Orderers, Spec, kinds};
use fabric_rehearsal::sweep;
use fabric_service::Release;
use serde_json::{Value, json};

const CHANNEL: &str = "channel/mychannel";
const BASIC: &str = "chaincode/basic";

fn raft() -> Spec {
    Spec::new(Release::V2_5, Orderers::Raft, &kinds(3, 2))
}

fn alone() -> Spec {
    Spec::new(Release::V2_5, Orderers::Raft, &kinds(1, 1))
}

fn bft() -> Spec {
    Spec::new(Release::V3_1, Orderers::Bft, &kinds(4, 1))
}

fn solo() -> Spec {
    let kinds = json!({"orgs": 2, "peers": 2, "channels": [{"name": "mychannel"}]});
    Spec::new(Release::V1_4, Orderers::Solo, &kinds)
}

pub fn done(
    network: &mut Network,
    ledger: &mut Ledger,
    operation: &str,
    subject: &str,
    args: &Value,
    faults: &Faults,
) -> Result<Report, Diagnostics> {
    run(network, ledger, operation, subject, args, &[], faults)
}

/// Runs an operation without injected failures, and returns its result.
pub fn attempt(
    network: &mut Network,
    ledger: &mut Ledger,
    operation: &str,
    subject: &str,
    args: &Value,
) -> Result<Report, Diagnostics> {
    done(network, ledger, operation, subject, args, &Faults::none())
}

/// Runs an operation to completion, without injected failures.
pub fn run_operation(
    network: &mut Network,
    ledger: &mut Ledger,
    operation: &str,
    subject: &str,
    args: &Value,
) -> Report {
    let ended = attempt(network, ledger, operation, subject, args);
    ended.unwrap_or_else(|fault| {
        panic!(
            "{operation}: {fault:?}\nrefused: {:#?}\nlog: {:#?}",
            ledger.audit.refusals, network.log
        )
    })
}

/// Runs an operation to completion, and asserts that it reaches the same final state after every injected failure.
pub fn stands_every_fault(
    network: &mut Network,
    ledger: &mut Ledger,
    operation: &str,
    subject: &str,
    args: &Value,
) {
    let failed = sweep::stands(network, ledger, operation, subject, args).unwrap();
    println!("{operation}: {} requests", network.log.requests.len());
    assert!(failed.is_empty(), "{}: {failed:#?}", failed.len());
}

fn is_clean(ledger: &Ledger, what: &str) {
    let found = ledger.audit.fault();
    assert!(found.is_none(), "{what}: {found:?}");
}

pub fn brought_up(spec: Spec) -> (Network, Ledger) {
    let mut network = Network::new(spec).unwrap();
    let mut ledger = Ledger::new(&network).unwrap();
    run_operation(&mut network, &mut ledger, "bring-up", "chain", &json!({}));
    (network, ledger)
}

/// Applies the spec amendments that an operation requested, as the host does: starts the new nodes and runs `after-ready`.
pub fn amended(network: &mut Network, ledger: &mut Ledger) {
    for patch in network.log.amended.clone() {
        network.amend(&patch).unwrap();
        ledger.start(network).unwrap();
        run_operation(network, ledger, "after-ready", "chain", &json!({}));
    }
}

#[test]
fn a_network_is_brought_up_and_then_left_alone() {
    for (spec, height) in [(raft(), 4), (alone(), 4), (bft(), 4), (solo(), 3)] {
        let release = spec.release;
        let mut network = Network::new(spec).unwrap();
        let mut ledger = Ledger::new(&network).unwrap();
        let report = run_operation(&mut network, &mut ledger, "bring-up", "chain", &json!({}));
        is_clean(&ledger, &report.text);
        assert!(network.warnings.is_empty(), "{:?}", network.warnings);
        let chain = ledger.chain("mychannel").unwrap();
        assert_eq!(chain.height(), height, "{release:?}: {}", report.text);
        for orderer in ledger.orderers.values() {
            assert!(orderer.channels.contains_key("mychannel"));
        }
        for peer in ledger.peers.values() {
            assert!(peer.channels.contains_key("mychannel"));
            let wanted = usize::from(release != Release::V1_4);
            assert_eq!(peer.installed.len(), wanted);
        }
        if release != Release::V1_4 {
            let raised = ("mychannel".to_owned(), "basic".to_owned(), 1);
            assert_eq!(ledger.audit.raised.get(&raised), Some(&1));
        }
        let (before, blocks) = (ledger.summary(), ledger.blocks());
        for operation in ["bring-up", "after-ready"] {
            run_operation(&mut network, &mut ledger, operation, "chain", &json!({}));
            assert_eq!(ledger.summary(), before, "{operation}");
            assert_eq!(ledger.blocks(), blocks, "{operation} made blocks");
        }
        is_clean(&ledger, "again");
    }
}

/// In Fabric 1.4 a transaction creates the channel. An invalid policy is still detected before that transaction is sent.
#[test]
fn a_policy_that_nobody_satisfies_is_refused_in_every_release() {
    let network = |release: Release, orderers: Orderers, rule: &str| {
        let kinds = json!({
            "orgs": 2, "peers": 1,
            "channels": [{"name": "mychannel", "policies": {"Admins": rule}}],
        });
        Network::new(Spec::new(release, orderers, &kinds))
    };
    for (release, orderers) in [
        (Release::V1_4, Orderers::Solo),
        (Release::V2_5, Orderers::Raft),
    ] {
        let fault = network(release, orderers, "OR('Org9MSP.admin')").unwrap_err();
        let text = format!("{fault:?}");
        for part in [
            "channel mychannel",
            "/Channel/Application/Admins",
            "Org9MSP",
        ] {
            assert!(text.contains(part), "{release:?} {part}: {text}");
        }
        // The orderer organization is also a member of the channel.
        network(release, orderers, "OR('OrdererMSP.admin')").unwrap();
    }
}

/// Read-only operations produce output and change nothing.
#[test]
fn who_looks_changes_nothing() {
    let (mut network, mut ledger) = brought_up(alone());
    let (before, blocks) = (ledger.summary(), ledger.blocks());
    for (operation, subject, args) in [
        ("channel-list", "chain", json!({})),
        ("channel-fetch", CHANNEL, json!({"block": "newest"})),
        (
            "channel-fetch",
            CHANNEL,
            json!({"block": "0", "json": true}),
        ),
        ("chaincode-package", BASIC, json!({})),
        ("org-definition", "org/org1", json!({})),
        ("connection-profile", "org/org1", json!({})),
        ("chaincode-approve", BASIC, json!({})),
        ("chaincode-commit", BASIC, json!({})),
        ("chaincode-install", BASIC, json!({})),
        ("channel-join", CHANNEL, json!({})),
    ] {
        let report = run_operation(&mut network, &mut ledger, operation, subject, &args);
        assert!(!report.text.is_empty(), "{operation}");
        assert_eq!(ledger.summary(), before, "{operation}");
        assert_eq!(ledger.blocks(), blocks, "{operation} made blocks");
    }
    is_clean(&ledger, "looked");
}
