//! `kubectl chain logs`: prints node logs, and follows them across restarts and pod replacements.

mod versions;

use std::collections::BTreeSet;
use std::time::Duration;

use chain_diagnostic::with_causes;
use clap::Args;
use futures::StreamExt as _;
use futures::stream::FuturesUnordered;
use jiff::Timestamp;

use self::versions::Versions;
use crate::cli::number;
use crate::ui::Printer;
use crate::ui::events::{self, stored::note_partial_view};
use crate::ui::log_lines::LogLines;
use chain_cluster::connect::{ConnectFlags, Connection};
use chain_cluster::logs::{
    Containers, FindError, LogError, LogEvent, LogOptions, LogTarget, NodePod, Since, find_nodes,
    stream,
};
use chain_cluster::{OtherNamespaces, Records, home_of, list_other_namespaces, records};
use chain_commands::node_arguments;
use chain_engine::stored::home_connection::{note_home, sole_reference};
use chain_model::state::Head;

/// How often `--follow` looks for the pods of a new version.
const VERSION_POLL_INTERVAL: Duration = Duration::from_secs(2);

/// Print the logs of nodes
///
/// Multiple logs are merged, and each line is prefixed with its node and
/// container. Lines are sorted by time, or printed as they arrive with --follow.
///
/// If a container has not started, the command reports what its pod waits for,
/// and prints the log of a failed init container. --follow waits for the start.
///
/// With --follow, streaming resumes after a lost connection, a container restart
/// or a pod replacement, without repeating lines. If lines may be missing, a
/// marker is printed to stderr: --- node0/consensus: gap: … ---
#[derive(Debug, Clone, Args)]
#[command(after_help = "Examples:
  # Follow the consensus log of node0
  kubectl chain logs node0 -c consensus -f

  # Show the last 20 lines of every container of two nodes
  kubectl chain logs node0 node1 --all-containers --tail=20

  # Show the last five minutes of consensus logs from all nodes
  kubectl chain logs --chain test-chain -c consensus --since=5m")]
pub struct Logs {
    /// Names of nodes or of groups such as organizations and chaincodes, optionally
    /// preceded by the name of the chain (default: all nodes)
    #[arg(value_name = "NODE")]
    pub nodes: Vec<String>,
    /// Select all nodes of the chain (the default if no node is named)
    #[arg(long, conflicts_with = "nodes")]
    pub all: bool,
    /// Name of the chain; required if several chains have this node
    #[arg(long, value_name = "NAME")]
    pub chain: Option<String>,
    /// Container to print the logs of
    #[arg(short, long, value_name = "NAME", conflicts_with = "all_containers")]
    pub container: Option<String>,
    /// Print the logs of all containers, init containers included
    #[arg(long)]
    pub all_containers: bool,
    /// Stream new log lines
    #[arg(short, long, conflicts_with = "previous")]
    pub follow: bool,
    /// Number of recent lines to print from each log; -1 prints all
    #[arg(long, value_name = "LINES", default_value_t = -1, allow_negative_numbers = true, value_parser = number::lines)]
    pub tail: i64,
    /// Print only lines newer than a duration such as 5s, 2m or 3h
    #[arg(long, value_name = "DURATION", value_parser = number::duration, conflicts_with = "since_time")]
    pub since: Option<Duration>,
    /// Print only lines since this time (RFC 3339)
    #[arg(long, value_name = "TIME")]
    pub since_time: Option<Timestamp>,
    /// Print the log of the previous container instance
    #[arg(short, long)]
    pub previous: bool,
    /// Include a timestamp on each line
    #[arg(long)]
    pub timestamps: bool,
    /// Maximum number of bytes to print from each log
    #[arg(long, value_name = "BYTES", value_parser = number::count)]
    pub limit_bytes: Option<u64>,
    /// Maximum number of logs to read concurrently
    #[arg(long, value_name = "N", default_value_t = 50, value_parser = number::at_least_one)]
    pub max_log_requests: usize,
    /// Prefix each line with its node and container, even for a single log
    #[arg(long)]
    pub prefix: bool,
}

/// The nodes whose logs are printed, and the connections to their namespaces.
struct FoundNodes {
    connection: Connection,
    nodes: Vec<NodePod>,
    away: OtherNamespaces,
    /// The names on the command line that select several versions.
    versions: Vec<Versions>,
}

impl FoundNodes {
    /// Lists the current pods of [`Self::versions`].
    async fn version_pods(&self) -> Result<Vec<NodePod>, FindError> {
        let (client, namespace) = (&self.connection.client, &self.connection.namespace);
        let mut pods = BTreeSet::new();
        for versions in &self.versions {
            let nodes =
                find_nodes(client, namespace, &self.away, Some(&versions.chain), &[]).await?;
            pods.extend(
                nodes
                    .into_iter()
                    .filter(|node| versions.includes(&node.node)),
            );
        }
        Ok(pods.into_iter().collect())
    }
}

impl Logs {
    /// Prints the logs. Returns `true` if all of them could be read.
    pub async fn run(
        self,
        flags: &ConnectFlags,
        connection: &Connection,
        printer: &Printer,
    ) -> anyhow::Result<bool> {
        let found = self.find(flags, connection, printer).await?;
        for error in found
            .away
            .iter()
            .filter_map(|other| other.reach.as_ref().err())
        {
            printer.warning(with_causes(error).message);
        }
        let targets = self.targets(&found, &found.nodes)?;
        if self.follow && self.limit_bytes.is_none() && !found.versions.is_empty() {
            return self.follow_versions(&found, printer).await;
        }
        self.print(targets, &self.options(), false, printer).await
    }

    /// Follows the logs of the found nodes, and of each pod that a new version adds. Ends when no such pod is left.
    async fn follow_versions(&self, found: &FoundNodes, printer: &Printer) -> anyhow::Result<bool> {
        let (mut logs, mut all_read) = (FuturesUnordered::new(), true);
        let (mut open, mut ended) = (BTreeSet::new(), BTreeSet::new());
        let (mut pods, mut options) = (found.nodes.clone(), self.options());
        while !(pods.is_empty() && logs.is_empty()) {
            // An evicted pod stays listed after its log has ended. Once a pod is gone, a later version can reuse its name.
            ended.retain(|pod| pods.contains(pod));
            pods.retain(|pod| !ended.contains(pod) && open.insert(pod.clone()));
            for pod in pods {
                let targets = self.targets(found, std::slice::from_ref(&pod))?;
                let options = options.clone();
                logs.push(async move { (self.print(targets, &options, true, printer).await, pod) });
            }
            // Print the logs of later pods from their start.
            (options.tail, options.since) = (None, None);
            let poll = async {
                tokio::time::sleep(VERSION_POLL_INTERVAL).await;
                // The open logs report a lost connection, and the next poll tries again.
                found.version_pods().await.unwrap_or_default()
            };
            tokio::pin!(poll);
            pods = loop {
                tokio::select! {
                    pods = &mut poll => break pods,
                    Some((is_read, pod)) = logs.next() => {
                        all_read &= is_read?;
                        open.remove(&pod);
                        ended.insert(pod);
                    }
                }
            };
        }
        Ok(all_read)
    }

    /// Prints logs until they end. Returns `true` if all of them could be read.
    async fn print(
        &self,
        targets: Vec<(kube::Client, LogTarget)>,
        options: &LogOptions,
        is_one_of_several: bool,
        printer: &Printer,
    ) -> anyhow::Result<bool> {
        let labels: Vec<String> = targets
            .iter()
            .map(|(_, target)| target.label.clone())
            .collect();
        let lines = LogLines::new(printer, &labels, self.prefix || is_one_of_several);
        let mut events = stream(targets, options);
        let mut all_read = true;
        loop {
            // Flush only when no event is pending, so that bursts are batched and single lines appear immediately.
            let next = if let Some(next) = events.try_next() {
                Some(next)
            } else {
                if self.follow {
                    lines.flush()?;
                }
                events.next().await
            };
            let Some((target, event)) = next else { break };
            match event {
                LogEvent::Line(line) => {
                    let text = if self.timestamps {
                        line.stamped()
                    } else {
                        line.text()
                    };
                    lines.line(target, text, line.newline)?;
                }
                LogEvent::Gap(gap) => lines.mark(target, &gap.to_string()),
                LogEvent::Note(note) => lines.mark(target, &note),
                LogEvent::End(None) => {}
                // A newer version has replaced a pod that never started.
                LogEvent::End(Some(LogError::NoPod { .. })) if is_one_of_several => {}
                LogEvent::End(Some(error)) if labels.len() == 1 && !is_one_of_several => {
                    lines.flush()?;
                    return Err(error.into());
                }
                LogEvent::End(Some(error)) => {
                    all_read = false;
                    printer.error(&error);
                }
            }
        }
        lines.flush()?;
        Ok(all_read)
    }

    fn targets(
        &self,
        found: &FoundNodes,
        nodes: &[NodePod],
    ) -> anyhow::Result<Vec<(kube::Client, LogTarget)>> {
        let which = match &self.container {
            Some(name) => Containers::Named(name.clone()),
            None if self.all_containers => Containers::All,
            None => Containers::Default,
        };
        let mut targets = Vec::new();
        for node in nodes {
            let there = found.away.iter().find(|other| {
                other.cluster == node.cluster
                    && other.namespace == node.namespace
                    && other.chains.contains(&node.chain)
            });
            let there = there.and_then(|other| other.reach.as_ref().ok());
            let client = &there.unwrap_or(&found.connection).client;
            let own = node.targets(&which)?.into_iter();
            targets.extend(own.map(|target| (client.clone(), target)));
        }
        if targets.len() > self.max_log_requests {
            let (wanted, allowed) = (targets.len(), self.max_log_requests);
            return Err(LogError::TooMany { wanted, allowed }.into());
        }
        Ok(targets)
    }

    /// Finds the nodes. If the namespace holds only part of a chain, finds the local nodes directly, and the others through the chain's
    /// primary namespace.
    async fn find(
        &self,
        flags: &ConnectFlags,
        connection: &Connection,
        printer: &Printer,
    ) -> anyhow::Result<FoundNodes> {
        // Ignore errors here. Even if the user may not read the chains' state, the pods in this namespace can still be found.
        let found = records(connection, Some(&connection.namespace))
            .await
            .unwrap_or_default();
        let with_chain = self.with_leading_chain(&found);
        let command = with_chain.as_ref().unwrap_or(self);
        command.find_in(found, flags, connection, printer).await
    }

    /// Handles `logs CHAIN NODE...`: if the first word names a chain, returns a copy of the command with that word moved to `--chain`.
    fn with_leading_chain(&self, found: &Records) -> Option<Self> {
        let name = node_arguments::leading_chain(&self.nodes, found)?;
        let fits = self.chain.as_ref().is_none_or(|chain| chain == name);
        fits.then(|| Self {
            chain: Some(name.to_owned()),
            nodes: self.nodes.iter().skip(1).cloned().collect(),
            ..self.clone()
        })
    }

    async fn find_in(
        &self,
        mut found: Records,
        flags: &ConnectFlags,
        connection: &Connection,
        printer: &Printer,
    ) -> anyhow::Result<FoundNodes> {
        let chain = self.chain.as_deref();
        found.only(chain);
        let Some(home_reference) = sole_reference(&found) else {
            return self.find_from(flags, connection, found.heads, chain).await;
        };
        let here = self.find_from(flags, connection, Vec::new(), chain).await;
        if here.is_ok() && !self.nodes.is_empty() {
            return here;
        }
        let why = match home_of(connection, home_reference).await {
            Ok((home, head)) => {
                let heads = vec![(home.namespace.clone(), head)];
                let name = Some(home_reference.chain.as_str());
                let found = self.find_from(flags, &home, heads, name).await;
                match found {
                    // The user may lack access to some of the chain's namespaces.
                    Err(fault) if here.is_ok() => with_causes(fault.as_ref()).to_string(),
                    found => {
                        note_home(home_reference, &events::to(printer));
                        return found;
                    }
                }
            }
            Err(fault) if fault.is_home_unavailable() && here.is_err() => return Err(fault.into()),
            Err(fault) if fault.is_home_unavailable() => with_causes(&fault).to_string(),
            Err(fault) => return Err(fault.into()),
        };
        note_partial_view(&connection.namespace, &why, printer);
        here
    }

    /// Finds the nodes in the connection's namespace. Also searches the other namespaces of the chains whose states are in `heads`.
    async fn find_from(
        &self,
        flags: &ConnectFlags,
        connection: &Connection,
        heads: Vec<(String, Head)>,
        chain: Option<&str>,
    ) -> anyhow::Result<FoundNodes> {
        let away = list_other_namespaces(flags, connection, &heads, chain).await;
        let (client, namespace) = (&connection.client, &connection.namespace);
        let (names, versions) = self.names(&heads);
        let mut nodes = Vec::new();
        if versions.is_empty() || !names.is_empty() {
            nodes = find_nodes(client, namespace, &away, chain, &names).await?;
        }
        let mut found = FoundNodes {
            connection: connection.clone(),
            nodes,
            away,
            versions,
        };
        let mut pods = found.version_pods().await?;
        pods.retain(|pod| !found.nodes.contains(pod));
        found.nodes.extend(pods);
        anyhow::ensure!(
            !found.nodes.is_empty(),
            "no pods of {} exist",
            self.nodes.join(", ")
        );
        Ok(found)
    }

    /// Returns the names of the requested nodes, and the names that select several versions. The name of a group, such as an
    /// organization, expands to all of its nodes.
    fn names(&self, heads: &[(String, Head)]) -> (Vec<String>, Vec<Versions>) {
        let chain = |head: &&Head| self.chain.as_ref().is_none_or(|name| head.chain == *name);
        let (mut names, mut versions) = (Vec::new(), Vec::new());
        for name in &self.nodes {
            let heads = heads.iter().map(|(_, head)| head).filter(chain);
            let below: Vec<&str> = heads
                .clone()
                .flat_map(|head| head.pods_below(name))
                .collect();
            let mut found: Vec<Versions> =
                heads.filter_map(|head| Versions::of(head, name)).collect();
            if !below.is_empty() {
                names.extend(below.into_iter().map(ToOwned::to_owned));
            } else if found.len() == 1 {
                versions.append(&mut found);
            } else {
                names.push(name.clone());
            }
        }
        (names, versions)
    }

    fn options(&self) -> LogOptions {
        LogOptions {
            follow: self.follow,
            tail: u64::try_from(self.tail).ok(),
            since: self
                .since
                .map(Since::Ago)
                .or(self.since_time.map(Since::At)),
            previous: self.previous,
            timestamps: self.timestamps,
            limit_bytes: self.limit_bytes,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use clap::Parser;

    #[derive(Debug, Parser)]
    struct Cli {
        #[command(flatten)]
        logs: Logs,
    }

    fn parse(line: &str) -> Result<Logs, clap::Error> {
        Cli::try_parse_from(std::iter::once("logs").chain(line.split_whitespace()))
            .map(|cli| cli.logs)
    }

    #[test]
    fn flags_are_those_of_kubectl() {
        let logs = parse("node0 node1 -c kms -f --tail=20 --since=1h30m").unwrap();
        let options = logs.options();
        assert_eq!((options.follow, options.tail), (true, Some(20)));
        assert_eq!(options.since, Some(Since::Ago(Duration::from_mins(90))));
        assert_eq!(parse("node0").unwrap().options(), LogOptions::default());
        assert_eq!(parse("node0 --tail -1").unwrap().options().tail, None);
        assert!(parse("--since-time=2026-01-01T00:00:00Z -p").is_ok());
    }

    #[test]
    fn what_contradicts_itself_is_refused() {
        for line in [
            "-f -p",
            "-c a --all-containers",
            "--since=5m --since-time=2026-01-01T00:00:00Z",
            "--since=soon",
            "--since=5",
            "--since=0s",
        ] {
            assert!(parse(line).is_err(), "{line}");
        }
    }
}
