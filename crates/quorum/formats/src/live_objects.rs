//! Reads Kubernetes objects from the output of `kubectl get -o yaml`, and resolves a container's arguments and mounts.

use std::rc::Rc;

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD;

use crate::yaml::Node;

/// A set of Kubernetes objects read from a cluster.
#[derive(Debug, Default)]
pub struct LiveObjects(Vec<Rc<Node>>);

impl LiveObjects {
    /// Adds the objects in `text`. Returns `false` if the text is not a Kubernetes manifest, such as a network's configuration file.
    pub fn take(&mut self, text: &str) -> bool {
        let Ok(tree) = Node::parse(text) else {
            return false;
        };
        let word = |key: &str| tree.get(key).and_then(Node::text);
        if word("apiVersion").is_none() {
            return false;
        }
        if word("kind") == Some("List") {
            self.0.extend(items(&tree, &["items"]).iter().cloned());
        } else {
            self.0.push(Rc::new(tree));
        }
        true
    }

    /// Returns whether the set has no objects.
    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    /// Returns the objects of a kind.
    pub fn of_kind<'a>(&'a self, kind: &str) -> impl Iterator<Item = &'a Node> {
        let objects = self.0.iter().map(AsRef::as_ref);
        objects.filter(move |object| text(object, &["kind"]) == Some(kind))
    }

    /// Finds an object by kind and name.
    pub fn find(&self, kind: &str, name: &str) -> Option<&Node> {
        self.of_kind(kind)
            .find(|object| text(object, &["metadata", "name"]) == Some(name))
    }
}

/// Returns the YAML node at a path of keys.
pub fn below<'a>(node: &'a Node, path: &[&str]) -> Option<&'a Node> {
    path.iter().try_fold(node, |at, key| at.get(key))
}

/// Returns the scalar at a path of keys.
pub fn text<'a>(node: &'a Node, path: &[&str]) -> Option<&'a str> {
    below(node, path)?.text()
}

/// Returns the items of the list at a path of keys, or an empty slice if there is no list.
pub fn items<'a>(node: &'a Node, path: &[&str]) -> &'a [Rc<Node>] {
    below(node, path).map(Node::items).unwrap_or_default()
}

/// Returns the labels of a workload's pod template.
pub fn template_labels(workload: &Node) -> impl Iterator<Item = (&str, &str)> {
    let labels = below(workload, &["spec", "template", "metadata", "labels"]);
    let entries = labels.map(Node::entries).unwrap_or_default();
    entries
        .iter()
        .filter_map(|label| Some((label.key.as_str(), label.value.text()?)))
}

/// A container of a workload, with the volumes of its pod.
#[derive(Debug)]
pub struct Container<'a> {
    workload: &'a Node,
    container: &'a Node,
    volumes: &'a [Rc<Node>],
    live: &'a LiveObjects,
}

impl<'a> Container<'a> {
    /// Finds the workload's container with this name.
    pub fn find(workload: &'a Node, name: &str, live: &'a LiveObjects) -> Option<Self> {
        let pod = below(workload, &["spec", "template", "spec"])?;
        let mut containers = items(pod, &["containers"]).iter();
        let container = containers.find(|container| text(container, &["name"]) == Some(name))?;
        Some(Self {
            workload,
            container,
            volumes: items(pod, &["volumes"]),
            live,
        })
    }

    /// Returns the YAML node that defines this container in the pod spec.
    pub fn node(&self) -> &'a Node {
        self.container
    }

    /// Returns the words of `command` and `args`.
    pub fn command_line(&self) -> impl Iterator<Item = &'a str> {
        let words = ["command", "args"].map(|key| items(self.container, &[key]));
        words.into_iter().flatten().filter_map(|word| word.text())
    }

    /// Returns the container's image, or an empty string if it has none.
    pub fn image(&self) -> &'a str {
        text(self.container, &["image"]).unwrap_or_default()
    }

    /// Returns the value of an environment variable. If the variable is not set, returns the default (`usual`).
    pub fn variable<'b>(&self, name: &str, usual: &'b str) -> &'b str
    where
        'a: 'b,
    {
        let mut all = items(self.container, &["env"]).iter();
        let found = all.find(|variable| text(variable, &["name"]) == Some(name));
        found
            .and_then(|variable| text(variable, &["value"]))
            .unwrap_or(usual)
    }

    /// Searches the shell scripts in the container's `args` for the flag `name`, and returns the value that follows the flag.
    pub fn argument(&self, name: &str) -> Option<&'a str> {
        let scripts = items(self.container, &["args"]).iter();
        scripts
            .filter_map(|script| script.text())
            .find_map(|script| {
                let mut words = script
                    .split(|character: char| character.is_whitespace() || character == '=')
                    .filter(|word| !word.is_empty());
                words.find(|word| *word == name)?;
                words.next()
            })
    }

    fn mounts(&self) -> impl Iterator<Item = &'a Node> {
        let all = items(self.container, &["volumeMounts"]);
        all.iter().map(AsRef::as_ref)
    }

    /// Returns the volume that a mount refers to.
    fn volume(&self, mount: &Node) -> Option<&'a Node> {
        let name = text(mount, &["name"])?;
        let mut all = self.volumes.iter();
        let found = all.find(|volume| text(volume, &["name"]) == Some(name))?;
        Some(found.as_ref())
    }

    /// Finds the volume mount that contains `path`. Returns the mount and the file's path inside the mounted volume.
    fn locate(&self, path: &str) -> Option<(&'a Node, String)> {
        let mounted = self.mounts().filter_map(|mount| {
            let at = text(mount, &["mountPath"])?.trim_end_matches('/');
            let rest = path.strip_prefix(at)?;
            if !rest.is_empty() && !rest.starts_with('/') {
                return None;
            }
            let folder = text(mount, &["subPath"]).unwrap_or_default();
            let inner = format!("{}{rest}", folder.trim_end_matches('/'));
            Some((at.len(), mount, inner.trim_matches('/').to_owned()))
        });
        // Mounts can be nested. The container sees the mount with the longest matching path.
        let (_, mount, inner) = mounted.max_by_key(|(length, ..)| *length)?;
        Some((mount, inner))
    }

    /// Returns the mount paths of the container's volumes, each with whether the volume starts empty in every pod. Skips each mount that
    /// contains one of `paths`.
    pub fn mounts_without(&self, paths: &[&str]) -> Vec<(&'a str, bool)> {
        let used = paths.iter().filter_map(|path| self.locate(path));
        let used: Vec<&Node> = used.map(|(mount, _)| mount).collect();
        let others = self.mounts().filter(|mount| !used.contains(mount));
        let is_scratch =
            |volume: &Node| volume.get("emptyDir").or(volume.get("ephemeral")).is_some();
        others
            .filter_map(|mount| {
                Some((
                    text(mount, &["mountPath"])?,
                    self.volume(mount).is_some_and(is_scratch),
                ))
            })
            .collect()
    }

    /// Returns the settings of the CSI volume that is mounted at a path, and the corresponding path within the volume.
    pub fn csi_file(&self, path: &str) -> Option<(&'a Node, String)> {
        let (mount, inner) = self.locate(path)?;
        Some((self.volume(mount)?.get("csi")?, inner))
    }

    /// Returns the PVC that is mounted at `path`, and the corresponding directory within the PVC.
    pub fn place(&self, path: &str) -> Option<(String, String)> {
        let (mount, folder) = self.locate(path)?;
        let name = text(mount, &["name"])?;
        let mut templates = items(self.workload, &["spec", "volumeClaimTemplates"]).iter();
        let claim = if templates.any(|claim| text(claim, &["metadata", "name"]) == Some(name)) {
            format!("{name}-{}-0", text(self.workload, &["metadata", "name"])?)
        } else {
            text(self.volume(mount)?, &["persistentVolumeClaim", "claimName"])?.to_owned()
        };
        Some((claim, folder))
    }

    /// Returns one value of a `ConfigMap`.
    pub fn config_value(&self, name: &str, key: &str) -> Option<&'a str> {
        text(self.live.find("ConfigMap", name)?, &["data", key])
    }

    /// Returns the file with this name from any `ConfigMap` volume of the pod, even if the container does not mount that volume.
    pub fn unmounted_file(&self, name: &str) -> Option<String> {
        let mut maps = self
            .volumes
            .iter()
            .filter_map(|volume| text(volume, &["configMap", "name"]));
        maps.find_map(|map| self.config_value(map, name))
            .map(str::to_owned)
    }

    /// Returns the content of the file at a path, if it is mounted from a `ConfigMap` or Secret.
    pub fn file(&self, path: &str) -> Option<String> {
        let (mount, inner) = self.locate(path)?;
        let volume = self.volume(mount)?;
        let source = volume.get("configMap").or_else(|| volume.get("secret"))?;
        let mut renamed = items(source, &["items"]).iter();
        let renamed = renamed.find(|item| text(item, &["path"]) == Some(&inner));
        let key = renamed.and_then(|item| text(item, &["key"]));
        let key = key.unwrap_or(&inner);
        let Some(secret) = text(source, &["secretName"]) else {
            return Some(self.config_value(text(source, &["name"])?, key)?.to_owned());
        };
        let encoded = text(self.live.find("Secret", secret)?, &["data", key])?;
        String::from_utf8(STANDARD.decode(encoded).ok()?).ok()
    }
}
