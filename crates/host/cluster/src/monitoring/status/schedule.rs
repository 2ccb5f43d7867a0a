//! The status of a schedule, as its `CronJob` reports it.

use chain_model::spec::schedule::{LABEL, next_run};
use jiff::Timestamp;
use serde::Serialize;
use serde_json::Value;

use super::{NamespaceObjects, entries, text};
use crate::labels::{CHAIN, label};

/// How many seconds Kubernetes may take to start a scheduled Job. This margin also covers clock skew.
const START_ALLOWANCE: i64 = 300;

/// One schedule of a chain.
#[derive(Debug, Clone, PartialEq, Eq, Serialize)]
#[serde(rename_all = "camelCase")]
pub struct ScheduleStatus {
    /// The schedule's key in `spec.schedules`.
    pub name: String,
    /// The schedule's cron expression.
    pub cron: String,
    /// Whether the schedule runs as planned.
    pub status: ScheduleState,
    /// When the last successful run ended.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub last_success: Option<Timestamp>,
    /// The first scheduled time after the last success. It is in the past until that run completes.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub due: Option<Timestamp>,
}

/// Whether a schedule runs as planned.
#[derive(Debug, Clone, Copy, PartialEq, Eq, Serialize)]
pub enum ScheduleState {
    /// The next run is not due yet.
    Scheduled,
    /// A run is in progress.
    Running,
    /// No new runs start.
    Suspended,
    /// The last run ended without success.
    Failed,
    /// The schedule is late: either a due run has not started, or no run has succeeded within the deadline.
    Overdue,
}

/// Returns the status of each schedule of a chain. `objects` holds the objects of the chain's primary namespace.
pub(super) fn schedules(
    objects: &NamespaceObjects,
    chain: &str,
    now_ms: u64,
) -> Vec<ScheduleStatus> {
    let now = i64::try_from(now_ms / 1000).unwrap_or(i64::MAX);
    objects
        .all("batch", "CronJob")
        .filter(|job| label(job, CHAIN) == chain && !label(job, LABEL).is_empty())
        .map(|job| {
            let mut schedule = status(job, now);
            let runs = || {
                objects.all("batch", "Job").filter(|run| {
                    label(run, CHAIN) == chain && label(run, LABEL) == label(job, LABEL)
                })
            };
            let [failed, succeeded] = ["Failed", "Complete"].map(|outcome| {
                runs()
                    .filter_map(|run| super::job_ended(run, outcome))
                    .max()
            });
            if failed > succeeded.max(schedule.last_success)
                && schedule.status != ScheduleState::Suspended
            {
                schedule.status = ScheduleState::Failed;
            }
            schedule
        })
        .collect()
}

fn status(job: &Value, now: i64) -> ScheduleStatus {
    let time = |pointer| text(job, pointer).parse::<Timestamp>().ok();
    let (cron, last_success) = (
        text(job, "/spec/schedule"),
        time("/status/lastSuccessfulTime"),
    );
    let since = last_success.or_else(|| time("/metadata/creationTimestamp"));
    let due = since.and_then(|since| next_run(cron, since));
    let is_running = entries(job, "/status/active").next().is_some();
    let deadline = job.pointer("/spec/jobTemplate/spec/activeDeadlineSeconds");
    let run_time = deadline.and_then(Value::as_i64).filter(|_| is_running);
    let allowance = START_ALLOWANCE.saturating_add(run_time.unwrap_or_default());
    let status = if job.pointer("/spec/suspend") == Some(&Value::Bool(true)) {
        ScheduleState::Suspended
    } else if !is_running && time("/status/lastScheduleTime") > last_success {
        ScheduleState::Failed
    } else if due.is_some_and(|due| now - due.as_second() > allowance) {
        ScheduleState::Overdue
    } else if is_running {
        ScheduleState::Running
    } else {
        ScheduleState::Scheduled
    };
    ScheduleStatus {
        name: label(job, LABEL).to_owned(),
        cron: cron.to_owned(),
        status,
        last_success,
        due,
    }
}

#[cfg(test)]
mod tests {
    use serde_json::json;

    use super::ScheduleState::{Failed, Overdue, Running, Scheduled};
    use super::*;

    #[test]
    fn a_run_is_overdue_if_it_does_not_start_or_end_in_time() {
        let time = |day_and_time: &str| format!("2030-01-0{day_and_time}:00Z");
        for (started, succeeded, active, now, expected) in [
            (None, None, 0, "1T02:04", Scheduled),
            (None, None, 0, "1T02:06", Overdue),
            (Some("1T02:00"), None, 1, "1T02:50", Running),
            (Some("1T02:00"), None, 1, "1T03:10", Overdue),
            (Some("1T02:00"), None, 0, "1T02:01", Failed),
            (Some("1T02:00"), Some("1T02:10"), 0, "2T01:00", Scheduled),
            (Some("1T02:00"), Some("1T02:10"), 0, "2T03:00", Overdue),
            (Some("2T02:00"), Some("1T02:10"), 0, "2T03:00", Failed),
        ] {
            let job = json!({
                "metadata": {"creationTimestamp": time("1T00:00")},
                "spec": {"schedule": "0 2 * * *", "jobTemplate": {"spec": {"activeDeadlineSeconds": 3600}}},
                "status": {
                    "lastScheduleTime": started.map(time), "lastSuccessfulTime": succeeded.map(time),
                    "active": vec![json!({}); active],
                },
            });
            let now: Timestamp = time(now).parse().unwrap();
            assert_eq!(
                status(&job, now.as_second()).status,
                expected,
                "{job} at {now}"
            );
        }
    }
}
