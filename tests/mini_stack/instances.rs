//! Tests roles with several instances, and nodes that override the chain's plugin for a role. No plugin code runs here, so the plugins
//! consist only of descriptors.

use super::guests::with_plugin_sections;
use super::*;
use chain_rehearsal::TextAssertions as _;

fn plugin(descriptor: &Value) -> Plugin {
    let empty = wat::parse_str("(component)").unwrap();
    let name = format!("{}.wasm", descriptor["name"].as_str().unwrap());
    let component = with_plugin_sections(empty, (1, 0, 0), &descriptor.to_string());
    Plugin::from_component(&name, component).unwrap()
}

fn resolved_with(spec: &Value) -> Resolved {
    let mut catalog = Catalog::default();
    let role = json!({"name": "store", "default": "plain", "count": "many"});
    let stored = json!({"type": "object", "properties": {
        "password": {"type": "string", "x-chain-secret": true},
        "size": {"type": "integer"},
    }});
    for descriptor in [
        json!({"name": "shelf", "stack": "shelf", "series": ["first"], "defaultRelease": "first", "releases": {"first": {"roles": [role]}}}),
        json!({"name": "plain", "stack": "shelf", "role": "store", "series": ["first"]}),
        json!({"name": "locked", "stack": "shelf", "role": "store", "series": ["first"], "options": stored}),
    ] {
        catalog.add(plugin(&descriptor));
    }
    let chain = json!({"metadata": {"name": "demo"}, "spec": spec});
    resolved_from(chain, &mut catalog)
}

#[test]
fn secrets_of_a_plugin_that_one_node_has_are_not_remembered() {
    let resolved = resolved_with(&json!({"stack": "shelf", "nodes": [
        {"name": "node0", "services": {"store": {"plugin": "locked", "options": {"password": "hunter2", "size": 7}}}},
    ]}));
    let remembered = serde_json::to_string(&resolved.spec).unwrap();
    remembered.assert_contains("\"size\":7");
    remembered.assert_lacks("hunter2");
}

#[test]
fn a_node_changes_the_instance_that_it_names() {
    let resolved = resolved_with(&json!({"stack": "shelf",
        "services": {"store": [
            {"name": "a", "plugin": "locked", "options": {"size": 1}},
            {"name": "b", "plugin": "locked", "options": {"size": 2}},
        ]},
        "nodes": [{"name": "node0", "services": {"store/b": {"options": {"password": "p"}}}}],
    }));
    let changed = &resolved.overrides[&(0, "store/b".to_owned())];
    assert_eq!(changed.instance, "b");
    assert_eq!(changed.options.public["size"], json!(2));
}
