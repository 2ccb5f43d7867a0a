//! Tests that topics stay writable while brokers and members are added and removed.

use super::pods::{Pods, Shown};
use super::*;

const CHANNEL: (&str, &[u32]) = ("mychannel", &[0]);

fn fault(result: Result<chain_plugin_sdk::Report, Diagnostics>) -> (String, String) {
    let fault = result.unwrap_err().remove(0);
    (fault.message, fault.hint.unwrap_or_default())
}

fn copies(pods: &Pods, topic: &str) -> (Vec<u32>, Option<usize>) {
    let topic = &pods.topics[topic];
    assert_eq!(topic.in_sync, topic.replicas.iter().copied().collect());
    (topic.replicas.clone(), topic.min)
}

#[test]
fn topics_get_their_copies_before_more_is_asked_of_them() {
    let mut pods = Pods::of(topology((1, 1), (1, 4)), &[CHANNEL, ("testchainid", &[0])]);
    pods.look();
    assert!(pods.refused.is_empty(), "{:?}", pods.refused);
    pods.run("brokers-settle", CHAIN).unwrap();
    assert!(pods.refused.is_empty(), "{:?}", pods.refused);
    assert_eq!(copies(&pods, "mychannel"), (vec![0, 1, 2], Some(2)));
    // New replicas go to the brokers with the fewest replicas.
    assert_eq!(copies(&pods, "testchainid"), (vec![0, 3, 1], Some(2)));
    // A second run changes nothing.
    let before = pods.topics.clone();
    pods.run("topics-reassign", CHAIN).unwrap();
    assert_eq!(pods.topics, before);
    // The topics now tolerate the loss of one broker.
    pods.brokers.remove(&0);
    pods.look();
    assert!(pods.refused.is_empty(), "{:?}", pods.refused);
}

/// Shows that the model can detect an outage. With the configuration for four initial brokers, a single-replica topic rejects writes.
#[test]
fn a_topic_with_one_copy_takes_nothing_when_two_are_asked_for() {
    let mut pods = Pods::of(topology((1, 1), (4, 4)), &[CHANNEL]);
    pods.look();
    assert_eq!(pods.refused.len(), 1);
    let (why, hint) = fault(pods.run("brokers-ready", CHAIN));
    assert!(why.contains("ordering is still unavailable"), "{why}");
    assert!(
        why.contains("1 of its replicas are in sync, but min.insync.replicas is 2"),
        "{why}"
    );
    assert_eq!(
        hint,
        "to replicate the topics, run: kubectl chain run topics-reassign --chain demo"
    );
    // `topics-reassign` repairs a chain that halted this way.
    pods.run("topics-reassign", CHAIN).unwrap();
    assert_eq!(copies(&pods, "mychannel"), (vec![0, 1, 2], None));
    pods.run("brokers-ready", CHAIN).unwrap();
}

#[test]
fn what_was_cut_off_is_finished_by_the_next() {
    let start = Pods::of(topology((1, 1), (1, 3)), &[CHANNEL]);
    let mut whole = start.clone();
    whole.run("brokers-settle", CHAIN).unwrap();
    let mut cut = 0;
    for lives in 0.. {
        let mut pods = start.clone();
        pods.lives = lives;
        if pods.life("brokers-settle", CHAIN).is_some() {
            break;
        }
        cut += 1;
        pods.run("brokers-settle", CHAIN).unwrap();
        assert_eq!(pods.topics, whole.topics, "after {lives} steps");
        assert!(pods.refused.is_empty(), "after {lives} steps");
    }
    assert!(cut > 10, "{cut}");
}

#[test]
fn a_broker_goes_when_nothing_lies_on_it() {
    let topics: [(&str, &[u32]); 2] = [("a", &[3, 1, 2]), ("b", &[0, 1, 2])];
    let mut pods = Pods::of(topology((1, 1), (4, 4)), &topics);
    pods.topology = topology((1, 1), (3, 3));
    pods.run("brokers-leave", CHAIN).unwrap();
    assert_eq!(copies(&pods, "a"), (vec![1, 2, 0], None));
    assert_eq!(copies(&pods, "b"), (vec![0, 1, 2], None));
    // When scaling down to one broker, `min.insync.replicas` must be lowered before replicas are removed.
    pods.topology = topology((1, 1), (1, 1));
    pods.run("brokers-leave", CHAIN).unwrap();
    assert_eq!(copies(&pods, "a"), (vec![0], Some(1)));
    assert!(pods.refused.is_empty(), "{:?}", pods.refused);
}

#[test]
fn copies_that_never_come_are_told_with_what_to_type() {
    let mut pods = Pods::of(topology((1, 1), (1, 3)), &[CHANNEL]);
    pods.is_slow = true;
    let (why, hint) = fault(pods.run("brokers-settle", CHAIN));
    assert!(
        why.contains("broker 1 has not caught up on topic mychannel"),
        "{why}"
    );
    assert!(
        hint.ends_with("kubectl chain run topics-reassign --chain demo"),
        "{hint}"
    );
    assert_eq!(pods.topics["mychannel"].min, None, "nothing more is asked");
}

#[test]
fn restarted_ones_are_waited_for() {
    let mut pods = Pods::of(topology((3, 3), (4, 4)), &[("a", &[0, 1, 2])]);
    pods.run("kafka-gate", "kafka/kafka1").unwrap();
    pods.topics.get_mut("a").unwrap().in_sync.remove(&1);
    pods.run("kafka-gate", "kafka/kafka3").unwrap();
    let (why, _) = fault(pods.run("kafka-gate", "kafka/kafka1"));
    assert!(why.contains("it has not caught up on topic a"), "{why}");
    let member = "zookeeper/zookeeper1";
    pods.run("zookeeper-gate", member).unwrap();
    pods.members.insert(member.to_owned(), Shown::Silent);
    let (why, hint) = fault(pods.run("zookeeper-gate", member));
    assert!(why.contains("is still not serving"), "{why}");
    assert_eq!(
        hint,
        "to find the cause, run: kubectl chain logs zookeeper1"
    );
    let (why, _) = fault(pods.run("brokers-ready", CHAIN));
    assert!(
        why.contains("the ensemble does not include zookeeper1 yet"),
        "{why}"
    );
    // A member with a longer list cannot follow the others until they have the same list.
    pods.topology = topology((3, 5), (4, 4));
    assert!(pods.run("zookeeper-gate", member).is_ok());
}

/// These checks only warn if the user may not execute commands in pods.
/// Such users could run `apply` before the checks were added, and must still be able to.
#[test]
fn who_may_not_look_is_told_so_where_nothing_hangs_on_it() {
    let mut pods = Pods::of(topology((3, 3), (3, 4)), &[CHANNEL]);
    pods.may_exec = false;
    for (operation, about) in [
        ("brokers-settle", CHAIN),
        ("brokers-ready", CHAIN),
        ("kafka-gate", "kafka/kafka0"),
        ("zookeeper-gate", "zookeeper/zookeeper0"),
    ] {
        let notes = pods.run(operation, about).unwrap().notes;
        assert!(
            notes[0]
                .message
                .contains("cannot query the brokers and ZooKeeper servers"),
            "{notes:?}"
        );
        assert!(
            notes[0].hint.as_ref().unwrap().contains("pods/exec"),
            "{notes:?}"
        );
    }
    let (why, _) = fault(pods.run("zookeeper-join", "zookeeper/zookeeper2"));
    assert!(
        why.contains("cannot query the brokers and ZooKeeper servers"),
        "{why}"
    );
}

#[test]
fn an_added_member_begins_with_nothing_and_one_that_never_left_keeps_what_it_has() {
    let mut pods = Pods::of(topology((3, 3), (1, 1)), &[]);
    let member = "zookeeper/zookeeper2";
    pods.run("zookeeper-join", member).unwrap();
    assert!(pods.state.is_empty(), "{:?}", pods.state);
    pods.members.insert(member.to_owned(), Shown::Absent);
    pods.run("zookeeper-join", member).unwrap();
    let session = session_of((3, 3), (1, 1));
    let host = |pods: &Pods| {
        let state = serde_json::from_str(&pods.state[member]).unwrap();
        TestHost::new().state(member, &state)
    };
    let call = TestHost::call(member, role::KAFKA, &json!({}), &IMAGES);
    let bound = |pods: &Pods| {
        let rendered = session.render(&host(pods).at(&call)).unwrap();
        assert!(text(&rendered, ZOO_CFG).contains("initLimit=13\n"));
        fixture::bindings(&rendered, ZOOKEEPER)
    };
    assert_eq!(
        bound(&pods),
        [
            "/etc/hyperledger/zookeeper/join.sh <- kafka zookeeper/zookeeper2 join.sh",
            "/data <- zookeeper-data/joined-1",
            "/conf/zoo.cfg <- kafka zookeeper/zookeeper2 zoo.cfg",
        ]
    );
    pods.run("zookeeper-join", member).unwrap();
    assert!(bound(&pods).contains(&"/data <- zookeeper-data/joined-2".to_owned()));
}

#[test]
fn members_go_while_those_that_stay_are_a_majority() {
    let mut pods = Pods::of(topology((3, 3), (1, 1)), &[]);
    pods.topology = topology((1, 1), (1, 1));
    let (why, hint) = fault(pods.run("brokers-leave", CHAIN));
    assert!(
        why.contains("1 of 3 ZooKeeper servers are not a quorum"),
        "{why}"
    );
    assert!(
        hint.contains("`kubectl chain apply demo --zookeepers 2`"),
        "{hint}"
    );
    pods.topology = topology((2, 2), (1, 1));
    pods.members
        .insert("zookeeper/zookeeper1".to_owned(), Shown::Silent);
    let (why, _) = fault(pods.run("brokers-leave", CHAIN));
    assert!(
        why.contains("ZooKeeper servers are serving: 1 of the 2 required"),
        "{why}"
    );
    assert!(pods.state.is_empty());
    let serves = Shown::Serves(Some(10));
    pods.members
        .insert("zookeeper/zookeeper1".to_owned(), serves);
    let report = pods.run("brokers-leave", CHAIN).unwrap();
    let hint = report.notes[0].hint.clone().unwrap();
    assert!(
        hint.contains("kubectl chain run zookeeper-forget --chain demo"),
        "{hint}"
    );
    // The other members still list the removed member, so their configuration does not change while it may be running.
    let list = |pods: &Pods| {
        let state = serde_json::from_str(&pods.state[CHAIN]).unwrap();
        let host = TestHost::new().state(CHAIN, &state);
        let call = TestHost::call("zookeeper/zookeeper0", role::KAFKA, &json!({}), &IMAGES);
        let rendered = session_of((2, 2), (1, 1)).render(&host.at(&call)).unwrap();
        text(&rendered, ZOO_CFG)
    };
    let before = text(&rendered(3, "zookeeper/zookeeper0", &json!({})), ZOO_CFG);
    assert_eq!(list(&pods), before);
    let gone = "demo-zookeeper2.home";
    pods.strangers.insert(gone.to_owned());
    let (why, _) = fault(pods.run("zookeeper-forget", CHAIN));
    assert_eq!(why, format!("{gone} is still running"));
    pods.strangers.clear();
    pods.run("zookeeper-forget", CHAIN).unwrap();
    assert_eq!(pods.amended, ["{}"]);
    assert!(!list(&pods).contains(gone), "{}", list(&pods));
}

/// With two members, each has all data, and the removed member cannot serve alone.
#[test]
fn the_last_but_one_member_goes_at_once() {
    let mut pods = Pods::of(topology((2, 2), (1, 1)), &[]);
    pods.topology = topology((1, 1), (1, 1));
    pods.run("brokers-leave", CHAIN).unwrap();
    assert!(pods.state.is_empty(), "{:?}", pods.state);
}
