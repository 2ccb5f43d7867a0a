//! Shrinks a module so that it compiles quickly. Keeps one exported function, and all functions that are reachable from it through direct
//! calls.

use std::collections::BTreeSet;

use wasm_encoder::{CodeSection, Function, Module, RawSection, SectionId};
use wasmparser::{FunctionBody, Operator, Parser, Payload, Result, TypeRef};

/// Returns a copy of `module` that keeps only the functions that `export` reaches through direct calls. All other functions trap when
/// they are called.
///
/// In the copy, a call to `export` either behaves as in the original module, or traps.
pub fn prune(module: &[u8], export: &str) -> Result<Vec<u8>> {
    let payloads: Vec<Payload> = Parser::new(0).parse_all(module).collect::<Result<_>>()?;
    let code = pruned_code(&payloads, export)?;
    let mut copy = Module::new();
    for (id, range) in payloads.iter().filter_map(Payload::as_section) {
        if id == u8::from(SectionId::Code) {
            copy.section(&code);
        } else {
            let data = crate::section::body(module, range);
            copy.section(&RawSection { id, data });
        }
    }
    Ok(copy.finish())
}

fn pruned_code(payloads: &[Payload], export: &str) -> Result<CodeSection> {
    // The function bodies, by function index. Imported functions have no body.
    let mut bodies: Vec<Option<&FunctionBody>> = Vec::new();
    let mut root = None;
    for payload in payloads {
        match payload {
            Payload::ImportSection(imports) => {
                for import in imports.clone().into_imports() {
                    if let TypeRef::Func(_) = import?.ty {
                        bodies.push(None);
                    }
                }
            }
            Payload::ExportSection(exports) => {
                let mut exports = exports.clone().into_iter().flatten();
                root = exports
                    .find(|entry| entry.name == export)
                    .map(|entry| entry.index);
            }
            Payload::CodeSectionEntry(body) => bodies.push(Some(body)),
            _ => {}
        }
    }
    let called = called_from(root, &bodies)?;
    let mut trap = Function::new([]);
    trap.instructions().unreachable().end();
    let mut code = CodeSection::new();
    for (index, body) in (0..).zip(bodies) {
        match body {
            Some(body) if called.contains(&index) => code.raw(body.as_bytes()),
            Some(_) => code.function(&trap),
            None => continue,
        };
    }
    Ok(code)
}

/// Returns the function `root`, and all functions that it reaches through direct calls.
fn called_from(root: Option<u32>, bodies: &[Option<&FunctionBody>]) -> Result<BTreeSet<u32>> {
    let mut called = BTreeSet::new();
    let mut pending = Vec::from_iter(root);
    while let Some(index) = pending.pop() {
        if called.insert(index)
            && let Some(Some(body)) = bodies.get(index as usize)
        {
            for operator in body.get_operators_reader()? {
                if let Operator::Call { function_index } = operator? {
                    pending.push(function_index);
                }
            }
        }
    }
    Ok(called)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_directly_called_functions_keep_their_code() {
        let module = |unused: &str| {
            let text = format!(
                r#"(module
                    (import "host" "memory" (memory 1))
                    (import "host" "log" (func))
                    (func (export "other") {unused})
                    (func call 0 call 3)
                    (func (export "root") call 2))"#
            );
            wat::parse_str(text).unwrap()
        };
        assert_eq!(
            prune(&module("call 2"), "root").unwrap(),
            module("unreachable")
        );
    }
}
