//! The files of H2, the database in the pod: a release of Tessera cannot always read what an earlier one wrote.
//!
//! 22.1.0 went from H2 1.4 to 2.0, and 24.4.2 to a later one; the notes on both releases ask for an export and an import. With the
//! new image alone Tessera ends at its start, and with it the private transactions of the node.

use chain_plugin_sdk::Diagnostics;
use quorum_formats::version::Version;
use quorum_service::fault::refuse_with;

/// How many times files that this release writes are of a new kind.
fn generation(version: &Version) -> usize {
    let changes = [Version::new(22, 1, 0), Version::new(24, 4, 2)];
    changes.iter().filter(|since| version >= *since).count()
}

/// Refuses an image that cannot read the files of a node.
pub fn check(node: &str, written: &Version, version: &Version) -> Result<(), Diagnostics> {
    if generation(written) == generation(version) {
        return Ok(());
    }
    let message = format!(
        "Tessera {version} cannot read the database of {node}, which {written} wrote: the H2 file format has changed"
    );
    let hint = format!(
        "export the database with the old image and import it with the new image (see docs/reference/evm.md), then \
         add `--privacy-database-version {version}`"
    );
    Err(refuse_with("database", "/databaseVersion", message, hint))
}
