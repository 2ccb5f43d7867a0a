//! Plugins for tests: the sample plugins, built as their author would build them, and hostile plugins.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock, OnceLock};
use std::time::Duration;

use chain_plugin_toolchain::{CONTRACT_VERSION, component, guest, index, section};
use chain_runtime::{Plugin, Runtime};
use sha2::{Digest as _, Sha256};

/// Selects a variant of the sample plugins. The variants have different names for the stack, roles, plugins, containers and kinds, so a
/// test that passes with each of them shows that the host does not depend on these names.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SampleNames {
    /// The sources in `sample-plugins`.
    Pebble,
    /// The same sources, renamed.
    Renamed,
    /// The same sources, with names that the host also uses.
    Colliding,
}

/// The names in the sample plugins, and the names that replace them in the copy.
const RENAMES: [(&str, &str); 5] = [
    ("pebble", "driftwood"),
    ("talker", "scribe"),
    ("chorus", "quarrel"),
    ("circle", "hamlet"),
    ("Pebble", "Driftwood"),
];

impl SampleNames {
    /// Replaces the sample plugins' names in `text` with this variant's names.
    pub fn translate(self, text: &str) -> String {
        let renames: &[_] = match self {
            Self::Pebble => &[],
            Self::Renamed => &RENAMES,
            Self::Colliding => &[
                ("pebble", "shoal"),
                ("talker", "platform"),
                ("chorus", "addon"),
                ("circle", "addon"),
            ],
        };
        renames
            .iter()
            .fold(text.to_owned(), |text, (from, to)| text.replace(from, to))
    }

    /// Returns the path of a sample plugin's component, given its name in `sample-plugins`.
    pub fn plugin(self, name: &str) -> PathBuf {
        built(self).join(format!("{}.wasm", self.translate(name)))
    }
}

/// Returns the sample `plain_client`, as built from the SDK of release 0.1.0 (commit 22a52ba). Never rebuild it: it shows that old
/// components still run.
pub fn first_release_client() -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/contract-1.0/plain_client.wasm")
}

/// Returns the runtime that a test binary shares. It caches compiled code under `target`, not in the user's cache.
pub fn runtime() -> Runtime {
    static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| {
        Runtime::new()
            .unwrap()
            .with_cache(target().join("sample-plugins/cache"))
    });
    RUNTIME.clone()
}

/// Returns the shared runtime with a one-second timeout per call.
pub fn runtime_with_short_timeout() -> Runtime {
    runtime().with_max_call_time(Duration::from_secs(1))
}

/// Loads a hostile plugin from `tests/fixtures/hostile`.
pub fn hostile(name: &str) -> Arc<Plugin> {
    Arc::new(Plugin::from_component(&format!("{name}.wasm"), hostile_component(name)).unwrap())
}

/// Builds the component of a hostile plugin from `tests/fixtures/hostile`. If the fixture is a core module, wraps it as `plugin build`
/// does. If the fixture is already a component, only adds the plugin's custom sections.
pub fn hostile_component(name: &str) -> Vec<u8> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/hostile");
    let read = |name: &str| std::fs::read_to_string(folder.join(name)).unwrap();
    let text = read(&format!("{name}.wat")).replace("(;common;)", &read("common.wat"));
    let binary = wat::parse_str(&text).unwrap_or_else(|fault| panic!("{name}.wat: {fault}"));
    if text.contains("(component") {
        with_plugin_sections(binary, CONTRACT_VERSION, r#"{"name": "hostile"}"#)
    } else {
        component::componentize(name, &binary).unwrap()
    }
}

/// Builds the plugin in `tests/fixtures/mistakes`, which belongs to the sample stack. The plugin makes a mistake on purpose, and its
/// `mistake` option selects which one.
pub fn mistakes() -> &'static Path {
    static BUILT: OnceLock<PathBuf> = OnceLock::new();
    BUILT.get_or_init(|| {
        let home = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/mistakes");
        let folder = target().join("sample-plugins");
        build_plugins(&[home], &folder);
        folder.join("mistakes.wasm")
    })
}

/// Adds the two custom sections of a plugin to a component.
pub fn with_plugin_sections(
    mut component: Vec<u8>,
    version: (u16, u16, u16),
    descriptor: &str,
) -> Vec<u8> {
    let numbers: Vec<u8> = [version.0, version.1, version.2]
        .iter()
        .flat_map(|number| number.to_be_bytes())
        .collect();
    section::append(&mut component, section::CONTRACT, &numbers);
    section::append(&mut component, section::DESCRIPTOR, descriptor.as_bytes());
    component
}

/// Builds the sample plugins once per test binary, and returns their folder. Cargo recompiles only what changed.
fn built(words: SampleNames) -> &'static Path {
    static BUILT: [OnceLock<PathBuf>; 3] = [const { OnceLock::new() }; 3];
    BUILT[words as usize].get_or_init(|| {
        let home = Path::new(env!("CARGO_MANIFEST_DIR")).join("sample-plugins");
        let out = target()
            .join("sample-plugins")
            .join(words.translate("pebble"));
        let workspace = match words {
            SampleNames::Pebble => home,
            SampleNames::Renamed | SampleNames::Colliding => {
                let copy = out.join("source");
                rename(&home, &copy, words);
                copy
            }
        };
        let crates: Vec<PathBuf> = ["pebble", "pebble_talker", "pebble_chorus"]
            .into_iter()
            .map(|name| workspace.join(words.translate(name)))
            .collect();
        build_plugins(&crates, &out);
        out
    })
}

/// Builds plugin crates of one workspace, and writes each component to `out` as `<package>.wasm`.
///
/// All workspaces share one build folder and one set of compiler flags, so their common dependencies are compiled only once.
pub fn build_plugins(crates: &[PathBuf], out: &Path) {
    let folder = target().join("sample-plugins/guests");
    let guests: Vec<guest::Guest> = crates
        .iter()
        .map(|path| guest::Guest {
            // Use the same two paths for all plugins. They affect only the compiler flags that remove local paths from a module.
            root: folder.clone(),
            sdk: Some(Path::new(env!("CARGO_MANIFEST_DIR")).join("crates/sdk")),
            ..guest::find(path).unwrap()
        })
        .collect();
    // Two workspaces have a crate with the same name. Take a lock, so that their modules do not overwrite each other.
    let lock = std::fs::File::create(target().join("test-plugins.lock")).unwrap();
    lock.lock().unwrap();
    let paths = guest::build(&guests, Some(&folder)).unwrap();
    let modules: Vec<Vec<u8>> = paths
        .iter()
        .map(|path| std::fs::read(path).unwrap())
        .collect();
    drop(lock);
    for (guest, module) in guests.iter().zip(modules) {
        let path = out.join(format!("{}.wasm", guest.package));
        put(&path, &componentize_once(&guest.package, &module));
    }
}

/// Wraps a module into a component. Wrapping compiles the module, so the result is cached until the module or the toolchain changes.
fn componentize_once(name: &str, module: &[u8]) -> Vec<u8> {
    // Use the fingerprint of a built-in plugin in the cache key, because that fingerprint changes whenever the toolchain's source changes.
    let built_in =
        index::read(&Path::new(env!("CARGO_MANIFEST_DIR")).join("target/builtins")).unwrap();
    let key =
        Sha256::new_with_prefix(&built_in[index::TEMPLATE_ENGINE].fingerprint).chain_update(module);
    let path = target()
        .join("sample-plugins/components")
        .join(hex::encode(key.finalize()));
    std::fs::read(&path).unwrap_or_else(|_| {
        let component = component::componentize(name, module).unwrap();
        put(&path, &component);
        component
    })
}

/// Returns the `CARGO_TARGET_DIR` for tests that run cargo in a plugin project, so that they share compiled dependencies.
pub fn project_target() -> PathBuf {
    target().join("sample-plugins/target")
}

/// Returns Cargo's target folder.
pub fn target() -> &'static Path {
    Path::new(env!("CARGO_TARGET_TMPDIR")).parent().unwrap()
}

/// Copies a workspace with all names replaced, in the files and in their paths. Only files that differ are written, so cargo
/// compiles only what changed.
fn rename(from: &Path, to: &Path, words: SampleNames) {
    let sdk = Path::new(env!("CARGO_MANIFEST_DIR")).join("crates/sdk");
    let mut copied = BTreeMap::new();
    collect(from, Path::new(""), &mut copied);
    copied.retain(|path, _| {
        ["Cargo.", "pebble", "plain_client"]
            .iter()
            .any(|start| path.starts_with(start))
    });
    for (path, text) in copied {
        let text = words
            .translate(&text)
            .replace("../crates/sdk", sdk.to_str().unwrap());
        put(&to.join(words.translate(&path)), text.as_bytes());
    }
}

/// Collects the text of all files under a folder, by relative path. Skips hidden files and `target`.
pub fn collect(root: &Path, below: &Path, into: &mut BTreeMap<String, String>) {
    for entry in std::fs::read_dir(root.join(below)).unwrap() {
        let entry = entry.unwrap();
        let path = below.join(entry.file_name());
        let name = entry.file_name().to_string_lossy().into_owned();
        if name == "target" || name.starts_with('.') {
            continue;
        }
        if entry.file_type().unwrap().is_dir() {
            collect(root, &path, into);
        } else {
            let text = std::fs::read_to_string(entry.path()).unwrap();
            into.insert(path.to_str().unwrap().to_owned(), text);
        }
    }
}

/// Writes a file atomically if its content differs: several test binaries may write it at the same time.
pub fn put(path: &Path, bytes: &[u8]) {
    if std::fs::read(path).is_ok_and(|old| old == bytes) {
        return;
    }
    let folder = path.parent().unwrap();
    std::fs::create_dir_all(folder).unwrap();
    let file = tempfile::NamedTempFile::new_in(folder).unwrap();
    std::fs::write(file.path(), bytes).unwrap();
    file.persist(path).unwrap();
}
