//! Measures how full the volumes of a pod are, and finds pending volume expansions.

use std::collections::BTreeMap;
use std::time::Duration;

use chain_model::object::{get, list, text};
use serde_json::Value;
use tokio::time::timeout;

use crate::Connection;
use crate::checks::quota::quantity;
use crate::exec::{ExecRequest, exec};
use crate::labels::meta;
use crate::outage::host_of;

/// The timeout of each request.
pub(crate) const TIMEOUT: Duration = Duration::from_secs(5);
/// What programs log when a disk is full, in lowercase.
pub(crate) const OUT_OF_SPACE: [&str; 3] = [
    "no space left on device",
    "disk quota exceeded",
    "low disk space",
];

/// The usage of a file system, in bytes.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Usage {
    /// The bytes in use.
    pub used: u64,
    /// The bytes that the pod can still write.
    pub available: u64,
}

impl Usage {
    /// Returns the size without the reserved blocks.
    pub fn size(self) -> u64 {
        self.used.saturating_add(self.available)
    }

    /// Returns the percentage in use, rounded up as `df` does.
    pub fn percent(self) -> u64 {
        self.used.saturating_mul(100).div_ceil(self.size().max(1))
    }
}

/// Returns the size that a PVC requests, in bytes.
pub fn requested_size(claim: &Value) -> f64 {
    claim
        .pointer("/spec/resources/requests/storage")
        .and_then(quantity)
        .unwrap_or_default()
}

/// Returns whether a bound PVC's actual capacity is smaller than its requested size.
pub fn is_expanding(claim: &Value) -> bool {
    claim
        .pointer("/status/capacity/storage")
        .and_then(quantity)
        .is_some_and(|size| size < requested_size(claim))
}

/// Runs `df` in the containers of a pod. Returns the usage of each PVC that could be measured.
pub async fn measure(connection: &Connection, pod: &Value) -> BTreeMap<String, Usage> {
    let claim_of = |mount: &Value| {
        let volume = list(pod, &["spec", "volumes"])
            .iter()
            .find(|volume| volume.get("name") == mount.get("name"))?;
        get(volume, &["persistentVolumeClaim", "claimName"])?.as_str()
    };
    let mut found = BTreeMap::new();
    let measuring = async {
        for container in list(pod, &["spec", "containers"]) {
            let mounts = list(container, &["volumeMounts"]).iter();
            let mut paths: BTreeMap<&str, &str> = mounts
                .filter_map(|mount| Some((claim_of(mount)?, text(mount, &["mountPath"]))))
                .collect();
            paths.retain(|claim, _| !found.contains_key(*claim));
            if paths.is_empty() {
                continue;
            }
            let request = ExecRequest {
                namespace: meta(pod, "namespace").to_owned(),
                pod: meta(pod, "name").to_owned(),
                container: text(container, &["name"]).to_owned(),
                command: ["df", "-Pk"]
                    .iter()
                    .chain(paths.values())
                    .map(|word| (*word).to_owned())
                    .collect(),
                stdin: Vec::new(),
                timeout: TIMEOUT,
            };
            if let Ok(output) = exec(&connection.client, &request).await
                && output.code == 0
            {
                let table = String::from_utf8_lossy(&output.stdout);
                let rows = paths.into_keys().zip(table.lines().skip(1));
                found.extend(
                    rows.filter_map(|(claim, row)| Some((claim.to_owned(), parse_row(row)?))),
                );
            }
        }
    };
    let _ = timeout(TIMEOUT, measuring).await;
    found
}

fn parse_row(row: &str) -> Option<Usage> {
    // Parse backward from the percent sign, because the device and the mount point may contain spaces.
    let mut numbers = row.split_once("% ")?.0.split_whitespace().rev().skip(1);
    let mut next = || numbers.next()?.parse::<u64>().ok()?.checked_mul(1024);
    Some(Usage {
        available: next()?,
        used: next()?,
    })
}

/// Reads the volume statistics from a pod's kubelet, and returns them by namespace and PVC. Unlike `df`, this works for crashed containers
/// and for any image. However, the statistics are up to two minutes old, and reading them requires the `nodes/proxy` permission.
pub async fn from_kubelet(
    connection: &Connection,
    pod: &Value,
) -> BTreeMap<(String, String), Usage> {
    let path = format!("/api/v1/nodes/{}/proxy/stats/summary", host_of(pod));
    let Ok(Ok(summary)) = timeout(TIMEOUT, connection.get_path(&path)).await else {
        return BTreeMap::new();
    };
    let volumes = list(&summary, &["pods"])
        .iter()
        .flat_map(|pod| list(pod, &["volume"]));
    let usages = volumes.filter_map(|volume| {
        let claim = ["namespace", "name"].map(|field| text(volume, &["pvcRef", field]).to_owned());
        let (used, available) = (
            volume.get("usedBytes")?.as_u64()?,
            volume.get("availableBytes")?.as_u64()?,
        );
        Some((claim.into(), Usage { used, available }))
    });
    usages.collect()
}

/// Returns whether an unready container logged a "disk full" error just before it exited.
pub async fn ran_out_of_space(connection: &Connection, pod: &Value) -> bool {
    let logs = crate::crash_logs::CrashLogs::read(connection, pod).await;
    logs.ran_out_of_space()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn reserved_blocks_do_not_count_as_free() {
        let usage = parse_row("//nas/my share 1000 760 190  80% /my data").unwrap();
        assert_eq!((usage.percent(), usage.size()), (80, 950 * 1024));
        assert_eq!(parse_row("none 0 0 0 - /data"), None);
    }
}
