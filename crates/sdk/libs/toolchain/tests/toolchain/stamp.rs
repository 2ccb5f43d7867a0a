//! Checks that a component built by another tool becomes a plugin if it matches the contract.

use chain_diagnostic::Diagnose as _;
use chain_plugin_toolchain::{component, section};

/// Returns a small guest module that simulates the output of another language's compiler.
fn module() -> Vec<u8> {
    let common = include_str!("../../../../../../tests/fixtures/hostile/common.wat");
    let guest = include_str!("../../../../../../tests/fixtures/hostile/good.wat");
    wat::parse_str(guest.replace("(;common;)", common)).unwrap()
}

#[test]
fn a_component_is_asked_for_its_descriptor_and_stamped_once() {
    let sections = [section::CONTRACT, section::DESCRIPTOR];
    let built = component::componentize("guest", &module()).unwrap();
    let bare = section::without(&built, &sections).unwrap();
    assert_eq!(section::read(&bare, section::CONTRACT).unwrap(), None);

    let stamped = component::stamp("guest", &bare).unwrap();
    for name in sections {
        let expected = section::read(&built, name).unwrap();
        assert!(expected.is_some());
        assert_eq!(section::read(&stamped, name).unwrap(), expected);
    }
    assert_eq!(component::stamp("guest", &stamped).unwrap(), stamped);
    // A core module is wrapped, as if cargo had built it.
    assert_eq!(component::stamp("guest", &module()).unwrap(), built);
}

#[test]
fn what_does_not_fit_is_told_by_name() {
    let fault = |text: &str| {
        let binary = wat::parse_str(text).unwrap();
        component::stamp("guest", &binary).unwrap_err().with_hints()
    };
    let with_wasi = fault(r#"(component (import "wasi:cli/environment@0.2.0" (instance)))"#);
    assert!(
        with_wasi.starts_with(
            "guest imports wasi:cli/environment@0.2.0, which the host does not provide\nhint: "
        ),
        "{with_wasi}"
    );
    let empty = fault("(component)");
    assert!(
        empty.contains("missing export named `chain:plugin/plugin@1.0.0`"),
        "{empty}"
    );
}
