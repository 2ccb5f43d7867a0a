//! The part of an output folder that Argo CD and Flux apply.

use std::collections::BTreeSet;

use serde::Deserialize as _;

use super::*;

fn documents(path: &Path) -> Vec<Value> {
    let text = std::fs::read_to_string(path).unwrap();
    let all = serde_yaml::Deserializer::from_str(&text);
    all.map(|document| Value::deserialize(document).unwrap())
        .collect()
}

fn id(object: &Value) -> String {
    let text = |pointer: &str| object.pointer(pointer).and_then(Value::as_str);
    [
        text("/kind"),
        text("/metadata/namespace"),
        text("/metadata/name"),
    ]
    .map(Option::unwrap_or_default)
    .join(" ")
}

/// Returns all objects that `kustomization.yaml` lists. Asserts that no file is a symlink, because kustomize refuses links that leave
/// the folder.
fn applied(folder: &Path) -> Vec<Value> {
    let [kustomization] = documents(&folder.join("kustomization.yaml"))
        .try_into()
        .unwrap();
    let mut all = Vec::new();
    for name in kustomization["resources"].as_array().unwrap() {
        let path = folder.join(name.as_str().unwrap());
        assert!(
            std::fs::symlink_metadata(&path).unwrap().is_file(),
            "{name}"
        );
        all.extend(documents(&path));
    }
    all
}

fn annotation<'a>(object: &'a Value, name: &str) -> &'a str {
    let found = object["metadata"]["annotations"].get(name);
    found.and_then(Value::as_str).unwrap_or_default()
}

#[test]
fn a_folder_can_be_applied_from_git_as_it_is() {
    let place = Place::new();
    for stack in ["cita-cloud", "quorum", "fabric --orgs 2 --channel ch"] {
        let name = stack.split_whitespace().next().unwrap();
        place.run(&format!(
            "create demo --stack {stack} --output-dir {name} --no-secrets"
        ));
        let out = place.path().join(name);
        let all = applied(&out.join("gitops"));
        let ids: BTreeSet<String> = all.iter().map(id).collect();
        assert_eq!(ids.len(), all.len(), "{name}: each object once");
        let mut rendered = documents(&out.join("demo.yaml"));
        rendered.retain(|object| object["kind"] != "Secret");
        for object in rendered {
            assert!(ids.contains(&id(&object)), "{name}: {}", id(&object));
        }
        assert!(
            all.iter().all(|object| object["kind"] != "Secret"),
            "{name}"
        );
        assert!(
            all.iter()
                .any(|object| object["metadata"]["name"] == "chain-demo"),
            "{name}: commands know the chain by its head"
        );
        for claim in all
            .iter()
            .filter(|object| object["kind"] == "PersistentVolumeClaim")
        {
            let kept = annotation(claim, "kustomize.toolkit.fluxcd.io/prune");
            assert_eq!(kept, "disabled", "{name}");
        }
        // Each key Secret has a file and an `ExternalSecret`.
        let vaults = files(&place.path().join(format!("{name}.secrets/vaults")));
        let external = documents(&out.join("gitops/external/keys.yaml"));
        assert_eq!(vaults.len(), external.len(), "{name}");
    }
}

#[test]
fn nodes_of_a_chain_that_runs_restart_one_after_the_other() {
    let place = Place::new();
    let waves = || -> Vec<String> {
        let all = applied(&place.path().join("out/gitops"));
        let sets = all.iter().filter(|object| object["kind"] == "StatefulSet");
        sets.map(|set| annotation(set, "argocd.argoproj.io/sync-wave").to_owned())
            .collect()
    };
    let line = "create demo --nodes 3 --output-dir out --no-secrets";
    place.run(line);
    assert_eq!(waves(), ["", "", ""]);
    let before = files(&place.path().join("out/gitops"));
    place.run(line);
    assert_eq!(files(&place.path().join("out/gitops")), before);
    place.run("apply demo --nodes 4 --output-dir out --no-secrets");
    assert_eq!(waves(), ["1", "2", "3", "4"]);
    let steps = documents(&place.path().join("out/gitops/flux/kustomizations.yaml"));
    let after = |at: usize| steps[at]["spec"]["dependsOn"].as_array().unwrap().len();
    assert_eq!([after(0), after(1), after(2), after(4)], [0, 1, 2, 2]);
    // Remove one node, and check that its Argo CD sync wave disappears too.
    place.run("apply demo --nodes 3 --output-dir out --no-secrets");
    assert_eq!(waves(), ["1", "2", "3"]);
}
