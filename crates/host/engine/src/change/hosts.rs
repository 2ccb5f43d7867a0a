//! Resolves the host names that a change adds, before the first write.
//!
//! A name that does not resolve is only a warning. Pods may use other DNS servers than this computer, and the DNS record of a
//! load balancer is often created after the load balancer.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use futures::stream::{self, StreamExt as _};

use crate::Progress;
use crate::event::change::ChangeEvent;

/// The total timeout for all DNS lookups. A name whose lookup times out is not reported as unresolved.
const TIMEOUT: Duration = Duration::from_secs(2);

/// The maximum number of concurrent DNS lookups. Each lookup occupies a thread.
const MAX_CONCURRENT: usize = 16;

/// Reports the `hosts` that do not resolve.
pub(super) async fn report_unresolved(hosts: &BTreeSet<String>, progress: &Progress) {
    let resolves = async |host: &str| tokio::net::lookup_host((host, 0)).await.is_ok();
    let unresolved = unresolved(hosts, resolves).await;
    if !unresolved.is_empty() {
        progress.emit(ChangeEvent::UnresolvedHosts(&unresolved));
    }
}

async fn unresolved(hosts: &BTreeSet<String>, resolves: impl AsyncFn(&str) -> bool) -> Vec<&str> {
    let names = hosts.iter().filter(|host| host.parse::<IpAddr>().is_err());
    let lookups: Vec<_> = names
        .map(|host| async { (!resolves(host).await).then_some(host.as_str()) })
        .collect();
    let answers = stream::iter(lookups).buffer_unordered(MAX_CONCURRENT);
    let answers = answers.take_until(tokio::time::sleep(TIMEOUT));
    let answers: BTreeSet<Option<&str>> = answers.collect().await;
    answers.into_iter().flatten().collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn a_lookup_that_times_out_is_not_reported() {
        let hosts = ["known", "silent", "unknown", "192.0.2.1"].map(str::to_owned);
        let resolves = async |host: &str| match host {
            "silent" => std::future::pending().await,
            host => host == "known",
        };
        assert_eq!(unresolved(&hosts.into(), resolves).await, ["unknown"]);
    }
}
