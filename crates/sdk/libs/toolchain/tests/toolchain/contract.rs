//! Checks that the contract stays compatible with plugins built for 1.0.0, and that `docs/reference/contract.md` lists its functions.

use std::collections::BTreeMap;

use chain_plugin_toolchain::CONTRACT;
use wit_parser::{Function, Handle, Interface, Resolve, Type, TypeDefKind, TypeId, TypeOwner};

use crate::generated;

/// Version 1.0.0 of the contract, which the oldest plugins were built against.
const FIRST: &str = include_str!("../../../../../../tests/fixtures/contract-1.0.0.wit");

/// The only interface that plugins import from the host. Adding functions to it does not break old plugins.
const IMPORTED: &str = "host";

fn parsed(contract: &str) -> Resolve {
    let mut resolve = Resolve::default();
    resolve.push_source("contract.wit", contract).unwrap();
    resolve
}

fn type_name(resolve: &Resolve, wit_type: &Type) -> String {
    match wit_type {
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

/// Describes the structure of a type, field by field.
fn definition(resolve: &Resolve, id: TypeId) -> String {
    let name = |member: &Type| type_name(resolve, member);
    let or_none = |member: &Option<Type>| member.as_ref().map_or_else(|| "_".to_owned(), name);
    match &resolve.types[id].kind {
        TypeDefKind::Record(record) => {
            let fields = record.fields.iter();
            let fields = joined(fields.map(|field| format!("{}: {}", field.name, name(&field.ty))));
            format!("record {{ {fields} }}")
        }
        TypeDefKind::Variant(variant) => {
            let cases = variant.cases.iter();
            let cases = joined(cases.map(|case| format!("{}({})", case.name, or_none(&case.ty))));
            format!("variant {{ {cases} }}")
        }
        TypeDefKind::Enum(enumeration) => {
            let cases = joined(enumeration.cases.iter().map(|case| case.name.clone()));
            format!("enum {{ {cases} }}")
        }
        TypeDefKind::Tuple(tuple) => format!("tuple<{}>", joined(tuple.types.iter().map(name))),
        TypeDefKind::Option(inner) => format!("option<{}>", name(inner)),
        TypeDefKind::List(element) => format!("list<{}>", name(element)),
        TypeDefKind::Result(result) => {
            format!("result<{}, {}>", or_none(&result.ok), or_none(&result.err))
        }
        TypeDefKind::Handle(Handle::Own(resource)) => name(&Type::Id(*resource)),
        TypeDefKind::Handle(Handle::Borrow(resource)) => {
            format!("borrow<{}>", name(&Type::Id(*resource)))
        }
        TypeDefKind::Resource => "resource".to_owned(),
        TypeDefKind::Type(Type::Id(other)) => {
            let owner = match resolve.types[*other].owner {
                TypeOwner::Interface(owner) => resolve.interfaces[owner].name.clone(),
                _ => None,
            };
            format!("{}.{}", owner.unwrap_or_default(), name(&Type::Id(*other)))
        }
        TypeDefKind::Type(aliased) => name(aliased),
        other => panic!("the contract has a {}: describe it here", other.as_str()),
    }
}

fn arguments(resolve: &Resolve, function: &Function) -> String {
    let own = function
        .params
        .iter()
        .filter(|parameter| parameter.name != "self");
    joined(
        own.map(|parameter| format!("{}: {}", parameter.name, type_name(resolve, &parameter.ty))),
    )
}

fn result(resolve: &Resolve, function: &Function) -> String {
    let result = function.result.as_ref();
    result.map_or_else(String::new, |returned| type_name(resolve, returned))
}

fn name_of(interface: &Interface) -> &str {
    interface.name.as_deref().expect("all have names")
}

/// Returns the signature of each type, function and world item in a contract, by name. Compiled plugins depend on these signatures.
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
        let keys = world.imports.keys().map(|key| ("import", key));
        for (way, key) in keys.chain(world.exports.keys().map(|key| ("export", key))) {
            let key = resolve.name_world_key(key);
            let key = key.split('@').next().unwrap_or_default();
            all.insert(format!("{way} {key} of {}", world.name), String::new());
        }
    }
    all
}

/// Returns the changes in `contract` that would break a plugin built for 1.0.0.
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
    for item in present.keys().filter(|item| !first.contains_key(*item)) {
        let owner = item
            .strip_prefix("function ")
            .and_then(|name| name.split('.').next());
        let is_known = |owner: &str| first.keys().any(|key| key.contains(&format!(" {owner}.")));
        if owner.is_some_and(|owner| owner != IMPORTED && is_known(owner)) {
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

/// Formats text as a single line for a Markdown table cell.
fn cell(text: &str) -> String {
    let words: Vec<&str> = text.split_whitespace().collect();
    words.join(" ").replace('|', "\\|")
}

/// Returns a function's position in the contract's text, so that tables can follow the same order.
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
            // Remove the bracketed prefix from a method name. For example, `[method]session.render` becomes `session.render`.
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
