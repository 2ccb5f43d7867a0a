//! The YAML reader.

use plugin_yaml::{MAX_DEPTH, MAX_NODES, Node, mend};
use serde_json::Value;

use crate::{Parser, check_text, text_seeds};

/// Checks three properties of the YAML reader. Parsed documents stay within the reader's limits. Reported positions are inside the text.
/// Values are unchanged after they are written as JSON and parsed again.
pub const YAML: Parser = Parser {
    seeds: || {
        text_seeds(&[
            "name: demo\nnodes: 4 # count\nversion: 2.10\naddress: 0x00ff\nfast: yes\nempty: ~\n",
            "late: *base\nbase: &base {a: 1, b: [x, \"y\\n\", 'z']}\nnode:\n  <<: *base\n  a: 1_000\n",
            "---\n- |\n  literal\n- >-\n  folded\n  text\n---\n? key\n: !include file\n...\n",
            "名前: 値：　値\r\nlist:\r\n- “quoted”\r\n",
        ])
    },
    check: |input| check_text(input, check),
};

fn check(text: &str) -> bool {
    let lines = text.matches(['\n', '\r']).count() + 2;
    let documents = match Node::documents(text) {
        Ok(documents) => documents,
        Err(error) => {
            assert!((1..=lines).contains(&error.mark.line), "{error}");
            return false;
        }
    };
    assert_eq!(Node::parse(text).is_ok(), documents.len() <= 1);
    for document in &documents {
        assert!(count_nodes(document, 0, lines) <= MAX_NODES);
        // The typed readers may fail, but must not panic.
        drop((document.read::<Value>(), document.words()));
        let json = document.json();
        assert_eq!(Node::of_json(&json).json(), json);
        assert_eq!(Node::parse(&to_yaml(&json)).unwrap().json(), json);
    }
    true
}

/// Counts the nodes of a tree, and checks the depth and the position of each.
fn count_nodes(node: &Node, depth: usize, lines: usize) -> usize {
    assert!(depth <= MAX_DEPTH);
    assert!((1..=lines).contains(&node.mark.line));
    let values = node.entries().iter().map(|entry| &entry.value);
    let children = node.items().iter().chain(values);
    1 + children
        .map(|child| count_nodes(child, depth + 1, lines))
        .sum::<usize>()
}

/// Writes JSON, and escapes the characters that YAML may not accept literally.
fn to_yaml(json: &Value) -> String {
    let escape = |character: char| match character {
        ' '..='~' => character.to_string(),
        _ => format!("\\U{:08x}", u32::from(character)),
    };
    json.to_string().chars().map(escape).collect()
}

/// Checks that repairing a YAML text keeps the number of lines, and every ASCII letter and digit. The check reports an input as accepted if
/// the repair changed it.
pub const YAML_REPAIR: Parser = Parser {
    seeds: || {
        text_seeds(&[
            "name:\u{a0}“demo”\n",
            "a:\n\tb:\n\t\t- 1\n",
            "\u{feff}a: [‘x’,\u{3000}\"y\u{200b}\"]\nb: |\n  z\u{a0}z\n",
        ])
    },
    check: |input| {
        check_text(input, |text| {
            let content =
                |text: &str| text.replace(|c: char| !c.is_ascii_alphanumeric() && c != '\n', "");
            let repaired = mend(text);
            assert_eq!(content(&repaired), content(text));
            repaired != text
        })
    },
};
