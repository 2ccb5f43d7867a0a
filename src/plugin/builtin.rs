//! The plugins in this binary: descriptor, digest and precompiled code of each, put here by the build script.
//!
//! The code that a default chain calls is embedded ready to run. All other code is compressed, each plugin by itself, so that only
//! plugins that are called are unpacked. zstd compresses each with another plugin as its prefix, its base: one that is similar,
//! see `crates/toolchain/src/pack.rs`.

// The build script generates the offsets.
#![allow(clippy::unreadable_literal)]

use std::io;
use std::sync::OnceLock;

use zstd::zstd_safe::{DCtx, get_error_name};

/// Precompiled code of a component.
#[derive(Debug, Clone, Copy)]
#[allow(dead_code, reason = "this build has no built-in plugins")]
pub enum Code {
    /// Ready to run, aligned to a page.
    Ready(&'static [u8]),
    /// Compressed in the archive.
    Packed(Frame),
}

/// Where the code of a plugin is in the archive.
#[derive(Debug, Clone, Copy)]
#[allow(dead_code, reason = "this build has no built-in plugins")]
pub struct Frame {
    /// The plugin's index among the built-in ones.
    own: usize,
    /// Its offset in the archive.
    at: usize,
    /// Its compressed length.
    packed: usize,
    /// Its unpacked length.
    unpacked: usize,
    /// The index of its base.
    base: Option<usize>,
}

include!(concat!(env!("OUT_DIR"), "/builtin.rs"));

/// The code of a plugin, ready to run and aligned to a page. It is unpacked at its first use, and then kept until the process
/// ends.
pub fn ready(code: Code) -> io::Result<&'static [u8]> {
    static UNPACKED: [OnceLock<Result<&'static [u8], String>>; PLUGINS] =
        [const { OnceLock::new() }; PLUGINS];
    let frame = match code {
        Code::Ready(code) => return Ok(code),
        Code::Packed(frame) => frame,
    };
    let damaged = || io::Error::other("the archive of built-in plugins is corrupt");
    let base: &'static [u8] = match frame.base.map(|base| BUILT_IN.get(base)) {
        None => &[],
        Some(Some((_, _, code))) => ready(*code)?,
        Some(None) => return Err(damaged()),
    };
    let slot = UNPACKED.get(frame.own).ok_or_else(damaged)?;
    slot.get_or_init(|| unpack(frame, base).map_err(|fault| fault.to_string()))
        .as_ref()
        .copied()
        .map_err(|fault| io::Error::other(format!("cannot unpack the built-in plugins: {fault}")))
}

/// Whether a plugin was compiled for another processor than this program. wasmtime refuses it then.
pub fn is_for_another_processor(code: Code) -> bool {
    // `e_machine` in the header of an ELF file.
    let own: u16 = if cfg!(target_arch = "aarch64") {
        183
    } else {
        62
    };
    ready(code).is_ok_and(|code| code.get(18..20) != Some(own.to_le_bytes().as_slice()))
}

fn unpack(frame: Frame, base: &'static [u8]) -> io::Result<&'static [u8]> {
    let fault = |code| io::Error::other(get_error_name(code));
    let packed = frame
        .at
        .checked_add(frame.packed)
        .and_then(|end| PACKED.get(frame.at..end))
        .ok_or_else(|| io::Error::other("the archive is truncated"))?;
    let page = rustix::param::page_size();
    let memory = vec![0_u8; frame.unpacked + page].leak();
    let start = memory.as_ptr().align_offset(page);
    let place = memory
        .get_mut(start..)
        .and_then(|rest| rest.get_mut(..frame.unpacked))
        .ok_or_else(|| io::Error::other("cannot align memory"))?;
    let mut context = DCtx::create();
    context.ref_prefix(base).map_err(fault)?;
    let length = context.decompress(place, packed).map_err(fault)?;
    if length == frame.unpacked {
        Ok(place)
    } else {
        Err(io::Error::other(
            "the unpacked data is shorter than expected",
        ))
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use super::*;

    #[test]
    fn code_is_unpacked_once_to_the_beginning_of_a_page() {
        for (_, _, code) in BUILT_IN {
            let bytes = ready(*code).unwrap();
            assert!(bytes.starts_with(b"\x7fELF"));
            assert_eq!(bytes.as_ptr().addr() % rustix::param::page_size(), 0);
            assert_eq!(bytes.as_ptr(), ready(*code).unwrap().as_ptr());
            assert!(!is_for_another_processor(*code));
        }
    }
}
