use serde_json::json;

use super::Outcome::{Halts, Pauses, Safe, Unknown};
use super::*;

fn ids(letters: &str) -> Ids {
    letters.chars().map(String::from).collect()
}

/// Builds a group of voters named `a`, `b` and so on. `states` has one character per voter: `+` is running, `^` is catching up, `-` is
/// down, `?` is unknown, and `x` has no node.
fn group(states: &str, needed: Rule) -> Group {
    let voters = || ('a'..).map(String::from).zip(states.chars());
    let away = voters().filter(|(_, state)| *state == 'x');
    Group {
        voters: voters().map(|(id, _)| id).collect(),
        away: away.map(|(id, _)| id).collect(),
        needed,
        ..Group::default()
    }
}

fn with_view<T>(quorum: &Group, states: &str, read: impl FnOnce(&View<'_, '_>) -> T) -> T {
    let state = |id: &str| {
        let index = usize::from(id.as_bytes()[0] - b'a');
        match states.as_bytes().get(index)? {
            b'+' => Some(Liveness::Alive),
            b'^' => Some(Liveness::CatchingUp),
            b'-' => Some(Liveness::Down),
            b'?' => Some(Liveness::Unknown),
            _ => None,
        }
    };
    read(&View {
        quorums: std::slice::from_ref(quorum),
        requirements: &[],
        state: &state,
    })
}

/// Reads a change such as `remove=ab leave=a`.
fn change(text: &str) -> Change {
    let mut change = Change::default();
    for (verb, members) in text.split(' ').filter_map(|word| word.split_once('=')) {
        *match verb {
            "return" => &mut change.returning,
            "restart" => &mut change.restarting,
            "stop" => &mut change.stopping,
            "remove" => &mut change.removing,
            "join" => &mut change.joining,
            _ => &mut change.leaving,
        } = ids(members);
    }
    change
}

/// Returns the outcome of a change, and whether the change is refused. In `states`, the characters after a space describe non-voting
/// members.
fn decide(quorum: &Group, states: &str, text: &str) -> (Outcome, bool) {
    with_view(quorum, &states.replace(' ', ""), |view| {
        let verdict = judge(view, &change(text));
        (verdict.outcome(), verdict.refusal().is_some())
    })
}

fn assert_cases(needed: Rule, follows: bool, cases: &[(&str, &str, Outcome, bool)]) {
    for (states, text, outcome, is_refused) in cases {
        let quorum = Group {
            follows,
            ..group(states.split(' ').next().unwrap(), needed)
        };
        assert_eq!(
            decide(&quorum, states, text),
            (*outcome, *is_refused),
            "{states}: {text}"
        );
    }
}

#[test]
fn only_a_voter_that_takes_part_is_spare() {
    let cases = [
        ("++++", "stop=a", Safe, false),
        ("++++", "stop=ab", Halts, true),
        ("+++-", "stop=a", Halts, true),
        ("+++^", "stop=a", Halts, true),
        ("+++?", "stop=a", Unknown, true),
        ("+++-", "restart=a", Halts, true),
        ("+++?", "restart=a", Unknown, true),
        ("+++-", "restart=a return=d", Safe, false),
        ("+++- +", "stop=e", Safe, false),
    ];
    assert_cases(Rule::TwoThirds, false, &cases);
    for (states, spare) in [("+++++++", 2), ("++++++?", 1), ("+++++^-", 0), ("+-", 0)] {
        let quorum = group(states, Rule::TwoThirds);
        assert_eq!(with_view(&quorum, states, spare_voters), spare, "{states}");
    }
}

#[test]
fn a_broken_voter_can_always_be_repaired() {
    let cases = [
        ("+++-", "stop=d", Safe, false),
        ("++--", "stop=d", Halts, false),
        ("++^^", "stop=d", Halts, false),
        ("++-?", "restart=d", Pauses, false),
        ("++??", "restart=cd", Pauses, false),
        // The unknown voter may be needed for the quorum.
        ("++-?", "stop=d", Halts, true),
    ];
    assert_cases(Rule::TwoThirds, false, &cases);
}

#[test]
fn a_halted_chain_loses_only_what_it_does_not_need() {
    let cases = [
        ("++--", "", Halts, false),
        ("++-?", "", Unknown, false),
        ("++--", "stop=a", Halts, false),
        ("++--", "remove=d", Halts, false),
        ("++--", "remove=cd", Halts, true),
        ("++xx", "remove=a", Halts, true),
        // The chain would resume by itself when its voters have caught up. Stopping another voter prevents that, so the change is
        // refused.
        ("++^^", "stop=a", Halts, true),
    ];
    assert_cases(Rule::TwoThirds, false, &cases);
}

#[test]
fn a_restart_pauses_a_chain_that_needs_the_voter_in_any_case() {
    let cases = [
        ("+", "restart=a", Pauses, false),
        ("++", "restart=a", Pauses, false),
        ("+++x", "restart=a", Pauses, false),
        ("++", "stop=a", Halts, true),
    ];
    assert_cases(Rule::TwoThirds, false, &cases);
}

#[test]
fn a_vote_counts_the_voters_afterward() {
    let cases = [
        ("+++^ ^", "join=e", Halts, true),
        ("+++^ ?", "join=e", Unknown, true),
        ("+++^ +", "join=e", Safe, false),
        ("++-- +", "join=e", Halts, false),
        ("+ -", "join=b", Halts, true),
        ("++-", "leave=a", Halts, true),
        ("++-", "leave=c", Safe, false),
    ];
    assert_cases(Rule::TwoThirds, false, &cases);
}

#[test]
fn nodes_that_vote_before_they_run_are_added_gradually() {
    let cases = [
        ("+++ --", "join=de", Safe, false),
        ("+++ ---", "join=def", Halts, true),
        ("+ -", "join=b", Pauses, false),
        ("+ --", "join=bc", Halts, true),
        ("++- -", "join=d", Halts, true),
        ("+++++", "remove=bcde leave=bcde", Safe, false),
        ("+-+", "remove=c leave=c", Halts, true),
    ];
    assert_cases(Rule::Majority, true, &cases);
}

#[test]
fn weights_decide_which_voters_may_stop() {
    let mut quorum = group("++++", Rule::MoreThanTwoThirds);
    quorum.weights.insert("a".to_owned(), 7);
    assert_eq!(decide(&quorum, "++++", "stop=bcd"), (Safe, false));
    assert_eq!(decide(&quorum, "++++", "restart=a"), (Pauses, false));
    assert_eq!(with_view(&quorum, "++++", spare_voters), 0);
    let reason = with_view(&quorum, "+++-", |view| {
        let shortage = judge(view, &change("stop=a")).refusal().unwrap();
        (shortage.to_string(), shortage.absent)
    });
    let text = "voters with weight 7 of 10 must run, and this leaves weight 2";
    assert_eq!(reason, (text.to_owned(), vec!["d".to_owned()]));
}

#[test]
fn a_requirement_pauses_a_chain_and_refuses_nothing() {
    let needed = json!({"name": "signing", "needs": {"atLeast": 1, "of": ["a", "b"]}});
    let requirements = [serde_json::from_value(needed).unwrap()];
    for (states, text, outcome) in [
        ("++", "stop=a", Safe),
        ("+-", "stop=a", Pauses),
        ("-?", "", Unknown),
        ("-^", "", Halts),
    ] {
        with_view(&Group::default(), states, |view| {
            let view = View {
                requirements: &requirements,
                ..*view
            };
            let verdict = judge(&view, &change(text));
            assert_eq!(verdict.outcome(), outcome, "{states}: {text}");
            assert!(verdict.refusal().is_none());
        });
    }
}

#[test]
fn a_count_of_running_voters_is_a_quorum_if_it_meets_the_rule() {
    for (rule, voters, needed) in [
        (Rule::Majority, 0, 0),
        (Rule::Majority, 4, 3),
        (Rule::TwoThirds, 6, 4),
        (Rule::MoreThanTwoThirds, 6, 5),
        (Rule::Number(2), 5, 2),
    ] {
        for running in 0..=voters + 1 {
            assert_eq!(
                has_quorum(rule, voters, running),
                running >= needed,
                "{rule:?}: {running} of {voters}"
            );
        }
    }
    assert!(!has_quorum(Rule::Majority, usize::MAX, 1));
}
