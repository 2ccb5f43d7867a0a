//! Completes positional arguments and flag values. Picks the source of the candidates: clap, the plugins, the kubeconfig or the
//! cluster.

use clap::builder::Str;
use clap::{Arg, ValueHint};

use super::candidates::{Candidates, Files};
use super::chains::Chains;
use super::command_line::CommandLine;
use super::operations::{self, listed};
use super::plugins::{self, Plugins};
use super::{kubeconfig, live};
use crate::cli::CHAIN_FLAG;

/// Returns the candidates for the last word, which is a value of `arg`.
pub(super) fn candidates(arg: &Arg, line: &CommandLine<'_>, plugins: &Plugins<'_>) -> Candidates {
    let mut possible = Candidates::default();
    if !arg.get_action().takes_values() {
        return possible;
    }
    for value in arg.get_possible_values() {
        if !value.is_hide_set() {
            let about = value.get_help().map(ToString::to_string);
            possible.add(value.get_name(), about.unwrap_or_default());
        }
    }
    if possible != Candidates::default() {
        return possible;
    }
    let command = line.command.get_name();
    let id = arg.get_id().as_str();
    if let Some(flag) = id.strip_prefix("spec:") {
        let mut values = plugins.flag(flag);
        if ["apply", "diff"].contains(&command) {
            values.append(entries(flag, plugins, line));
        }
        return values;
    }
    match (command, id) {
        (_, "stack") => plugins.stacks(),
        (_, "release") => plugins.releases(),
        (_, "role") => plugins.roles(),
        (_, "plugin") => plugins.names(),
        (_, "installed") => plugins.outside().without(&line.arguments),
        (_, "accept_plugin") => plugins.outside(),
        ("install", "source") => plugins::indexed(),
        (_, "index") => plugins::indexes(),
        ("add", "place") => Candidates::files(Files::Folders),
        ("grant", "permission") => {
            let plugin = line.arguments.first().map_or("", String::as_str);
            plugins.permissions(plugin)
        }
        ("convert", "from") => plugins.formats(|format| format.read),
        ("export", "output") => plugins.formats(|format| format.write),
        (_, "expose_type") => {
            let mut types = Candidates::default();
            for name in ["ClusterIP", "LoadBalancer", "NodePort"] {
                types.add(name, "");
            }
            types
        }
        _ => named(command, id, line, plugins).unwrap_or_else(|| files(arg)),
    }
}

/// Returns names from the kubeconfig or the cluster, or `None` if the argument takes no such name.
fn named(
    command: &str,
    id: &str,
    line: &CommandLine<'_>,
    plugins: &Plugins<'_>,
) -> Option<Candidates> {
    let flags = live::connect_flags(line);
    let flags = || flags.as_ref();
    let chains = || {
        flags()
            .map(|flags| live::chains(flags, line))
            .unwrap_or_default()
    };
    let objects =
        |group: &str, kind: &str| flags().map(|flags| live::object_names(flags, group, kind));
    let config = || flags().map(kubeconfig::read).unwrap_or_default();
    Some(match (command, id) {
        ("create" | "apply" | "backup" | "delete" | "diff" | "images" | "rollback", "name")
        | (_, "chain" | CHAIN_FLAG) => flags().map(live::chain_names).unwrap_or_default(),
        ("rotate", "owner") => chains().nodes(),
        ("logs" | "start" | "stop" | "restart" | "repair" | "events" | "take-over", "nodes") => {
            let chains = chains();
            let mut nodes = chains.nodes();
            if line.arguments.is_empty() {
                nodes.append(chains.names());
            }
            nodes.without(&line.arguments)
        }
        ("exec", "nodes") => one_node(&chains(), &line.arguments),
        ("port-forward", "words") => {
            let chains = chains();
            let node = one_node(&chains, &line.arguments);
            if node == Candidates::default() && !line.arguments.is_empty() {
                plugins.of_stacks(&chains.stacks()).ports()
            } else {
                node
            }
        }
        ("cp", "source" | "destination") => {
            let mut sides = Candidates::files(Files::Any);
            sides.append(chains().nodes().followed_by(":"));
            sides
        }
        ("image", "images") => {
            let chains = chains();
            let mut images = plugins.of_stacks(&chains.stacks()).images();
            if line.arguments.is_empty() {
                images.append(chains.names());
            }
            images
        }
        ("logs" | "exec" | "cp", "container") => plugins.of_stacks(&chains().stacks()).containers(),
        ("run", "operation" | "args") => operations::candidates(line, plugins, &chains()),
        (_, "context") => kubeconfig::contexts(&config()),
        (_, "cluster") => kubeconfig::clusters(&config()),
        ("connect", "user") => return None,
        (_, "user" | "kube_user") => kubeconfig::users(&config()),
        (_, "namespace") => {
            let mut names = objects("", "Namespace").unwrap_or_default();
            if let Some(flags) = flags() {
                names.append(kubeconfig::namespaces(&config(), flags));
            }
            names
        }
        (_, "storage_class") => objects("storage.k8s.io", "StorageClass").unwrap_or_default(),
        _ => return None,
    })
}

/// Completes a command that takes one node, optionally preceded by its chain. Offers nothing once the node is given.
fn one_node(chains: &Chains, given: &[String]) -> Candidates {
    let mut nodes = chains.nodes();
    match given {
        [] => nodes.append(chains.names()),
        [first] if chains.names.contains(first) => {}
        _ => return Candidates::default(),
    }
    nodes
}

/// Returns the names that the chain already has for a list flag, such as the names of its channels.
fn entries(flag: &str, plugins: &Plugins<'_>, line: &CommandLine<'_>) -> Candidates {
    let mut entries = Candidates::default();
    let kinds = plugins.kinds(flag);
    let flags = live::connect_flags(line).filter(|_| !kinds.is_empty());
    let Some(flags) = flags else {
        return entries;
    };
    let chains = live::chains(&flags, line);
    for kind in kinds {
        entries.append(chains.subjects(kind));
    }
    entries.behind(listed(&line.typed))
}

/// Selects the files that the shell offers for `arg`.
fn files(arg: &Arg) -> Candidates {
    let names = arg.get_value_names().unwrap_or_default();
    let name = names.first().map_or("", Str::as_str);
    Candidates::files(if chain_runtime::is_file_name(name) {
        Files::Plugins
    } else if arg.get_value_hint() != ValueHint::AnyPath {
        Files::None
    } else if name == "DIR" {
        Files::Folders
    } else {
        Files::Any
    })
}

#[cfg(test)]
mod tests {
    use super::super::examples::network;
    use super::*;

    #[test]
    fn a_command_about_one_node_is_offered_one() {
        let network = network();
        let offered = |given: &[&str]| {
            let given: Vec<String> = given.iter().map(ToString::to_string).collect();
            let nodes = one_node(&network, &given);
            let values: Vec<String> = nodes.values().iter().map(ToString::to_string).collect();
            values.join(" ")
        };
        let nodes = "orderer0.ord org/ord org/org1 peer0.org1";
        assert_eq!(offered(&[]), format!("net {nodes}"));
        assert_eq!(offered(&["net"]), nodes);
        assert_eq!(offered(&["peer0.org1"]), "");
        assert_eq!(offered(&["net", "peer0.org1"]), "");
    }
}
