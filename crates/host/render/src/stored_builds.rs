//! Stores the builds of third-party plugins with their chain.
//!
//! A build is an archive like a packed folder, so it is collected, backed up and written to Git in the same way.

use std::collections::{BTreeMap, BTreeSet};

use chain_runtime::PluginError;
use chain_runtime::contract::{Diagnostic, Severity};
use chain_runtime::recorded::{MAX_STORED_BYTES, stored_address};

use crate::resolve::outside;
use crate::{Outcome, Resolved};

/// Records the third-party plugin builds in the chain's public data. Returns the builds that still need to be stored, because `stored`
/// lacks them. If `may_add` is false, records only the builds that are already stored.
pub(crate) fn add(
    resolved: &Resolved,
    stored: &BTreeSet<String>,
    may_add: bool,
    outcome: &mut Outcome,
) -> Result<Vec<Vec<u8>>, PluginError> {
    let third_party = outside::plugins(resolved).filter(|plugin| !plugin.is_built_in());
    let by_address: BTreeMap<_, _> = third_party
        .filter_map(|plugin| Some((stored_address(&plugin.digest)?, plugin)))
        .collect();
    let mut new = Vec::new();
    for (address, plugin) in by_address {
        if !stored.contains(address) {
            if !may_add || plugin.is_placeholder() {
                continue;
            }
            let Some(component) = plugin.storable()? else {
                let has_source = resolved
                    .spec
                    .plugins
                    .iter()
                    .any(|build| build.name == plugin.name() && build.source.is_some());
                outcome
                    .notes
                    .extend((!has_source).then(|| (plugin.name().to_owned(), too_large())));
                continue;
            };
            new.push(component.into_owned());
        }
        outcome.public.folders.insert(address.to_owned());
    }
    Ok(new)
}

fn too_large() -> Diagnostic {
    Diagnostic {
        severity: Severity::Warning,
        code: "build-not-stored".to_owned(),
        path: String::new(),
        message: format!(
            "the build is larger than {} MiB, so neither the chain nor its backups contain it",
            MAX_STORED_BYTES >> 20
        ),
        hint: Some(
            "publish the build, and install it from its URL or set its `source` under spec.plugins"
                .to_owned(),
        ),
    }
}
