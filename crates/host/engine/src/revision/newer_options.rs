//! Lets a rollback undo an option that did not exist yet in the target revision.

use chain_render::options::PREVIOUS_DEFAULT;
use chain_runtime::Catalog;
use serde_json::{Value, json};

/// Makes a rollback also undo plugin options that did not exist yet in the target revision. `now` is the current spec, and `then` is the
/// spec of the target revision.
///
/// If the target spec lacks such an option, adds the option with its previous default, as declared in the plugin's schema. Skips
/// third-party plugins, because a rollback restores their earlier builds.
pub(super) fn reset(then: &mut Value, now: &Value, catalog: &Catalog) {
    let services = now
        .get("services")
        .and_then(Value::as_object)
        .into_iter()
        .flatten();
    let services = services.map(|(role, _)| (format!("/services/{role}"), "plugin"));
    for (pointer, key) in services.chain([(String::new(), "stack")]) {
        if let (Some(then), Some(now)) = (then.pointer_mut(&pointer), now.pointer(&pointer))
            && let Some(name) = then.get(key).and_then(Value::as_str)
            && let Some(plugin) = catalog.built_in_named(name)
        {
            reset_entry(then, now, &plugin.descriptor.options);
        }
    }
}

fn reset_entry(then: &mut Value, now: &Value, schema: &Value) {
    for (name, value) in now
        .get("options")
        .and_then(Value::as_object)
        .into_iter()
        .flatten()
    {
        let keyword = |key: &str| schema.get("properties")?.get(name)?.get(key);
        // Add the option with its previous default if the earlier spec lacks it. A revision records even the default values, so a missing
        // option means that the option did not exist yet.
        if let Some(previous) = keyword("default").and(keyword(PREVIOUS_DEFAULT))
            && previous != value
            && let Some(entry) = then.as_object_mut()
            && let Value::Object(options) = entry.entry("options").or_insert_with(|| json!({}))
        {
            options.entry(name).or_insert_with(|| previous.clone());
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn needs_plugins_a_rollback_reopens_what_a_newer_option_closed() {
        let now = json!({"stack": "evm", "options": {"rpcProxy": true, "rpcAdmin": false}});
        let mut then = json!({"stack": "evm", "options": {"rpcProxy": true}});
        reset(&mut then, &now, &Catalog::built_in().unwrap());
        assert_eq!(then["options"], json!({"rpcProxy": true, "rpcAdmin": true}));
    }
}
