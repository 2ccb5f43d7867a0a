//! Simulates Kubernetes nodes. Each chain gets its own Kubernetes nodes, so a scenario can drain them and power them off without affecting
//! other chains.

use chain_cluster::Connection;
use chain_cluster::object_api::ApiKind;
use rustix::process::Signal;
use serde_json::json;

use super::{World, suggested};
use crate::scenarios::chains::kubectl;
use crate::scenarios::command::Command;
use crate::scenarios::invariants::{Checked, require};
use crate::scenarios::process::Outcome;
use crate::scenarios::snapshot::{items, text};
use crate::scenarios::{RUNTIME, wait_until};

/// Creates the storage class `local` and the Kubernetes nodes for a chain. Each entry of `hosts` is a name and a zone. The Kubernetes nodes
/// are named `CHAIN-NAME`.
pub fn add_hosts(admin: &Connection, chain: &str, hosts: &[(&str, Option<&str>)]) {
    let mut objects = vec![json!({
        "apiVersion": "storage.k8s.io/v1", "kind": "StorageClass", "metadata": {"name": "local"},
        "provisioner": "chain.test/none", "parameters": {"topology": "node", "expansion": "offline"},
        "volumeBindingMode": "WaitForFirstConsumer", "allowVolumeExpansion": true,
    })];
    objects.extend(hosts.iter().map(|(name, zone)| {
        let name = format!("{chain}-{name}");
        let mut labels = json!({"scenario": chain, "kubernetes.io/arch": "amd64", "kubernetes.io/hostname": name});
        if let Some(zone) = zone {
            labels["topology.kubernetes.io/zone"] = json!(format!("zone-{chain}-{zone}"));
        }
        let taint = json!({"key": "scenario", "value": chain, "effect": "NoSchedule"});
        json!({"apiVersion": "v1", "kind": "Node", "metadata": {"name": name, "labels": labels}, "spec": {"taints": [taint]}})
    }));
    kubectl(
        "apply --server-side --validate=false -f -",
        json!({"apiVersion": "v1", "kind": "List", "items": objects}).to_string(),
    );
    for (name, _) in hosts {
        wait_for_host(admin, &format!("{chain}-{name}"), true);
    }
}

pub fn wait_for_host(admin: &Connection, name: &str, is_schedulable: bool) {
    let kind = ApiKind::known("", "Node").unwrap();
    wait_until("the taints of a Kubernetes node change", || {
        let host = RUNTIME
            .block_on(admin.get(&kind, "", name))
            .unwrap()
            .unwrap();
        (items(&host["spec"]["taints"]).count() == 1) == is_schedulable
    });
}

impl World {
    /// Creates four Kubernetes nodes in four zones.
    pub(super) fn create_hosts(&self) {
        add_hosts(
            &self.user.admin,
            &self.name,
            &["a", "b", "c", "d"].map(|zone| (zone, Some(zone))),
        );
    }

    pub fn host_of(&self, node: &str) -> String {
        text(&self.now.pods[node]["spec"]["nodeName"]).to_owned()
    }

    fn nodes_on(&self, host: &str) -> Vec<&String> {
        self.now
            .pods
            .keys()
            .filter(|node| self.host_of(node) == host)
            .collect()
    }

    /// Powers a Kubernetes node off or on, and waits until the status of its workloads reflects the change.
    pub fn set_power(&self, host: &str, is_on: bool) {
        kubectl(
            &format!(
                "label --overwrite node/{host} chain.test/power={}",
                if is_on { "on" } else { "off" }
            ),
            String::new(),
        );
        wait_for_host(&self.user.admin, host, is_on);
        // Mark the pods as not ready. The node controller does that only if it has detected the missing heartbeats itself.
        for node in self.nodes_on(host).into_iter().filter(|_| !is_on) {
            let patch = json!({"status": {"conditions": [{"type": "Ready", "status": "False"}]}});
            kubectl(
                &format!(
                    "patch pod {} --subresource=status -p {patch}",
                    super::faults::reference(&self.now.pods[node])
                ),
                String::new(),
            );
        }
        wait_until("the pods are not ready", || {
            let workloads = self.read().workloads;
            is_on
                || self
                    .nodes_on(host)
                    .into_iter()
                    .all(|node| workloads[node]["status"]["readyReplicas"] != 1)
        });
    }

    /// Moves a pod off its Kubernetes node, unless that would break quorum.
    pub(super) fn drain(&mut self, node: &str) -> Vec<Outcome> {
        if self.is_intact()
            && self
                .nodes
                .blocking_lock()
                .network
                .lock()
                .unwrap()
                .has_quorum_without(&self.chain.member(node))
        {
            let (host, pod) = (
                self.host_of(node),
                super::faults::reference(&self.now.pods[node]),
            );
            kubectl(&format!("cordon {host}"), String::new());
            wait_for_host(&self.user.admin, &host, false);
            // Do not wait for the deletion. If a new pod immediately gets the same name, kubectl can wait forever.
            kubectl(&format!("delete pod {pod} --wait=false"), String::new());
            wait_until("the pod is deleted", || {
                self.read().pod_uid(node) != self.now.pod_uid(node)
            });
            self.settle();
            kubectl(&format!("uncordon {host}"), String::new());
            wait_for_host(&self.user.admin, &host, true);
            self.count("drain");
        }
        Vec::new()
    }

    /// Simulates an autoscaler. Stops the chain, removes its idle Kubernetes nodes, and starts the chain again. Before new Kubernetes nodes
    /// arrive, runs `status` and `doctor`, and the first command that each of them suggests. Returns the results of `status` and `doctor`.
    pub(super) fn scale_down(&mut self) -> Checked<Vec<Outcome>> {
        self.heal()?;
        self.step("stop --all")?;
        kubectl(
            &format!("delete nodes -l scenario={}", self.name),
            String::new(),
        );
        self.succeed("start --all")?;
        wait_until("the pods are unschedulable", || {
            let chain = self.read();
            let is_waiting = |pod: &serde_json::Value| {
                pod["status"]["conditions"]
                    .to_string()
                    .contains("Unschedulable")
            };
            chain.pods.len() == chain.workloads.len() && chain.pods.values().all(is_waiting)
        });
        let views = vec![self.run("status"), self.run("doctor")];
        for view in &views {
            require!(
                "diagnosis",
                !view.succeeded(),
                "`{}` is clean without Kubernetes nodes",
                view.command.0
            );
            if let Some((command, line)) = self.first_remedy(&view.output) {
                self.run_remedy(command, line)?;
            }
        }
        let all = self.now.nodes().collect::<Vec<_>>().join(" ");
        let repair = format!("repair {all} --delete-unreachable-volumes --timeout 2s");
        self.run_remedy(Command(repair.clone()), &repair)?;
        self.create_hosts();
        self.count("scale-down");
        self.settle();
        Ok(views)
    }

    /// Simulates the loss of the Kubernetes node that hosts a blockchain node. Does nothing unless `status` reports that the chain
    /// tolerates this loss. After the loss, runs the commands that `doctor` suggests, and kills the first attempt at the given crash point.
    /// The quorum invariant checks that `status` was right.
    pub(super) fn lose_host(&mut self, point: &str, node: &str) -> Checked<Vec<Outcome>> {
        self.heal()?;
        if !self.is_intact() {
            return Ok(Vec::new());
        }
        let (host, status) = (self.host_of(node), self.succeed("status")?.output);
        require!(
            "diagnosis",
            status.contains("fault tolerance: "),
            "status omits the fault tolerance"
        );
        if status.contains(&host) {
            return Ok(Vec::new());
        }
        self.set_power(&host, false);
        self.count("power loss");
        let refused = self.run(&format!("repair {node}"));
        require!(
            "keys",
            !refused.succeeded() && self.read().pod_uid(node) == self.now.pod_uid(node),
            "{node} may run twice"
        );
        let doctor = self.run("doctor").output;
        require!(
            "diagnosis",
            doctor.contains(&format!("Kubernetes node {host}, ")),
            "doctor does not name {host}"
        );
        let remedy = suggested(&doctor)[0];
        let outcomes = vec![
            self.signal(point, remedy, Signal::KILL),
            self.succeed(remedy)?,
        ];
        self.set_power(&host, true);
        Ok(outcomes)
    }
}
