//! Runs precompiled components directly from this binary, without a copy: pages that are never called are never read from disk.

use std::sync::Arc;

use rustix::mm::{MprotectFlags, mprotect};
use wasmtime::{CustomCodeMemory, Result};

/// Makes code executable in place.
pub fn in_place() -> Arc<dyn CustomCodeMemory> {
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
    // SAFETY: wasmtime names whole pages of code that it was given: of a mapping of its own, or of an artifact embedded
    // in this binary, which is aligned to a page and never written. Nobody writes to them after this either.
    unsafe { mprotect(ptr.cast_mut().cast(), len, flags)? };
    Ok(())
}
