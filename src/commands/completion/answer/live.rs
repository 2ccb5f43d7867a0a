//! Completion candidates from the cluster. A short deadline applies, because the user is waiting after pressing Tab.
//!
//! Each lookup sends one list request. A timeout or an error silently yields no candidates. Most cloud clusters use an exec credential
//! plugin. That plugin runs before the request, just as in kubectl's own completion.

use std::collections::BTreeSet;
use std::time::Duration;

use clap::{Args as _, Command, FromArgMatches as _};
use serde_json::Value;

use super::candidates::Candidates;
use super::chains::Chains;
use super::command_line::CommandLine;
use super::kubeconfig::{self, Login};
use crate::cli::connect::ConnectArgs;
use chain_cluster::labels::{CHAIN, HEAD, HOME_REFERENCE, RECORD, label};
use chain_cluster::object_api::ApiKind;
use chain_cluster::request::ListQuery;
use chain_cluster::{ClusterError, ConnectFlags, Connection, home_of, records};
use chain_commands::node_arguments::leading_chain;
use chain_engine::stored::home_connection::sole_reference;
use chain_model::state::Phase;

/// The time limit for connecting to the cluster and getting a response. With program startup, the total is about 100 ms, which users do
/// not notice.
const DEADLINE: Duration = Duration::from_millis(80);

/// The time limit with an exec credential plugin, which takes most of a second by itself.
const DEADLINE_WITH_LOGIN: Duration = Duration::from_secs(3);

/// Parses the connection flags of a command line. Returns `None` if clap would reject them.
pub(super) fn connect_flags(line: &CommandLine<'_>) -> Option<ConnectFlags> {
    let known = ConnectArgs::augment_args(Command::new("connect").no_binary_name(true));
    let given = line.flags_of(&known);
    let matches = known.try_get_matches_from(given).ok()?;
    let mut args = ConnectArgs::from_arg_matches(&matches).ok()?;
    if line.command.get_name() == "connect" {
        args.user = line.value("kube_user").map(ToOwned::to_owned);
    }
    Some(args.into())
}

/// Lists the names of the chains in the namespace.
pub(super) fn chain_names(flags: &ConnectFlags) -> Candidates {
    let labels = format!("{RECORD} in ({HEAD},{HOME_REFERENCE})");
    let mut candidates = Candidates::default();
    for object in ask(flags, list(flags, "", "ConfigMap", &labels)) {
        candidates.add(label(&object, CHAIN), "");
    }
    candidates
}

/// Lists the names of all objects of a cluster-scoped kind.
pub(super) fn object_names(flags: &ConnectFlags, group: &str, kind: &str) -> Candidates {
    let mut candidates = Candidates::default();
    for object in ask(flags, list(flags, group, kind, "")) {
        let name = object.pointer("/metadata/name").and_then(Value::as_str);
        candidates.add(name.unwrap_or_default(), "");
    }
    candidates
}

/// Reads the state of the chain that the command line names, or else of all chains in the namespace.
pub(super) fn chains(flags: &ConnectFlags, line: &CommandLine<'_>) -> Chains {
    ask(flags, read_chains(flags, line))
}

/// Lists only the metadata of the matching objects.
async fn list(
    flags: &ConnectFlags,
    group: &str,
    kind: &str,
    labels: &str,
) -> Result<Vec<Value>, ClusterError> {
    let Some(kind) = ApiKind::known(group, kind) else {
        return Ok(Vec::new());
    };
    let connection = Connection::open(flags).await?;
    let query = ListQuery {
        labels,
        metadata_only: true,
        ..ListQuery::default()
    };
    connection.list(&kind, &connection.namespace, query).await
}

async fn read_chains(flags: &ConnectFlags, line: &CommandLine<'_>) -> Result<Chains, ClusterError> {
    let connection = Connection::open(flags).await?;
    let mut found = records(&connection, Some(&connection.namespace)).await?;
    let here = found.heads.iter().map(|(_, head)| &head.chain);
    let away = found
        .home_references
        .iter()
        .map(|(_, reference)| &reference.chain);
    let names: BTreeSet<String> = here.chain(away).cloned().collect();
    let flag = line.value("chain");
    found.only(flag.or_else(|| leading_chain(&line.arguments, &found)));
    let home = match sole_reference(&found) {
        Some(reference) => home_of(&connection, reference).await.ok(),
        None => None,
    };
    let heads = found.heads.into_iter().map(|(_, head)| head);
    let heads = heads.chain(home.map(|(_, head)| head));
    Ok(Chains {
        names,
        heads: heads
            .filter(|head| head.phase != Phase::Tombstone)
            .collect(),
    })
}

/// Runs the lookup function `answer` with a time limit. Returns the default value after a timeout or an error.
fn ask<T: Default>(
    flags: &ConnectFlags,
    answer: impl Future<Output = Result<T, ClusterError>>,
) -> T {
    let deadline = match kubeconfig::login(&kubeconfig::read(flags), flags) {
        Login::Direct => chain_process::clock::test_override("CHAIN_TEST_COMPLETION_MS")
            .map_or(DEADLINE, Duration::from_millis),
        Login::Program => DEADLINE_WITH_LOGIN,
        Login::Dialogue => return T::default(),
    };
    let runtime = tokio::runtime::Builder::new_current_thread()
        .enable_all()
        .build();
    let Ok(runtime) = runtime else {
        return T::default();
    };
    let answer = runtime.block_on(async { tokio::time::timeout(deadline, answer).await });
    // Do not wait for a DNS lookup that may still be running.
    runtime.shutdown_background();
    answer.ok().and_then(Result::ok).unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use std::ffi::OsString;

    use clap::CommandFactory as _;

    use super::*;
    use crate::app::Cli;

    fn flags(line: &str) -> Option<ConnectFlags> {
        let program = Cli::command();
        let words: Vec<OsString> = line.split(' ').map(OsString::from).collect();
        connect_flags(&CommandLine::read(&program, &words))
    }

    #[test]
    fn the_cluster_is_that_of_the_command_line() {
        let flags = flags("--kubeconfig /k --color never get -n team --as me --output yaml ");
        let flags = flags.unwrap();
        assert_eq!(flags.kubeconfig, Some("/k".into()));
        assert_eq!(flags.namespace.as_deref(), Some("team"));
        assert_eq!(flags.as_user.as_deref(), Some("me"));
        assert_eq!(flags.context, None);
    }

    #[test]
    fn no_cluster_is_asked_when_it_is_not_clear_which() {
        assert!(flags("get --context a --context b ").is_none());
    }
}
