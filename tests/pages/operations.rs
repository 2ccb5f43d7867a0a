//! Checks each operation that the documentation mentions. The operation must match the descriptor of a built-in plugin.

use std::sync::LazyLock;

use serde_json::Value;

use super::{Page, assert_none, owned, pages, tool};

/// An operation that users run by name.
struct Operation {
    name: String,
    stack: String,
    has_subject: bool,
    /// The JSON schema of the arguments.
    args: Value,
}

/// The operations of all built-in plugins, without hooks. Several plugins can use the same name.
static OPERATIONS: LazyLock<Vec<Operation>> = LazyLock::new(|| {
    let folder = tempfile::tempdir().unwrap();
    let listed = tool(folder.path(), &owned(&["plugin", "list", "-o", "name"]));
    let mut all = Vec::new();
    for plugin in String::from_utf8(listed.stdout).unwrap().lines() {
        let info = tool(
            folder.path(),
            &owned(&["plugin", "info", plugin, "-o", "json"]),
        );
        let info: Value = serde_json::from_slice(&info.stdout).unwrap();
        for operation in info["operations"].as_array().into_iter().flatten() {
            if operation.get("hook").is_none_or(|hook| hook == "") {
                all.push(Operation {
                    name: operation["name"].as_str().unwrap().to_owned(),
                    stack: info["stack"].as_str().unwrap().to_owned(),
                    has_subject: operation["kind"]
                        .as_str()
                        .is_some_and(|kind| !kind.is_empty()),
                    args: operation["args"].clone(),
                });
            }
        }
    }
    all
});

impl Operation {
    /// Checks the subject and the argument names in the words that follow the operation's name.
    fn accepts(&self, words: &[String]) -> Result<(), String> {
        let (mut positional, mut named) = (0, false);
        let mut rest = words.iter();
        while let Some(word) = rest.next() {
            if word.starts_with('-') {
                if !word.contains('=') {
                    rest.next();
                }
            } else if let Some((arg, _)) = word.split_once('=') {
                if self.args["properties"].get(arg).is_none() {
                    return Err(format!("{} has no argument {arg}", self.name));
                }
                named = true;
            } else if word != "..." {
                positional += 1;
            }
        }
        // The user may omit an argument's name in two cases: the argument is marked as positional, or it is the only required argument.
        let one_required = self.args["required"]
            .as_array()
            .is_some_and(|required| required.len() == 1);
        let takes_value = self.args.get("x-chain-positional").is_some() || (one_required && !named);
        let subjects = usize::from(self.has_subject);
        if positional == subjects || (takes_value && positional == subjects + 1) {
            Ok(())
        } else {
            Err(format!(
                "{} does not take {positional} positional arguments",
                self.name
            ))
        }
    }
}

/// Returns the operations of the stack that a page is about, or all operations for a general page.
fn operations_of(page: &Page) -> impl Iterator<Item = &'static Operation> {
    let is_about = |names: &[&str]| names.iter().any(|name| page.path.contains(name));
    let stacks: &[&str] = if is_about(&["fabric"]) {
        &["fabric"]
    } else if is_about(&["cita-cloud", "runner-k8s"]) {
        &["cita-cloud"]
    } else if is_about(&["evm", "besu", "goquorum", "qubernetes"]) {
        &["evm", "quorum"]
    } else {
        &[]
    };
    OPERATIONS
        .iter()
        .filter(move |operation| stacks.is_empty() || stacks.contains(&operation.stack.as_str()))
}

/// Checks the arguments of a `kubectl chain run` command. At least one operation of the page's stack must accept them.
pub fn check(page: &Page, words: &[String]) -> Result<(), String> {
    let Some((name, rest)) = words
        .split_first()
        .filter(|(name, _)| !name.starts_with('-'))
    else {
        return Ok(());
    };
    let mut result = Err(format!("there is no operation {name}"));
    for operation in operations_of(page).filter(|operation| operation.name == *name) {
        if result.is_err() {
            result = if rest == ["--help"] {
                Ok(())
            } else {
                operation.accepts(rest)
            };
        }
    }
    result
}

/// Returns the words of each table row's first cell, if that cell is one code span.
fn first_cells(page: &Page) -> Vec<Vec<String>> {
    let rows = page
        .text
        .lines()
        .filter_map(|line| line.strip_prefix("| `"));
    rows.filter_map(|row| row.split_once("` |"))
        .filter(|(code, _)| !code.contains('`'))
        .map(|(code, _)| code.split_whitespace().map(str::to_owned).collect())
        .collect()
}

#[test]
fn tables_of_operations_are_correct() {
    let (mut checked, mut problems) = (0, Vec::new());
    for page in pages() {
        for cell in first_cells(&page) {
            if operations_of(&page).any(|operation| operation.name == cell[0]) {
                let problem = check(&page, &cell).err();
                problems.extend(
                    problem.map(|problem| format!("{}: {}: {problem}", page.path, cell.join(" "))),
                );
                checked += 1;
            }
        }
    }
    assert_none(&problems);
    assert!(checked >= 40, "checked only {checked} rows");
}

#[test]
fn the_reference_of_each_stack_lists_all_its_operations() {
    let pages = pages();
    let mut problems = Vec::new();
    for name in ["fabric", "evm", "cita-cloud"] {
        let path = format!("docs/reference/{name}.md");
        let page = pages.iter().find(|page| page.path == path).unwrap();
        let cells = first_cells(page);
        assert!(operations_of(page).count() > 0, "{name} has no operations");
        let missing = operations_of(page)
            .filter(|operation| !cells.iter().any(|cell| cell[0] == operation.name));
        problems
            .extend(missing.map(|operation| format!("{path} has no row for {}", operation.name)));
    }
    assert_none(&problems);
}
