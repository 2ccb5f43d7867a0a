//! Receives the output of a [`Job`], and reconnects as often as needed.

use super::job::{Job, SEGMENT, WINDOW};
use crate::copy::CopyError;
use crate::exec::ExecRequest;
use crate::pods::tar_process::TarProcess;

/// The output of a script. The script must mark its own end, because the stream stays open after a success.
pub(super) struct Download {
    pub job: Job,
    session: Option<TarProcess>,
    received: u64,
    /// The number of the next segment to request over the current connection.
    requested: u64,
}

impl Download {
    pub(super) fn new(
        client: &kube::Client,
        request: &ExecRequest,
        script: &str,
        arguments: &[&str],
    ) -> Self {
        let scripts = (include_str!("download-relay.sh"), script);
        Self {
            job: Job::new(client, request, scripts, arguments),
            session: None,
            received: 0,
            requested: 0,
        }
    }

    /// Reads at least one byte. Fails if the script fails, or no byte arrives within the timeout.
    pub(super) async fn read(&mut self, buffer: &mut [u8]) -> Result<usize, CopyError> {
        self.job.restart_timeout();
        loop {
            match self.read_once(buffer).await {
                Ok(count) => {
                    self.job.mark_answered();
                    self.received += count as u64;
                    return Ok(count);
                }
                Err(error) => self.job.recover(error).await?,
            }
        }
    }

    /// Attempts one read. The session is discarded if the attempt fails.
    async fn read_once(&mut self, buffer: &mut [u8]) -> Result<usize, CopyError> {
        let segment = self.received / SEGMENT as u64;
        let mut session = if let Some(session) = self.session.take() {
            session
        } else {
            self.requested = segment;
            let script = include_str!("download.sh");
            self.job.connect(script, self.received).await?
        };
        while self.requested < segment + WINDOW as u64 {
            session.send_line().await;
            self.requested += 1;
        }
        match session.read(buffer).await? {
            0 => Err(session.failure().await),
            count => {
                self.session = Some(session);
                Ok(count)
            }
        }
    }
}
