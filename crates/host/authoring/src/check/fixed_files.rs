//! Checks that a new version of a plugin reads the keys of the earlier version, and creates the same genesis from them.

use std::collections::BTreeMap;
use std::error::Error;
use std::sync::Arc;

use chain_diagnostic::diagnostic;
use chain_model::state::{ItemAddress, Vault};
use chain_operate::run_state::SecretReader;
use chain_render::run::{CallOrder, Known, Outcome, run};
use chain_render::{Resolved, expand::expand};
use chain_runtime::contract::Content;
use chain_runtime::template::key_formats;
use chain_runtime::{Runtime, SharedPlugin};

use super::rehearsal::{CREATED_MS, resolved, run_inputs};
use super::{Check, CheckedPlugin};
use crate::sample_chain::SEED;

/// Maps (file name, subject ID) to (content, flag). The flag is true if the file comes from `configure`, which means that the host stores
/// the file and never regenerates it.
type Files = BTreeMap<(String, String), (Vec<u8>, bool)>;

/// The keys that the earlier version has generated.
struct EarlierKeys(Vec<Vault>);

impl SecretReader for EarlierKeys {
    fn read(&self, place: &ItemAddress) -> Result<Option<Vec<u8>>, String> {
        let mut vaults = self.0.iter().filter(|vault| vault.subject == place.subject);
        let item = vaults.find_map(|vault| vault.items.get(&place.key()));
        Ok(item.map(|item| item.bytes.clone()))
    }
}

pub fn check(new: &CheckedPlugin<'_>, before: &SharedPlugin, runtime: &Runtime, check: &mut Check) {
    let formats = key_formats(new.plugin);
    for (name, was) in key_formats(before) {
        if let Some(is) = formats.get(&name).filter(|is| **is != was) {
            let message = format!(
                "key `{name}` changed from {was} to {is}, but existing chains keep their keys"
            );
            check.fault(
                "",
                message,
                Some("keep the key, and add a key with another name"),
            );
        }
    }
    let mut catalog = new.catalog.clone();
    catalog.add_shared(before.clone());
    let old = CheckedPlugin {
        plugin: before,
        catalog: &catalog,
        ..*new
    };
    let Some(stack) = old.stack() else { return };
    let releases = old.releases(&stack.descriptor);
    let releases: Vec<Option<&str>> = match new.chain {
        Some(_) => vec![None],
        None => releases.iter().map(|(name, _)| Some(*name)).collect(),
    };
    for release in releases {
        // Skip this release if the new version no longer supports it, or if a version cannot render the chain. Other checks report these
        // problems.
        let (Ok(first), Ok(second)) = (resolved(&old, release), resolved(new, release)) else {
            continue;
        };
        let Ok(earlier) = create(&first, &Known::default(), runtime) else {
            continue;
        };
        let same_keys = Known {
            vaults: earlier.vaults.clone(),
            secrets: Some(Arc::new(EarlierKeys(earlier.vaults.clone()))),
            ..Known::default()
        };
        match create(&second, &same_keys, runtime) {
            Ok(later) => compare(&earlier, &later, check),
            Err(error) => {
                let message =
                    diagnostic!("the plugin fails with the keys of the earlier version: {error}");
                check.fault("", message, None);
            }
        }
    }
}

fn create(
    resolved: &Resolved,
    known: &Known,
    runtime: &Runtime,
) -> Result<Outcome, Box<dyn Error>> {
    let subjects = expand(resolved, None, Vec::new(), CREATED_MS, runtime)?;
    let inputs = run_inputs(resolved, SEED, CREATED_MS, 1, CallOrder::BySubject);
    Ok(run(resolved, subjects, known, &inputs, runtime)?)
}

/// Returns the files that `configure` produced, and the rendered files that have `genesis` in their name.
fn files(outcome: &Outcome) -> Files {
    let mut files = Files::new();
    for part in &outcome.parts {
        for file in &part.rendered.files {
            if let Content::Bytes(bytes) = &file.content
                && file.name.to_lowercase().contains("genesis")
            {
                let key = (file.name.clone(), part.subject.clone());
                files.insert(key, (bytes.clone(), false));
            }
        }
    }
    for (address, bytes) in &outcome.configured {
        let key = (address.name.clone(), address.subject.clone());
        files.insert(key, (bytes.clone(), true));
    }
    files
}

fn compare(earlier: &Outcome, later: &Outcome, check: &mut Check) {
    let (old, new) = (&files(earlier), &files(later));
    let services = |outcome: &Outcome, subject: &str| {
        outcome.public.configured.get(subject).map(BTreeMap::len)
    };
    let was_configured = |subject: &str| services(earlier, subject) >= services(later, subject);
    let hint = Some("make the change depend on a new option, whose default keeps the earlier file");
    for (key @ (name, _), (bytes, is_stored)) in new {
        let message = match old.get(key) {
            Some((earlier, _)) if earlier == bytes => continue,
            Some(_) if *is_stored => format!(
                "`{name}` has changed: existing chains keep their file, but cannot be recreated from their keys"
            ),
            Some(_) => format!(
                "`{name}` has changed: the nodes of existing chains would get another genesis"
            ),
            None if *is_stored && was_configured(&key.1) => format!(
                "`{name}` is new, but existing chains keep the files that they were created with"
            ),
            None => continue,
        };
        check.fault("", message, hint);
    }
}
