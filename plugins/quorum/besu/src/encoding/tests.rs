use quorum_service::fixture;

use super::*;

/// Parses a node description for a test: a Besu version and an optional marker. `+` means that the legacy encoding flag is on. `?` means
/// that the flag's value is unknown.
fn running(text: &str) -> (Option<Version>, Encoding) {
    let version: Option<Version> = text.trim_end_matches(['+', '?']).parse().ok();
    let flag = (!text.ends_with('?')).then(|| text.ends_with('+'));
    let encoding = Encoding::of(version.as_ref(), flag);
    (version, encoding)
}

/// Runs the hook for two nodes that change from one Besu version (`from`) to another (`to`). Returns the hook's result, or its error
/// message and hint.
fn decide(from: &str, to: &str, foreign: &[&str], options: &Value) -> Result<Value, String> {
    let image = |tag: &str| format!("hyperledger/besu:{}", tag.trim_end_matches('+'));
    let nodes = (0..2).map(|index| {
        json!({"id": format!("node/node{index}"), "image": image(to), "previousImage": image(from), "isChanged": true})
    });
    let stored = json!({"bftEncoding": from.ends_with('+').then_some("transitional")});
    let given: Vec<&String> = options.as_object().unwrap().keys().collect();
    let arguments = json!({"nodes": nodes.collect::<Value>(), "mayRestart": true, "before": stored, "applied": stored, "given": given});
    let mut all = stored.clone();
    all.as_object_mut()
        .unwrap()
        .extend(options.as_object().unwrap().clone());
    let change = Change::new(&arguments.to_string(), &all.to_string()).unwrap();
    let validator = |id: String, text: &str, target| {
        let (version, encoding) = running(text);
        Validator {
            id,
            before: (!text.is_empty()).then_some(encoding),
            version,
            runs: true,
            counts: true,
            target,
        }
    };
    let own = change.nodes.iter().map(|node| {
        let target = Target {
            version: node.version(),
            pinned: node.options.pinned_encoding(),
        };
        validator(node.change.id.clone(), from, Some(target))
    });
    let others = foreign.iter().enumerate();
    let others = others.map(|(index, text)| validator(format!("0x{index}"), text, None));
    let validators: Vec<Validator> = own.chain(others).collect();
    match change.decide(&Nodes::new(fixture::topology(2, 0)), &validators) {
        Ok(report) => Ok(serde_json::from_str(&report.table).unwrap()),
        Err(faults) => Err(format!(
            "{} {}",
            faults[0].message,
            faults[0].hint.as_ref().unwrap()
        )),
    }
}

fn chosen(value: &Value, again: bool) -> Value {
    json!({"options": {"bftEncoding": value}, "again": again})
}

#[test]
fn the_flag_lasts_as_long_as_a_validator_needs_it() {
    let (on, unchanged) = (
        json!("transitional"),
        json!({"options": {}, "again": false}),
    );
    for (from, to, foreign, expected) in [
        ("24.12.1", "26.8.0", &[][..], chosen(&on, true)),
        ("26.8.0+", "26.8.0", &[], chosen(&Value::Null, false)),
        ("24.12.1", "25.12.0", &[], unchanged.clone()),
        ("26.5.0", "26.8.0", &[], unchanged.clone()),
        ("24.12.1", "26.8.0", &["24.12.1"], chosen(&on, false)),
        ("24.12.1", "26.8.0", &[""], chosen(&on, false)),
        ("26.8.0+", "26.9.0", &["24.12.1"], chosen(&on, false)),
        (
            "26.8.0+",
            "26.9.0",
            &["26.8.0?"],
            chosen(&Value::Null, false),
        ),
    ] {
        assert_eq!(
            decide(from, to, foreign, &json!({})),
            Ok(expected),
            "{from} {to} {foreign:?}"
        );
    }
}

#[test]
fn a_foreign_version_restarts_no_node() {
    let unchanged = decide("26.8.0", "26.8.0", &["24.12.1"], &json!({}));
    assert_eq!(unchanged, Ok(json!({"options": {}, "again": false})));
    let kept = decide("26.8.0+", "26.8.0", &["26.8.0?"], &json!({}));
    assert_eq!(kept, Ok(chosen(&json!("transitional"), false)));
}

#[test]
fn a_change_without_a_safe_path_names_one_that_works() {
    let newest = format!("set image client={DEFAULT_IMAGE}");
    let refusal = decide("24.12.1", "26.5.0", &[], &json!({})).unwrap_err();
    assert!(
        refusal.contains("Besu 26.5.0 could not exchange") && refusal.contains(&newest),
        "{refusal}"
    );

    let flag = |value| json!({"extraArgs": [format!("--Xbft-legacy-protocol-encoding={value}")]});
    for (from, value) in [("26.5.0", true), ("24.12.1", false)] {
        let refusal = decide(from, "26.8.0", &[], &flag(value)).unwrap_err();
        assert!(refusal.contains("--client-bft-encoding auto"), "{refusal}");
    }
}

#[test]
fn the_user_states_the_version_of_an_unnamed_tag() {
    let refusal = decide("24.12.1", "latest", &[], &json!({})).unwrap_err();
    assert!(refusal.contains("--client-version VERSION"), "{refusal}");
    let stated = |version| decide("24.12.1", "latest", &[], &json!({"version": version}));
    assert_eq!(stated("26.8.0"), Ok(chosen(&json!("transitional"), true)));
    assert!(stated("26.2.0").is_err());
}
