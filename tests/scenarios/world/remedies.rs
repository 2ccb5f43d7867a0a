//! Runs the hints of `doctor` as an operator would paste them.

use std::collections::{BTreeMap, BTreeSet};

use super::{World, suggested};
use crate::scenarios::command::{Command, Scope};
use crate::scenarios::invariants::{Checked, require};
use crate::scenarios::plane_folder;
use crate::scenarios::process::Outcome;
use crate::scenarios::snapshot::{Snapshot, is_ready, label};

pub(super) const MAX_REMEDIES: usize = 5;

impl World {
    /// Runs `doctor`. It may report no findings only if the chain has no defects.
    pub(super) fn diagnose(&mut self) -> Checked<Outcome> {
        let (doctor, defects) = (self.run("doctor"), self.defects());
        require!(
            "diagnosis",
            !doctor.succeeded() || defects.is_empty(),
            "doctor is clean, but: {defects:?}"
        );
        Ok(doctor)
    }

    /// Returns whether the network has no quorum, although some pods are ready.
    pub(super) fn is_halted(&self) -> bool {
        !self.network().lock().unwrap().has_quorum() && self.now.pods.values().any(is_ready)
    }

    /// Checks that a new revision of a halted chain prints the cause of the halt, and that no command reports a halt of a healthy chain.
    pub(super) fn check_halt(
        &mut self,
        outcome: &Outcome,
        before: &Snapshot,
        was_halted: bool,
    ) -> Checked {
        let (command, warning) = (
            &outcome.command,
            format!("warning: chain {} cannot commit transactions", self.name),
        );
        if outcome.output.contains(&warning) {
            self.count("explained a halt");
            require!(
                "halt",
                was_halted || !self.defects().is_empty(),
                "`{}` reports a halt of a healthy chain",
                command.0
            );
            return Ok(());
        }
        let has_changed =
            outcome.code.is_some() && before.head["revision"] != self.now.head["revision"];
        require!(
            "halt",
            !(was_halted
                && self.is_halted()
                && has_changed
                && ["apply", "set"].contains(&command.verb()))
                || command.has("--allow-quorum-loss"),
            "`{}` changed a halted chain without naming the cause",
            command.0
        );
        Ok(())
    }

    /// Repeatedly runs `doctor` and the first fix that it suggests, until `doctor` reports no problem. No fix may return the chain to an
    /// earlier state.
    pub(super) fn heal(&mut self) -> Checked<Vec<Outcome>> {
        let (mut tried, mut states) = (Vec::new(), BTreeSet::new());
        loop {
            let doctor = self.diagnose()?;
            if doctor.succeeded() {
                self.count(&format!("healed with {} remedies", tried.len()));
                self.lost.clear();
                require!(
                    "diagnosis",
                    self.run("test --timeout 60s").succeeded(),
                    "doctor is clean, but the test transaction fails"
                );
                return Ok(tried);
            }
            require!(
                "remedies",
                tried.len() < MAX_REMEDIES,
                "doctor still fails after {MAX_REMEDIES} remedies"
            );
            let remedy = self.first_remedy(&doctor.output);
            require!(
                "remedies",
                remedy.is_some(),
                "doctor fails, and prints no command that changes anything"
            );
            let (command, line) = remedy.unwrap();
            require!(
                "circle",
                states.insert((command.0.clone(), self.defects(), self.now.settings())),
                "doctor suggests `{}` again in the same state",
                command.0
            );
            let outcome = self.run_remedy(command, line)?;
            self.check(std::slice::from_ref(&outcome))?;
            tried.push(outcome);
        }
    }

    /// Finds the commands that an error message suggests, and returns the first one that is not read-only. Returns the command in two
    /// forms: without the flags that the test adds itself, and exactly as printed.
    pub(super) fn first_remedy<'a>(&self, output: &'a str) -> Option<(Command, &'a str)> {
        let implied = [
            "--chain",
            &self.name,
            "-n",
            &self.user.admin.namespace,
            "-y",
        ];
        let errors = output.split_once("error: ")?.1;
        let errors = errors.split("\nwarning: ").next().unwrap();
        let mut remedies = suggested(errors).into_iter().map(|line| {
            let words = line.split(' ').filter(|word| !implied.contains(word));
            (Command(words.collect::<Vec<_>>().join(" ")), line)
        });
        remedies.find(|(remedy, _)| remedy.scope() != Scope::Query)
    }

    /// Runs a command that was suggested as a fix. The command must preserve the data of at least one node.
    pub(super) fn run_remedy(&mut self, command: Command, line: &str) -> Checked<Outcome> {
        let before = self.copies();
        let outcome = self.run(line);
        let after = self.copies();
        require!(
            "copies",
            before.is_empty()
                || before
                    .iter()
                    .any(|(node, data)| after.get(node) == Some(data)),
            "`{line}` has deleted the data of every node"
        );
        Ok(Outcome { command, ..outcome })
    }

    /// Returns a fingerprint of each node's data, for the nodes that have not lost their data. The fingerprint consists of the UIDs of the
    /// node's PVCs, and the paths that `repair` has deleted on them.
    fn copies(&self) -> BTreeMap<String, String> {
        let mut copies = BTreeMap::<String, String>::new();
        for (name, claim) in self.read().claims {
            let log = plane_folder("store").join(format!("{name}.discards"));
            let discards = std::fs::read_to_string(log).unwrap_or_default();
            // The PVCs of older releases have no node label, so use the PVC's name instead.
            let node = Some(label(&claim, "node")).filter(|node| !node.is_empty());
            let data = copies.entry(node.unwrap_or(&name).to_owned()).or_default();
            *data += &format!("{} {discards}", claim["metadata"]["uid"]);
        }
        copies.retain(|node, _| !self.lost.contains(node));
        copies
    }
}
