//! A model of `ZooKeeper` 3.4 in which empty members can outvote the member that has the data. The tests explore every order of pod
//! events while an ensemble grows.
//!
//! The rules follow `ZooKeeper`'s source code:
//! - A member counts only the votes of the members on its own list.
//! - The member with the highest epoch wins, then the newest data, then the highest ID.
//! - All followers adopt the leader's data.
//! - A leader counts acknowledgments from every follower, even one that is not on its list.

use std::collections::{BTreeMap, HashMap, HashSet};

use super::join;
use super::*;

/// The rendered configuration of a member.
#[derive(Debug, Clone)]
pub struct Told {
    /// The contents of `zoo.cfg`.
    pub config: String,
    /// The member list, as a bit set.
    list: u8,
    /// Whether the member waits for its turn to join.
    waits: bool,
}

/// Renders the configuration of each member. `all` is the total number of members, and `founders` is the number of initial members.
pub fn told(founders: u32, all: u32) -> Vec<Told> {
    let session = session_of((founders, all), (1, 1));
    let member = |n: u32| {
        let subject = format!("zookeeper/zookeeper{n}");
        let call = TestHost::call(&subject, role::KAFKA, &json!({}), &IMAGES);
        let rendered = session.render(&TestHost::new().at(&call)).unwrap();
        let config = text(&rendered, ZOO_CFG);
        let lines = config
            .lines()
            .filter_map(|line| line.strip_prefix("server."));
        let numbers = lines.map(|entry| entry.split('=').next().unwrap().parse::<u8>().unwrap());
        Told {
            list: numbers.fold(0, |list, number| list | 1 << (number - 1)),
            waits: fixture::container(&rendered, ZOOKEEPER)
                .get("args")
                .is_some(),
            config,
        }
    };
    (0..all).map(member).collect()
}

const NOBODY: u8 = 9;
const BEFORE: u8 = 1;
const DURING: u8 = 2;

#[derive(Debug, Clone, Copy, PartialEq, Eq, Hash)]
struct Member {
    /// Whether the member is running. The next field, `renewed`, is true if the member has the new configuration.
    runs: bool,
    renewed: bool,
    epoch: u8,
    /// The writes that the member has, as a bit set.
    data: u8,
    /// The leader that the member follows, or the member itself if it leads.
    leader: u8,
}

#[derive(Debug, Clone, PartialEq, Eq, Hash)]
struct State {
    members: Vec<Member>,
    /// The writes that were acknowledged, as a bit set.
    written: u8,
}

struct Model {
    old: Vec<Told>,
    new: Vec<Told>,
    /// Cached decisions of the join script, by member and by the other members' answers.
    turns: HashMap<(usize, Vec<&'static str>), bool>,
}

impl Model {
    fn list(&self, state: &State, n: usize) -> u8 {
        let told = if state.members[n].renewed {
            &self.new
        } else {
            &self.old
        };
        told[n].list
    }

    fn is_majority(&self, state: &State, n: usize, votes: u8) -> bool {
        votes.count_ones() > self.list(state, n).count_ones() / 2
    }

    fn followers(state: &State, leader: usize) -> u8 {
        let all = state.members.iter().enumerate();
        all.filter(|(_, member)| member.runs && usize::from(member.leader) == leader)
            .fold(0, |all, (n, _)| all | 1 << n)
    }

    fn serves(&self, state: &State, n: usize) -> bool {
        let member = state.members[n];
        member.runs && member.leader != NOBODY
    }

    /// Makes leaders without a majority step down.
    fn settle(&self, state: &mut State) {
        for leader in 0..state.members.len() {
            let all = Self::followers(state, leader);
            let leads = usize::from(state.members[leader].leader) == leader;
            if all != 0 && !(leads && self.is_majority(state, leader, all)) {
                for (n, member) in state.members.iter_mut().enumerate() {
                    if all & 1 << n != 0 {
                        member.leader = NOBODY;
                    }
                }
            }
        }
    }

    /// Starts a member with its old or its new configuration.
    fn start(&self, state: &State, n: usize, renewed: bool) -> State {
        let mut next = state.clone();
        next.members[n] = Member {
            runs: true,
            renewed,
            leader: NOBODY,
            ..next.members[n]
        };
        if self.list(&next, n).is_power_of_two() {
            next.members[n].leader = u8::try_from(n).unwrap();
        }
        self.settle(&mut next);
        next
    }

    /// Crashes and restarts a member. A member without data waits for its turn again.
    fn restart(&self, state: &State, n: usize, renewed: bool) -> State {
        if renewed && self.new[n].waits && state.members[n].data == 0 {
            let mut next = state.clone();
            (next.members[n].runs, next.members[n].leader) = (false, NOBODY);
            self.settle(&mut next);
            return next;
        }
        self.start(state, n, renewed)
    }

    fn answer(&self, state: &State, n: usize) -> &'static str {
        match (state.members[n].runs, self.serves(state, n)) {
            (false, _) => join::NOTHING,
            (true, false) => join::SILENT,
            (true, true) if state.members[n].renewed => join::SAME_LIST,
            (true, true) => join::OTHER_LIST,
        }
    }

    fn has_turn(&mut self, state: &State, n: usize) -> bool {
        if !self.new[n].waits {
            return true;
        }
        let answers: Vec<&'static str> = (0..n).map(|other| self.answer(state, other)).collect();
        let config = &self.new[n].config;
        let key = (n, answers.clone());
        *self.turns.entry(key).or_insert_with(|| {
            let number = u32::try_from(n).unwrap() + 1;
            join::starts(config, number, &answers)
        })
    }

    /// Returns all possible next states, or an error if data was lost.
    fn next(&mut self, state: &State) -> Result<Vec<State>, String> {
        let count = state.members.len();
        let mut all = Vec::new();
        for n in 0..count {
            let member = state.members[n];
            if !member.runs {
                if self.has_turn(state, n) {
                    all.push(self.start(state, n, true));
                }
                continue;
            }
            // The member restarts, either to get its new list or after a crash.
            all.push(self.restart(state, n, true));
            if !member.renewed {
                all.push(self.restart(state, n, false));
            }
            let leader = usize::from(member.leader);
            if leader == n {
                let all_of_it = Self::followers(state, n);
                if state.written & !member.data != 0 {
                    return Err(format!("{} leads without all data: {state:?}", n + 1));
                }
                for who in 0..1u8 << count {
                    let enough = who & !all_of_it == 0 && who & 1 << n != 0;
                    if state.written & DURING == 0 && enough && self.is_majority(state, n, who) {
                        let mut next = state.clone();
                        next.written |= DURING;
                        for (index, member) in next.members.iter_mut().enumerate() {
                            member.data |= if who & 1 << index == 0 { 0 } else { DURING };
                        }
                        all.push(next);
                    }
                }
            } else if member.leader != NOBODY && member.data != state.members[leader].data {
                let mut next = state.clone();
                next.members[n].data = state.members[leader].data;
                all.push(next);
            } else if member.leader == NOBODY {
                self.follow(state, n, &mut all);
            }
        }
        self.elect(state, &mut all);
        Ok(all)
    }

    /// Adds the states in which member `n` starts to follow a leader. Member `n` accepts a leader only if a majority of its own member list
    /// already follows that leader.
    fn follow(&self, state: &State, n: usize, all: &mut Vec<State>) {
        for leader in 0..state.members.len() {
            let votes = Self::followers(state, leader) & self.list(state, n);
            let alone = self.list(state, leader).is_power_of_two();
            if votes & 1 << leader != 0 && !alone && self.is_majority(state, n, votes) {
                let mut next = state.clone();
                let from = next.members[leader];
                next.members[n] = Member {
                    epoch: from.epoch,
                    data: from.data,
                    leader: from.leader,
                    ..next.members[n]
                };
                all.push(next);
            }
        }
    }

    /// Adds the outcome of every possible election. Any subset of the leaderless members may reach each other first.
    fn elect(&self, state: &State, all: &mut Vec<State>) {
        let looks = |n: usize| state.members[n].runs && state.members[n].leader == NOBODY;
        let count = state.members.len();
        for who in 1..1u8 << count {
            let voters: Vec<usize> = (0..count).filter(|n| who & 1 << n != 0).collect();
            let rank = |n: &usize| (state.members[*n].epoch, state.members[*n].data, *n);
            let leader = voters.iter().copied().max_by_key(rank).unwrap();
            let agree = voters.iter().all(|n| {
                let listed = self.list(state, *n);
                looks(*n) && listed & who == who && self.is_majority(state, *n, who)
            });
            if !agree {
                continue;
            }
            let mut next = state.clone();
            let from = next.members[leader];
            for n in voters {
                next.members[n] = Member {
                    epoch: from.epoch + 1,
                    data: from.data,
                    leader: u8::try_from(leader).unwrap(),
                    ..next.members[n]
                };
            }
            all.push(next);
        }
    }
}

/// Normalizes the epochs, because only their order matters.
fn plain(mut state: State) -> State {
    let epochs: BTreeMap<u8, u8> = {
        let mut all: Vec<u8> = state.members.iter().map(|member| member.epoch).collect();
        all.sort_unstable();
        all.dedup();
        all.into_iter().zip(0..).collect()
    };
    for member in &mut state.members {
        member.epoch = epochs[&member.epoch];
    }
    state
}

/// Explores all states while the ensemble changes from `old` to `new`. Returns the number of states, or describes how data is lost.
fn explore(old: Vec<Told>, new: Vec<Told>) -> Result<usize, String> {
    let before = old.len();
    let member = |n: usize| Member {
        runs: n < before,
        renewed: n >= before,
        epoch: 0,
        data: if n < before { BEFORE } else { 0 },
        leader: if before == 1 && n == 0 { 0 } else { NOBODY },
    };
    let first = State {
        members: (0..new.len()).map(member).collect(),
        written: BEFORE,
    };
    let mut model = Model {
        old,
        new,
        turns: HashMap::new(),
    };
    let mut seen = HashSet::from([first.clone()]);
    let mut todo = vec![first];
    while let Some(state) = todo.pop() {
        for next in model.next(&state)? {
            let next = plain(next);
            if seen.insert(next.clone()) {
                todo.push(next);
            }
        }
    }
    let whole = |state: &State| {
        let leader = state.members[0].leader;
        let mut all = state.members.iter();
        leader != NOBODY && all.all(|member| member.renewed && member.leader == leader)
    };
    assert!(seen.iter().any(whole), "they never come together");
    Ok(seen.len())
}

#[test]
fn an_ensemble_that_grows_loses_nothing_whatever_restarts_when() {
    for (before, after) in [(1, 3), (2, 3), (3, 5)] {
        let result = explore(told(before, before), told(before, after));
        assert!(result.is_ok(), "{before} to {after}: {result:?}");
    }
}

/// Shows that the model can detect data loss.
/// If new members start immediately, as the initial members do, they outvote the member that has the data.
/// Even a single new member is unsafe in an ensemble of three: the leader can then acknowledge a
/// write that the other two old members lack.
#[test]
fn members_that_do_not_wait_for_their_turn_lose_data() {
    for (before, after) in [(1, 3), (3, 4)] {
        let lost = explore(told(before, before), told(after, after)).unwrap_err();
        assert!(lost.contains("leads without all data"), "{lost}");
    }
    // Growing from one to two is safe: the new member cannot form a majority alone.
    assert!(explore(told(1, 1), told(2, 2)).is_ok());
}
