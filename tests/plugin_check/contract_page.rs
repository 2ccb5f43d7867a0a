//! Generates the table of facts in `docs/reference/contract.md` from the built-in stacks.

use std::collections::BTreeMap;
use std::fmt::Write as _;

use super::*;

#[test]
fn the_page_has_the_facts_of_each_role() {
    let catalog = Catalog::built_in().unwrap();
    // Maps each combination of stack, role and subject kind to its facts. For each fact, the value is true if the fact is required. The
    // facts of all releases are merged, because they differ little.
    let mut all: BTreeMap<[&str; 3], BTreeMap<&str, bool>> = BTreeMap::new();
    for plugin in catalog.all() {
        let descriptor = &plugin.descriptor;
        for role in descriptor
            .releases
            .values()
            .flat_map(|release| &release.roles)
        {
            for (kind, schema) in &role.facts {
                let facts = all
                    .entry([&descriptor.stack, &role.name, kind])
                    .or_default();
                let required = schema["required"].as_array();
                for (name, _) in schema["properties"].as_object().into_iter().flatten() {
                    let is_required = required.is_some_and(|all| all.iter().any(|key| key == name));
                    *facts.entry(name).or_default() |= is_required;
                }
            }
        }
    }
    let mut table = "| Stack | Role | Subject | Facts |\n| --- | --- | --- | --- |\n".to_owned();
    for ([stack, role, kind], facts) in &all {
        let named = facts.iter().map(|(name, is_required)| {
            if *is_required {
                format!("`{name}`")
            } else {
                format!("(`{name}`)")
            }
        });
        let named = named.collect::<Vec<_>>().join(", ");
        writeln!(table, "| {stack} | `{role}` | {kind} | {named} |").unwrap();
    }
    generated::compare("reference/contract.md", "facts", &table);
}
