//! The plugins in this binary: descriptor, digest and precompiled code of each. `build/main.rs` selects their source.
//!
//! The code is not compressed, so the operating system reads only the pages that a command uses.

use std::io;
use std::path::Path;
use std::sync::OnceLock;

use chain_plugin_toolchain::index;

/// The precompiled code of a component: a page-aligned ELF file that wasmtime loads.
pub type Code = &'static [u8];

include!(env!("CHAIN_BUILTINS_TABLE"));

/// The built-in plugins of this process, in the form of [`BUILT_IN`] and [`TEMPLATE_ENGINE`].
pub(crate) struct Table {
    pub plugins: &'static [(&'static str, &'static str, Code)],
    pub template_engine: Option<(&'static [u8], Code)>,
}

static TABLE: OnceLock<Table> = OnceLock::new();

/// Sets the table of built-in plugins to the plugins that are embedded in the binary. Call this first: it has no effect after any built-in
/// plugin has been used.
pub fn register(
    plugins: &'static [(&'static str, &'static str, Code)],
    template_engine: Option<(&'static [u8], Code)>,
) {
    TABLE.get_or_init(|| Table {
        plugins,
        template_engine,
    });
}

/// Returns the built-in plugins. A debug build has none if their folder is missing or incomplete.
pub(crate) fn table() -> &'static Table {
    TABLE.get_or_init(|| {
        option_env!("CHAIN_BUILTINS_FOLDER")
            .and_then(|folder| load(Path::new(folder)).ok())
            .unwrap_or(Table {
                plugins: BUILT_IN,
                template_engine: TEMPLATE_ENGINE,
            })
    })
}

fn load(folder: &Path) -> io::Result<Table> {
    let (mut plugins, mut template_engine) = (Vec::new(), None);
    for (name, entry) in index::read(folder)? {
        let code = map(&folder.join(format!("{name}.cwasm")))?;
        if name == index::TEMPLATE_ENGINE {
            template_engine = Some((map(&folder.join(format!("{name}.wasm")))?, code));
        } else {
            plugins.push((&*entry.descriptor.leak(), &*entry.digest.leak(), code));
        }
    }
    Ok(Table {
        plugins: plugins.leak(),
        template_engine,
    })
}

/// Maps a file into memory until the process exits. The bytes are aligned to a page.
#[allow(unsafe_code)]
fn map(path: &Path) -> io::Result<&'static [u8]> {
    let file = std::fs::File::open(path)?;
    // SAFETY: the file is build output, as trusted as this program. `chain-plugin` replaces it, and never writes it in place.
    let mapping = unsafe { memmap2::Mmap::map(&file)? };
    Ok(Box::leak(Box::new(mapping)))
}

/// Returns whether a plugin was compiled for a different CPU architecture than this program. wasmtime refuses to load such code.
pub(crate) fn is_for_another_processor(code: Code) -> bool {
    // The `e_machine` value of the ELF header.
    let own: u16 = if cfg!(target_arch = "aarch64") {
        183
    } else {
        62
    };
    code.get(18..20) != Some(own.to_le_bytes().as_slice())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn needs_plugins_code_starts_at_a_page() {
        assert!(!table().plugins.is_empty());
        for (_, _, code) in table().plugins {
            assert!(code.starts_with(b"\x7fELF"));
            assert_eq!(code.as_ptr().addr() % 4096, 0);
            assert!(!is_for_another_processor(code));
        }
    }
}
