//! The contract grows, and never breaks what was built for 1.0.0; `docs/reference/contract.md` has its functions.

use std::collections::BTreeMap;

use chain_plugin_toolchain::CONTRACT;
use wit_parser::{Function, Handle, Interface, Resolve, Type, TypeDefKind, TypeId, TypeOwner};

use crate::generated;

/// The contract as plugins of version 1.0.0 know it.
const FIRST: &str = include_str!("../../../../../../tests/fixtures/contract-1.0.0.wit");

/// The only interface that the host gives to plugins. Old plugins do not miss what it gets later.
const IMPORTED: &str = "host";

fn parsed(contract: &str) -> Resolve {
    let mut resolve = Resolve::default();
    resolve.push_source("contract.wit", contract).unwrap();
    resolve
}

fn type_name(resolve: &Resolve, it: &Type) -> String {
    match it {
        Type::Id(id) => match &resolve.types[*id].name {
            Some(name) => name.clone(),
            None => definition(resolve, *id),
        },
        plain => format!("{plain:?}").to_lowercase(),
    }
}

fn joined(parts: impl Iterator<Item = String>) -> String {
    parts.collect::<Vec<_>>().join(", ")
}

/// What a type is made of, field by field.
fn definition(resolve: &Resolve, id: TypeId) -> String {
    let name = |it: &Type| type_name(resolve, it);
    let or_none = |it: &Option<Type>| it.as_ref().map_or_else(|| "_".to_owned(), name);
    match &resolve.types[id].kind {
        TypeDefKind::Record(it) => {
            let fields = it.fields.iter();
            let fields = joined(fields.map(|it| format!("{}: {}", it.name, name(&it.ty))));
            format!("record {{ {fields} }}")
        }
        TypeDefKind::Variant(it) => {
            let cases = it.cases.iter();
            let cases = joined(cases.map(|it| format!("{}({})", it.name, or_none(&it.ty))));
            format!("variant {{ {cases} }}")
        }
        TypeDefKind::Enum(it) => {
            let cases = joined(it.cases.iter().map(|it| it.name.clone()));
            format!("enum {{ {cases} }}")
        }
        TypeDefKind::Tuple(it) => format!("tuple<{}>", joined(it.types.iter().map(name))),
        TypeDefKind::Option(it) => format!("option<{}>", name(it)),
        TypeDefKind::List(it) => format!("list<{}>", name(it)),
        TypeDefKind::Result(it) => format!("result<{}, {}>", or_none(&it.ok), or_none(&it.err)),
        TypeDefKind::Handle(Handle::Own(it)) => name(&Type::Id(*it)),
        TypeDefKind::Handle(Handle::Borrow(it)) => format!("borrow<{}>", name(&Type::Id(*it))),
        TypeDefKind::Resource => "resource".to_owned(),
        TypeDefKind::Type(Type::Id(other)) => {
            let owner = match resolve.types[*other].owner {
                TypeOwner::Interface(owner) => resolve.interfaces[owner].name.clone(),
                _ => None,
            };
            format!("{}.{}", owner.unwrap_or_default(), name(&Type::Id(*other)))
        }
        TypeDefKind::Type(it) => name(it),
        other => panic!("the contract has a {}: describe it here", other.as_str()),
    }
}

fn arguments(resolve: &Resolve, function: &Function) -> String {
    let own = function.params.iter().filter(|it| it.name != "self");
    joined(own.map(|it| format!("{}: {}", it.name, type_name(resolve, &it.ty))))
}

fn result(resolve: &Resolve, function: &Function) -> String {
    let result = function.result.as_ref();
    result.map_or_else(String::new, |it| type_name(resolve, it))
}

fn name_of(interface: &Interface) -> &str {
    interface.name.as_deref().expect("all have names")
}

/// Each type, function and world, and what a plugin knows of it.
fn items(contract: &str) -> BTreeMap<String, String> {
    let resolve = &parsed(contract);
    let mut all = BTreeMap::new();
    for (_, interface) in &resolve.interfaces {
        let of = name_of(interface);
        for (name, id) in &interface.types {
            all.insert(format!("type {of}.{name}"), definition(resolve, *id));
        }
        for (name, function) in &interface.functions {
            let (arguments, result) = (arguments(resolve, function), result(resolve, function));
            all.insert(
                format!("function {of}.{name}"),
                format!("({arguments}) -> {result}"),
            );
        }
    }
    for (_, world) in &resolve.worlds {
        let keys = world.imports.keys().map(|it| ("import", it));
        for (way, key) in keys.chain(world.exports.keys().map(|it| ("export", it))) {
            let key = resolve.name_world_key(key);
            let key = key.split('@').next().unwrap_or_default();
            all.insert(format!("{way} {key} of {}", world.name), String::new());
        }
    }
    all
}

/// What of a contract a plugin of 1.0.0 would not survive.
fn broken(contract: &str) -> Vec<String> {
    let (first, present) = (items(FIRST), items(contract));
    let mut faults = Vec::new();
    for (item, was) in &first {
        match present.get(item) {
            None => faults.push(format!("{item} is gone")),
            Some(is) if is != was => faults.push(format!("{item} was {was}, and is {is}")),
            Some(_) => {}
        }
    }
    for item in present.keys().filter(|it| !first.contains_key(*it)) {
        let owner = item
            .strip_prefix("function ")
            .and_then(|it| it.split('.').next());
        let is_known = |owner: &str| first.keys().any(|it| it.contains(&format!(" {owner}.")));
        if owner.is_some_and(|it| it != IMPORTED && is_known(it)) {
            faults.push(format!("{item} is asked of plugins that do not have it"));
        }
    }
    faults
}

#[test]
fn plugins_for_the_first_contract_go_on_working() {
    let faults = broken(CONTRACT);
    assert!(faults.is_empty(), "{}", faults.join("\n"));
}

#[test]
fn what_breaks_a_plugin_is_found_and_what_does_not_may_come() {
    for (old, new, fault) in [
        (
            "record blob { name: string,",
            "record blob { name: string, mode: u32,",
            "type types.blob was record",
        ),
        (
            "enum severity { error, warning, info }",
            "enum severity { error, warning, info, hint }",
            "type types.severity was enum",
        ),
        (
            "now-ms: u64, renew",
            "now-ms: u32, renew",
            "type plugin.call",
        ),
        (
            "  describe: func() -> json;",
            "",
            "function plugin.describe is gone",
        ),
        (
            "  describe: func() -> json;",
            "  describe: func() -> json;\n  stop: func();",
            "function plugin.stop is asked of plugins",
        ),
        (
            "world service { import host; export plugin; }",
            "world service { export plugin; }",
            "import chain:plugin/host of service is gone",
        ),
    ] {
        let changed = FIRST.replacen(old, new, 1);
        assert_ne!(changed, FIRST, "{old}");
        let faults = broken(&changed).join("\n");
        assert!(faults.contains(fault), "{new}: {faults}");
    }
    let more = FIRST
        .replacen(
            "interface host {",
            "interface host {\n  uptime: func() -> u64;",
            1,
        )
        .replacen(
            "interface stack {",
            "interface extra { more: func(); }\ninterface stack {",
            1,
        );
    assert_eq!(broken(&more), Vec::<String>::new());
}

/// One line for a cell of a table.
fn cell(text: &str) -> String {
    let words: Vec<&str> = text.split_whitespace().collect();
    words.join(" ").replace('|', "\\|")
}

/// Where the text of the contract has a function, for tables in its order.
fn place(function: &str) -> Option<usize> {
    let ways = ["func(", "static func("];
    ways.iter()
        .find_map(|way| CONTRACT.find(&format!(" {function}: {way}")))
}

#[test]
fn the_page_has_the_functions_of_the_contract() {
    let resolve = &parsed(CONTRACT);
    let (mut imports, mut exports) = (BTreeMap::new(), BTreeMap::new());
    let code = |text: String| match text.as_str() {
        "" => String::new(),
        text => format!("`{text}`"),
    };
    for (_, interface) in &resolve.interfaces {
        let of = name_of(interface);
        for (name, function) in &interface.functions {
            // `[method]session.render` is a function of a session.
            let name = name.rsplit(']').next().unwrap_or_default();
            let place = place(name.rsplit('.').next().unwrap_or_default());
            let takes = code(arguments(resolve, function));
            let gives = code(result(resolve, function));
            let row = format!("| `{of}.{name}` | {takes} | {gives} |");
            if of == IMPORTED {
                let about = cell(function.docs.contents.as_deref().unwrap_or_default());
                imports.insert(place, format!("{row} {about} |"));
            } else {
                exports.insert(place, row);
            }
        }
    }
    let lines =
        |rows: BTreeMap<Option<usize>, String>| rows.into_values().collect::<Vec<_>>().join("\n");
    let head = "| Function | Parameters | Result | Description |\n| --- | --- | --- | --- |";
    let table = format!("{head}\n{}", lines(imports));
    generated::compare("reference/contract.md", "imports", &table);
    let head = "| Function | Parameters | Result |\n| --- | --- | --- |";
    let table = format!("{head}\n{}", lines(exports));
    generated::compare("reference/contract.md", "exports", &table);
}
