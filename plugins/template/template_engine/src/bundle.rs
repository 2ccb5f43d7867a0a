//! The folder of a template plugin, as the host has validated and packed it.

use std::collections::BTreeMap;

use chain_plugin_sdk::bindings::chain::plugin::host;
use chain_plugin_sdk::descriptor::{Descriptor, Phase};
use serde::Deserialize;
use serde_json::Value as Json;

use crate::keys::Key;
use crate::{Failure, connect, stack};

/// Memory in the WebAssembly component that is reserved for the packed template folder (the bundle). The host finds this memory by
/// searching for `marker`. It then adds a data segment that fills the other fields. The layout must match
/// `chain_plugin_toolchain::template`.
#[repr(C)]
struct Slot {
    marker: [u8; 20],
    /// The length of the bundle, little-endian.
    length: [u8; 4],
    bundle: [u8; 1 << 20],
}

#[allow(clippy::large_stack_arrays, reason = "it is never on the stack")]
static SLOT: Slot = Slot {
    marker: *b"\xffchain:template-slot",
    length: [0; 4],
    bundle: [0; 1 << 20],
};

/// The contents of the folder.
#[derive(Default, Deserialize)]
pub struct Bundle {
    pub descriptor: Descriptor,
    pub keys: BTreeMap<String, Key>,
    /// The templates for the data (facts) that the plugin publishes, grouped by phase and then by subject kind.
    pub facts: BTreeMap<Phase, BTreeMap<String, Json>>,
    pub connect: connect::Settings,
    /// The settings of a plugin with `role: stack`.
    pub stack: Option<stack::Settings>,
    /// Files that are rendered for other plugins, even if no container mounts them.
    pub exports: Vec<String>,
    /// Templates by their path in the folder.
    pub files: BTreeMap<String, String>,
}

impl Bundle {
    /// Returns the packed template folder that the host embedded in this WebAssembly component, if any.
    pub fn embedded() -> Option<Self> {
        // Hide the value of `SLOT` from the optimizer, because the host overwrites this memory after compilation.
        let slot = std::hint::black_box(&SLOT);
        let length = u32::from_le_bytes(slot.length) as usize;
        serde_json::from_slice(slot.bundle.get(..length)?).ok()
    }

    /// Returns the packed template folder that is embedded in this component. If none is embedded, requests the folder from the host. That
    /// happens when the host runs its own precompiled copy of the engine.
    pub fn load() -> Result<Self, Failure> {
        let from_host = || serde_json::from_str(&host::state(":template")?).ok();
        let bundle = Self::embedded().or_else(from_host);
        bundle.ok_or_else(|| "no templates are attached".to_owned())
    }
}
