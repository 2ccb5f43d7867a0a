//! Decisions for a Berlin chain with four validators, a block every five seconds, and height 1000.

use chain_plugin_sdk::quorum::Rule;

use super::survey::NodeView;
use super::*;

const NOW: u64 = 1_800_000_000;

/// The fork time that `apply` chooses: 60 s from now, plus 110 s for each node.
const NEXT: u64 = NOW + 500;

/// Returns the state of a chain during a rollout that schedules the Osaka fork at `time`. The argument `updated` is the number of nodes
/// that have already restarted with the new schedule. A group of nodes (updated or not updated) that is too small for a quorum halts just
/// before the fork.
fn chain(updated: usize, time: u64) -> Survey {
    let node = |index: usize| {
        let knows = index < updated;
        let peers = if knows { updated } else { 4 - updated };
        let is_stuck = time <= NOW && peers < 3;
        NodeView {
            is_validator: true,
            height: if is_stuck { 900 } else { 1000 },
            time: if is_stuck { time - 1 } else { NOW },
            header: if knows && time <= NOW && !is_stuck {
                Fork::Osaka
            } else {
                Fork::Paris
            },
            times: Some(knows.then_some((Fork::Osaka, time)).into_iter().collect()),
        }
    };
    Survey {
        now: NOW,
        own: 4,
        nodes: (0..4).map(node).collect(),
        validators: 4,
        rule: Rule::TwoThirds,
        has_other_parties: false,
        is_offline: false,
    }
}

fn berlin() -> Value {
    json!({"fork": "berlin"})
}

fn osaka(time: u64) -> Value {
    json!({"fork": "osaka", "osakaTime": time})
}

/// Returns the chosen options, or the error with its hint. `history` holds three sets of options: those of the last finished rollout, those
/// of the last revision, and the new options.
fn decide(history: [Value; 3], survey: &Survey) -> Result<Value, String> {
    let [applied, before, options] = history;
    let arguments = ChooseArguments {
        before,
        applied,
        ..ChooseArguments::default()
    };
    let upgrade = Upgrade::new(&arguments, &options, &json!({"berlinBlock": 0}));
    match upgrade.and_then(|upgrade| upgrade.decide(survey, 5)) {
        Ok(report) => Ok(serde_json::from_str::<Value>(&report.table).unwrap()["options"].take()),
        Err(faults) => Err(format!(
            "{}; {}",
            faults[0].message,
            faults[0].hint.as_ref().unwrap()
        )),
    }
}

fn assert_refused(history: [Value; 3], survey: &Survey, reason: &str) {
    let message = decide(history, survey).unwrap_err();
    assert!(message.contains(reason), "{message}");
}

fn stopped() -> Survey {
    Survey {
        now: NOW,
        own: 4,
        ..Survey::default()
    }
}

#[test]
fn a_later_fork_gets_a_time_after_the_rolling_restart() {
    for survey in [chain(0, NEXT), stopped()] {
        let history = [berlin(), berlin(), json!({"fork": "osaka"})];
        assert_eq!(decide(history, &survey), Ok(json!({"osakaTime": NEXT})));
    }
    let history = [berlin(), berlin(), json!({"fork": "london"})];
    assert_refused(history, &chain(0, NEXT), "shanghai or later");
}

#[test]
fn a_given_time_must_leave_a_minute_for_each_node() {
    let history = |time| [berlin(), berlin(), osaka(time)];
    let survey = chain(0, NEXT);
    assert_eq!(
        decide(history(NOW + 240), &survey),
        Ok(json!({"osakaTime": NOW + 240}))
    );
    assert_refused(
        history(NOW + 239),
        &survey,
        "before all 4 nodes can restart",
    );
    assert_refused(history(NOW - 1), &survey, "has passed that time");
}

#[test]
fn an_interrupted_rollout_keeps_its_time_unless_the_old_rules_have_a_quorum() {
    for (updated, time, expected) in [
        (1, NOW + 180, NOW + 180),
        (1, NOW + 179, NEXT),
        (0, NOW - 600, NEXT),
        (1, NOW - 600, NEXT),
        (2, NOW + 10, NOW + 10),
        (2, NOW - 600, NOW - 600),
        (3, NOW + 10, NOW + 10),
        (3, NOW - 600, NOW - 600),
    ] {
        let chosen = decide([berlin(), osaka(time), osaka(time)], &chain(updated, time));
        assert_eq!(
            chosen,
            Ok(json!({"osakaTime": expected})),
            "{updated} nodes, time {time}"
        );
    }
    let history = [berlin(), osaka(NOW - 600), osaka(NOW - 600)];
    assert_refused(history, &stopped(), "start the chain first");
}

#[test]
fn a_fork_can_be_canceled_only_while_it_cannot_activate() {
    // In a rollback, the host adds the previously chosen fork time to the old options.
    let rollback = |time| {
        [
            berlin(),
            osaka(time),
            json!({"fork": "berlin", "osakaTime": time}),
        ]
    };
    for (updated, time) in [(4, NEXT), (1, NOW + 10), (1, NOW - 600)] {
        assert_eq!(
            decide(rollback(time), &chain(updated, time)),
            Ok(json!({"osakaTime": null}))
        );
    }
    assert_refused(
        rollback(NOW + 10),
        &chain(3, NOW + 10),
        "it may activate at",
    );
    assert_refused(
        rollback(NOW - 600),
        &chain(4, NOW - 600),
        "it is active since",
    );
    let moved = [osaka(NOW - 600), osaka(NOW - 600), osaka(NEXT)];
    assert_refused(
        moved,
        &chain(4, NOW - 600),
        "--client-osaka-time 1799999400",
    );
}

#[test]
fn an_interrupted_cancellation_notices_that_the_fork_has_activated() {
    let (time, survey) = (NOW - 600, chain(3, NOW - 600));
    assert_refused(
        [osaka(time), berlin(), berlin()],
        &survey,
        "it is active since",
    );
    let chosen = decide([osaka(time), berlin(), osaka(time)], &survey);
    assert_eq!(chosen, Ok(json!({"osakaTime": time})));
}

#[test]
fn a_file_without_the_fork_keeps_its_time() {
    let history = [osaka(NOW - 600), osaka(NOW - 600), json!({})];
    assert_eq!(
        decide(history, &stopped()),
        Ok(json!({"osakaTime": NOW - 600}))
    );
}

#[test]
fn the_fork_of_the_genesis_file_cannot_be_lowered() {
    let arguments = ChooseArguments {
        before: json!({}),
        ..ChooseArguments::default()
    };
    let faults = Upgrade::new(&arguments, &berlin(), &json!({"osakaTime": 0})).unwrap_err();
    assert_eq!(
        faults[0].message,
        "cannot return to berlin: the genesis file activates osaka"
    );
}

#[test]
fn parties_must_agree_on_the_time() {
    let shared = |survey: Survey| Survey {
        has_other_parties: true,
        ..survey
    };
    let history = [berlin(), berlin(), json!({"fork": "osaka"})];
    assert_refused(history, &shared(chain(0, NEXT)), "at the same time");
    let missed = [berlin(), osaka(NOW - 600), osaka(NOW - 600)];
    assert_refused(missed, &shared(chain(1, NOW - 600)), "has passed that time");
    // The other parties have activated the fork, and this party's only node has halted before it.
    let mut late = shared(chain(3, NOW - 600));
    (late.own, late.nodes) = (1, late.nodes.split_off(3));
    let chosen = decide([berlin(), berlin(), osaka(NOW - 600)], &late);
    assert_eq!(chosen, Ok(json!({"osakaTime": NOW - 600})));
}

#[test]
fn transitions_by_block_must_precede_the_fork() {
    let with = |mut options: Value, block: u64| {
        options["transitions"] = json!([{"block": block, "blockPeriod": 2}]);
        options
    };
    let history = |block| [berlin(), berlin(), osaka(NEXT)].map(|options| with(options, block));
    assert!(decide(history(1000), &chain(0, NEXT)).is_ok());
    assert_refused(history(1001), &chain(0, NEXT), "wait for block 1001");
    let added = [
        osaka(NOW - 600),
        osaka(NOW - 600),
        with(osaka(NOW - 600), 5000),
    ];
    assert_refused(added, &chain(4, NOW - 600), "replace `block` with `time`");
}
