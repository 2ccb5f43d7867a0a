//! Tests registration with a simulated Fabric CA server. Even if a request fails, each identity is registered once, and the password
//! shown to the user is valid.

use chain_rehearsal::TextAssertions as _;
use chain_rehearsal::{Blob, Diagnostics, Report};
use fabric_rehearsal::driver::{Fault, Faults, run};
use fabric_rehearsal::network::{Network, Orderers, Spec};
use fabric_rehearsal::registry::Registry;
use fabric_service::{Release, role};
use serde_json::{Value, json};

const CA: &str = "ca/ca.org1";

fn network(options: Value) -> Network {
    let kinds = json!({"orderers": 1, "orgs": 2, "peers": 1});
    let mut spec = Spec::new(Release::V2_5, Orderers::Raft, &kinds);
    spec.options.insert(role::CA.to_owned(), options);
    Network::new(spec).unwrap()
}

fn registers(
    network: &mut Network,
    registry: &mut Registry,
    args: &Value,
    faults: &Faults,
) -> Result<Report, Diagnostics> {
    run(
        network,
        registry,
        "identity-register",
        "chain",
        args,
        &[],
        faults,
    )
}

fn alice() -> Value {
    json!({"org": "org1", "name": "alice"})
}

/// Returns the password in a report, and asserts that the report's text shows it too.
fn shown(report: &Report) -> Option<String> {
    let table: Value = serde_json::from_str(&report.table).unwrap();
    let secret = table.get("secret")?.as_str()?.to_owned();
    assert!(
        report.text.contains(&secret) && secret.len() == 32,
        "{}",
        report.text
    );
    Some(secret)
}

#[test]
fn a_name_is_registered_once_and_its_password_shown_once() {
    let mut network = network(json!({}));
    let mut registry = Registry::new(&network).unwrap();
    let wish = json!({
        "org": "org1", "name": "alice", "type": "admin", "attributes": {"role": "teller"}, "maxEnrollments": 2,
    });
    let report = registers(&mut network, &mut registry, &wish, &Faults::none()).unwrap();
    assert!(network.warnings.is_empty(), "{:?}", network.warnings);
    assert!(registry.refusals.is_empty(), "{:?}", registry.refusals);
    let server = &registry.servers[CA];
    let known = &server.known["alice"];
    assert_eq!(shown(&report), Some(known.secret.clone()));
    assert_eq!((known.kind.as_str(), known.enrolled), ("admin", 0));
    assert_eq!(
        known.request["attrs"],
        json!([{"name": "role", "value": "teller", "ecert": true}])
    );
    assert_eq!(known.request["max_enrollments"], 2);
    report
        .text
        .assert_contains("https://alice:PASSWORD@ca.org1:7054");
    // The saved state contains neither the password nor the name.
    let state = network.state(CA, role::STACK).unwrap().to_string();
    state.assert_lacks(&known.secret);
    state.assert_lacks("alice");

    // Registering again changes nothing and reports the differences.
    let again = registers(&mut network, &mut registry, &alice(), &Faults::none()).unwrap();
    assert_eq!(shown(&again), None);
    again
        .text
        .assert_contains("already registered at ca.org1 as admin");
    assert!(
        again.notes[0].message.contains("not client"),
        "{:?}",
        again.notes
    );
    let secret = registry.servers[CA].known["alice"].secret.clone();
    assert_eq!(shown(&report), Some(secret.clone()));

    let mut reset = alice();
    reset["reset"] = json!(true);
    let report = registers(&mut network, &mut registry, &reset, &Faults::none()).unwrap();
    let server = &registry.servers[CA];
    assert_eq!(shown(&report), Some(server.known["alice"].secret.clone()));
    assert_ne!(shown(&report), Some(secret));
    assert_eq!((server.registered, server.changed), (1, 1));
    // Register a new name with `reset`. This must work like a normal registration, and must not affect the next run.
    let mut bob = json!({"org": "org1", "name": "bob", "reset": true});
    let report = registers(&mut network, &mut registry, &bob, &Faults::none()).unwrap();
    let secret = registry.servers[CA].known["bob"].secret.clone();
    assert_eq!(shown(&report), Some(secret.clone()));
    bob["reset"] = json!(false);
    let report = registers(&mut network, &mut registry, &bob, &Faults::none()).unwrap();
    assert_eq!(shown(&report), None);
    assert_eq!(registry.servers[CA].known["bob"].secret, secret);
    // The other organization's CA does not have the identity.
    assert!(!registry.servers["ca/ca.org2"].known.contains_key("alice"));
}

#[test]
fn what_is_lost_on_the_way_is_made_good() {
    let quiet = {
        let mut network = network(json!({}));
        let mut registry = Registry::new(&network).unwrap();
        registers(&mut network, &mut registry, &alice(), &Faults::none()).unwrap();
        network.log.requests.len()
    };
    assert_eq!(quiet, 3, "enrol, look, register");
    for at in 0..quiet {
        for fault in [
            Fault::LostBefore,
            Fault::LostAfter,
            Fault::KilledBefore,
            Fault::KilledAfter,
        ] {
            let mut network = network(json!({}));
            let mut registry = Registry::new(&network).unwrap();
            let what = format!("{fault:?} at {at}");
            let faults = Faults::one(at, fault);
            let report = registers(&mut network, &mut registry, &alice(), &faults)
                .unwrap_or_else(|error| panic!("{what}: {error:?}"));
            assert!(
                registry.refusals.is_empty(),
                "{what}: {:?}",
                registry.refusals
            );
            let server = &registry.servers[CA];
            assert_eq!(server.registered, 1, "{what}");
            assert_eq!(
                shown(&report),
                Some(server.known["alice"].secret.clone()),
                "{what}"
            );
            // The rerun resets the password only if the first run was killed before it showed the password.
            let unseen = fault == Fault::KilledAfter && at == 2;
            assert_eq!(server.changed, u32::from(unseen), "{what}");
            // The identity is now registered, so another run shows no password.
            let again = registers(&mut network, &mut registry, &alice(), &Faults::none()).unwrap();
            assert_eq!(shown(&again), None, "{what}");
        }
    }
}

#[test]
fn a_server_that_starts_is_waited_for_and_one_that_does_not_is_told() {
    let mut network = network(json!({}));
    let mut registry = Registry::new(&network).unwrap();
    registry.servers.get_mut(CA).unwrap().failing_requests = 5;
    let report = registers(&mut network, &mut registry, &alice(), &Faults::none()).unwrap();
    assert!(shown(&report).is_some() && network.log.slept_ms >= 5_000);
    registry.servers.get_mut(CA).unwrap().failing_requests = u32::MAX;
    let fault = registers(&mut network, &mut registry, &alice(), &Faults::none()).unwrap_err();
    let fault = format!("{fault:?}");
    fault.assert_contains("ca.org1 does not respond");
    fault.assert_contains("503");
    fault.assert_contains("kubectl chain logs ca.org1");
}

#[test]
fn refusals_say_what_to_do() {
    let mut chain = network(json!({}));
    let mut registry = Registry::new(&chain).unwrap();
    let mut told = |args: Value| {
        let fault = registers(&mut chain, &mut registry, &args, &Faults::none()).unwrap_err();
        format!("{fault:?}")
    };
    let several = told(json!({"name": "alice"}));
    several.assert_contains("org=NAME");
    several.assert_contains("org1, org2");
    let unknown = told(json!({"name": "alice", "org": "org9"}));
    unknown.assert_contains("organization org9 has no CA server");
    let odd = told(json!({"name": "a/../b", "org": "org1"}));
    odd.assert_contains("expected at most 64 letters");
    // The rejected requests registered nothing.
    assert!(!registry.servers[CA].known.contains_key("alice"));
    // Simulate a database left over from an earlier chain.
    let server = registry.servers.get_mut(CA).unwrap();
    server.known.get_mut("admin").unwrap().secret = "another".to_owned();
    let fault = registers(&mut chain, &mut registry, &alice(), &Faults::none()).unwrap_err();
    format!("{fault:?}").assert_contains("rejected its administrator");

    let kinds = json!({"orderers": 1, "orgs": 1, "peers": 1});
    let mut without = Network::new(Spec::new(Release::V2_5, Orderers::Raft, &kinds)).unwrap();
    let mut nobody = Registry::new(&without).unwrap();
    let wish = json!({"name": "alice"});
    let fault = registers(&mut without, &mut nobody, &wish, &Faults::none()).unwrap_err();
    format!("{fault:?}").assert_contains("--ca fabric_ca");
}

/// A new server has no affiliations. The operation creates the requested affiliation, even if a request fails.
#[test]
fn an_affiliation_exists_when_somebody_is_registered_under_it() {
    let args = json!({"org": "org1", "name": "alice", "affiliation": "sales.europe"});
    for fault in [Fault::LostBefore, Fault::LostAfter, Fault::KilledAfter] {
        for at in 0..5 {
            let mut network = network(json!({}));
            let mut registry = Registry::new(&network).unwrap();
            let faults = Faults::one(at, fault);
            let report = registers(&mut network, &mut registry, &args, &faults).unwrap();
            let server = &registry.servers[CA];
            assert!(server.affiliations.contains("sales.europe"));
            let known = &server.known["alice"];
            assert_eq!(known.request["affiliation"], "sales.europe");
            assert_eq!(
                shown(&report),
                Some(known.secret.clone()),
                "{fault:?} at {at}"
            );
        }
    }
}

#[test]
fn a_registration_is_good_for_tls_certificates_too() {
    for (options, there) in [(json!({}), true), (json!({"tlsCa": false}), false)] {
        let mut network = network(options);
        let mut registry = Registry::new(&network).unwrap();
        let report = registers(&mut network, &mut registry, &alice(), &Faults::none()).unwrap();
        let way = "--caname tlsca.org1 --enrollment.profile tls";
        assert_eq!(report.text.contains(way), there, "{}", report.text);
    }
}

#[test]
fn a_revoked_identity_cannot_enroll_again() {
    let mut network = network(json!({}));
    let mut registry = Registry::new(&network).unwrap();
    let name = "User1@org1";
    let args = json!({"org": "org1", "name": name});
    registers(&mut network, &mut registry, &args, &Faults::none()).unwrap();
    let facts = network.facts("user/User1@org1", role::MSP).unwrap();
    let files = [Blob {
        name: "user.pem".to_owned(),
        bytes: facts["certificate"].as_str().unwrap().into(),
    }];
    let revoke = |network: &mut Network, registry: &mut Registry| {
        let args = json!({"name": "org1"});
        run(
            network,
            registry,
            "identity-revoke",
            "chain",
            &args,
            &files,
            &Faults::none(),
        )
        .unwrap()
        .notes
    };
    registry.servers.get_mut(CA).unwrap().failing_requests = u32::MAX;
    assert_eq!(revoke(&mut network, &mut registry)[0].code, "unfinished");
    registry.servers.get_mut(CA).unwrap().failing_requests = 0;
    for _ in 0..2 {
        assert_eq!(revoke(&mut network, &mut registry), []);
        assert!(!registry.servers[CA].known.contains_key(name));
    }
}
