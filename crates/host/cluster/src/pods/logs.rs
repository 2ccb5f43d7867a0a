//! Reads container logs to their end, or follows them across restarts, pod replacements and broken connections.
//!
//! No line is ever repeated, and a gap marks each place where lines may be missing. Lines can be lost when a pod is replaced or the
//! kubelet rotates a log. [`resume`] decides which lines are new, `tail` reads one log in a task, `follow` continues across restarts
//! and replaced pods, and `merge` combines several logs into one stream.

mod backoff;
mod collect;
mod container_view;
mod error;
#[cfg(test)]
mod fake_server;
mod follow;
mod line;
mod listed;
mod merge;
mod nodes;
pub mod resume;
mod starting;
mod tail;
#[cfg(test)]
mod tests;

use std::fmt;
use std::time::Duration;

use jiff::Timestamp;
use tokio::sync::mpsc;
use tokio::task::JoinSet;

use self::starting::StartReport;

pub use backoff::LogTiming;
pub use collect::{Collected, collect, collect_newest};
pub use error::LogError;
pub use line::LogLine;
pub use merge::LogStream;
pub use nodes::{Containers, FindError, NodePod, find_nodes, list_nodes};

/// The number of buffered events per log. The buffer is small, so a slow reader causes backpressure instead of memory growth.
const BUFFERED_EVENTS: usize = 256;

/// A container whose log is read.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogTarget {
    /// The pod's namespace.
    pub namespace: String,
    /// The pod's name.
    pub pod: String,
    /// The container's name.
    pub container: String,
    /// The prefix for each line, such as `node0 consensus`.
    pub label: String,
}

impl LogTarget {
    /// Returns the target's name for messages, such as `node0/consensus`.
    pub fn name(&self) -> String {
        self.label.replace(' ', "/")
    }
}

/// The time at which to start reading a log.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Since {
    /// This long ago, according to the server's clock.
    Ago(Duration),
    /// At this time. The server truncates it to whole seconds.
    At(Timestamp),
}

/// Options for reading logs.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct LogOptions {
    /// Keeps streaming until the workload is deleted.
    pub follow: bool,
    /// Starts this many lines before the end of the log.
    pub tail: Option<u64>,
    /// Skips lines before this time.
    pub since: Option<Since>,
    /// Reads the container's previous run. That run has ended, so it is never followed.
    pub previous: bool,
    /// Prints timestamps, which count toward `limit_bytes`.
    pub timestamps: bool,
    /// Ends each log after this many bytes.
    pub limit_bytes: Option<u64>,
}

/// A position in a log where lines may be missing.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Gap {
    /// The cause, such as `pod was replaced`.
    pub reason: String,
    /// The timestamp of the last line before the gap.
    pub from: Option<Timestamp>,
    /// The timestamp of the first line after the gap, or the container's start time.
    pub to: Option<Timestamp>,
}

impl fmt::Display for Gap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "gap: {}, ", self.reason)?;
        match (self.from, self.to) {
            (Some(from), Some(to)) => write!(f, "lines between {from} and {to} may be missing"),
            (Some(from), None) => write!(f, "lines after {from} may be missing"),
            (None, Some(to)) => write!(f, "lines before {to} may be missing"),
            (None, None) => write!(f, "lines may be missing"),
        }
    }
}

/// An item in a log stream.
#[derive(Debug)]
pub enum LogEvent {
    /// A log line.
    Line(LogLine),
    /// Lines may be missing here.
    Gap(Gap),
    /// A one-line notice for the user, to be printed to stderr.
    Note(String),
    /// The log has ended, possibly with an error. This is the last event of a target.
    End(Option<LogError>),
}

/// Opens the logs of `targets` in parallel. Each event carries the index of its target. Followed logs are merged in order of arrival,
/// and other logs by timestamp.
pub fn stream(targets: Vec<(kube::Client, LogTarget)>, options: &LogOptions) -> LogStream {
    stream_from(
        targets,
        options,
        timing_for(options),
        StartReport::ReasonAndLog,
    )
}

fn timing_for(options: &LogOptions) -> LogTiming {
    let mut timing = LogTiming::default();
    if !options.follow || options.previous {
        // Use shorter timeouts. The lines are merged by time, so one log that does not arrive holds back all others.
        (timing.answer, timing.give_up, timing.silence) = (
            Duration::from_secs(10),
            Duration::from_secs(5),
            Duration::from_secs(30),
        );
    }
    timing
}

/// Like [`stream`], but for a single cluster and with custom timeouts and delays.
pub fn stream_with_timing(
    client: &kube::Client,
    targets: Vec<LogTarget>,
    options: &LogOptions,
    timing: LogTiming,
) -> LogStream {
    let targets = targets
        .into_iter()
        .map(|target| (client.clone(), target))
        .collect();
    stream_from(targets, options, timing, StartReport::ReasonAndLog)
}

fn stream_from(
    targets: Vec<(kube::Client, LogTarget)>,
    options: &LogOptions,
    timing: LogTiming,
    report: StartReport,
) -> LogStream {
    let mut tasks = JoinSet::new();
    let mut inputs = Vec::with_capacity(targets.len());
    for (client, target) in &targets {
        // Show the log of a failed init container only if a single container of this pod is being read. With several containers, the same
        // log would be shown once for each.
        let mut others = targets.iter().map(|(_, other)| other);
        let is_alone = others.all(|other| other.pod != target.pod || other == target);
        let report = if is_alone {
            report
        } else {
            StartReport::Reason
        };
        let (send, receive) = mpsc::channel(BUFFERED_EVENTS);
        tasks.spawn(
            tail::Tail::new(
                client,
                target.clone(),
                options.clone(),
                timing,
                report,
                send,
            )
            .run(),
        );
        inputs.push(receive);
    }
    LogStream::new(inputs, !options.follow || options.previous, tasks)
}
