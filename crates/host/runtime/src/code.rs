//! Runs precompiled components directly from this binary, without copying them. Pages that never execute are never read from disk.

use std::sync::Arc;

use rustix::mm::{MprotectFlags, mprotect};
use wasmtime::{CustomCodeMemory, Result};

/// Returns a `CustomCodeMemory` that makes code executable in place.
pub(crate) fn in_place() -> Arc<dyn CustomCodeMemory> {
    Arc::new(InPlace)
}

struct InPlace;

impl CustomCodeMemory for InPlace {
    fn required_alignment(&self) -> usize {
        rustix::param::page_size()
    }

    fn publish_executable(&self, ptr: *const u8, len: usize) -> Result<()> {
        protect(ptr, len, MprotectFlags::READ | MprotectFlags::EXEC)
    }

    fn unpublish_executable(&self, ptr: *const u8, len: usize) -> Result<()> {
        protect(ptr, len, MprotectFlags::READ)
    }
}

#[allow(unsafe_code)]
fn protect(ptr: *const u8, len: usize, flags: MprotectFlags) -> Result<()> {
    // SAFETY: wasmtime passes whole pages of code, either from its own mapping or from a page-aligned artifact embedded in this binary.
    // The embedded artifact is never written, and nothing writes to the pages after this call.
    unsafe { mprotect(ptr.cast_mut().cast(), len, flags)? };
    Ok(())
}
