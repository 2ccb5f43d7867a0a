//! The groups in which help and the reference list the commands.

use clap::Command;

const GROUPS: [(&str, &[&str]); 7] = [
    (
        "Basic commands",
        &["create", "connect", "get", "delete", "explain"],
    ),
    (
        "Change commands",
        &[
            "apply", "diff", "set", "scale", "history", "rollback", "wait",
        ],
    ),
    (
        "Operation commands",
        &["run", "stop", "start", "restart", "reset"],
    ),
    (
        "Monitoring commands",
        &[
            "status",
            "describe",
            "events",
            "dashboard",
            "graph",
            "metrics",
        ],
    ),
    (
        "Troubleshooting commands",
        &[
            "test",
            "doctor",
            "report",
            "logs",
            "exec",
            "port-forward",
            "cp",
        ],
    ),
    (
        "Recovery commands",
        &["backup", "restore", "clone", "repair", "rotate"],
    ),
    (
        "Multi-party and migration commands",
        &["export", "join", "convert", "take-over"],
    ),
];

/// Returns the visible subcommands of `root`, grouped under their titles. The last group holds all remaining subcommands.
pub fn grouped(root: &Command) -> Vec<(&'static str, Vec<&Command>)> {
    let members = |names: &[&str]| -> Vec<&Command> {
        let found = names.iter().filter_map(|name| root.find_subcommand(name));
        found.collect()
    };
    let mut groups = Vec::from(GROUPS.map(|(title, names)| (title, members(names))));
    let is_listed = |name: &str| GROUPS.iter().any(|(_, names)| names.contains(&name));
    let others = root
        .get_subcommands()
        .filter(|command| !command.is_hide_set() && !is_listed(command.get_name()));
    groups.push(("Other commands", others.collect()));
    groups
}
