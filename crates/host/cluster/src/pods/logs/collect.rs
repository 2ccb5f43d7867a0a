//! The log of one container as bytes, for reports and for the `logs` step of plugins.

use jiff::Timestamp;

use super::{
    LogError, LogEvent, LogOptions, LogTarget, Since, StartReport, stream_from, timing_for,
};

/// The collected part of a log.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Collected {
    /// Whole lines, each with its newline. Timestamps are included only on request.
    pub bytes: Vec<u8>,
    /// Whether older lines were dropped to stay within the limit.
    pub truncated: bool,
}

/// Reads a container's log from `since_ms` (milliseconds since the Unix epoch; 0 reads all of it). Keeps the newest lines that fit in
/// `limit` bytes, because plugins look for the latest occurrence of an event.
///
/// Fails if the pod or container does not exist, or the container has not started.
pub async fn collect(
    client: &kube::Client,
    target: LogTarget,
    since_ms: u64,
    limit: usize,
) -> Result<Collected, LogError> {
    let since = i64::try_from(since_ms).ok().filter(|ms| *ms > 0);
    let since = since.and_then(|ms| Timestamp::from_millisecond(ms).ok());
    let options = LogOptions {
        since: since.map(Since::At),
        ..LogOptions::default()
    };
    collect_newest(client, target, &options, limit).await
}

/// Reads a log with the given options, and keeps the newest lines that fit in `limit` bytes.
pub async fn collect_newest(
    client: &kube::Client,
    target: LogTarget,
    options: &LogOptions,
    limit: usize,
) -> Result<Collected, LogError> {
    let since = match options.since {
        Some(Since::At(time)) => Some(time),
        _ => None,
    };
    let mut events = stream_from(
        vec![(client.clone(), target)],
        options,
        timing_for(options),
        StartReport::Nothing,
    );
    let mut kept = NewestLines::new(limit);
    while let Some((_, event)) = events.next().await {
        match event {
            // The server truncates `sinceTime` to whole seconds, so drop the earlier lines here.
            LogEvent::Line(line) if line.stamp < since && line.stamp.is_some() => {}
            LogEvent::Line(line) => match line.stamp.filter(|_| options.timestamps) {
                Some(time) => kept.push(&[format!("{time:.3} ").as_bytes(), line.text()].concat()),
                None => kept.push(line.text()),
            },
            LogEvent::Gap(_) => kept.truncated = true,
            LogEvent::Note(_) | LogEvent::End(None) => {}
            LogEvent::End(Some(error)) => return Err(error),
        }
    }
    Ok(kept.finish())
}

/// A buffer that keeps the newest lines within a byte limit.
struct NewestLines {
    lines: std::collections::VecDeque<Vec<u8>>,
    size: usize,
    limit: usize,
    truncated: bool,
}

impl NewestLines {
    fn new(limit: usize) -> Self {
        Self {
            lines: std::collections::VecDeque::new(),
            size: 0,
            limit,
            truncated: false,
        }
    }

    fn push(&mut self, line: &[u8]) {
        self.size += line.len() + 1;
        self.lines.push_back(line.to_vec());
        while self.size > self.limit {
            let Some(dropped) = self.lines.pop_front() else {
                break;
            };
            self.size -= dropped.len() + 1;
            self.truncated = true;
        }
    }

    fn finish(self) -> Collected {
        let mut bytes = Vec::with_capacity(self.size);
        for line in self.lines {
            bytes.extend_from_slice(&line);
            bytes.push(b'\n');
        }
        Collected {
            bytes,
            truncated: self.truncated,
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_newest_lines_stay() {
        let mut kept = NewestLines::new(8);
        for line in ["one", "two", "six"] {
            kept.push(line.as_bytes());
        }
        assert_eq!(
            kept.finish(),
            Collected {
                bytes: b"two\nsix\n".to_vec(),
                truncated: true
            }
        );
    }
}
