//! Checks the file format of H2, the embedded database. A Tessera release cannot always read an earlier release's files.
//!
//! Tessera 22.1.0 upgraded H2 from 1.4 to 2.0, and 24.4.2 upgraded it again. The notes of both releases require an export and an
//! import. Without that step, Tessera exits at startup and the node cannot process private transactions.

use chain_plugin_sdk::Diagnostics;
use quorum_formats::version::Version;
use quorum_service::fault::refuse_with;

/// Returns how many times the H2 database file format has changed, up to and including this Tessera version.
fn generation(version: &Version) -> usize {
    let changes = [Version::new(22, 1, 0), Version::new(24, 4, 2)];
    changes.iter().filter(|since| version >= *since).count()
}

/// Rejects a Tessera version that cannot read the node's database files.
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
