//! Compresses the code of plugins into one archive for the host.
//!
//! The plugins of a chain with everything at its default stay as they are. The precompiled code of all others goes into
//! `packed.zst`, with the index `packed.json`. Each plugin is compressed as the difference to another one, its base, which is
//! unpacked before it: the most similar of those that [`Member::may_be_base`] allows.

use std::io::Write as _;
use std::path::Path;

use chain_plugin_toolchain::{BuildError, section};
use rayon::prelude::*;
use serde_json::{Map, Value, json};
use sha2::{Digest as _, Sha256};

use crate::folder::{Built, write_if_changed};

/// The level of zstd where time counts more than size.
const QUICK: i32 = 3;

/// A plugin, and which part of which stack it is.
struct Member<'a> {
    built: &'a Built,
    stack: String,
    /// Empty for the stack's own plugin.
    role: String,
    /// Of a stack: those whose plugins it takes, too.
    extends: Vec<String>,
    /// Of a stack: the plugins that fill the roles of its default release, unless the user names others.
    defaults: Vec<String>,
}

impl<'a> Member<'a> {
    fn new(built: &'a Built) -> Self {
        let descriptor: Value = section::read(&built.component, section::DESCRIPTOR)
            .ok()
            .flatten()
            .and_then(|json| serde_json::from_slice(json).ok())
            .unwrap_or_default();
        let text = |key: &str| descriptor.get(key).and_then(Value::as_str);
        let release = text("defaultRelease").unwrap_or_default();
        let roles = descriptor.pointer(&format!("/releases/{release}/roles"));
        let roles = roles.and_then(Value::as_array).into_iter().flatten();
        let extends = descriptor
            .get("extends")
            .and_then(Value::as_object)
            .into_iter();
        Self {
            built,
            defaults: roles
                .filter_map(|role| Some(role.get("default")?.as_str()?.to_owned()))
                .collect(),
            stack: text("stack").unwrap_or_default().to_owned(),
            role: text("role").unwrap_or_default().to_owned(),
            extends: extends.flat_map(Map::keys).cloned().collect(),
        }
    }

    fn is_stack(&self) -> bool {
        self.role.is_empty()
    }

    /// Whether `other` may be the base of this plugin: its stack, the stack that it extends, or the default that it stands in for.
    /// So no plugin is its own base, however far round, and few are unpacked that are not called.
    fn may_be_base(&self, other: &Self, all: &[Self]) -> bool {
        if self.is_stack() {
            return other.is_stack()
                && other.extends.is_empty()
                && self.extends.contains(&other.stack);
        }
        let stack = all
            .iter()
            .find(|it| it.is_stack() && it.stack == self.stack);
        let is_default = |it: &Self| stack.is_some_and(|stack| stack.calls_by_default(it.built));
        is_default(other) && (other.is_stack() || (other.role == self.role && !is_default(self)))
    }

    /// Whether a chain of this stack calls the plugin when everything is at its default.
    fn calls_by_default(&self, plugin: &Built) -> bool {
        plugin.name == self.built.name || self.defaults.contains(&plugin.name)
    }
}

/// Compresses the code of `plugins` and writes its index: for each plugin the offset, the compressed length, the length, and the
/// plugin that must be unpacked first. Does nothing if the archive in `out` is of the same code.
pub fn pack(out: &Path, is_release: bool, plugins: &[Built]) -> Result<(), BuildError> {
    let level = if is_release { 19 } else { QUICK };
    let mut members: Vec<Member> = plugins.iter().map(Member::new).collect();
    members.sort_by(|a, b| a.built.name.cmp(&b.built.name));
    let digest = members
        .iter()
        .fold(Sha256::new(), |hash, member| {
            hash.chain_update(Sha256::digest(&member.built.code))
        })
        .finalize();
    let digest = hex::encode(digest);
    let (archive, index_path) = (out.join("packed.zst"), out.join("packed.json"));
    let old: Option<Value> = std::fs::read(&index_path)
        .ok()
        .and_then(|json| serde_json::from_slice(&json).ok());
    let same = |old: Value| {
        old.get("digest") == Some(&json!(digest)) && old.get("level") == Some(&json!(level))
    };
    if archive.exists() && old.is_some_and(same) {
        return Ok(());
    }
    let first = members.iter().find(|member| member.is_stack());
    let is_ready = |it: &Member| first.is_some_and(|first| first.calls_by_default(it.built));
    let packed: Vec<(&Built, Option<&Built>, Vec<u8>)> = members
        .par_iter()
        .filter(|member| !is_ready(member))
        .map(|member| {
            let bases = members.iter();
            let bases = bases.filter(|it| is_ready(it) || member.may_be_base(it, &members));
            let base = most_similar(member.built, bases.map(|it| it.built))?;
            let prefix = base.map_or(&[][..], |base| &base.code);
            Ok((
                member.built,
                base,
                compress(prefix, &member.built.code, level)?,
            ))
        })
        .collect::<std::io::Result<_>>()
        .map_err(|source| BuildError::File {
            path: archive.clone(),
            source,
        })?;
    let (mut all, mut index) = (Vec::new(), Map::new());
    for (plugin, base, code) in packed {
        let base = base.map(|base| &base.name);
        let place = json!([all.len(), code.len(), plugin.code.len(), base]);
        index.insert(plugin.name.clone(), place);
        all.extend(code);
    }
    let index = json!({"digest": digest, "level": level, "plugins": index}).to_string();
    // The index is written last, so an interrupted build leaves no index that does not match the archive.
    write_if_changed(&archive, &all)?;
    write_if_changed(&index_path, index.as_bytes())
}

/// The one of `bases` with which a quick compression of `plugin` is shortest.
fn most_similar<'a>(
    plugin: &Built,
    bases: impl Iterator<Item = &'a Built>,
) -> std::io::Result<Option<&'a Built>> {
    let tried = bases.map(|base| Ok((compress(&base.code, &plugin.code, QUICK)?.len(), base)));
    let tried: Vec<(usize, &Built)> = tried.collect::<std::io::Result<_>>()?;
    let best = tried.into_iter().min_by_key(|(length, _)| *length);
    Ok(best.map(|(_, base)| base))
}

/// Compresses `code` as the difference to `base`.
fn compress(base: &[u8], code: &[u8], level: i32) -> std::io::Result<Vec<u8>> {
    let both = base.len() + code.len();
    let mut encoder = zstd::Encoder::with_ref_prefix(Vec::new(), level, base)?;
    encoder.set_pledged_src_size(u64::try_from(code.len()).ok())?;
    encoder.long_distance_matching(true)?;
    encoder.window_log(both.max(1 << 10).next_power_of_two().ilog2())?;
    encoder.include_checksum(true)?;
    encoder.write_all(code)?;
    encoder.finish()
}
