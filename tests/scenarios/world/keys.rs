//! The scenario steps that delete key Secrets, or move private keys from them to an external store. A command can read the mounted files
//! from the simulated pods.

use std::collections::BTreeSet;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use rustix::process::Signal;
use serde_json::{Value, json};

use super::World;
use super::faults::reference;
use crate::scenarios::chains::{kubectl, kubectl_output};
use crate::scenarios::invariants::{Checked, require};
use crate::scenarios::process::Outcome;
use crate::scenarios::snapshot::{Snapshot, entries, items, name_in, text};
use crate::scenarios::{plane_folder, write_program};
use crate::support::guests::put;

fn read(kind: &str, reference: &str) -> Value {
    let output = kubectl_output(&format!("get {kind} {reference} -o json"), String::new());
    serde_json::from_slice(&output).unwrap()
}

/// Lists the files that a pod mounts from a Secret or a ConfigMap. `kind` is `secret` or `configMap`. Each entry holds the volume, the
/// file's path, the object's name, and the data key in that object.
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
    // Also simulate the init container, which copies the files that its manifest lists.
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
    /// Deletes the newest key Secret of a node, and returns that Secret. If `is_readable` is true, commands can still read the Secret's
    /// files from the node's pod.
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

    /// Moves a node's private key to an external store, and erases the key from the node's key Secret. The first attempt to erase the key
    /// is killed at the given crash point.
    pub(super) fn move_key(&mut self, point: &str, node: &str) -> Checked<Vec<Outcome>> {
        let (id, chain) = (format!("node/{node}"), self.now.clone());
        let facts = &chain.facts[&id]["client"];
        if !self.is_intact() || facts["externalKeys"].is_object() {
            return Ok(Vec::new());
        }
        let mut file: Value =
            serde_yaml::from_str(&self.user.run(&format!("get {} -o yaml", self.name))).unwrap();
        let nodes = &mut file["spec"]["nodes"];
        if let Some(count) = nodes.as_u64() {
            *nodes = (0..count).map(|_| json!({})).collect();
        }
        let index: usize = node.trim_start_matches("node").parse().unwrap();
        nodes[index]["services"]["client"]["options"] = json!({"publicKey": facts["nodeId"], "secretProviderClass": "keys", "keyFileName": node});
        self.user.write_file("edited.yaml", &file.to_string());
        self.step("apply -f edited.yaml")?;

        let erase = format!("rotate {node} --erase-copy -y");
        let outcomes = vec![
            self.signal(point, &erase, Signal::KILL),
            self.succeed(&erase)?,
        ];
        self.settle();
        // Define a helper that returns some of the node's stored values, such as its private key. It selects the values whose names end
        // with `suffix`.
        let values = |chain: &Snapshot, suffix: &str| -> BTreeSet<String> {
            let secrets = chain
                .secrets
                .iter()
                .filter(|(name, _)| name.contains(&format!("-vault-node-{node}-")));
            let items = secrets.flat_map(|(_, secret)| entries(&secret["data"]));
            items
                .filter(|(key, _)| key.contains(suffix))
                .map(|(_, value)| value.to_string())
                .collect()
        };
        require!(
            "keys",
            values(&self.now, "nodekey").is_empty(),
            "a Secret still has the key of {node}"
        );
        require!(
            "keys",
            values(&self.now, "keystore") == values(&chain, "keystore"),
            "{node} has lost its account"
        );
        require!(
            "keys",
            self.now.facts[&id]["client"]["nodeId"] == facts["nodeId"],
            "{node} has another identity"
        );
        let quorum_loss = self.network().lock().unwrap().quorum_loss.take();
        require!(
            "quorum",
            quorum_loss.is_none(),
            "only {quorum_loss:?} were running"
        );
        require!(
            "keys",
            self.now.head["subjects"][&id]["pending"] != true,
            "the state does not list the new key Secret of {node}"
        );
        self.count("moved key");
        Ok(outcomes)
    }

    /// Deletes a node's key Secret. `stop` must then refuse to stop the node, and `repair` must recreate the Secret. This must also work if
    /// the first `repair` is killed at the given crash point.
    pub(super) fn lose_key(&mut self, point: &str, node: &str) -> Checked<Vec<Outcome>> {
        let is_external =
            self.now.facts[format!("node/{node}")]["client"]["externalKeys"].is_object();
        if !self.is_intact() || is_external || self.now.workloads[node]["kind"] == "Deployment" {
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
        // Refresh the snapshot, because the recreated Secret has a new UID.
        self.settle();
        Ok(outcomes)
    }
}
