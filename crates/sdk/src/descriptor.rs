//! The descriptor: what a plugin declares about itself. The host reads it as JSON, without running the plugin.
//!
//! The host ignores unknown keys, so any release may add fields. Every field has a default. A minimal descriptor has a
//! name, a stack and a role.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// A plugin's identity, dependencies and outputs. `kubectl chain plugin build` copies it into the component's custom
/// section `chain:descriptor`.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Descriptor {
    /// The name that users select the plugin by, such as `kms_sm`. May contain lowercase letters, digits and `_`.
    pub name: String,
    /// Alternative names.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub aliases: Vec<String>,
    /// The plugin's version.
    pub version: String,
    /// A one-line description for `plugin list`.
    pub summary: String,
    /// The license, as an SPDX expression.
    pub license: String,
    /// The stack that the plugin belongs to. For a stack plugin, the stack's own name.
    pub stack: String,
    /// The role that the plugin implements. Empty for a stack plugin.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub role: String,
    /// The stack releases that the plugin supports. Every plugin of a chain must list the chain's release.
    pub series: Vec<String>,
    /// The JSON Schema of the options: an object with `properties`. A property may also use `x-chain-secret`,
    /// `x-chain-fixed`, `x-chain-scope`, `format: file` and `format: folder`.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub options: Value,
    /// For each phase, the kinds of subject for which the host calls the plugin. For example, `render` may run for each `node`.
    pub on: BTreeMap<Phase, Vec<String>>,
    /// The facts that the plugin reads from other roles. The host computes them first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub needs: Vec<Need>,
    /// The keys, certificates and other items that the host stores for the plugin. Later versions of the plugin may add items, but must not
    /// remove or change any.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub kept: Vec<KeptSpec>,
    /// The secrets that the plugin requests from other roles.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub takes: Vec<SecretRequest>,
    /// The name of the main container. The user's resources and probes apply to it, and `logs` shows it first.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub container: String,
    /// The container images. Users can override each image.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub images: Vec<Image>,
    /// The CPU architectures that each image supports, with the values of the label `kubernetes.io/arch`. The host schedules pods
    /// accordingly. Each map key is a prefix of an image reference, such as `example/node:` or `example/`. A prefix also matches mirrors
    /// of the image.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub architectures: BTreeMap<String, Vec<String>>,
    /// The ports that the plugin's containers listen on.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub ports: Vec<Port>,
    /// The volumes that the host creates for each subject that has a workload.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<Volume>,
    /// The default Kubernetes `resources` of the main container.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub resources: Value,
    /// Day-2 operations, hooks and probes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub operations: Vec<Operation>,
    /// The permissions that the user must grant, such as `root` or `hostPath`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub permissions: Vec<String>,
    /// Higher time and memory limits, by phase. The user must grant them like permissions.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub budget: BTreeMap<Phase, Budget>,
    /// The file formats of other tools that `convert` reads or writes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub formats: Vec<Format>,
    /// The locations of companion files. These are extra files, such as private keys, that belong to a config file in one of the
    /// `formats`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub beside: Vec<CompanionLocation>,
    /// A one-line notice that `create` and `status` show, for example that the software is no longer maintained.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub notice: String,
    /// Stacks only: releases by name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub releases: BTreeMap<String, Release>,
    /// Stacks only: the base stacks whose plugins this stack can reuse. Maps the name of each base stack to its compatible releases
    /// (`series`). This stack has the same roles and facts as its base stacks, but has its own defaults.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub extends: BTreeMap<String, Vec<String>>,
    /// Stacks only: the default release.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub default_release: String,
    /// Stacks only: the supported upgrades. Maps each release to the releases that `apply` can upgrade it to. During an upgrade, the host
    /// replaces nodes one at a time. Implement any other upgrade work as an operation.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub upgrades: BTreeMap<String, Vec<String>>,
    /// Stacks only: the stack's additional kinds of subject, such as `org`. The kinds `chain` and `node` always exist. To add settings to
    /// the `node` kind, include an entry named `node`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub kinds: Vec<Kind>,
    /// Stacks only: subject kinds, such as `node`, whose names must be DNS labels. The host converts non-ASCII names to
    /// ASCII before it calls the stack, and notifies the user.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub labels: Vec<String>,
    /// Stacks only: for each kind, the spec keys that are immutable after a subject is created. If the user changes
    /// such a key, the host reports it and keeps the old value.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub fixed: BTreeMap<String, Vec<String>>,
    /// Stacks only: groups of workloads with a limit on how many may be unavailable at once.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub rollout: Vec<Rollout>,
    /// Stacks only: the spec fields under `nodes`, `expose` and `clusters` that this stack ignores. The host notifies the user if the
    /// spec sets such a field.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unused: Vec<String>,
}

/// A phase of the pipeline.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Phase {
    /// Creates secrets and derives facts.
    Provision,
    /// Creates immutable public files.
    Configure,
    /// Renders files, bindings and fragments of Kubernetes objects.
    Render,
    /// Runs operations.
    Operate,
}

/// A dependency on another role's facts. The host first runs the publishing phase (`from`) of that role. Then it runs the reading phase
/// (`phase`) of this plugin.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Need {
    /// The phase that reads the facts.
    pub phase: Phase,
    /// The role that publishes the facts. Use `stack` for the stack plugin.
    pub role: String,
    /// The phase that publishes the facts.
    pub from: Phase,
    /// Limits the dependency to one subject kind. If absent, it covers all kinds.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    /// Whether the chain may omit that role.
    #[serde(default)]
    pub optional: bool,
}

/// Declares a key, certificate or other data that the host stores for a plugin (a kept item). The plugin creates the item only once.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct KeptSpec {
    /// The item's name. A name that ends in `/` covers a directory tree.
    pub name: String,
    /// The subject kinds that have this item.
    pub kinds: Vec<String>,
    /// Whether the item is secret.
    pub secret: bool,
    /// Whether operations may reissue the item with `Act::Renew`. Typically set for certificates.
    pub renewable: bool,
    /// The roles that may read the item. They must also request it in `takes`, and the user must grant access.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub share: Vec<String>,
}

/// A request for access to another role's secret item.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct SecretRequest {
    /// The role that owns the item.
    pub role: String,
    /// The item's name.
    pub item: String,
    /// The phases in which the plugin reads the item's content. Leave this list empty if the plugin only mounts the item in a container.
    #[serde(default)]
    pub phases: Vec<Phase>,
}

/// A container image that a plugin uses.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Image {
    /// The name that the plugin's code uses to look up this image. If the name equals the name of the main container, the user's `image:`
    /// setting overrides this image.
    pub name: String,
    /// The default image reference. It must have a tag other than `latest`, or a digest.
    pub default: String,
}

/// A port that a plugin's container listens on.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Port {
    /// The port's name: unique within the stack, and at most 15 characters long.
    pub name: String,
    /// The port number inside the pod.
    pub number: u16,
    /// `TCP` (the default) or `UDP`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub protocol: String,
    /// Who connects to the port: `pod` (containers of the same pod), `cluster` (this party's pods in the same cluster),
    /// `peers` (other nodes, including those of other parties) or `clients`.
    pub reach: String,
    /// The port's purpose, such as `rpc`, `p2p`, `console` or `metrics`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub purpose: String,
    /// The only HTTP path that the port serves, such as `/metrics`. Each stack defines what an empty path means.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub path: String,
    /// Other roles whose operations may connect to the port even if it is not open to clients. Use `stack` for the
    /// stack plugin.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub operators: Vec<String>,
}

/// A volume that the host creates for each subject that has a workload.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Volume {
    /// The name that bindings refer to.
    pub name: String,
    /// The default size, such as `10Gi`.
    pub size: String,
    /// `disk` (the default: a PVC that outlives the pod), `scratch` (empty at each start) or `memory`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub medium: String,
    /// The subject kinds that have this volume. If empty, all subjects with a workload have it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub kinds: Vec<String>,
}

/// A day-2 operation, a hook or a probe.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Operation {
    /// The name to pass to `kubectl chain run`.
    pub name: String,
    /// A one-line description.
    pub summary: String,
    /// The kind of subject that the operation acts on. Defaults to `chain`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub kind: String,
    /// The kinds of subject that a chain-wide hook handles, such as `node`. The host runs such a hook once for all subjects of these kinds,
    /// instead of once per subject.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub covers: Vec<String>,
    /// The JSON Schema of the arguments.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub args: Value,
    /// Whether the operation runs without a cluster.
    pub offline: bool,
    /// The event on which the host runs the operation, such as `after-ready` or `status`.
    /// `docs/reference/plugin-operations.md` lists all hooks.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub hook: String,
    /// The containers in which the operation may run commands.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub exec: Vec<String>,
    /// The secret items that the operation may read.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub secrets: Vec<String>,
    /// Selects the subjects whose secrets the operation may read. By default, it may read the secrets of the subject that it runs on, and
    /// of that subject's ancestors and descendants. With the value `chain`, it may read the secrets of every subject.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub secrets_of: String,
    /// An alternative command name, such as `account create`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub alias: String,
    /// For the hook `status`: the headers of the columns that it fills, in order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub columns: Vec<String>,
}

/// The kind of change that an operation makes. The host locks the chain while an operation that makes changes is running.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Changes {
    /// The operation administers the running network, for example with a vote or a restart.
    Network,
    /// The operation changes the chain's spec (`Act::Amend`) or reissues stored items (`Act::Renew`). It may also administer the network.
    /// The host does not start such an operation while another rollout is pending.
    Spec,
}

impl Operation {
    /// The keyword in [`args`](Self::args) that declares [`Changes`].
    pub const CHANGES: &str = "x-chain-changes";

    /// Declares what the operation changes. Queries, consoles and application transactions declare nothing.
    ///
    /// ```
    /// use chain_plugin_sdk::descriptor::{Changes, Operation};
    ///
    /// let vote = Operation::default().changing(Changes::Network);
    /// assert_eq!(vote.args["x-chain-changes"], "network");
    /// assert_eq!(vote.changes(), Some(Changes::Network));
    /// ```
    #[must_use]
    pub fn changing(mut self, changes: impl Into<Option<Changes>>) -> Self {
        if let Some(changes) = changes.into() {
            let mut schema = self.args.as_object().cloned().unwrap_or_default();
            schema.insert(Self::CHANGES.to_owned(), serde_json::json!(changes));
            self.args = schema.into();
        }
        self
    }

    /// Returns the kind of change that the operation declares, if any. An unknown value, which a later SDK version may write, counts as
    /// [`Changes::Network`].
    #[must_use]
    pub fn changes(&self) -> Option<Changes> {
        Some(Changes::deserialize(self.args.get(Self::CHANGES)?).unwrap_or(Changes::Network))
    }
}

/// Higher resource limits for one phase.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Budget {
    /// The sandbox's memory limit in MiB.
    pub memory_mib: u32,
    /// The time limit of one call in seconds.
    pub seconds: u32,
}

/// A file format of another tool.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Format {
    /// The format's name, such as `qubernetes`.
    pub name: String,
    /// File names that identify the format.
    pub detect: Vec<String>,
    /// Patterns that identify the format by a file's content, regardless of the file name. For YAML files, each entry is a space-separated
    /// list of top-level keys. A file matches if it has all of these keys. For other files, write an entry in brackets, such as
    /// `[[services]]`. A file matches if it has that line.
    pub keys: Vec<String>,
    /// Whether `convert.read` supports the format.
    pub read: bool,
    /// Whether `convert.write` supports the format.
    pub write: bool,
}

/// A location where another tool stores companion files, such as keys. The host lists its files for `convert.read`; see
/// [`companion_files`](crate::companion_files).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct CompanionLocation {
    /// Name of the format.
    pub format: String,
    /// JSON pointers into the other tool's config file. Each pointer names a field that may hold the path of this location. The host uses
    /// the first field that has a string value.
    pub named: Vec<String>,
    /// The default path, relative to the directory of the converted file.
    pub usual: String,
}

/// One release of a stack.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Release {
    /// The release's roles, in the order of their containers in a pod.
    pub roles: Vec<Role>,
}

/// A role of a stack, which a plugin implements.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Role {
    /// The role's name, such as `kms`.
    pub name: String,
    /// The default plugin. Empty if there is none.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub default: String,
    /// How many plugins the role takes: `one` (the default), `optional` or `any`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub count: String,
    /// The JSON Schema of the facts that the role publishes, by subject kind.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub facts: BTreeMap<String, Value>,
}

/// A kind of subject that a stack declares.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Kind {
    /// The kind's name, such as `org`.
    pub name: String,
    /// The key under `spec` in `chain.yaml`, such as `orgs`.
    pub key: String,
    /// The name of the command-line flag for this kind, without dashes, such as `orgs`. The flag takes a count or comma-separated names.
    /// If empty, the kind has no flag.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub flag: String,
    /// The name of a spec field that the kind's flag can set. If not empty, the flag also accepts `NAME=VALUE`, and stores `VALUE` in this
    /// field of the subject's spec entry.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub value: String,
    /// One line of help for the flag.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub summary: String,
    /// The pattern for generated subject names, such as `org{1}` or `peer{0}`. The number in braces is the first number to use. Names are
    /// generated when the user gives only a count of subjects. If this pattern is set, users can combine a count on the command line with a
    /// list in `chain.yaml`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub numbered: String,
    /// The parent kind, if subjects of this kind can also be listed inside another kind's spec entry. For example, each organization can
    /// list its own `peers`. A count on the command line then applies to each parent entry, except entries that set the count to 0.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub within: String,
    /// Field values that identify spec entries to ignore when subjects are counted. If the user gives a count on the command line, entries
    /// with these values do not count toward it. A missing field is treated as 0, false or an empty list.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub uncounted: Value,
}

/// A group of workloads with a limit on how many may be unavailable at once.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Rollout {
    /// The group's name, such as `validators`.
    pub name: String,
    /// The subject kinds in the group, in shutdown order. When several kinds stop together, each kind waits until the
    /// pods of the earlier kinds have terminated.
    pub kinds: Vec<String>,
    /// How many members may be unavailable at once: a number, `minority` for (n-1)/2, or `third` for (n-1)/3. The limit
    /// is at least 1. For voters, the result of the hook [`quorum`](crate::quorum) takes precedence.
    pub max_unavailable: String,
}
