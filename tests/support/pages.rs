//! Extracts commands and files from documentation pages, for the tests that run them.

use std::path::Path;
use std::process::Command;

/// Returns the language and the content of each fenced code block, without the indentation of the fence.
pub fn fenced(page: &str) -> Vec<(&str, String)> {
    let mut all = Vec::new();
    let mut lines = page.lines();
    while let Some(opening) = lines.next() {
        let Some(language) = opening.trim_start().strip_prefix("```") else {
            continue;
        };
        let indentation = opening.split('`').next().unwrap();
        let mut code = String::new();
        for line in lines.by_ref().take_while(|line| line.trim() != "```") {
            code.push_str(line.strip_prefix(indentation).unwrap_or(line));
            code.push('\n');
        }
        all.push((language, code));
    }
    all
}

/// Returns the `sh` and `yaml` blocks, which a reader pastes or saves.
pub fn blocks(page: &str) -> Vec<String> {
    fenced(page)
        .into_iter()
        .filter(|(language, _)| ["sh", "yaml"].contains(language))
        .map(|(_, code)| code)
        .collect()
}

/// Returns the block if it is a complete `chain.yaml`.
pub fn chain_file(block: &str) -> Option<&str> {
    block.starts_with("# chain.yaml\n").then_some(block)
}

/// Creates a minimal Go chaincode in each folder that a block names, such as `./chaincode-go`.
///
/// Readers have these folders from their own project or from `fabric-samples`.
pub fn provide_chaincode(folder: &Path, block: &str) {
    let paths = block
        .split(|character: char| character.is_whitespace() || "=,}".contains(character))
        .filter(|word| word.starts_with("./") && word.ends_with("chaincode-go"));
    for source in paths.map(|path| folder.join(path)) {
        std::fs::create_dir_all(&source).unwrap();
        std::fs::write(source.join("go.mod"), "module example.com/chaincode\n").unwrap();
        std::fs::write(source.join("main.go"), "package main\n").unwrap();
    }
}

/// Returns the `kubectl chain` commands in a block, including their continuation lines.
pub fn commands(block: &str) -> Vec<String> {
    let joined = block.replace("\\\n", " ");
    let mut lines = joined.lines().map(str::trim_start);
    let mut all = Vec::new();
    while let Some(line) = lines.next() {
        if !line.starts_with("kubectl chain ") {
            continue;
        }
        let mut command = line.to_owned();
        // Also include the following lines if this line opens a quoted script. The command continues until the closing quote.
        if line.ends_with(" '") {
            for next in lines.by_ref() {
                command.push('\n');
                command.push_str(next);
                if next.contains('\'') {
                    break;
                }
            }
        }
        all.push(command);
    }
    all
}

/// Returns the arguments after `kubectl chain`, as bash splits them in `folder`. The rest of a pipeline is not run.
pub fn words(folder: &Path, line: &str) -> Vec<String> {
    let split = r#"kubectl() { shift; printf '%s\0' "$@" >&9; }"#;
    let line = line.split(" | ").next().unwrap();
    // If the command redirects its output to a file, create the file's folder. The page assumes that this folder exists.
    if let Some((_, target)) = line.rsplit_once(" > ") {
        let file = target.split_whitespace().next().unwrap();
        std::fs::create_dir_all(folder.join(file).parent().unwrap()).unwrap();
    }
    let output = Command::new("bash")
        .args(["-c", &format!("exec 9>&1 1>/dev/null\n{split}\n{line}")])
        .current_dir(folder)
        .output()
        .unwrap();
    assert!(output.status.success(), "{line}: {output:?}");
    let text = String::from_utf8(output.stdout).unwrap();
    text.split_terminator('\0').map(str::to_owned).collect()
}
