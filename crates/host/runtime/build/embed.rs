//! Writes the table of built-in plugins that `src/builtin.rs` includes.

use std::fmt::Write as _;
use std::path::{Path, PathBuf};

use sha2::{Digest, Sha256};

use crate::descriptor;

/// The package of the template engine. It is not a plugin, and the host needs its component as well as its code.
const TEMPLATE_ENGINE: &str = "template_engine";

/// Writes `builtin.rs` into `out`, with every `<name>.wasm` of `folder` and its code, `<name>.cwasm`.
/// Without any plugin, the binary works with `.wasm` files alone, and says so.
///
/// `is_watched`: whether somebody else writes the folder. What this build script wrote itself is always younger than its start,
/// so cargo would run it again each time.
pub fn write_table(folder: &Path, is_watched: bool, out: &Path) {
    let watch = |path: &Path| {
        if is_watched {
            println!("cargo::rerun-if-changed={}", path.display());
        }
    };
    watch(folder);
    let mut names: Vec<PathBuf> = std::fs::read_dir(folder)
        .map(|entries| {
            entries
                .filter_map(|entry| entry.ok().map(|entry| entry.path()))
                .collect()
        })
        .unwrap_or_default();
    names.retain(|path| {
        path.extension()
            .is_some_and(|extension| extension == "wasm")
    });
    names.sort();
    if names.is_empty() {
        println!(
            "cargo::warning=no plugins in {}: run `make plugins` first",
            folder.display()
        );
    }
    let mut table = String::from(
        "/// Aligned to an x86-64 page, so that the code can be executed where it is stored.
#[repr(C, align(4096))]
#[allow(dead_code, reason = \"a build without plugins has none\")]
struct Page<const N: usize>([u8; N]);

/// Descriptor, digest and precompiled code of each built-in plugin.
pub static BUILT_IN: &[(&str, &str, Code)] = &[\n",
    );
    let mut template_engine = "None".to_owned();
    for wasm in &names {
        watch(wasm);
        let bytes = std::fs::read(wasm).expect("the component is readable");
        let descriptor = descriptor::read(&bytes).expect("the component has a descriptor");
        let digest = Sha256::digest(&bytes)
            .iter()
            .fold(String::new(), |mut text, byte| {
                let _ = write!(text, "{byte:02x}");
                text
            });
        let code = wasm.with_extension("cwasm");
        let code = code.canonicalize().expect("the component is precompiled");
        watch(&code);
        let value = format!("Code::Ready(&Page(*include_bytes!({code:?})).0)");
        if wasm.file_stem().is_some_and(|name| name == TEMPLATE_ENGINE) {
            let component = wasm.canonicalize().expect("the component exists");
            template_engine = format!("Some((include_bytes!({component:?}), {value}))");
        } else {
            let _ = writeln!(table, "    ({descriptor:?}, \"sha256:{digest}\", {value}),");
        }
    }
    let _ = writeln!(
        table,
        "];\n\n/// The component and the precompiled code of the template engine.\n\
         pub static TEMPLATE_ENGINE: Option<(&[u8], Code)> = {template_engine};"
    );
    std::fs::write(out.join("builtin.rs"), table).expect("OUT_DIR is writable");
}
