//! Checks the clocks of the Kubernetes nodes for skew. Blocks and certificates have timestamps, and nodes reject timestamps in the
//! future.
//!
//! Containers share their Kubernetes node's clock, so the check runs `date` in one pod per Kubernetes node. A Kubernetes node is
//! skipped if the image lacks `date` or the user may not run commands in the pod.

use std::collections::BTreeMap;
use std::time::{Duration, SystemTime, UNIX_EPOCH};

use futures::future::join_all;

use chain_cluster::exec::{ExecRequest, exec};
use chain_cluster::status::ChainStatus;
use chain_engine::stored::ChainContext;
use chain_model::finding::{Code, Finding};

/// The maximum tolerated clock skew in seconds.
const TOLERATED: f64 = 2.0;

/// The timeout for querying one pod.
const TIMEOUT: Duration = Duration::from_secs(5);

/// How many seconds a Kubernetes node's clock is ahead of the local clock. The exact value is unknown, so this is a range.
#[derive(Debug, Clone, Copy, PartialEq)]
struct Ahead {
    least: f64,
    most: f64,
}

/// Returns findings about clock skew on the Kubernetes nodes that run the chain.
pub(super) async fn check(stored: &ChainContext, chains: &[ChainStatus]) -> Vec<Finding> {
    let mut asked = BTreeMap::new();
    for node in chains
        .iter()
        .flat_map(|chain| &chain.nodes)
        .filter(|node| node.is_ready)
    {
        let subjects = stored.topology.subjects.iter();
        let mut subjects =
            subjects.filter(|subject| subject.name == node.name && subject.kind == node.kind);
        if let (Some(host), Some(pod), Some(container), Some(subject)) = (
            &node.host,
            &node.pod,
            node.containers.first(),
            subjects.next(),
        ) {
            let request = ExecRequest {
                namespace: subject.namespace.clone(),
                pod: pod.clone(),
                container: container.name.clone(),
                command: vec!["date".to_owned(), "+%s".to_owned()],
                stdin: Vec::new(),
                timeout: TIMEOUT,
            };
            let place = (node.cluster.clone(), host.clone());
            asked.entry(place).or_insert(request);
        }
    }
    let asked = asked
        .into_iter()
        .map(|((cluster, host), request)| async move {
            let client = &stored.clusters.of(&cluster).ok()?.client;
            let begun = now();
            let output = exec(client, &request).await.ok()?;
            let ended = now();
            let told: f64 = String::from_utf8_lossy(&output.stdout)
                .trim()
                .parse()
                .ok()?;
            // Compute the range of possible clock offsets. The pod read its clock at some moment between `begun` and `ended`, and
            // rounded down to whole seconds.
            let ahead = Ahead {
                least: told - ended,
                most: told + 1.0 - begun,
            };
            Some((host, ahead))
        });
    let clocks: Vec<(String, Ahead)> = join_all(asked).await.into_iter().flatten().collect();
    findings(&clocks)
}

/// Returns the local time in seconds since 1970.
fn now() -> f64 {
    let now = SystemTime::now().duration_since(UNIX_EPOCH);
    now.unwrap_or_default().as_secs_f64()
}

fn findings(clocks: &[(String, Ahead)]) -> Vec<Finding> {
    let by = |key: fn(&Ahead) -> f64| {
        move |a: &&(String, Ahead), b: &&(String, Ahead)| key(&a.1).total_cmp(&key(&b.1))
    };
    let first = clocks.iter().max_by(by(|offset| offset.least));
    let last = clocks.iter().min_by(by(|offset| offset.most));
    let (Some((first, ahead)), Some((last, behind))) = (first, last) else {
        return Vec::new();
    };
    let warning = |message: String, hint: &str| Code::ClockSkew.warning(message).hint(hint);
    let apart = ahead.least - behind.most;
    if apart > TOLERATED {
        return vec![warning(
            format!("the clock of Kubernetes node {first} is {apart:.0} s ahead of {last}"),
            "configure both Kubernetes nodes with the same NTP servers, and check that they can reach those servers",
        )];
    }
    // The cluster's clocks agree with each other, so compare them with the local clock.
    let (way, seconds) = if ahead.least > TOLERATED {
        ("behind", ahead.least)
    } else if behind.most < -TOLERATED {
        ("ahead of", -behind.most)
    } else {
        return Vec::new();
    };
    vec![warning(
        format!("the local clock is {seconds:.0} s {way} the cluster"),
        "correct the local clock: TLS connections and --output-dir use its time",
    )]
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn clocks_are_apart_only_when_the_way_there_does_not_explain_it() {
        let clocks = |all: &[(&str, f64, f64)]| {
            let clocks = all.iter().map(|(host, least, most)| {
                let (least, most) = (*least, *most);
                ((*host).to_owned(), Ahead { least, most })
            });
            let found = findings(&clocks.collect::<Vec<_>>());
            let told: Vec<String> = found
                .into_iter()
                .map(|finding| finding.message.to_string())
                .collect();
            told.join("\n")
        };
        assert_eq!(clocks(&[]), "");
        assert_eq!(clocks(&[("a", -0.9, 1.1), ("b", -4.0, 1.5)]), "");
        assert_eq!(
            clocks(&[("a", 6.5, 7.6), ("b", -0.9, 0.5)]),
            "the clock of Kubernetes node a is 6 s ahead of b"
        );
        assert_eq!(
            clocks(&[("a", -61.0, -60.0)]),
            "the local clock is 60 s ahead of the cluster"
        );
    }
}
