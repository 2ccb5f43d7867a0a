//! Tests for the errors that a plugin's author sees when a build fails.

use chain_diagnostic::Diagnose as _;
use chain_plugin_toolchain::{component, warm};

#[test]
fn a_library_without_the_macro_is_told_to_use_it() {
    let fault = component::componentize("storage", &wat::parse_str("(module)").unwrap());
    let text = fault.unwrap_err().with_hints();
    assert!(
        text.starts_with(
            "storage does not export a plugin\nhint: add `chain_plugin_sdk::export_plugin!("
        ),
        "{text}"
    );
}

#[test]
fn a_panic_while_a_plugin_is_built_is_told_with_its_line() {
    let module = wat::parse_str(format!(
        r#"(module
            (import "chain:plugin/host@1.0.0" "log" (func $log (param i32 i32 i32)))
            (memory (export "memory") 1)
            (data (i32.const 16) "panicked at src/lib.rs:7:5:\nno table")
            (func (export "{}")
                (call $log (i32.const 2) (i32.const 16) (i32.const 36))
                unreachable))"#,
        warm::EXPORT
    ))
    .unwrap();
    assert_eq!(
        warm::warm("storage", &module).unwrap_err().with_hints(),
        "storage failed in warm: it panicked at src/lib.rs:7:5: no table"
    );
}
