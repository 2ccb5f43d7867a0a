//! The commands of the pages below `docs/`: the tool takes each of them as it stands there, operations and their arguments
//! are those that plugins have, and what can be created without a cluster is.
#![allow(
    missing_docs,
    clippy::unwrap_used,
    clippy::indexing_slicing,
    clippy::panic
)]

#[path = "support/pages.rs"]
mod support;

use std::collections::BTreeMap;
use std::path::{Path, PathBuf};
use std::process::{Command, Output, Stdio};
use std::sync::LazyLock;

use serde_json::Value;
use support::{blocks, chain_file, commands, words};

/// An operation of a plugin that is run by name.
struct Operation {
    plugin: String,
    /// Whether it is about somebody in the chain.
    has_subject: bool,
    args: Vec<String>,
    /// Whether one of them is needed, and no other: it may stand without its name.
    one_needed: bool,
    /// Whether an optional one may stand without its name.
    has_positional: bool,
}

/// A page, and a folder in which its commands run.
struct Page {
    name: String,
    text: String,
    folder: tempfile::TempDir,
}

fn tool(folder: &Path, words: &[String]) -> Output {
    Command::new(assert_cmd::cargo::cargo_bin("kubectl-chain"))
        .args(words)
        .current_dir(folder)
        // One for all: what is compiled once stays compiled.
        .env("HOME", Path::new(env!("CARGO_TARGET_TMPDIR")).join("pages"))
        .env("KUBECONFIG", folder.join("none"))
        .env_remove("XDG_CACHE_HOME")
        .env_remove("XDG_CONFIG_HOME")
        .stdin(Stdio::null())
        .output()
        .unwrap()
}

/// Runs the tool; what it says, when it fails.
fn refused(folder: &Path, words: &[String]) -> Option<String> {
    let output = tool(folder, words);
    let said = String::from_utf8_lossy(&output.stderr).into_owned();
    (!output.status.success()).then_some(said)
}

fn owned(words: &[&str]) -> Vec<String> {
    words.iter().map(|it| (*it).to_owned()).collect()
}

/// All operations of built-in plugins that are run by name, by that name. Several plugins may use one name.
static OPERATIONS: LazyLock<BTreeMap<String, Vec<Operation>>> = LazyLock::new(|| {
    let folder = tempfile::tempdir().unwrap();
    let folder = folder.path();
    let listed = tool(folder, &owned(&["plugin", "list", "-o", "name"]));
    let mut all: BTreeMap<String, Vec<Operation>> = BTreeMap::new();
    for plugin in String::from_utf8(listed.stdout).unwrap().lines() {
        let told = tool(folder, &owned(&["plugin", "info", plugin, "-o", "json"]));
        let told: Value = serde_json::from_slice(&told.stdout).unwrap();
        for it in told["operations"].as_array().into_iter().flatten() {
            if it.get("hook").is_some_and(|hook| hook != "") {
                continue;
            }
            let args = it["args"]["properties"].as_object();
            let operation = Operation {
                plugin: plugin.to_owned(),
                has_subject: it["kind"].as_str().is_some_and(|kind| !kind.is_empty()),
                args: args.map_or_else(Vec::new, |it| it.keys().cloned().collect()),
                has_positional: it["args"].get("x-chain-positional").is_some(),
                one_needed: it["args"]["required"]
                    .as_array()
                    .is_some_and(|all| all.len() == 1),
            };
            let name = it["name"].as_str().unwrap().to_owned();
            all.entry(name).or_default().push(operation);
        }
    }
    all
});

fn pages() -> Vec<Page> {
    let folder = Path::new(env!("CARGO_MANIFEST_DIR")).join("docs");
    let mut paths: Vec<PathBuf> = std::fs::read_dir(folder)
        .unwrap()
        .map(|it| it.unwrap().path())
        .filter(|it| it.is_file())
        .collect();
    paths.sort();
    paths
        .into_iter()
        .map(|path| Page {
            name: path.file_name().unwrap().to_string_lossy().into_owned(),
            text: std::fs::read_to_string(path).unwrap(),
            folder: tempfile::tempdir().unwrap(),
        })
        .collect()
}

impl Page {
    /// The first cells of tables that are one piece of code, and the words in it.
    fn rows(&self) -> Vec<Vec<String>> {
        let cells = self.text.lines().filter_map(|it| it.strip_prefix("| `"));
        cells
            .filter_map(|it| it.split_once("` |"))
            .map(|(code, _)| code.split_whitespace().map(str::to_owned).collect())
            .collect()
    }

    /// An operation is one that there is, with a subject where it needs one, and with arguments that it takes.
    fn judge(&self, words: &[String]) {
        let said = words.join(" ");
        let (mut subjects, mut named) = (0, false);
        let mut rest = words.iter();
        let Some(name) = rest.next() else {
            return;
        };
        let candidates = OPERATIONS
            .get(name)
            .unwrap_or_else(|| panic!("{}: there is no operation {name}: {said}", self.name));
        // A page about a stack means the operation of that stack's own plugin.
        let mut own = candidates.iter();
        let own = own.find(|operation| self.name.starts_with(&operation.plugin));
        let operation = own.or(candidates.last()).unwrap();
        while let Some(word) = rest.next() {
            if word.starts_with("--") {
                rest.next();
            } else if let Some((arg, _)) = word.split_once('=') {
                let known = operation.args.iter().any(|it| it == arg);
                assert!(known, "{}: {name} takes no {arg}: {said}", self.name);
                named = true;
            } else if word != "..." {
                subjects += 1;
            }
        }
        let wanted = usize::from(operation.has_subject);
        let takes_one_more = operation.has_positional || (operation.one_needed && !named);
        let fits = subjects == wanted || (takes_one_more && subjects == wanted + 1);
        assert!(fits, "{}: {subjects} subjects of {said}", self.name);
    }
}

#[test]
fn commands_of_the_pages_are_taken_as_they_stand() {
    let (mut taken, mut created) = (0, 0);
    for page in pages() {
        for block in blocks(&page.text) {
            let folder = page.folder.path();
            if let Some(file) = chain_file(&block) {
                std::fs::write(folder.join("chain.yaml"), file).unwrap();
            }
            for line in commands(&block) {
                let mut said = words(folder, &line);
                // A plugin that the reader has made, and names that the reader gives.
                if said[0] == "create" && line.contains(".wasm") {
                    continue;
                }
                for word in &mut said {
                    if word == "NAME" {
                        "demo".clone_into(word);
                    }
                }
                // Whatever is wrong with a word is told before help is.
                let mut asked = said.clone();
                asked.push("--help".to_owned());
                let refusal = refused(folder, &asked);
                assert_eq!(refusal, None, "{}: {line}", page.name);
                taken += 1;
                if said[0] == "run" {
                    page.judge(&said[1..]);
                }
                let file = said
                    .iter()
                    .position(|it| it == "-f")
                    .map(|it| &said[it + 1]);
                let there =
                    |file: &String| folder.join(file).metadata().is_ok_and(|it| it.len() > 0);
                let writes_folder = said.iter().any(|it| it == "--output-dir");
                if (said[0] == "create" || writes_folder) && file.is_none_or(there) {
                    said.retain(|it| it != "--wait" && it != "--dry-run=client");
                    if !writes_folder {
                        said.push("--dry-run=client".to_owned());
                    }
                    let refusal = refused(folder, &said);
                    assert_eq!(refusal, None, "{}: {line}", page.name);
                    created += 1;
                }
            }
        }
    }
    assert!(taken >= 40 && created >= 8, "{taken} {created}");
}

#[test]
fn tables_of_operations_are_true_and_whole() {
    let mut judged = 0;
    for page in pages() {
        for row in page.rows() {
            if OPERATIONS.contains_key(&row[0]) {
                page.judge(&row);
                judged += 1;
            }
        }
        let all = OPERATIONS.iter();
        for (name, operation) in all.flat_map(|(name, all)| all.iter().map(move |it| (name, it))) {
            let told = match page.name.as_str() {
                "fabric.md" if operation.plugin == "fabric" => {
                    page.rows().iter().any(|it| it[0] == *name)
                }
                "quorum.md"
                    if ["quorum", "goquorum", "raft"].contains(&operation.plugin.as_str()) =>
                {
                    page.text.contains(name)
                }
                _ => true,
            };
            assert!(told, "{} says nothing of {name}", page.name);
        }
    }
    assert!(judged >= 27, "{judged}");
}

#[test]
fn files_and_crates_that_the_architecture_names_are_there() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let page = std::fs::read_to_string(root.join("docs/architecture.md")).unwrap();
    let mut named = 0;
    for row in page.lines().filter(|it| it.starts_with('|')) {
        // `merge.rs` after `src/manifest/assemble.rs` lies beside it.
        let mut folder = PathBuf::new();
        for code in row.split('`').skip(1).step_by(2) {
            let is_path =
                code.contains('/') || Path::new(code).extension().is_some_and(|it| it == "rs");
            if !is_path || code.contains(['<', ' ']) {
                continue;
            }
            let path = if code.contains('/') && root.join(code.split('/').next().unwrap()).exists()
            {
                PathBuf::from(code)
            } else {
                folder.join(code)
            };
            assert!(root.join(&path).exists(), "{}: {row}", path.display());
            folder = path.parent().unwrap().to_path_buf();
            named += 1;
        }
    }
    assert!(named >= 20, "{named}");
    for folder in std::fs::read_dir(root.join("crates")).unwrap() {
        let name = folder.unwrap().file_name().into_string().unwrap();
        assert!(page.contains(&format!("`{name}`")), "crates/{name}");
    }
}
