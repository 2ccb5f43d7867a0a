//! Explains why one failure would halt a chain, and how to prevent that.

use std::collections::BTreeSet;

use chain_cluster::labels::meta;
use chain_cluster::reasons::list;
use chain_cluster::status::repair_command;
use chain_diagnostic::{Suggestion, Text, suggest, text};
use chain_model::finding::{Code, Finding, Remedy, Severity};
use chain_model::state::head::name_of_id;
use chain_plugin_sdk::quorum::{Group, Rule};
use chain_render::quorum::{Need, Needs};

use super::layout::{Freedom, Layout, Level};
use crate::stored::ChainContext;

/// Returns the names of the working nodes that are single points of failure. If any one of these nodes fails, the requirement `need` (such
/// as a quorum) is no longer met.
fn essential<'a>(layout: &'a Layout, need: Need<'_>, down: &BTreeSet<String>) -> Vec<&'a str> {
    let nodes = layout
        .members
        .keys()
        .filter(|node| !need.holds(&|id| id == *node || down.contains(id)));
    nodes.map(|id| name_of_id(id)).collect()
}

fn names(needs: &[Need<'_>]) -> String {
    let names: BTreeSet<String> = needs.iter().map(|need| need.name()).collect();
    list(&names.iter().map(String::as_str).collect::<Vec<_>>())
}

/// Returns a finding if stopped nodes put the chain at risk: either one more failure would halt the chain, or the chain already cannot
/// commit. Returns `None` if the quorum is lost, because a separate error reports that.
pub(crate) fn stopped_nodes(
    layout: &Layout,
    needs: &Needs,
    stopped: &BTreeSet<String>,
    chain: &str,
    home: &str,
) -> Option<Finding> {
    let is_lost = |need: Need<'_>| !need.holds(&|id| stopped.contains(id));
    if stopped.is_empty() || needs.quorums.iter().map(Need::Quorum).any(is_lost) {
        return None;
    }
    let weakened: Vec<Need<'_>> = needs
        .all()
        .filter(|need| {
            essential(layout, *need, stopped) != essential(layout, *need, &BTreeSet::new())
        })
        .collect();
    let is_involved = |id: &&String| weakened.iter().any(|need| need.involves(id));
    let nodes: Vec<&str> = stopped
        .iter()
        .filter(is_involved)
        .map(|id| name_of_id(id))
        .collect();
    let halts = weakened.iter().copied().any(is_lost);
    let effect = if halts {
        "too few nodes run for"
    } else {
        "one more failure would break"
    };
    let mut finding = Code::FaultTolerance.warning(format!(
        "{effect} {}; stopped: {}",
        names(&weakened),
        list(&nodes)
    ));
    // Report an error if the chain cannot commit although some nodes are running. If all nodes are stopped, keep the warning, because
    // nobody expects such a chain to commit.
    if halts && layout.members.keys().any(|id| !stopped.contains(id)) {
        finding.severity = Severity::Error;
    }
    let nodes: Vec<String> = nodes.into_iter().map(str::to_owned).collect();
    (!nodes.is_empty()).then(|| finding.resolved_by(Remedy::Start { nodes }, chain, home))
}

/// Warns about a quorum that cannot tolerate any failure, even though all its voters run. A chain with a single voter is reported only if
/// it once had more (`has_shrunk`). A chain that was created with one voter is meant for development.
pub(crate) fn too_few_voters(
    needs: &Needs,
    has_shrunk: bool,
    hint: impl FnOnce(&Group) -> Text,
) -> Option<Finding> {
    let quorums = needs.quorums.iter().filter(|quorum| {
        let need = Need::Quorum(quorum);
        let is_essential = |voter: &String| !need.holds(&|id| id == voter);
        (has_shrunk || quorum.voters.len() > 1)
            && need.holds(&|_| false)
            && quorum.voters.iter().any(is_essential)
    });
    let quorums: Vec<&Group> = quorums.collect();
    let hint = hint(quorums.first()?);
    let quorums: Vec<Need<'_>> = quorums.into_iter().map(Need::Quorum).collect();
    let message = format!(
        "the fault tolerance is 0: one failure would break {}",
        names(&quorums)
    );
    Some(Code::FaultTolerance.warning(message).hint(hint))
}

/// Returns how many more voters `quorum` needs to tolerate one failure. Returns `None` if the number of voters does not decide that.
pub(crate) fn missing_voters(quorum: &Group) -> Option<u128> {
    // A plugin may compute a fixed number from the current voters, so assume the strictest rule.
    let rule = match quorum.needed {
        Rule::Number(_) => Rule::MoreThanTwoThirds,
        rule => rule,
    };
    let total = quorum.total();
    let enough = (1..=4).find(|count| rule.of(*count) < *count)?;
    (enough > total && !quorum.is_weighted()).then(|| enough - total)
}

/// Returns the hint for a quorum that tolerates no failure.
pub(crate) fn add_voters(chain: &ChainContext, quorum: &Group) -> Text {
    let (name, home, called) = (&chain.head.chain, &chain.resolved.namespace, &quorum.called);
    let missing = missing_voters(quorum);
    let goal = match missing {
        Some(count) => format!("you need {} {called}", quorum.total() + count),
        None => format!("you need more {called}, or more even weights"),
    };
    let operations = suggest!("run", "--chain", name).in_namespace(home);
    let voting = text!("find the operation that adds {called} with: {operations}");
    match missing.and_then(|count| scale_command(chain, quorum, count)) {
        Some(scale) if quorum.follows => text!("{goal}; run: {scale}"),
        Some(scale) => text!("{goal}; run `{scale}`; if the new nodes do not vote, {voting}"),
        None => text!("{goal}; {voting}"),
    }
}

/// Returns the command that adds the nodes for `missing` more voters. Returns `None` if the chain has enough nodes that do not vote yet,
/// or if no single count flag covers all voters.
fn scale_command(chain: &ChainContext, quorum: &Group, missing: u128) -> Option<Suggestion> {
    let voter = chain
        .nodes()
        .find(|node| quorum.voters.contains(&node.id))?;
    let mut kinds = chain.resolved.stack.plugin.descriptor.kinds.iter();
    let flag = match kinds.find(|kind| kind.name == voter.kind && !kind.flag.is_empty()) {
        Some(kind) => kind.flag.as_str(),
        // The host itself defines this kind and its flag.
        None if voter.kind == "node" => "nodes",
        None => return None,
    };
    let nodes: Vec<_> = chain
        .nodes()
        .filter(|node| node.kind == voter.kind)
        .collect();
    let is_own = |id: &String| nodes.iter().any(|node| node.id == *id);
    let is_one_group = nodes.iter().all(|node| node.parent == voter.parent);
    let count = quorum.voters.len() as u128 + missing;
    (is_one_group && quorum.voters.iter().all(is_own) && count > nodes.len() as u128).then(|| {
        let (flag, count) = (format!("--{flag}"), count.to_string());
        suggest!("scale", chain.head.chain, flag, count, "--wait")
            .in_namespace(&chain.resolved.namespace)
    })
}

/// Returns the requirements for committing, such as quorums, that the loss of one failure domain would break. `level` selects the kind of
/// failure domain: a zone or a Kubernetes node.
///
/// Returns nothing if the cluster has only one such domain, because pods cannot move elsewhere. Also skips a requirement that is at risk
/// only because a node is down. A separate finding reports that case.
fn at_risk<'a>(layout: &Layout, needs: &'a Needs, level: Level) -> Vec<Need<'a>> {
    let domains: BTreeSet<&str> = layout
        .hosts
        .keys()
        .map(|host| layout.domain(host, level))
        .filter(|domain| !domain.is_empty())
        .collect();
    let at_risk = needs.all().filter(|need| {
        domains.len() > 1
            && layout.is_known(level)
            && !layout.critical(&[*need], level).is_empty()
            && need.holds(&|id| layout.down.contains(id))
            && essential(layout, *need, &layout.down) == essential(layout, *need, &BTreeSet::new())
    });
    at_risk.collect()
}

pub(crate) fn has_critical_domain(layout: &Layout, needs: &Needs) -> bool {
    [Level::Host, Level::Zone]
        .into_iter()
        .any(|level| !at_risk(layout, needs, level).is_empty())
}

/// Returns warnings about the Kubernetes nodes and zones whose loss would halt the chain. `is_rebalanced` is true if the pods were already
/// restarted to spread them. The warnings then do not suggest another restart.
pub fn placement(
    layout: &Layout,
    needs: &Needs,
    chain: &str,
    home: &str,
    is_rebalanced: bool,
) -> Vec<Finding> {
    let advisor = Advisor {
        layout,
        chain,
        home,
        is_rebalanced,
        outcomes: [Freedom::Restart, Freedom::NewVolumes, Freedom::VotersApart]
            .map(|freedom| layout.balanced(freedom)),
    };
    let mut groups: Vec<(_, Vec<Need<'_>>)> = Vec::new();
    for level in [Level::Host, Level::Zone] {
        for need in at_risk(layout, needs, level) {
            // Avoid a redundant warning about zones. If losing a Kubernetes node would halt the chain, losing its whole zone obviously
            // would too.
            let implied: Vec<&str> = layout
                .critical(&[need], Level::Host)
                .into_iter()
                .map(|host| layout.domain(host, level))
                .collect();
            if level == Level::Zone
                && layout
                    .critical(&[need], level)
                    .iter()
                    .all(|zone| implied.contains(zone))
            {
                continue;
            }
            let key = (level, advisor.remedy(need, level));
            match groups.iter_mut().find(|(known, _)| *known == key) {
                Some((_, needs)) => needs.push(need),
                None => groups.push((key, vec![need])),
            }
        }
    }
    let findings = groups.into_iter().map(|((level, (lead, remedy)), needs)| {
        let message = format!(
            "the loss of {} {} would break {}",
            noun(level),
            layout.critical(&needs, level).join(" or "),
            names(&needs)
        );
        Code::Placement
            .warning(message)
            .hint(lead)
            .resolved_by(remedy, chain, home)
    });
    findings.collect()
}

fn noun(level: Level) -> &'static str {
    match level {
        Level::Host => "Kubernetes node",
        Level::Zone => "zone",
    }
}

struct Advisor<'a> {
    layout: &'a Layout,
    chain: &'a str,
    home: &'a str,
    is_rebalanced: bool,
    /// The predicted layout after rebalancing ([`Layout::balanced`]). There is one entry for each variant of [`Freedom`].
    outcomes: [(Layout, BTreeSet<String>); 3],
}

impl Advisor<'_> {
    fn remedy(&self, need: Need<'_>, level: Level) -> (String, Remedy) {
        let (layout, noun) = (self.layout, noun(level));
        let [(restarted, _), (rebuilt, moved), (separated, _)] = &self.outcomes;
        let risk = |layout: &Layout| layout.critical(&[need], level).len();
        let essential = essential(layout, need, &layout.down);
        let mut pinned = layout.members.iter().filter(|(id, member)| {
            moved.contains(*id) && need.involves(id) && !member.volumes.is_empty()
        });
        let advice = if !essential.is_empty() && risk(restarted) >= risk(layout) {
            let lacking = if matches!(need, Need::Quorum(_)) {
                "voters"
            } else {
                "nodes"
            };
            format!(
                "no placement prevents that, because nothing can replace {}; add {lacking} to the chain",
                list(&essential)
            )
        } else if layout.is_outdated() {
            return (
                "the pods lack the rules that spread each group; to add them, run".to_owned(),
                Remedy::APPLY,
            );
        } else if risk(restarted) < risk(layout) && self.is_rebalanced {
            format!(
                "the scheduler found no better {noun}; check the free resources, the volumes and the placement settings"
            )
        } else if risk(restarted) < risk(layout) {
            let lead = if layout.is_partial {
                "you may not list Kubernetes nodes; if the cluster has enough of them, run"
            } else {
                "to move the pods one at a time, run"
            };
            return (lead.to_owned(), Remedy::Rebalance);
        } else if risk(rebuilt) == 0
            && let Some((id, member)) = pinned.next()
        {
            let claims = member
                .volumes
                .iter()
                .map(|(claim, _)| format!("pvc/{claim}"));
            let delete = Suggestion::kubectl(["delete"])
                .with(claims)
                .with([format!("pod/{}", meta(&member.pod, "name"))]);
            format!(
                "the volumes of {} cannot move; to rebuild that node elsewhere on empty volumes, take a backup, run `{}`, and then run: {}",
                name_of_id(id),
                delete.in_namespace(meta(&member.pod, "namespace")),
                repair_command(name_of_id(id), self.chain, self.home)
            )
        } else if risk(separated) == 0 {
            format!(
                "nodes without a vote occupy the other {noun}s; set placement.nodeSelector for each voter in the chain file"
            )
        } else {
            let members = layout.members.iter().filter(|(id, _)| need.involves(id));
            let usable: BTreeSet<&str> = members
                .flat_map(|(_, member)| layout.usable_hosts(member))
                .map(|(host, _)| layout.domain(host, level))
                .collect();
            format!(
                "the cluster is too small to prevent that (schedulable {noun}s: {}); add a {noun}",
                usable.len()
            )
        };
        (advice, Remedy::Manual)
    }
}
