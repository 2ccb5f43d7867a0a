//! The plugins in this binary: descriptor, digest and precompiled code of each, put here by the build script.
//!
//! The code is not compressed, so the operating system reads only the pages that a command uses.

use std::io;

/// Precompiled code of a component.
#[derive(Debug, Clone, Copy)]
pub enum Code {
    /// Ready to run, aligned to a page.
    Ready(&'static [u8]),
    /// Never occurs.
    #[deprecated = "built-in plugins are not compressed"]
    Compressed(&'static Compressed),
}

/// The content of a deprecated variant of [`Code`]. It has no values.
#[derive(Debug)]
pub enum Compressed {}

impl Code {
    /// The ELF file that wasmtime loads.
    pub fn bytes(self) -> &'static [u8] {
        match self {
            Self::Ready(bytes) => bytes,
            #[expect(deprecated)]
            Self::Compressed(never) => match *never {},
        }
    }
}

include!(concat!(env!("OUT_DIR"), "/builtin.rs"));

/// Returns the bytes of `code`, and never fails.
#[deprecated = "use `Code::bytes`"]
pub fn ready(code: Code) -> io::Result<&'static [u8]> {
    Ok(code.bytes())
}

/// Whether a plugin was compiled for another processor than this program. wasmtime refuses it then.
pub fn is_for_another_processor(code: Code) -> bool {
    // `e_machine` in the header of an ELF file.
    let own: u16 = if cfg!(target_arch = "aarch64") {
        183
    } else {
        62
    };
    code.bytes().get(18..20) != Some(own.to_le_bytes().as_slice())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn code_starts_at_a_page() {
        assert!(!BUILT_IN.is_empty());
        for (_, _, code) in BUILT_IN {
            assert!(code.bytes().starts_with(b"\x7fELF"));
            assert_eq!(code.bytes().as_ptr().addr() % 4096, 0);
            assert!(!is_for_another_processor(*code));
        }
    }
}
