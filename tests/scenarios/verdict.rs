//! Tests chains that are unhealthy although their pods are ready. Each step also checks the invariants.

use chain_rehearsal::TextAssertions as _;

use super::chains::Chain;
use super::snapshot::{items, text};
use super::world::World;
use super::{PLANE, RUNTIME, wait_until};
use crate::support::operator::Operator;

#[test]
fn slow_an_isolated_validator_is_not_spare_and_can_be_repaired() {
    let mut world = World::new(Chain::find("goquorum"));
    world.expect("isolate node2", &[]);
    world
        .expect("status", &[0])
        .assert_contains("fault tolerance: 0 voters");
    for command in ["stop node1", "backup"] {
        let refusal = world.expect(command, &[1]);
        refusal.assert_contains("node2 is down (no peers)");
    }
    let restart = world.expect("restart --all", &[0]);
    assert!(restart.find("node2") < restart.find("node0"), "{restart}");
    world.expect("isolate node2", &[]);
    world
        .expect("restart node1", &[1])
        .assert_contains("node2 is down (no peers)");
    world.expect("stop node2", &[0]);
    world.expect("start node2", &[0]);
    world.expect("heal", &[]);
}

#[test]
fn slow_the_flag_overrides_the_verdict_and_all_views_show_the_halt() {
    let mut world = World::new(Chain::find("cita"));
    world.expect("isolate node1", &[]);
    world
        .expect("stop node0", &[1])
        .assert_contains("node1 is down (no peers)");
    world.expect("stop node0 --allow-quorum-loss", &[0]);
    world.expect("compare-views", &[]);
    world.expect("status", &[1]).assert_contains("no quorum");
}

#[test]
fn slow_a_change_on_a_halted_chain_prints_the_cause_and_its_remedy() {
    let user = RUNTIME.block_on(Operator::new(&PLANE, "halted"));
    user.run("create halted --nodes 4 --wait");
    user.run("stop halted node1 node2 --allow-quorum-loss");
    let (code, _, messages) = user.output("apply halted --expose-type ClusterIP");
    assert_eq!(code, Some(0), "{messages}");
    messages.assert_contains("chain halted cannot commit transactions");
    messages.assert_contains("hint: kubectl chain start node1 node2");

    let (code, _, messages) =
        user.output("set image halted kms=example/neverready:1 --timeout 5s --wait");
    assert_eq!(code, Some(1), "{messages}");
    let (cause, error) = messages.split_once("error: ").unwrap();
    cause.assert_contains("hint: kubectl chain start node1 node2");
    error.assert_contains("first follow the hints above");
    error.assert_contains("kubectl chain rollback halted");
}

#[test]
fn expired_certificates_fail_a_plain_status_and_are_one_finding() {
    let user = RUNTIME.block_on(Operator::new(&PLANE, "expired"));
    user.run("create old --stack fabric --orgs 1 --peers 1 --orderers 1 --namespaces one --msp-validity 5s");
    wait_until("status reports the expiry", || {
        let (code, status, _) = user.output("status old");
        code == Some(1) && status.contains("expired on") && status.contains("2/2 nodes ready")
    });
    let diagnosis: serde_json::Value =
        serde_json::from_str(&user.output("doctor old -o json").1).unwrap();
    let errors = items(&diagnosis["findings"]).filter(|finding| finding["severity"] == "error");
    let codes: Vec<&str> = errors.map(|finding| text(&finding["code"])).collect();
    assert_eq!(codes, ["certificate-expiry"], "{diagnosis:#}");
    assert_eq!(diagnosis["commits"]["state"], "no");
}

#[test]
fn a_wait_does_not_list_a_stopped_node_as_ready() {
    let mut world = World::new(Chain::find("cita"));
    world.expect("stop node1", &[0]);
    let output = world.expect("apply --wait", &[0]);
    let ready: String = output
        .lines()
        .filter(|line| line.ends_with(": ready"))
        .collect();
    assert!(
        ready.contains("node0") && !ready.contains("node1"),
        "{output}"
    );
    world.expect("stop --all", &[0]);
    let output = world.expect("try apply --wait", &[1]);
    output.assert_contains("kubectl chain start");
    assert!(!output.contains("is ready"), "{output}");
}

#[test]
fn the_hint_for_a_fault_tolerance_of_zero_adds_the_missing_voters() {
    let user = RUNTIME.block_on(Operator::new(&PLANE, "tolerance"));
    user.run("create pair --release 6.7 --consensus consensus_raft --nodes 2 --wait");
    let diagnosis = user.output("doctor pair");
    let diagnosis = diagnosis.1 + &diagnosis.2;
    diagnosis.assert_contains("the fault tolerance is 0");
    diagnosis.assert_contains("kubectl chain scale pair --nodes 3 --wait");
}

#[test]
fn slow_the_scenarios_check_that_a_halt_is_explained() {
    let mut world = World::new(Chain::find("besu"));
    world.expect("stop node1 node2 --allow-quorum-loss", &[0]);
    world.step("apply --expose-type NodePort").unwrap();
    assert_eq!(world.counts.get("explained a halt"), Some(&1));
}
