//! Completes the words after `kubectl chain run`: the chain, the operation, its subject, and its `NAME=VALUE` arguments.

use chain_plugin_sdk::descriptor::Operation;
use serde_json::Value;

use super::candidates::Candidates;
use super::chains::Chains;
use super::command_line::CommandLine;
use super::plugins::{Plugins, schema_values};
use crate::cli::arguments::positional;
use crate::commands::run::is_internal;
use chain_operate::operate::about;
use chain_render::options::properties;

/// Returns the candidates for the next word. If the cluster did not respond, offers the operations of all stacks.
pub(super) fn candidates(
    line: &CommandLine<'_>,
    plugins: &Plugins<'_>,
    chains: &Chains,
) -> Candidates {
    let plugins = plugins.of_stacks(&chains.stacks());
    let operations = plugins.operations();
    let listed_operations = || {
        operations
            .iter()
            .filter(|operation| !is_internal(operation))
    };
    let find = |name: &str| {
        let mut all = operations.iter().copied();
        all.find(|operation| operation.name == name || operation.alias == name)
    };
    let words = match line.arguments.split_first() {
        Some((first, rest)) if chains.names.contains(first) && find(first).is_none() => rest,
        _ => line.arguments.as_slice(),
    };
    let Some((name, rest)) = words.split_first() else {
        let mut all = Candidates::default();
        for operation in listed_operations() {
            all.add(&operation.name, &operation.summary);
        }
        if line.arguments.is_empty() {
            all.append(chains.names());
        }
        return all;
    };
    if let Some(operation) = find(name) {
        return of_operation(operation, rest, &line.typed, &plugins, chains);
    }
    // A hyphenated name may be typed as two words: `channel join` means `channel-join`.
    let Some((second, rest)) = rest.split_first() else {
        let mut all = Candidates::default();
        for operation in listed_operations() {
            let second = operation.name.strip_prefix(name.as_str());
            if let Some(second) = second.and_then(|suffix| suffix.strip_prefix('-')) {
                all.add(second, &operation.summary);
            }
        }
        return all;
    };
    match find(&format!("{name}-{second}")) {
        Some(operation) => of_operation(operation, rest, &line.typed, &plugins, chains),
        None => Candidates::default(),
    }
}

/// Completes the words after an operation's name: first its target, such as a node, and then its arguments.
fn of_operation(
    operation: &Operation,
    words: &[String],
    typed: &str,
    plugins: &Plugins<'_>,
    chains: &Chains,
) -> Candidates {
    let kind = about(operation);
    let given = match (kind, words.split_first()) {
        ("chain", _) => words,
        (_, Some((_, rest))) => rest,
        (_, None) => return chains.subjects(kind),
    };
    let values = |name: &str, schema: &Value| {
        let mut values = schema_values(schema);
        for kind in plugins.kinds(name) {
            values.append(chains.subjects(kind));
        }
        values
    };
    let all = || properties(&operation.args);
    if let Some((name, value)) = typed.split_once('=') {
        let schema = all().find(|(known, _)| *known == name);
        let values = schema.map(|(_, schema)| values(name, schema));
        let before = format!("{name}={}", listed(value));
        return values.unwrap_or_default().behind(&before);
    }
    let is_given = |name: &str| {
        let mut given = given.iter().filter_map(|word| word.split_once('='));
        given.any(|(key, _)| key == name)
    };
    let mut candidates = Candidates::default();
    for (name, schema) in all().filter(|(name, _)| !is_given(name)) {
        let about = schema.get("description").and_then(Value::as_str);
        candidates.add(format!("{name}="), about.unwrap_or_default());
        // The only required argument may be given without its name.
        if positional(&operation.args) == Some(name.as_str()) && given.is_empty() {
            candidates.append(values(name, schema));
        }
    }
    candidates
}

/// Returns the finished part of a comma-separated list: `a,b,` for `a,b,c`.
pub(super) fn listed(value: &str) -> &str {
    let last = value.rsplit(',').next().unwrap_or(value);
    value.strip_suffix(last).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use clap::CommandFactory as _;

    use super::super::examples::{alone, head, network};
    use super::*;
    use crate::app::Cli;
    use chain_runtime::Catalog;

    /// Returns the completion output for the last word of a `kubectl chain run` command line.
    fn answer(line: &str, chains: &Chains) -> String {
        let catalog = Catalog::built_in().unwrap();
        let program = Cli::command();
        let words: Vec<OsString> = line.split(' ').map(OsString::from).collect();
        let line = CommandLine::read(&program, &words);
        candidates(&line, &Plugins::of(&catalog, None), chains).answer(&line.typed)
    }

    /// Returns the offered values without their descriptions.
    fn offered(line: &str, chains: &Chains) -> Vec<String> {
        let answer = answer(line, chains);
        let lines = answer.lines().filter(|line| !line.starts_with(':'));
        let values = lines.filter_map(|line| line.split('\t').next());
        values.map(ToOwned::to_owned).collect()
    }

    #[test]
    fn an_operation_of_the_chain_then_its_subject_then_its_arguments() {
        let network = network();
        let all = offered("run ", &network);
        assert!(all.contains(&"channel-fetch".to_owned()), "{all:?}");
        assert!(all.contains(&"net".to_owned()), "the chain may stand first");
        assert!(!all.contains(&"add-validator".to_owned()), "{all:?}");
        assert_eq!(offered("run channel-fetch ", &network), ["trade"]);
        assert_eq!(offered("run net channel-fetch t", &network), ["trade"]);
        assert_eq!(
            offered("run channel-fetch trade ", &network),
            ["block=", "json="]
        );
        assert_eq!(
            answer("run channel-fetch trade block=1 ", &network),
            "json=\twrite the block as fully decoded JSON\n:6\n"
        );
        assert_eq!(
            offered("run channel-fetch trade json=t", &network),
            ["json=true"]
        );
    }

    #[test]
    fn two_words_are_a_name_too() {
        let network = network();
        assert!(offered("run channel ", &network).contains(&"fetch".to_owned()));
        assert_eq!(offered("run channel fetch ", &network), ["trade"]);
        assert!(offered("run nothing ", &network).is_empty());
    }

    #[test]
    fn values_are_those_whom_the_argument_is_about() {
        let network = network();
        assert_eq!(
            offered("run anchor-set trade org=", &network),
            ["org=ord", "org=org1"]
        );
        assert_eq!(
            offered("run anchor-set trade peers=a,p", &network),
            ["peers=a,peer0.org1"]
        );
        let nodes = [("chain", "", false), ("node/node0", "chain", true)];
        let quorum = alone(head("q", "quorum", &nodes));
        let all = offered("run remove-validator ", &quorum);
        assert!(all.contains(&"node0".to_owned()), "{all:?}");
        assert!(all.contains(&"validator=".to_owned()), "{all:?}");
    }

    #[test]
    fn a_list_is_finished_up_to_its_last_comma() {
        assert_eq!(listed("a,b,c"), "a,b,");
        assert_eq!(listed("a,"), "a,");
        assert_eq!(listed("a"), "");
        assert_eq!(listed(""), "");
    }
}
