//! Tests for scalar text, source positions, and files that must be rejected.

use super::*;
use serde_json::json;

fn parse(text: &str) -> Node {
    Node::parse(text).unwrap()
}

fn refused(text: &str) -> String {
    Node::parse(text).unwrap_err().to_string()
}

#[test]
fn scalars_keep_their_text() {
    let node = parse("a: 0x0784\nb: 2.10\nc: \"yes\"\nd: 1e400\n");
    let text = |key: &str| node.get(key).unwrap().text().unwrap().to_owned();
    assert_eq!((text("a"), text("b")), ("0x0784".into(), "2.10".into()));
    assert_eq!(node.get("c").unwrap().boolean(), None);
    assert_eq!(
        node.json(),
        json!({"a": "0x0784", "b": "2.10", "c": "yes", "d": "1e400"})
    );
}

#[test]
fn types_are_read_on_demand() {
    let node = parse("{n: 10, q: '10', x: 0x10, o: 010, y: yes, f: off, e: , t: ~}");
    let number = |key: &str| node.get(key).unwrap().number();
    assert_eq!(
        [number("n"), number("q"), number("x"), number("o")],
        [Some(10), Some(10), Some(16), None]
    );
    assert_eq!(node.get("y").unwrap().boolean(), Some(true));
    assert_eq!(node.get("f").unwrap().boolean(), Some(false));
    assert!(node.get("e").unwrap().is_null() && node.get("t").unwrap().is_null());
    assert!(parse("").is_null());
}

#[test]
fn anchors_and_merge_keys_work() {
    let node = parse(
        "base: &b {x: 1, y: 2}\nmore: &m {y: 9, z: 4}\nmade: {<<: [*b, *m], z: 3}\nlist: [*b]\n",
    );
    assert_eq!(
        node.get("made").unwrap().json(),
        json!({"x": 1, "y": 2, "z": 3})
    );
    assert_eq!(node.get("list").unwrap().json(), json!([{"x": 1, "y": 2}]));
    assert_eq!(parse("{'<<': 1}").json(), json!({"<<": 1}));
    assert_eq!(parse("a: {<<: , x: 1}").json(), json!({"a": {"x": 1}}));
}

#[test]
fn a_place_is_that_of_what_was_written() {
    let node = parse("base: &b\n  x: {deep: 1}\nmade:\n  <<: *b\n  y: *b\nlist:\n  - *b\n");
    let mark = |line, column| Mark { line, column };
    let made = node.get("made").unwrap();
    let marks: Vec<(&str, Mark)> = made
        .entries()
        .iter()
        .map(|entry| (entry.key.as_str(), entry.mark))
        .collect();
    assert_eq!(marks, [("y", mark(5, 3)), ("x", mark(2, 3))]);
    let deep = &made.get("x").unwrap().entries()[0];
    assert_eq!(deep.mark, mark(2, 7));
    assert_eq!(
        node.get("list").unwrap().items()[0].entries()[0].mark,
        mark(2, 3)
    );
}

#[test]
fn an_alias_may_stand_before_its_anchor() {
    let node = parse(
        "use: {<<: *base, list: [*one, *two]}\nbase: &base {a: 1, b: *two}\nall:\n  - &one x\n  - &two {c: *one}\n",
    );
    assert_eq!(
        node.json(),
        json!({
            "use": {"list": ["x", {"c": "x"}], "a": 1, "b": {"c": "x"}},
            "base": {"a": 1, "b": {"c": "x"}},
            "all": ["x", {"c": "x"}],
        })
    );
    // An aliased node keeps its original position, and all its uses share one node.
    let made = node.get("use").unwrap();
    assert_eq!(
        made.entries()[1].mark,
        Mark {
            line: 2,
            column: 14
        }
    );
    let (one, other) = (
        made.get("b").unwrap(),
        node.get("base").unwrap().get("b").unwrap(),
    );
    assert!(std::ptr::eq(one, other));
    // An alias refers to an earlier anchor if there is one. If the alias precedes all anchors with its name, it refers to the last of
    // them, as in Go.
    let node = parse("x: &a 1\ny: *a\nz: &a 2\nearly: *b\np: &b 3\nq: &b 4\n");
    assert_eq!(node.get("y").unwrap().number(), Some(1));
    assert_eq!(node.get("early").unwrap().number(), Some(4));
}

#[test]
fn empty_documents_say_nothing() {
    for text in [
        "a: 1\n---\n",
        "---\na: 1\n...\n",
        "---\n---\n# nothing\n---\na: 1\n---\n~\n---\n",
        "%YAML 1.1\n---\na: 1\n",
        "a: 1\n...\n# the end\n",
    ] {
        assert_eq!(parse(text).json(), json!({"a": 1}), "{text}");
    }
    assert_eq!(Node::documents("a: 1\n---\n---\nb: 2\n").unwrap().len(), 2);
    assert!(parse("---\n...\n").is_null());
}

#[test]
fn tags_of_yaml_are_types_and_others_are_known() {
    let node =
        parse("a: !!str 12\nb: !!int \"12\"\nc: ! 12\nd: !include x\ne: {!!merge <<: {f: 1}}\n");
    assert_eq!(
        node.json(),
        json!({"a": "12", "b": 12, "c": "12", "d": "x", "e": {"f": 1}})
    );
    assert_eq!(node.get("d").unwrap().tag.as_deref(), Some("!include"));
    assert_eq!(node.get("a").unwrap().tag, None);
}

#[test]
fn one_thing_and_the_list_of_it_stand_for_each_other() {
    let node = std::rc::Rc::new(parse("{one: {a: 1}, list: [{a: 1}], two: [1, 2], none: }"));
    let at = |key: &str| {
        let entry = node.entries().iter().find(|entry| entry.key == key);
        std::rc::Rc::clone(&entry.unwrap().value)
    };
    for (key, count) in [("one", 1), ("list", 1), ("two", 2), ("none", 0)] {
        assert_eq!(at(key).several().len(), count, "{key}");
    }
    assert_eq!(at("list").single().get("a").unwrap().number(), Some(1));
    assert_eq!(at("two").single().items().len(), 2);
}

#[test]
fn values_are_found_by_pointers() {
    let node = parse("a:\n  - b: 1\n  - b: 2\n    c~/d: 3\none: {x: 1}\n");
    let line = |pointer: &str| node.find(pointer).map(|mark| mark.line);
    assert_eq!(line("/a/1/b"), Some(3));
    assert_eq!(line("/a/1/c~0~1d"), Some(4));
    assert_eq!(line("/a/1/nothing/here"), Some(3));
    assert_eq!(line("/one/0/x"), Some(5));
    assert_eq!(line("/nothing"), None);
}

#[test]
fn faults_name_their_place() {
    for (text, message) in [
        (
            "a: 1\na: 2\n",
            "line 2, column 1: duplicate key \"a\", first defined on line 1",
        ),
        (
            "a: 1\n---\nb: 2\n",
            "line 3, column 1: expected one YAML document, found a second",
        ),
        (
            "? [a]\n: 1\n",
            "line 1, column 3: a key must be a string, not a list or map",
        ),
        (
            "a: 1\nb:\n  <<: word\n",
            "line 3, column 3: the value of `<<` must be a map or a list of maps",
        ),
        (
            "a:\n  <<: [1]\n",
            "line 2, column 3: the value of `<<` must be a map or a list of maps",
        ),
        (
            "a: &a [*a]\n",
            "line 1, column 8: an alias cannot be used inside its own anchor",
        ),
        (
            "a: *b\nb: &b {c: *b}\n",
            "line 2, column 11: an alias cannot be used inside its own anchor",
        ),
        (
            "a: *b\nb: &b {c: *d}\ne: &d [*b]\n",
            "line 3, column 8: an alias cannot be used inside its own anchor",
        ),
        (
            "a: *none\n",
            "line 1, column 4: anchor `&none` is not defined",
        ),
        (
            "a:\n    b: 1\n\tc: 2\n",
            "line 3, column 1: a tab is not allowed in YAML indentation",
        ),
        (
            "a:\n  b: x: y\n",
            "line 2, column 7: a second `:` is not allowed here; quote values that contain `: `",
        ),
        ("a: 'x\nb: 1\n", "line 1, column 4: missing closing quote"),
    ] {
        assert_eq!(refused(text), message);
    }
    for text in ["a: [1\nb: }", "a: [1\n"] {
        assert!(matches!(
            Node::parse(text).unwrap_err().fault,
            Fault::Syntax(_)
        ));
    }
}

#[test]
fn files_that_grow_are_refused() {
    let large = |text: &str| {
        let fault = Node::parse(text).unwrap_err().fault;
        matches!(
            fault,
            Fault::Values | Fault::Text | Fault::Deep | Fault::Bytes(_)
        )
    };
    // Each level is ten times as large as the previous level.
    let mut bomb = String::from("a0: &a0 [x, x, x, x, x, x, x, x, x, x]\n");
    for level in 1..9 {
        let aliases = vec![format!("*a{}", level - 1); 10].join(", ");
        bomb.extend([format!("a{level}: &a{level} [{aliases}]\n")]);
    }
    assert!(large(&bomb));
    // Many aliases refer to one long string.
    let word = "x".repeat(100_000);
    let aliases = vec!["*w"; 1000].join(", ");
    assert!(large(&format!("w: &w {word}\nl: [{aliases}]\n")));
    // The same aliases precede their anchor.
    assert!(large(&format!("l: [{aliases}]\nw: &w {word}\n")));
    // A large map is merged into many maps.
    let keys: String = (0..2000).map(|n| format!("  k{n}: 1\n")).collect();
    let maps = vec!["{<<: *b}"; 1000].join(", ");
    assert!(large(&format!("b: &b\n{keys}l: [{maps}]\n")));
    // Each alias adds one nesting level.
    let mut chain = String::from("a0: &a0 [x]\n");
    for level in 1..200 {
        chain.extend([format!("a{level}: &a{level} [*a{}]\n", level - 1)]);
    }
    assert!(large(&chain));
    let early: String = (0..200)
        .map(|n| format!("a{n}: &a{n} [*a{}]\n", n + 1))
        .collect();
    assert!(large(&(early + "a200: &a200 x\n")));
    let deep = "[".repeat(MAX_DEPTH) + &"]".repeat(MAX_DEPTH);
    assert!(Node::parse(&deep).is_ok());
    for depth in [MAX_DEPTH + 1, 100_000] {
        let deep = "[".repeat(depth) + &"]".repeat(depth);
        assert!(Node::parse(&deep).is_err(), "{depth}");
    }
    assert!(large(&" ".repeat(MAX_BYTES + 1)));
}

#[test]
fn many_keys_are_read_soon() {
    let text: String = (0..40_000).map(|n| format!("k{n}: 1\n")).collect();
    assert_eq!(parse(&text).entries().len(), 40_000);
}

#[test]
fn a_list_of_names_and_values_is_a_map() {
    let read = |text: &str| {
        Node::parse(text)
            .unwrap()
            .read::<std::collections::BTreeMap<String, String>>()
            .ok()
    };
    assert_eq!(read("[{name: A, value: b}]").unwrap()["A"], "b");
    assert_eq!(
        read("[{name: A, value: 1}, {key: B, value: c}]"),
        read("{A: 1, B: c}")
    );
    assert_eq!(read("[{name: A}]").unwrap()["A"], "");
    assert_eq!(read("{name: A, value: b}").unwrap()["name"], "A");
    assert_eq!(read("[{name: A, valueFrom: {secretKeyRef: {}}}]"), None);
}
