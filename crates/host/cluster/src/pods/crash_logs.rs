//! Reads what the containers of a pod printed just before they exited.

use chain_model::object::{list, set, text};
use serde_json::Value;
use tokio::time::timeout;

use crate::Connection;
use crate::labels::meta;
use crate::logs::{LogOptions, LogTarget, collect_newest};
use crate::volume_usage::{OUT_OF_SPACE, TIMEOUT};

/// The lowercase words that mark a line as an error. The words in the first group indicate that the program is exiting.
const ERROR_WORDS: [&[&str]; 2] = [
    &["panic:", "panicked", "fatal", "caused by"],
    &["error", "exception", "failed"],
];

/// The starts of the lines with which programs reject their arguments.
const USAGE_ERRORS: [&str; 3] = [
    "Unknown option",
    "Invalid value for option",
    "flag provided but not defined",
];

/// The longest quote, in characters.
const MAX_QUOTE: usize = 300;

/// The maximum number of pods whose logs are read for one status.
const MAX_QUOTED_PODS: usize = 16;

/// Finds a failed init container that keeps a pod from starting. Returns the container's index, its status, and the JSON pointer to the
/// `terminated` state in that status.
pub(crate) fn failed_init(pod: &Value) -> Option<(usize, &Value, &'static str)> {
    let statuses = list(pod, &["status", "initContainerStatuses"]).iter();
    statuses.enumerate().find_map(|(index, status)| {
        let (ended, state) = ["/state/terminated", "/lastState/terminated"]
            .into_iter()
            .find_map(|state| Some((status.pointer(state)?, state)))?;
        let has_failed = *ended.get("exitCode")? != 0 && status.pointer("/state/running").is_none();
        has_failed.then_some((index, status, state))
    })
}

/// For each failed init container, copies the last error from its log into its status. Skips containers that already have a termination
/// message.
pub(crate) async fn quote_failed_inits<'a>(
    connection: &Connection,
    pods: impl Iterator<Item = &'a mut Value>,
) {
    let mut readings = Vec::new();
    for pod in pods {
        if let Some((index, status, state)) = failed_init(pod)
            && status.pointer(&format!("{state}/message")).is_none()
            && readings.len() < MAX_QUOTED_PODS
        {
            let pointer = format!("/status/initContainerStatuses/{index}{state}");
            readings.push(async move {
                let line = CrashLogs::read(connection, pod).await.last_error();
                if let Some((line, ended)) = line.zip(pod.pointer_mut(&pointer)) {
                    set(ended, &[], "message", line.into());
                }
            });
        }
    }
    futures::future::join_all(readings).await;
}

/// The last lines of each container that has exited and is not ready.
#[derive(Debug, Default)]
pub struct CrashLogs(Vec<String>);

impl CrashLogs {
    /// Reads the last log lines of a pod's exited containers. Skips logs that cannot be read. Sends no request if no container has exited.
    pub async fn read(connection: &Connection, pod: &Value) -> Self {
        let mut logs = Vec::new();
        for status in ["initContainerStatuses", "containerStatuses"]
            .iter()
            .flat_map(|field| list(pod, &["status", field]))
        {
            let has_exited = ["/state/terminated", "/lastState/terminated"]
                .iter()
                .any(|state| status.pointer(state).is_some());
            if !has_exited || status.get("ready") == Some(&Value::Bool(true)) {
                continue;
            }
            let target = LogTarget {
                namespace: meta(pod, "namespace").to_owned(),
                pod: meta(pod, "name").to_owned(),
                container: text(status, &["name"]).to_owned(),
                label: String::new(),
            };
            // Read 200 lines, because a stack trace may follow the error message.
            let options = LogOptions {
                tail: Some(200),
                previous: status.pointer("/state/running").is_some(),
                ..LogOptions::default()
            };
            let reading = collect_newest(&connection.client, target, &options, 1 << 16);
            if let Ok(Ok(log)) = timeout(TIMEOUT, reading).await {
                logs.push(String::from_utf8_lossy(&log.bytes).into_owned());
            }
        }
        Self(logs)
    }

    /// Returns whether a container has reported a full disk.
    pub fn ran_out_of_space(&self) -> bool {
        let mut logs = self.0.iter().map(|log| log.to_lowercase());
        logs.any(|log| OUT_OF_SPACE.iter().any(|message| log.contains(message)))
    }

    /// Returns whether a program has rejected its arguments. A program does so before it opens any data.
    pub fn rejected_arguments(&self) -> bool {
        let mut lines = self.0.iter().flat_map(|log| log.lines());
        lines.any(|line| USAGE_ERRORS.iter().any(|start| line.starts_with(start)))
    }

    /// Returns the last line that looks like an error, or else the last line. The indented lines of a stack trace do not count.
    pub fn last_error(&self) -> Option<String> {
        let lines = || {
            let lines = self.0.iter().flat_map(|log| log.lines().rev());
            lines.filter(|line| line.starts_with(|first: char| !first.is_whitespace()))
        };
        let marked = ERROR_WORDS.iter().find_map(|words| {
            lines().find(|line| words.iter().any(|word| line.to_lowercase().contains(word)))
        });
        let line = marked.or_else(|| lines().next())?;
        Some(line.trim_end().chars().take(MAX_QUOTE).collect())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_a_usage_error_counts_as_rejected_arguments() {
        let rejected = |log: &str| CrashLogs(vec![log.to_owned()]).rejected_arguments();
        assert!(rejected(
            "Unknown options: '--a', '--b'\n\nTo display full help:\n"
        ));
        assert!(!rejected(
            "12:00 | WARN | Unknown option in a request\njava.lang.OutOfMemoryError\n"
        ));
    }

    #[test]
    fn the_quote_is_the_message_and_not_its_stack_trace() {
        for (log, expected) in [
            (
                "INFO started\npanic: signing identity expired\n\ngoroutine 1 [running]:\nerrors.Wrap()\n\tmain.go:7\n",
                Some("panic: signing identity expired"),
            ),
            (
                "ERROR one\nERROR two\n\tat Error.java:1\nINFO bye\n",
                Some("ERROR two"),
            ),
            ("Unknown option: '--x'\n\n", Some("Unknown option: '--x'")),
            ("", None),
        ] {
            let logs = CrashLogs(vec![log.to_owned()]);
            assert_eq!(logs.last_error().as_deref(), expected);
        }
    }
}
