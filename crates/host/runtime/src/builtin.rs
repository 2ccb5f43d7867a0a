//! The plugins in this binary: descriptor, digest and precompiled code of each, put here by the build script.
//!
//! The code that a default chain calls is embedded ready to run. Each other plugin is compressed with zstd, and is decompressed
//! only if a command calls it.

// The build script generates the lengths.
#![allow(clippy::unreadable_literal)]

use std::io;
use std::sync::OnceLock;

use chain_process::parallel;
use memmap2::MmapMut;
use zstd::zstd_safe;

/// Linux aligns a mapping to huge pages only if its length is a multiple of their size.
const HUGE_PAGE: usize = 2 << 20;

/// Precompiled code of a component.
#[derive(Debug, Clone, Copy)]
#[allow(dead_code, reason = "this build has no built-in plugins")]
pub enum Code {
    /// Ready to run, aligned to a page.
    Ready(&'static [u8]),
    /// Compressed with zstd.
    Compressed(&'static Compressed),
}

/// Compressed code, and the result of decompressing it.
#[derive(Debug)]
pub struct Compressed {
    bytes: &'static [u8],
    /// The length of the decompressed code.
    length: usize,
    decompressed: OnceLock<Result<&'static [u8], String>>,
}

impl Compressed {
    #[allow(dead_code, reason = "this build has no compressed plugins")]
    const fn new(bytes: &'static [u8], length: usize) -> Self {
        Self {
            bytes,
            length,
            decompressed: OnceLock::new(),
        }
    }

    /// Decompresses the code to the start of a page, in memory that is never freed.
    fn decompress(&self) -> io::Result<&'static [u8]> {
        let memory = MmapMut::map_anon(self.length.next_multiple_of(HUGE_PAGE))?;
        // Huge pages save thousands of page faults. Normal pages work too.
        #[cfg(target_os = "linux")]
        let _ = memory.advise(memmap2::Advice::HugePage);
        let (code, _) = Box::leak(Box::new(memory)).split_at_mut(self.length);
        let frames = split_frames(self.bytes, code)
            .ok_or_else(|| io::Error::other("the code does not have the expected length"))?;
        let results = parallel::map(frames, 1, |(frame, output)| {
            zstd_safe::DCtx::create().decompress_using_dict(output, frame, DICTIONARY)
        });
        for result in results {
            result.map_err(|error| io::Error::other(zstd_safe::get_error_name(error)))?;
        }
        Ok(code)
    }
}

/// Pairs each zstd frame with its part of `output`. Returns `None` unless the frames fill `output` exactly.
fn split_frames<'a>(
    mut input: &'a [u8],
    mut output: &'a mut [u8],
) -> Option<Vec<(&'a [u8], &'a mut [u8])>> {
    let mut frames = Vec::new();
    while !input.is_empty() {
        let frame = input.split_off(..zstd_safe::find_frame_compressed_size(input).ok()?)?;
        let length = zstd_safe::get_frame_content_size(frame).ok()??;
        frames.push((
            frame,
            output.split_off_mut(..usize::try_from(length).ok()?)?,
        ));
    }
    output.is_empty().then_some(frames)
}

include!(concat!(env!("OUT_DIR"), "/builtin.rs"));

/// The code of a plugin, ready to run and aligned to a page. Compressed code is decompressed on first use, and kept until the
/// process ends.
pub fn ready(code: Code) -> io::Result<&'static [u8]> {
    let compressed = match code {
        Code::Ready(code) => return Ok(code),
        Code::Compressed(compressed) => compressed,
    };
    compressed
        .decompressed
        .get_or_init(|| compressed.decompress().map_err(|error| error.to_string()))
        .clone()
        .map_err(|error| io::Error::other(format!("cannot decompress a built-in plugin: {error}")))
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

#[cfg(test)]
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

    #[test]
    fn only_the_plugins_of_one_stack_are_uncompressed() {
        let mut stacks: Vec<serde_json::Value> = BUILT_IN
            .iter()
            .filter(|(_, _, code)| matches!(code, Code::Ready(_)))
            .map(|(descriptor, ..)| serde_json::from_str::<serde_json::Value>(descriptor).unwrap())
            .map(|descriptor| descriptor.get("stack").unwrap().clone())
            .collect();
        assert!(stacks.len() > 1, "the stack and its default plugins");
        stacks.dedup();
        assert_eq!(stacks.len(), 1, "{stacks:?}");
    }

    #[test]
    fn truncated_code_and_a_wrong_length_are_errors() {
        let frames = [b"co", b"de"].map(|part| zstd::bulk::compress(part, 1).unwrap());
        let bytes: &'static [u8] = frames.concat().leak();
        assert_eq!(Compressed::new(bytes, 4).decompress().unwrap(), b"code");
        for length in [3, 5] {
            assert!(Compressed::new(bytes, length).decompress().is_err());
        }
        let (_, truncated) = bytes.split_last().unwrap();
        assert!(Compressed::new(truncated, 4).decompress().is_err());
    }
}
