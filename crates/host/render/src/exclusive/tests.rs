use serde_json::json;

use super::*;
use crate::{Inputs, resolve};
use chain_model::spec::{ChainFile, LoadedSpec};
use chain_runtime::{Catalog, Plugin};

/// Returns a catalog with two test plugins. Each has an option that must be unique across chains: a node port for the stack, and a
/// number for the other plugin.
fn catalog() -> Catalog {
    let stack = json!({
        "name": "brook", "stack": "brook", "defaultRelease": "v1",
        "releases": {"v1": {"roles": [{"name": "talker", "default": "pebble"}]}},
        "options": {"type": "object", "properties": {
            "door": {"type": "integer", "default": 30004, "x-chain-claim": "nodeport"},
        }},
    });
    let plugin = json!({
        "name": "pebble", "stack": "brook", "role": "talker", "series": ["v1"],
        "options": {"type": "object", "properties": {
            "number": {"type": "integer", "maximum": 2_000_000, "x-chain-claim": "brook-number"},
        }},
    });
    let mut catalog = Catalog::default();
    for descriptor in [stack, plugin] {
        let plugin = Plugin::built_in(&descriptor.to_string(), "d", &[]).unwrap();
        catalog.add(plugin);
    }
    catalog
}

fn resolved(spec: Value) -> Resolved {
    let file = json!({"metadata": {"name": "c"}, "spec": spec});
    let file: ChainFile = serde_json::from_value(file).unwrap();
    let loaded = LoadedSpec {
        file,
        ..LoadedSpec::default()
    };
    let inputs = Inputs {
        loaded,
        namespace: "here".to_owned(),
    };
    resolve(inputs, &mut catalog()).unwrap()
}

fn source(of: &Resolved, claim: &str, lives: bool) -> (String, bool) {
    let source = of.source_of(claim, lives).unwrap();
    (source.flag, source.given)
}

#[test]
fn what_the_user_gives_is_told_from_what_is_open() {
    let open = resolved(json!({}));
    let flag = |flag: &str, given| (flag.to_owned(), given);
    assert_eq!(
        source(&open, "nodeport//30004", false),
        flag("--expose-port", false)
    );
    assert_eq!(
        source(&open, "brook-number/7", false),
        flag("--talker-number", false)
    );
    assert_eq!(open.source_of("another/7", false), None);
    assert_eq!(open.first_port(), Some(30004));

    let port = resolved(json!({"expose": {"port": 31000}}));
    assert_eq!(
        source(&port, "nodeport//31000", false),
        flag("--expose-port", true)
    );
    let option = resolved(json!({"options": {"door": 30004}}));
    assert_eq!(
        source(&option, "nodeport//30004", false),
        flag("--door", true)
    );
    // The stored spec of an existing chain includes the defaults, so a default port does not count as set by the user.
    assert_eq!(
        source(&option, "nodeport//30004", true),
        flag("--expose-port", false)
    );
    let number = resolved(json!({"services": {"talker": {"options": {"number": 7}}}}));
    assert_eq!(
        source(&number, "brook-number/7", false),
        flag("--talker-number", true)
    );
}

#[test]
fn what_is_chosen_stands_where_the_user_would_have_put_it_and_stays() {
    let mut first = resolved(json!({}));
    first.choose(FIRST_PORT, &json!(30104));
    let place = first.source_of("brook-number/7", false).unwrap().place;
    first.choose(&place, &json!(1234));
    assert_eq!(first.spec.expose.port, Some(30104));
    assert_eq!(first.first_port(), Some(30104));
    let talker = first
        .services
        .iter()
        .find(|service| service.role == "talker")
        .unwrap();
    assert_eq!(talker.options.public["number"], 1234);
    let spec = serde_json::to_value(&first.spec).unwrap();
    assert_eq!(spec["services"]["talker"]["options"]["number"], 1234);
    assert!(!source(&first, "brook-number/1234", false).1);

    // A later chain file that omits the automatically chosen values must produce the same spec.
    let mut later = resolved(json!({}));
    later.restore_chosen(&first.chosen);
    assert_eq!(serde_json::to_value(&later.spec).unwrap(), spec);
    assert_eq!(later.chosen, first.chosen);
    // Resolving the stored spec again must keep the same automatically chosen values.
    let mut stored = resolved(spec);
    stored.restore_chosen(&first.chosen);
    assert_eq!(stored.chosen, first.chosen);
}

#[test]
fn the_users_word_goes_before_what_was_chosen() {
    let chosen = ChosenValues::from([(FIRST_PORT.to_owned(), json!(30104))]);
    let mut said = resolved(json!({"expose": {"port": 31000}}));
    said.restore_chosen(&chosen);
    assert_eq!((said.spec.expose.port, said.chosen.len()), (Some(31000), 0));
    // The stack's option overrides the port in the stored spec.
    let mut said = resolved(json!({"expose": {"port": 30104}, "options": {"door": 31000}}));
    said.restore_chosen(&chosen);
    assert_eq!((said.spec.expose.port, said.chosen.len()), (None, 0));
    assert_eq!(said.first_port(), Some(31000));
}

#[test]
fn another_number_is_the_same_for_the_same_chain_and_fits_its_option() {
    let mut one = resolved(json!({}));
    let another = one.another("brook-number/5").unwrap();
    assert_eq!(one.another("brook-number/5"), Some(another.clone()));
    assert!(another.as_u64().unwrap() > 5);
    one.namespace = "there".to_owned();
    assert_ne!(one.another("brook-number/5"), Some(another));
    assert_eq!(one.another("brook-number/2000000"), None);
    assert_eq!(one.another("brook-number/seven"), None);
}

#[test]
fn a_chain_keeps_what_it_had_once_it_was_made() {
    let head = |revision: u32, applied: u32, claims: &[&str]| -> Head {
        serde_json::from_value(json!({
            "schema": 1, "minimumHost": "0.1.0", "uid": "u", "chain": "c", "stack": "s", "release": "r",
            "phase": "formed", "subjects": {}, "next": {}, "bornMs": 1, "revision": revision,
            "applied": applied, "claims": claims,
        }))
        .unwrap()
    };
    let claims = ["nodeport//30004", "brook-number/7"];
    let settled = |claim: &str, head: &Head| is_settled(claim, Some(head));
    assert!(!is_settled("nodeport//30004", None));
    // Simulate an interrupted first `apply`. The node port may still change, because the cluster may have rejected it. The plugin's
    // number is final, because it is part of the stored revision.
    let begun = head(1, 0, &claims);
    assert!(!settled("nodeport//30004", &begun) && settled("brook-number/7", &begun));
    let made = head(1, 1, &claims);
    assert!(settled("nodeport//30009", &made));
    // A chain that had no external access has not reserved a node port yet, so the port may still change.
    assert!(!settled(
        "nodeport//30004",
        &head(1, 1, &["brook-number/7"])
    ));
}
