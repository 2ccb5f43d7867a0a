//! Formats the status of chains as text: a summary line and a table of nodes for each chain.

use std::fmt::Write as _;
use std::time::Duration;

use jiff::Timestamp;

use super::age::age;
use super::diagnostic::plain;
use super::table::Table;
use super::{parties, program, sanitize, survey};
use chain_engine::status::{
    ChainColumns, ChainStatus, EndpointStatus, ExtraColumns, NodeStatus, Surveys,
};
use chain_model::reasons::{Reason, group_by_reason};

/// Renders chains, separated by blank lines. The `extra` columns from plugin probes follow the standard columns. `wide` adds the
/// workload, pod IP, host and all endpoints. Ages are relative to `now`.
pub fn render(
    chains: &[ChainStatus],
    extra: &ChainColumns,
    wide: bool,
    headers: bool,
    now: Timestamp,
) -> String {
    render_with_surveys(chains, extra, (&Surveys::new(), false), wide, headers, now)
}

/// Like [`render`], but also shows the result of each chain's network health check (`surveys`). `is_probed` is true if the user passed
/// `--probe`.
pub(crate) fn render_with_surveys(
    chains: &[ChainStatus],
    extra: &ChainColumns,
    (surveys, is_probed): (&Surveys, bool),
    wide: bool,
    headers: bool,
    now: Timestamp,
) -> String {
    let (mut out, none) = (String::new(), ExtraColumns::new());
    for chain in chains {
        let found = survey::of(surveys, chain);
        let others = found.and_then(survey::other_parties);
        let extra = extra.get(&chain.name).unwrap_or(&none);
        if !out.is_empty() {
            out.push('\n');
        }
        out.push_str(&chain_line(chain));
        out.push('\n');
        out.push_str(&nodes(&chain.nodes, extra, now).render(wide, headers));
        if headers {
            out.push_str(&survey::lines(chain, found, is_probed));
        }
        for line in fault_lines(chain) {
            let _ = writeln!(out, "{}", program::localized(&line));
        }
        if let Some(others) = others.filter(|_| headers) {
            out.push('\n');
            out.push_str(&parties::render(others));
        }
        if !chain.schedules.is_empty() {
            out.push('\n');
            out.push_str(&schedules(chain, now).render(wide, headers));
        }
    }
    out
}

fn schedules(chain: &ChainStatus, now: Timestamp) -> Table {
    let relative = |time: Timestamp| {
        let distance = age(now.duration_since(time).unsigned_abs());
        if time > now {
            format!("in {distance}")
        } else {
            format!("{distance} ago")
        }
    };
    let mut table = Table::new(["schedule", "cron", "status", "last success", "due"]);
    for schedule in &chain.schedules {
        table.row([
            schedule.name.clone(),
            schedule.cron.clone(),
            format!("{:?}", schedule.status),
            schedule
                .last_success
                .map_or_else(|| "never".to_owned(), relative),
            schedule.due.map(relative).unwrap_or_default(),
        ]);
    }
    table
}

/// Returns the lines below the table: each problem once with the affected nodes, followed by the hints.
fn fault_lines(chain: &ChainStatus) -> Vec<String> {
    let reasons: Vec<(&str, Reason)> = chain
        .nodes
        .iter()
        .filter_map(|node| {
            let own = [
                node.workload.as_str(),
                node.ip.as_deref().unwrap_or_default(),
            ];
            Some((node.name.as_str(), Reason::new(node.why.as_deref()?, &own)))
        })
        .collect();
    let mut lines = group_by_reason(reasons.iter().map(|(name, reason)| (*name, reason)));
    lines.extend(chain.unreached.iter().cloned());
    lines.extend(chain.faults.iter().map(|fault| fault.message.to_string()));
    let of_faults = chain.faults.iter().map(|fault| &fault.hints);
    let of_nodes = chain.nodes.iter().map(|node| &node.hints);
    let mut hints = Vec::new();
    for hint in of_faults.chain(of_nodes).flatten() {
        if !hints.contains(&hint) {
            hints.push(hint);
        }
    }
    let one_line = |text: &str| plain(sanitize::one_line(text));
    let hints = hints
        .iter()
        .map(|hint| format!("hint: {}", one_line(&hint.to_string())));
    lines
        .iter()
        .map(|line| one_line(line))
        .chain(hints)
        .collect()
}

/// Formats a chain's summary line, such as `chain/test-chain in default: cita-cloud v4.0.0, formed, 2/3 nodes ready`.
fn chain_line(chain: &ChainStatus) -> String {
    let mut line = format!("chain/{} in {}: ", chain.name, chain.namespace);
    if let Some(stack) = &chain.stack {
        line.push_str(stack);
        if let Some(release) = &chain.release {
            line.push(' ');
            line.push_str(release);
        }
        line.push_str(", ");
    }
    if chain.nodes.iter().any(NodeStatus::is_unmoved) {
        line.push_str("being taken over, ");
    } else if let Some(phase) = &chain.phase {
        line.push_str(phase);
        line.push_str(", ");
    }
    let addons = || chain.nodes.iter().filter(|node| node.is_addon);
    let (count, ready) = (
        addons().count(),
        addons().filter(|addon| addon.is_ready).count(),
    );
    let nodes = chain.nodes.len() - count;
    let _ = write!(
        line,
        "{}/{nodes} nodes ready",
        chain.ready.saturating_sub(ready)
    );
    if !chain.unreached.is_empty() {
        line.push_str(" in the reachable clusters");
    }
    if count > 0 {
        let _ = write!(line, ", {ready}/{count} add-on pods ready");
    }
    if let Some(activity) = &chain.activity {
        let _ = write!(line, ", {activity} in progress");
    }
    sanitize::one_line(&line).into_owned()
}

fn nodes(nodes: &[NodeStatus], extra: &ExtraColumns, now: Timestamp) -> Table {
    let mut table = Table::new(["node", "ready", "status", "restarts", "age"]);
    let is_multi_cluster = nodes.iter().any(|node| !node.cluster.is_empty());
    if is_multi_cluster {
        table.column("cluster");
    }
    for (header, _) in extra {
        table.column(header);
    }
    for header in ["workload", "ip", "host", "endpoints", "outside"] {
        table.wide_column(header);
    }
    for node in nodes {
        let mut cells = vec![
            node.name.clone(),
            format!("{}/{}", node.ready_containers, node.containers.len()),
            node.status.clone(),
            node.restarts.to_string(),
            node_age(node, now),
        ];
        if is_multi_cluster {
            let home = node.cluster.is_empty();
            let shown = if home { "(primary)" } else { &node.cluster };
            cells.push(shown.to_owned());
        }
        for (_, values) in extra {
            cells.push(values.get(&node.name).cloned().unwrap_or_default());
        }
        let outside = node
            .endpoints
            .iter()
            .filter(|endpoint| endpoint.outside.is_some());
        cells.extend([
            node.workload.clone(),
            node.ip.clone().unwrap_or_default(),
            node.host.clone().unwrap_or_default(),
            ports(node.endpoints.iter(), |endpoint| &endpoint.inside),
            ports(outside, |endpoint| {
                endpoint.outside.as_deref().unwrap_or_default()
            }),
        ]);
        table.row(cells);
    }
    table
}

/// Formats endpoints as a comma-separated list of entries such as `rpc=10.96.0.7:8545`. If several Services expose a port, uses the
/// first.
fn ports<'a>(
    endpoints: impl Iterator<Item = &'a EndpointStatus>,
    address: impl Fn(&'a EndpointStatus) -> &'a str,
) -> String {
    let mut shown: Vec<(&str, &str)> = Vec::new();
    for endpoint in endpoints {
        if shown.iter().all(|(port, _)| *port != endpoint.port) {
            shown.push((&endpoint.port, address(endpoint)));
        }
    }
    let shown = shown
        .iter()
        .map(|(port, address)| format!("{port}={address}"));
    shown.collect::<Vec<_>>().join(",")
}

/// Formats a node's age. Like kubectl, returns `<unknown>` if the creation time is missing.
fn node_age(node: &NodeStatus, now: Timestamp) -> String {
    let created = node
        .created
        .as_ref()
        .and_then(|created| created.parse::<Timestamp>().ok());
    created.map_or_else(
        || "<unknown>".to_owned(),
        |created| {
            // Clamp the age to zero if the local clock is behind the cluster's.
            age(Duration::try_from(now.duration_since(created)).unwrap_or_default())
        },
    )
}

#[cfg(test)]
mod tests {
    use super::*;
    use chain_engine::finding::Code;
    use chain_engine::status::ContainerStatus;
    use std::collections::BTreeMap;

    fn node(name: &str, why: Option<&str>) -> NodeStatus {
        let container = |name: &str, is_ready| ContainerStatus {
            name: name.into(),
            is_ready,
            restarts: 0,
            state: "running".into(),
        };
        NodeStatus {
            remedy: chain_engine::finding::Remedy::Manual,
            name: name.into(),
            kind: "node".into(),
            cluster: String::new(),
            workload: format!("c-{name}"),
            pod: Some(format!("c-{name}-0")),
            status: if why.is_some() {
                "CrashLoopBackOff".into()
            } else {
                "Running".into()
            },
            why: why.map(str::to_owned),
            hints: Vec::new(),
            is_ready: why.is_none(),
            is_stopped: false,
            replicas: Some(1),
            running_replicas: None,
            predecessor: None,
            is_addon: false,
            ready_containers: 1,
            containers: vec![container("a", true), container("b", why.is_none())],
            restarts: 4,
            created: Some("2026-01-01T00:00:00Z".into()),
            host: Some("worker-1".into()),
            ip: Some("10.0.0.7".into()),
            endpoints: vec![EndpointStatus {
                service: "c-0".into(),
                port: "rpc".into(),
                inside: "10.96.0.7:8545".into(),
                outside: Some("<node>:30004".into()),
            }],
        }
    }

    fn chain() -> ChainStatus {
        ChainStatus {
            name: "c".into(),
            namespace: "team".into(),
            stack: Some("cita-cloud".into()),
            release: Some("v4.0.0".into()),
            phase: Some("formed".into()),
            ready: 1,
            nodes: vec![
                node("node0", None),
                node("node1", Some("container b: CrashLoopBackOff\u{1b}[2J")),
            ],
            ..ChainStatus::default()
        }
    }

    #[test]
    fn a_line_for_the_chain_and_one_for_each_node() {
        let now = "2026-01-01T00:03:12Z".parse().unwrap();
        let heights = BTreeMap::from([("node0".to_owned(), "12".to_owned())]);
        let extra = ChainColumns::from([("c".to_owned(), vec![("height".to_owned(), heights)])]);
        // Another chain has a node with the same name. That node must not show this chain's block height.
        let mut other = chain();
        other.name = "d".to_owned();
        other.nodes.truncate(1);
        insta::assert_snapshot!(render(&[chain(), other], &extra, false, true, now), @r"
        chain/c in team: cita-cloud v4.0.0, formed, 1/2 nodes ready
        NODE    READY   STATUS             RESTARTS   AGE     HEIGHT
        node0   1/2     Running            4          3m12s   12
        node1   1/2     CrashLoopBackOff   4          3m12s   <none>
        not checked without --probe: voters, block production, volume usage
        node1: container b: CrashLoopBackOff

        chain/d in team: cita-cloud v4.0.0, formed, 1/1 nodes ready
        NODE    READY   STATUS    RESTARTS   AGE
        node0   1/2     Running   4          3m12s
        not checked without --probe: voters, block production, volume usage
        ");
    }

    #[test]
    fn what_is_wrong_is_said_once_and_then_what_to_do() {
        let why = |name: &str| format!("pod c-{name}-0: container a: Error (see c-{name})");
        let mut chain = chain();
        chain.nodes = ["node0", "node1", "node2"]
            .map(|name| node(name, Some(&why(name))))
            .into();
        let hint = Some("kubectl chain apply c -n team".to_owned());
        chain.nodes[0].hints = chain_diagnostic::AsHints::to_hints(&hint);
        let fault = |message: &str| {
            Code::ObjectMissing
                .error(message.to_owned())
                .hint(hint.clone())
        };
        chain.faults = vec![fault("not there: service/c-0"), fault("more")];
        chain.activity = Some("apply by a@b".to_owned());
        let text = render(
            &[chain],
            &ChainColumns::new(),
            false,
            true,
            "2026-01-01T00:00:00Z".parse().unwrap(),
        );
        let lines: Vec<&str> = text.lines().collect();
        assert!(
            lines[0].ends_with("1/3 nodes ready, apply by a@b in progress"),
            "{text}"
        );
        assert_eq!(
            lines[5..],
            [
                "not checked without --probe: voters, block production, volume usage",
                "node0, node1, node2: container a: Error (see *)",
                "not there: service/c-0",
                "more",
                "hint: kubectl chain apply c -n team",
            ]
        );
    }

    #[test]
    fn wide_shows_where_nodes_are_reached() {
        let wide = render(
            &[chain()],
            &ChainColumns::new(),
            true,
            false,
            "2026-01-03T03:00:00Z".parse().unwrap(),
        );
        assert!(
            wide.contains(
                "2d3h   c-node0   10.0.0.7   worker-1   rpc=10.96.0.7:8545   rpc=<node>:30004"
            ),
            "{wide}"
        );
        assert!(!wide.contains("NODE "));
    }
}
