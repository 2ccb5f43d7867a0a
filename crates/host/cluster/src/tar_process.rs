//! Runs `tar` in a container and streams an archive to or from it. Every read and write also watches the exit status and a
//! timeout: kube leaves its pipes open when the connection breaks, so a plain read or write would wait forever.

use std::io;
use std::time::Duration;

use futures::FutureExt as _;
use futures::future::{BoxFuture, Fuse};
use k8s_openapi::api::core::v1::Pod;
use k8s_openapi::apimachinery::pkg::apis::meta::v1::Status;
use kube::Api;
use kube::api::{AttachParams, AttachedProcess};
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, ReadHalf, SimplexStream, WriteHalf};

use super::copy::{CHUNK, CopyError};
use super::exec::{ExecError, ExecRequest, exit_code, refused};

/// Follows a shell command that reads an archive from stdin. When the command fails, the shell reports that on stdout and
/// consumes the rest of the input. If nothing read it, the container runtime would stop forwarding, and the error would be lost.
pub(super) const ON_FAILURE: &str =
    r#">&2 || { code=$?; echo failed; cat >/dev/null; exit "$code"; }"#;

/// How many bytes of stderr are kept for the error message.
const MAX_STDERR: usize = 4096;

/// A running `tar`.
pub(super) struct TarProcess {
    stdin: Option<WriteHalf<SimplexStream>>,
    stdout: ReadHalf<SimplexStream>,
    monitor: Monitor,
    /// Dropping it closes the connection.
    _process: AttachedProcess,
}

/// Watches the exit status and collects stderr.
struct Monitor {
    /// `pod/container`.
    place: String,
    /// How long one read or write may take.
    timeout: Duration,
    stderr: Option<ReadHalf<SimplexStream>>,
    message: Vec<u8>,
    exit: Fuse<BoxFuture<'static, Option<Status>>>,
    status: Option<Status>,
}

impl TarProcess {
    /// Starts a command. `command` of the request is not used, and its `timeout` limits each read and write.
    pub(super) async fn start(
        client: &kube::Client,
        request: &ExecRequest,
        command: &[&str],
        has_stdin: bool,
    ) -> Result<Self, CopyError> {
        let place = format!("{}/{}", request.pod, request.container);
        let pods: Api<Pod> = Api::namespaced(client.clone(), &request.namespace);
        let parameters = AttachParams::default()
            .container(&request.container)
            .stdin(has_stdin)
            .stdout(true)
            .stderr(true)
            .max_stdin_buf_size(CHUNK)
            .max_stdout_buf_size(CHUNK)
            .max_stderr_buf_size(CHUNK);
        let started = pods.exec(&request.pod, command.iter().copied(), &parameters);
        let mut process = started
            .await
            .map_err(|source| refused("tar", &place, source))?;
        let (Some(stdout), Some(exit)) = (process.stdout(), process.take_status()) else {
            let stderr = String::new();
            return Err(CopyError::Disconnected { at: place, stderr });
        };
        Ok(Self {
            stdin: process.stdin(),
            stdout,
            monitor: Monitor {
                place,
                timeout: request.timeout,
                stderr: process.stderr(),
                message: Vec::new(),
                exit: exit.boxed().fuse(),
                status: None,
            },
            _process: process,
        })
    }

    /// Reads the next bytes of the archive. Returns 0 at its end.
    pub(super) async fn read(&mut self, buffer: &mut [u8]) -> Result<usize, CopyError> {
        self.monitor.during(self.stdout.read(buffer)).await
    }

    /// Sends the next bytes of the archive. Returns false if the command has failed or exited; [`finish`](Self::finish) says why.
    pub(super) async fn write(&mut self, bytes: &[u8]) -> Result<bool, CopyError> {
        let Some(stdin) = &mut self.stdin else {
            return Ok(false);
        };
        let (stdout, mut report) = (&mut self.stdout, [0; 16]);
        let sending = async {
            tokio::select! {
                biased;
                read = stdout.read(&mut report) => read.map(|_| false),
                written = stdin.write_all(bytes) => written.map(|()| true),
            }
        };
        self.monitor.during(sending).await
    }

    /// Ends the input, and waits until the command has exited.
    pub(super) async fn finish(mut self) -> Result<(), CopyError> {
        if let Some(mut stdin) = self.stdin.take() {
            // The command may have exited already.
            let _ = stdin.shutdown().await;
        }
        while self.read(&mut [0; 512]).await? > 0 {}
        self.monitor.result().await
    }
}

impl Monitor {
    /// Waits for one read or write. Fails if the connection ends without an exit status, or after the timeout.
    async fn during<T>(
        &mut self,
        transfer: impl Future<Output = io::Result<T>>,
    ) -> Result<T, CopyError> {
        let timeout = tokio::time::sleep(self.timeout);
        tokio::pin!(transfer, timeout);
        loop {
            tokio::select! {
                biased;
                () = read_stderr(&mut self.stderr, &mut self.message), if self.stderr.is_some() => {}
                result = &mut transfer => return result.map_err(|_| self.disconnected()),
                status = &mut self.exit => match status {
                    Some(status) => self.status = Some(status),
                    None => return Err(self.disconnected()),
                },
                () = &mut timeout => return Err(CopyError::Stalled {
                    at: self.place.clone(),
                    after: self.timeout,
                    stderr: self.stderr_text(),
                }),
            }
        }
    }

    /// The outcome of the command, once stdout has ended. kube ends stdout and stderr after it has delivered the status.
    async fn result(mut self) -> Result<(), CopyError> {
        while self.stderr.is_some() {
            read_stderr(&mut self.stderr, &mut self.message).await;
        }
        let status = match self.status.take() {
            Some(status) => Some(status),
            None => (&mut self.exit).await,
        };
        let status = status.ok_or_else(|| self.disconnected())?;
        let (said, at) = (self.stderr_text(), self.place);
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

    fn disconnected(&self) -> CopyError {
        CopyError::Disconnected {
            at: self.place.clone(),
            stderr: self.stderr_text(),
        }
    }

    fn stderr_text(&self) -> String {
        String::from_utf8_lossy(&self.message).trim().to_owned()
    }
}

/// Reads once from stderr into `message`, and drops the stream at its end.
async fn read_stderr(stderr: &mut Option<ReadHalf<SimplexStream>>, message: &mut Vec<u8>) {
    let Some(stream) = stderr else {
        return;
    };
    let mut buffer = [0; 512];
    match stream.read(&mut buffer).await {
        Ok(0) | Err(_) => *stderr = None,
        Ok(length) => {
            let room = MAX_STDERR.saturating_sub(message.len());
            message.extend(buffer.iter().take(length.min(room)));
        }
    }
}
