//! Stores the binaries (builds) of third-party plugins together with the chain.
//!
//! The host stores a build in the same way as an uploaded folder. Garbage collection, backups and Git output therefore cover builds too.

use std::collections::{BTreeMap, BTreeSet};

use chain_runtime::Note;
use chain_runtime::PluginError;
use chain_runtime::recorded::{MAX_STORED_BYTES, stored_address};

use crate::resolve::outside;
use crate::{Outcome, Resolved};

/// Adds the third-party plugin builds to the list of archives that the chain uses. `stored` holds the digests of the archives that are
/// already stored. Returns the bytes of the other builds, which the caller must store. If `may_add` is false, skips builds that are not
/// stored yet.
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

fn too_large() -> Note {
    Note::warning(
        "build-not-stored",
        format!(
            "the build is larger than {} MiB, so neither the chain nor its backups contain it",
            MAX_STORED_BYTES >> 20
        ),
    )
    .hint("publish the build, and install it from its URL or set its `source` under spec.plugins")
}
