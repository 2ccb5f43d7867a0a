//! Compresses the precompiled code of plugins with zstd, one file per plugin.
//!
//! The plugins of a default chain stay uncompressed, so the host runs them directly from its executable. The largest of
//! them is the dictionary for the others, because all plugins contain the code of the SDK.

use std::io::{self, Write as _};

use chain_plugin_toolchain::section;
use serde_json::Value;
use zstd::zstd_safe::CParameter;

use crate::folder::Built;

/// The zstd level for release builds. It takes about a minute for all plugins.
const RELEASE_LEVEL: i32 = 19;
/// The zstd level for debug builds. It takes less than a second, which is less than linking uncompressed code would take.
const DEBUG_LEVEL: i32 = 1;
/// The host decompresses the frames of a plugin in parallel.
const FRAME_SIZE: usize = 2 << 20;
/// Above this size, the time for decompression matters more than the compressed size.
const LARGE_PLUGIN: usize = 8 << 20;
/// Without shorter matches, a large plugin takes about 17% more space and 30% less time to decompress.
const MIN_MATCH: u32 = 7;

/// Compresses `code` into independent zstd frames, each with its size and a checksum.
pub fn compress(code: &[u8], dictionary: &[u8], is_release: bool) -> io::Result<Vec<u8>> {
    let level = if is_release {
        RELEASE_LEVEL
    } else {
        DEBUG_LEVEL
    };
    code.chunks(FRAME_SIZE)
        .try_fold(Vec::new(), |frames, chunk| {
            let mut encoder = zstd::Encoder::with_ref_prefix(frames, level, dictionary)?;
            if code.len() > LARGE_PLUGIN {
                encoder.set_parameter(CParameter::MinMatch(MIN_MATCH))?;
            }
            encoder.include_checksum(true)?;
            encoder.set_pledged_src_size(Some(chunk.len() as u64))?;
            encoder.write_all(chunk)?;
            encoder.finish()
        })
}

/// The names of the plugins of a default chain: the first stack by name, and the default plugin of each role in its default
/// release.
pub fn default_plugins(plugins: &[Built]) -> Vec<String> {
    let stacks = plugins.iter().filter_map(|plugin| {
        let json = section::read(&plugin.component, section::DESCRIPTOR).ok()??;
        let descriptor: Value = serde_json::from_slice(json).ok()?;
        let release = descriptor.get("defaultRelease")?.as_str()?;
        let roles = descriptor.get("releases")?.get(release)?.get("roles")?;
        Some((&plugin.name, roles.as_array()?.clone()))
    });
    let Some((stack, roles)) = stacks.min_by_key(|(name, _)| *name) else {
        return Vec::new();
    };
    roles
        .iter()
        .filter_map(|role| Some(role.get("default")?.as_str()?.to_owned()))
        .chain([stack.clone()])
        .collect()
}
