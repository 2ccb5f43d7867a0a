//! Tests that changes to the spec reach the ledger. `health` must report each remaining difference, together with a command that fixes it.

use chain_rehearsal::{Diagnostic, Severity, TextAssertions as _};
use fabric_rehearsal::pod;

use super::*;

const HOOK: &str = "before-apply";

#[derive(Clone)]
struct Chain {
    network: Network,
    ledger: Ledger,
}

fn text(notes: &[Diagnostic]) -> String {
    let lines = notes.iter().map(|note| {
        format!(
            "{} | {}",
            note.message,
            note.hint.as_deref().unwrap_or_default()
        )
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// Returns a spec patch for the chaincode `basic`.
fn basic(mut entry: Value) -> Value {
    entry["name"] = json!("basic");
    entry["image"] = json!("registry.example/basic:1.0");
    json!({"chaincodes": [entry]})
}

impl Chain {
    fn new(spec: Spec) -> Self {
        let (network, ledger) = brought_up(spec);
        Self { network, ledger }
    }

    fn run(&mut self, operation: &str, subject: &str, args: &Value) -> Report {
        run_operation(
            &mut self.network,
            &mut self.ledger,
            operation,
            subject,
            args,
        )
    }

    /// Returns the planned changes and their warnings as text. Returns the error message if the spec patch is refused.
    fn plan(&mut self, patch: &Value, recovering: bool) -> Result<String, String> {
        let (mut args, blocks) = (
            self.network.planned_changes(patch).unwrap(),
            self.ledger.blocks(),
        );
        (args["plan"], args["recovering"]) = (json!(true), json!(recovering));
        let result = attempt(&mut self.network, &mut self.ledger, HOOK, "chain", &args);
        assert_eq!(self.ledger.blocks(), blocks);
        result
            .map(|report| report.text + &text(&report.notes))
            .map_err(|errors| text(&errors))
    }

    fn apply(&mut self, patch: &Value) -> String {
        let plan = self.plan(patch, false).unwrap();
        self.run(HOOK, "chain", &self.network.planned_changes(patch).unwrap());
        self.apply_without_hook(patch);
        self.run("after-ready", "chain", &json!({}));
        plan
    }

    /// Changes only the pods, as GitOps does.
    fn apply_without_hook(&mut self, patch: &Value) {
        self.network.amend(patch).unwrap();
        self.ledger.start(&self.network).unwrap();
        for id in self.ledger.peers.clone().into_keys() {
            match pod::containers(&self.network, &id) {
                Ok(containers) => self.ledger.boot(&id, &containers["peer"]).unwrap(),
                Err(_) => self.ledger.stop(&id),
            }
        }
    }

    fn health(&mut self) -> Vec<Diagnostic> {
        health::health(&mut self.network, &mut self.ledger, &[])
    }

    #[track_caller]
    fn assert_healthy(&mut self) {
        assert_eq!(text(&self.health()), "");
    }

    fn members(&self, group: &str) -> Vec<&String> {
        self.ledger.chain("mychannel").unwrap().root().groups[group]
            .groups
            .keys()
            .collect()
    }

    fn commit(&mut self) {
        self.run(
            "chaincode-invoke",
            BASIC,
            &json!({"call": r#"["put","a","1"]"#}),
        );
    }
}

#[test]
fn an_organization_leaves_and_returns() {
    for spec in [alone(), solo()] {
        let mut chain = Chain::new(spec);
        for patch in [
            json!({"orgs": 1}),
            json!({"channels": [{"name": "mychannel", "orgs": ["org1"]}]}),
        ] {
            assert_eq!(
                chain.apply(&patch),
                "remove organization org2 from channel mychannel"
            );
            assert_eq!(chain.members("Application"), ["Org1MSP"]);
            chain.assert_healthy();
            chain.apply(&json!({"orgs": 2, "channels": [{"name": "mychannel"}]}));
            assert_eq!(chain.members("Application"), ["Org1MSP", "Org2MSP"]);
            chain.assert_healthy();
        }
    }
}

#[test]
fn a_restart_does_not_wait_for_a_channel_that_the_peer_is_about_to_rejoin() {
    let mut chain = Chain::new(alone());
    chain.apply(&json!({"channels": [{"name": "mychannel", "orgs": ["org1"]}]}));
    let (patch, none) = (json!({"channels": [{"name": "mychannel"}]}), json!({}));
    chain.run(
        HOOK,
        "chain",
        &chain.network.planned_changes(&patch).unwrap(),
    );
    chain.apply_without_hook(&patch);
    chain
        .run("peer-gate", "peer/peer0.org2", &none)
        .text
        .assert_contains("is not in any channel");
    chain.run("after-ready", "chain", &none);
    chain
        .run("peer-gate", "peer/peer0.org2", &none)
        .text
        .assert_contains("is active");
}

#[test]
fn an_interrupted_removal_can_be_completed_or_undone() {
    for (patch, remedy, subject) in [
        (json!({"orgs": 1}), "bring-up", "chain"),
        (json!({"chaincodes": []}), "chaincode-deploy", BASIC),
    ] {
        let mut chain = Chain::new(alone());
        chain.run(
            HOOK,
            "chain",
            &chain.network.planned_changes(&patch).unwrap(),
        );
        let mut repeated = chain.clone();
        repeated.apply(&patch);
        repeated.assert_healthy();
        assert_eq!(repeated.ledger.blocks(), chain.ledger.blocks());

        text(&chain.health()).assert_contains(&format!("run {remedy}"));
        chain.run(remedy, subject, &json!({}));
        chain.assert_healthy();
        chain.commit();
    }
}

#[test]
fn health_reports_what_only_the_ledger_has() {
    let policies = json!({"Endorsement": "ANY Endorsement"});
    for (patch, command, subject, args) in [
        (
            json!({"orgs": 1}),
            "channel-remove-org mychannel org=org2",
            CHANNEL,
            json!({"org": "org2"}),
        ),
        (
            json!({"users": 0, "orgs": [{"name": "org1", "users": 1}, {"name": "org2"}]}),
            "identity-revoke User1@org2",
            "chain",
            json!({"name": "User1@org2"}),
        ),
        (
            json!({"chaincodes": []}),
            "chaincode-disable mychannel name=basic",
            CHANNEL,
            json!({"name": "basic"}),
        ),
        (
            basic(json!({"version": "2"})),
            "chaincode-deploy basic",
            BASIC,
            json!({}),
        ),
        (
            json!({"channels": [], "chaincodes": []}),
            "channel-create name=mychannel orgs=org1,org2",
            "chain",
            json!({"name": "mychannel"}),
        ),
        (
            json!({"channels": [{"name": "mychannel", "policies": policies}]}),
            "channel-update mychannel 'policies={",
            CHANNEL,
            json!({"policies": policies}),
        ),
    ] {
        let mut chain = Chain::new(alone());
        chain.apply_without_hook(&patch);
        let notes = chain.health();
        text(&notes).assert_contains(command);
        assert_eq!(
            notes[0].severity == Severity::Error,
            patch["orgs"] == 1,
            "{notes:?}"
        );
        chain.run(command.split(' ').next().unwrap(), subject, &args);
        amended(&mut chain.network, &mut chain.ledger);
        if patch["channels"] == json!([]) {
            chain.run("chaincode-disable", CHANNEL, &json!({"name": "basic"}));
        }
        chain.assert_healthy();
    }
}

#[test]
fn a_removal_needs_orderers_signatures_and_a_remaining_member() {
    let (mut chain, patch) = (Chain::new(alone()), json!({"orgs": 1}));
    chain
        .plan(&json!({"orgs": [{"name": "new"}]}), false)
        .unwrap_err()
        .assert_contains("removes all current members");

    let mut shared = chain.clone();
    members::give_away(&mut shared.network, &["org/org1"]);
    shared
        .plan(&patch, false)
        .unwrap_err()
        .assert_contains("run channel-remove-org mychannel org=org2");

    chain.ledger.stop(health::ORDERER0);
    chain
        .plan(&patch, false)
        .unwrap_err()
        .assert_contains("start --all");
    chain
        .plan(&patch, true)
        .unwrap()
        .assert_contains("kubectl chain doctor");
    chain.network.may_read_secrets = false;
    chain
        .plan(&patch, false)
        .unwrap_err()
        .assert_contains("key Secrets");
}

#[test]
fn policies_change_together_with_the_members_that_they_name() {
    let (mut chain, both) = (Chain::new(alone()), "AND('Org1MSP.peer','Org2MSP.peer')");
    chain.apply(&basic(json!({"policy": both})));
    chain
        .plan(&json!({"orgs": 1}), false)
        .unwrap_err()
        .assert_contains("the policy of chaincode basic needs");
    chain
        .apply(&json!({"channels": [{"name": "mychannel", "policies": {"Endorsement": both}}]}))
        .assert_contains("update policy Endorsement");
    chain.assert_healthy();

    let mut patch = basic(json!({}));
    (patch["orgs"], patch["channels"]) = (json!(1), json!([{"name": "mychannel"}]));
    chain
        .apply(&patch)
        .assert_contains("fail until this command has committed its new policy");
    chain.commit();
}

#[test]
fn a_user_is_revoked_before_the_removal() {
    let (mut chain, patch) = (Chain::new(alone()), json!({"users": 0}));
    for user in ["User1@org1", "User1@org2"] {
        chain
            .plan(&patch, false)
            .unwrap_err()
            .assert_contains(&format!("run identity-revoke {user} --chain demo"));
        chain.run("identity-revoke", "chain", &json!({"name": user}));
    }
    chain.apply(&patch);
    chain.assert_healthy();
    let mut rotated = chain.clone();
    rotated
        .network
        .renew(&["org/org1:@generate/tls-ca".to_owned()])
        .unwrap();
    rotated
        .plan(&json!({"users": 1}), false)
        .unwrap_err()
        .assert_contains("User1@org1 stays revoked");
    chain
        .apply(&json!({"users": 1}))
        .assert_contains("User1@org1 stays revoked");
}

#[test]
fn committed_collections_and_channels_are_permanent() {
    let (mut chain, without) = (Chain::new(alone()), basic(json!({})));
    let with = basic(
        json!({"version": "2", "collections": [{"name": "secret", "policy": "OR('Org2MSP.member')"}]}),
    );
    chain.apply_without_hook(&with);
    assert_eq!(
        chain.plan(&without, false).unwrap(),
        "",
        "the collection is not committed yet"
    );
    chain.apply(&with);
    chain
        .plan(&without, true)
        .unwrap_err()
        .assert_contains("run chaincode-upgrade basic version=1.0 image=");
    chain
        .plan(&json!({"orgs": 1}), false)
        .unwrap_err()
        .assert_contains("the policy of collection secret");
    chain
        .apply(&json!({"chaincodes": []}))
        .assert_contains("disable chaincode basic");
    chain
        .plan(&without, false)
        .unwrap_err()
        .assert_contains("a committed collection cannot be removed");
    chain
        .plan(&json!({"channels": []}), false)
        .unwrap()
        .assert_contains("Fabric cannot delete channel mychannel");
    chain.apply_without_hook(&without);
    text(&chain.health()).assert_contains("restore the collection");
}

#[test]
fn a_new_peer_catches_up_after_the_ordering_organization_was_replaced() {
    let mut chain = Chain::new(alone());
    let ordering = |name: &str| json!({"name": name, "ordering": true});
    Chain::new(bft())
        .plan(
            &json!({"orgs": [ordering("next"), ordering("orderer"), "org1", "org2"]}),
            false,
        )
        .unwrap_err()
        .assert_contains("cannot add an ordering organization");
    chain.apply(&json!({"orgs": [ordering("next"), ordering("orderer"), "org1", "org2"]}));
    chain.run("orderer-remove", health::ORDERER0, &json!({}));
    chain.apply(&chain.network.log.amended[0].clone());
    chain.apply(&json!({"orgs": [ordering("next"), "org1", "org2"], "peers": 2}));
    assert_eq!(chain.members("Orderer"), ["NextMSP"]);
    chain.assert_healthy();
}

#[test]
fn peers_catch_up_after_orderers_were_replaced_twice_without_a_record() {
    const PEER: &str = "peer/peer1.org1";
    let mut chain = Chain::new(alone());
    for old in [health::ORDERER0, health::ORDERER1] {
        for (operation, subject) in [("orderer-add", "chain"), ("orderer-remove", old)] {
            chain.run(operation, subject, &json!({}));
            amended(&mut chain.network, &mut chain.ledger);
        }
    }
    let mut patch = chain.network.kinds();
    patch["orgs"][1]["peers"] = json!(2);
    let (mut stuck, mut upgraded) = (chain.clone(), chain.clone());
    upgraded.run(HOOK, "chain", &json!({"upgrading": true}));
    upgraded
        .network
        .state("chain", fabric_service::role::STACK)
        .unwrap()
        .to_string()
        .assert_contains("orderer1.orderer:7050");
    chain.apply(&patch);
    chain.assert_healthy();

    stuck.apply_without_hook(&patch);
    stuck.run("channel-join", CHANNEL, &json!({}));
    text(&stuck.health()).assert_contains("repair peer1.org1");
    // Expect the repair to give up. The test driver only logs spec changes and does not apply them, so the peer never gets its address
    // overrides.
    let args = json!({"ready": health::running(&stuck.ledger, &[])});
    attempt(
        &mut stuck.network,
        &mut stuck.ledger,
        "peer-repair",
        PEER,
        &args,
    )
    .unwrap_err();
    stuck.apply_without_hook(&stuck.network.log.amended[0].clone());
    assert_eq!(
        stuck.ledger.height_of(PEER, "mychannel"),
        chain.ledger.height_of(PEER, "mychannel")
    );
}
