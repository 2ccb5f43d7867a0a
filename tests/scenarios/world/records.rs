//! The scenario step that deletes a chain's state ConfigMap, its primary namespace or a key Secret while its nodes run.

use std::collections::BTreeMap;
use std::path::PathBuf;

use rustix::process::Signal;
use serde_json::Value;

use super::World;
use crate::scenarios::chains::kubectl;
use crate::scenarios::invariants::{Checked, require};
use crate::scenarios::plane_folder;
use crate::scenarios::process::Outcome;
use crate::scenarios::snapshot::{Objects, Snapshot};
use crate::support::guests::put;

fn uids(objects: &Objects) -> BTreeMap<&String, &Value> {
    let objects = objects.iter();
    objects
        .map(|(name, object)| (name, &object["metadata"]["uid"]))
        .collect()
}

fn keys(chain: &Snapshot) -> BTreeMap<&String, &Value> {
    let secrets = chain
        .secrets
        .iter()
        .filter(|(_, secret)| secret["type"] == "chain.dev/vault");
    secrets
        .map(|(name, secret)| (name, &secret["data"]))
        .collect()
}

impl World {
    /// Deletes the `state` ConfigMap, the primary `namespace`, or the `key` Secret of the first node.
    pub fn delete_records(&mut self, what: &str) {
        let namespace = &self.user.admin.namespace;
        match what {
            "state" => kubectl(
                &format!("delete configmap chain-{} -n {namespace}", self.name),
                String::new(),
            ),
            "namespace" => kubectl(&format!("delete namespace {namespace}"), String::new()),
            _ => drop(self.delete_keys(self.chain.nodes.split(' ').next().unwrap(), true)),
        }
    }

    /// Backs the chain up, lets every node store a newer transaction, and deletes records. `line` is `POINT VERB`: the command that the
    /// operator tries first, and the crash point of its first attempt. If that leaves the chain incomplete, `restore` must complete it.
    pub(super) fn lose_records(&mut self, what: &str, line: &str) -> Checked<Vec<Outcome>> {
        let (point, verb) = line.split_once(' ').unwrap();
        self.heal()?;
        if !self.is_intact() {
            self.step("start --all")?;
            self.heal()?;
        }
        self.step("backup")?;
        let (before, backup) = (self.now.clone(), self.user.home.path().join("backup.age"));
        let complete = std::fs::read(&backup).unwrap();
        let newer = format!("transaction-{}", self.log.len());
        let volumes = before
            .claims
            .keys()
            .map(|claim| plane_folder("store").join(claim));
        let transactions: Vec<PathBuf> = volumes.map(|volume| volume.join(&newer)).collect();
        for file in &transactions {
            put(file, b"acknowledged");
        }
        self.delete_records(what);

        let has_file = self.user.home.path().join("chain.yaml").exists();
        let line = if verb == "create" && has_file {
            "create -f chain.yaml"
        } else {
            verb
        };
        let mut outcomes = vec![self.signal(point, line, Signal::KILL)];
        if outcomes[0].code.is_none() {
            outcomes.push(self.run(line));
        }
        let now = self.read();
        let is_whole = !now.head.is_null() && keys(&now) == keys(&before);
        require!(
            "exit status",
            is_whole || !outcomes.last().unwrap().succeeded(),
            "`{line}` succeeded without the {what}"
        );
        require!(
            "keys",
            std::fs::read(&backup).unwrap() == complete,
            "`{line}` replaced the complete backup"
        );
        if !is_whole {
            outcomes.push(self.succeed("restore")?);
        }
        self.settle();
        require!(
            "keys",
            keys(&self.now) == keys(&before),
            "the chain has other keys"
        );
        // A backup restarts the nodes.
        require!(
            "scope",
            verb == "backup" || uids(&self.now.pods) == uids(&before.pods),
            "a surviving pod was replaced"
        );
        require!(
            "scope",
            uids(&self.now.claims) == uids(&before.claims),
            "a surviving PVC was replaced"
        );
        for file in transactions {
            require!("copies", file.exists(), "{} is lost", file.display());
        }
        self.count(&format!("lost {what}"));
        self.heal()?;
        Ok(outcomes)
    }
}
