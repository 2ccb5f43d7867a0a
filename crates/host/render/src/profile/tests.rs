use chain_runtime::Plugin;
use serde_json::json;

use super::*;

/// Builds a test stack whose option `profile` has the given schema. Returns `spec` after `fill` has applied the profile.
fn filled(profile: &Value, mut spec: Value) -> Value {
    let descriptor = json!({"name": "brook", "stack": "brook", "options": {"properties": {
        "profile": profile,
        "rate": {"default": 1, "x-chain-aliases": ["speed"]},
        "genesis": {"format": "file", "enum": ["genesis.json"]},
    }}});
    let mut catalog = Catalog::default();
    catalog.add(Plugin::built_in(&descriptor.to_string(), "sha256:0", &[]).unwrap());
    spec["release"] = json!("1");
    spec["options"]["profile"] = json!("production");
    let mut loaded = LoadedSpec::default();
    loaded.file.spec = ChainSpec::from_json(spec).unwrap();
    fill(&mut loaded, &mut catalog, None).unwrap();
    json!(loaded.file.spec)
}

fn with_rule(path: &str, value: &Value) -> Value {
    json!({KEYWORD: {"production": [{"path": path, "value": value, "reason": "a test"}]}})
}

#[test]
fn an_option_under_a_former_name_wins() {
    let profile = with_rule("/options/rate", &json!(5));
    assert_eq!(filled(&profile, json!({}))["options"]["rate"], 5);
    assert_eq!(
        filled(&profile, json!({"options": {"speed": 2}}))["options"]["rate"],
        2
    );
}

#[test]
fn a_wildcard_matches_a_list_or_a_single_entry() {
    let profile = with_rule("/apps/*/tls", &json!(true));
    for (given, expected) in [
        (
            json!([{}, {"tls": false}, "name"]),
            json!([{"tls": true}, {"tls": false}, "name"]),
        ),
        (json!({"name": "a"}), json!({"name": "a", "tls": true})),
    ] {
        assert_eq!(filled(&profile, json!({"apps": given}))["apps"], expected);
    }
}

#[test]
fn an_ordinary_option_and_forbidden_rules_change_nothing() {
    for profile in [
        json!({"type": "string"}),
        with_rule("/options/genesis", &json!("genesis.json")),
        with_rule("/images/prefix", &json!("mirror.example/")),
        with_rule("/storage/claim", &json!("data")),
        with_rule("/apps", &json!([{"source": "./app"}])),
        with_rule("/stopped", &json!(true)),
    ] {
        assert_eq!(
            filled(&profile, json!({})),
            json!({"release": "1", "options": {"profile": "production"}})
        );
    }
}

#[test]
fn quantities_are_compared_by_amount() {
    let least = json!({"cpu": "500m", "memory": "1Gi"});
    assert!(Comparison::AtLeast.accepts(&json!({"cpu": 1, "memory": "1024Mi"}), &least));
    assert!(!Comparison::AtLeast.accepts(&json!({"cpu": 1, "memory": "1G"}), &least));
    assert!(!Comparison::AtLeast.accepts(&json!({"cpu": 1}), &least));
}
