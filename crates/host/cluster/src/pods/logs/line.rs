//! Parses log lines into the kubelet's timestamp prefix and the container's output.

use std::io;

use futures::AsyncBufReadExt as _;
use futures::io::AsyncBufRead;
use jiff::Timestamp;

/// The maximum line length in bytes. A longer line is truncated and ends with [`CUT_MARK`].
const MAX_LINE: usize = 4 * 1024 * 1024;

/// The suffix of a truncated line.
const CUT_MARK: &[u8] = b" [truncated at 4 MiB by kubectl chain]";

/// One line of a container, without its newline.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct LogLine {
    /// When the container runtime received the line. `None` for text that the kubelet inserted.
    pub stamp: Option<Timestamp>,
    /// Whether the line ended with a newline. Only the last line of a log can lack it.
    pub newline: bool,
    bytes: Vec<u8>,
    text_start: usize,
}

impl LogLine {
    /// Parses `2026-11-20T19:24:22.123456789Z text`.
    pub(super) fn parse(bytes: Vec<u8>, newline: bool) -> Self {
        let split = bytes.iter().take(40).position(|byte| *byte == b' ');
        // A timestamp on its own is an empty line that was cut off before the space.
        let (head, text_start) = match split {
            Some(at) => (bytes.get(..at), at + 1),
            None => (Some(bytes.as_slice()), bytes.len()),
        };
        let stamp = head
            .filter(|head| head.len() >= 20 && head.first().is_some_and(u8::is_ascii_digit))
            .and_then(|head| std::str::from_utf8(head).ok())
            .and_then(|head| head.parse().ok());
        let text_start = if stamp.is_some() { text_start } else { 0 };
        Self {
            stamp,
            newline,
            bytes,
            text_start,
        }
    }

    /// Returns the container's output, which need not be UTF-8.
    pub fn text(&self) -> &[u8] {
        self.bytes.get(self.text_start..).unwrap_or_default()
    }

    /// Returns the line with its timestamp, as `--timestamps` prints it.
    pub fn stamped(&self) -> &[u8] {
        &self.bytes
    }

    /// Truncates the line to the remaining byte limit (`left`), and returns the resulting size. The size includes the newline. It also
    /// includes the timestamp if `stamped` is true.
    pub(super) fn limit(&mut self, left: u64, stamped: bool) -> u64 {
        let left = usize::try_from(left).unwrap_or(usize::MAX);
        let hidden = if stamped { 0 } else { self.text_start };
        let shown = self.bytes.len().saturating_sub(hidden);
        if shown >= left {
            self.newline = self.newline && shown < left;
            self.bytes.truncate(hidden.saturating_add(left));
            self.text_start = self.text_start.min(self.bytes.len());
            return left as u64;
        }
        (shown + usize::from(self.newline)) as u64
    }

    /// Returns whether the kubelet inserted this line, for example to report that the container was removed. Container output always
    /// has a timestamp.
    pub(super) fn is_kubelet_message(&self) -> bool {
        const KUBELET_MESSAGES: [&[u8]; 4] = [
            b"unable to retrieve container logs for ",
            b"failed to ",
            b"rpc error: ",
            b"Error: ",
        ];
        self.stamp.is_none()
            && KUBELET_MESSAGES
                .iter()
                .any(|message| self.bytes.starts_with(message))
    }
}

/// The result of reading a line.
pub(super) enum Read {
    /// A complete line.
    Line(LogLine),
    /// The log ended cleanly. Holds the last line if it has no newline.
    End(Option<LogLine>),
}

/// Splits a log into lines. `next` is cancel-safe: a partially read line is kept for the next call.
pub(super) struct Lines<R> {
    reader: R,
    line: Vec<u8>,
    cut: bool,
}

impl<R: AsyncBufRead + Unpin> Lines<R> {
    pub(super) fn new(reader: R) -> Self {
        Self {
            reader,
            line: Vec::new(),
            cut: false,
        }
    }

    /// Reads the next line. Fails if the connection breaks. A partial line is then discarded, because the server sends it again after
    /// reconnecting.
    pub(super) async fn next(&mut self) -> io::Result<Read> {
        loop {
            let chunk = self.reader.fill_buf().await?;
            if chunk.is_empty() {
                let line = std::mem::take(&mut self.line);
                let line = (!line.is_empty()).then(|| LogLine::parse(line, false));
                return Ok(Read::End(line));
            }
            let end = chunk.iter().position(|byte| *byte == b'\n');
            let part = chunk.get(..end.unwrap_or(chunk.len())).unwrap_or_default();
            let used = part.len() + usize::from(end.is_some());
            if self.line.len() + part.len() <= MAX_LINE {
                self.line.extend_from_slice(part);
            } else if !self.cut {
                let room = MAX_LINE.saturating_sub(self.line.len());
                self.line
                    .extend_from_slice(part.get(..room).unwrap_or_default());
                self.line.extend_from_slice(CUT_MARK);
                self.cut = true;
            }
            self.reader.consume_unpin(used);
            if end.is_some() {
                self.cut = false;
                return Ok(Read::Line(LogLine::parse(
                    std::mem::take(&mut self.line),
                    true,
                )));
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    async fn all(bytes: &[u8]) -> (Vec<LogLine>, Option<LogLine>) {
        let mut lines = Lines::new(futures::io::BufReader::with_capacity(7, bytes));
        let mut got = Vec::new();
        loop {
            match lines.next().await.unwrap() {
                Read::Line(line) => got.push(line),
                Read::End(last) => return (got, last),
            }
        }
    }

    #[tokio::test]
    async fn lines_are_whole_whatever_the_chunks_are() {
        let (lines, last) =
            all(b"2026-11-20T19:24:22.000000001Z a b\n2026-11-20T21:24:22.5+02:00 \n2026-11-20T19:24:23Z par").await;
        assert_eq!(lines[0].text(), b"a b");
        assert_eq!(lines[0].stamp.unwrap().subsec_nanosecond(), 1);
        assert_eq!(lines[1].text(), b"");
        assert_eq!(
            lines[1].stamp,
            Some("2026-11-20T19:24:22.5Z".parse().unwrap())
        );
        assert_eq!(lines[1].stamped(), b"2026-11-20T21:24:22.5+02:00 ");
        let last = last.unwrap();
        assert_eq!((last.text(), last.newline), (&b"par"[..], false));
    }

    #[tokio::test]
    async fn invalid_utf8_and_unstamped_lines_pass() {
        let (lines, _) = all(b"2026-11-20T19:24:22Z \xff\xfe\nplain text\n\nunable to retrieve container logs for x\n").await;
        assert_eq!(lines[0].text(), b"\xff\xfe");
        assert_eq!(
            (lines[1].stamp, lines[1].text()),
            (None, &b"plain text"[..])
        );
        assert!(!lines[1].is_kubelet_message());
        assert_eq!(lines[2].text(), b"");
        assert!(lines[3].is_kubelet_message());
    }

    #[tokio::test]
    async fn a_long_line_is_whole_and_an_endless_one_is_cut() {
        let mut log = b"2026-11-20T19:24:22Z ".to_vec();
        log.extend(vec![b'x'; 40_000]);
        log.push(b'\n');
        log.extend(vec![b'y'; MAX_LINE + 100]);
        log.extend(b"\nz\n");
        let mut lines = Lines::new(futures::io::BufReader::with_capacity(64 * 1024, &log[..]));
        let mut next = async || match lines.next().await.unwrap() {
            Read::Line(line) => line,
            Read::End(_) => panic!("too early"),
        };
        assert_eq!(next().await.text().len(), 40_000);
        assert!(next().await.text().ends_with(CUT_MARK));
        assert_eq!(next().await.text(), b"z");
    }
}
