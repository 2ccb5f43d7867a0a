//! The scenario steps that inject failures, or that run more than one command.

use std::path::PathBuf;

use rustix::process::Signal;
use serde_json::Value;

use super::World;
use crate::scenarios::chains::{kubectl, kubectl_output};
use crate::scenarios::command::{Command, Scope};
use crate::scenarios::invariants::{Checked, require};
use crate::scenarios::process::{Outcome, Process};
use crate::scenarios::snapshot::{claims_of, name_in, text};
use crate::scenarios::{plane_folder, wait_until};

impl World {
    /// Runs a command, and interrupts it with a signal at the given crash point.
    pub(super) fn signal(&mut self, point: &str, line: &str, signal: Signal) -> Outcome {
        let crashes = signal == Signal::KILL && !point.contains(',');
        let variable = if crashes {
            "CHAIN_CRASH_AT"
        } else {
            "CHAIN_HOLD_AT"
        };
        let mut process = Process::start(self, line, &[(variable, point)]);
        if process.reaches_hold_point() {
            process.signal(signal);
            self.count("signal");
        }
        self.finish(process)
    }

    /// Runs a step while the volumes support checkpoints.
    pub(super) fn with_hard_links(&mut self, step: &str) -> Checked<Vec<Outcome>> {
        let store = plane_folder("store").join(&self.user.admin.namespace);
        crate::support::guests::put(&store.join("links"), b"");
        let outcomes = self.step(step);
        std::fs::remove_file(store.join("links")).unwrap();
        outcomes
    }

    /// Runs two overlapping commands, given as `FIRST / SECOND`. The second command starts while the first command is paused at the given
    /// crash point.
    pub(super) fn overlap(&mut self, point: &str, lines: &str) -> Checked<Vec<Outcome>> {
        let (first, second) = lines.split_once(" / ").unwrap();
        let second = if second == "backup" {
            "backup -o second.age"
        } else {
            second
        };
        let command = Command(second.to_owned());
        let takes_over = command.has("--force-unlock");
        let mut first = Process::start(self, first, &[("CHAIN_HOLD_AT", point)]);
        if !first.reaches_hold_point() {
            return Ok(vec![self.finish(first)]);
        }
        self.count(if takes_over { "takeover" } else { "overlap" });
        let holder = self.read().head["lock"]["holder"].take();
        let is_locked = !holder.is_null() && holder != self.now.head["lock"]["holder"];
        let passed = first.points().len();
        let mut second = Process::start(self, second, &[]);
        if is_locked && command.verb() == "run-schedule" {
            let waits = second.prints("waiting") && self.read().head["lock"]["holder"] == holder;
            let outcomes = vec![self.finish(first), self.finish(second)];
            require!("lock", waits, "the schedule did not wait");
            return Ok(outcomes);
        }
        let second = self.finish(second);
        let between = self.read();
        let is_taken = is_locked && between.head["lock"]["holder"] != holder;

        let first = self.finish(first);
        let is_refused = second.code == Some(1) && second.output.contains("is being changed by");
        let later_writes: Vec<&String> = first.points[passed..]
            .iter()
            .filter(|point| point.contains(" before "))
            .collect();
        if command.scope() == Scope::Query {
            require!(
                "lock",
                command.verb() != "run" || !is_refused,
                "a query needed the lock"
            );
        } else if is_locked && takes_over {
            require!("lock", !is_refused, "the takeover was refused");
            // After its lock was taken over, the first command may still try to write the state ConfigMap. It may notice the takeover only
            // when the API server rejects that write.
            let state = format!(
                "PUT {} configmap/chain-{}",
                self.user.admin.namespace, self.name
            );
            let is_fenced = later_writes.iter().all(|point| point.ends_with(&state))
                && self.read().head == between.head;
            require!(
                "lock",
                !is_taken || is_fenced,
                "the former holder wrote {later_writes:?}"
            );
            return Ok(vec![first, second]);
        } else if is_locked {
            require!(
                "lock",
                !is_taken && !second.succeeded(),
                "`{}` ignored the lock",
                command.0
            );
        } else if passed > 1 {
            require!(
                "lock",
                later_writes.is_empty(),
                "`{}` had no lock between two writes",
                first.command.0
            );
            return Ok(vec![first, second]);
        }
        Ok(vec![second, first])
    }

    /// Restarts a node whose old pod does not terminate before the timeout.
    pub(super) fn stalled_restart(&mut self, node: &str) -> Outcome {
        let pod = self.now.pods.get(node).map(reference);
        let set_finalizers = |list: &str| {
            if let Some(pod) = &pod {
                kubectl(
                    &format!(
                        r#"patch pod {pod} --type=merge -p {{"metadata":{{"finalizers":{list}}}}}"#
                    ),
                    String::new(),
                );
            }
        };
        set_finalizers(r#"["chain.dev/test"]"#);
        let outcome = self.run(&format!("restart {node} --timeout 1s"));
        set_finalizers("null");
        outcome
    }

    /// Deletes the PVCs and the pod of a node. Does nothing if the chain could not recover from losing this node's data.
    pub(super) fn lose_volume(&mut self, node: &str) -> Vec<Outcome> {
        let is_spare = self
            .nodes
            .blocking_lock()
            .network
            .lock()
            .unwrap()
            .has_quorum_without(&self.chain.member(node));
        let pod = self
            .now
            .pods
            .get(node)
            .filter(|pod| claims_of(pod).count() > 0);
        if let Some(pod) =
            pod.filter(|_| is_spare && self.lost.is_empty() && self.now.temporary_pods.is_empty())
        {
            let claims: Vec<String> = claims_of(pod)
                .map(|claim| format!("pvc/{}", name_in(&claim)))
                .collect();
            kubectl(
                &format!(
                    "delete --wait=false {} pod/{}",
                    claims.join(" "),
                    reference(pod)
                ),
                String::new(),
            );
            wait_until("the PVCs are deleted", || {
                let left = self.read().claims;
                claims_of(pod).all(|claim| !left.contains_key(&claim))
            });
            self.nodes.blocking_lock().lose_volume(pod);
            self.lost.push(node.to_owned());
            self.count("lost volume");
            self.settle();
        }
        Vec::new()
    }

    /// Transfers the ownership of all fields to another field manager, as if `kubectl VERB` had recreated the objects. The pods keep
    /// running.
    pub(super) fn migrate(&mut self, verb: &str) -> Vec<Outcome> {
        let selector = format!("chain.dev/uid={}", text(&self.now.head["uid"]));
        let kinds = "statefulsets,deployments,pvc,configmaps,secrets,services,pdb,networkpolicies,serviceaccounts,cronjobs";
        let listed = kubectl_output(
            &format!("get {kinds} -A -o json -l {selector}"),
            String::new(),
        );
        let mut list: Value = serde_json::from_slice(&listed).unwrap();
        let mut copies = list.clone();
        for copy in copies["items"].as_array_mut().unwrap() {
            let metadata = copy["metadata"].as_object_mut().unwrap();
            metadata.retain(|key, _| !["uid", "resourceVersion"].contains(&key.as_str()));
            metadata["name"] = format!("{}x", text(&metadata["name"])).into();
            if copy["kind"] == "Service" {
                // Remove the cluster IPs, which the original Service still uses.
                copy["spec"]
                    .as_object_mut()
                    .unwrap()
                    .retain(|key, _| !key.starts_with("clusterIP"));
                for port in copy["spec"]["ports"].as_array_mut().into_iter().flatten() {
                    port.as_object_mut().unwrap().remove("nodePort");
                }
            }
        }
        let line =
            format!("{verb} --dry-run=server --validate=false --show-managed-fields -o json -f -");
        let created = kubectl_output(&line, copies.to_string());
        let created = serde_json::Deserializer::from_slice(&created)
            .into_iter::<Value>()
            .map(Result::unwrap);
        let created =
            created.flat_map(|value| value["items"].as_array().cloned().unwrap_or(vec![value]));
        for (object, mut copy) in list["items"]
            .as_array_mut()
            .unwrap()
            .iter_mut()
            .zip(created)
        {
            object["metadata"]["managedFields"] = copy["metadata"]["managedFields"].take();
            object["metadata"]["resourceVersion"].take();
        }
        kubectl("replace --validate=false -f -", list.to_string());
        Vec::new()
    }

    /// Repairs the chain, deletes it, and then recreates or restores it. The first attempt to delete and the first attempt to bring the
    /// chain back are both killed at the given crash point.
    pub(super) fn replace(
        &mut self,
        purges: bool,
        point: &str,
        is_minimal: bool,
    ) -> Checked<Vec<Outcome>> {
        self.heal()?;
        if !self.is_intact() {
            self.step("start --all")?;
            self.heal()?;
        }
        // Do not kill commands for this chain, because it needs the same NodePorts again. After an aborted request, the API server keeps a
        // NodePort allocated for minutes.
        let point = if self.chain.id == "c67-3021653" {
            "0"
        } else {
            point
        };
        let claims = self
            .now
            .pods
            .values()
            .flat_map(claims_of)
            .filter(|_| purges);
        // Skip the volumes of BFT orderers, because all of them are restored from the newest copy.
        let is_replaced = |claim: &String| {
            self.chain.is_fabric() && self.chain.is_bft() && claim.contains("orderer")
        };
        let claims = claims.filter(|claim| !is_replaced(claim));
        let files: Vec<PathBuf> = claims
            .map(|claim| {
                plane_folder("store").join(&claim).join(if is_minimal {
                    "shared".to_owned()
                } else {
                    claim.replace('/', ".")
                })
            })
            .collect();
        for file in &files {
            crate::support::guests::put(file, b"blocks");
        }
        if purges {
            self.step(if is_minimal {
                "backup --minimal"
            } else {
                "backup"
            })?;
        }
        let (delete, revive) = if purges {
            ("delete --purge", "restore")
        } else {
            ("delete", "create")
        };
        let mut deletion = self.signal(point, delete, Signal::KILL);
        if !deletion.succeeded() {
            let again = self.run(delete);
            require!(
                "progress",
                again.succeeded() || again.output.contains("not found"),
                "`{delete}` failed"
            );
            deletion.code = Some(0);
        }
        let mut outcomes = vec![deletion];
        wait_until("the pods are deleted", || {
            let left = self.read();
            left.pods.is_empty() && (!purges || left.claims.is_empty())
        });
        for file in &files {
            std::fs::remove_dir_all(file.parent().unwrap()).unwrap();
        }
        outcomes.push(self.signal(point, revive, Signal::KILL));
        if outcomes[1].code.is_none() {
            outcomes.push(self.run(revive));
        }
        // The retry may fail with "already exists". That happens if the first attempt was killed after its last write, and so was already
        // complete.
        let last = outcomes.last().unwrap();
        require!(
            "progress",
            last.succeeded() || (outcomes.len() == 3 && last.output.contains("already exists")),
            "`{revive}` failed"
        );
        for file in files {
            require!(
                "changes",
                file.exists(),
                "{} was not restored",
                file.display()
            );
        }
        Ok(outcomes)
    }
}

/// Returns the name and the namespace of an object, for kubectl.
pub(super) fn reference(object: &Value) -> String {
    let metadata = &object["metadata"];
    format!(
        "{} -n {}",
        text(&metadata["name"]),
        text(&metadata["namespace"])
    )
}
