//! Tests the generated project for each built-in role, without compiling it. `tests/plugin_check/projects.rs` compiles some of these
//! projects.

use chain_diagnostic::Diagnose as _;
use chain_model::spec::Nodes;
use serde_json::{Value, json};

use super::*;

#[test]
fn a_file_that_exists_stays_and_nothing_is_written_beside_it() {
    let folder = tempfile::tempdir().unwrap();
    let files = Files::from([("a/new", "1".to_owned()), ("b", "2".to_owned())]);
    std::fs::write(folder.path().join("b"), "old").unwrap();
    let error = write(folder.path(), &files).unwrap_err().with_hints();
    assert!(error.contains("/b already exists"), "{error}");
    assert!(!folder.path().join("a").exists());

    std::fs::remove_file(folder.path().join("b")).unwrap();
    assert_eq!(write(folder.path(), &files).unwrap().len(), 2);
    let text = std::fs::read_to_string(folder.path().join("a/new"));
    assert_eq!(text.unwrap(), "1");
}

#[test]
fn an_unknown_role_is_refused_with_the_available_roles() {
    let stack = serde_json::json!({
        "stack": "brook",
        "releases": {"one": {"roles": [{"name": "storage"}, {"name": "client"}]}},
    });
    let stack: Descriptor = serde_json::from_value(stack).unwrap();
    let refusal = |role: &str| unknown_role(&stack, role).with_hints();
    assert!(refusal("storge").ends_with("hint: did you mean `storage`?"));
    assert!(refusal("monitor").ends_with("hint: available roles: client, storage"));
}

/// Returns the facts and the rendered parts of a chain with five nodes.
fn output(
    catalog: &Catalog,
    plugin: &SharedPlugin,
    project: &Descriptor,
    runtime: &Runtime,
) -> Value {
    let mut file = SampleChain::file(plugin, catalog, Some(&project.series[0]));
    file.file.spec.stack = Some(project.stack.clone());
    file.file.spec.nodes = Some(Nodes::Count(5));
    let Descriptor {
        name,
        container,
        images,
        ..
    } = &plugin.base().unwrap_or(plugin).descriptor;
    let main = images.iter().find(|image| image.name == *container);
    let image = main.map(|image| image.default.replace(':', "-mine:"));
    let service = serde_json::from_value(json!({"plugin": name, "image": image})).unwrap();
    file.file
        .spec
        .services
        .insert(project.role.clone(), service);
    let outcome = SampleChain::make(file, catalog, SEED, runtime)
        .unwrap()
        .outcome;
    let parts = outcome.parts.iter().map(|part| &part.rendered);
    let parts: Vec<_> = parts
        .filter(|part| !part.fragments.is_empty() || !part.files.is_empty())
        .collect();
    json!([outcome.public, parts])
}

#[test]
fn needs_plugins_every_project_renders_the_same_nodes_as_its_base() {
    let catalog = Catalog::built_in().unwrap();
    let runtime = Runtime::new().unwrap();
    let mut derived = 0;
    for stack in catalog.stacks() {
        for (release, content) in &stack.descriptor.releases {
            let stack = &Descriptor {
                default_release: release.clone(),
                ..stack.descriptor.clone()
            };
            for role in &content.roles {
                let case = format!("{} {release} {}", stack.stack, role.name);
                let request = Request {
                    name: "mine",
                    stack,
                    role: &role.name,
                    language: Language::Template,
                };
                let mut files = generate(&request, &catalog, &runtime).expect(&case).files;
                let manifest = files["plugin.yaml"].clone();
                let Some(base) = manifest
                    .lines()
                    .find_map(|line| line.strip_prefix("base: "))
                else {
                    assert!(files["templates/pod.yaml"].contains("volume: "), "{case}");
                    continue;
                };
                // Rename the generated plugin to the name of the plugin that it extends. The random bytes depend on the plugin's name, so
                // both plugins then generate the same keys.
                files.insert(
                    "plugin.yaml",
                    manifest.replace("name: mine", &format!("name: {base}")),
                );
                files.remove("templates/pod.yaml");
                let folder = tempfile::tempdir().unwrap();
                write(folder.path(), &files).unwrap();
                let mut with_project = catalog.clone();
                let project = with_project.add_file(folder.path()).expect(&case);

                let expected = output(
                    &catalog,
                    &catalog.known(base).unwrap(),
                    &project.descriptor,
                    &runtime,
                );
                assert!(
                    output(&with_project, &project, &project.descriptor, &runtime) == expected,
                    "{case}"
                );
                derived += 1;
            }
        }
    }
    assert!(derived >= 40, "{derived}");
}
