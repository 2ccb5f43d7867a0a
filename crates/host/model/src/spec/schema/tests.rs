use std::collections::{BTreeMap, BTreeSet};

use serde_json::Map;

use super::*;
use crate::spec::{
    ChainFile, ChainSpec, ClusterEntry, Expose, Images, Metadata, NodeEntry, Nodes, OutsidePlugin,
    Patch, PatchTarget, Placement, Service, Services, Stopped, Storage,
};
use jsonschema::validator_for as validator;

#[allow(clippy::unnecessary_wraps)] // So that it stands wherever a word may.
fn word() -> Option<String> {
    Some("word".to_owned())
}

fn words() -> BTreeMap<String, String> {
    BTreeMap::from([("word".to_owned(), "word".to_owned())])
}

fn one<T>(value: T) -> BTreeMap<String, T> {
    BTreeMap::from([("some".to_owned(), value)])
}

fn options() -> Map<String, Value> {
    Map::from_iter([("word".to_owned(), json!("word"))])
}

fn full_service() -> Service {
    Service {
        name: word(),
        plugin: word(),
        options: options(),
        image: word(),
        images: words(),
        resources: json!({"requests": {"cpu": 1}, "limits": {"cpu": 1}, "claims": [{"name": "gpu"}]}),
    }
}

fn full_storage(by_kind: BTreeMap<String, Storage>) -> Storage {
    Storage {
        class: word(),
        size: word(),
        claim: word(),
        access_modes: vec!["ReadWriteMany".to_owned()],
        annotations: words(),
        by_kind,
    }
}

fn full_placement(by_kind: BTreeMap<String, Placement>) -> Placement {
    Placement {
        node_selector: words(),
        affinity: json!({"nodeAffinity": {}}),
        tolerations: vec![json!({"key": "word"})],
        spread: Some(crate::spec::Spread::Strict),
        topology_spread_constraints: vec![json!({"maxSkew": 1})],
        priority_class_name: word(),
        by_kind,
    }
}

/// A file in which every field is set. A new field does not compile here: it wants a key in the schema, too.
fn full() -> ChainFile {
    let node = NodeEntry {
        name: word(),
        org: word(),
        cluster: word(),
        host: word(),
        options: options(),
        services: one(full_service()),
        placement: full_placement(BTreeMap::new()),
        storage: full_storage(BTreeMap::new()),
    };
    let cluster = ClusterEntry {
        platform: Some(crate::spec::Platform::OpenShift),
        context: "word".to_owned(),
        namespace: word(),
        host: word(),
        options: options(),
    };
    let plugin = OutsidePlugin {
        name: "word".to_owned(),
        version: word(),
        digest: word(),
        source: word(),
        signed_by: word(),
    };
    let target = PatchTarget {
        kind: "word".to_owned(),
        name: word(),
    };
    let user = Some("a".to_owned());
    let service = full_service();
    let addon = crate::spec::Addon {
        name: service.name,
        plugin: service.plugin,
        options: service.options,
        image: service.image,
        images: service.images,
        resources: service.resources,
        user: word(),
        storage: full_storage(BTreeMap::new()),
        placement: full_placement(BTreeMap::new()),
        expose: Expose {
            kind: Some("NodePort".to_owned()),
            port: Some(30100),
            annotations: words(),
        },
    };
    let schedule = crate::spec::schedule::Schedule {
        cron: "@daily".to_owned(),
        suspend: true,
        deadline_minutes: 1,
        image: word(),
        resources: full_service().resources,
        backup: Some(crate::spec::schedule::BackupTask {
            url: word(),
            secret: word(),
            claim: word(),
            recipients: vec!["word".to_owned()],
            keep: 1,
            volumes: true,
            snapshot_class: word(),
            copy_image: word(),
            allow_quorum_loss: true,
            consistent: true,
        }),
        renew: Some(crate::spec::schedule::RenewTask { days_before: 1 }),
    };
    let spec = ChainSpec {
        shared: crate::spec::shared_keys::SharedKeys::default(),
        schedules: one(schedule),
        addons: vec![addon],
        platform: cluster.platform,
        routes: crate::spec::Routes {
            kind: Some(crate::spec::RouteType::Gateway),
            gateway: word(),
            listener: word(),
        },
        connect_secrets: Some([("app".to_owned(), crate::spec::ConnectSecret { user })].into()),
        stack: word(),
        release: word(),
        nodes: Some(Nodes::List(vec![node])),
        options: options(),
        services: one(Services::One(Box::new(full_service()))),
        plugins: vec![plugin],
        storage: full_storage(one(full_storage(BTreeMap::new()))),
        expose: Expose {
            kind: Some("NodePort".to_owned()),
            port: Some(30004),
            annotations: words(),
        },
        images: Images {
            prefix: word(),
            pull_secrets: vec!["word".to_owned()],
            pull_policy: Some("Always".to_owned()),
            seed: word(),
        },
        placement: full_placement(one(full_placement(BTreeMap::new()))),
        clusters: one(cluster),
        stopped: Some(Stopped::Some(BTreeSet::from(["word".to_owned()]))),
        patches: vec![Patch {
            target,
            patch: json!({"spec": {}}),
        }],
        kinds: BTreeMap::new(),
    };
    ChainFile {
        metadata: Metadata {
            name: word(),
            namespace: word(),
            labels: words(),
            annotations: words(),
        },
        spec,
        ..ChainFile::default()
    }
}

/// Both have the same keys, all the way down.
fn compare(value: &Value, schema: &Value, at: &str) {
    let inner = [&schema["additionalProperties"], &schema["items"]];
    if let Some(keys) = schema["properties"].as_object() {
        let there: BTreeSet<&String> = value.as_object().unwrap().keys().collect();
        assert_eq!(there, keys.keys().collect(), "{at}");
        for (name, below) in keys {
            compare(&value[name], below, &format!("{at}.{name}"));
        }
    } else if let Some(below) = inner.into_iter().find(|it| it.is_object()) {
        let values: Vec<&Value> = match value {
            Value::Object(map) => map.values().collect(),
            Value::Array(list) => list.iter().collect(),
            other => panic!("{at}: {other}"),
        };
        for it in values {
            compare(it, below, at);
        }
    } else if let Some(several) = schema["anyOf"].as_array() {
        let word = if value.is_array() { "array" } else { "object" };
        if let Some(fitting) = several.iter().find(|it| it["type"] == word) {
            compare(value, fitting, at);
        }
    }
}

/// Calls `each` with a whole file for every example.
fn examples(schema: &Value, around: &dyn Fn(Value) -> Value, each: &mut dyn FnMut(Value)) {
    if let Some(example) = schema.pointer("/examples/0") {
        each(around(example.clone()));
    }
    for (name, below) in schema["properties"].as_object().into_iter().flatten() {
        let in_map = |value: Value| {
            let needed = schema["required"].as_array().into_iter().flatten();
            let example = |it: &Value| {
                let it = it.as_str().unwrap().to_owned();
                let example = schema["properties"][&it]["examples"][0].clone();
                (it, example)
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
fn it_has_the_keys_of_the_types_and_no_others() {
    let (file, schema) = (serde_json::to_value(full()).unwrap(), host_schema());
    compare(&file, &schema, "");
    let faults: Vec<String> = validator(&schema)
        .unwrap()
        .iter_errors(&file)
        .map(|it| format!("{}: {it}", it.instance_path()))
        .collect();
    assert!(faults.is_empty(), "{faults:#?}");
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
