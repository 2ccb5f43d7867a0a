//! Checks that a command uses the same builds of third-party plugins as the chain.
//!
//! The chain file and the stored revisions identify each build by its digest. A different build could generate different keys and pods. A
//! command therefore refuses a different build until the user accepts it.

use std::collections::{BTreeMap, BTreeSet};

use super::{Inputs, ResolveError, Resolved, ResolvedService, resolve};
use chain_diagnostic::suggest;
use chain_model::spec::OutsidePlugin;
use chain_model::state::Revision;
use chain_runtime::recorded::{
    Direction, builds_of, describe, first_word, install_command, listed_builds, may_switch,
    record_of, switch_word, was_built_in,
};
use chain_runtime::{Catalog, Plugin, PluginError, SharedPlugin};

/// The start of the error message for a plugin build that differs from the build recorded in the chain.
const CHAIN_USES: &str = "the chain uses";

/// Like [`resolve`], but uses the builds that the spec pins. Also fails if a pinned build is unavailable and the user has not accepted
/// another build.
pub fn resolve_pinned(inputs: Inputs, catalog: &mut Catalog) -> Result<Resolved, ResolveError> {
    let pins = inputs.loaded.file.spec.plugins.clone();
    let accepted = inputs.loaded.accepted_plugins.clone();
    let file = inputs.loaded.path.as_ref();
    let file_pins = file.map(|path| format!("{} pins", path.display()));
    let holder = file_pins.as_deref().unwrap_or(CHAIN_USES);
    catalog.select_pinned(&pins, &accepted);
    let mut resolved = match resolve(inputs, catalog) {
        Ok(resolved) => resolved,
        Err(error) => {
            // Before returning the error, check that the loaded plugins match the pinned builds. A wrong build may be the real cause,
            // because it may have different options.
            for pin in &pins {
                if let Ok(plugin) = catalog.known(&pin.name) {
                    check(&plugin, pin, holder, &accepted)?;
                }
            }
            return Err(error);
        }
    };
    for plugin in plugins(&resolved) {
        if let Some(pin) = pins.iter().find(|pin| pin.name == plugin.name()) {
            check(plugin, pin, holder, &accepted)?;
        }
    }
    // Accept the pinned versions. Pinning a build selects its version explicitly, so a downgrade to that version is allowed.
    let pinned = resolved
        .spec
        .plugins
        .iter()
        .filter(|used| pins.iter().any(|pin| pin.digest == used.digest));
    let versions =
        pinned.filter_map(|used| Some(format!("{}@{}", used.name, used.version.as_ref()?)));
    resolved.accepted_plugins.extend(versions);
    if file_pins.is_none() {
        // The pins come from a stored revision of this chain, as in a rollback, so trust the pinned builds. This trust covers only the
        // builds. To allow new images or data formats, the user must still pass `--accept-plugin NAME`.
        let builds = pins.iter().map(|pin| stored_build(&pin.name));
        resolved.accepted_plugins.extend(builds);
    }
    Ok(resolved)
}

/// Returns the string that is added to `accepted_plugins` to trust a plugin build from a stored revision, such as `NAME (stored)`.
fn stored_build(name: &str) -> String {
    format!("{name} (stored)")
}

/// `--accept-plugin NAME` allows three things: a different build, new default images, and a different data format. Each method below checks
/// one of them.
impl Resolved {
    /// Returns the plugin names and builds that the user has accepted. Also includes `name` if the plugin's build comes from a stored
    /// revision of the chain.
    fn trusted_builds(&self, name: &str) -> BTreeSet<String> {
        let stored = self.accepted_plugins.contains(&stored_build(name));
        let mut trusted = self.accepted_plugins.clone();
        trusted.extend(stored.then(|| name.to_owned()));
        trusted
    }

    /// Returns whether the user has agreed to update the chain to the new default images of the built-in plugin `name`.
    pub(crate) fn takes_new_images(&self, name: &str) -> bool {
        self.accepted_plugins.contains(name)
    }

    /// Returns whether the nodes' data and keys count as converted to the format of the plugin `name`. Either the user or an operation of
    /// the stack confirms the conversion.
    pub(crate) fn has_converted_data(&self, name: &str) -> bool {
        self.accepted_plugins.contains(name)
    }
}

/// Checks that the plugin builds match the chain's last revision. Fails if a build differs from the recorded build, and the user has not
/// accepted the new build.
///
/// Revisions from the first release of this program do not list third-party builds. For such a revision, only a plugin with the same name
/// as a built-in plugin is checked.
pub fn check_record(resolved: &Resolved, last: &Revision) -> Result<(), PluginError> {
    let (listed, all) = (listed_builds(last), builds_of(last));
    for plugin in plugins(resolved) {
        let (name, accepted) = (plugin.name(), &resolved.trusted_builds(plugin.name()));
        let has_built_in_name = plugin.is_built_in() || plugin.replaces.is_some();
        let recorded = if has_built_in_name { &all } else { &listed };
        if let Some(build) = recorded.iter().find(|build| build.name == name) {
            check(plugin, build, CHAIN_USES, accepted)?;
        } else if let Some(built_in) = &plugin.replaces
            && was_built_in(last, name)
            && !accepted.contains(name)
        {
            let hint = if plugin.is_installed() {
                format!("run: {}", suggest!("plugin", "remove", name))
            } else {
                format!("do not pass {}", plugin.origin)
            };
            let hint = format!("to use the built-in plugin, {hint}");
            let holder = "the chain uses the built-in";
            return Err(other_build(plugin, &record_of(built_in), holder, hint));
        }
    }
    Ok(())
}

/// Fails if the loaded plugin differs from the recorded build, unless the user has accepted the loaded plugin. `holder` starts the error
/// message and says where the build was recorded, such as "the chain uses".
fn check(
    plugin: &Plugin,
    recorded: &OutsidePlugin,
    holder: &str,
    accepted: &BTreeSet<String>,
) -> Result<(), PluginError> {
    let is_same = recorded
        .digest
        .iter()
        .all(|digest| *digest == plugin.digest);
    if is_same || may_switch(recorded, plugin, accepted, &[]) {
        return Ok(());
    }
    let hint = if plugin.is_from_file() {
        format!("to use the recorded build, do not pass {}", plugin.origin)
    } else if accepted.contains(plugin.name()) {
        format!(
            "to keep the recorded build, remove `--accept-plugin {}`",
            plugin.name()
        )
    } else {
        let install = install_command(recorded);
        format!("to install the recorded build, run: {install}")
    };
    Err(other_build(plugin, recorded, holder, hint))
}

fn other_build(
    plugin: &Plugin,
    recorded: &OutsidePlugin,
    holder: &str,
    recorded_hint: String,
) -> PluginError {
    let (name, available) = (plugin.name(), record_of(plugin));
    let origin = if plugin.is_built_in() || plugin.is_installed() {
        format!("the {} plugin", plugin.origin)
    } else {
        plugin.origin.clone()
    };
    let verb = Direction::of_builds(recorded, &available).verb();
    PluginError::OtherBuild {
        mismatch: format!(
            "{holder} plugin `{name}` {}, but {origin} is {}",
            describe(recorded),
            describe(&available)
        ),
        recorded_hint,
        accept_hint: format!(
            "to {verb} to {origin}, pass `--accept-plugin {}` to create or apply",
            switch_word(recorded, &available)
        ),
    }
}

/// Returns the plugins of a chain, including the plugins of individual nodes.
pub fn plugins(resolved: &Resolved) -> impl Iterator<Item = &SharedPlugin> {
    let services = resolved.all().chain(resolved.overrides.values());
    services.map(|service| &service.plugin)
}

/// Returns the entries of the chain file's `plugins` list: one for each third-party plugin in use. If `given` already lists the same build,
/// keeps the source and the signer of that entry.
pub(super) fn in_use<'a>(
    services: impl Iterator<Item = &'a ResolvedService>,
    given: &[OutsidePlugin],
) -> Vec<OutsidePlugin> {
    let outside = services
        .map(|service| &service.plugin)
        .filter(|plugin| !plugin.is_built_in());
    let named = |plugin: &SharedPlugin| {
        let own = record_of(plugin);
        let mut entries = given.iter();
        let same = entries.find(|entry| entry.name == own.name && entry.digest == own.digest);
        let same = same.cloned().unwrap_or_default();
        OutsidePlugin {
            source: same.source.or(own.source),
            signed_by: same.signed_by.or(own.signed_by),
            ..own
        }
    };
    let all: BTreeMap<String, OutsidePlugin> = outside
        .map(|plugin| (plugin.name().to_owned(), named(plugin)))
        .collect();
    all.into_values().collect()
}

/// Finds the stack with this name. If the stack is unavailable but the file lists it as a plugin, the error explains how to install it.
pub fn stack(
    name: &str,
    listed: &[OutsidePlugin],
    catalog: &Catalog,
) -> Result<SharedPlugin, PluginError> {
    catalog.stack(name).map_err(|fault| {
        // If no listed plugin has the stack's name, report the first listed plugin that is not installed. A stack's name may differ from
        // the name of its plugin.
        let missing = |plugin: &&OutsidePlugin| catalog.known(&plugin.name).is_err();
        let exact = listed.iter().find(|plugin| plugin.name == name);
        let any = || listed.iter().find(missing);
        exact.or_else(any).map_or(fault, not_installed)
    })
}

/// Builds the error for a plugin that a file lists but that is not installed.
pub(crate) fn not_installed(listed: &OutsidePlugin) -> PluginError {
    PluginError::NotInstalled {
        plugin: first_word(&listed.name).to_owned(),
        install: install_command(listed).to_string(),
    }
}

#[cfg(test)]
#[allow(clippy::unwrap_used)]
mod tests {
    use chain_diagnostic::Diagnose as _;

    use super::*;

    /// Returns version 2 of the plugin `bed`, as if loaded from a file.
    fn bed() -> Plugin {
        let about = r#"{"name": "bed", "version": "2", "stack": "brook", "role": "bed"}"#;
        let mut plugin = Plugin::built_in(about, "sha256:2", &[]).unwrap();
        plugin.origin = "./bed.wasm".to_owned();
        plugin
    }

    fn known(digest: Option<&str>, source: &str) -> OutsidePlugin {
        OutsidePlugin {
            signed_by: None,
            name: "bed".to_owned(),
            version: Some("1\nhint: rm".to_owned()),
            digest: digest.map(ToOwned::to_owned),
            source: Some(source.to_owned()),
        }
    }

    #[test]
    fn another_build_is_refused_until_it_is_accepted() {
        let (plugin, none) = (bed(), BTreeSet::new());
        let address = "oci://registry.example/bed:1";
        assert!(check(&plugin, &known(None, ""), CHAIN_USES, &none).is_ok());
        assert!(check(&plugin, &known(Some("sha256:2"), ""), CHAIN_USES, &none).is_ok());
        let other = known(Some("sha256:1"), address);
        assert!(check(&plugin, &other, CHAIN_USES, &["bed".to_owned()].into()).is_ok());
        let error = check(&plugin, &other, CHAIN_USES, &none).unwrap_err();
        let message = error.with_hints();
        let mismatch = "the chain uses plugin `bed` 1 (sha256:1), but ./bed.wasm is 2 (sha256:2)\n";
        assert!(message.starts_with(mismatch), "{message}");
        let install = format!("kubectl chain plugin install {address}\n");
        assert!(message.contains(&install), "{message}");
    }

    #[test]
    fn a_stack_that_a_file_lists_is_told_with_how_it_is_installed() {
        let catalog = Catalog::default();
        let told = |source: &str| {
            let listed = [known(None, source)];
            stack("brook", &listed, &catalog).unwrap_err().with_hints()
        };
        let fault = told("https://plugins.example/bed.wasm");
        assert!(fault.ends_with("install https://plugins.example/bed.wasm"));
        // The suggested command must not include unsafe text from an untrusted file.
        for source in ["oci://x/y:1; rm -rf ~", "$(reboot)", "-y"] {
            assert!(told(source).ends_with("install FILE.wasm"), "{source}");
        }
        let unknown = stack("brook", &[], &catalog).unwrap_err().with_hints();
        assert!(unknown.starts_with("unknown stack `brook`"), "{unknown}");
    }
}
