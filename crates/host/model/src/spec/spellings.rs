//! Tests that equivalent forms of a chain.yaml parse to the same chain. The forms vary in quoting, flow or block style, key order,
//! encoding, and whether aliases come before or after their anchors.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::path::Path;

use serde_json::{Map, Value, json};

use super::{ChainFile, LoadedSpec, RawFile};

/// A deterministic pseudorandom number generator.
struct SeededNumbers(u64);

impl SeededNumbers {
    fn next_below(&mut self, sides: usize) -> usize {
        self.0 ^= self.0 << 13;
        self.0 ^= self.0 >> 7;
        self.0 ^= self.0 << 17;
        usize::try_from(self.0 % u64::try_from(sides).unwrap()).unwrap()
    }
}

/// Writes a tree as YAML in a random style.
struct SpellingWriter {
    random: SeededNumbers,
    /// Tracks repeated maps, so that they can be written as YAML anchors and aliases. Each value holds the total number of occurrences, the
    /// index of the occurrence that gets the anchor, and the number written so far.
    repeated_maps: BTreeMap<String, (usize, usize, usize)>,
}

impl SpellingWriter {
    fn new(seed: u64, tree: &Value) -> Self {
        let mut writer = Self {
            random: SeededNumbers(seed.wrapping_mul(0x9e37_79b9_7f4a_7c15) | 1),
            repeated_maps: BTreeMap::new(),
        };
        writer.count(tree);
        for (count, anchor, _) in writer.repeated_maps.values_mut() {
            *anchor = writer.random.next_below(*count);
        }
        writer
    }

    fn count(&mut self, tree: &Value) {
        match tree {
            Value::Object(map) if is_leaf(map) => {
                self.repeated_maps.entry(tree.to_string()).or_default().0 += 1;
            }
            Value::Object(map) => map.values().for_each(|value| self.count(value)),
            Value::Array(list) => list.iter().for_each(|value| self.count(value)),
            _ => {}
        }
    }

    /// Returns the alias (`true`) or the anchor (`false`) for the next occurrence of a repeated map.
    fn alias_or_anchor(&mut self, tree: &Value) -> Option<(bool, String)> {
        let text = tree.to_string();
        let place = self.repeated_maps.keys().position(|known| *known == text)?;
        let (count, anchor, written) = self.repeated_maps.get_mut(&text)?;
        *written += 1;
        if *count < 2 {
            return None;
        }
        Some(if *written == *anchor + 1 {
            (false, format!("&t{place}"))
        } else {
            (true, format!("*t{place}"))
        })
    }

    fn text(&mut self, text: &str) -> String {
        let plain = text.starts_with(|c: char| c.is_ascii_alphabetic())
            && text
                .chars()
                .all(|c| c.is_alphanumeric() || "-_./".contains(c))
            && !["true", "false", "null", "yes", "no", "on", "off"].contains(&text);
        match self.random.next_below(if plain { 4 } else { 2 }) {
            0 => format!("'{}'", text.replace('\'', "''")),
            1 => {
                let mut quoted = String::from("\"");
                for letter in text.chars() {
                    if self.random.next_below(8) == 0 && u32::from(letter) < 0x1_0000 {
                        let _ = write!(quoted, "\\u{:04x}", u32::from(letter));
                    } else if "\"\\".contains(letter) {
                        quoted.extend(['\\', letter]);
                    } else {
                        quoted.push(letter);
                    }
                }
                quoted + "\""
            }
            _ => text.to_owned(),
        }
    }

    fn flow(&mut self, tree: &Value) -> String {
        match tree {
            Value::Object(map) => {
                let alias_or_anchor = self.alias_or_anchor(tree);
                if let Some((true, alias)) = alias_or_anchor {
                    // Without the space, a following comma would be parsed as part of the alias name.
                    return format!("{alias} ");
                }
                let mut all = Vec::new();
                for (key, value) in self.shuffled(map) {
                    all.push(format!("{}: {}", self.text(key), self.flow(value)));
                }
                let anchor = alias_or_anchor.map_or(String::new(), |(_, anchor)| anchor + " ");
                format!("{anchor}{{{}}}", all.join(", "))
            }
            Value::Array(list) => {
                let all: Vec<String> = list.iter().map(|value| self.flow(value)).collect();
                format!("[{}]", all.join(", "))
            }
            Value::String(text) => self.text(text),
            scalar => scalar.to_string(),
        }
    }

    fn shuffled<'a>(&mut self, map: &'a Map<String, Value>) -> Vec<(&'a String, &'a Value)> {
        let mut all: Vec<_> = map.iter().collect();
        for at in (1..all.len()).rev() {
            all.swap(at, self.random.next_below(at + 1));
        }
        all
    }

    /// Writes the value that follows a key or a dash.
    fn value(&mut self, tree: &Value, indent: usize, out: &mut String) {
        let empty = match tree {
            Value::Object(map) => map.is_empty(),
            Value::Array(list) => list.is_empty(),
            _ => true,
        };
        if empty || self.random.next_below(4) == 0 {
            let _ = writeln!(out, " {}", self.flow(tree));
            return;
        }
        if let Some((is_alias, word)) = tree
            .is_object()
            .then(|| self.alias_or_anchor(tree))
            .flatten()
        {
            let _ = write!(out, " {word}");
            if is_alias {
                out.push('\n');
                return;
            }
        }
        if self.random.next_below(6) == 0 {
            out.push_str(" # so it is\n");
        } else {
            out.push('\n');
        }
        self.block(tree, indent, out);
    }

    fn block(&mut self, tree: &Value, indent: usize, out: &mut String) {
        let below = indent + 1 + self.random.next_below(4);
        let spaces = " ".repeat(indent);
        match tree {
            Value::Object(map) => {
                for (key, value) in self.shuffled(map) {
                    let key = self.text(key);
                    let _ = write!(out, "{spaces}{key}:");
                    self.value(value, below, out);
                }
            }
            Value::Array(list) => {
                for value in list {
                    let _ = write!(out, "{spaces}-");
                    self.value(value, below, out);
                }
            }
            _ => {}
        }
    }

    fn file(&mut self, tree: &Value) -> Vec<u8> {
        let mut text = String::new();
        if self.random.next_below(3) == 0 {
            text.push_str("%YAML 1.2\n---\n");
        }
        self.block(tree, 0, &mut text);
        text.push_str(["", "---\n", "...\n", "--- ~\n"][self.random.next_below(4)]);
        let text = text.replace('\n', ["\n", "\n", "\r\n", "\r"][self.random.next_below(4)]);
        let marked = format!("\u{feff}{text}");
        match self.random.next_below(5) {
            0 => marked.into_bytes(),
            1 => marked.encode_utf16().flat_map(u16::to_le_bytes).collect(),
            2 => marked.encode_utf16().flat_map(u16::to_be_bytes).collect(),
            _ => text.into_bytes(),
        }
    }
}

fn is_leaf(map: &Map<String, Value>) -> bool {
    !map.is_empty()
        && map
            .values()
            .all(|value| !value.is_object() && !value.is_array())
}

#[test]
fn every_spelling_is_the_same_chain() {
    let fast = json!({"class": "fast", "size": "20Gi"});
    let tree = json!({
        "apiVersion": "chain.dev/v1alpha1", "kind": "Chain",
        "metadata": {"name": "mill", "labels": {"team": "yes", "number": "012"},
                     "annotations": {"owner": "M\u{fc}hle \u{5317}\u{4eac}: \"one\" # 'two'", "empty": "", "long": "0x00000000000000000000000000000000000000ff"}},
        "spec": {
            "stack": "fabric", "release": "2.5", "stopped": ["node0"],
            "options": {"count": 3, "share": 1.5, "on": true, "nothing": null, "words": ["a", "null", "~", "1e3", "-"]},
            "nodes": [
                {"name": "east", "storage": fast, "placement": {"nodeSelector": {"disk": "fast"}}},
                {"name": "west", "storage": fast, "placement": {"nodeSelector": {"disk": "fast"}}},
                {"name": "north", "host": "north.example:30004", "storage": fast},
            ],
            "services": {"kms": "kms_sm", "client": {"plugin": "p", "image": "mirror.example:5000/a/b:v1", "options": {"args": ["--x", "y z"]}}},
            "expose": {"type": "NodePort", "port": 30004},
            "orgs": [{"name": "bank", "peers": 2, "version": "1.10"}, {"name": "shop", "peers": [{"name": "peer0", "anchor": true}]}],
            "patches": [{"target": {"kind": "StatefulSet"}, "patch": {"spec": {"replicas": 0, "x": null}}}],
        },
    });
    let meant: ChainFile = serde_json::from_value(tree.clone()).unwrap();
    for seed in 1..=400 {
        let bytes = SpellingWriter::new(seed, &tree).file(&tree);
        let shown = String::from_utf8_lossy(&bytes).into_owned();
        let raw = RawFile::decode(Path::new("chain.yaml"), &bytes);
        let read = raw.and_then(LoadedSpec::parse);
        let read = read.unwrap_or_else(|fault| panic!("{seed}: {fault}\n{shown}"));
        assert_eq!(read.file, meant, "{seed}:\n{shown}");
    }
}
