//! Checks the documentation against the program: commands, example files, tables of operations, and links.

mod links;
mod operations;
mod workstation_access;

use std::collections::BTreeSet;
use std::num::NonZero;
use std::path::{Path, PathBuf};
use std::process::Output;
use std::sync::Mutex;
use std::sync::atomic::{AtomicUsize, Ordering};

use support::{blocks, chain_file, commands, fenced, provide_chaincode, words};

use crate::support::launcher;
use crate::support::pages as support;

const ROOT: &str = env!("CARGO_MANIFEST_DIR");

/// A text file of the repository.
struct Page {
    /// The path from the root of the repository.
    path: String,
    text: String,
}

/// Returns all text files of the repository, except build output and test fixtures that are not Markdown.
fn text_files() -> Vec<Page> {
    let mut all = Vec::new();
    let mut folders = vec![PathBuf::from(ROOT)];
    while let Some(folder) = folders.pop() {
        for entry in std::fs::read_dir(folder).unwrap().map(Result::unwrap) {
            let full = entry.path();
            let path = full
                .strip_prefix(ROOT)
                .unwrap()
                .to_str()
                .unwrap()
                .to_owned();
            if entry.file_type().unwrap().is_dir() {
                let is_output = path == "dist"
                    || [".git", "target", "node_modules"]
                        .iter()
                        .any(|folder| full.ends_with(folder));
                if !is_output {
                    folders.push(full);
                }
            } else if (is_markdown(&path) || !path.starts_with("tests/fixtures/"))
                && let Ok(text) = std::fs::read_to_string(&full)
            {
                all.push(Page { path, text });
            }
        }
    }
    all.sort_by(|left, right| left.path.cmp(&right.path));
    all
}

fn is_markdown(path: &str) -> bool {
    Path::new(path)
        .extension()
        .is_some_and(|extension| extension == "md")
}

/// Returns the Markdown files below `docs/` and at the top level.
fn pages() -> Vec<Page> {
    let mut all = text_files();
    all.retain(|page| {
        is_markdown(&page.path) && (page.path.starts_with("docs/") || !page.path.contains('/'))
    });
    all
}

fn tool(folder: &Path, words: &[String]) -> Output {
    // Use the same home folder for all commands, so that they share the cache of compiled plugins.
    launcher::command(Path::new(env!("CARGO_TARGET_TMPDIR")).join("pages"))
        .args(words)
        .current_dir(folder)
        .output()
        .unwrap()
}

fn owned(words: &[&str]) -> Vec<String> {
    words.iter().map(|word| (*word).to_owned()).collect()
}

/// Fails with all problems at once.
#[track_caller]
fn assert_none(problems: &[String]) {
    assert!(problems.is_empty(), "\n{}", problems.join("\n"));
}

/// The results of checking commands, shared between threads.
#[derive(Default)]
struct Checker {
    /// The distinct commands that were parsed. Many pages repeat a command.
    parsed: Mutex<BTreeSet<Vec<String>>>,
    rendered: AtomicUsize,
    problems: Mutex<Vec<String>>,
}

impl Checker {
    fn check_page(&self, page: &Page) {
        let folder = tempfile::tempdir().unwrap();
        let folder = folder.path();
        // The commands that were rendered with the current `chain.yaml`.
        let mut done = BTreeSet::new();
        for block in blocks(&page.text) {
            provide_chaincode(folder, &block);
            let mut lines = commands(&block);
            if let Some(file) = chain_file(&block) {
                std::fs::write(folder.join("chain.yaml"), file).unwrap();
                done.clear();
                // Rendering for several clusters needs the addresses that those clusters assign.
                let output = if file.contains("  clusters:") {
                    " -o spec"
                } else {
                    ""
                };
                lines.push(format!("kubectl chain create -f chain.yaml{output}"));
            }
            for line in lines {
                let args = words(folder, &line);
                let mut problems = Vec::new();
                if self.parsed.lock().unwrap().insert(args.clone()) {
                    problems.extend(failure(folder, &with_help(&args)));
                }
                if args[0] == "run" {
                    problems.extend(operations::check(page, &args[1..]).err());
                }
                let is_generated = |name| page.text.contains(&format!("plugin new {name} "));
                let mut pairs = args.windows(2);
                if let Some(offline) = without_cluster(folder, &args)
                    && !pairs.any(|pair| pair[0] == "--stack" && is_generated(&pair[1]))
                    && done.insert(offline.clone())
                {
                    problems.extend(failure(folder, &offline));
                    self.rendered.fetch_add(1, Ordering::Relaxed);
                }
                let located = problems
                    .iter()
                    .map(|problem| format!("{}: {line}\n{problem}", page.path));
                self.problems.lock().unwrap().extend(located);
            }
        }
    }
}

/// Runs the program and returns its error output if it fails.
fn failure(folder: &Path, args: &[String]) -> Option<String> {
    let output = tool(folder, args);
    (!output.status.success()).then(|| String::from_utf8_lossy(&output.stderr).into_owned())
}

/// Adds `--help` as the last flag. The program reports invalid arguments before it prints help.
fn with_help(args: &[String]) -> Vec<String> {
    let before_command = args.iter().take_while(|arg| *arg != "--");
    before_command
        .cloned()
        .chain(["--help".to_owned()])
        .collect()
}

/// Rewrites a command so that it renders its chain without a cluster.
///
/// Returns `None` if the command does not render a chain, or if it needs a file that the documentation page does not provide.
fn without_cluster(folder: &Path, args: &[String]) -> Option<Vec<String>> {
    let writes_folder = args.iter().any(|arg| arg == "--output-dir");
    let is_provided = |file: &str| {
        folder
            .join(file)
            .metadata()
            .is_ok_and(|metadata| metadata.len() > 0)
    };
    let lacks_file = args.windows(2).any(|pair| {
        let is_file = ["-f", "--client-genesis", "--msp-import"].contains(&pair[0].as_str());
        (is_file || pair[1].contains(".wasm")) && !is_provided(&pair[1])
    });
    if lacks_file || !(args[0] == "create" || writes_folder) {
        return None;
    }
    let mut args = args.to_vec();
    args.retain(|arg| arg != "--wait" && !arg.starts_with("--dry-run"));
    if !writes_folder {
        args.push("--dry-run=client".to_owned());
    }
    Some(args)
}

#[test]
fn commands_are_accepted_and_examples_render() {
    let checker = Checker::default();
    let queue = Mutex::new(pages());
    let next = || queue.lock().unwrap().pop();
    std::thread::scope(|scope| {
        for _ in 0..std::thread::available_parallelism().map_or(1, NonZero::get) {
            scope.spawn(|| {
                while let Some(page) = next() {
                    checker.check_page(&page);
                }
            });
        }
    });
    assert_none(&checker.problems.into_inner().unwrap());
    let parsed = checker.parsed.into_inner().unwrap().len();
    let rendered = checker.rendered.into_inner();
    assert!(
        parsed >= 120 && rendered >= 15,
        "parsed {parsed} commands and rendered {rendered} chains"
    );
}

#[test]
fn commands_are_in_blocks_that_a_test_reads() {
    // Other tests run the `console` blocks of these pages.
    let sessions = [
        "README.md",
        "docs/guides/template-plugins.md",
        "docs/guides/write-a-client.md",
        "docs/guides/write-a-plugin.md",
        "docs/guides/write-a-stack.md",
        "docs/guides/write-a-stack-in-rust.md",
    ];
    let mut problems = Vec::new();
    for page in pages() {
        for (language, code) in fenced(&page.text) {
            let is_read = match language {
                // Also check `text` blocks, because the program output in them can contain suggested commands.
                "sh" | "text" => true,
                "console" => sessions.contains(&page.path.as_str()),
                _ => false,
            };
            if !is_read && !commands(&code.replace("$ ", "")).is_empty() {
                problems.push(format!("{}: use an `sh` block for:\n{code}", page.path));
            }
        }
    }
    assert_none(&problems);
}

#[test]
fn the_architecture_page_names_existing_files_and_every_crate() {
    let root = Path::new(env!("CARGO_MANIFEST_DIR"));
    let page = std::fs::read_to_string(root.join("docs/contributing/architecture.md")).unwrap();
    let mut named = 0;
    for row in page.lines().filter(|line| line.starts_with('|')) {
        // Remember the folder of the last path, because a bare file name refers to that folder. For example, `merge.rs` after
        // `manifest/assemble.rs` means `manifest/merge.rs`.
        let mut folder = PathBuf::new();
        for code in row.split('`').skip(1).step_by(2) {
            let is_path = code.contains('/')
                || Path::new(code)
                    .extension()
                    .is_some_and(|extension| extension == "rs");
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
    for group in ["host", "sdk/libs", "cita-cloud", "fabric", "quorum"] {
        for folder in std::fs::read_dir(root.join("crates").join(group)).unwrap() {
            let name = folder.unwrap().file_name().into_string().unwrap();
            assert!(page.contains(&format!("`{name}`")), "{group}/{name}");
        }
    }
}
