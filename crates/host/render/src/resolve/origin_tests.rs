//! Tests that only user-supplied values can read local files and environment variables. Values from plugins or stored state must not. The
//! tests combine every way to name a file or variable, every location in a spec, and every source of a value.

use chain_runtime::Plugin;
use serde_json::{Value, json};

use super::*;

/// The marker text that the test's local files contain. The environment variable `CARGO_PKG_NAME` has the same value.
const CANARY: &str = env!("CARGO_PKG_NAME");

/// Creates a folder with a file that can be read, but is not a valid plugin.
fn workstation() -> (tempfile::TempDir, String, String) {
    let root = tempfile::Builder::new().prefix("files").tempdir().unwrap();
    let file = root.path().join("note.wasm");
    std::fs::write(&file, CANARY).unwrap();
    let (folder, file) = (
        root.path().display().to_string(),
        file.display().to_string(),
    );
    (root, folder, file)
}

/// Returns a stack, a service and an add-on that each have the option `x`. `default` is the default plugin of the role.
fn catalog(option: &Value, default: &str) -> Catalog {
    let options = json!({"properties": {"x": option, "profile": {"x-chain-profiles": {"p": []}}}});
    let paths = chain_plugin_sdk::folder::KindPaths {
        keys: vec![chain_plugin_sdk::folder::PathKey::file("notes")],
        ..Default::default()
    };
    let mut catalog = Catalog::default();
    for descriptor in [
        json!({"name": "brook", "stack": "brook", "defaultRelease": "v1", "options": paths.declare("apps", options.clone()),
            "kinds": [{"name": "app", "key": "apps"}],
            "releases": {"v1": {"roles": [{"name": "talker", "default": default}]}}}),
        json!({"name": "pebble", "stack": "brook", "role": "talker", "series": ["v1"], "options": options}),
        json!({"name": "other", "stack": "brook", "role": "talker", "series": ["v1"]}),
        json!({"name": "extra", "stack": "*", "role": "addon", "on": {"render": ["addon"]}, "options": options}),
    ] {
        catalog.add(Plugin::built_in(&descriptor.to_string(), "d", &[]).unwrap());
    }
    catalog
}

fn from_user(spec: Value) -> LoadedSpec {
    let text = json!({"spec": spec}).to_string();
    LoadedSpec::parse(chain_model::spec::RawFile {
        path: "chain.yaml".into(),
        text,
    })
    .unwrap()
}

/// Loads a spec without marking its values as user input. The host loads a spec this way from a cluster, a backup, or a plugin's patch.
fn stored(spec: Value) -> LoadedSpec {
    let mut loaded = LoadedSpec::default();
    loaded.file.spec = ChainSpec::from_json(spec).unwrap();
    loaded
}

fn resolved(mut loaded: LoadedSpec, catalog: &Catalog) -> Result<Resolved, ResolveError> {
    let (catalog, namespace) = (&mut catalog.clone(), "here".to_owned());
    crate::profile::fill(&mut loaded, catalog, None)?;
    resolve(Inputs { loaded, namespace }, catalog)
}

fn reads_canary(loaded: LoadedSpec, catalog: &Catalog) -> bool {
    match resolved(loaded, catalog) {
        Ok(resolved) => {
            let services = resolved.all().chain(resolved.overrides.values());
            let mut text: String = services
                .map(|service| service.options.with_secrets())
                .collect();
            text.push_str(&json!(resolved.spec).to_string());
            text.contains(CANARY) || !resolved.folders.packed.is_empty()
        }
        Err(error) => error.to_string().contains("not a WebAssembly component"),
    }
}

fn assert_only_the_user_reads(spec: &Value, catalog: &Catalog) {
    assert!(
        reads_canary(from_user(spec.clone()), catalog),
        "{spec}: {:?}",
        resolved(from_user(spec.clone()), catalog).err()
    );
    for variant in 0..8 {
        let mut loaded = stored(spec.clone());
        // In some variants, set a file path. A spec that a plugin converted from another tool's file also carries the path of the user's
        // file.
        loaded.path = (variant & 1 != 0).then(|| "other.yaml".into());
        if variant & 2 != 0 {
            let beside = [
                "nodes",
                "apps",
                "services/talker/image",
                "addons/0/options/y",
            ];
            loaded.flags = beside
                .map(|key| (format!("/spec/{key}"), "--flag".to_owned()))
                .into();
        }
        if variant & 4 != 0 {
            loaded
                .file
                .spec
                .options
                .insert("profile".to_owned(), json!("p"));
        }
        assert!(!reads_canary(loaded, catalog), "{spec}, variant {variant}");
    }
}

fn at_every_service(service: &Value) -> Vec<Value> {
    let mut addon = service.clone();
    addon["name"] = json!("extra");
    vec![
        json!({"services": {"talker": service}}),
        json!({"services": {"talker": [service]}}),
        json!({"nodes": [{"services": {"talker": service}}]}),
        json!({"addons": [addon]}),
    ]
}

#[test]
fn only_the_user_names_a_file_folder_or_variable() {
    let (_root, folder, file) = workstation();
    for (mut option, suffix, value) in [
        (json!({"format": "file"}), "", file.as_str()),
        (json!({"format": "folder"}), "", &folder),
        (
            json!({"format": "folder", "x-chain-keys": ["*"]}),
            "",
            &folder,
        ),
        (json!({"x-chain-secret": true}), "File", &file),
        (json!({"x-chain-secret": true}), "Env", "CARGO_PKG_NAME"),
    ] {
        option["x-chain-aliases"] = json!(["old"]);
        let catalog = catalog(&option, "pebble");
        for name in ["x", "old"] {
            let entry = json!({"options": {format!("{name}{suffix}"): value}});
            for spec in at_every_service(&entry).iter().chain([&entry]) {
                assert_only_the_user_reads(spec, &catalog);
            }
        }
    }
    assert_only_the_user_reads(
        &json!({"apps": [{"notes": file}]}),
        &catalog(&json!({}), "pebble"),
    );
}

#[test]
fn only_the_user_names_a_plugin_file() {
    let (_root, _, file) = workstation();
    for spec in at_every_service(&json!({"plugin": file}))
        .iter()
        .chain([&json!({"stack": file})])
    {
        assert_only_the_user_reads(spec, &catalog(&json!({}), "pebble"));
    }
    assert!(!reads_canary(
        from_user(json!({})),
        &catalog(&json!({}), &file)
    ));
}

#[test]
fn a_value_of_a_plugin_is_no_path_even_in_a_printed_spec() {
    let (_root, folder, file) = workstation();
    for (format, path) in [("file", &file), ("folder", &folder)] {
        let catalog = catalog(&json!({"format": format, "default": path}), "pebble");
        let mut first = resolved(from_user(json!({"addons": ["extra"]})), &catalog).unwrap();
        first.choose(&crate::exclusive::place_of(&first.stack, "x"), &json!(path));
        for load in [from_user, stored] {
            resolved(load(json!(first.spec)), &catalog).unwrap();
            assert!(!reads_canary(load(json!(first.spec)), &catalog), "{format}");
        }
    }
}

#[test]
fn paths_that_earlier_releases_stored_do_not_block_a_chain() {
    let (_root, _, file) = workstation();
    let catalog = catalog(&json!({"format": "file", "default": file}), "pebble");
    let mut loaded = stored(json!({
        "options": {"x": file},
        "nodes": [{"services": {"talker": {"plugin": "./build.wasm"}}}],
        "plugins": [{"name": "other"}],
    }));
    let spec = json!(resolved(loaded.clone(), &catalog).unwrap().spec);
    assert_eq!(spec["options"]["x"], format!("{file}\n"));
    assert_eq!(spec["nodes"][0]["services"]["talker"]["plugin"], "other");
    loaded
        .flags
        .insert("/spec/options/x".to_owned(), "--x".to_owned());
    assert!(reads_canary(loaded, &catalog));
}

#[test]
fn the_default_number_of_nodes_has_the_limits_of_the_flag() {
    for (count, is_valid) in [
        (0, false),
        (10_000, true),
        (10_001, false),
        (u64::MAX, false),
    ] {
        let stack = Descriptor {
            options: json!({chain_runtime::DEFAULT_NODES: count}),
            ..Descriptor::default()
        };
        let nodes = values::default_nodes(&LoadedSpec::default(), &stack);
        assert_eq!(nodes.is_ok(), is_valid, "{count}");
    }
}
