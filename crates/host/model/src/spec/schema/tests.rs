use jsonschema::validator_for as validator;
use serde_json::Map;

use super::*;

/// Wraps every example in the schema in a complete chain file, and passes the file to `each`.
fn examples(schema: &Value, around: &dyn Fn(Value) -> Value, each: &mut dyn FnMut(Value)) {
    if let Some(example) = schema.pointer("/examples/0") {
        each(around(example.clone()));
    }
    for (name, below) in schema["properties"].as_object().into_iter().flatten() {
        let in_map = |value: Value| {
            let needed = schema["required"].as_array().into_iter().flatten();
            let example = |key: &Value| {
                let key = key.as_str().unwrap().to_owned();
                let example = schema["properties"][&key]["examples"][0].clone();
                (key, example)
            };
            let mut map: Map<String, Value> = needed.map(example).collect();
            map.insert(name.clone(), value);
            around(map.into())
        };
        examples(below, &in_map, each);
    }
    if schema["additionalProperties"].is_object() {
        let in_map = |value: Value| around(json!({ "some": value }));
        examples(&schema["additionalProperties"], &in_map, each);
    }
    if schema["items"].is_object() {
        examples(
            &schema["items"],
            &|value: Value| around(json!([value])),
            each,
        );
    }
    for one in schema["anyOf"].as_array().into_iter().flatten() {
        examples(one, around, each);
    }
}

#[test]
fn every_key_has_a_description_and_an_example() {
    fn check(schema: &mut Schema) {
        let keys = schema.get("properties").and_then(Value::as_object);
        // Skip the keys of `resources`, which Kubernetes documents.
        let keys = keys.filter(|keys| !keys.contains_key("requests"));
        for (name, key) in keys.into_iter().flatten() {
            assert!(
                key["description"].is_string() && key["examples"].is_array(),
                "{name}"
            );
        }
        transform_subschemas(&mut check, schema);
    }
    check(&mut host_schema().try_into().unwrap());
}

#[test]
fn invalid_values_do_not_fit() {
    let judge = validator(&host_schema()).unwrap();
    for spec in [
        json!({"unknown": 1}),
        json!({"nodes": 0}),
        json!({"stack": null}),
        json!({"platform": "other"}),
        json!({"nodes": [{"storage": {"byKind": {}}}]}),
        json!({"schedules": {"nightly": {}}}),
    ] {
        assert!(!judge.is_valid(&json!({"spec": spec})), "{spec}");
    }
}

#[test]
fn every_example_is_taken_and_fits() {
    let schema = host_schema();
    let judge = validator(&schema).unwrap();
    let mut count = 0;
    examples(&schema, &|value: Value| value, &mut |file: Value| {
        let read = serde_json::from_value::<ChainFile>(file.clone());
        assert!(read.is_ok(), "{file}: {read:?}");
        assert!(judge.is_valid(&file), "{file}");
        count += 1;
    });
    assert!(count > 60, "{count}");
}
