//! How many consenters of a channel must run, and whether one may be removed.

use chain_plugin_sdk::quorum::{Liveness, Needed};
use fabric_proto::configuration::ConfigGroup;

use crate::client::context::Node;
use crate::config::consenters::{BFT, Listed, RAFT, listed};
use crate::hooks::health::survey::ChannelState;

/// The quorum of a consensus type. None if it has no consenters.
pub fn quorum_rule(kind: &str) -> Option<Needed> {
    match kind {
        RAFT => Some(Needed::Majority),
        BFT => Some(Needed::TwoThirds),
        _ => None,
    }
}

/// The orderers of a channel that do not count toward its quorum.
#[derive(Debug, Default)]
pub struct Absent {
    /// This party's orderers, which may include followers.
    own: Vec<Node>,
    /// The names of the other consenters that are down.
    down: Vec<String>,
    /// The names of the consenters that cannot be observed.
    unknown: Vec<String>,
}

impl Absent {
    /// Reads the survey of a channel.
    pub fn of(state: &ChannelState<'_>) -> Self {
        let names = |liveness| {
            state
                .others
                .orderers_in(liveness)
                .map(|orderer| orderer.name.clone())
        };
        let own = state.orderers.iter().filter(|own| !own.is_voting());
        Self {
            own: own.map(|own| own.node.clone()).collect(),
            down: names(Liveness::Down)
                .chain(state.orphans.iter().map(Listed::address))
                .collect(),
            unknown: names(Liveness::Unknown).collect(),
        }
    }

    /// Returns an error message if the channel may have a quorum now, and may lose it without `leaving`.
    pub fn quorum_loss(&self, kind: &str, group: &ConfigGroup, leaving: &Node) -> Option<String> {
        let (needed, consenters) = (quorum_rule(kind)?, listed(group)?);
        let is_listed = |node: &&Node| consenters.iter().any(|entry| entry.is(node));
        let own = self.own.iter().filter(is_listed);
        let now = consenters
            .len()
            .saturating_sub(own.clone().count() + self.down.len());
        let down = own
            .filter(|node| node.id != leaving.id)
            .map(|node| &node.name)
            .chain(&self.down);
        let unknown = self
            .unknown
            .iter()
            .map(|name| format!("{name} cannot be observed"));
        let absent: Vec<String> = down
            .map(|name| format!("{name} is down"))
            .chain(unknown)
            .collect();
        let after = consenters.len().saturating_sub(1);
        let left = after.saturating_sub(absent.len());
        (is_listed(&leaving) && now >= needed.of(consenters.len()) && left < needed.of(after)).then(|| {
            format!(
                "removing {} would break quorum: the channel would have {after} consenters and need {}, with only {left} running ({})",
                leaving.name,
                needed.of(after),
                absent.join(", ")
            )
        })
    }
}

#[cfg(test)]
mod tests {
    use fabric_channel::edit::add_raft_consenter;
    use fabric_channel::model::RaftConsenter;

    use super::*;

    #[test]
    fn an_orderer_stays_where_too_few_others_run() {
        let mut group = crate::config::fixture::channel();
        for host in ["orderer8.orderer", "orderer9.orderer"] {
            let consenter = RaftConsenter {
                host: host.to_owned(),
                port: 7050,
                client_tls_cert: host.to_owned(),
                server_tls_cert: host.to_owned(),
            };
            add_raft_consenter(&mut group, &consenter, None).unwrap();
        }
        let hosts = listed(&group).unwrap();
        let node = |at: usize| Node {
            id: format!("orderer/{at}"),
            name: at.to_string(),
            host: hosts[at].host.clone(),
            known_as: hosts[at].host.clone(),
            known_port: 7050,
            tls_certificate: String::new(),
            tls_ca: Vec::new(),
        };
        assert_eq!(hosts.len(), 3);
        let (leaving, other) = (node(0), node(1));
        let absent = |own: &[Node]| Absent {
            own: own.to_vec(),
            ..Absent::default()
        };
        let check = |own: &[Node]| absent(own).quorum_loss(RAFT, &group, &leaving);
        assert!(check(&[]).is_none());
        let why = check(std::slice::from_ref(&other)).unwrap();
        assert!(
            why.contains("2 consenters and need 2, with only 1 running"),
            "{why}"
        );
        let unobserved = Absent {
            unknown: vec!["1".to_owned(), "2".to_owned()],
            ..Absent::default()
        };
        let why = unobserved.quorum_loss(RAFT, &group, &leaving).unwrap();
        assert!(why.contains("0 running (1 cannot be observed"), "{why}");
        assert!(
            check(std::slice::from_ref(&leaving)).is_none(),
            "it is down itself"
        );
        assert!(
            check(&[leaving.clone(), other]).is_none(),
            "it stands still already"
        );
        let stranger = Node {
            host: "elsewhere".to_owned(),
            known_as: "elsewhere".to_owned(),
            ..node(2)
        };
        assert!(
            absent(&[node(1)])
                .quorum_loss(RAFT, &group, &stranger)
                .is_none()
        );
    }
}
