//! A model of where a chain's pods run. It predicts the effect of failures and of moves.

use std::collections::{BTreeMap, BTreeSet};

use chain_cluster::scheduling;
use chain_cluster::status::{DomainTolerance, FaultTolerance};
use chain_render::quorum::{Need, Needs};
use serde_json::Value;

/// A Kubernetes node.
#[derive(Clone, Default)]
pub struct Host {
    /// The cluster's name in the spec.
    pub cluster: String,
    /// The zone, or empty if it is unknown.
    pub zone: String,
    /// The Node object, or null if the user may not list Nodes.
    pub object: Value,
}

/// A blockchain node that is working, and the Kubernetes node on which its pod runs.
#[derive(Clone, Default)]
pub struct Member {
    /// The Kubernetes node that runs the pod.
    pub host: String,
    /// The name of the group of pods that the scheduler spreads across failure domains. Empty if an earlier release of this program created
    /// the pod.
    pub group: String,
    /// Whether the node is a voter.
    pub votes: bool,
    /// The node's pod.
    pub pod: Value,
    /// The PVCs whose volumes have a node affinity, with that affinity.
    pub volumes: Vec<(String, Value)>,
}

/// Where the nodes of a chain run.
#[derive(Clone, Default)]
pub struct Layout {
    /// The Kubernetes nodes, by name.
    pub hosts: BTreeMap<String, Host>,
    /// The chain's nodes, by subject ID.
    pub members: BTreeMap<String, Member>,
    /// The IDs of this party's nodes that do not work.
    pub down: BTreeSet<String>,
    /// True if the user may not list Kubernetes nodes. In that case, `hosts` contains only the Kubernetes nodes that run the chain's pods.
    pub is_partial: bool,
}

/// A kind of failure domain.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Level {
    /// One Kubernetes node.
    Host,
    /// One zone.
    Zone,
}

/// Selects which constraints to ignore when predicting where a pod could move.
#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Freedom {
    /// Ignore no constraints. Restarting the pod is enough to make such a move.
    Restart,
    /// Ignore the location of the pod's volumes. The pod may need new volumes to make such a move.
    NewVolumes,
    /// Ignore the location of the pod's volumes, and spread the voters as if the non-voting nodes did not exist. The Kubernetes scheduler
    /// cannot do this by itself, because it does not know which nodes vote.
    VotersApart,
}

impl Layout {
    /// Returns the failure domain of a Kubernetes node.
    pub fn domain<'a>(&'a self, host: &'a str, level: Level) -> &'a str {
        match level {
            Level::Host => host,
            Level::Zone => self.hosts.get(host).map_or("", |host| &host.zone),
        }
    }

    /// Returns whether the failure domains at this level are known.
    pub fn is_known(&self, level: Level) -> bool {
        self.members
            .values()
            .all(|member| !self.domain(&member.host, level).is_empty())
    }

    /// Returns whether any pod was created without the scheduling rules that spread pods across failure domains.
    pub fn is_outdated(&self) -> bool {
        self.members
            .values()
            .any(|member| member.group.is_empty() && !member.pod.is_null())
    }

    /// Returns the critical failure domains (zones or Kubernetes nodes). A domain is critical if losing it would break one of the
    /// requirements in `needs`, such as a quorum.
    pub fn critical(&self, needs: &[Need<'_>], level: Level) -> Vec<&str> {
        let domain_of = |id: &str| Some(self.domain(&self.members.get(id)?.host, level));
        let domains: BTreeSet<&str> = self.members.keys().filter_map(|id| domain_of(id)).collect();
        let is_critical = |domain: &&str| {
            needs.iter().any(|need| {
                !need.holds(&|id| self.down.contains(id) || domain_of(id) == Some(domain))
            })
        };
        domains.into_iter().filter(is_critical).collect()
    }

    /// Returns which failures the chain survives.
    pub fn tolerance(&self, needs: &Needs) -> Option<FaultTolerance> {
        let is_down = |id: &str| self.down.contains(id);
        let unavailable: Vec<String> = needs
            .all()
            .filter(|need| !need.holds(&is_down))
            .map(Need::name)
            .collect();
        let tolerance = |level| {
            let critical: Vec<String> = self
                .critical(&needs.all().collect::<Vec<_>>(), level)
                .into_iter()
                .map(str::to_owned)
                .collect();
            DomainTolerance {
                survives: critical.is_empty() && unavailable.is_empty(),
                critical,
            }
        };
        needs.all().next().map(|_| FaultTolerance {
            voters: needs.spare_voters(&is_down),
            kubernetes_node: tolerance(Level::Host),
            zone: self.is_known(Level::Zone).then(|| tolerance(Level::Zone)),
            unavailable: unavailable.clone(),
        })
    }

    /// Returns the Kubernetes nodes on which the member's pod can be scheduled, based on their labels and taints.
    pub(crate) fn usable_hosts<'a>(
        &'a self,
        member: &'a Member,
    ) -> impl Iterator<Item = (&'a String, &'a Host)> {
        let cluster = self.hosts.get(&member.host).map(|host| &host.cluster);
        self.hosts.iter().filter(move |(_, host)| {
            Some(&host.cluster) == cluster
                && (host.object.is_null() || scheduling::admits(&host.object, &member.pod))
        })
    }

    /// Picks the next pod to move in order to spread the pods more evenly. Prefers the pod that shares its zone and Kubernetes node with
    /// the most other pods of its group. Returns the member's ID and the target Kubernetes node, or `None` if no move helps.
    pub fn next_move(
        &self,
        freedom: Freedom,
        except: &BTreeSet<String>,
    ) -> Option<(String, String)> {
        let key = |member: &Member, host: &str, level| {
            (
                member.group.clone(),
                member.votes && freedom == Freedom::VotersApart,
                level == Level::Zone,
                self.domain(host, level).to_owned(),
            )
        };
        let mut counts = BTreeMap::<_, usize>::new();
        for member in self.members.values() {
            for level in [Level::Zone, Level::Host] {
                *counts.entry(key(member, &member.host, level)).or_default() += 1;
            }
        }
        let neighbors = |member: &Member, host: &str| {
            [Level::Zone, Level::Host].map(|level| {
                let is_own = self.domain(host, level) == self.domain(&member.host, level);
                counts
                    .get(&key(member, host, level))
                    .map_or(0, |count| count - usize::from(is_own))
            })
        };
        let mut members: Vec<_> = self
            .members
            .iter()
            .filter(|(id, _)| !except.contains(*id))
            .collect();
        members.sort_by_cached_key(|(_, member)| (neighbors(member, &member.host), member.votes));
        members.into_iter().rev().find_map(|(id, member)| {
            let can_mount = |host: &Host| {
                host.object.is_null()
                    || member
                        .volumes
                        .iter()
                        .all(|(_, affinity)| scheduling::matches(&host.object, affinity))
            };
            let places = self
                .usable_hosts(member)
                .filter(|(_, host)| freedom != Freedom::Restart || can_mount(host));
            // If the list of Kubernetes nodes is incomplete, assume that an empty Kubernetes node exists. Only a restart can show whether
            // that is true.
            let unknown = self.is_partial.then_some(id);
            let best = places
                .map(|(name, _)| name)
                .chain(unknown)
                .min_by_key(|name| neighbors(member, name))?;
            (neighbors(member, best) < neighbors(member, &member.host))
                .then(|| (id.clone(), best.clone()))
        })
    }

    /// Simulates moving pods until no further move spreads them better. Returns the resulting layout and the IDs of the moved members.
    pub fn balanced(&self, freedom: Freedom) -> (Self, BTreeSet<String>) {
        let (mut layout, mut moved) = (self.clone(), BTreeSet::new());
        while let Some((id, host)) = layout.next_move(freedom, &moved) {
            layout
                .members
                .entry(id.clone())
                .and_modify(|member| member.host = host);
            moved.insert(id);
        }
        (layout, moved)
    }
}
