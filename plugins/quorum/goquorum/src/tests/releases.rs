//! Checks that, depending on the client's release, a setting goes into the genesis file, becomes a flag, or is rejected.

use super::genesis::{configured, consensus, host};
use super::pods::{args, rendered_as};
use super::*;
use chain_plugin_sdk::Diagnostics;
use quorum_service::facts::ConsensusFacts;
use serde_json::Value;

/// With the 2F + 1 rule, a group without a majority can commit a block: 1 of 2 validators, 1 of 3, or 3 of 6. A network partition could
/// then fork the chain.
#[test]
fn a_network_that_is_cut_in_two_does_not_go_on_as_two() {
    for (kind, nodes) in [("qbft", 4), ("istanbul", 7)] {
        for image in ["q:21.7.0", "q:21.10.2", "q:22.1.1"] {
            let host = host(&consensus(kind, nodes), nodes);
            let (genesis, ..) = configured(&host, nodes, &json!({}), image).unwrap();
            let istanbul = &genesis["config"]["istanbul"];
            assert_eq!(istanbul["ceil2Nby3Block"], 0, "{kind} {image}");
        }
    }
}

#[test]
fn options_without_an_effect_are_refused_and_told_by_flag_where_one_has_it() {
    let of = |kind: &str, image: &str, change: &dyn Fn(&mut ConsensusFacts)| {
        let nodes = if kind == "qbft" { 4 } else { 7 };
        let mut facts = consensus(kind, nodes);
        change(&mut facts);
        let host = host(&facts, nodes);
        let (genesis, ..) = configured(&host, nodes, &json!({}), image)?;
        let call = TestHost::call(CHAIN, CLIENT, &json!({}), &[("quorum", image)]);
        let made = session(nodes, 0).configure(&host.at(&call))?;
        let told: Value = from_str(&made.facts).unwrap();
        Ok::<_, Diagnostics>((genesis["config"].clone(), told))
    };
    let empty = |facts: &mut ConsensusFacts| facts.empty_block_period_ms = Some(60_000);
    let (config, _) = of("qbft", "q:24.4.1", &empty).unwrap();
    assert_eq!(config["qbft"]["emptyblockperiodseconds"], 60);
    let fault = of("qbft", "q:22.4.4", &empty).unwrap_err();
    assert!(
        fault[0]
            .message
            .contains("requires GoQuorum 22.7.0 or later"),
        "{fault:?}"
    );
    let fault = of("istanbul", "q:24.4.1", &empty).unwrap_err();
    assert!(fault[0].message.contains("requires qbft"), "{fault:?}");

    // The fixture's round timeout is 4 seconds.
    for (image, seconds, flag) in [
        ("q:24.4.1", json!(4), Value::Null),
        ("q:22.4.1", json!(0), json!(4000)),
        ("q:21.10.2", Value::Null, json!(4000)),
    ] {
        let (config, told) = of("qbft", image, &|_| ()).unwrap();
        let said = config["qbft"]["requesttimeoutseconds"].clone();
        assert_eq!((said, told["requestTimeoutMs"].clone()), (seconds, flag));
    }
}

/// A genesis file generated for an older client has no periods, even after the image is upgraded.
#[test]
fn a_chain_made_for_an_old_client_keeps_its_times_under_a_new_one() {
    let facts = consensus("qbft", 4);
    let made_for = host(&facts, 4);
    let call = TestHost::call(CHAIN, CLIENT, &json!({}), &[("quorum", "q:21.10.2")]);
    let made = session(4, 0).configure(&made_for.at(&call)).unwrap();
    let later = made_for.fact(CHAIN, CLIENT, &from_str(&made.facts).unwrap());
    for image in ["q:21.10.2", IMAGE.1] {
        let args = args(&rendered_as(&later, 4, 0, "node/node0", &json!({}), image));
        let told = "--istanbul.blockperiod 2 --istanbul.requesttimeout 4000";
        assert!(args.contains(told), "{image}: {args}");
    }
    // A chain from an earlier plugin version lacks these facts and keeps its original arguments.
    let before = super::pods::host("qbft", 4, 0, None);
    let args = args(&rendered_as(
        &before,
        4,
        0,
        "node/node0",
        &json!({}),
        "q:21.10.2",
    ));
    assert!(
        args.contains("--istanbul.blockperiod 2 --syncmode"),
        "{args}"
    );
}
