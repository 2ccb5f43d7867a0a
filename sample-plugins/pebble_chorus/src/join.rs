//! The operation `join`: before a node is added, it gets a seat from one of the older nodes.
//!
//! `pebble join ID` prints `seat N`, with the same N on every node and every time, so an interrupted operation can safely run
//! again. All older nodes are asked in parallel and the first answer counts, so one that does not answer delays nothing.

use std::collections::BTreeMap;

use chain_plugin_sdk::serde_json::{self, json};
use chain_plugin_sdk::{
    Act, Diagnostics, Exec, Host, Operate, Outcome, Report, Request, Step, Topology, Turn, error,
};

use crate::{Identity, State, stored_state};

/// A run of `join`.
pub struct Join {
    node: String,
    id: String,
    /// The nodes that are asked, the oldest first; the index of a node is the number of its step.
    older_nodes: Vec<String>,
    /// Why a node gave no seat, by the number of its step.
    refusals: BTreeMap<u32, String>,
    stage: Stage,
}

#[derive(Clone, Copy)]
enum Stage {
    /// No step was given yet.
    NotStarted,
    /// All older nodes were asked.
    Asked,
    /// An earlier run stored the seat.
    HasSeat(u32),
    /// A node gave the seat, and the host is storing it.
    StoringSeat(u32),
}

impl Operate for Join {
    fn start(all: Topology, what: Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        let node = what.subject;
        let facts = host.facts(&node, "talker");
        let identity = facts
            .first()
            .and_then(|(_, text)| serde_json::from_str(text).ok());
        let Some(Identity { id }) = identity else {
            return Err(vec![error(
                "id",
                "",
                format!("cannot find the ID of {node}"),
            )]);
        };
        let own = all
            .subjects
            .iter()
            .find(|it| it.id == node)
            .map_or(0, |it| it.ordinal);
        let mut older: Vec<_> = all
            .subjects
            .iter()
            .filter(|it| it.kind == "node" && !it.foreign && it.ordinal < own)
            .collect();
        older.sort_by_key(|it| it.ordinal);
        let stage = match stored_state(host, &node) {
            Some(State { seat }) => Stage::HasSeat(seat),
            None => Stage::NotStarted,
        };
        Ok(Self {
            node,
            id,
            older_nodes: older.iter().map(|it| it.id.clone()).collect(),
            refusals: BTreeMap::new(),
            stage,
        })
    }

    fn next(&mut self, outcomes: Vec<Outcome>, _host: &dyn Host) -> Turn {
        let first = match self.stage {
            Stage::StoringSeat(_) => self.question_count(),
            _ => 0,
        };
        let numbered = (first..).zip(outcomes).collect();
        self.turn(numbered)
    }

    fn ended(
        &mut self,
        outcomes: Vec<(u32, Outcome)>,
        _host: &dyn Host,
    ) -> Result<Turn, Vec<(u32, Outcome)>> {
        Ok(self.turn(outcomes))
    }
}

impl Join {
    /// The next turn, given the outcomes of steps with their numbers.
    fn turn(&mut self, outcomes: Vec<(u32, Outcome)>) -> Turn {
        match self.stage {
            Stage::NotStarted => self.ask(),
            Stage::HasSeat(seat) => done(&format!("{} has seat {seat}", self.node)),
            Stage::Asked => self.take_answers(outcomes),
            Stage::StoringSeat(seat) => {
                let own = self.question_count();
                // Other numbers are late answers of other nodes.
                match outcomes.into_iter().find(|(number, _)| *number == own) {
                    None => Turn::Steps(Vec::new()),
                    Some((_, outcome)) => match outcome.answer {
                        Ok(_) => done(&format!("{} took seat {seat}", self.node)),
                        Err(failure) => {
                            refused(format!("cannot store the seat: {}", failure.message))
                        }
                    },
                }
            }
        }
    }

    /// Number of nodes that are asked, and so the number of the step that follows.
    fn question_count(&self) -> u32 {
        u32::try_from(self.older_nodes.len()).unwrap_or(u32::MAX)
    }

    /// Asks all older nodes.
    fn ask(&mut self) -> Turn {
        if self.older_nodes.is_empty() {
            return refused("there is no older node to ask".to_owned());
        }
        self.stage = Stage::Asked;
        let ask = |node: &String| Step {
            says: format!("asking {node} for a seat"),
            on: node.clone(),
            sensitive: false,
            timeout_ms: 10_000,
            act: Act::Exec(Exec {
                container: "chorus".to_owned(),
                command: vec!["pebble".to_owned(), "join".to_owned(), self.id.clone()],
                stdin: Vec::new(),
                tty: false,
            }),
        };
        Turn::Steps(self.older_nodes.iter().map(ask).collect())
    }

    /// Takes the first seat. When all nodes have answered without one, fails with their reasons.
    fn take_answers(&mut self, outcomes: Vec<(u32, Outcome)>) -> Turn {
        for (number, outcome) in outcomes {
            let reason = match outcome.answer {
                Ok(answer) if answer.code == 0 => {
                    let text = String::from_utf8_lossy(&answer.body).trim().to_owned();
                    if let Some(seat) = text.strip_prefix("seat ").and_then(|it| it.parse().ok()) {
                        return self.store_seat(seat);
                    }
                    format!("answered `{}`", text.chars().take(60).collect::<String>())
                }
                Ok(answer) => format!("exited with code {}", answer.code),
                Err(failure) => failure.message,
            };
            self.refusals.insert(number, reason);
        }
        if self.refusals.len() < self.older_nodes.len() {
            return Turn::Steps(Vec::new());
        }
        let all: Vec<String> = self
            .older_nodes
            .iter()
            .zip(self.refusals.values())
            .map(|(node, reason)| format!("{node}: {reason}"))
            .collect();
        refused(all.join("; "))
    }

    fn store_seat(&mut self, seat: u32) -> Turn {
        self.stage = Stage::StoringSeat(seat);
        Turn::Steps(vec![Step {
            on: self.node.clone(),
            says: format!("storing seat {seat}"),
            sensitive: false,
            timeout_ms: 0,
            act: Act::Remember(json!(State { seat }).to_string()),
        }])
    }
}

fn done(text: &str) -> Turn {
    Turn::Done(Report {
        text: text.to_owned(),
        table: "null".to_owned(),
        files: Vec::new(),
        notes: Vec::new(),
    })
}

fn refused(why: String) -> Turn {
    Turn::Failed(vec![
        error("no-seat", "", format!("no node gave a seat: {why}"))
            .hint("check that the other nodes are running, then try again"),
    ])
}
