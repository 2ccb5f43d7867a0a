//! Tests a secret that one plugin shares with another with the user's consent: who may read the secret, and where it is stored.

use super::*;
use chain_rehearsal::TextAssertions as _;

#[test]
fn with_consent_the_secret_is_read_and_bound_and_stays_in_its_vault() {
    for words in BOTH {
        let prepared = formed(words);
        let node = words.translate("node/circle0/node0");
        let pledge = &prepared.outcome.public.facts[&node][&words.translate("chorus")]["pledge"];
        assert_eq!(pledge.as_str().map(str::len), Some(32));
        let set = &object(&prepared.objects, "StatefulSet", "demo-node0");
        let chorus = container(set, &words.translate("chorus"));
        let mounts = chorus["volumeMounts"].to_string();
        mounts.assert_contains(&words.translate("/etc/chorus/seed"));
        let talker = container(set, &words.translate("talker"));
        assert_eq!(
            talker["image"],
            json!(words.translate("registry.example/pebble/talker:1.0"))
        );
        let volumes = set.value["spec"]["template"]["spec"]["volumes"].to_string();
        volumes.assert_contains("demo-vault-node-");
    }
}

#[test]
fn secrets_are_in_no_public_object_in_any_spelling() {
    for words in BOTH {
        let prepared = formed(words);
        let mut public: String = prepared
            .objects
            .iter()
            .map(|object| object.object().value.to_string())
            .collect();
        public += &serde_json::to_string(&prepared.outcome.public).unwrap();
        public += &serde_json::to_string(&prepared.revision).unwrap();
        let secrets: Vec<_> = prepared
            .outcome
            .vaults
            .iter()
            .flat_map(|vault| vault.items.values())
            .filter(|item| item.secret)
            .collect();
        assert_eq!(
            secrets.len(),
            2 + 3,
            "a root for each circle, a seed for each node"
        );
        for item in secrets {
            use base64::Engine as _;
            let hex = hex::encode(&item.bytes);
            let base64 = base64::engine::general_purpose::STANDARD.encode(&item.bytes);
            assert!(!public.contains(&hex) && !public.contains(&base64));
        }
    }
}

#[test]
fn without_consent_the_secret_is_neither_read_nor_bound_and_the_message_says_whose_it_is() {
    for words in BOTH {
        let refused = RunInputs {
            consents: BTreeSet::new(),
            ..run_inputs(words)
        };
        let resolved = resolved(words, 3);
        let known = Known {
            head: Some(head(words, &ran(words, 3, &run_inputs(words)))),
            ..Known::default()
        };
        let outcome = run(&resolved, &known, &refused, &runtime()).unwrap();
        let node = words.translate("node/circle0/node0");
        let given = &outcome.public.facts[&node];
        assert!(
            !given.contains_key(&words.translate("chorus")),
            "no pledge without the seed"
        );
        let pledge =
            words.translate("node/circle0/node0 makes no pledge: its seed may not be read");
        assert!(
            outcome
                .notes
                .iter()
                .any(|(_, said)| said.message.to_string() == pledge)
        );
        assert_eq!(
            asks_for_seed(words, &resolved, &outcome, &refused.consents),
            Err(words.translate(
                "plugin pebble_chorus is not allowed to read the secret `seed` of talker for node/circle0/node0",
            ))
        );
        let granted = asks_for_seed(words, &resolved, &outcome, &consent(words));
        assert_eq!(
            granted.map(|bytes| bytes.map(|seed| seed.len())),
            Ok(Some(32))
        );
        let problems = objects(&resolved, outcome, &refused.consents).unwrap_err();
        let texts: Vec<String> = problems.iter().map(ToString::to_string).collect();
        let expected = words.translate(
            "node/circle0/node0: plugin pebble_chorus mounts seed of talker (node/circle0/node0) at /etc/chorus/seed in container chorus: seed is a secret of role talker, which does not share it with role chorus",
        );
        assert!(texts.contains(&expected), "{texts:#?}");
    }
}

/// Returns what the consensus plugin receives when it requests the secret item `seed` of a new node.
fn asks_for_seed(
    words: SampleNames,
    resolved: &Resolved,
    outcome: &Outcome,
    consents: &BTreeSet<(String, String, String)>,
) -> Result<Option<Vec<u8>>, String> {
    let world = RunState::new(&outcome.subjects, HashMap::default(), None);
    for (place, item) in &outcome.items {
        world.keep(place.clone(), item.clone());
    }
    let (talker, node) = (
        words.translate("talker"),
        words.translate("node/circle0/node0"),
    );
    let chorus = service(resolved, &words.translate("chorus"));
    let door = ServiceView::new(Arc::new(world), chorus, Phase::Provision, consents);
    door.about(&node);
    door.kept(&Ref {
        role: talker.clone(),
        instance: talker,
        subject: node,
        name: "seed".to_owned(),
    })
}

fn object(objects: &[Finished], kind: &str, name: &str) -> Object {
    objects
        .iter()
        .filter_map(|object| Some(object.of_kind(kind)?.into_owned()))
        .find(|object| object.name() == name)
        .unwrap_or_else(|| panic!("no {kind} {name}"))
}

fn container(set: &Object, name: &str) -> Value {
    set.value["spec"]["template"]["spec"]["containers"]
        .as_array()
        .unwrap()
        .iter()
        .find(|container| container["name"] == json!(name))
        .unwrap_or_else(|| panic!("no container {name}"))
        .clone()
}
