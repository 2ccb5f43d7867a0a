//! Copies files to and from a container by running `tar` in it, like `kubectl cp`.

use std::io::{self, BufReader, BufWriter, Read, Write};
use std::path::{Path, PathBuf};
use std::time::Duration;

use chain_diagnostic::Diagnose;
use tokio::io::{AsyncReadExt as _, AsyncWriteExt as _, DuplexStream};
use tokio::runtime::Handle;
use tokio::task::JoinHandle;

use crate::exec::{ExecError, ExecOutput, ExecRequest, exec};
use crate::pods::tar::{pack, unpack};
use crate::pods::tar_process::{ON_FAILURE, TarProcess};
use crate::volume_stream::VolumeDownload;

/// The size of a single read, in bytes.
pub(crate) const CHUNK: usize = 64 * 1024;

/// An error while copying files.
#[derive(Debug, thiserror::Error, Diagnose)]
#[allow(missing_docs, reason = "the messages describe the fields")]
pub enum CopyError {
    /// The command could not be run to completion.
    #[error(transparent)]
    Exec(#[from] ExecError),
    /// `tar` exited with an error. The file may not exist, or the image may lack `tar`.
    #[error("tar in {at} failed with exit code {code}: {said}")]
    Failed {
        /// The container, as `pod/container`.
        at: String,
        code: i32,
        /// What tar wrote to stderr.
        said: String,
    },
    /// The connection ended without an exit status.
    #[error("lost the connection to tar in {at}{}", after_colon(stderr))]
    Disconnected {
        /// The container, as `pod/container`.
        at: String,
        /// What tar wrote to stderr until then.
        stderr: String,
    },
    /// No data was transferred for too long.
    #[error("tar in {at} transferred no data for {} s{}", after.as_secs(), after_colon(stderr))]
    #[hint("check that the volume is not full, or increase --timeout")]
    Stalled {
        /// The container, as `pod/container`.
        at: String,
        after: Duration,
        /// What tar wrote to stderr until then.
        stderr: String,
    },
    /// A local file cannot be read or written, or the archive is damaged.
    #[error("cannot copy {}", path.display())]
    File {
        path: PathBuf,
        #[source]
        source: io::Error,
    },
}

fn after_colon(text: &str) -> String {
    if text.is_empty() {
        String::new()
    } else {
        format!(": {text}")
    }
}

impl CopyError {
    pub(crate) fn of_file(path: &Path) -> impl Fn(io::Error) -> Self {
        move |source| Self::File {
            path: path.to_owned(),
            source,
        }
    }
}

/// Copies a file or directory out of a container. Ignores `request.command`. Returns the entries that were skipped because they are
/// links or would escape the destination.
pub async fn download(
    client: &kube::Client,
    request: &ExecRequest,
    from: &str,
    to: &Path,
) -> Result<Vec<String>, CopyError> {
    let mut command = vec!["tar", "cf", "-", from];
    let (shell, sparse) = tokio::join!(has_shell(client, request), has_gnu_tar(client, request));
    if sparse {
        command.splice(3..3, ["--sparse", "--format=gnu"]);
    }
    let mut process = if shell {
        VolumeDownload::of_script(client, request, r#""$@""#, &command).await?
    } else {
        VolumeDownload::new(
            TarProcess::start(client, request, &command, false).await?,
            String::new(),
        )
    };
    let (source, destination) = (from.to_owned(), to.to_owned());
    let (mut pipe, unpacking) = spawn_with_pipe(move |pipe| {
        let mut archive = BufReader::with_capacity(CHUNK, pipe);
        let skipped = unpack(&mut archive, &source, &destination)?;
        // Read the rest of the stream, because tar exits only after all of its output is read. A tar archive ends with two empty blocks and
        // padding, and `unpack` has read only the first of these blocks.
        if io::copy(&mut archive, &mut io::sink())? == 0 {
            return Err(io::Error::other(
                "the end of the archive was lost; run the command again",
            ));
        }
        Ok(skipped)
    });
    loop {
        let bytes = process.read(CHUNK).await?;
        if bytes.is_empty() {
            process.finish().await?;
            break;
        }
        // The pipe closes early only if unpacking has failed.
        if pipe.write_all(&bytes).await.is_err() {
            break;
        }
    }
    drop(pipe);
    join(unpacking).await.map_err(CopyError::of_file(to))
}

/// Copies a local file or directory to the path `to` in a container. Ignores `request.command`.
pub async fn upload(
    client: &kube::Client,
    request: &ExecRequest,
    from: &Path,
    to: &str,
) -> Result<(), CopyError> {
    let (folder, name) = to.rsplit_once('/').unwrap_or((".", to));
    let folder = if folder.is_empty() { "/" } else { folder };
    let (shell, sparse) = tokio::join!(has_shell(client, request), has_gnu_tar(client, request));
    let script = format!("\"$@\" {ON_FAILURE}");
    let mut command = Vec::new();
    if shell {
        command.extend(["sh", "-c", &script, "sh"]);
    }
    command.extend(["tar", "xmf", "-", "-C", folder]);
    if sparse {
        command.push("--no-same-owner");
    }
    let mut process = TarProcess::start(client, request, &command, true).await?;
    let (source, name) = (from.to_owned(), name.to_owned());
    let (mut pipe, packing) = spawn_with_pipe(move |pipe| {
        pack(
            &source,
            &name,
            sparse,
            BufWriter::with_capacity(CHUNK, pipe),
        )
    });
    let mut buffer = vec![0; CHUNK];
    loop {
        let length = pipe.read(&mut buffer).await;
        let length = length.map_err(CopyError::of_file(from))?;
        let bytes = buffer.get(..length).unwrap_or_default();
        if bytes.is_empty() {
            join(packing).await.map_err(CopyError::of_file(from))?;
            break;
        }
        if !process.write(bytes).await? {
            break;
        }
    }
    process.finish().await
}

async fn has_shell(client: &kube::Client, request: &ExecRequest) -> bool {
    probe(client, request, &["sh", "-c", ":"]).await.is_some()
}

/// Whether the container has GNU tar. Other implementations may neither write nor read sparse entries.
async fn has_gnu_tar(client: &kube::Client, request: &ExecRequest) -> bool {
    let output = probe(client, request, &["tar", "--version"]).await;
    output.is_some_and(|output| String::from_utf8_lossy(&output.stdout).contains("GNU tar"))
}

/// Runs a command in the container, and returns its output if it succeeds.
async fn probe(
    client: &kube::Client,
    request: &ExecRequest,
    command: &[&str],
) -> Option<ExecOutput> {
    let request = ExecRequest {
        command: command.iter().copied().map(str::to_owned).collect(),
        ..request.clone()
    };
    let output = exec(client, &request).await.ok();
    output.filter(|output| output.code == 0)
}

/// Runs `work` on its own thread with one end of a pipe, and returns the other end. The `tar` crate needs blocking I/O.
fn spawn_with_pipe<T: Send + 'static>(
    work: impl FnOnce(BlockingPipe) -> io::Result<T> + Send + 'static,
) -> (DuplexStream, JoinHandle<io::Result<T>>) {
    let (ours, stream) = tokio::io::duplex(CHUNK);
    let runtime = Handle::current();
    let task = tokio::task::spawn_blocking(move || work(BlockingPipe { stream, runtime }));
    (ours, task)
}

async fn join<T>(task: JoinHandle<io::Result<T>>) -> io::Result<T> {
    task.await?
}

/// The blocking end of a pipe.
struct BlockingPipe {
    stream: DuplexStream,
    runtime: Handle,
}

impl Read for BlockingPipe {
    fn read(&mut self, buffer: &mut [u8]) -> io::Result<usize> {
        self.runtime.block_on(self.stream.read(buffer))
    }
}

impl Write for BlockingPipe {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.runtime.block_on(self.stream.write(bytes))
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
