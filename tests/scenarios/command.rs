//! Defines the allowed effects of a command line: the settings that it changes, and the pods that it may touch.

use super::snapshot::{BAD_IMAGE, Snapshot};

/// How much of a chain a command may change. The variants are ordered from least to most.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub enum Scope {
    /// The command changes nothing and takes no lock.
    Query,
    /// The command may affect running pods. It must not change a pod template, or the plugin builds that the chain uses.
    Pods,
    /// The command changes only its own part of the spec.
    Amendment,
    /// The command may change anything. It may also roll out a revision that failed earlier, or pods that a newer binary renders
    /// differently.
    Rollout,
}

/// A command line without `kubectl chain`, the chain's name and the namespace.
#[derive(Clone, PartialEq, Eq)]
pub struct Command(pub String);

impl Command {
    pub fn words(&self) -> Vec<&str> {
        self.0.split_whitespace().collect()
    }

    pub fn verb(&self) -> &str {
        self.words()[0]
    }

    pub fn has(&self, word: &str) -> bool {
        self.words().contains(&word)
    }

    pub fn names(&self, node: &str) -> bool {
        self.has(node) || self.has("--all")
    }

    pub fn scope(&self) -> Scope {
        match self.words()[..] {
            _ if self.0.contains("--dry-run") => Scope::Query,
            ["doctor", ..] if self.has("--fix") => Scope::Amendment,
            [
                "doctor" | "status" | "diff" | "logs" | "events" | "describe" | "history" | "get"
                | "test",
                ..,
            ]
            | ["run", "status" | "channel-list", ..] => Scope::Query,
            ["apply" | "rollback" | "restore" | "delete", ..] => Scope::Rollout,
            [
                "create" | "scale" | "set" | "join" | "connect" | "rotate",
                ..,
            ]
            | ["run", "identity-issue" | "cert-renew", ..]
            | ["run-schedule", "renew", ..] => Scope::Amendment,
            _ => Scope::Pods,
        }
    }

    /// Returns the settings and values that this command sets if it succeeds. The setting names are the same as in [`Snapshot::settings`].
    /// An empty value means that the setting must be absent afterward.
    pub fn sets(&self, chain: &Snapshot) -> Vec<(String, &str)> {
        match self.words()[..] {
            _ if self.scope() == Scope::Query => Vec::new(),
            ["set", "image", assignment, ..] => {
                let (role, image) = assignment.split_once('=').unwrap();
                vec![(format!("image {role}"), image)]
            }
            ["scale" | "apply", flag @ ("--nodes" | "--peers"), count, ..] => {
                vec![(flag.replace("--", "count "), count)]
            }
            ["run", "identity-issue", name, ..] => vec![(name.replace("name=", "user "), "yes")],
            [verb @ ("stop" | "start" | "repair" | "rotate"), ..] => {
                let value = if verb == "stop" { "yes" } else { "" };
                let nodes = chain.nodes().filter(|node| self.names(node));
                nodes
                    .map(|node| (format!("stopped {node}"), value))
                    .collect()
            }
            _ => Vec::new(),
        }
    }

    /// Returns whether the command may change the pod template of `node`.
    pub fn configures(&self, node: &str) -> bool {
        match self.words()[..] {
            _ if self.scope() == Scope::Query => false,
            _ if self.scope() == Scope::Rollout => true,
            ["set", "image", role, ..] if role.starts_with("peer=") => node.starts_with("peer"),
            ["set", ..] => node.starts_with("node"),
            ["scale" | "join", ..] => !node.starts_with("orderer"),
            ["run", "cert-renew", ..] => true,
            // Rotating one node's key may change every node, because each node lists the public keys of the other nodes.
            ["rotate", name, ..] if name.starts_with("node") => node.starts_with("node"),
            ["rotate", name, ..] => node.ends_with(name.trim_start_matches("Admin@")),
            _ => false,
        }
    }

    /// Returns whether the command may delete a node's pod without changing the node's pod template.
    pub fn interrupts(&self, node: &str) -> bool {
        match self.verb() {
            "stop" | "restart" | "repair" | "rotate" => self.names(node) || self.has("--rebalance"),
            _ => self.has("backup"),
        }
    }

    /// Returns whether the user explicitly accepts an outage. On a network with other parties, that requires a flag.
    pub fn may_break_quorum(&self, is_shared: bool) -> bool {
        let stops_all = self.verb() == "delete" || (self.verb() == "stop" && self.has("--all"));
        (stops_all && !is_shared) || self.has("--allow-quorum-loss") || self.has("--consistent")
    }

    /// Returns whether the command may fail even if the chain is healthy, up to date and fully running.
    pub fn may_fail(&self, chain: &Snapshot) -> bool {
        let nodes = chain.settings()["count nodes"].parse::<u64>().ok();
        let removes_voter =
            |(key, count): &(String, &str)| key == "count nodes" && count.parse().ok() < nodes;
        self.0.contains(BAD_IMAGE)
            || self.has("--timeout")
            || self.has("--remove")
            || (self.verb() == "rotate"
                && chain.facts[format!("node/{}", self.words()[1])]["client"]["externalKeys"]
                    .is_object())
            || (self.verb() == "rotate" && (self.has("org1") || self.has("account")))
            || self.verb() == "rollback"
            || self.sets(chain).iter().any(removes_voter)
            || (self.has("node4") && !chain.has_replica("node4"))
    }
}
