//! Checks that the SDK's bindings match what wit-bindgen generates from the contract. The bindings are checked in, because every author
//! would otherwise compile the generator, which takes longer than most plugins. `BLESS=1` regenerates them.

use std::path::Path;

use wit_bindgen_core::{Files, WorldGenerator as _};
use wit_bindgen_rust::Opts;
use wit_parser::Resolve;

const HEADER: &str = "\
//! Generated from the contract by the test `bindings` of chain-plugin-toolchain. Authors use the re-exports at the root of the crate.
#![allow(
    unsafe_code,
    missing_docs,
    clippy::all,
    clippy::pedantic,
    clippy::unwrap_used,
    clippy::panic
)]

";

#[test]
fn the_bindings_of_the_sdk_are_those_of_the_contract() {
    let sdk = Path::new(env!("CARGO_MANIFEST_DIR")).join("../..");
    let mut resolve = Resolve::default();
    let (contract, _) = resolve.push_path(sdk.join("wit")).unwrap();
    let world = resolve
        .select_world(&[contract], Some("everything"))
        .unwrap();
    let options = Opts {
        format: true,
        pub_export_macro: true,
        additional_derive_attributes: vec!["PartialEq".to_owned()],
        ..Opts::default()
    };
    let mut files = Files::default();
    options
        .build()
        .generate(&mut resolve, world, &mut files)
        .unwrap();
    let (_, source) = files.iter().next().unwrap();
    let made = format!("{HEADER}{}", std::str::from_utf8(source).unwrap());

    let kept = sdk.join("src/bindings.rs");
    if std::env::var_os("BLESS").is_some() {
        std::fs::write(&kept, &made).unwrap();
    }
    // `cargo fmt` breaks a few lines differently.
    let dense = |text: &str| text.replace(char::is_whitespace, "");
    let same = dense(&std::fs::read_to_string(&kept).unwrap()) == dense(&made);
    assert!(same, "{} is out of date; BLESS=1 writes it", kept.display());
}
