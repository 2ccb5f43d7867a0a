//! What `backup` and `restore` say of the volumes that they copy.

use std::collections::BTreeSet;

use anyhow::anyhow;

use super::chain_context::ChainContext;
use chain_cluster::copy::CopyError;
use chain_cluster::{ClusterError, volume_pod};
use chain_model::state::{ClusterNamespace, SubjectRecord};

/// Exit code of a shell for a program that is not there.
const NO_PROGRAM: i32 = 127;

/// How the tar of `BusyBox` reports a GNU sparse entry.
const SPARSE_UNSUPPORTED: &str = "unknown typeflag: 0x53";

/// Adds a hint if the image lacks a program that can copy the node's volume.
pub fn explain(fault: anyhow::Error, node: &str) -> anyhow::Error {
    match fault.downcast_ref::<CopyError>() {
        Some(CopyError::Failed {
            code: NO_PROGRAM, ..
        }) => anyhow!(
            "the image of {node} lacks the programs to copy its volume: {fault}\nhint: pass an image that has sh and tar, \
             such as --image busybox"
        ),
        Some(CopyError::Failed { said, .. }) if said.contains(SPARSE_UNSUPPORTED) => anyhow!(
            "the backup of {node} has sparse files, which the image's tar cannot extract\nhint: run the command again with an \
             image that has GNU tar, such as --image debian"
        ),
        _ => fault,
    }
}

/// Removes the pods with which a killed run has copied the volumes of these subjects, given by their ids, so that they can start.
///
/// # Errors
/// A server does not answer, or refuses.
pub async fn remove_left_pods(
    chain: &ChainContext,
    subjects: &[String],
) -> Result<(), ClusterError> {
    let head = &chain.head;
    let records = subjects.iter().filter_map(|id| head.subjects.get(id));
    let places: BTreeSet<ClusterNamespace<'_>> = records.map(SubjectRecord::location).collect();
    for place in places {
        let connection = chain.clusters.of(place.cluster)?;
        volume_pod::remove_left(connection, place.namespace, &head.uid).await?;
    }
    Ok(())
}

/// A number of bytes for people: `312 B`, `1.5 GiB`.
pub fn size(bytes: u64) -> String {
    const UNITS: [&str; 5] = ["KiB", "MiB", "GiB", "TiB", "PiB"];
    if bytes < 1024 {
        return format!("{bytes} B");
    }
    let (mut tenths, mut unit) = (bytes.saturating_mul(10) / 1024, 0);
    while tenths >= 10_240 && unit + 1 < UNITS.len() {
        tenths /= 1024;
        unit += 1;
    }
    let unit = UNITS.get(unit).copied().unwrap_or_default();
    format!("{}.{} {unit}", tenths / 10, tenths % 10)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn sizes_are_short() {
        for (bytes, shown) in [
            (0, "0 B"),
            (1536, "1.5 KiB"),
            (5 << 20, "5.0 MiB"),
            (3 << 40, "3.0 TiB"),
        ] {
            assert_eq!(size(bytes), shown);
        }
    }
}
