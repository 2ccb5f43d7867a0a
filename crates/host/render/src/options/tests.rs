use serde_json::json;

use super::*;
use chain_plugin_sdk::descriptor::Phase;

fn schema() -> Value {
    json!({"type": "object", "properties": {
        "port": {"type": "integer", "default": 7, "minimum": 1},
        "password": {"type": "string", "x-chain-secret": true},
    }})
}

fn given(value: Value) -> Map<String, Value> {
    value.as_object().cloned().unwrap()
}

#[test]
fn a_file_that_was_read_stands_for_itself() {
    let folder = tempfile::tempdir().unwrap();
    let schema = serde_json::json!({"properties": {"seed": {"type": "string", "format": "file"}}});
    for (content, text) in [("a\nb", "a\nb"), ("one", "one\n")] {
        std::fs::write(folder.path().join("seed.txt"), content).unwrap();
        let given = serde_json::json!({"seed": "seed.txt"});
        let read = check(&schema, given.as_object().unwrap(), folder.path()).unwrap();
        assert_eq!(read.public["seed"], text);
        assert_eq!(check(&schema, &read.public, folder.path()).unwrap(), read);
    }
}

#[test]
fn defaults_are_filled_in_and_secrets_taken_out() {
    let options = check(
        &schema(),
        &given(json!({"password": "hush"})),
        Path::new(""),
    )
    .unwrap();
    assert_eq!(options.without_secrets(), r#"{"port":7}"#);
    assert!(options.for_call(Phase::Provision, "node").contains("hush"));
    assert!(!format!("{options:?}").contains("hush"));
}

#[test]
fn a_list_is_typed_with_commas_or_as_json() {
    let words = json!({"type": "array", "items": {"type": "string"}});
    assert_eq!(
        from_text(&words, "--a=1,2,--b,3,4,-c"),
        json!(["--a=1,2", "--b", "3,4", "-c"])
    );
    assert_eq!(from_text(&words, "a, b"), json!(["a", "b"]));
    assert_eq!(from_text(&words, r#"["a,b"]"#), json!(["a,b"]));
    let entries = json!({"type": "array", "items": {"type": "object"}});
    assert_eq!(
        from_text(&entries, r#"[{"a": 1, "b": 2}]"#),
        json!([{"a": 1, "b": 2}])
    );
}

#[test]
fn a_slip_of_the_hand_is_met_with_the_nearest_name() {
    let faults = check(&schema(), &given(json!({"pord": 1})), Path::new("")).unwrap_err();
    assert_eq!(faults[0].hint.as_deref(), Some("did you mean `port`?"));
}

#[test]
fn the_wrong_type_is_refused_at_its_place() {
    let faults = check(&schema(), &given(json!({"port": "many"})), Path::new("")).unwrap_err();
    assert_eq!(faults[0].pointer, "/port");
}

#[test]
fn a_file_of_any_bytes_comes_encoded() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("db"), [0, 255, 7]).unwrap();
    let schema = json!({"properties": {"database": {
        "type": "string", "x-chain-secret": true, "contentEncoding": "base64",
    }}});
    let given = given(json!({"databaseFile": "db"}));
    let options = check(&schema, &given, folder.path()).unwrap();
    assert_eq!(options.secret["database"], Secret("AP8H".to_owned()));
}

#[test]
fn a_secret_comes_from_a_file_and_an_empty_one_is_refused() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("pw"), "hush\n").unwrap();
    std::fs::write(folder.path().join("empty"), "\n").unwrap();
    let options = check(
        &schema(),
        &given(json!({"passwordFile": "pw"})),
        folder.path(),
    )
    .unwrap();
    assert_eq!(options.secret["password"], Secret("hush\n".to_owned()));
    let faults = check(
        &schema(),
        &given(json!({"passwordFile": "empty"})),
        folder.path(),
    )
    .unwrap_err();
    assert!(faults[0].message.contains("is empty"));
    let faults = check(
        &schema(),
        &given(json!({"passwordFile": "none"})),
        folder.path(),
    )
    .unwrap_err();
    assert!(faults[0].message.contains("cannot read `none`"));
}

#[test]
fn needs_plugins_the_defaults_of_built_in_plugins_are_what_a_check_gives() {
    let catalog = chain_runtime::Catalog::built_in().unwrap();
    for plugin in catalog.all() {
        let schema = &plugin.descriptor.options;
        if let Some(short) = unchanged_defaults(schema, &Map::new()) {
            for given in [&Map::new(), &short.public] {
                let checked = check(schema, given, Path::new("")).unwrap();
                assert_eq!(Some(checked), unchanged_defaults(schema, given));
            }
        }
    }
}

#[test]
fn a_changed_option_or_a_rule_over_several_needs_the_check() {
    let mut schema = json!({"properties": {"port": {"type": "integer", "default": 1}}});
    assert!(unchanged_defaults(&schema, &given(json!({"port": 1}))).is_some());
    for changed in [json!({"port": 2}), json!({"pord": 1})] {
        assert_eq!(unchanged_defaults(&schema, &given(changed)), None);
    }
    schema["required"] = json!(["host"]);
    assert_eq!(unchanged_defaults(&schema, &Map::new()), None);
}

#[test]
fn quoted_numbers_and_booleans_get_the_type_of_the_schema() {
    let schema = json!({
        "$defs": {"step": {"properties": {"block": {"type": "integer"}, "next": {"$ref": "#/$defs/step"}}}},
        "properties": {
            "id": {"type": ["integer", "null"]},
            "hex": {"type": "integer"},
            "helm": {"type": "integer"},
            "ratio": {"type": "number"},
            "on": {"anyOf": [{"type": "boolean"}, {"type": "null"}]},
            "level": {"enum": [1, 2]},
            "count": {"oneOf": [{"type": "integer"}, {"type": "string", "const": "all"}]},
            "steps": {"type": "array", "items": {"$ref": "#/$defs/step"}},
            "limits": {"additionalProperties": {"type": "integer"}},
            "text": {"type": "string"},
            "either": {"type": ["integer", "string"]},
            "any": {},
        },
    });
    let quoted = given(json!({
        "id": "4711", "hex": "0x10", "helm": "3e+07", "ratio": "0.5", "on": "True", "level": "2", "count": "3",
        "steps": [{"block": "7", "next": {"block": "8"}}], "limits": {"a": "-1"},
        "text": "007", "either": "5", "any": "true",
    }));
    let expected = json!({
        "id": 4711, "hex": 16, "helm": 30_000_000, "ratio": 0.5, "on": true, "level": 2, "count": 3,
        "steps": [{"block": 7, "next": {"block": 8}}], "limits": {"a": -1},
        "text": "007", "either": "5", "any": "true",
    });
    let options = check(&schema, &quoted, Path::new("")).unwrap();
    assert_eq!(options.public, given(expected));
}

#[test]
fn a_quoted_value_is_validated_like_a_plain_value() {
    for (text, expected) in [
        ("0", "expected 1 or more"),
        ("1.5", "expected an integer"),
        ("true", "expected an integer"),
        ("NaN", "expected an integer"),
        ("", "expected an integer"),
        ("99999999999999999999", "expected an integer"),
    ] {
        let faults = check(&schema(), &given(json!({"port": text})), Path::new("")).unwrap_err();
        assert!(faults[0].message.contains(expected), "{text}: {faults:?}");
    }
}

fn check_file(option: &str, text: &str) -> Result<Options, Vec<OptionFault>> {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("file"), text).unwrap();
    let schema = json!({"properties": {
        "large": {"type": "string", "format": "file", "x-chain-bulk": ["rows"]},
        "small": {"type": "string", "format": "file"},
    }});
    check(&schema, &given(json!({option: "file"})), folder.path())
}

#[test]
fn only_calls_about_the_chain_get_the_bulk_of_a_large_file() {
    let rows = "x".repeat(1 << 20);
    let text = format!(
        "{{\"id\": 58750000000000000000001, \"rows\": [\"{rows}\"], \"more\": {{\"rows\": 1}}}}\n"
    );
    let passed = |json: String| serde_json::from_str::<Value>(&json).unwrap()["large"].clone();
    let options = check_file("large", &text).unwrap();
    assert_eq!(options.public["large"], text);
    assert_eq!(passed(options.for_call(Phase::Configure, "chain")), text);
    let abridged = "{\"id\": 58750000000000000000001, \"more\": {\"rows\": 1}\n}\n";
    assert_eq!(passed(options.for_call(Phase::Render, "node")), abridged);
    assert_eq!(passed(options.without_secrets()), abridged);

    for whole in ["{\"rows\": []}\n", &format!("{{\"rows\": \"{rows}\n")] {
        let options = check_file("large", whole).unwrap();
        assert_eq!(passed(options.without_secrets()), whole);
    }
}

#[test]
fn a_file_beyond_its_limit_is_refused_for_its_size() {
    for (option, mib) in [("small", 1), ("large", 32)] {
        let faults = check_file(option, &"x".repeat((mib << 20) + 1)).unwrap_err();
        let expected =
            format!("option `{option}`: cannot read `file`: the file is larger than {mib} MiB");
        assert_eq!(faults[0].message, expected);
    }
    assert!(check_file("small", &"x".repeat(1 << 20)).is_ok());
}

#[test]
fn a_schema_can_allow_an_empty_secret_file() {
    let folder = tempfile::tempdir().unwrap();
    std::fs::write(folder.path().join("empty"), "").unwrap();
    let mut schema = schema();
    schema["properties"]["password"]["x-chain-allow-empty"] = json!(true);
    let given = given(json!({"passwordFile": "empty"}));
    let options = check(&schema, &given, folder.path()).unwrap();
    assert_eq!(options.secret["password"], Secret(String::new()));
}

#[test]
fn the_default_of_a_file_option_has_the_size_limit_of_a_file() {
    let with_size =
        |key: &str, size| json!({"type": "string", "format": "file", key: "x".repeat(size)});
    assert_eq!(oversized_default(&with_size("default", 1 << 20)), None);
    for key in ["default", PREVIOUS_DEFAULT] {
        let error = oversized_default(&with_size(key, (1 << 20) + 1));
        assert_eq!(error.unwrap(), "the file is larger than 1 MiB");
    }
}
