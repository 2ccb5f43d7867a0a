//! Looks the hosts up that a change brings, before anything is written.
//!
//! A name that resolves to nothing is a warning, never an error: pods may know other names than this machine, and the name of a
//! load balancer is often entered once the balancer is there.

use std::collections::BTreeSet;
use std::net::IpAddr;
use std::time::Duration;

use futures::stream::{self, StreamExt as _};

use crate::ui::{Level, Message};
use chain_cluster::reasons::list;

/// How long all names together may take. Of those that have no answer by then nothing is said.
const TIMEOUT: Duration = Duration::from_secs(2);

/// Each lookup takes a thread.
const MAX_CONCURRENT: usize = 16;

/// The warning about those of `hosts` that resolve to nothing.
pub(super) async fn warning(hosts: &BTreeSet<String>) -> Option<Message> {
    let resolves = async |host: &str| tokio::net::lookup_host((host, 0)).await.is_ok();
    let unresolved = unresolved(hosts, resolves).await;
    let (is, them) = match unresolved.len() {
        0 => return None,
        1 => ("does", "it"),
        _ => ("do", "them"),
    };
    let text = format!(
        "`host` {} {is} not resolve on this computer",
        list(&unresolved)
    );
    let hint = format!(
        "check the spelling: the pods of other nodes must resolve {them}, and the genesis block may record {them} permanently"
    );
    Some(Message::new(Level::Warning, text).hint(Some(hint)))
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
    async fn a_resolver_that_is_silent_holds_nothing_up_and_blames_nobody() {
        let hosts = ["known", "silent", "unknown", "192.0.2.1"].map(str::to_owned);
        let resolves = async |host: &str| match host {
            "silent" => std::future::pending().await,
            host => host == "known",
        };
        assert_eq!(unresolved(&hosts.into(), resolves).await, ["unknown"]);
    }
}
