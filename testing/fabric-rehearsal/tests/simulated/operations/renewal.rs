//! Tests `cert-renew`, and the rollout that follows it when all certificates have expired.

use fabric_service::role;

use super::*;

fn renewed_items(network: &mut Network, ledger: &mut Ledger, args: &Value) -> Vec<String> {
    network.log.renewed.clear();
    run_operation(network, ledger, "cert-renew", "chain", args);
    let [(_, items)] = network.log.renewed.as_slice() else {
        panic!("expected one step: {:?}", network.log.renewed)
    };
    items.clone()
}

/// Moves the clocks forward by a number of days.
fn wait_days(network: &mut Network, ledger: &mut Ledger, days: u64) {
    network.now_ms = ledger.clock_ms() + days * 86_400_000;
    ledger.is_now(network.now_ms);
}

pub fn with_msp_options(mut spec: Spec, options: Value) -> Spec {
    spec.options.insert(role::MSP.to_owned(), options);
    spec
}

#[test]
fn renewal_skips_revoked_users_and_certificates_that_are_not_due() {
    let (mut network, mut ledger) = brought_up(with_msp_options(raft(), json!({"days": 40})));
    run_operation(
        &mut network,
        &mut ledger,
        "cert-renew",
        "chain",
        &json!({"withinDays": 30}),
    );
    assert!(network.log.renewed.is_empty());
    run_operation(
        &mut network,
        &mut ledger,
        "identity-revoke",
        "chain",
        &json!({"name": "User1@org1"}),
    );
    for arguments in [json!({"withinDays": 45}), json!({})] {
        let items = renewed_items(&mut network, &mut ledger, &arguments).join(" ");
        assert!(
            items.contains("Admin@org1") && !items.contains("User1@org1"),
            "{items}"
        );
    }
}

#[test]
fn one_step_renews_everything_that_the_arguments_name() {
    let mut spec = bft();
    spec.kinds["chaincodes"][0]["tls"] = json!(true);
    let mut network = Network::new(spec).unwrap();
    let mut ledger = Ledger::new(&network).unwrap();
    let items = renewed_items(&mut network, &mut ledger, &json!({}));
    for item in [
        "orderer/orderer3.orderer:cert",
        "orderer/orderer3.orderer:tls-cert",
        "peer/peer0.org2:cert",
        "user/Admin@org1:cert",
        "server/basic.org1:tls-cert",
    ] {
        assert!(
            items.iter().any(|listed| listed == item),
            "{item}: {items:?}"
        );
    }
    let one = json!({"org": "org2", "only": ["peer0"]});
    assert_eq!(
        renewed_items(&mut network, &mut ledger, &one),
        ["peer/peer0.org2:cert", "peer/peer0.org2:tls-cert"]
    );
    for (args, word) in [
        (json!({"org": "org9"}), "no organization org9"),
        (json!({"only": ["peer0", "peer9"]}), "named `peer9`"),
    ] {
        let faults = Faults::none();
        let ended = done(
            &mut network,
            &mut ledger,
            "cert-renew",
            "chain",
            &args,
            &faults,
        );
        let errors = ended.unwrap_err();
        assert!(errors[0].message.contains(word), "{errors:?}");
    }
}

#[test]
fn an_expired_ca_is_reported_before_anything_is_renewed() {
    let mut network = Network::new(with_msp_options(alone(), json!({"authorityDays": 1}))).unwrap();
    let mut ledger = Ledger::new(&network).unwrap();
    wait_days(&mut network, &mut ledger, 2);
    let (args, faults) = (json!({}), Faults::none());
    let ended = done(
        &mut network,
        &mut ledger,
        "cert-renew",
        "chain",
        &args,
        &faults,
    );
    let errors = ended.unwrap_err();
    assert!(
        errors[0].message.contains("a CA of orderer has expired"),
        "{errors:?}"
    );
    assert_eq!(network.log.renewed, []);
}

/// All stored certificates have been renewed, but each node keeps serving its expired certificate until it restarts.
#[test]
fn a_network_recovers_after_all_certificates_have_expired() {
    for spec in [raft(), bft()] {
        let (mut network, mut ledger) =
            brought_up(with_msp_options(spec, json!({"validity": "1h"})));
        wait_days(&mut network, &mut ledger, 1);
        let (none, faults) = (json!({}), Faults::none());
        let first_peer = "peer/peer0.org1";
        let expired = done(
            &mut network,
            &mut ledger,
            "peer-gate",
            first_peer,
            &none,
            &faults,
        );
        let errors = expired.unwrap_err();
        assert!(errors[0].hint.as_ref().unwrap().contains("run cert-renew"));

        let items = renewed_items(&mut network, &mut ledger, &none);
        network.renew(&items).unwrap();
        let fresh = Ledger::new(&network).unwrap();
        for (id, peer) in &fresh.peers {
            ledger.peers.get_mut(id).unwrap().tls = peer.tls.clone();
            ledger.restart(id);
            run_operation(&mut network, &mut ledger, "peer-gate", id, &none);
            assert!(network.log.slept_ms < 15_000, "{id}");
        }
        let mut warned = Vec::new();
        for (id, orderer) in &fresh.orderers {
            ledger.orderers.get_mut(id).unwrap().tls = orderer.tls.clone();
            ledger.restart(id);
            let report = run_operation(&mut network, &mut ledger, "orderer-gate", id, &none);
            warned.push(!report.notes.is_empty());
        }
        // The last two restarts cause no warning. By then, a quorum of orderers has new certificates, so the health check waits for a
        // leader.
        assert!(warned.ends_with(&[true, false, false]), "{warned:?}");
        // The channel configuration keeps the consenters' expired certificates. That is not an error.
        run_operation(&mut network, &mut ledger, "bring-up", "chain", &none);
    }
}
