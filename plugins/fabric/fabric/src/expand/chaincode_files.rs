//! Reads the local files that a chaincode's entry refers to: its source, `collections_config.json` and `META-INF`.

use std::collections::BTreeSet;

use chain_plugin_sdk::Diagnostics;
use chain_plugin_sdk::folder::{Folder, GO_LAYOUT, KindPaths, PathKey};
use fabric_service::extra::{Chaincode, Collection, Language, Source};
use fabric_service::fault::{refuse, refuse_with};
use fabric_transaction::package::check_index;
use serde_json::json;

use crate::input;

/// The key of the source folder.
pub const SOURCE: &str = "source";
const META_INF: &str = "metaInf";
const COLLECTIONS_FILE: &str = "collectionsFile";

const GO_MANIFEST: &str = "go.mod";
const NODE_MANIFEST: &str = "package.json";
const MAVEN_MANIFEST: &str = "pom.xml";
const GRADLE_MANIFESTS: [&str; 4] = [
    "build.gradle",
    "build.gradle.kts",
    "settings.gradle",
    "settings.gradle.kts",
];
/// The host adds this file to a Java project with several modules. Its four lines are the folder that the user named, the folder in
/// which the build tool runs, the module to build, and `maven` or `gradle`.
const JAVA_LAYOUT: &str = ".chain-java";
const COLLECTIONS_CONFIG: &str = "collections_config.json";

/// Returns the fields of a chaincode entry that hold local file paths, such as `source`.
pub fn paths() -> KindPaths {
    let keys = vec![
        PathKey::folder(SOURCE)
            .read(&[
                GO_MANIFEST,
                NODE_MANIFEST,
                MAVEN_MANIFEST,
                COLLECTIONS_CONFIG,
                "META-INF/statedb/**",
            ])
            .read(&GRADLE_MANIFESTS)
            .ignore(&[
                "npm-cache/_logs",
                "npm-cache/_update-notifier-last-checked",
                "!.mvn if pom.xml",
                "target/ if pom.xml",
                "build/ if build.gradle",
                "build/ if build.gradle.kts",
            ]),
        PathKey::folder(META_INF).read(&["statedb/**"]),
        PathKey::file(COLLECTIONS_FILE),
    ];
    KindPaths {
        keys,
        flag_key: SOURCE.to_owned(),
    }
}

/// Reads the files that a chaincode entry refers to, and adds their content to `chaincode`.
/// Settings in the entry take precedence over files in the source folder. `path` is the entry's location in the user's file.
pub fn read(
    entry: &input::Chaincode,
    chaincode: &mut Chaincode,
    path: &str,
) -> Result<(), Diagnostics> {
    if entry.source.is_none() && entry.meta_inf.is_none() && entry.collections_file.is_none() {
        return Ok(());
    }
    chaincode.file_keys = Some(json!(file_keys(entry)));
    if let Some(folder) = &entry.source {
        chaincode.source = Some(source(entry, folder, path)?);
    }
    read_collections(entry, chaincode, path)?;
    match (&entry.meta_inf, &entry.source) {
        (Some(folder), _) => read_indexes(folder, "", chaincode, &format!("{path}/{META_INF}")),
        (None, Some(folder)) => read_source_indexes(folder, chaincode, &format!("{path}/{SOURCE}")),
        (None, None) => Ok(()),
    }
}

/// Returns the path of the user's source folder within the packed files.
/// The path is not always empty, because the host may also pack the Go or Java project that encloses the source folder.
fn named_prefix(folder: &Folder) -> &str {
    let named = layout_line(folder, GO_LAYOUT, 0).or_else(|| layout_line(folder, JAVA_LAYOUT, 0));
    named.unwrap_or_default()
}

fn layout_line<'a>(folder: &'a Folder, layout: &str, index: usize) -> Option<&'a str> {
    folder.files.get(layout)?.lines().nth(index)
}

/// Adds the `CouchDB` indexes from the source folder, and from the Go main package or the Java resources inside that folder.
/// If the source folder has no indexes, uses the indexes of the enclosing project.
fn read_source_indexes(
    folder: &Folder,
    chaincode: &mut Chaincode,
    path: &str,
) -> Result<(), Diagnostics> {
    let named = named_prefix(folder);
    let files = folder.files.keys();
    let mut bases: BTreeSet<&str> = files
        .filter_map(|file| Some(file.split_once("META-INF/statedb/")?.0))
        .collect();
    let language = chaincode.source.as_ref().map(|source| source.language);
    let is_java = matches!(language, Some(Language::Maven | Language::Gradle));
    if bases.contains(named) || (is_java && bases.iter().any(|base| base.starts_with(named))) {
        bases.retain(|base| base.starts_with(named));
    }
    let mut others = bases.iter().filter(|base| !is_java && **base != named);
    if let (Some(first), Some(second)) = (others.next(), others.next()) {
        let message = format!(
            "chaincode {}: {first}META-INF and {second}META-INF belong to different main packages",
            chaincode.name
        );
        return Err(refuse_with(
            SOURCE,
            path,
            message,
            "set `source` to the folder of one main package",
        ));
    }
    for base in bases {
        read_indexes(folder, &format!("{base}META-INF/"), chaincode, path)?;
    }
    Ok(())
}

/// Returns the entry's settings for files, collections and indexes.
/// An operation that rewrites the spec needs them, because it cannot derive them from the expanded chaincode.
/// Each folder is replaced by its digest, which the host uses to find the folder.
fn file_keys(entry: &input::Chaincode) -> input::Chaincode {
    let reference = |folder: &Folder| Folder {
        digest: folder.digest.clone(),
        ..Folder::default()
    };
    input::Chaincode {
        source: entry.source.as_ref().map(reference),
        meta_inf: entry.meta_inf.as_ref().map(reference),
        collections_file: entry.collections_file.clone(),
        collections: entry.collections.clone(),
        indexes: entry.indexes.clone(),
        ..input::Chaincode::default()
    }
}

fn source(entry: &input::Chaincode, folder: &Folder, path: &str) -> Result<Source, Diagnostics> {
    let (name, path) = (&entry.name, format!("{path}/{SOURCE}"));
    if entry.image.is_some() {
        let message = format!("chaincode {name} has both `source` and `image`");
        let hint = "remove one of them; to build with another image, set `go`, `node`, `maven` or `gradle` in `services.chaincode.images`";
        return Err(refuse_with(SOURCE, &path, message, hint));
    }
    // Go chaincode may have a package.json for its tools.
    let java_tool = layout_line(folder, JAVA_LAYOUT, 3);
    let language = if java_tool == Some("maven") {
        Language::Maven
    } else if java_tool.is_some() {
        Language::Gradle
    } else if folder.files.contains_key(GO_LAYOUT) {
        Language::GoProject
    } else if folder.files.contains_key(GO_MANIFEST) {
        Language::Go
    } else if folder.files.contains_key(NODE_MANIFEST) {
        Language::Node
    } else if GRADLE_MANIFESTS
        .iter()
        .any(|name| folder.files.contains_key(*name))
    {
        Language::Gradle
    } else if folder.files.contains_key(MAVEN_MANIFEST) {
        Language::Maven
    } else {
        let message = format!(
            "chaincode {name}: the source folder has no {GO_MANIFEST}, {NODE_MANIFEST}, {MAVEN_MANIFEST}, build.gradle or build.gradle.kts"
        );
        let hint = "name a Go module or main package, an npm package, or a Maven or Gradle project; for other languages, build an image";
        return Err(refuse_with(SOURCE, &path, message, hint));
    };
    Ok(Source {
        language,
        digest: folder.digest.clone(),
    })
}

fn read_collections(
    entry: &input::Chaincode,
    chaincode: &mut Chaincode,
    path: &str,
) -> Result<(), Diagnostics> {
    let name = &entry.name;
    let source = entry.source.as_ref();
    let in_source = source.and_then(|folder| {
        let beside = |base: &str| folder.files.get(&format!("{base}{COLLECTIONS_CONFIG}"));
        beside(named_prefix(folder)).or_else(|| beside(layout_line(folder, JAVA_LAYOUT, 2)?))
    });
    let (key, file, text) = match (&entry.collections, &entry.collections_file, in_source) {
        (Some(_), Some(_), _) => {
            let message =
                format!("chaincode {name} has both `collections` and `{COLLECTIONS_FILE}`");
            let path = format!("{path}/{COLLECTIONS_FILE}");
            return Err(refuse_with(
                "collections",
                &path,
                message,
                "remove one of them",
            ));
        }
        (None, Some(text), _) => (COLLECTIONS_FILE, COLLECTIONS_FILE, text),
        (None, None, Some(text)) => (SOURCE, COLLECTIONS_CONFIG, text),
        _ => return Ok(()),
    };
    chaincode.collections = serde_json::from_str::<Vec<Collection>>(text).map_err(|error| {
        let message = format!("chaincode {name}: invalid {file}: {error}");
        refuse("collections", &format!("{path}/{key}"), message)
    })?;
    Ok(())
}

/// Adds the indexes of the `META-INF` folder that is at `prefix` in `folder`. Like a peer, skips the indexes of collections
/// that are not defined.
fn read_indexes(
    folder: &Folder,
    prefix: &str,
    chaincode: &mut Chaincode,
    path: &str,
) -> Result<(), Diagnostics> {
    for (file, text) in &folder.files {
        let location = file.strip_prefix(prefix);
        let Some(location) = location.and_then(|file| file.strip_suffix(".json")) else {
            continue;
        };
        let invalid = |cause: String| {
            let message = format!("chaincode {}: {file}: {cause}", chaincode.name);
            refuse("indexes", path, message)
        };
        let (indexes, name) = match location.split('/').collect::<Vec<_>>().as_slice() {
            ["statedb", "couchdb", "indexes", name] => (&mut chaincode.indexes, *name),
            ["statedb", "couchdb", "collections", owner, "indexes", name] => {
                let mut collections = chaincode.collections.iter_mut();
                match collections.find(|collection| collection.name == *owner) {
                    Some(collection) => (&mut collection.indexes, *name),
                    None => continue,
                }
            }
            ["statedb", ..] => {
                let cause = "an index must be in statedb/couchdb/indexes or statedb/couchdb/collections/NAME/indexes";
                return Err(invalid(cause.to_owned()));
            }
            _ => continue,
        };
        check_index(text.as_bytes()).map_err(|error| invalid(error.to_string()))?;
        let definition = serde_json::from_str(text).map_err(|error| invalid(error.to_string()))?;
        indexes.entry(name.to_owned()).or_insert(definition);
    }
    Ok(())
}
