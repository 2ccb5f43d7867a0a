//! Simulates Quorum's Raft membership and the `raft_*` JSON-RPC methods. A change is proposed first and takes effect later.

use std::collections::{BTreeMap, BTreeSet};

use serde_json::{Value, json};

/// A member of the Raft cluster.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Member {
    /// The member's public key.
    pub node_id: String,
    /// Whether the member is a learner, which cannot vote.
    pub learner: bool,
    /// The enode URL at which other members reach this member.
    pub url: String,
}

/// A proposed membership change.
#[derive(Debug, Clone, PartialEq, Eq)]
enum Change {
    Add(u16, Member),
    Remove(u16),
    Promote(u16),
}

/// A simulated Raft cluster.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Cluster {
    /// The members, by Raft ID.
    pub members: BTreeMap<u16, Member>,
    /// The highest Raft ID ever assigned.
    pub highest: u16,
    /// Number of members that were added.
    pub additions: u32,
    /// Number of members that were removed.
    pub removals: u32,
    /// Whether the cluster has no leader. Losing quorum does not cause this state, because the existing leader then stays leader.
    pub leaderless: bool,
    /// The Raft ID of the elected leader. If this is `None`, the first voting member is the leader.
    pub elected: Option<u16>,
    /// The public keys of the members that are down.
    pub inactive: BTreeSet<String>,
    proposed: Vec<Change>,
}

impl Cluster {
    /// Creates a cluster from the public keys of its founders, with Raft IDs starting at 1.
    pub fn of(founders: impl Iterator<Item = String>) -> Self {
        let mut cluster = Self::default();
        for node_id in founders {
            cluster.highest += 1;
            let member = Member {
                node_id,
                learner: false,
                url: String::new(),
            };
            cluster.members.insert(cluster.highest, member);
        }
        cluster
    }

    /// Returns the Raft ID of the node with this public key.
    pub fn number(&self, node_id: &str) -> Option<u16> {
        let found = self
            .members
            .iter()
            .find(|(_, member)| member.node_id == node_id);
        found.map(|(number, _)| *number)
    }

    /// Handles a JSON-RPC call. The `asked` argument is the public key of the node that receives the call. Returns `None` unless the method
    /// is a `raft_*` method.
    pub fn answer(
        &mut self,
        asked: &str,
        method: &str,
        params: &Value,
    ) -> Option<Result<Value, String>> {
        let verb = method.strip_prefix("raft_")?;
        let first = params.get(0);
        let number = first.and_then(Value::as_u64);
        let number = number.and_then(|number| u16::try_from(number).ok());
        let own = self.number(asked);
        Some(match (verb, own) {
            // A node that is not a member returns an empty list.
            ("cluster", None) => Ok(json!([])),
            ("cluster", Some(_)) => Ok(self.list()),
            ("role", _) => Ok(json!(own.map_or("", |number| self.role(number)))),
            (_, None) => Err("node not part of raft cluster. operations not allowed".to_owned()),
            ("addPeer", _) => self.add(first.and_then(Value::as_str).unwrap_or_default()),
            ("removePeer", _) => {
                self.proposed.extend(number.map(Change::Remove));
                Ok(Value::Null)
            }
            ("promoteToPeer", _) => {
                match number.and_then(|id| Some((id, self.members.get(&id)?))) {
                    Some((number, member)) if member.learner => {
                        self.proposed.push(Change::Promote(number));
                        Ok(json!(true))
                    }
                    _ => Err("only learner can be promoted to peer".to_owned()),
                }
            }
            _ => Err(format!("the method {method} does not exist")),
        })
    }

    fn role(&self, number: u16) -> &'static str {
        let leader = self.members.iter().find(|(_, member)| !member.learner);
        let leader = self.elected.or(leader.map(|(number, _)| *number));
        match self.members.get(&number) {
            _ if self.leaderless => "",
            _ if leader == Some(number) => "minter",
            Some(member) if member.learner => "learner",
            _ => "verifier",
        }
    }

    fn list(&self) -> Value {
        let one = |(number, member): (&u16, &Member)| {
            let (role, active) = (self.role(*number), !self.inactive.contains(&member.node_id));
            json!({"raftId": number, "nodeId": member.node_id, "role": role, "nodeActive": active})
        };
        self.members.iter().map(one).collect()
    }

    fn add(&mut self, url: &str) -> Result<Value, String> {
        let rest = url.strip_prefix("enode://").unwrap_or_default();
        let Some((node_id, _)) = rest.split_once('@') else {
            return Err("invalid URL scheme, want \"enode\"".to_owned());
        };
        if !rest.contains("raftport=") {
            return Err("enodeId is missing raftport querystring parameter".to_owned());
        }
        if self.number(node_id).is_some() {
            return Err("node with this enode has already been added to the cluster".to_owned());
        }
        // Two additions that are proposed at the same time get the same Raft ID.
        let number = self.highest + 1;
        let member = Member {
            node_id: node_id.to_owned(),
            learner: false,
            url: url.to_owned(),
        };
        self.proposed.push(Change::Add(number, member));
        Ok(json!(number))
    }

    /// Applies the proposed changes. If two additions have the same Raft ID, only the first takes effect.
    pub fn apply_proposals(&mut self) {
        for change in std::mem::take(&mut self.proposed) {
            match change {
                Change::Add(number, member) => {
                    if !self.members.contains_key(&number) && number > self.highest {
                        self.members.insert(number, member);
                        self.highest = number;
                        self.additions += 1;
                    }
                }
                Change::Remove(number) => {
                    self.removals += u32::from(self.members.remove(&number).is_some());
                }
                Change::Promote(number) => {
                    if let Some(member) = self.members.get_mut(&number) {
                        member.learner = false;
                    }
                }
            }
        }
    }
}
