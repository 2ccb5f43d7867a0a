//! Deletes key Secrets, and lets the simulated pods return the files that they have mounted.

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use rustix::process::Signal;
use serde_json::Value;

use super::World;
use super::faults::reference;
use crate::scenarios::chains::{kubectl, kubectl_output};
use crate::scenarios::invariants::{Checked, require};
use crate::scenarios::process::Outcome;
use crate::scenarios::snapshot::{items, name_in, text};
use crate::scenarios::{plane_folder, write_program};
use crate::support::guests::put;

fn read(kind: &str, reference: &str) -> Value {
    let output = kubectl_output(&format!("get {kind} {reference} -o json"), String::new());
    serde_json::from_slice(&output).unwrap()
}

/// Returns the volume, path, object and key of each file that a pod gets from objects of one `kind`, which is `secret` or `configMap`.
fn files<'a>(pod: &'a Value, kind: &str) -> Vec<(&'a str, &'a str, &'a str, &'a str)> {
    let mut files = Vec::new();
    for volume in items(&pod["spec"]["volumes"]) {
        for source in items(&volume["projected"]["sources"]).chain([volume]) {
            let source = &source[kind];
            let name = text(source.get("name").unwrap_or(&source["secretName"]));
            let file = |item: &'a Value| {
                (
                    text(&volume["name"]),
                    text(&item["path"]),
                    name,
                    text(&item["key"]),
                )
            };
            files.extend(items(&source["items"]).map(file));
        }
    }
    files
}

/// Writes a Secret's items where the pod's containers see them, below `root/CONTAINER`.
fn mount(pod: &Value, secret: &Value, root: &std::path::Path) {
    let containers =
        || items(&pod["spec"]["initContainers"]).chain(items(&pod["spec"]["containers"]));
    let write = |volume: &str, path: &str, bytes: &[u8]| {
        for container in containers() {
            for mount in items(&container["volumeMounts"]).filter(|mount| mount["name"] == volume) {
                if let Some(rest) = path.strip_prefix(text(&mount["subPath"])) {
                    let (name, at) = (text(&container["name"]), text(&mount["mountPath"]));
                    put(
                        &root.join(format!("{name}{at}/{rest}").trim_end_matches('/')),
                        bytes,
                    );
                }
            }
        }
    };
    for (volume, path, name, key) in files(pod, "secret") {
        if secret["metadata"]["name"] == name {
            write(
                volume,
                path,
                &BASE64.decode(text(&secret["data"][key])).unwrap(),
            );
        }
    }
    // The init container copies the files in its manifest.
    let namespace = text(&pod["metadata"]["namespace"]);
    for (.., name, key) in files(pod, "configMap")
        .into_iter()
        .filter(|(_, path, ..)| path.ends_with("manifest"))
    {
        for line in text(&read("configmap", &format!("{name} -n {namespace}"))["data"][key]).lines()
        {
            if let Some((start, target)) = line.split_once("\t/chain/volumes/")
                && let Some((_, source)) = start.rsplit_once('\t')
                && let Ok(bytes) = std::fs::read(root.join(format!("chain-init{source}")))
            {
                let (volume, path) = target.split_once('/').unwrap();
                write(volume, path, &bytes);
            }
        }
    }
}

impl World {
    /// Deletes the newest key Secret of a node, and returns that Secret. With `is_readable`, the node's pod returns its items.
    pub fn delete_keys(&mut self, node: &str, is_readable: bool) -> Value {
        let (_, subject) = self
            .now
            .subjects()
            .find(|(id, _)| name_in(id) == node)
            .unwrap();
        let name = text(&items(&subject["vaults"]).last().unwrap()["name"]);
        let pod = &self.now.pods[node];
        let namespace = text(&pod["metadata"]["namespace"]);
        let secret = read("secret", &format!("{name} -n {namespace}"));
        let folder = plane_folder("pods")
            .join(namespace)
            .join(text(&pod["metadata"]["name"]));
        let script = "#!/bin/sh\nexec /bin/cat \"root/$CONTAINER_NAME$1\"\n";
        write_program(&folder.join("bin/cat"), script);
        if is_readable {
            mount(pod, &secret, &folder.join("root"));
        }
        kubectl(
            &format!("delete secret {}", reference(&secret)),
            String::new(),
        );
        secret
    }

    /// Deletes a node's key Secret. `stop` must then refuse, and `repair` must bring the Secret back, also after a kill at `point`.
    pub(super) fn lose_key(&mut self, point: &str, node: &str) -> Checked<Vec<Outcome>> {
        if !self.is_intact() || self.now.workloads[node]["kind"] == "Deployment" {
            return Ok(Vec::new());
        }
        let (secret, pod) = (
            self.delete_keys(node, true),
            self.now.pod_uid(node).cloned(),
        );
        let stop = self.run(&format!("stop {node}"));
        let is_refused = !stop.succeeded() && stop.output.contains("kubectl chain repair");
        require!(
            "copies",
            is_refused,
            "`stop` did not protect the last copy of the keys"
        );
        let repair = format!("repair {node}");
        let outcomes = vec![
            self.signal(point, &repair, Signal::KILL),
            self.succeed(&repair)?,
        ];
        let found = read("secret", &reference(&secret));
        require!(
            "remedies",
            found["data"] == secret["data"],
            "the new Secret has other items"
        );
        require!(
            "scope",
            self.read().pod_uid(node) == pod.as_ref(),
            "`repair` restarted {node}"
        );
        self.count("lost key");
        // The Secret has a new UID.
        self.settle();
        Ok(outcomes)
    }
}
