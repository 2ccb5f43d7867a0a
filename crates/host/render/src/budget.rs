//! Limits the memory that is used to render a chain into Kubernetes objects.
//!
//! The WebAssembly sandbox limits the memory of each plugin call. But a chain needs thousands of calls, and the host keeps a copy of
//! their output. So every stage adds the size of its data to one shared [`Budget`]. The size estimates depend only on the data, so the
//! result is the same on every computer.

use std::sync::atomic::{AtomicU64, Ordering};

use chain_diagnostic::Diagnose;
use chain_runtime::PluginError;
use chain_runtime::contract::{
    Configured, Content, Place, Provisioned, Ref, Rendered, Source, Subject, Target,
};

/// The memory budget of one render, in bytes.
const MAX_BYTES: u64 = 4 << 30;
/// The estimated overhead of one file, item, mount or note in the host, in bytes.
const ENTRY_BYTES: usize = 512;
/// The estimated size of the objects and settings that the host creates for a subject with a pod, in bytes.
const WORKLOAD_BYTES: usize = 16 << 10;

/// Counts the bytes of memory that rendering a chain has used, and enforces a limit.
#[derive(Debug)]
pub struct Budget {
    limit: u64,
    used: AtomicU64,
}

/// The budget is used up.
#[derive(Debug, thiserror::Error, Diagnose)]
#[error("rendering the chain needs more than {} GiB of memory", MAX_BYTES >> 30)]
#[hint("use fewer nodes, or smaller files")]
pub struct Exceeded;

impl Default for Budget {
    fn default() -> Self {
        Self::new(MAX_BYTES)
    }
}

impl Budget {
    pub fn new(limit: u64) -> Self {
        let used = AtomicU64::new(0);
        Self { limit, used }
    }

    /// Adds `bytes` to the total, and fails if the total exceeds the limit.
    pub(crate) fn charge(&self, bytes: usize) -> Result<(), Exceeded> {
        self.used.fetch_add(bytes as u64, Ordering::Relaxed);
        self.check()
    }

    /// Adds the estimated size of a plugin call's `result` to the memory total, and returns `result`. Fails if the total exceeds the
    /// limit.
    pub fn hold<T: Held>(&self, plugin: &str, subject: &str, result: T) -> Result<T, PluginError> {
        // Increase the estimate if the subject's ID is very long, because the host stores a copy of the ID with each entry of the
        // result.
        let copies = 1 + subject.len() / ENTRY_BYTES;
        let charged = self.charge(result.bytes().saturating_mul(copies));
        charged
            .map(|()| result)
            .map_err(|exceeded| PluginError::Refused {
                plugin: plugin.to_owned(),
                what: format!("{subject:.100}"),
                why: exceeded.diagnose(),
            })
    }

    /// Fails if the memory total has exceeded the limit.
    pub fn check(&self) -> Result<(), Exceeded> {
        (self.used() <= self.limit).then_some(()).ok_or(Exceeded)
    }

    pub fn used(&self) -> u64 {
        self.used.load(Ordering::Relaxed)
    }

    /// Resets the memory total to zero. Call this after dropping the results of a run.
    pub fn reset(&self) {
        self.used.store(0, Ordering::Relaxed);
    }
}

/// Data from a plugin that the host keeps until the end of the render.
pub trait Held {
    /// Estimates the memory that the data takes in the host.
    fn bytes(&self) -> usize;
}

/// Estimates the memory for one stored entry, such as a file: the length of its strings plus a fixed overhead.
pub fn entry(texts: &[&str]) -> usize {
    ENTRY_BYTES + texts.iter().map(|text| text.len()).sum::<usize>()
}

/// Estimates the memory that JSON text needs after parsing. Counts one B-tree node for each object, and one slot for every other value.
fn json(text: &str) -> usize {
    let size = |byte| match byte {
        b'{' => 640,
        b'[' | b',' => 64,
        _ => 1,
    };
    text.bytes().map(size).sum()
}

fn reference(from: &Ref) -> usize {
    from.subject.len() + from.role.len() + from.instance.len() + from.name.len()
}

impl<T: Held> Held for Vec<T> {
    fn bytes(&self) -> usize {
        self.iter().map(T::bytes).sum()
    }
}

impl Held for chain_runtime::contract::Diagnostic {
    fn bytes(&self) -> usize {
        let hint = self.hint.as_deref().unwrap_or_default();
        entry(&[&self.code, &self.path, &self.message, hint])
    }
}

impl Held for Subject {
    fn bytes(&self) -> usize {
        let workload = self.workload.as_ref().map_or(0, |_| WORKLOAD_BYTES);
        entry(&[&self.id, &self.name, &self.folder]) + json(&self.extra) + workload
    }
}

// Generated keys, certificates and configuration files count three times. The host holds each as raw bytes, in a record, and as base64.
impl Held for Provisioned {
    fn bytes(&self) -> usize {
        let Self { keep, facts, notes } = self;
        let items = keep.iter();
        let items = items.map(|item| entry(&[&item.name, &item.media]) + 3 * item.bytes.len());
        items.sum::<usize>() + json(facts) + notes.bytes()
    }
}

impl Held for Configured {
    fn bytes(&self) -> usize {
        let files = self.files.iter();
        let files = files.map(|file| entry(&[&file.name]) + 3 * file.bytes.len());
        let fingerprint = self.fingerprint.as_ref().map_or(0, String::len);
        files.sum::<usize>() + json(&self.facts) + fingerprint + self.notes.bytes()
    }
}

impl Held for Rendered {
    fn bytes(&self) -> usize {
        let files = self.files.iter().map(|file| {
            entry(&[&file.name])
                + match &file.content {
                    Content::Bytes(bytes) => bytes.len(),
                    Content::Kept(from) => reference(from),
                    Content::Directory => 0,
                }
        });
        let bindings = self.bindings.iter().map(|binding| {
            let (Target::Path(target) | Target::Env(target)) = &binding.target;
            entry(&[&binding.container, target])
                + match &binding.source {
                    Source::File(from) => reference(from),
                    Source::Volume((volume, folder)) => volume.len() + folder.len(),
                }
        });
        let fragments = self.fragments.iter().map(|fragment| {
            let cluster = match &fragment.place {
                Place::Object(Some(cluster)) => cluster,
                _ => "",
            };
            entry(&[cluster]) + json(&fragment.body)
        });
        let claims = self.claims.iter().map(|claim| entry(&[claim]));
        let entries = files.chain(bindings).chain(fragments).chain(claims);
        entries.sum::<usize>() + self.notes.bytes()
    }
}
