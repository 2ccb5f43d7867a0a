//! Tests for the folder of installed plugins and its index.

use chain_plugin_toolchain::section;

use super::*;
use crate::contract_version::HOST;

/// Builds a minimal component with only a contract version and a descriptor.
fn component(name: &str, version: &str) -> Vec<u8> {
    let mut bytes = b"\0asm\x0d\0\x01\0".to_vec();
    let numbers: Vec<u8> = HOST
        .iter()
        .flat_map(|number| number.to_be_bytes())
        .collect();
    section::append(&mut bytes, section::CONTRACT, &numbers);
    let descriptor =
        format!(r#"{{"name": "{name}", "version": "{version}", "stack": "brook", "role": "bed"}}"#);
    section::append(&mut bytes, section::DESCRIPTOR, descriptor.as_bytes());
    bytes
}

fn install(plugins: &InstalledPlugins, name: &str, version: &str) -> Option<InstalledPlugin> {
    let bytes = component(name, version);
    let plugin = Plugin::from_component(name, bytes.clone()).unwrap();
    let entry = InstalledPlugin::new(&plugin, "./source.wasm", "");
    plugins.add(&bytes, entry).unwrap()
}

fn names(plugins: &InstalledPlugins) -> Vec<String> {
    let all = plugins.all().unwrap();
    all.iter()
        .map(|entry| format!("{} {}", entry.name(), entry.descriptor.version))
        .collect()
}

#[test]
fn plugins_are_added_replaced_and_removed() {
    let base = tempfile::tempdir().unwrap();
    let path = base.path().join("new/plugins");
    let plugins = InstalledPlugins::at(&path);
    assert!(names(&plugins).is_empty() && !path.exists());
    assert_eq!(install(&plugins, "stone", "1"), None);
    assert_eq!(install(&plugins, "gravel", "1"), None);
    let before = install(&plugins, "stone", "2").unwrap();
    assert_eq!(before.descriptor.version, "1");
    assert_eq!(names(&plugins), ["gravel 1", "stone 2"]);

    let stone = plugins.find("stone").unwrap();
    let installed = Plugin::installed(stone.clone(), plugins.component(&stone)).unwrap();
    assert!(installed.is_installed());
    assert_eq!(
        installed.component().unwrap().unwrap(),
        component("stone", "2")
    );
    std::fs::write(plugins.component(&stone), "other").unwrap();
    let fault = installed.component().unwrap_err().with_hints();
    assert!(
        fault.contains("has changed since it was installed"),
        "{fault}"
    );

    let fault = plugins.remove("ston").unwrap_err().with_hints();
    let near = "plugin `ston` is not installed; did you mean `stone`?";
    assert_eq!(fault, near);
    plugins.remove("stone").unwrap();
    assert_eq!(names(&plugins), ["gravel 1"]);
    // The index, one component, and the folder with the replaced build.
    assert_eq!(std::fs::read_dir(&path).unwrap().count(), 3);
    assert_eq!(plugins.kept().all().unwrap(), [before]);
}

#[test]
fn a_list_from_before_there_were_signatures_is_read() {
    let base = tempfile::tempdir().unwrap();
    let path = base.path().join("plugins");
    let plugins = InstalledPlugins::at(&path);
    install(&plugins, "stone", "1");
    let mut stone = plugins.find("stone").unwrap();
    let index = std::fs::read_to_string(path.join(index::NAME)).unwrap();
    assert!(!index.contains("signedBy"), "{index}");
    stone.signed_by = "key".to_owned();
    plugins
        .add(&component("stone", "1"), stone.clone())
        .unwrap();
    assert_eq!(plugins.find("stone").unwrap(), stone);
}

#[test]
fn changes_at_once_lose_nothing() {
    let base = tempfile::tempdir().unwrap();
    let plugins = InstalledPlugins::at(&base.path().join("plugins"));
    let all = ["a", "b", "c", "d", "e", "f"];
    std::thread::scope(|scope| {
        for name in all {
            scope.spawn(|| install(&plugins, name, "1"));
        }
    });
    assert_eq!(names(&plugins).len(), all.len());
}

#[test]
fn a_damaged_index_is_told_and_made_anew() {
    let base = tempfile::tempdir().unwrap();
    let path = base.path().join("plugins");
    let plugins = InstalledPlugins::at(&path);
    install(&plugins, "stone", "1");
    install(&plugins, "gravel", "1");
    let index = path.join(index::NAME);
    let whole = std::fs::read(&index).unwrap();
    for damaged in [&whole[..whole.len() / 2], b"{}", b""] {
        std::fs::write(&index, damaged).unwrap();
        let fault = plugins.all().unwrap_err().with_hints();
        assert!(fault.contains("is corrupt"), "{fault}");
        assert!(fault.contains("plugin list --rebuild"), "{fault}");
        // Changes are refused while the index is corrupt.
        assert!(plugins.remove("stone").is_err());
        assert_eq!(plugins.rebuild().unwrap().len(), 2);
        assert_eq!(names(&plugins), ["gravel 1", "stone 1"]);
    }
    std::fs::remove_file(&index).unwrap();
    let fault = plugins.all().unwrap_err().with_hints();
    assert!(fault.contains("the file is missing"), "{fault}");
    plugins.rebuild().unwrap();

    std::fs::write(&index, br#"{"format": 2, "all": []}"#).unwrap();
    let fault = plugins.all().unwrap_err().with_hints();
    assert!(fault.contains("newer kubectl-chain"), "{fault}");
}

#[cfg(unix)]
#[test]
fn a_list_that_others_can_write_to_is_not_used() {
    use std::os::unix::fs::PermissionsExt as _;
    let base = tempfile::tempdir().unwrap();
    let path = base.path().join("plugins");
    let plugins = InstalledPlugins::at(&path);
    install(&plugins, "stone", "1");
    std::fs::set_permissions(&path, std::fs::Permissions::from_mode(0o777)).unwrap();
    assert!(matches!(plugins.all(), Err(InstalledError::Folder { .. })));
}
