//! The structure of `--help`, and the commands `explain` and `options`.

use chain_rehearsal::TextAssertions as _;
use chain_runtime::Catalog;
use kubectl_chain::app;

use super::Place;

#[track_caller]
fn assert_contains(text: &str, parts: &[&str]) {
    for part in parts {
        assert!(text.contains(part), "`{part}` is missing from\n{text}");
    }
}

#[track_caller]
fn assert_fits(text: &str) {
    let wide = text.lines().find(|line| line.chars().count() > 80);
    assert_eq!(wide, None, "{text}");
}

/// Returns the first words of the indented lines.
fn terms(text: &str) -> Vec<&str> {
    let entries = text.lines().filter_map(|line| line.strip_prefix("  "));
    entries
        .filter_map(|entry| entry.split(' ').next())
        .collect()
}

#[test]
fn help_without_a_stack_is_short_and_starts_with_examples() {
    let place = Place::new();
    for verb in ["create", "apply", "diff", "join"] {
        let help = place.run(&format!("{verb} --help"));
        assert!(help.lines().count() <= 80, "{help}");
        assert!(help.find("Examples:").unwrap() < help.find("Usage:").unwrap());
        assert_contains(&help, &["--nodes <N>", "--force-conflicts", "\n  evm "]);
        help.assert_lacks("--super-admin");
        assert_eq!(help.matches("\nOptions:\n").count(), 1, "{help}");
        for line in ["help VERB", "VERB -h", "-n get VERB --nodes 4 --help"] {
            assert_eq!(place.run(&line.replace("VERB", verb)), help, "{line}");
        }
    }
}

#[test]
fn help_with_a_stack_adds_only_the_flags_of_that_stack() {
    let place = Place::new();
    for line in ["create --stack evm --help", "apply --help --stack=evm"] {
        let help = place.run(line);
        assert_contains(&help, &["--client <PLUGIN>", "--seed-image <IMAGE>"]);
        help.assert_lacks("--orgs <");
        assert_fits(&help);
    }
}

#[test]
fn every_command_is_in_one_group_and_global_flags_are_listed_once() {
    let place = Place::new();
    let overview = place.run("--help");
    assert_contains(&overview, &["\nBasic commands:\n  create "]);
    assert_fits(&overview);
    assert!(!terms(&overview).contains(&"manual"));
    let root = app::command(&Catalog::default());
    for command in root
        .get_subcommands()
        .filter(|command| !command.is_hide_set())
    {
        let name = command.get_name();
        let listed = terms(&overview).into_iter().filter(|term| *term == name);
        assert_eq!(listed.count(), 1, "{name}");
        let nested = command.get_subcommands();
        let nested = nested.map(|subcommand| format!("{name} {}", subcommand.get_name()));
        for path in nested.chain([name.to_owned()]) {
            let help = place.run(&format!("{path} --help"));
            let usage = format!("Usage: kubectl chain {path}");
            assert_contains(&help, &[&usage, "Examples:", "kubectl chain options"]);
            help.assert_lacks("--tls-server-name");
            assert_fits(&help);
        }
    }
    let options = place.run("options");
    assert_contains(&options, &["--tls-server-name", "--namespace", "--color"]);
    let bare = place.command("").output().unwrap();
    assert_eq!(bare.status.code(), Some(2));
    assert_eq!(String::from_utf8(bare.stderr).unwrap(), overview);
}

#[test]
fn completion_and_man_pages_keep_the_flags_that_help_omits() {
    let place = Place::new();
    place.run("manual man");
    let page = std::fs::read_to_string(place.path().join("man/kubectl-chain-create.1")).unwrap();
    let completed = place.run("__complete create --");
    for flag in ["--super-admin", "--seed-image", "--tls-server-name"] {
        assert_contains(&completed, &[flag]);
        assert_contains(&page, &[&flag.replace('-', "\\-")]);
    }
}

#[test]
fn explain_describes_stacks_roles_options_and_keys() {
    let place = Place::new();
    let explain = |path: &str| place.run(&format!("explain {path}"));
    assert_contains(&explain(""), &["\n  evm ", "\n  fabric "]);
    assert_contains(&explain("fabric"), &["  orgs <", "  state-db <plugin>"]);
    assert_contains(&explain("evm.client"), &["DEFAULT:  besu", "\n  goquorum "]);
    let option = explain("evm.consensus.blockPeriod");
    let key = "spec.services.consensus.options.blockPeriod";
    assert_contains(&option, &["--consensus-block-period", key, "qbft"]);
    assert_eq!(explain("evm.consensus.block-period"), option);
    assert_eq!(explain("evm.consensus-block-period"), option);
    assert_contains(&explain("evm.ingress"), &["VALUES:   none, one-to-one"]);
    assert_contains(&explain("spec.nodes.host"), &["host <string>"]);
    let completed = place.run("__complete explain evm.cl");
    completed.assert_starts_with("evm.client\t");

    let error = place.refused("explain evm.clent", 1);
    assert_contains(&error, &["`client`?", "run: kubectl chain explain evm\n"]);
    assert_contains(&place.refused("explain fabrik", 1), &["`fabric`?"]);
}

#[test]
fn the_help_of_an_operation_shows_its_arguments_and_an_example() {
    let place = Place::new();
    let help = place.run("run chaincode-invoke --help");
    let example = "Examples:\n  kubectl chain run chaincode-invoke CHAINCODE call=";
    assert_contains(&help, &[example, "\n  call=<", "Plugins: fabric\n"]);
    assert_fits(&help);
    for line in [
        "run chaincode invoke -h",
        "run demo chaincode-invoke kv --help",
        "run --help --chain demo chaincode-invoke",
    ] {
        assert_eq!(place.run(line), help, "{line}");
    }
    assert_contains(&place.run("run add-validator -h"), &["besu", "goquorum"]);
    assert_contains(&place.run("run account-create -h"), &["--stack cita-cloud"]);
    assert_eq!(place.run("run unknown --help"), place.run("run --help"));
}

#[test]
fn internal_hooks_are_not_offered_as_operations() {
    let completed = Place::new().run("__complete run c");
    assert_contains(&completed, &["channel-list\t"]);
    completed.assert_lacks("catch-up");
}

#[test]
fn a_stack_is_selected_by_the_name_of_its_client() {
    let place = Place::new();
    for (client, stack) in [("besu", "evm"), ("goquorum", "quorum")] {
        for line in [
            "create --dry-run=client -o spec --stack",
            "plugin list --stack",
            "explain",
        ] {
            let run = |name: &str| place.run(&format!("{line} {name}"));
            assert_eq!(run(client), run(stack), "{line}");
        }
    }
    let error = place.refused("create --stack besu --release 26.8.0 --dry-run=client", 1);
    assert_contains(
        &error,
        &["known releases: v1", "--client-image hyperledger/besu:"],
    );
}

#[test]
fn help_lists_only_the_flags_of_the_selected_plugins() {
    let place = Place::new();
    let help = place.run("create --stack evm --help");
    assert_contains(&help, &["--client-logging", "--privacy <PLUGIN>"]);
    help.assert_lacks("--client-verbosity");
    // This help text must not appear, because only Clique gives a block period of 0 a special meaning.
    help.assert_lacks("0 produces blocks");
    help.assert_lacks("--dry-run");
    help.assert_lacks("--privacy-verbosity");
    let help = place.run("create --stack evm --help --client=goquorum --privacy constellation");
    assert_contains(&help, &["--client-verbosity", "--privacy-verbosity"]);
    help.assert_lacks("--client-logging");
}

#[test]
fn the_word_of_another_stack_leads_to_the_right_flag() {
    let place = Place::new();
    assert_contains(
        &place.refused("apply demo --block-time 2", 2),
        &[
            "evm: '--consensus-block-period'",
            "fabric: '--batch-timeout'",
        ],
    );
    for (flags, code, right) in [
        (
            "--stack evm --block-interval 1",
            2,
            "'--consensus-block-period'",
        ),
        ("--stack evm --log-level debug", 2, "'--client-logging'"),
        (
            "--stack fabric --consensus-block-period 1",
            2,
            "'--batch-timeout'",
        ),
        ("--stack evm --client-verbosity 1", 1, "--client-logging"),
        ("--batch-timeout 1s", 1, "--controller-block-interval"),
    ] {
        place
            .refused(&format!("create --dry-run=client {flags}"), code)
            .assert_contains(&format!("did you mean {right}?"));
    }
}
