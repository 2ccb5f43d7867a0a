//! Unifies dependency features across the workspace, to speed up test builds. Cargo enables a dependency's features based on the
//! packages on its command line, and compiles each feature set separately. This crate has all dependencies of the workspace, and is a
//! dev-dependency of every other crate. So `cargo test -p CRATE` reuses what other test builds compiled. Plugins, `make build` and
//! `cargo install` do not use it.
//!
//! A procedural macro must not depend on this crate. Selecting the macro would then change the features of all build dependencies, and
//! Cargo would compile Cranelift and the host crates a second time.
//!
//! We do not use `cargo hakari`, because it would also enable our optional features and compile Cranelift for every CPU architecture.
#![cfg(test)]

use std::collections::{BTreeMap, BTreeSet};

use cargo_metadata::{MetadataCommand, Package, Target};

const UPDATE: &str = "BLESS=1 cargo test -p workspace-hack\n";

fn other_packages() -> Vec<Package> {
    let mut packages = MetadataCommand::new().no_deps().exec().unwrap().packages;
    packages.retain(|package| package.name != env!("CARGO_PKG_NAME"));
    packages
}

#[test]
fn the_manifest_has_all_dependencies_and_their_features() {
    let mut all: BTreeMap<String, (String, BTreeSet<String>)> = BTreeMap::new();
    for dependency in other_packages()
        .into_iter()
        .flat_map(|package| package.dependencies)
    {
        let is_for_windows = dependency
            .target
            .is_some_and(|target| target.to_string() == "cfg(windows)");
        if dependency.path.is_none() && !is_for_windows {
            let (version, features) = all.entry(dependency.name).or_default();
            *version = dependency.req.to_string().max(version.clone());
            features.extend(dependency.features);
            features.extend(
                dependency
                    .uses_default_features
                    .then(|| "default".to_owned()),
            );
        }
    }
    let expected: String = all
        .into_iter()
        .map(|(name, (version, mut features))| {
            let default = features.remove("default");
            let features = Vec::from_iter(features);
            format!("{name} = {{ version = {version:?}, default-features = {default}, features = {features:?} }}\n")
        })
        .collect();
    let path = env!("CARGO_MANIFEST_PATH");
    let manifest = std::fs::read_to_string(path).unwrap();
    let (head, generated) = manifest.split_once(UPDATE).unwrap();
    if std::env::var_os("BLESS").is_some() && generated != expected {
        std::fs::write(path, [head, UPDATE, &expected].concat()).unwrap();
    } else {
        assert!(generated == expected, "{path} is outdated; run: {UPDATE}");
    }
}

#[test]
fn every_package_except_a_macro_depends_on_this_one() {
    for package in other_packages() {
        let mut names = package
            .dependencies
            .iter()
            .map(|dependency| &dependency.name);
        let is_macro = package.targets.iter().any(Target::is_proc_macro);
        assert!(
            names.any(|name| name == env!("CARGO_PKG_NAME")) != is_macro,
            "{} the dev-dependency `workspace-hack.workspace = true` in {}",
            if is_macro { "remove" } else { "add" },
            package.manifest_path
        );
    }
}
