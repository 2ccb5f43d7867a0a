//! End-to-end tests of the command line on a real control plane, from `create` to `delete --purge`.

mod action;
mod addon_features;
mod addons;
mod completion;
mod connect;
mod connections;
mod crash;
mod derived;
mod exit_status;
mod first_failures;
mod gitops;
mod habits;
mod history;
mod inheritance;
mod lifecycle;
mod limits;
mod logging;
mod markers;
mod meant;
mod operations;
mod outside_plugins;
mod platform;
mod plugin_defaults;
mod plugin_versions;
mod ports;
mod profile;
mod race;
mod readme;
mod refusal;
mod remembered;
mod report;
mod rights;
mod rollback;
mod runner_k8s;
mod status;
mod stored_plugins;
mod targets;
mod template_stacks;
mod touch;
mod tunnels;

use std::collections::BTreeMap;
use std::path::PathBuf;
use std::process::Output;

use assert_cmd::Command;
use chain_cluster::Connection;
use chain_cluster::object_api::ApiKind;
use chain_cluster::request::ListQuery;
use serde_json::Value;

use plane::{plane, wait_until_gone};

use crate::support::guests;
use crate::support::hints;
use crate::support::launcher;
use crate::support::plane;

/// Runs the program in one namespace of the control plane, with its own home directory.
pub struct Tool {
    namespace: String,
    home: tempfile::TempDir,
}

impl Tool {
    pub fn new(namespace: &str) -> Self {
        Self {
            namespace: namespace.to_owned(),
            home: tempfile::tempdir().unwrap(),
        }
    }

    pub fn command(&self, line: &str) -> Command {
        let mut command = launcher::command(self.home.path());
        command
            .args(line.split_whitespace())
            .args(["-n", &self.namespace])
            .env("KUBECONFIG", &plane().kubeconfig)
            .timeout(std::time::Duration::from_mins(2));
        command
    }

    /// Runs a command and returns its stdout. Panics with the full output if the command fails.
    pub fn run(&self, line: &str) -> String {
        let output = self.output(line);
        assert!(
            output.status.success(),
            "{line}\n{}\n{}",
            text(&output.stdout),
            text(&output.stderr)
        );
        text(&output.stdout)
    }

    /// Runs a command and returns its stderr. Panics unless the command exits with `code`.
    pub fn fails(&self, line: &str, code: i32) -> String {
        let output = self.output(line);
        let said = format!("{}{}", text(&output.stdout), text(&output.stderr));
        assert_eq!(output.status.code(), Some(code), "{line}\n{said}");
        text(&output.stderr)
    }

    pub fn output(&self, line: &str) -> Output {
        let output = self.command(line).output().unwrap();
        hints::check(line, &output);
        output
    }

    pub fn path(&self, name: &str) -> PathBuf {
        self.home.path().join(name)
    }
}

pub fn text(bytes: &[u8]) -> String {
    String::from_utf8_lossy(bytes).into_owned()
}

/// Lists all objects of a kind in the namespace of `connection`.
pub async fn list(connection: &Connection, group: &str, kind: &str) -> Vec<Value> {
    let kind = ApiKind::known(group, kind).unwrap();
    connection
        .list(&kind, &connection.namespace, ListQuery::default())
        .await
        .unwrap()
}

/// Returns the objects of a kind that have a chain label, by name.
pub async fn of_chain(connection: &Connection, group: &str, kind: &str) -> BTreeMap<String, Value> {
    list(connection, group, kind)
        .await
        .into_iter()
        .filter(|object| {
            object
                .pointer("/metadata/labels/chain.dev~1chain")
                .is_some()
        })
        .map(|object| {
            (
                object["metadata"]["name"].as_str().unwrap().to_owned(),
                object,
            )
        })
        .collect()
}

/// Returns the UIDs of the chain's objects of a kind, by name.
pub async fn uids(connection: &Connection, group: &str, kind: &str) -> BTreeMap<String, String> {
    of_chain(connection, group, kind)
        .await
        .into_iter()
        .map(|(name, object)| (name, object["metadata"]["uid"].as_str().unwrap().to_owned()))
        .collect()
}
