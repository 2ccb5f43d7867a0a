//! Plugins for tests: the sample plugins, built as their author would build them, and hostile plugins.

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::sync::{Arc, LazyLock, OnceLock};
use std::time::Duration;

use chain_plugin_toolchain::{CONTRACT_VERSION, component, guest, index, section};
use chain_runtime::{Plugin, Runtime};
use sha2::{Digest as _, Sha256};

/// The sample plugins, or their sources as they were written for version 1.0 of the SDK, with other names for stack, roles,
/// plugins, containers and kinds. Tests that pass with both show that the host does not depend on these names, and that what
/// third parties wrote still builds and runs.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum SampleNames {
    /// As they lie in `sample-plugins`.
    Pebble,
    /// The older ones, renamed: `tests/fixtures/sdk-1.0`.
    Renamed,
    /// The older ones, with names that later hosts use too.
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
    /// A text with the names of the sample plugins replaced by those of this copy.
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

    /// The component of a sample plugin, by its name in `sample-plugins`.
    pub fn plugin(self, name: &str) -> PathBuf {
        built(self).join(format!("{}.wasm", self.translate(name)))
    }
}

/// The runtime of a test binary. Its cache of compiled code is below `target`, and not the user's own.
pub fn runtime() -> Runtime {
    static RUNTIME: LazyLock<Runtime> = LazyLock::new(|| {
        Runtime::new()
            .unwrap()
            .with_cache(target().join("sample-plugins/cache"))
    });
    RUNTIME.clone()
}

/// The same runtime, but each call may take only one second.
pub fn runtime_with_short_timeout() -> Runtime {
    runtime().with_max_call_time(Duration::from_secs(1))
}

/// A hostile plugin of `tests/fixtures/hostile`, loaded.
pub fn hostile(name: &str) -> Arc<Plugin> {
    Arc::new(Plugin::from_component(&format!("{name}.wasm"), hostile_component(name)).unwrap())
}

/// The component of a hostile plugin of `tests/fixtures/hostile`. A core module is wrapped as `plugin build` does; a component only
/// gets the custom sections of a plugin.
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

/// The component of `tests/fixtures/mistakes`: a plugin for the stack of the sample plugins that makes the mistake which its
/// option `mistake` names.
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

/// The folder with the built sample plugins. They are built once in each test binary; cargo compiles only what changed.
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
                let older = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/fixtures/sdk-1.0");
                rename(&older, &copy, words);
                copy
            }
        };
        let more = (words == SampleNames::Renamed).then_some("plain_client");
        let crates: Vec<PathBuf> = ["pebble", "pebble_talker", "pebble_chorus"]
            .into_iter()
            .chain(more)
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
            // These two paths only select the flags that remove local paths from a module.
            root: folder.clone(),
            sdk: Some(Path::new(env!("CARGO_MANIFEST_DIR")).join("crates/sdk")),
            ..guest::find(path).unwrap()
        })
        .collect();
    // Two workspaces have a crate of the same name, whose modules overwrite each other.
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

/// Wraps a module into a component. That compiles it, so the result is kept until the module or the toolchain changes.
fn componentize_once(name: &str, module: &[u8]) -> Vec<u8> {
    // The fingerprint of any built-in plugin covers the source of the toolchain.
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

/// The `CARGO_TARGET_DIR` for tests that run cargo in a plugin project, so that they share compiled dependencies.
pub fn project_target() -> PathBuf {
    target().join("sample-plugins/target")
}

/// The build folder of the tests.
pub fn target() -> &'static Path {
    Path::new(env!("CARGO_TARGET_TMPDIR")).parent().unwrap()
}

/// Copies a workspace with all names replaced, in the files and in their paths. Only files that differ are written, so cargo
/// compiles only what changed.
fn rename(from: &Path, to: &Path, words: SampleNames) {
    let sdk = Path::new(env!("CARGO_MANIFEST_DIR")).join("plugins/sdk");
    let mut copied = BTreeMap::new();
    collect(from, Path::new(""), &mut copied);
    for (path, text) in copied {
        let text = words
            .translate(&text)
            .replace("../plugins/sdk", sdk.to_str().unwrap());
        put(&to.join(words.translate(&path)), text.as_bytes());
    }
}

/// The texts of all files below a folder, by their paths in it, without hidden ones and what cargo built.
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
