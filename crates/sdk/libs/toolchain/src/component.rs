//! Turns WebAssembly binaries into plugins. A core module is wrapped as a component that implements the plugin contract. A component that
//! was built in another language is checked against that contract.

use wasmparser::{Parser, Payload};
use wasmtime::component::{Component, Linker, Val};
use wasmtime::{Engine, Store};
use wit_component::{ComponentEncoder, StringEncoding};
use wit_parser::{Resolve, UnresolvedPackageGroup, WorldId};

use crate::{BuildError, CONTRACT, CONTRACT_VERSION, guest_panic, section, warm};

/// The optional interfaces of the contract. A component exports an interface only if its module exports the interface's functions.
const OPTIONAL: [&str; 3] = ["stack", "convert", "operate"];

/// The time limit for a plugin's `describe` call, which only returns a constant.
const DESCRIBE: std::time::Duration = std::time::Duration::from_secs(10);

/// Wraps a core module as a component. The module must be built by cargo for `wasm32-unknown-unknown`. The component exports exactly the
/// interfaces that the module implements. This function then calls the plugin's `describe`, and writes the contract version and the
/// descriptor to custom sections.
pub fn componentize(what: &str, module: &[u8]) -> Result<Vec<u8>, BuildError> {
    wrap(what, module).map(|(component, _)| component)
}

/// Turns a `.wasm` file into a plugin. Use this function for files from other build tools, instead of files from [`guest`](crate::guest).
/// If the file is a core module, wraps it as a component first. Checks the component against the plugin contract. Then writes the same
/// custom sections as [`componentize`], and replaces any existing copies of those sections.
pub fn stamp(what: &str, binary: &[u8]) -> Result<Vec<u8>, BuildError> {
    if !Parser::is_component(binary) {
        return componentize(what, binary);
    }
    let fault = |cause: String| contract_fault(what, cause);
    let sections = [section::CONTRACT, section::DESCRIPTOR];
    let mut component =
        section::without(binary, &sections).map_err(|cause| fault(cause.to_string()))?;
    let Interfaces { imports, exports } =
        interfaces(&component).map_err(|cause| fault(cause.to_string()))?;
    if let Some(foreign) = imports
        .iter()
        .find(|import| !import.starts_with("chain:plugin/"))
    {
        return Err(BuildError::ForeignImport {
            what: what.to_owned(),
            import: foreign.clone(),
        });
    }
    let version = version();
    let (resolve, world) = contract_world(what, |name| {
        exports.contains(&format!("chain:plugin/{name}@{version}"))
    })?;
    wit_component::targets(&resolve, world, &component, false)
        .map_err(|cause| fault(validator_words(&cause.root_cause().to_string())))?;
    let (descriptor, _) = describe(what, &component)?;
    append_sections(&mut component, &descriptor);
    Ok(component)
}

/// Joins the validator's error message into one line, without its generic heading.
fn validator_words(cause: &str) -> String {
    let lines = cause.lines().map(str::trim);
    let words: Vec<&str> = lines
        .filter(|line| !line.is_empty() && !line.starts_with("type mismatch for import `guest`"))
        .collect();
    words.join(": ")
}

/// Builds a built-in plugin. Returns the component from [`componentize`] and its native code for `target`. Function names are removed
/// from both, because they make up a tenth of the size. A panic still reports its file and line.
pub fn compile(what: &str, module: &[u8], target: &str) -> Result<(Vec<u8>, Vec<u8>), BuildError> {
    let nameless = section::without(module, &["name"])
        .map_err(|cause| contract_fault(what, cause.to_string()))?;
    let (component, code) = wrap(what, &nameless)?;
    if target == crate::engine::TARGET {
        // Reuse the native code that was compiled earlier. The custom sections that were added since then contain no code.
        return Ok((component, code));
    }
    let code = crate::engine::config_for(target)
        .and_then(|config| Engine::new(&config))
        .and_then(|engine| engine.precompile_component(&component))
        .map_err(|source| BuildError::Engine {
            what: what.to_owned(),
            source,
        })?;
    Ok((component, code))
}

/// Wraps a module as a component. Returns the component and its native code for this machine.
fn wrap(what: &str, module: &[u8]) -> Result<(Vec<u8>, Vec<u8>), BuildError> {
    let fault = |cause: String| contract_fault(what, cause);
    let (mut bare, exports) = strip(module).map_err(|cause| fault(cause.to_string()))?;
    if !has_interface(&exports, "plugin") {
        return Err(BuildError::NoPlugin {
            what: what.to_owned(),
        });
    }
    if exports.iter().any(|export| export == warm::EXPORT) {
        bare = warm::warm(what, &bare)?;
    }
    let (resolve, world) = contract_world(what, |name| has_interface(&exports, name))?;
    wit_component::embed_component_metadata(
        &mut bare,
        &resolve,
        world,
        StringEncoding::UTF8,
        false,
    )
    .map_err(|cause| fault(format!("{cause:#}")))?;
    let mut component = ComponentEncoder::default()
        .validate(true)
        .module(&bare)
        .and_then(ComponentEncoder::encode)
        .map_err(|cause| fault(format!("{cause:#}")))?;
    let (descriptor, code) = describe(what, &component)?;
    append_sections(&mut component, &descriptor);
    Ok((component, code))
}

/// Appends the contract version and the descriptor as custom sections.
fn append_sections(component: &mut Vec<u8>, descriptor: &str) {
    let (major, minor, patch) = CONTRACT_VERSION;
    let numbers: Vec<u8> = [major, minor, patch]
        .iter()
        .flat_map(|number| number.to_be_bytes())
        .collect();
    section::append(component, section::CONTRACT, &numbers);
    section::append(component, section::DESCRIPTOR, descriptor.as_bytes());
}

fn contract_fault(what: &str, cause: String) -> BuildError {
    BuildError::Contract {
        what: what.to_owned(),
        version: version(),
        cause,
    }
}

/// Resolves the WIT world of a guest. The callback (`has`) returns whether the guest implements an optional interface.
fn contract_world(
    what: &str,
    has: impl Fn(&str) -> bool,
) -> Result<(Resolve, WorldId), BuildError> {
    let fault = |cause: String| contract_fault(what, cause);
    let mut resolve = Resolve::default();
    let contract = UnresolvedPackageGroup::parse("contract.wit", CONTRACT)
        .map_err(|cause| fault(format!("{cause:?}")))?;
    resolve
        .push_group(contract)
        .map_err(|cause| fault(format!("{cause:#}")))?;
    let group = UnresolvedPackageGroup::parse("guest.wit", &world(has))
        .map_err(|cause| fault(format!("{cause:?}")))?;
    let package = resolve
        .push_group(group)
        .map_err(|cause| fault(format!("{cause:#}")))?;
    let world = resolve
        .select_world(&[package], Some("guest"))
        .map_err(|cause| fault(format!("{cause:#}")))?;
    Ok((resolve, world))
}

/// Returns the contract version as text, such as `1.0.0`.
fn version() -> String {
    let (major, minor, patch) = CONTRACT_VERSION;
    format!("{major}.{minor}.{patch}")
}

/// Returns whether `exports` includes functions of the contract's interface `name`.
fn has_interface(exports: &[String], name: &str) -> bool {
    let functions = format!("chain:plugin/{name}@{}#", version());
    exports.iter().any(|export| export.contains(&functions))
}

/// Returns the WIT source text of a plugin's world. The world always includes the required interfaces. It includes an optional interface if
/// the callback (`has`) returns true for the interface's name.
fn world(has: impl Fn(&str) -> bool) -> String {
    let version = version();
    let extra: String = OPTIONAL
        .iter()
        .filter(|name| has(name))
        .map(|name| format!("  export chain:plugin/{name}@{version};\n"))
        .collect();
    format!(
        "package chain:guest;\nworld guest {{\n  include chain:plugin/service@{version};\n{extra}}}\n"
    )
}

/// Names of the interfaces that a component imports and exports.
struct Interfaces {
    imports: Vec<String>,
    exports: Vec<String>,
}

fn interfaces(component: &[u8]) -> Result<Interfaces, wasmparser::BinaryReaderError> {
    let mut all = Interfaces {
        imports: Vec::new(),
        exports: Vec::new(),
    };
    let mut depth = 0_usize;
    for payload in Parser::new(0).parse_all(component) {
        match payload? {
            Payload::ModuleSection { .. } | Payload::ComponentSection { .. } => depth += 1,
            Payload::End(_) => depth = depth.saturating_sub(1),
            Payload::ComponentImportSection(reader) if depth == 0 => {
                for import in reader {
                    all.imports.push(import?.name.name.to_owned());
                }
            }
            Payload::ComponentExportSection(reader) if depth == 0 => {
                for export in reader {
                    all.exports.push(export?.name.name.to_owned());
                }
            }
            _ => {}
        }
    }
    Ok(all)
}

/// Removes the debug sections from a module, and also the WIT world that the SDK embeds in it. Returns the stripped module and the names
/// of its exports.
fn strip(module: &[u8]) -> Result<(Vec<u8>, Vec<String>), wasmparser::BinaryReaderError> {
    let mut out = module.get(..8).unwrap_or_default().to_vec();
    let mut exports = Vec::new();
    for payload in Parser::new(0).parse_all(module) {
        let payload = payload?;
        if let Payload::ExportSection(reader) = &payload {
            for export in reader.clone() {
                exports.push(export?.name.to_owned());
            }
        }
        let dropped = matches!(&payload, Payload::CustomSection(custom)
            if custom.name().starts_with("component-type") || custom.name().starts_with(".debug") || custom.name() == "producers");
        if let (false, Some((id, range))) = (dropped, payload.as_section()) {
            let body = section::body(module, range);
            section::put(&mut out, id, body);
        }
    }
    Ok((out, exports))
}

/// Compiles a component and calls its `describe` once, with every import set to trap. Returns the descriptor and the native code.
#[allow(unsafe_code)]
fn describe(what: &str, component: &[u8]) -> Result<(String, Vec<u8>), BuildError> {
    let refuse = |source| BuildError::Engine {
        what: what.to_owned(),
        source,
    };
    let engine: Engine = crate::engine::engine().map_err(refuse)?;
    let code = engine.precompile_component(component).map_err(refuse)?;
    // SAFETY: this same engine compiled the code on the previous line.
    let component = unsafe { Component::deserialize(&engine, &code) }.map_err(refuse)?;
    let mut linker: Linker<()> = Linker::new(&engine);
    guest_panic::hear_component(&mut linker).map_err(refuse)?;
    linker
        .define_unknown_imports_as_traps(&component)
        .map_err(refuse)?;
    let mut store = Store::new(&engine, ());
    store.set_epoch_deadline(1);
    // When this function returns, the channel closes and the timer thread exits.
    let (_running, ended) = std::sync::mpsc::channel::<()>();
    let clock = engine.clone();
    std::thread::spawn(move || {
        if ended.recv_timeout(DESCRIBE) == Err(std::sync::mpsc::RecvTimeoutError::Timeout) {
            clock.increment_epoch();
        }
    });
    let instance = linker.instantiate(&mut store, &component).map_err(refuse)?;
    let missing = || BuildError::Contract {
        what: what.to_owned(),
        version: version(),
        cause: "it does not export `describe`".to_owned(),
    };
    let interface = instance
        .get_export_index(
            &mut store,
            None,
            &format!("chain:plugin/plugin@{}", version()),
        )
        .ok_or_else(missing)?;
    let function = instance
        .get_export_index(&mut store, Some(&interface), "describe")
        .ok_or_else(missing)?;
    let function = instance
        .get_func(&mut store, function)
        .ok_or_else(missing)?;
    let mut results = [Val::Bool(false)];
    function
        .call(&mut store, &[], &mut results)
        .map_err(|source| guest_panic::call_failed(what, "describe", source))?;
    match results {
        [Val::String(text)] => Ok((text, code)),
        _ => Err(missing()),
    }
}
