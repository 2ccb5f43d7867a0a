//! Schedules that have failed, are overdue, or lack their Secret or PVC.

use chain_cluster::Connection;
use chain_cluster::status::{ChainStatus, ScheduleState, ScheduleStatus};
use chain_diagnostic::{Suggestion, text};
use chain_model::finding::{Code, Finding};
use chain_model::spec::schedule::{
    LABEL, PUBLISHED_HINT, PUBLISHED_REASON, Schedules, object_name, with_published_recipient,
};

/// Returns an error for each schedule that does not run as planned.
pub(super) fn of_status(chain: &ChainStatus) -> impl Iterator<Item = Finding> {
    chain
        .schedules
        .iter()
        .filter_map(|schedule| finding(chain, schedule))
}

/// Returns an error for each schedule whose backups anyone can decrypt.
pub(super) fn published_recipients(schedules: &Schedules) -> impl Iterator<Item = Finding> {
    with_published_recipient(schedules).map(|name| {
        let message = format!("schedules.{name}.backup.recipients: {PUBLISHED_REASON}");
        let hint = format!("delete these backups, rotate the chain's keys, and {PUBLISHED_HINT}");
        Code::Schedule.error(message).hint(hint)
    })
}

fn finding(chain: &ChainStatus, schedule: &ScheduleStatus) -> Option<Finding> {
    let name = &schedule.name;
    let pods = format!("app.kubernetes.io/instance={},{LABEL}={name}", chain.name);
    let cron_job = object_name(&chain.name, name);
    let (problem, words) = match schedule.status {
        ScheduleState::Failed => ("failed", vec!["logs", "-l", &pods]),
        ScheduleState::Overdue => ("is overdue", vec!["describe", "cronjob", &cron_job]),
        _ => return None,
    };
    let history = match schedule.last_success {
        Some(time) => format!("its last successful run ended at {time}"),
        None => "it has never succeeded".to_owned(),
    };
    let command = Suggestion::kubectl(words).in_namespace(&chain.namespace);
    Some(
        Code::Schedule
            .error(format!("schedule {name} {problem}; {history}"))
            .hint(text!("to see why, run: {command}")),
    )
}

/// Returns an error for each missing Secret or PVC. Objects that the user cannot read are skipped.
pub(super) async fn missing_objects(home: &Connection, schedules: &Schedules) -> Vec<Finding> {
    let mut findings = Vec::new();
    for (schedule, backup) in schedules
        .iter()
        .filter_map(|(name, schedule)| Some((name, schedule.backup.as_ref()?)))
    {
        for (kind, name) in [
            ("Secret", &backup.secret),
            ("PersistentVolumeClaim", &backup.claim),
        ] {
            if let (Some(name), Ok(api)) = (name, home.kind_of("v1", kind).await)
                && let Ok(None) = home.get(&api, &home.namespace, name).await
            {
                findings.push(
                    Code::Schedule
                        .error(format!(
                            "schedule {schedule} cannot run: {kind} {name} is missing"
                        ))
                        .hint(text!("create the {kind} in namespace {}", home.namespace)),
                );
            }
        }
    }
    findings
}
