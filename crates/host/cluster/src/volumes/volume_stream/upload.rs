//! Sends the input of a [`Job`], and reconnects as often as needed.

use std::collections::VecDeque;

use super::job::{Job, SEGMENT, WINDOW};
use crate::copy::CopyError;
use crate::exec::ExecRequest;
use crate::pods::tar_process::TarProcess;

/// The size of the first segments of a connection.
const SMALLEST_SEGMENT: usize = 256 << 10;
/// Limits the segment size to `1 / FRACTION` of the bytes sent over the current connection. Segments therefore grow gradually, and little
/// data must be resent if the connection breaks.
const FRACTION: usize = 16;
/// The maximum length of a line in a session.
const MAX_LINE: usize = 8192;

/// The input of a script.
pub(super) struct Upload {
    job: Job,
    session: Option<Session>,
    /// The bytes for the next segment.
    next: Vec<u8>,
    /// The segments that the job has not confirmed. An empty segment ends the input.
    unconfirmed: VecDeque<Vec<u8>>,
    confirmed: u64,
    /// The exit code and the errors of the script.
    end: Option<(i32, String)>,
}

struct Session {
    process: TarProcess,
    /// The number of the first segment that was not sent.
    sent: u64,
    bytes: usize,
    output: Vec<u8>,
}

impl Upload {
    pub(super) fn new(
        client: &kube::Client,
        request: &ExecRequest,
        script: &str,
        arguments: &[&str],
    ) -> Self {
        let scripts = (include_str!("upload-relay.sh"), script);
        Self {
            job: Job::new(client, request, scripts, arguments),
            session: None,
            next: Vec::new(),
            unconfirmed: VecDeque::new(),
            confirmed: 0,
            end: None,
        }
    }

    /// Sends bytes to the script. Returns `false` if the script has exited.
    pub(super) async fn write(&mut self, mut bytes: &[u8]) -> Result<bool, CopyError> {
        while !bytes.is_empty() && self.end.is_none() {
            let carried = self.session.as_ref().map_or(0, |session| session.bytes);
            let size = (carried / FRACTION).clamp(SMALLEST_SEGMENT, SEGMENT);
            let room = size.saturating_sub(self.next.len());
            let (start, rest) = bytes.split_at(room.min(bytes.len()));
            self.next.reserve_exact(room);
            self.next.extend_from_slice(start);
            bytes = rest;
            if self.next.len() >= size {
                self.unconfirmed.push_back(std::mem::take(&mut self.next));
                self.send(WINDOW - 1).await?;
            }
        }
        Ok(self.end.is_none())
    }

    /// Ends the input, and waits until the script has exited.
    pub(super) async fn finish(mut self) -> Result<(), CopyError> {
        if !self.next.is_empty() {
            self.unconfirmed.push_back(std::mem::take(&mut self.next));
        }
        self.unconfirmed.push_back(Vec::new());
        self.send(0).await?;
        self.job.stop().await;
        let at = self.job.place();
        match self.end {
            Some((0, _)) => Ok(()),
            Some((code, said)) => Err(CopyError::Failed { at, code, said }),
            None => Err(CopyError::Disconnected {
                at,
                stderr: String::new(),
            }),
        }
    }

    /// Sends all segments. Then waits until the number of unconfirmed segments is no greater than the argument `most`, or until the script
    /// has exited.
    async fn send(&mut self, most: usize) -> Result<(), CopyError> {
        self.job.restart_timeout();
        while let Err(error) = self.send_once(most).await {
            self.job.recover(error).await?;
        }
        Ok(())
    }

    /// Makes one attempt to send. The session is discarded if the attempt fails.
    async fn send_once(&mut self, most: usize) -> Result<(), CopyError> {
        let mut session = if let Some(session) = self.session.take() {
            session
        } else {
            let new = Session {
                process: self.job.connect(include_str!("upload.sh"), 0).await?,
                sent: 0,
                bytes: 0,
                output: Vec::new(),
            };
            self.receive(new).await?
        };
        for (number, segment) in (self.confirmed..).zip(&self.unconfirmed) {
            if number >= session.sent && self.end.is_none() {
                let header = format!("{number} {}\n", segment.len());
                for bytes in [header.as_bytes(), segment, b"\n"] {
                    session.process.write_all(bytes).await?;
                }
                session.sent = number + 1;
                session.bytes = session.bytes.saturating_add(segment.len());
            }
        }
        while self.unconfirmed.len() > most && self.end.is_none() {
            session = self.receive(session).await?;
        }
        self.session = Some(session);
        Ok(())
    }

    /// Reads one line of a session.
    async fn receive(&mut self, mut session: Session) -> Result<Session, CopyError> {
        let mut byte = [0];
        while byte != *b"\n" {
            if session.output.len() > MAX_LINE || session.process.read(&mut byte).await? == 0 {
                return Err(session.process.failure().await);
            }
            session.output.extend(byte);
        }
        self.job.mark_answered();
        let line = String::from_utf8_lossy(&std::mem::take(&mut session.output)).into_owned();
        if let Some((code, said)) = line
            .strip_prefix("end ")
            .and_then(|rest| rest.split_once(' '))
        {
            self.end = Some((code.parse().unwrap_or(1), said.trim().to_owned()));
        }
        let stored = line.trim().parse().unwrap_or(0);
        while self.confirmed < stored && self.unconfirmed.pop_front().is_some() {
            self.confirmed += 1;
            self.job.restart_timeout();
        }
        Ok(session)
    }
}
