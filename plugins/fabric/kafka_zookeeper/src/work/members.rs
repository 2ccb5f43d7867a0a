//! Operations on the `ZooKeeper` ensemble: adding and removing members, and checking that all members serve.

use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::quorum::Needed;
use chain_plugin_sdk::{Act, Diagnostics, Report};
use chain_verdict::has_quorum;
use fabric_service::CHAIN;
use fabric_service::fault::refuse_with;
use plugin_pods::operation::step;
use serde_json::json;

use super::retry::{STALL_LIMIT_MS, start_retry};
use super::servers::{MemberState, Server, Servers};
use super::{report, report_with};
use crate::config::Member;
use crate::ensemble::{AddedMember, DepartedMembers};

/// How long a condition may be unmet before a change is refused, in milliseconds.
const SHORT_LIMIT_MS: u64 = 20_000;

fn names(all: &[&Server]) -> String {
    let names: Vec<&str> = all.iter().map(|server| server.name.as_str()).collect();
    names.join(", ")
}

/// Returns the members that have a pod but do not serve, and the number of members that do serve.
async fn members_not_serving<'a>(
    servers: &'a Servers,
    runner: &StepRunner,
) -> Result<(Vec<&'a Server>, usize), Diagnostics> {
    let all = servers.member_states(runner).await?;
    let silent = all
        .iter()
        .filter(|(_, state)| *state == MemberState::Silent);
    let serve = all
        .iter()
        .filter(|(_, state)| matches!(state, MemberState::Serves { .. }));
    Ok((silent.map(|(member, _)| *member).collect(), serve.count()))
}

/// Waits until every member that has a pod is serving. A new member synchronizes all data before it serves.
pub async fn wait_until_all_serve(
    servers: &Servers,
    runner: &StepRunner,
) -> Result<(), Diagnostics> {
    let mut retry = start_retry(runner);
    loop {
        let (silent, _) = members_not_serving(servers, runner).await?;
        let Some(first) = silent.first() else {
            return Ok(());
        };
        let why = format!("the ensemble does not include {} yet", names(&silent));
        if !retry.wait_unless_stalled(CHAIN, &why, STALL_LIMIT_MS).await {
            let message = format!("timed out after {}s: {why}", retry.elapsed_ms() / 1000);
            let hint = format!("to find the cause, run: kubectl chain logs {}", first.name);
            return Err(refuse_with("zookeeper", "", message, hint));
        }
    }
}

/// Waits until a restarted member serves again. Returns early if the other members still have an older member list.
/// In that case, the member cannot serve until the others have restarted too, because too few of
/// the members on its new list follow the leader.
pub async fn gate(
    servers: &Servers,
    runner: &StepRunner,
    subject: &str,
) -> Result<Report, Diagnostics> {
    let name = subject.rsplit('/').next().unwrap_or(subject);
    let mut retry = start_retry(runner);
    loop {
        let all = servers.member_states(runner).await?;
        let own = all.iter().find(|(member, _)| member.subject == subject);
        let others_know_less = all
            .iter()
            .any(|(_, state)| *state == MemberState::Serves { knows_all: false });
        match own.map(|(_, state)| state) {
            Some(MemberState::Silent) if others_know_less => {
                let text = format!(
                    "{name} will start serving after the other servers restart with the new member list"
                );
                return Ok(report(text, &json!({})));
            }
            Some(MemberState::Silent) => {}
            _ => return Ok(report(format!("{name} is serving"), &json!({}))),
        }
        if !retry
            .wait_unless_stalled(CHAIN, "the server is not serving yet", STALL_LIMIT_MS)
            .await
        {
            let seconds = retry.elapsed_ms() / 1000;
            let message =
                format!("{name} is ready again, but is still not serving after {seconds}s");
            let hint = format!("to find the cause, run: kubectl chain logs {name}");
            return Err(refuse_with("zookeeper", "", message, hint));
        }
    }
}

/// Records that a member is being added to a running ensemble. Does nothing if the member's pod exists, because such a member already has
/// data and votes.
pub async fn join(
    servers: &Servers,
    runner: &StepRunner,
    subject: &str,
    joined: AddedMember,
) -> Result<Report, Diagnostics> {
    let name = subject.rsplit('/').next().unwrap_or(subject);
    let state = servers.member_state(runner, subject).await;
    if state.map_err(|failure| servers.unreachable(&failure))? != MemberState::Absent {
        return Ok(report(format!("{name} already exists"), &json!({})));
    }
    let joined = AddedMember {
        times: joined.times.saturating_add(1),
    };
    remember(runner, subject, json!(joined).to_string()).await?;
    let text = format!("{name} will vote after it has synced all data");
    Ok(report(text, &json!({})))
}

/// Checks that the remaining members keep quorum without the members that are about to be removed. Removed members stay on the list
/// until [`forget`] runs, so the quorum size does not change yet.
pub async fn prepare_removal(
    servers: &Servers,
    runner: &StepRunner,
) -> Result<Report, Diagnostics> {
    let chain = &servers.chain;
    let Some(listed) = servers.listed_members(runner).await else {
        let message = "cannot get the member list from any remaining ZooKeeper server";
        let hint = format!(
            "check the servers with `kubectl chain status {chain}`; to start stopped servers, run: kubectl chain start --all --chain {chain}"
        );
        return Err(refuse_with("zookeeper", "", message, hint));
    };
    let stays = |member: &Member| {
        servers
            .members
            .iter()
            .any(|server| server.number == member.id)
    };
    let departed: Vec<Member> = listed
        .iter()
        .filter(|member| !stays(member))
        .cloned()
        .collect();
    let (before, after) = (listed.len(), servers.members.len());
    if departed.is_empty() {
        return Ok(report("no ZooKeeper server is being removed", &json!({})));
    }
    // In an ensemble of two, the remaining member can switch to standalone mode immediately.
    // It has all data, and the removed member cannot serve alone.
    if before == 2 {
        return Ok(report("one ZooKeeper server remains", &json!({})));
    }
    let majority = Needed::Majority.of(before);
    if !has_quorum(Needed::Majority, before, after) {
        let message = format!(
            "{after} of {before} ZooKeeper servers are not a quorum: they may be missing data and cannot serve without the others"
        );
        let hint = format!(
            "scale down in steps: first run `kubectl chain apply {chain} --zookeepers {majority}`, then run: kubectl chain \
             run {} --chain {chain}",
            super::FORGET
        );
        return Err(refuse_with("zookeeper", "", message, hint));
    }
    let mut retry = start_retry(runner);
    loop {
        let (silent, serve) = members_not_serving(servers, runner).await?;
        if has_quorum(Needed::Majority, before, serve) {
            break;
        }
        let why = format!(
            "too few of the remaining ZooKeeper servers are serving: {serve} of the {majority} required"
        );
        if !retry.wait_unless_stalled(CHAIN, &why, SHORT_LIMIT_MS).await {
            let hint = match silent.first() {
                Some(first) => format!("to find the cause, run: kubectl chain logs {}", first.name),
                None => {
                    format!("to start the servers, run: kubectl chain start --all --chain {chain}")
                }
            };
            return Err(refuse_with("zookeeper", "", why, hint));
        }
    }
    remember(
        runner,
        CHAIN,
        json!(DepartedMembers { members: departed }).to_string(),
    )
    .await?;
    let text =
        format!("the {after} remaining ZooKeeper servers still need {majority} votes for quorum");
    let hint = format!(
        "after the other servers are removed, run: kubectl chain run {} --chain {chain}",
        super::FORGET
    );
    Ok(report_with(&text, &hint))
}

/// Drops removed members from the list of the other members, which then restart one at a time.
pub async fn forget(servers: &Servers, runner: &StepRunner) -> Result<Report, Diagnostics> {
    if servers.departed.is_empty() {
        return Ok(report(
            "the member list has no removed ZooKeeper servers",
            &json!([]),
        ));
    }
    wait_until_all_serve(servers, runner).await?;
    let mut retry = start_retry(runner);
    loop {
        let why = match servers.listening_hosts(runner, &servers.departed).await {
            Ok(hosts) if hosts.is_empty() => break,
            Ok(hosts) => format!("{} is still running", hosts.replace('\n', ", ")),
            Err(failure) => failure.message,
        };
        if !retry.wait_unless_stalled(CHAIN, &why, SHORT_LIMIT_MS).await {
            let hint = format!(
                "to finish the removal first, run: kubectl chain apply {}",
                servers.chain
            );
            return Err(refuse_with("zookeeper", "", why, hint));
        }
    }
    remember(runner, CHAIN, json!(DepartedMembers::default()).to_string()).await?;
    // Apply an empty spec patch. This makes the host render the configuration again, using the state that was just stored.
    act(runner, CHAIN, Act::Amend("{}".to_owned())).await?;
    let hosts: Vec<&str> = servers
        .departed
        .iter()
        .map(|member| member.host.as_str())
        .collect();
    let text = format!(
        "removed {} from the ZooKeeper member list",
        hosts.join(", ")
    );
    Ok(report(text, &json!(hosts)))
}

async fn remember(runner: &StepRunner, on: &str, state: String) -> Result<(), Diagnostics> {
    act(runner, on, Act::Remember(state)).await
}

async fn act(runner: &StepRunner, on: &str, act: Act) -> Result<(), Diagnostics> {
    let step = step(on, "", 0, act);
    let answer = runner.act(step).await.answer;
    let failed = |message| refuse_with("zookeeper", "", message, "run the same command again");
    answer.map(drop).map_err(|failure| failed(failure.message))
}
