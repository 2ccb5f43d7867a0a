//! Reads which builds of third-party plugins are recorded in a chain or a chain file, and describes these builds in messages.

use std::cmp::Ordering;
use std::collections::BTreeSet;

use super::component::Plugin;
use chain_diagnostic::{Suggestion, suggest};
use chain_model::spec::OutsidePlugin;
use chain_model::state::Revision;
use chain_signature::Signer;

/// The names of the built-in plugins of the first release, one per line.
const FIRST_RELEASE: &str = include_str!("../../../../plugins/first-release.txt");

/// The size of the largest build that is stored with a chain and in its backups.
pub const MAX_STORED_BYTES: usize = 16 << 20;

/// Returns the storage key of a plugin build in a chain's archives. The storage key is the hex part of `digest`. Returns `None` if the
/// digest is invalid.
pub fn stored_address(digest: &str) -> Option<&str> {
    digest
        .strip_prefix("sha256:")
        .filter(|digits| digits.len() == 64 && hex::decode(digits).is_ok())
}

/// The builds that a revision lists in `spec.plugins`.
pub fn listed_builds(revision: &Revision) -> Vec<OutsidePlugin> {
    let listed = chain_model::spec::shared_keys::host_value(&revision.spec, "plugins")
        .cloned()
        .unwrap_or_default();
    serde_json::from_value(listed).unwrap_or_default()
}

/// Returns the builds of all third-party plugins in a revision. Revisions from the first release have no list of builds, so their builds
/// are read from the revision's `lock` field.
pub fn builds_of(revision: &Revision) -> Vec<OutsidePlugin> {
    let mut builds = listed_builds(revision);
    if revision.command.is_some() {
        return builds;
    }
    for pin in revision.lock.values() {
        let is_listed = builds.iter().any(|build| build.name == pin.plugin);
        if !is_listed && !FIRST_RELEASE.lines().any(|name| name == pin.plugin) {
            builds.push(OutsidePlugin {
                name: pin.plugin.clone(),
                version: Some(pin.version.clone()),
                digest: Some(pin.digest.clone()),
                ..OutsidePlugin::default()
            });
        }
    }
    builds
}

/// Whether a revision uses the built-in plugin with this name.
pub fn was_built_in(revision: &Revision, name: &str) -> bool {
    revision.lock.values().any(|pin| pin.plugin == name)
        && builds_of(revision).iter().all(|build| build.name != name)
}

/// Describes each plugin whose build differs between the two revisions.
pub fn changed_builds(before: &Revision, after: &Revision) -> Vec<String> {
    let changed = after.lock.iter().filter_map(|(role, is)| {
        let was = before.lock.get(role)?;
        let (name, old, new) = (&is.plugin, &was.version, &is.version);
        if was.plugin != is.plugin || was.digest == is.digest {
            return None;
        }
        Some(if old == new {
            format!("another build of plugin {name} {new}")
        } else {
            format!("plugin {name}: {old} -> {new}")
        })
    });
    let changed: std::collections::BTreeSet<String> = changed.collect();
    changed.into_iter().collect()
}

/// Returns the record that identifies this plugin build in a chain's spec.
pub fn record_of(plugin: &Plugin) -> OutsidePlugin {
    let if_known = |text: &str| (!text.is_empty()).then(|| text.to_owned());
    OutsidePlugin {
        name: plugin.name().to_owned(),
        version: if_known(&plugin.descriptor.version),
        digest: Some(plugin.digest.clone()),
        source: if_known(&plugin.address),
        signed_by: if_known(&plugin.signed_by),
    }
}

/// The version and digest of a build: `0.1.0 (sha256:…)`.
pub fn describe(build: &OutsidePlugin) -> String {
    let (version, digest) = (build.version.as_deref(), build.digest.as_deref());
    let (version, digest) = (version.unwrap_or_default(), digest.unwrap_or_default());
    format!("{} ({})", first_word(version), first_word(digest))
}

/// Returns only the first word of a text from an untrusted file. A longer text could imitate a message from this program.
pub fn first_word(text: &str) -> &str {
    text.split_whitespace().next().unwrap_or("?")
}

/// The direction of a change from one build to another.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Direction {
    /// To a higher version.
    Upgrade,
    /// To a lower version.
    Downgrade,
    /// To another build with the same version, or with a version that cannot be compared.
    Switch,
}

impl Direction {
    /// Compares two semantic versions. A leading `v` and missing minor or patch numbers are accepted.
    pub fn between(from: &str, to: &str) -> Self {
        let parse = |version: &str| {
            let version = version.strip_prefix('v').unwrap_or(version);
            let mut padded = ["", ".0", ".0.0"].into_iter();
            padded.find_map(|zeros| semver::Version::parse(&format!("{version}{zeros}")).ok())
        };
        let versions = parse(from).zip(parse(to));
        match versions.map(|(from, to)| from.cmp_precedence(&to)) {
            Some(Ordering::Less) => Self::Upgrade,
            Some(Ordering::Greater) => Self::Downgrade,
            Some(Ordering::Equal) | None => Self::Switch,
        }
    }

    /// Compares the versions of two builds.
    pub fn of_builds(from: &OutsidePlugin, to: &OutsidePlugin) -> Self {
        let (from, to) = (from.version.as_deref(), to.version.as_deref());
        Self::between(from.unwrap_or_default(), to.unwrap_or_default())
    }

    /// Returns the verb that messages use for this change of version.
    pub fn verb(self) -> &'static str {
        match self {
            Self::Upgrade => "upgrade",
            Self::Downgrade => "downgrade",
            Self::Switch => "switch",
        }
    }
}

/// Returns the value of `--accept-plugin` that switches a chain to the target build (`to`). The value is `NAME@VERSION` for a downgrade,
/// and `NAME` otherwise.
pub fn switch_word(from: &OutsidePlugin, to: &OutsidePlugin) -> String {
    match (Direction::of_builds(from, to), &to.version) {
        (Direction::Downgrade, Some(version)) => format!("{}@{version}", to.name),
        _ => to.name.clone(),
    }
}

/// Returns whether the user allowed the chain to switch from the recorded build (`recorded`) to `plugin`. The plugin's name must be in
/// `accepted`. A downgrade also requires that the user chose this exact build: by its path, by its version, or by its digest in `pins`.
pub fn may_switch(
    recorded: &OutsidePlugin,
    plugin: &Plugin,
    accepted: &BTreeSet<String>,
    pins: &[OutsidePlugin],
) -> bool {
    accepted.contains(plugin.name())
        && (plugin.is_from_file()
            || accepted.contains(&switch_word(recorded, &record_of(plugin)))
            || pins
                .iter()
                .any(|pin| pin.digest.as_ref() == Some(&plugin.digest)))
}

/// Returns the command that installs a recorded plugin build and verifies its signer. The record is untrusted, because another person may
/// have written it. So the command includes the recorded source only if it is a plain URL. Any other source is replaced by a placeholder.
pub fn install_command(build: &OutsidePlugin) -> Suggestion {
    let is_plain = |letter: char| letter.is_ascii_alphanumeric() || ":/.-_@+%~".contains(letter);
    let source = build.source.as_deref().filter(|source| {
        let mut schemes = ["oci://", "https://", "http://"].into_iter();
        schemes.any(|scheme| source.starts_with(scheme)) && source.chars().all(is_plain)
    });
    let signed_by = build.signed_by.as_deref().unwrap_or_default();
    suggest!("plugin", "install", source.unwrap_or("FILE.wasm")).with(signer_flags(signed_by))
}

/// Returns the `plugin install` flags that require a signature from the signer in `signed_by`. Returns no flags if `signed_by` is not a
/// valid signer.
pub fn signer_flags(signed_by: &str) -> Vec<String> {
    match Signer::parse(signed_by) {
        _ if signed_by.contains(char::is_control) => Vec::new(),
        Ok(Signer::Certificate(identity)) => identity.flags().into(),
        Ok(key) => vec!["--key".to_owned(), key.to_string()],
        Err(_) => Vec::new(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn versions_are_compared_as_numbers() {
        for (from, to, expected) in [
            ("0.9.0", "0.10.0", Direction::Upgrade),
            ("v2", "1.9", Direction::Downgrade),
            ("1.0.0", "1.0.0-rc.1", Direction::Downgrade),
            ("1.0.0+a", "1.0.0+b", Direction::Switch),
            ("nightly", "1.0.0", Direction::Switch),
        ] {
            assert_eq!(Direction::between(from, to), expected, "{from} to {to}");
        }
    }

    #[test]
    fn an_install_command_has_the_signer_and_no_foreign_words() {
        let command = |source: &str, signed_by: &str| {
            let build = OutsidePlugin {
                source: Some(source.to_owned()),
                signed_by: Some(signed_by.to_owned()),
                ..OutsidePlugin::default()
            };
            install_command(&build).to_string()
        };
        assert_eq!(
            command(
                "oci://r.example/bed:1",
                "regexp:.*@acme (https://id.example)"
            ),
            "kubectl chain plugin install oci://r.example/bed:1 '--certificate-identity-regexp=.*@acme' --certificate-oidc-issuer=https://id.example"
        );
        for source in ["oci://x/y:1; rm -rf ~", "$(reboot)", "-y"] {
            assert!(command(source, "--unsigned").ends_with("install FILE.wasm"));
        }
    }
}
