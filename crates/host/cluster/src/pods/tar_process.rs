//! Runs `tar` in a container and streams an archive to or from it.
//!
//! kube opens the WebSocket, but its `AttachedProcess` is not used. That type sends stdin in messages of 4 KiB, which made a
//! restore a third slower, and it leaves its pipes open when the connection breaks.

use std::time::Duration;

use bytes::{Buf as _, Bytes};
use futures::stream::BoxStream;
use futures::{FutureExt as _, Sink, SinkExt as _, StreamExt as _};
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Status;
use kube::Resource as _;
use kube::api::{AttachParams, Request};
use tokio::sync::mpsc;
use tokio::task::JoinSet;
use tokio::time::timeout;
use tungstenite::Message;

use crate::copy::{CHUNK, CopyError};
use crate::exec::{ExecError, ExecRequest, exit_code, refused};

/// A suffix for a shell command that reads an archive from stdin. If the command fails, the shell reports that on stdout and consumes
/// the rest of the input. If nothing read the input, the container runtime would stop forwarding, and the error would be lost.
pub(crate) const ON_FAILURE: &str =
    r#">&2 || { code=$?; echo failed; cat >/dev/null; exit "$code"; }"#;

/// How many bytes of stderr are kept for the error message.
const MAX_STDERR: usize = 4096;
/// How many WebSocket messages can be queued in each direction. The queue keeps the connection busy while the caller encrypts or decrypts
/// data.
const QUEUE: usize = 32;
/// A ping after this time keeps proxies from closing an idle connection.
const PING_AFTER: Duration = Duration::from_secs(30);

// The first byte of a message names its channel.
const STDIN: u8 = 0;
const STDOUT: u8 = 1;
const STDERR: u8 = 2;
const STATUS: u8 = 3;
const CLOSE: u8 = 255;

/// A running `tar`. Dropping it closes the connection.
pub(crate) struct TarProcess {
    input: mpsc::Sender<Message>,
    /// The message that closes stdin, if the command has one.
    end_of_input: Option<Message>,
    output: Output,
    /// How long one read or write may take.
    timeout: Duration,
    _tasks: JoinSet<()>,
}

/// The messages from the container.
struct Output {
    /// The container, as `pod/container`.
    place: String,
    messages: BoxStream<'static, tungstenite::Result<Message>>,
    /// The unread rest of the last message on stdout.
    stdout: Bytes,
    stderr: Vec<u8>,
    status: Option<Status>,
}

impl TarProcess {
    /// Starts a command in a container. Ignores `request.command`. `request.timeout` limits each read and each write.
    pub(crate) async fn start(
        client: &kube::Client,
        request: &ExecRequest,
        command: &[&str],
        has_stdin: bool,
    ) -> Result<Self, CopyError> {
        let place = format!("{}/{}", request.pod, request.container);
        let failed = |source| refused("tar", &place, source);
        let parameters = AttachParams::default()
            .container(&request.container)
            .stdin(has_stdin);
        let upgrade = Request::new(Pod::url_path(&(), Some(&request.namespace)))
            .exec(&request.pod, command.iter().copied(), &parameters)
            .map_err(|error| failed(kube::Error::BuildRequest(error)))?;
        let connection = client.connect(upgrade).await.map_err(failed)?;
        let end_of_input = if connection.supports_stream_close() {
            Message::binary(vec![CLOSE, STDIN])
        } else {
            Message::Close(None)
        };
        let (socket, messages) = connection.into_stream().split();
        let (input, queue) = mpsc::channel(QUEUE);
        let (inbox, received) = futures::channel::mpsc::channel(QUEUE);
        let mut tasks = JoinSet::new();
        tasks.spawn(send_queued(queue, socket));
        tasks.spawn(messages.map(Ok).forward(inbox).map(drop));
        Ok(Self {
            input,
            end_of_input: has_stdin.then_some(end_of_input),
            output: Output::new(place, received.boxed()),
            timeout: request.timeout,
            _tasks: tasks,
        })
    }

    /// Reads the next bytes of the archive. Returns 0 at its end.
    pub(crate) async fn read(&mut self, buffer: &mut [u8]) -> Result<usize, CopyError> {
        let received = timeout(self.timeout, self.output.receive()).await;
        received.map_err(|_| self.stalled())??;
        let length = buffer.len().min(self.output.stdout.len());
        self.output
            .stdout
            .copy_to_slice(buffer.split_at_mut(length).0);
        Ok(length)
    }

    /// Sends the next bytes of the archive. Returns false if the command has failed or exited; [`finish`](Self::finish) returns the
    /// reason.
    pub(crate) async fn write(&mut self, bytes: &[u8]) -> Result<bool, CopyError> {
        for chunk in bytes.chunks(CHUNK) {
            if !self
                .send(Message::binary([&[STDIN], chunk].concat()))
                .await?
            {
                return Ok(false);
            }
        }
        Ok(true)
    }

    /// Sends bytes to a command whose output is read separately.
    pub(crate) async fn write_all(&mut self, bytes: &[u8]) -> Result<(), CopyError> {
        for chunk in bytes.chunks(CHUNK) {
            let message = Message::binary([&[STDIN], chunk].concat());
            let sent = timeout(self.timeout, self.input.send(message)).await;
            sent.map_err(|_| self.stalled())?
                .map_err(|_| self.disconnected())?;
        }
        Ok(())
    }

    /// Sends an empty line, and ignores write errors. If the connection has broken, the caller can still read the bytes that were already
    /// received. The read after that reports the error.
    pub(crate) async fn send_line(&mut self) {
        let _ = self.write_all(b"\n").await;
    }

    /// Returns the reason why a command ended although it should have kept running.
    pub(crate) async fn failure(self) -> CopyError {
        let disconnected = self.disconnected();
        self.finish().await.err().unwrap_or(disconnected)
    }

    /// Queues a message for the remote command, and returns true. If the command writes to stdout or exits first, drops the message and
    /// returns false.
    async fn send(&mut self, message: Message) -> Result<bool, CopyError> {
        tokio::select! {
            biased;
            received = self.output.receive() => received.map(|()| false),
            Ok(()) = self.input.send(message) => Ok(true),
            () = tokio::time::sleep(self.timeout) => Err(self.stalled()),
        }
    }

    /// Ends the input, and waits until the command has exited.
    pub(crate) async fn finish(mut self) -> Result<(), CopyError> {
        let status = loop {
            self.output.stdout.clear();
            if let Some(status) = self.output.status.take() {
                break status;
            }
            if let Some(end) = self.end_of_input.clone() {
                if self.send(end).await? {
                    self.end_of_input = None;
                }
            } else {
                self.read(&mut []).await?;
            }
        };
        let (said, at) = (self.output.stderr_text(), self.output.place);
        match exit_code(&status) {
            Ok(0) => Ok(()),
            Ok(code) => Err(CopyError::Failed { at, code, said }),
            Err(message) => Err(CopyError::Exec(ExecError::NotStarted {
                program: "tar".to_owned(),
                at,
                message,
            })),
        }
    }

    /// Returns the error for a stream that ended too early.
    pub(crate) fn disconnected(&self) -> CopyError {
        self.output.disconnected()
    }

    fn stalled(&self) -> CopyError {
        CopyError::Stalled {
            at: self.output.place.clone(),
            after: self.timeout,
            stderr: self.output.stderr_text(),
        }
    }
}

/// Sends the queued messages until the connection breaks. Reports no error, because the receiving side detects the broken connection too.
async fn send_queued(mut queue: mpsc::Receiver<Message>, mut socket: impl Sink<Message> + Unpin) {
    let ping = |_| Some(Message::Ping(Bytes::new()));
    while let Some(message) = timeout(PING_AFTER, queue.recv()).await.unwrap_or_else(ping) {
        if socket.send(message).await.is_err() {
            return;
        }
    }
}

impl Output {
    fn new(place: String, messages: BoxStream<'static, tungstenite::Result<Message>>) -> Self {
        Self {
            place,
            messages,
            stdout: Bytes::new(),
            stderr: Vec::new(),
            status: None,
        }
    }

    /// Waits until stdout has unread bytes or the command has exited. Fails if the connection ends first. Cancel safe.
    async fn receive(&mut self) -> Result<(), CopyError> {
        while self.stdout.is_empty() && self.status.is_none() {
            let message = self.messages.next().await.and_then(Result::ok);
            let Message::Binary(bytes) = message.ok_or_else(|| self.disconnected())? else {
                continue;
            };
            match bytes.split_first() {
                Some((&STDOUT, _)) => self.stdout = bytes.slice(1..),
                Some((&STDERR, text)) => {
                    let room = MAX_STDERR.saturating_sub(self.stderr.len());
                    self.stderr.extend(text.iter().take(room));
                }
                Some((&STATUS, json @ [_, ..])) => {
                    self.status =
                        Some(serde_json::from_slice(json).map_err(|_| self.disconnected())?);
                }
                _ => {}
            }
        }
        Ok(())
    }

    fn disconnected(&self) -> CopyError {
        CopyError::Disconnected {
            at: self.place.clone(),
            stderr: self.stderr_text(),
        }
    }

    fn stderr_text(&self) -> String {
        String::from_utf8_lossy(&self.stderr).trim().to_owned()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[tokio::test]
    async fn only_an_exit_status_ends_the_output() {
        for (last, is_complete) in [
            ("\x03{\"status\":\"Success\"}", true),
            ("\x03{", false),
            ("\x03", false),
        ] {
            let messages = ["", "\x01", "\x02warning", "\x09other", "\x01data", last];
            let messages = futures::stream::iter(messages.map(Message::binary)).map(Ok);
            let mut output = Output::new(String::new(), messages.boxed());
            output.receive().await.unwrap();
            assert_eq!(std::mem::take(&mut output.stdout), "data");
            assert_eq!(output.stderr_text(), "warning");
            assert_eq!(output.receive().await.is_ok(), is_complete, "{last:?}");
        }
    }
}
