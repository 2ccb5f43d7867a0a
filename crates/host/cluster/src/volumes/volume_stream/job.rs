//! Runs a shell script in a container so that the script keeps running if the connection breaks. Each connection to the script is called a
//! session.
//!
//! The script's data stream is split into numbered segments, which pass through the pod's `/dev/shm`. The sender keeps each segment until
//! the receiver has it. A new session can therefore continue where the last session broke, and the volume is read or written only once.

use std::hash::{BuildHasher as _, RandomState};
use std::time::Duration;

use tokio::time::{Instant, sleep, timeout};

use crate::copy::CopyError;
use crate::exec::{ExecError, ExecRequest, exec};
use crate::pods::tar_process::TarProcess;

/// The size of the largest segment.
pub(super) const SEGMENT: usize = 4 << 20;
/// The maximum number of segments in flight.
pub(super) const WINDOW: usize = 3;
/// The exit code of a killed process. A session also exits with this code if its background script no longer exists.
const KILLED: i32 = 137;
/// A connection that carries no data for this long is replaced, because it may have broken silently.
const SILENCE: Duration = Duration::from_secs(30);
/// How long the background script waits for a reconnection, in addition to the request's timeout.
const LINGER: Duration = Duration::from_mins(10);
const LONGEST_PAUSE: Duration = Duration::from_secs(2);
const STOP_TIMEOUT: Duration = Duration::from_secs(5);
const STOP: &str = r#"kill "$(cat "/dev/shm/$1/pid" "${TMPDIR:-/tmp}/$1/pid")""#;

/// Joins scripts, without their comments and indentation. The result must be short, because a command is sent in the URL of its
/// request.
pub(crate) fn compact(parts: &[&str]) -> String {
    let lines = parts.iter().flat_map(|part| part.lines()).map(str::trim);
    let lines: Vec<&str> = lines.filter(|line| !line.starts_with('#')).collect();
    lines.join("\n")
}

/// A detached script.
pub(super) struct Job {
    client: kube::Client,
    request: ExecRequest,
    script: String,
    arguments: Vec<String>,
    id: String,
    /// Whether any connection has reached the background script. Until then, each new connection starts a new script.
    has_answered: bool,
    advanced_at: Instant,
    /// The number of connections that have failed since the last progress.
    failures: u32,
}

impl Job {
    /// Prepares a background script. `work` is the shell code that reads or writes the data. `relay` is the shell code that passes this
    /// data to or from the numbered segments.
    pub(super) fn new(
        client: &kube::Client,
        request: &ExecRequest,
        (relay, work): (&str, &str),
        arguments: &[&str],
    ) -> Self {
        let idle = (request.timeout.min(Duration::from_hours(24)) + LINGER).as_secs();
        let start = format!("idle={idle} segment={SEGMENT}\nwork() {{\n{work}\n}}");
        Self {
            client: client.clone(),
            request: request.clone(),
            script: compact(&[&start, relay, include_str!("job.sh")]),
            arguments: arguments.iter().map(|word| (*word).to_owned()).collect(),
            id: String::new(),
            has_answered: false,
            advanced_at: Instant::now(),
            failures: 0,
        }
    }

    /// Returns `pod/container`.
    pub(super) fn place(&self) -> String {
        format!("{}/{}", self.request.pod, self.request.container)
    }

    /// Opens a new connection to the background script, and resumes its data stream at `position`.
    pub(super) async fn connect(
        &mut self,
        session: &str,
        position: u64,
    ) -> Result<TarProcess, CopyError> {
        let mut job = "";
        if !self.has_answered {
            self.id = format!("chain-copy-{:016x}", RandomState::new().hash_one(&self.id));
            job = &self.script;
        }
        let window = format!("window={WINDOW}");
        let session = compact(&[&window, include_str!("session.sh"), session]);
        let (segment, skip) = (position / SEGMENT as u64, position % SEGMENT as u64);
        let (segment, skip) = (segment.to_string(), skip.to_string());
        let mut command = vec!["sh", "-c", &session, "sh", &self.id, job, &segment, &skip];
        command.extend(self.arguments.iter().map(String::as_str));
        let request = ExecRequest {
            timeout: self.request.timeout.min(SILENCE),
            ..self.request.clone()
        };
        let starting = TarProcess::start(&self.client, &request, &command, true);
        let started = timeout(request.timeout, starting).await;
        started.unwrap_or_else(|_| {
            Err(CopyError::Disconnected {
                at: self.place(),
                stderr: String::new(),
            })
        })
    }

    /// Restarts the timeout. The time that the caller spends between two calls does not count.
    pub(super) fn restart_timeout(&mut self) {
        (self.advanced_at, self.failures) = (Instant::now(), 0);
    }

    /// Records that a connection has reached the background script.
    pub(super) fn mark_answered(&mut self) {
        self.has_answered = true;
    }

    /// Handles a failed connection by pausing before the next attempt. Returns the error instead if reconnecting cannot help, or if the
    /// timeout has passed.
    pub(super) async fn recover(&mut self, mut error: CopyError) -> Result<(), CopyError> {
        let is_transient = match &mut error {
            CopyError::Disconnected { .. } => true,
            CopyError::Stalled { after, .. } => {
                *after = self.request.timeout;
                true
            }
            CopyError::Exec(ExecError::Refused { reason, .. })
                if self.has_answered && matches!(reason.status_code(), Some(400 | 404)) =>
            {
                return Err(CopyError::Failed {
                    at: self.place(),
                    code: KILLED,
                    said: "the pod has ended".to_owned(),
                });
            }
            // The container may be terminating, so try again.
            CopyError::Exec(ExecError::NotStarted { .. }) => self.has_answered,
            CopyError::Exec(error) => error.is_transient(),
            _ => false,
        };
        if !is_transient || self.advanced_at.elapsed() >= self.request.timeout {
            self.stop().await;
            return Err(error);
        }
        if self.failures == 0 && !matches!(error, CopyError::Stalled { .. }) {
            let place = self.place();
            crate::silence::report(&format!(
                "lost the connection to {place}; resuming the copy"
            ));
        }
        sleep((Duration::from_millis(200) * self.failures).min(LONGEST_PAUSE)).await;
        self.failures += 1;
        Ok(())
    }

    /// Stops the background script. If this request fails, the script later exits by itself.
    pub(super) async fn stop(&self) {
        let command = ["sh", "-c", STOP, "sh", &self.id].map(str::to_owned);
        let request = ExecRequest {
            command: [&command, self.arguments.as_slice()].concat(),
            timeout: STOP_TIMEOUT,
            ..self.request.clone()
        };
        let _ = exec(&self.client, &request).await;
    }
}
