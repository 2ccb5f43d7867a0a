//! Adds the settings from another tool's file, such as a node's configuration, to a chain file.

use chain_model::spec::{ChainSpec, Nodes, Services};
use serde_json::{Map, Value};

/// Returns the name by which list items are compared. For `--flag=value`, this is `--flag`. For any other string, it is the whole string.
pub fn name(item: &Value) -> Option<&str> {
    let text = item.as_str()?;
    let flag = text.split('=').next().filter(|_| text.starts_with('-'));
    flag.or(Some(text))
}

/// Merges the service options from a converted file (`partial`) into `spec`. If both have a setting, `spec` wins. Returns the names of
/// the settings that were ignored for that reason.
pub fn merge(spec: &mut ChainSpec, partial: ChainSpec) -> Vec<String> {
    let is_same_stack = spec.stack.is_none() || spec.stack == partial.stack;
    spec.stack = spec.stack.take().or(partial.stack);
    let mut overridden = Vec::new();
    if is_same_stack {
        add(&mut spec.options, partial.options, &mut overridden);
    }
    for (role, added) in partial.services {
        let mut all = spec
            .services
            .get(&role)
            .map(Services::instances)
            .unwrap_or_default();
        let Some(added) = added.instances().pop().filter(|_| all.len() < 2) else {
            overridden.push(role);
            continue;
        };
        let mut own = all.pop().unwrap_or_default();
        own.plugin = own.plugin.take().or(added.plugin.filter(|_| is_same_stack));
        // A node's own list replaces the chain's list, so it needs the items too.
        if let Some(Nodes::List(nodes)) = &mut spec.nodes {
            for service in nodes
                .iter_mut()
                .filter_map(|node| node.services.get_mut(&role))
            {
                let mut replaced = added.options.clone();
                replaced.retain(|option, _| service.options.contains_key(option));
                add(&mut service.options, replaced, &mut overridden);
            }
        }
        add(&mut own.options, added.options, &mut overridden);
        spec.services.insert(role, Services::One(Box::new(own)));
    }
    overridden.sort();
    overridden.dedup();
    overridden
}

/// Adds the options and list items that `options` lacks. Records the names of those that have another value.
fn add(options: &mut Map<String, Value>, added: Map<String, Value>, overridden: &mut Vec<String>) {
    for (option, value) in added {
        match (options.get_mut(&option), value) {
            (None, value) => drop(options.insert(option, value)),
            (Some(Value::Array(items)), Value::Array(more)) => add_items(items, more, overridden),
            (Some(own), value) => overridden.extend((*own != value).then_some(option)),
        }
    }
}

/// Adds the items of `more` whose [`name`] is not in `items`. Records the names of those that have another value.
pub fn add_items(items: &mut Vec<Value>, more: Vec<Value>, overridden: &mut Vec<String>) {
    for item in more {
        match items.iter().find(|own| name(own) == name(&item)) {
            None => items.push(item),
            Some(own) if *own == item => {}
            Some(_) => overridden.extend(name(&item).map(str::to_owned)),
        }
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::*;

    #[test]
    fn the_chain_file_takes_precedence() {
        let spec = |options: Value| {
            ChainSpec::from_json(json!({"services": {"client": {"options": options}}})).unwrap()
        };
        let mut own =
            spec(json!({"ws": true, "logging": "info", "extraArgs": ["--a", "1", "--b=2"]}));
        let added = spec(
            json!({"ws": false, "logging": "info", "metrics": true, "extraArgs": ["--a=9", "--b=2", "--c=3"]}),
        );
        let overridden = merge(&mut own, added);
        assert_eq!(overridden, ["--a", "ws"]);
        let expected = json!({"ws": true, "logging": "info", "metrics": true, "extraArgs": ["--a", "1", "--b=2", "--c=3"]});
        assert_eq!(json!(own), json!(spec(expected)));
    }
}
