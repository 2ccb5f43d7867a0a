//! Tests the objects that are rendered from the files of other tools. Also tests names that contain non-Latin characters.

use chain_rehearsal::TextAssertions as _;
use serde_json::Value;

use super::{Place, objects};

const DRY: &str = "--dry-run=client -o json";

/// Returns the distinct values of an environment variable across all pods.
fn variable(all: &[Value], name: &str) -> Vec<String> {
    let mut found: Vec<String> = all
        .iter()
        .filter_map(|object| object.pointer("/spec/template/spec/containers"))
        .flat_map(|containers| containers.as_array().unwrap())
        .filter_map(|container| container["env"].as_array())
        .flatten()
        .filter(|variable| variable["name"] == name)
        .map(|variable| variable["value"].as_str().unwrap().to_owned())
        .collect();
    found.sort();
    found.dedup();
    found
}

const MSP: &str = "CORE_PEER_LOCALMSPID";

#[test]
fn a_channel_of_1_4_may_have_an_endorsement_policy() {
    let place = Place::new();
    // An earlier version of `convert` wrote this file.
    place.write(
        "chain.yaml",
        "spec:\n  stack: fabric\n  release: \"1.4\"\n  services: {orderer: orderer_solo}\n  orgs: [{name: rush, peers: 1}]\n  \
         channels:\n  - {name: marsh, orgs: [rush], policies: {Endorsement: MAJORITY Endorsement}}\n",
    );
    let line = format!("create trial -f chain.yaml {DRY}");
    let output = place.command(&line).output().unwrap();
    let said = String::from_utf8_lossy(&output.stderr);
    assert!(output.status.success(), "{said}");
    said.assert_contains("marsh: policy Endorsement");
}

#[test]
fn the_hint_about_a_name_that_is_too_long_says_whose() {
    let place = Place::new();
    let long = "ledger-of-every-barrel-that-was-ever-rolled-into-a-cellar";
    place.write(
        "chain.yaml",
        &format!(
            "metadata: {{name: cooper}}\nspec:\n  stack: fabric\n  orgs: [org1]\n  channels: [oak]\n  chaincodes:\n  \
             - {{name: {long}, image: registry.example/barrels:1.0}}\n"
        ),
    );
    let said = place.refused(&format!("create -f chain.yaml {DRY}"), 1);
    said.assert_contains(&format!("chaincode {long}"));
    said.assert_contains("hint: use a name of at most 45 characters for the chaincode");
}

/// Channels identify an organization by its MSP ID, so the ID never changes, even if a later file sets another one.
#[test]
fn a_chain_that_is_there_keeps_its_msp_ids() {
    let place = Place::new();
    let file =
        |org: &str| format!("spec:\n  stack: fabric\n  orgs: [{org}]\n  channels: [flour]\n");
    place.write("old.yaml", &file("{name: oldmill}"));
    place.write("new.yaml", &file("{name: oldmill, mspId: OldMillMSP}"));
    place.run("create trial -f old.yaml --output-dir out");
    let ids = |place: &Place| {
        let text = std::fs::read_to_string(place.path().join("out/trial.yaml")).unwrap();
        (text.contains("OldmillMSP"), text.contains("OldMillMSP"))
    };
    assert_eq!(ids(&place), (true, false));
    for verb in ["create", "apply"] {
        let line = format!("{verb} trial -f new.yaml --output-dir out");
        let output = place.command(&line).output().unwrap();
        let said = String::from_utf8_lossy(&output.stderr);
        assert!(output.status.success(), "{said}");
        said.assert_contains("`mspId` of org oldmill cannot be changed: keeping OldmillMSP");
        assert_eq!(ids(&place), (true, false), "{line}");
    }
    let made = place.run(&format!("create other -f new.yaml {DRY}"));
    assert_eq!(variable(&objects(&made), MSP), ["OldMillMSP"]);
}

#[test]
fn names_in_any_script_are_taken_by_every_stack_and_told() {
    let place = Place::new();
    let run = |text: &str, names: &[&str]| {
        place.write("chain.yaml", text);
        let line = format!("create trial -f chain.yaml {DRY}");
        let output = place.command(&line).output().unwrap();
        let said = String::from_utf8_lossy(&output.stderr).into_owned();
        assert!(output.status.success(), "{text}{said}");
        for name in names {
            assert!(
                said.contains(&format!("{name} is named `xn-")),
                "{name}: {said}"
            );
        }
        (objects(&String::from_utf8(output.stdout).unwrap()), said)
    };
    let (all, said) = run(
        "spec:\n  stack: fabric\n  orgs: [磨坊, {name: 粮仓, mspId: GranaryMSP}]\n  channels: [{name: 面粉, orgs: [磨坊]}]\n  \
         chaincodes: [{name: 账本, image: registry.example/a:1}]\n",
        &["磨坊", "粮仓", "面粉", "账本"],
    );
    let ids = variable(&all, MSP);
    assert_eq!(ids.len(), 2);
    assert!(ids.contains(&"GranaryMSP".to_owned()), "{ids:?}");
    let made = ids.iter().find(|id| id.starts_with("Xn")).unwrap();
    assert!(said.contains(made.as_str()), "{made}: {said}");
    for stack in ["quorum", "cita-cloud"] {
        let text = format!(
            "spec:\n  stack: {stack}\n  nodes: [{{name: 节点}}, {{name: b}}, {{name: c}}]\n"
        );
        let (all, _) = run(&text, &["节点"]);
        let sets = all.iter().filter(|object| object["kind"] == "StatefulSet");
        let names: Vec<&str> = sets
            .map(|set| set["metadata"]["name"].as_str().unwrap())
            .collect();
        assert_eq!(names.len(), 3);
        assert!(
            names.iter().any(|name| name.starts_with("trial-xn-")),
            "{names:?}"
        );
    }
}

#[test]
fn the_services_of_runner_k8s_are_those_of_a_node() {
    let place = Place::new();
    let services = [
        ("network", "registry.example:5000/network_p2p:v4.0.0"),
        ("consensus", "citacloud/consensus_raft:v4.0.0"),
        ("executor", "citacloud/executor_evm:v5.0.0"),
        ("storage", "citacloud/storage_sqlite:v4.0.0"),
        (
            "controller",
            "registry.example:5000/own/controller_poc:v4.0.0-2",
        ),
        ("kms", "citacloud/kms_sm:v4.0.0"),
    ];
    let tables = services.map(|(name, image)| {
        format!("[[services]]\nname = \"{name}\"\ndocker_image = \"{image}\"\n\n")
    });
    place.write("service-config.toml", &tables.concat());
    place.write("mine.toml", &format!("# of mine\n{}", tables.concat()));
    let chain = place.run("convert mine.toml");
    place.write("chain.yaml", &chain);
    for file in ["service-config.toml", "mine.toml", "chain.yaml"] {
        let made = place.run(&format!("create trial -f {file} {DRY}"));
        let all = objects(&made);
        let sets = all.iter().filter(|object| object["kind"] == "StatefulSet");
        assert_eq!(sets.clone().count(), 3);
        for set in sets {
            let containers = set.pointer("/spec/template/spec/containers").unwrap();
            for (name, image) in services {
                let all = containers.as_array().unwrap();
                let own = all
                    .iter()
                    .find(|container| container["name"] == name)
                    .unwrap();
                assert_eq!(own["image"], image, "{file}");
            }
        }
    }
}
