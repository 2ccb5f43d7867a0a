//! Manages the user's grants to plugins: permissions, and access to other roles' secrets.
//!
//! Grants are stored on the user's machine (`grants.json` in the config folder, by digest; or `--grant`, for one run),
//! never in a cluster. A built-in plugin has every permission that its descriptor asks for, and may read
//! the secrets that another plugin offers to its role.

mod effects;

use std::collections::{BTreeMap, BTreeSet};
use std::path::PathBuf;

use anyhow::{Context as _, Result};
use chain_diagnostic::Diagnose;
use serde::{Deserialize, Serialize};

use chain_operate::secrets::Consents;
use chain_process::own_folder;
use chain_render::{Resolved, ResolvedService};
use chain_runtime::Plugin;

/// The granted permissions, by plugin name.
pub type Grants = BTreeMap<String, BTreeSet<String>>;

/// Why a grant cannot be read or stored.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "each variant has a message")]
pub enum GrantsError {
    #[error("--grant {0}: expected PLUGIN=PERMISSION")]
    Malformed(String),
    #[error("cannot find the configuration directory: set HOME or XDG_CONFIG_HOME")]
    NoDirectory,
}

/// Returns the path of the user's grants file: `kubectl-chain/grants.json` in `$XDG_CONFIG_HOME`, or else in `$HOME/.config`.
pub fn file() -> Option<PathBuf> {
    own_folder::grants_of_user(|name| std::env::var_os(name))
        .map(|folder| folder.join("grants.json"))
}

/// The content of `grants.json`, keyed by plugin digest. Each build of a plugin needs a separate grant.
type GrantsFile = BTreeMap<String, Entry>;

/// The permissions granted to one build of a plugin.
#[derive(Debug, Default, Serialize, Deserialize)]
struct Entry {
    /// The plugin's name, stored only to make the file readable.
    plugin: String,
    permissions: BTreeSet<String>,
}

fn read_grants_file() -> Result<GrantsFile> {
    let Some(path) = file() else {
        return Ok(GrantsFile::new());
    };
    match std::fs::read(&path) {
        Ok(bytes) => serde_json::from_slice(&bytes).context(format!(
            "{} is not a map of plugin digests to permissions",
            path.display()
        )),
        Err(error) if error.kind() == std::io::ErrorKind::NotFound => Ok(GrantsFile::new()),
        Err(error) => Err(error).context(format!("cannot read {}", path.display())),
    }
}

/// Returns the permissions that `grants.json` and `flags` grant to a chain's plugins. Each flag has the form `PLUGIN=PERMISSION`.
pub fn read(resolved: &Resolved, flags: &[String]) -> Result<Grants> {
    let mut granted = by_name_or_digest(flags)?;
    for service in services(resolved) {
        let plugin = &service.plugin;
        let saved = granted
            .get(&plugin.digest)
            .into_iter()
            .chain(plugin.accepted_permissions());
        let saved: Vec<String> = saved.flatten().cloned().collect();
        granted
            .entry(plugin.name().to_owned())
            .or_default()
            .extend(saved);
    }
    Ok(granted)
}

/// Returns the saved permissions by the digest of their plugin, and the permissions in `flags` by its name.
pub(crate) fn by_name_or_digest(flags: &[String]) -> Result<Grants> {
    let saved = read_grants_file()?.into_iter();
    let mut granted: Grants = saved
        .map(|(digest, entry)| (digest, entry.permissions))
        .collect();
    for flag in flags {
        let Some((plugin, permission)) = flag.split_once('=') else {
            return Err(GrantsError::Malformed(flag.clone()).into());
        };
        granted
            .entry(plugin.to_owned())
            .or_default()
            .insert(permission.to_owned());
    }
    Ok(granted)
}

/// Returns the permissions that a plugin requests: allowlist exceptions, other roles' secrets, and variables.
pub fn asked(plugin: &Plugin) -> BTreeSet<String> {
    let descriptor = &plugin.descriptor;
    let takes = descriptor.takes.iter();
    let takes = takes.map(|take| take_permission(&take.role, &take.item));
    descriptor
        .permissions
        .iter()
        // Exclude the permissions to read local files. A plugin cannot request these, because only the user may choose the files.
        .filter(|permission| !permission.starts_with(chain_render::local_inputs::PERMISSION))
        .cloned()
        .chain(takes)
        .chain(chain_render::connect::variables::of_template(plugin))
        .collect()
}

/// Returns a permission with one line that says what it allows, and whether it is dangerous.
pub fn describe(permission: &str) -> String {
    let (is_dangerous, effect) = effects::of(permission);
    let mark = if is_dangerous { "DANGEROUS: " } else { "" };
    format!("{permission} ({mark}{effect})")
}

/// Returns the permissions that `grants.json` grants to the build with this digest.
pub(crate) fn granted_to_build(digest: &str) -> Result<BTreeSet<String>> {
    let entry = read_grants_file()?.remove(digest);
    Ok(entry.unwrap_or_default().permissions)
}

/// Returns the permissions that `grants.json` grants to this exact build of a plugin.
pub fn granted_to(plugin: &Plugin) -> Result<BTreeSet<String>> {
    granted_to_build(&plugin.digest)
}

/// Adds permissions to `grants.json`.
pub fn add(plugin: &Plugin, permissions: impl IntoIterator<Item = String>) -> Result<PathBuf> {
    let path = file().ok_or(GrantsError::NoDirectory)?;
    if let Some(folder) = path.parent() {
        std::fs::create_dir_all(folder).context(format!("cannot create {}", folder.display()))?;
    }
    // Lock the folder, because two commands may add grants concurrently.
    let _lock = path.parent().and_then(own_folder::lock);
    let mut grants = read_grants_file()?;
    let entry = grants.entry(plugin.digest.clone()).or_default();
    plugin.name().clone_into(&mut entry.plugin);
    entry.permissions.extend(permissions);
    let temporary = path.with_extension(format!("json.{}.tmp", std::process::id()));
    std::fs::write(&temporary, serde_json::to_vec_pretty(&grants)?)
        .and_then(|()| std::fs::rename(&temporary, &path))
        .context(format!("cannot write {}", path.display()))?;
    Ok(path)
}

/// Returns the effective permissions of a chain's plugins. Built-in plugins get all that they request, and other plugins get only their
/// grants.
pub fn permissions(resolved: &Resolved, granted: &Grants) -> Grants {
    let mut grants = granted.clone();
    for service in services(resolved) {
        if service.plugin.is_built_in() {
            let asked = service.plugin.descriptor.permissions.iter().cloned();
            grants
                .entry(service.plugin.name().to_owned())
                .or_default()
                .extend(asked);
        }
    }
    grants
}

/// Returns the name of the permission that lets a plugin read another plugin's secret, such as a private key. The name has the form
/// `take:ROLE/ITEM`.
pub fn take_permission(role: &str, item: &str) -> String {
    format!("take:{role}/{item}")
}

/// Returns which secrets each plugin may read from other plugins. Each entry is (role that owns the secret, role that reads it, name
/// of the secret). Both plugins must declare the sharing, and the user must have approved it.
pub fn consents(resolved: &Resolved, granted: &Grants) -> Consents {
    // First collect the secrets that some plugin requests without the user's approval, and exclude them from the result. The result
    // grants access by role, but a single node can use a different plugin for the same role. That plugin must not benefit from an
    // approval that the user gave only to the chain-wide plugin.
    let withheld: Consents = offers(resolved)
        .filter(|offer| !offer.has_consent(granted))
        .map(|offer| offer.consent())
        .collect();
    offers(resolved)
        .filter(|offer| offer.has_consent(granted))
        .map(|offer| offer.consent())
        .filter(|consent| !withheld.contains(consent))
        .collect()
}

/// Returns the missing grants for shared secrets, as (plugin, permission). A grant is missing if one plugin requests a secret and another
/// plugin offers it, but the user has not approved the sharing.
pub(crate) fn missing_grants(resolved: &Resolved, granted: &Grants) -> BTreeSet<(String, String)> {
    let consents = consents(resolved, granted);
    offers(resolved)
        .filter(|offer| !offer.has_consent(granted) && !consents.contains(&offer.consent()))
        .map(|offer| {
            let plugin = offer.taker.plugin.name().to_owned();
            (plugin, take_permission(offer.role, offer.item))
        })
        .collect()
}

/// A secret that one plugin wants to read from another plugin. The owning plugin has offered the secret to the role of the requesting
/// plugin.
struct SecretOffer<'a> {
    taker: &'a ResolvedService,
    role: &'a str,
    item: &'a str,
}

impl SecretOffer<'_> {
    fn consent(&self) -> (String, String, String) {
        let taker = self.taker.role.clone();
        (self.role.to_owned(), taker, self.item.to_owned())
    }

    fn has_consent(&self, granted: &Grants) -> bool {
        self.taker.plugin.is_built_in()
            || granted
                .get(self.taker.plugin.name())
                .is_some_and(|held| held.contains(&take_permission(self.role, self.item)))
    }
}

fn offers(resolved: &Resolved) -> impl Iterator<Item = SecretOffer<'_>> {
    services(resolved).flat_map(move |taker| {
        taker.plugin.descriptor.takes.iter().flat_map(move |take| {
            services(resolved)
                .filter(|maker| maker.role == take.role)
                .filter(|maker| {
                    let shared = &maker.plugin.descriptor.kept;
                    shared
                        .iter()
                        .any(|kept| kept.name == take.item && kept.share.contains(&taker.role))
                })
                .map(move |_| SecretOffer {
                    taker,
                    role: &take.role,
                    item: &take.item,
                })
        })
    })
}

fn services(resolved: &Resolved) -> impl Iterator<Item = &ResolvedService> {
    resolved.all().chain(resolved.overrides.values())
}
