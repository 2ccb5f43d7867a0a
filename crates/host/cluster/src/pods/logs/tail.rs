//! Reads one log in a task: connects, splits lines, drops duplicates, counts bytes and sends the new lines as events.
//!
//! This module handles single connections and logs that are not followed. [`super::follow`] continues across restarts and replaced
//! pods.

use std::time::Duration;

use futures::io::AsyncBufRead;
use jiff::Timestamp;
use k8s_openapi::api::apps::v1::StatefulSet;
use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::api::LogParams;
use tokio::sync::mpsc;
use tokio::time::{Instant, timeout};

use super::backoff::{Backoff, LogTiming};
use super::container_view::{ContainerView, Run};
use super::error::{LogError, is_transient};
use super::line::{Lines, LogLine, Read};
use super::resume::{Decision, Resume};
use super::starting::StartReport;
use super::{Gap, LogEvent, LogOptions, LogTarget, Since};

/// The timeout for a Kubernetes node that is not ready. It may still serve logs, so it gets one short attempt.
const SILENT_HOST_TIMEOUT: Duration = Duration::from_secs(3);

/// Why a task ends.
pub(super) enum StopReason {
    /// The log has ended, or the byte limit was reached.
    Finished,
    /// The receiver of the events was dropped.
    ReaderGone,
    /// Reading the log failed.
    Failed(LogError),
}

/// How a connection ended.
pub(super) enum ConnectionEnd {
    /// The connection closed cleanly. Holds the last line if it has no newline yet.
    Clean(Option<LogLine>),
    /// The connection broke.
    Broken(std::io::Error),
    /// No data arrived for [`LogTiming::silence`].
    Silent,
    /// The container restarted before the connection was opened, so the log belongs to a different run than expected.
    Stale,
}

/// The result of a step. `Err` ends the task.
pub(super) type TailResult<T = ()> = Result<T, StopReason>;

/// The task that reads one log.
pub(super) struct Tail {
    pub target: LogTarget,
    pub options: LogOptions,
    pub timing: LogTiming,
    pub pods: Api<Pod>,
    pub sets: Api<StatefulSet>,
    pub resume: Resume,
    pub backoff: Backoff,
    /// The run of the container whose log is being read. The field `resume` tracks the lines of this run.
    pub run: Option<Run>,
    /// A final line that has no newline yet. It is held back until it is certain that the rest of the line will not arrive.
    pub partial_line: Option<LogLine>,
    pub start_report: StartReport,
    events: mpsc::Sender<LogEvent>,
    started_at: Instant,
    bytes_left: Option<u64>,
    last_note: Option<String>,
}

impl Tail {
    pub fn new(
        client: &kube::Client,
        target: LogTarget,
        options: LogOptions,
        timing: LogTiming,
        start_report: StartReport,
        events: mpsc::Sender<LogEvent>,
    ) -> Self {
        Self {
            pods: Api::namespaced(client.clone(), &target.namespace),
            sets: Api::namespaced(client.clone(), &target.namespace),
            resume: Resume::new(),
            backoff: Backoff::new(timing),
            run: None,
            partial_line: None,
            start_report,
            events,
            started_at: Instant::now(),
            bytes_left: options.limit_bytes,
            last_note: None,
            target,
            options,
            timing,
        }
    }

    /// Reads or follows the log, and then sends [`LogEvent::End`].
    pub async fn run(mut self) {
        let ended = if self.options.follow && !self.options.previous {
            self.follow().await
        } else {
            self.read_once().await
        };
        let error = match ended {
            Ok(()) | Err(StopReason::Finished) => None,
            Err(StopReason::ReaderGone) => return,
            Err(StopReason::Failed(error)) => Some(error),
        };
        let _ = self.events.send(LogEvent::End(error)).await;
    }

    /// Reads the log to its end without following it. Reconnects if the connection breaks.
    async fn read_once(&mut self) -> TailResult {
        let mut before: Option<Run> = None;
        loop {
            let view = match self.read_pod().await {
                Ok(Some(view)) => view,
                Ok(None) => return Err(self.no_pod().await),
                Err(error) => {
                    self.retry_or_fail(error).await?;
                    continue;
                }
            };
            self.check_container(&view)?;
            if let (Some(before), Some(now)) = (&before, &view.run)
                && !now.is_same(before)
            {
                return Err(StopReason::Failed(LogError::Replaced {
                    target: self.target.name(),
                }));
            }
            if view.run.is_none()
                && view.silent_host.is_none()
                && self.start_report != StartReport::Nothing
            {
                let reason = self.explain_start(&view).await?;
                return Err(self.not_started(&reason));
            }
            before = view.run.or(before);
            let since = self.resume.reconnect();
            let parameters = self.parameters(since, false, self.options.previous);
            if view.silent_host.is_some() {
                self.timing.answer = self.timing.answer.min(SILENT_HOST_TIMEOUT);
            }
            match self.open(&parameters).await {
                Err(error) if is_transient(&error) && view.silent_host.is_some() => {
                    let host = view.silent_host.unwrap_or_default();
                    let cause =
                        std::io::Error::other(format!("Kubernetes node {host} is not ready"));
                    let (target, reason) =
                        (self.target.name(), kube::Error::ReadEvents(cause).into());
                    return Err(StopReason::Failed(LogError::Refused { target, reason }));
                }
                Ok(log) => match self.read_connection(log, None).await? {
                    ConnectionEnd::Clean(last) => {
                        if let Some(last) = last {
                            self.accept_line(last).await?;
                        }
                        return Ok(());
                    }
                    ConnectionEnd::Broken(error) => {
                        self.retry_or_fail(kube::Error::ReadEvents(error)).await?;
                    }
                    ConnectionEnd::Silent | ConnectionEnd::Stale => {}
                },
                Err(error) => self.retry_or_fail(error).await?,
            }
        }
    }

    /// Builds the request parameters. `since` is the time to resume from. On the first request, the user's `--since` and `--tail` apply
    /// instead.
    pub fn parameters(&self, since: Option<Timestamp>, follow: bool, previous: bool) -> LogParams {
        let mut parameters = LogParams {
            container: Some(self.target.container.clone()),
            follow,
            previous,
            timestamps: true,
            since_time: since,
            ..LogParams::default()
        };
        if since.is_none() && self.resume.last().is_none() {
            parameters.tail_lines = self
                .options
                .tail
                .map(|lines| i64::try_from(lines).unwrap_or(i64::MAX));
            match self.options.since {
                // Add the elapsed time, so that a slow connection does not shift the start.
                Some(Since::Ago(ago)) => {
                    let seconds = ago
                        .saturating_add(self.started_at.elapsed())
                        .as_secs_f64()
                        .ceil()
                        .max(1.0);
                    #[allow(clippy::cast_possible_truncation, reason = "saturates, and is whole")]
                    let seconds = seconds as i64;
                    parameters.since_seconds = Some(seconds);
                }
                Some(Since::At(time)) => parameters.since_time = Some(time),
                None => {}
            }
        }
        parameters
    }

    /// Opens the log stream. Times out after [`LogTiming::answer`].
    pub async fn open(
        &self,
        parameters: &LogParams,
    ) -> Result<impl AsyncBufRead + use<>, kube::Error> {
        let opening = self.pods.log_stream(&self.target.pod, parameters);
        timeout(self.timing.answer, opening)
            .await
            .map_err(timed_out)?
            .map(Box::pin)
    }

    /// Reads the container's status. Returns `None` if the pod does not exist.
    pub(crate) async fn read_pod(&self) -> Result<Option<ContainerView>, kube::Error> {
        let pod = timeout(self.timing.answer, self.pods.get_opt(&self.target.pod)).await;
        let pod = pod.map_err(timed_out)??;
        Ok(pod.map(|pod| ContainerView::of(&pod, &self.target.container)))
    }

    pub fn check_container(&self, view: &ContainerView) -> TailResult {
        if view.containers.contains(&self.target.container) {
            return Ok(());
        }
        Err(StopReason::Failed(LogError::NoContainer {
            pod: self.target.pod.clone(),
            container: self.target.container.clone(),
            known: view.containers.clone(),
        }))
    }

    pub(crate) fn pod_not_found(&self) -> StopReason {
        StopReason::Failed(LogError::NoPod {
            namespace: self.target.namespace.clone(),
            pod: self.target.pod.clone(),
        })
    }

    /// Reads lines from one connection. `expected` is the container run whose log the caller wants. If it is set, reads the pod's status
    /// again before accepting the first new line. This detects a restart, after which the connection would deliver the log of another run.
    pub(crate) async fn read_connection(
        &mut self,
        log: impl AsyncBufRead + Unpin,
        expected: Option<&Run>,
    ) -> TailResult<ConnectionEnd> {
        let mut lines = Lines::new(log);
        let mut checked = expected.is_none();
        let mut checked_gap = expected.is_none();
        let events = self.events.clone();
        loop {
            let read = tokio::select! {
                read = lines.next() => read,
                () = events.closed() => return Err(StopReason::ReaderGone),
                () = tokio::time::sleep(self.timing.silence) => return Ok(ConnectionEnd::Silent),
            };
            let line = match read {
                Ok(Read::Line(line)) => line,
                Ok(Read::End(last)) => return Ok(ConnectionEnd::Clean(last)),
                Err(error) => return Ok(ConnectionEnd::Broken(error)),
            };
            self.backoff.clear();
            let decision = line.stamp.map(|stamp| self.resume.peek(stamp, line.text()));
            if decision != Some(Decision::Skip) && !checked {
                checked = true;
                if self.run_has_changed(expected).await {
                    return Ok(ConnectionEnd::Stale);
                }
            }
            if decision == Some(Decision::EmitAfterGap) && !checked_gap {
                // The pod's status lags behind the kubelet: wait before reporting a gap.
                checked_gap = true;
                self.pause(self.timing.poll_interval).await?;
                if self.run_has_changed(expected).await {
                    return Ok(ConnectionEnd::Stale);
                }
            }
            self.accept_line(line).await?;
        }
    }

    async fn run_has_changed(&self, expected: Option<&Run>) -> bool {
        let Some(expected) = expected else {
            return false;
        };
        match self.read_pod().await {
            Ok(Some(view)) => view.run.is_none_or(|run| !run.is_same(expected)),
            Ok(None) => true,
            // The pod could not be read, so assume that the container has not restarted. Even if it has, `Resume` prevents duplicate lines.
            Err(_) => false,
        }
    }

    /// Emits a line if it is new.
    pub(crate) async fn accept_line(&mut self, line: LogLine) -> TailResult {
        let Some(stamp) = line.stamp else {
            if line.is_kubelet_message() {
                let text = String::from_utf8_lossy(line.text()).into_owned();
                return self.note_once(format!("the kubelet reports: {text}")).await;
            }
            return self.emit(line).await;
        };
        let before = self.resume.last();
        match self.resume.feed(stamp, line.text()) {
            Decision::Skip => return Ok(()),
            Decision::Emit => {}
            Decision::EmitAfterGap => {
                let reason = "the log was rotated or truncated".to_owned();
                self.gap(reason, before, Some(stamp)).await?;
            }
        }
        if self
            .partial_line
            .as_ref()
            .is_some_and(|partial_line| partial_line.stamp == Some(stamp))
        {
            self.partial_line = None;
        }
        self.emit(line).await
    }

    /// Emits the buffered line that has no newline. Call this when the rest of the line can no longer arrive.
    pub(crate) async fn emit_partial_line(&mut self) -> TailResult {
        match self.partial_line.take() {
            Some(line) => self.accept_line(line).await,
            None => Ok(()),
        }
    }

    pub async fn emit(&mut self, mut line: LogLine) -> TailResult {
        self.last_note = None;
        if let Some(left) = &mut self.bytes_left {
            *left -= line.limit(*left, self.options.timestamps);
        }
        self.send(LogEvent::Line(line)).await?;
        if self.bytes_left == Some(0) {
            Err(StopReason::Finished)
        } else {
            Ok(())
        }
    }

    pub async fn gap(
        &mut self,
        reason: String,
        from: Option<Timestamp>,
        to: Option<Timestamp>,
    ) -> TailResult {
        self.send(LogEvent::Gap(Gap { reason, from, to })).await
    }

    /// Sends a note for stderr, unless it repeats the last note and no line was emitted in between.
    pub(crate) async fn note_once(&mut self, text: String) -> TailResult {
        if self.last_note.as_ref() == Some(&text) {
            return Ok(());
        }
        self.last_note = Some(text.clone());
        self.send(LogEvent::Note(text)).await
    }

    async fn send(&mut self, event: LogEvent) -> TailResult {
        self.events
            .send(event)
            .await
            .map_err(|_| StopReason::ReaderGone)
    }

    /// Sleeps for `time`. Stops early if the event receiver is dropped.
    pub async fn pause(&self, time: Duration) -> TailResult {
        tokio::select! {
            () = tokio::time::sleep(time) => Ok(()),
            () = self.events.closed() => Err(StopReason::ReaderGone),
        }
    }

    /// Waits before a retry if the error is transient. Fails if it is permanent, or once [`LogTiming::give_up`] has elapsed.
    pub(crate) async fn retry_or_fail(&mut self, error: kube::Error) -> TailResult {
        let target = self.target.name();
        let may_retry = is_transient(&error);
        let reason = crate::error::ClientError::from(error);
        if !may_retry {
            return Err(StopReason::Failed(LogError::Refused { target, reason }));
        }
        match self.backoff.next() {
            Ok(wait) => {
                if self.backoff.failures() == 4 {
                    self.note_once(format!("connection failed ({reason}); retrying"))
                        .await?;
                }
                self.pause(wait).await
            }
            Err(after) => Err(StopReason::Failed(LogError::Lost {
                target,
                after,
                source: reason,
            })),
        }
    }
}

fn timed_out(_: tokio::time::error::Elapsed) -> kube::Error {
    kube::Error::ReadEvents(std::io::Error::new(
        std::io::ErrorKind::TimedOut,
        "the API server or the kubelet is not responding",
    ))
}
