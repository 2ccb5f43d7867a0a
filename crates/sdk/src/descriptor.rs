//! The descriptor: what a plugin declares about itself. The host reads it as JSON, without running the plugin.
//!
//! A host ignores keys that it does not know, so a field may be added in any release. Every field has a default, so the
//! shortest descriptor is a name, a stack and a role.

use std::collections::BTreeMap;

use serde::{Deserialize, Serialize};
use serde_json::Value;

/// What a plugin is, what it needs and what it makes. `kubectl chain plugin build` copies it into the section `chain:descriptor`
/// of the component.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Descriptor {
    /// Name by which the user picks it, e.g. `kms_sm`: lower case letters, digits and `_`.
    pub name: String,
    /// Other names for it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub aliases: Vec<String>,
    /// Version of the plugin itself.
    pub version: String,
    /// One line for `plugin list`.
    pub summary: String,
    /// SPDX expression.
    pub license: String,
    /// Stack that it belongs to; for a stack plugin, the name of the stack.
    pub stack: String,
    /// Role that it fills; "" for the stack itself.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub role: String,
    /// Releases of the stack that it works with. A chain has one release, and each of its plugins must list it here.
    pub series: Vec<String>,
    /// JSON schema of its options: an object with `properties`, besides `x-chain-secret`, `x-chain-fixed`,
    /// `x-chain-scope` and `format: file` in each.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub options: Value,
    /// For `provision`, `configure` and `render`: the kinds of subjects for which the plugin is called in that phase.
    pub on: BTreeMap<Phase, Vec<String>>,
    /// Facts of other plugins that it reads; the host makes those first.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub needs: Vec<Need>,
    /// Items that it keeps. A later version of the plugin may add some, and must not remove or change any.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub kept: Vec<KeptSpec>,
    /// Secret items of other roles that it asks for.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub takes: Vec<Take>,
    /// Its main container: gets resources and probes from the user's file, and is the one that `logs` shows first.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub container: String,
    /// Images, by the name under which they arrive in a call; each can be set by the user.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub images: Vec<Image>,
    /// Ports that its containers listen on.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub ports: Vec<Port>,
    /// Volumes that the host makes for each subject with a workload.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub volumes: Vec<Volume>,
    /// What its main container asks for when the user says nothing: a Kubernetes `resources` object.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub resources: Value,
    /// Day-2 work, hooks and probes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub operations: Vec<Operation>,
    /// Permissions that it asks the user for, e.g. `root`, `hostPath`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub permissions: Vec<String>,
    /// Larger limits of time and memory, by phase. The user grants them like permissions.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub budget: BTreeMap<Phase, Budget>,
    /// Other tools' files that `convert` reads or writes.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub formats: Vec<Format>,
    /// Places where tools keep further files that belong to those of `formats`.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub beside: Vec<Beside>,
    /// One line that whoever creates a chain with the plugin, or looks at one, should read: that nobody maintains its program any
    /// more, for instance.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub notice: String,
    /// Stacks only: releases by name.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub releases: BTreeMap<String, Release>,
    /// Stacks only: other stacks whose plugins fill the roles of this one, too, by name; each with the series of those plugins that
    /// fit. Such a stack has roles and facts in common with the other, and defaults of its own.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub extends: BTreeMap<String, Vec<String>>,
    /// Stacks only: the release of a chain when the user names none.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub default_release: String,
    /// Stacks only: by release, those that a chain of it may take by `apply`. Nodes are then replaced one by one; what else an
    /// upgrade needs is for an operation.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub upgrades: BTreeMap<String, Vec<String>>,
    /// Stacks only: kinds of subjects besides `chain` and `node`. An entry for `node` itself adds settings to that kind.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub kinds: Vec<Kind>,
    /// Stacks only: kinds of subjects, such as `node`, whose names must be DNS labels. The host converts names in other scripts
    /// to ASCII before the stack sees them, and tells the user.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub labels: Vec<String>,
    /// Stacks only: by kind, keys of a subject's entry in the user's file that cannot change once the subject exists. When the
    /// file has another value later, the user is told, and the old value stays.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub fixed: BTreeMap<String, Vec<String>>,
    /// Stacks only: groups of workloads of which only some may be down at once.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub rollout: Vec<Rollout>,
    /// Stacks only: keys of `nodes`, `expose` and `clusters` in the user's file that this stack does not use. The user is told
    /// when the file has one.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unused: Vec<String>,
}

/// A phase of the pipeline.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "lowercase")]
pub enum Phase {
    /// Makes secrets, and derives facts.
    Provision,
    /// Makes public results that never change.
    Configure,
    /// Makes files, bindings and parts of Kubernetes objects.
    Render,
    /// Runs operations.
    Operate,
}

/// Facts of another role that a plugin reads: those that `role` gives in the phase `from` are made before the plugin is called
/// in `phase`.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Need {
    /// The phase that needs it.
    pub phase: Phase,
    /// The role that gives it; `stack` for the stack plugin.
    pub role: String,
    /// The phase that gives it.
    pub from: Phase,
    /// Only facts about this kind of subject; any when absent.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub kind: Option<String>,
    /// Whether the chain may also have no plugin in that role.
    #[serde(default)]
    pub optional: bool,
}

/// An item that a plugin keeps, such as a key or a certificate: made once, and stored by the host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct KeptSpec {
    /// Its name; one that ends in `/` covers a tree.
    pub name: String,
    /// Kinds of subjects that it is about.
    pub kinds: Vec<String>,
    /// Whether it is a secret.
    pub secret: bool,
    /// Whether operations may have it made again (`Act::Renew`), such as a certificate.
    pub renewable: bool,
    /// Roles that may read it, if they ask for it under `takes` and the user grants it.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub share: Vec<String>,
}

/// A secret item of another role that a plugin asks for.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Take {
    /// The role that keeps it.
    pub role: String,
    /// The item's name.
    pub item: String,
    /// Phases in which the plugin reads the bytes. To bind the item into a container, none is needed.
    #[serde(default)]
    pub phases: Vec<Phase>,
}

/// An image of a plugin.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase")]
pub struct Image {
    /// Name under which it arrives in a call; the one named like the container is the user's `image:`.
    pub name: String,
    /// What is used when the user says nothing: tagged, never `latest`.
    pub default: String,
}

/// A port of a plugin.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Port {
    /// Unique within the stack, at most 15 characters.
    pub name: String,
    /// Number inside the pod.
    pub number: u16,
    /// `TCP` or `UDP`; TCP when empty.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub protocol: String,
    /// Who must reach it: `pod` (containers of the same pod), `cluster` (other pods of the same party, in its cluster), `peers`
    /// (other nodes, those of other parties too) or `clients`.
    pub reach: String,
    /// What it is for: `rpc`, `p2p`, `console`, `metrics`, ...
    #[serde(skip_serializing_if = "String::is_empty")]
    pub purpose: String,
    /// For HTTP: the one path at which it answers, such as `/metrics`. What an empty one means is up to the stack.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub path: String,
    /// Roles whose operations may connect to it, besides those of the plugin itself, when it is not open to clients; `stack` for
    /// the stack plugin.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub operators: Vec<String>,
}

/// A volume that the host makes for each subject with a workload.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Volume {
    /// Name by which bindings refer to it.
    pub name: String,
    /// Size when the user names none, e.g. `10Gi`.
    pub size: String,
    /// `disk` (a claim that outlives the pod), `scratch` (empty at each start) or `memory`; disk when empty.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub medium: String,
    /// Kinds of subjects that have it; all with a workload when empty.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub kinds: Vec<String>,
}

/// Day-2 work, a hook or a probe.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Operation {
    /// Name after `kubectl chain run`.
    pub name: String,
    /// One line of help.
    pub summary: String,
    /// Kind of subject that it is about: `chain` unless said otherwise.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub kind: String,
    /// For a hook about the chain: kinds of subjects that one run handles together. It runs once, however many of them have to be
    /// handled.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub covers: Vec<String>,
    /// JSON schema of its arguments.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub args: Value,
    /// Runs without a cluster.
    pub offline: bool,
    /// When the host runs it by itself: `before-add`, `after-ready`, `before-change`, `before-remove`, `before-restart`, `gate`,
    /// `ready`, `quorum`, `metrics`, `observe`, `status`, `health`, `backup` or `repair`. See `docs/plugin-operations.md`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub hook: String,
    /// Containers in which its steps may run programs.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub exec: Vec<String>,
    /// Secret items that it may read.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub secrets: Vec<String>,
    /// Whose secrets those are: those of its subject, the subject's ancestors and its descendants; or with `chain`, those of every
    /// subject.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub secrets_of: String,
    /// Another way to type it, e.g. `account create`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub alias: String,
    /// For the hook `status`: headers of the columns that it fills, in order.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub columns: Vec<String>,
}

/// Larger limits for one phase.
#[derive(Debug, Clone, Copy, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Budget {
    /// Memory of the sandbox in MiB.
    pub memory_mib: u32,
    /// Wall time of one call in seconds.
    pub seconds: u32,
}

/// Another tool's file.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Format {
    /// Name, e.g. `qubernetes`.
    pub name: String,
    /// File names by which it is recognised.
    pub detect: Vec<String>,
    /// Top-level keys by which it is recognised whatever its name. Each entry is a list of keys, separated by spaces; a file
    /// matches when it has all keys of one entry. For files that are not YAML, an entry in brackets, such as `[[services]]`, matches
    /// a line.
    pub keys: Vec<String>,
    /// `convert.read` understands it.
    pub read: bool,
    /// `convert.write` produces it.
    pub write: bool,
}

/// A place in which another tool keeps further files, such as keys, that belong to a file which `convert.read` understands. The
/// host lists them for the plugin, see [`beside`](crate::beside).
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Beside {
    /// Name of the format.
    pub format: String,
    /// JSON pointers to the fields of the file that may hold the path of the place; the first that is a text counts.
    pub named: Vec<String>,
    /// The path when none of these fields is set, relative to the folder of the file.
    pub usual: String,
}

/// One release of a stack: which roles there are.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Release {
    /// In the order in which their containers stand in a pod.
    pub roles: Vec<Role>,
}

/// A role of a stack, which a plugin fills.
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Role {
    /// Name, e.g. `kms`.
    pub name: String,
    /// The plugin that fills it when the user says nothing; "" for none.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub default: String,
    /// How many plugins may fill it: `one` (the default), `optional`, `any`.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub count: String,
    /// JSON schema of the facts it gives, by kind of subject.
    #[serde(skip_serializing_if = "BTreeMap::is_empty")]
    pub facts: BTreeMap<String, Value>,
}

/// A kind of subject that a stack declares.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Kind {
    /// Name, e.g. `org`.
    pub name: String,
    /// Key under `spec` in the user's file, e.g. `orgs`.
    pub key: String,
    /// Flag that takes how many (or a comma list of names), without dashes, e.g. `orgs`; "" for none.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub flag: String,
    /// When the flag also takes `NAME=VALUE`: the key of the subject's entry that gets the value; "" for names alone.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub value: String,
    /// One line of help for the flag.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub summary: String,
    /// How subjects are named when the user gives a number of them, with the number of the first in braces: `org{1}`, `peer{0}`.
    /// When it is set, a number on the command line can be combined with a list in the user's file.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub numbered: String,
    /// Another kind whose entries in the user's file may have the same `key`, such as `peers` of an organisation. A number on the
    /// command line then applies to each of these entries, except where the entry has 0.
    #[serde(skip_serializing_if = "String::is_empty")]
    pub within: String,
    /// A number on the command line does not count entries that have these values. A missing key is the same as 0, false or an
    /// empty list.
    #[serde(skip_serializing_if = "Value::is_null")]
    pub uncounted: Value,
}

/// Workloads of which only some may be down at once.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "camelCase", default)]
pub struct Rollout {
    /// Name of the group, e.g. `validators`.
    pub name: String,
    /// Kinds of subjects in it, in the order in which they stop: when several of them stop together, each waits until the pods of
    /// those before it are gone.
    pub kinds: Vec<String>,
    /// How many may be down at once: a number, or `minority` for (n-1)/2, `third` for (n-1)/3; at least 1. For members that a hook
    /// [`quorum`](crate::quorum) names as voters, its answer counts instead.
    pub max_unavailable: String,
}
