//! Settings of the linker for release binaries.

use std::path::Path;
use std::process::Command;

use crate::variable;

/// Makes a release binary for Linux smaller: without relocations and without unwinding tables.
///
/// The relocations of a position-independent executable are a twentieth of its size and cost a millisecond at each
/// start; kubectl is not position-independent either. Unwinding tables are a thirteenth, and nothing needs them: a
/// panic aborts, and wasmtime leaves guests by frame pointers. The additional linker script works with lld and GNU ld;
/// if another linker is set, the tables stay.
pub fn shrink_binary(out: &Path) {
    let is = |variable: &str, value: &str| std::env::var(variable).is_ok_and(|it| it == value);
    if !(is("CARGO_CFG_TARGET_OS", "linux") && is("CARGO_CFG_TARGET_ENV", "gnu")) {
        return;
    }
    println!("cargo::rustc-link-arg-bins=-no-pie");
    let flags = std::env::var("CARGO_ENCODED_RUSTFLAGS").unwrap_or_default();
    if !flags.contains("fuse-ld") {
        merge_equal_functions();
        let script = out.join("no-unwinding.ld");
        std::fs::write(&script, NO_UNWINDING).expect("OUT_DIR is writable");
        println!("cargo::rustc-link-arg-bins=-Wl,--no-eh-frame-hdr");
        println!("cargo::rustc-link-arg-bins=-T{}", script.display());
    }
}

/// Has functions with the same code stored once, which saves 0.7 MB. GNU ld cannot: this takes the lld that comes with Rust,
/// where it is the default anyway.
fn merge_equal_functions() {
    const TARGET: &str = "x86_64-unknown-linux-gnu";
    if variable("TARGET") != TARGET || std::env::var_os("RUSTC_LINKER").is_some() {
        return;
    }
    let asked = Command::new(variable("RUSTC"))
        .args(["--print", "sysroot"])
        .output()
        .expect("rustc starts");
    let sysroot = String::from_utf8_lossy(&asked.stdout);
    let folder = format!("{}/lib/rustlib/{TARGET}/bin/gcc-ld", sysroot.trim());
    if Path::new(&folder).join("ld.lld").exists() {
        for argument in [&format!("-B{folder}"), "-fuse-ld=lld", "-Wl,--icf=all"] {
            println!("cargo::rustc-link-arg-bins={argument}");
        }
    }
}

const NO_UNWINDING: &str =
    "SECTIONS { /DISCARD/ : { *(.eh_frame .gcc_except_table .gcc_except_table.*) } }
INSERT AFTER .text;
";
