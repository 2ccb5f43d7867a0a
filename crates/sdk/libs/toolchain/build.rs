//! Passes the target triple to the crate.

fn main() -> Result<(), std::env::VarError> {
    println!("cargo::rerun-if-changed=build.rs");
    println!("cargo::rustc-env=CHAIN_TARGET={}", std::env::var("TARGET")?);
    Ok(())
}
