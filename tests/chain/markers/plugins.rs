//! The plugins of `tests/fixtures/marker`, and the strings that they control.

use std::collections::{BTreeMap, BTreeSet};
use std::path::Path;
use std::sync::LazyLock;

use chain_plugin_toolchain::section;
use regex::Regex;
use serde_json::{Value, json};
use wit_parser::{Resolve, Type, TypeDefKind};

use crate::support::guests;

pub const NAMES: [&str; 3] = ["mark", "markpart", "markaddon"];

/// The prefix of every private key and every secret option in the test plugins.
pub const SECRET: &str = "Zk3q9Secret7Marker";

const FOLDER: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/fixtures/marker");

/// The names of the JSON objects in which a plugin can choose the field names freely.
const FREE_KEYS: &str = "properties architectures extends upgrades facts extra data stringData annotations labels ledgers x-chain-rotate";

/// The fixture's component.
pub static COMPONENT: LazyLock<Vec<u8>> = LazyLock::new(|| {
    let folder = guests::target().join("sample-plugins");
    guests::build_plugins(&[FOLDER.into()], &folder);
    std::fs::read(folder.join("marker.wasm")).unwrap()
});

/// Reads a file of the fixture.
pub fn fixture(name: &str) -> String {
    std::fs::read_to_string(Path::new(FOLDER).join(name)).unwrap()
}

/// The descriptor and the script of each plugin.
#[derive(Clone, serde::Serialize)]
pub struct Plugins(BTreeMap<&'static str, Value>);

fn merge(all: &mut Value, own: Value) {
    match (all, own) {
        (Value::Array(all), Value::Array(own)) => all.extend(own),
        (Value::Object(all), Value::Object(own)) => {
            for (key, value) in own {
                if value.is_null() {
                    all.remove(&key);
                } else {
                    merge(all.entry(key).or_insert(Value::Null), value);
                }
            }
        }
        (all, own) => *all = own,
    }
}

/// Collects the JSON pointer of each string in `value`. If the string is a field name, its pointer ends with `#`.
fn walk(value: &Value, pointer: &str, found: &mut Vec<String>) {
    if value.is_string() {
        found.push(pointer.to_owned());
    }
    for (index, item) in value.as_array().into_iter().flatten().enumerate() {
        walk(item, &format!("{pointer}/{index}"), found);
    }
    let has_free_keys = FREE_KEYS
        .split(' ')
        .any(|map| pointer.ends_with(&format!("/{map}")));
    for (key, field) in value.as_object().into_iter().flatten() {
        let pointer = format!("{pointer}/{}", plugin_yaml::json_pointer::escape(key));
        walk(field, &pointer, found);
        found.extend(has_free_keys.then(|| format!("{pointer}#")));
    }
}

impl Plugins {
    pub fn new(namespace: &str) -> Self {
        let words = "$NAME|$ROLE|$OWNER|$INSTANCE|$KIND|$SUBJECT|$PORT";
        let plugins = [
            "mark|''|stack|stack|node|node/node0|8001",
            "markpart|part|part|part|node|node/node0|8002",
            "markaddon|addon|addon|markaddon|addon|addon/markaddon|8003",
        ];
        let plugins = plugins.map(|values| {
            let values: Vec<&str> = values.split('|').collect();
            let text = fixture("plugins.yaml")
                .replace("$NAMESPACE", namespace)
                .replace("$SECRET", &format!("{SECRET}-key"));
            let pairs = words.split('|').zip(&values);
            let text = pairs.fold(text, |text, (word, value)| text.replace(word, value));
            let mut file: Value = serde_yaml::from_str(&text).unwrap();
            let mut plugin = file["all"].take();
            merge(&mut plugin, file[values[0]].take());
            (values[0], plugin)
        });
        Self(plugins.into())
    }

    /// Returns the JSON pointers of the strings that a test plugin controls.
    pub fn strings(&self, plugin: &str, is_selected: impl Fn(&str) -> bool) -> Vec<String> {
        let mut found = Vec::new();
        walk(&self.0[plugin], "", &mut found);
        found.retain(|pointer| is_selected(pointer));
        found
    }

    pub fn operations(&self, plugin: &str) -> Vec<String> {
        let operations = self.0[plugin]["script"]["operate"].as_object().unwrap();
        operations.keys().cloned().collect()
    }

    /// Returns a copy in which the marker replaces the strings at these JSON pointers. For a field name, the original field stays, and a
    /// copy of it is added with the marker as its name.
    pub fn marked(&self, plugin: &str, pointers: &[String], marker: &str) -> Self {
        let mut marked = self.clone();
        let root = marked.0.get_mut(plugin).unwrap();
        for pointer in pointers {
            if let Some(pointer) = pointer.strip_suffix('#') {
                let value = root.pointer(pointer).unwrap().clone();
                root.pointer_mut(pointer.rsplit_once('/').unwrap().0)
                    .unwrap()[marker] = value;
            } else {
                *root.pointer_mut(pointer).unwrap() = json!(marker);
            }
        }
        marked
    }

    pub fn script(&self, plugin: &str) -> String {
        hex::encode(self.0[plugin]["script"].to_string())
    }

    /// Returns the fixture's component with the descriptor of a plugin.
    pub fn component(&self, plugin: &str) -> Vec<u8> {
        let mut descriptor = self.0[plugin]["descriptor"].clone();
        descriptor["options"]["properties"]["script"] =
            json!({"type": "string", "default": self.script(plugin)});
        // Insert the new descriptor directly after the header. If two sections have the same name, the host reads the first.
        let (header, sections) = COMPONENT.split_at(8);
        let mut component = header.to_vec();
        section::append(
            &mut component,
            section::DESCRIPTOR,
            descriptor.to_string().as_bytes(),
        );
        component.extend(sections);
        component
    }
}

/// Returns the fields and cases of `wit/contract.wit` through which a plugin returns text or bytes.
pub fn keys_of_contract() -> BTreeSet<String> {
    fn has_text(resolve: &Resolve, of: Type, keys: &mut BTreeSet<String>) -> bool {
        let Type::Id(id) = of else {
            return matches!(of, Type::String | Type::U8);
        };
        let parts: Vec<(&str, Option<Type>)> = match &resolve.types[id].kind {
            TypeDefKind::Record(record) => record
                .fields
                .iter()
                .map(|field| (&*field.name, Some(field.ty)))
                .collect(),
            TypeDefKind::Variant(variant) => variant
                .cases
                .iter()
                .map(|case| (&*case.name, case.ty))
                .collect(),
            TypeDefKind::Tuple(tuple) => tuple
                .types
                .iter()
                .map(|element| ("", Some(*element)))
                .collect(),
            TypeDefKind::Result(result) => vec![("", result.ok), ("", result.err)],
            TypeDefKind::List(inner) | TypeDefKind::Option(inner) | TypeDefKind::Type(inner) => {
                vec![("", Some(*inner))]
            }
            _ => Vec::new(),
        };
        let mut found = false;
        for (name, part) in parts {
            if part.is_some_and(|part| has_text(resolve, part, keys)) {
                keys.extend((!name.is_empty()).then(|| name.to_owned()));
                found = true;
            }
        }
        found
    }
    let (mut resolve, mut keys) = (Resolve::new(), BTreeSet::new());
    resolve.push_path("wit").unwrap();
    let interfaces = resolve.interfaces.iter().map(|(_, interface)| interface);
    for interface in interfaces.filter(|interface| interface.name.as_deref() != Some("host")) {
        for result in interface
            .functions
            .values()
            .filter_map(|function| function.result)
        {
            has_text(&resolve, result, &mut keys);
        }
    }
    keys
}

/// Returns the descriptor's fields that contain text, and the documented keywords that are not booleans.
pub fn keys_of_descriptor() -> BTreeSet<String> {
    let source = std::fs::read_to_string("crates/sdk/src/descriptor.rs").unwrap();
    let field = Regex::new(r"(?m)^    pub (\w+): .*(String|Value|Vec<)").unwrap();
    let camel_case = |name: &str| {
        let pattern = Regex::new("_(.)").unwrap();
        pattern
            .replace_all(name, |found: &regex::Captures<'_>| found[1].to_uppercase())
            .into_owned()
    };
    let fields = field
        .captures_iter(&source)
        .map(|found| camel_case(&found[1]));
    let page = std::fs::read_to_string("docs/reference/contract.md").unwrap();
    let keyword = Regex::new(r"(?m)^\| `(x-chain-[a-z-]+)(: true)?").unwrap();
    let keywords = keyword
        .captures_iter(&page)
        .filter(|found| found.get(2).is_none());
    fields
        .chain(keywords.map(|found| found[1].to_owned()))
        .collect()
}
