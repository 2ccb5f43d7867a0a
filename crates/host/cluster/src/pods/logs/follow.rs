//! Follows a log across broken connections, container restarts and pod replacements. Never repeats a line, and reports a gap where
//! lines may be missing.

use super::container_view::{ContainerView, Run};
use super::line::{Lines, Read};
use super::tail::{ConnectionEnd, StopReason, Tail, TailResult};

/// The number of attempts to read the rest of a restarted container's previous log.
const ATTEMPTS_AT_PREVIOUS: u32 = 3;

impl Tail {
    /// Follows the log until the workload is deleted, the byte limit is reached or the receiver is dropped.
    pub(super) async fn follow(&mut self) -> TailResult {
        // Whether the followed run has ended and its log has been read completely.
        let mut drained = false;
        let mut owner = self.target.pod.strip_suffix("-0").map(str::to_owned);
        loop {
            let view = match self.read_pod().await {
                Ok(Some(view)) => view,
                Ok(None) => {
                    self.wait_for_new_pod(owner.as_deref()).await?;
                    continue;
                }
                Err(error) => {
                    self.retry_or_fail(error).await?;
                    continue;
                }
            };
            self.check_container(&view)?;
            owner.clone_from(&view.owner);
            let Some(run) = view.run.clone() else {
                self.wait_for_start(&view).await?;
                continue;
            };
            let same = self.run.as_ref().is_some_and(|before| run.is_same(before));
            if same && drained {
                self.wait_for_restart(&view).await?;
                continue;
            }
            let since = match self.run.clone() {
                None => {
                    if self.options.tail == Some(0)
                        && let Err(error) = self.skip_existing_lines().await
                    {
                        self.retry_or_fail(error).await?;
                        continue;
                    }
                    self.resume.reconnect()
                }
                Some(_) if same => self.resume.reconnect(),
                Some(before) => {
                    self.switch_run(&before, &run, drained).await?;
                    self.resume.restarted()
                }
            };
            drained = false;
            self.run = Some(run.clone());
            let parameters = self.parameters(since, true, false);
            let log = match self.open(&parameters).await {
                Ok(log) => log,
                // Status 400 means that the container has not started or has exited again. Status 404 means that the pod is missing. In
                // both cases, the next iteration reads the pod's status to find the cause.
                Err(kube::Error::Api(status)) if matches!(status.code, 400 | 404) => {
                    self.pause(self.timing.poll_interval).await?;
                    continue;
                }
                Err(error) => {
                    self.retry_or_fail(error).await?;
                    continue;
                }
            };
            match self.read_connection(log, Some(&run)).await? {
                ConnectionEnd::Clean(last) => {
                    self.partial_line = last.or_else(|| self.partial_line.take());
                    if run.ended.is_some() {
                        drained = true;
                        self.emit_partial_line().await?;
                        if self.resume.misses_anchor() {
                            let from = self.resume.last();
                            self.gap("the log was rotated or truncated".into(), from, None)
                                .await?;
                        }
                    } else {
                        // Wait and try again instead of failing. The container may have exited, and the pod's status may not show that yet.
                        let wait = self.backoff.next().unwrap_or(self.timing.longest);
                        self.pause(wait).await?;
                    }
                }
                ConnectionEnd::Broken(error) => {
                    self.retry_or_fail(kube::Error::ReadEvents(error)).await?;
                }
                ConnectionEnd::Silent => {}
                ConnectionEnd::Stale => self.pause(self.timing.first).await?,
            }
        }
    }

    /// Marks all existing lines as read, for `--tail=0`.
    async fn skip_existing_lines(&mut self) -> Result<(), kube::Error> {
        let mut parameters = self.parameters(None, false, false);
        parameters.tail_lines = Some(1);
        let mut lines = Lines::new(self.open(&parameters).await?);
        loop {
            let (line, end) = match lines.next().await.map_err(kube::Error::ReadEvents)? {
                Read::Line(line) => (Some(line), false),
                Read::End(line) => (line, true),
            };
            if let Some(line) = line
                && let Some(stamp) = line.stamp
            {
                self.resume.join_at(stamp, line.text());
            }
            if end {
                break;
            }
        }
        // Show all new lines. If the log is still empty, it is shown from its start.
        self.clear_start_options();
        Ok(())
    }

    /// Switches from one run of the container to a later one: reads the rest of the old log, and reports a gap if that
    /// is not possible.
    async fn switch_run(&mut self, before: &Run, run: &Run, drained: bool) -> TailResult {
        let (from, to) = (self.resume.last(), run.started);
        if !run.is_same_pod(before) {
            self.emit_partial_line().await?;
            self.gap("pod was replaced".into(), from, to).await?;
            self.resume.reset();
            self.clear_start_options();
            if run.has_previous() {
                self.read_previous_run(false).await?;
                self.resume.reset();
            }
            return Ok(());
        }
        let how = run.previous_ended.as_deref().unwrap_or("reason unknown");
        if run.is_next_after(before) {
            let whole = drained || self.read_previous_run(true).await?;
            self.emit_partial_line().await?;
            if !whole {
                self.gap(format!("container restarted ({how})"), from, to)
                    .await?;
            }
        } else {
            let times = run.restarts_since(before);
            self.emit_partial_line().await?;
            self.gap(
                format!("container restarted {times} times ({how})"),
                from,
                to,
            )
            .await?;
            self.read_previous_run(false).await?;
        }
        self.clear_start_options();
        self.note_once(format!("container restarted ({how})")).await
    }

    /// Clears `--tail` and `--since`. They apply only to the first run, and later runs are shown in full.
    fn clear_start_options(&mut self) {
        self.options.tail = None;
        self.options.since = None;
    }

    /// Reads the log of the container's previous run. If part of that log was already read (`known`), reads only the rest. Returns true if
    /// no lines are missing.
    async fn read_previous_run(&mut self, known: bool) -> TailResult<bool> {
        for _ in 0..ATTEMPTS_AT_PREVIOUS {
            let since = if known {
                self.resume.reconnect()
            } else {
                self.resume.restarted()
            };
            let parameters = self.parameters(since, false, true);
            let log = match self.open(&parameters).await {
                Ok(log) => log,
                Err(kube::Error::Api(status)) if status.code < 429 => return Ok(false),
                Err(_) => {
                    self.pause(self.timing.first).await?;
                    continue;
                }
            };
            match self.read_connection(log, None).await? {
                ConnectionEnd::Clean(last) => {
                    if let Some(last) = last {
                        self.accept_line(last).await?;
                    }
                    return Ok(!self.resume.misses_anchor());
                }
                ConnectionEnd::Broken(_) | ConnectionEnd::Silent | ConnectionEnd::Stale => {
                    self.pause(self.timing.first).await?;
                }
            }
        }
        Ok(false)
    }

    async fn wait_for_start(&mut self, view: &ContainerView) -> TailResult {
        let why = self.explain_start(view).await?;
        self.note_once(format!("waiting for the container to start ({why})"))
            .await?;
        self.pause(self.timing.poll_interval).await
    }

    async fn wait_for_restart(&mut self, view: &ContainerView) -> TailResult {
        if view.finished && view.owner.is_none() {
            return Err(StopReason::Finished);
        }
        if let Some(how) = self.run.as_ref().and_then(|run| run.ended.clone()) {
            self.note_once(format!(
                "container terminated ({how}); waiting for it to restart"
            ))
            .await?;
        }
        self.pause(self.timing.poll_interval).await
    }

    /// Waits for the `StatefulSet` to replace a missing pod. Ends the log if the `StatefulSet` was deleted too.
    async fn wait_for_new_pod(&mut self, owner: Option<&str>) -> TailResult {
        let known = self.run.is_some();
        let Some(owner) = owner else {
            return Err(if known {
                StopReason::Finished
            } else {
                self.pod_not_found()
            });
        };
        match self.sets.get_opt(owner).await {
            Ok(None) if known => {
                self.emit_partial_line().await?;
                self.note_once("pod and StatefulSet were deleted".into())
                    .await?;
                return Err(StopReason::Finished);
            }
            Ok(None) => return Err(self.pod_not_found()),
            Ok(Some(set)) if set.spec.replicas == Some(0) => {
                self.note_once(format!("statefulset {owner} is scaled to zero; waiting"))
                    .await?;
            }
            // Also keep waiting if the user may not read the `StatefulSet`.
            _ => self.note_once("waiting for a new pod".into()).await?,
        }
        self.pause(self.timing.poll_interval).await
    }
}
