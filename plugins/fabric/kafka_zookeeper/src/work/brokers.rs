//! Operations on brokers: replicating topics, and checking that they are writable.

use std::collections::BTreeSet;

use chain_plugin_sdk::async_operation::StepRunner;
use chain_plugin_sdk::{Diagnostics, Report, warning};
use fabric_service::CHAIN;
use fabric_service::fault::refuse_with;
use serde_json::json;

use super::report;
use super::retry::{COPY_LIMIT_MS, STALL_LIMIT_MS, start_retry};
use super::servers::{Server, Servers};
use crate::topics::{self, Plan, Topic, plan};

/// How long a broker may take to catch up, in milliseconds.
const CATCH_UP_LIMIT_MS: u64 = 900_000;

fn numbers(up: &[&Server]) -> BTreeSet<u32> {
    up.iter().map(|broker| broker.number).collect()
}

/// Gives each topic as many replicas as the brokers allow, and then sets `min.insync.replicas` to one less than that.
pub async fn replicate_topics(
    servers: &Servers,
    runner: &StepRunner,
) -> Result<Report, Diagnostics> {
    let up = servers.running_brokers(runner).await?;
    if up.is_empty() {
        return Ok(report("no broker is running", &json!([])));
    }
    let mut retry = start_retry(runner);
    loop {
        let (why, limit) = match servers.topics(runner, &up).await {
            Err(why) => (why, STALL_LIMIT_MS),
            Ok(topics) => {
                let plan = plan(&topics, &servers.ids(), &numbers(&up));
                match apply_plan(servers, runner, &up, &plan).await {
                    Ok(None) => return Ok(topics_report(&topics)),
                    Ok(Some(why)) => (why, COPY_LIMIT_MS),
                    Err(why) => (why, STALL_LIMIT_MS),
                }
            }
        };
        if !retry.wait_unless_stalled(CHAIN, &why, limit).await {
            let message = format!("timed out after {}s: {why}", retry.elapsed_ms() / 1000);
            let hint = format!(
                "replication continues in the background; to check again, run: kubectl chain run {} --chain {}",
                super::REASSIGN,
                servers.chain
            );
            return Err(refuse_with("topics", "", message, hint));
        }
    }
}

/// Applies the parts of a plan that are possible now. Returns what the remaining parts are waiting for, or `None` if the plan is
/// complete.
async fn apply_plan(
    servers: &Servers,
    runner: &StepRunner,
    up: &[&Server],
    plan: &Plan,
) -> Result<Option<String>, String> {
    for (copies, topics) in &plan.lower_min_in_sync {
        servers.set_min_in_sync(runner, up, *copies, topics).await?;
    }
    if !plan.reassigned.is_empty() {
        let count = plan.reassigned.len();
        let why = format!("reassigning {count} partitions to other brokers");
        runner.sleep(CHAIN, &why, 1).await;
        let file = plan.file().to_string();
        servers.reassign(runner, up, file.as_bytes()).await?;
        return Ok(Some(why));
    }
    if plan.not_in_sync.is_some() {
        return Ok(plan.not_in_sync.clone());
    }
    for (copies, topics) in &plan.raise_min_in_sync {
        servers.set_min_in_sync(runner, up, *copies, topics).await?;
    }
    Ok(None)
}

fn topics_report(topics: &[Topic]) -> Report {
    let line = |topic: &Topic| {
        let brokers: BTreeSet<u32> = topic
            .partitions
            .iter()
            .flat_map(|partition| partition.replicas.iter().copied())
            .collect();
        let brokers: Vec<String> = brokers.iter().map(ToString::to_string).collect();
        (topic.name.clone(), brokers.join(", "))
    };
    let lines: Vec<(String, String)> = topics.iter().map(line).collect();
    let text: Vec<String> = lines
        .iter()
        .map(|(name, brokers)| format!("topic {name}: on brokers {brokers}"))
        .collect();
    let text = if text.is_empty() {
        "no topics exist yet".to_owned()
    } else {
        text.join("\n")
    };
    report(text, &json!(lines))
}

/// Moves replicas off the brokers that are about to be removed, while those brokers are still running.
pub async fn prepare_removal(servers: &Servers, runner: &StepRunner) -> Result<(), Diagnostics> {
    let up = servers.running_brokers(runner).await?;
    if up.is_empty() {
        let message = "cannot locate the topic replicas: none of the remaining brokers is running";
        let hint = format!(
            "to start the brokers, run: kubectl chain start --all --chain {}",
            servers.chain
        );
        return Err(refuse_with("topics", "", message, hint));
    }
    let all = servers.ids();
    let mut retry = start_retry(runner);
    loop {
        let why = match servers.topics(runner, &up).await {
            Ok(topics) => {
                let mut partitions = topics.iter().flat_map(|topic| &topic.partitions);
                let stays = partitions
                    .all(|partition| partition.replicas.iter().all(|id| all.contains(id)));
                if !stays {
                    return replicate_topics(servers, runner).await.map(drop);
                }
                return Ok(());
            }
            Err(why) => why,
        };
        if !retry.wait_unless_stalled(CHAIN, &why, STALL_LIMIT_MS).await {
            let message = format!("cannot get the topic replicas from any remaining broker: {why}");
            let hint = format!(
                "to check the brokers, run: kubectl chain status {}",
                servers.chain
            );
            return Err(refuse_with("topics", "", message, hint));
        }
    }
}

/// Waits until a restarted broker has caught up on all its topics.
pub async fn gate(
    servers: &Servers,
    runner: &StepRunner,
    subject: &str,
) -> Result<Report, Diagnostics> {
    let up = servers.running_brokers(runner).await?;
    let Some(own) = up.iter().find(|broker| broker.subject == subject) else {
        return Ok(report("the broker has no pod", &json!({})));
    };
    let mut retry = start_retry(runner);
    loop {
        let (why, limit) = match servers.topics(runner, &up).await {
            Ok(topics) => match topics::missing_on_broker(&topics, own.number) {
                None => return Ok(report(format!("{} is in sync", own.name), &json!({}))),
                Some(why) => (why, CATCH_UP_LIMIT_MS),
            },
            Err(why) => (why, STALL_LIMIT_MS),
        };
        if !retry.wait_unless_stalled(CHAIN, &why, limit).await {
            let message = format!(
                "{} is ready again, but its health check timed out after {}s: {why}",
                own.name,
                retry.elapsed_ms() / 1000
            );
            let hint = format!("to find the cause, run: kubectl chain logs {}", own.name);
            return Err(refuse_with("topics", "", message, hint));
        }
    }
}

/// Waits until every topic is writable, and every running broker has caught up.
pub async fn wait_until_writable(
    servers: &Servers,
    runner: &StepRunner,
) -> Result<Report, Diagnostics> {
    let up = servers.running_brokers(runner).await?;
    if up.is_empty() {
        return Ok(report("no broker is running", &json!({})));
    }
    let mut retry = start_retry(runner);
    loop {
        let (why, limit) = match servers.topics(runner, &up).await {
            Ok(topics) => {
                let plan = plan(&topics, &servers.ids(), &numbers(&up));
                match topics::unwritable_topic(&topics).map(|why| (why, STALL_LIMIT_MS)) {
                    Some(stops) => stops,
                    None => match plan.not_in_sync.clone() {
                        Some(why) => (why, CATCH_UP_LIMIT_MS),
                        None => return Ok(writable_report(servers, &plan)),
                    },
                }
            }
            Err(why) => (why, STALL_LIMIT_MS),
        };
        if !retry.wait_unless_stalled(CHAIN, &why, limit).await {
            let message = format!(
                "ordering is still unavailable after {}s: {why}",
                retry.elapsed_ms() / 1000
            );
            let hint = format!(
                "to replicate the topics, run: kubectl chain run {} --chain {}",
                super::REASSIGN,
                servers.chain
            );
            return Err(refuse_with("topics", "", message, hint));
        }
    }
}

fn writable_report(servers: &Servers, plan: &Plan) -> Report {
    let mut report = report("the brokers accept messages for all channels", &json!({}));
    if !plan.reassigned.is_empty() {
        let topics: BTreeSet<&str> = plan
            .reassigned
            .iter()
            .map(|entry| entry.0.as_str())
            .collect();
        let topics: Vec<&str> = topics.into_iter().collect();
        let message = format!(
            "topics have fewer replicas than the brokers allow: {}",
            topics.join(", ")
        );
        let hint = format!(
            "to replicate the topics, run: kubectl chain run {} --chain {}",
            super::REASSIGN,
            servers.chain
        );
        report.notes = vec![warning("topics", "", message).hint(hint)];
    }
    report
}
