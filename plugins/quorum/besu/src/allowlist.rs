//! The accounts that may send transactions. Running nodes follow the list, and two hooks compare theirs with it.

use std::collections::BTreeSet;

use chain_plugin_sdk::async_operation::{AsyncOperation, Retry, StepRunner, join_all};
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::{Diagnostic, Diagnostics, Host, Request, Topology, reference, warning};
use quorum_service::fault::{at as fault_at, refuse_with};
use quorum_service::operation::report;
use quorum_service::probe::{ChainProbe, POLL_INTERVAL_MS};
use quorum_service::rpc::RpcError;
use quorum_service::voting::StoredChain;
use quorum_service::{CHAIN, CLIENT, funded_account};
use serde_json::{Value, json};

use crate::options::Options;

/// The hook that waits until a changed list is in effect.
pub const WAIT: &str = "await-accounts";

/// The hook that reports each node whose list differs.
pub const CHECK: &str = "check-accounts";

/// The part of the start script that follows the list.
pub const SCRIPT: &str = pod_script::include!("allowlist.sh");

const TIMEOUT_MS: u64 = 120_000;

/// Returns the descriptor entries of the hooks.
pub fn operations() -> [Operation; 2] {
    [
        (
            WAIT,
            "after-change",
            "wait until the nodes have the new account allowlist",
        ),
        (
            CHECK,
            "health",
            "check that the nodes have the account allowlist",
        ),
    ]
    .map(|(name, hook, summary)| Operation {
        name: name.to_owned(),
        summary: summary.to_owned(),
        hook: hook.to_owned(),
        args: json!({"type": "object"}),
        ..Operation::default()
    })
}

/// Returns the allowed accounts in lower case, because Besu exits if an account is listed twice. They include the chain's test accounts,
/// and the funded accounts of a copy. The result is empty if every account is allowed.
pub fn accounts(options: &Options, host: &dyn Host) -> BTreeSet<String> {
    if options.allowed_accounts.is_empty() {
        return BTreeSet::new();
    }
    let of_copy = StoredChain::read(host)
        .handover
        .unwrap_or_default()
        .accounts;
    let all = options
        .allowed_accounts
        .iter()
        .cloned()
        .chain(testers(host))
        .chain(of_copy);
    all.map(|account| account.to_ascii_lowercase()).collect()
}

fn testers(host: &dyn Host) -> impl Iterator<Item = String> {
    let items = [
        funded_account::ALLOWED_ADDRESS,
        funded_account::TEST_ADDRESS,
    ]
    .into_iter();
    items.filter_map(|name| {
        Some(
            String::from_utf8(host.kept(&reference(CLIENT, CHAIN, name))?)
                .ok()?
                .to_ascii_lowercase(),
        )
    })
}

/// Starts one of the hooks.
pub fn start(
    topology: Topology,
    request: &Request,
    host: &dyn Host,
) -> Result<AsyncOperation, Diagnostics> {
    let options: Options =
        serde_json::from_str(&request.options).map_err(fault_at("options", ""))?;
    let args: Value = serde_json::from_str(&request.args).map_err(fault_at("args", ""))?;
    let (wanted, waits) = (accounts(&options, host), request.operation == WAIT);
    let done = |notes| report("", &json!({"outages": []}), notes);
    if wanted.is_empty()
        || (waits
            && args.pointer("/before/allowedAccounts") == Some(&json!(options.allowed_accounts)))
    {
        return Ok(AsyncOperation::ready(done(Vec::new())));
    }
    // A node that the chain has not taken over yet lacks the test accounts.
    let ignored: BTreeSet<String> = testers(host).collect();
    let probe = ChainProbe::new(topology, host)?;
    Ok(AsyncOperation::new(
        request.now_ms,
        move |runner| async move {
            let mut retry = Retry::new(&runner, POLL_INTERVAL_MS, TIMEOUT_MS);
            loop {
                let (differing, silent) = compare(&runner, &probe, &wanted, &ignored).await;
                match differing.first() {
                    _ if !waits => return Ok(done(differing)),
                    Some(_) if retry.wait(CHAIN, "").await => {}
                    Some(note) => {
                        return Err(refuse_with(
                            CHECK,
                            "",
                            note.message.clone(),
                            probe.nodes.chain_command("doctor"),
                        ));
                    }
                    None if silent.is_empty() => return Ok(done(Vec::new())),
                    None => {
                        let message = format!(
                            "the new allowlist is not confirmed on {}; a stopped node gets it at its start",
                            probe.nodes.names(&silent)
                        );
                        return Ok(done(vec![warning(CHECK, "", message)]));
                    }
                }
            }
        },
    ))
}

/// Returns a warning for each node whose list differs from `wanted`, and the nodes that do not respond.
async fn compare<'a>(
    runner: &StepRunner,
    probe: &'a ChainProbe,
    wanted: &BTreeSet<String>,
    ignored: &BTreeSet<String>,
) -> (Vec<Diagnostic>, Vec<&'a str>) {
    let none = json!([]);
    let answers = join_all(
        probe
            .own_ids()
            .map(|id| probe.call(runner, id, "perm_getAccountsAllowlist", &none)),
    )
    .await;
    let (mut differing, mut silent) = (Vec::new(), Vec::new());
    for (id, answer) in probe.own_ids().zip(answers) {
        match answer.map(serde_json::from_value::<BTreeSet<String>>) {
            Ok(Ok(present)) => differing.extend(difference(&(&present - ignored), &(wanted - ignored)).map(|difference| {
                let name = probe.nodes.name(id);
                let restart = probe.nodes.command(&format!("restart {name}"));
                warning(CHECK, "", format!("the account allowlist of {name} differs from `allowedAccounts`: {difference}"))
                    .hint(format!("change `allowedAccounts`, or give the node that list with: {restart}"))
            })),
            Ok(Err(_)) | Err(RpcError::Refused(_) | RpcError::Unreachable(_)) => silent.push(id),
        }
    }
    (differing, silent)
}

fn difference(present: &BTreeSet<String>, wanted: &BTreeSet<String>) -> Option<String> {
    let parts = [
        ("it also allows", present - wanted),
        ("it lacks", wanted - present),
    ]
    .into_iter()
    .filter_map(|(lead, accounts)| {
        let more = Some(accounts.len().saturating_sub(1))
            .filter(|count| *count > 0)
            .map(|count| format!(" and {count} more"));
        Some(format!(
            "{lead} {}{}",
            accounts.first()?,
            more.unwrap_or_default()
        ))
    });
    parts.reduce(|first, second| format!("{first}, and {second}"))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_difference_names_the_first_account_of_each_side() {
        let list = |accounts: &[&str]| {
            accounts
                .iter()
                .map(|account| (*account).to_owned())
                .collect::<BTreeSet<_>>()
        };
        assert_eq!(difference(&list(&["a"]), &list(&["a"])), None);
        assert_eq!(
            difference(&list(&["a", "b", "c"]), &list(&["a", "d"])).unwrap(),
            "it also allows b and 1 more, and it lacks d"
        );
    }

    #[test]
    #[cfg(unix)]
    fn a_running_node_gets_only_the_changes() {
        let (folder, account) = (tempfile::tempdir().unwrap(), |digit: &str| {
            format!("0x{}", digit.repeat(40))
        });
        let file = |name: &str| folder.path().join(name);
        let list = format!(
            "accounts-allowlist={}\n",
            json!([account("1"), account("2"), account("3")])
        );
        std::fs::create_dir(file("nodes")).unwrap();
        std::fs::write(file("nodes/permissions.toml"), &list).unwrap();
        let node = format!(
            r#"echo "$5" >>"${{0%/*}}/calls"; echo '{{"result": ["{}", "{}"]}}'"#,
            account("1"),
            account("9")
        );
        std::fs::write(file("peers.sh"), node).unwrap();
        let script = format!(
            "{SCRIPT}\nfor _ in $(seq 600); do grep -qs addAccounts \"$CHAIN_DATA/calls\" && break; sleep 0.05; done\nkill $!"
        );
        let mut shell = pod_shell::inline(&script);
        shell
            .arg(file("start.sh"))
            .env("CHAIN_DATA", folder.path())
            .env("CHAIN_NODES", file("nodes/nodes.json"))
            .env("CHAIN_PAUSE", "0.05");
        assert!(shell.output().unwrap().status.success());
        let calls = std::fs::read_to_string(file("calls")).unwrap();
        let params: Vec<Value> = calls
            .lines()
            .map(|call| serde_json::from_str::<Value>(call).unwrap()["params"].take())
            .collect();
        assert_eq!(
            json!(params),
            json!([[], [[account("9")]], [[account("2"), account("3")]]])
        );
        assert_eq!(
            std::fs::read_to_string(file("permissions.toml")).unwrap(),
            list
        );
    }
}
