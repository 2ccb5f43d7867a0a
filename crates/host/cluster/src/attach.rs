//! Connects the user's terminal to a command in a container: the contract's act `exec` with a terminal.
//!
//! Without a terminal, as in a pipe, standard input is fed to the command, and its output is passed on as it comes.

use std::io::IsTerminal as _;

use k8s_openapi::api::core::v1::Pod;
use kube::Api;
use kube::api::AttachParams;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _};

use super::exec::{ExecError, ExecRequest, exit_code, refused};

/// What a command shares with the user, besides its output.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct Streams {
    /// Standard input is passed on.
    pub stdin: bool,
    /// It has a terminal. Its errors then come with its output.
    pub tty: bool,
}

/// Runs a command at the user's terminal until it ends, and gives its exit code. `stdin` and `timeout` of the request
/// are not used: the user types the input and decides when to stop.
///
/// # Errors
/// See [`ExecError`].
pub async fn attach(client: &kube::Client, request: &ExecRequest) -> Result<i32, ExecError> {
    let tty = std::io::stdin().is_terminal() && std::io::stdout().is_terminal();
    attach_with(client, request, Streams { stdin: true, tty }).await
}

/// As [`attach`], with the streams that the caller chooses.
///
/// # Errors
/// See [`ExecError`].
pub async fn attach_with(
    client: &kube::Client,
    request: &ExecRequest,
    Streams { stdin, tty }: Streams,
) -> Result<i32, ExecError> {
    let program = request.command.first().cloned().unwrap_or_default();
    let at = format!("{}/{}", request.pod, request.container);
    let pods: Api<Pod> = Api::namespaced(client.clone(), &request.namespace);
    let parameters = AttachParams::default()
        .container(&request.container)
        .stdin(stdin)
        .stdout(true)
        .stderr(!tty)
        .tty(tty);
    let mut process = pods
        .exec(
            &request.pod,
            request.command.iter().map(String::as_str),
            &parameters,
        )
        .await
        .map_err(|source| refused(&program, &at, source))?;
    let broken = |source| ExecError::Broken {
        program: program.clone(),
        at: at.clone(),
        source,
    };
    let (input, output, errors) = (process.stdin(), process.stdout(), process.stderr());
    let status = process.take_status();
    let size = process.terminal_size();
    let raw = tty.then(terminal::RawMode::enter).flatten();
    let feed = tokio::spawn(async move {
        if let Some(mut input) = input {
            // The command may end first; then nobody reads what is typed.
            let _ = tokio::io::copy(&mut tokio::io::stdin(), &mut input).await;
            let _ = input.shutdown().await;
        }
    });
    let resize = tokio::spawn(async move {
        if let Some(size) = size.filter(|_| tty) {
            terminal::send_sizes(size).await;
        }
    });
    let passed = tokio::try_join!(
        copy_and_flush(output, tokio::io::stdout()),
        copy_and_flush(errors, tokio::io::stderr())
    );
    feed.abort();
    resize.abort();
    drop(raw);
    passed.map_err(|error| broken(Some(error)))?;
    let status = match status {
        Some(status) => status.await,
        None => None,
    };
    let status = status.ok_or_else(|| broken(None))?;
    exit_code(&status).map_err(|message| ExecError::NotStarted {
        program: program.clone(),
        at: at.clone(),
        message,
    })
}

/// Copies a stream and flushes after each read, so that output shows at once.
async fn copy_and_flush(
    from: Option<impl AsyncRead + Unpin>,
    mut to: impl AsyncWrite + Unpin,
) -> std::io::Result<()> {
    use tokio::io::AsyncReadExt as _;
    let Some(mut from) = from else { return Ok(()) };
    let mut buffer = vec![0; 16 * 1024];
    loop {
        let length = from.read(&mut buffer).await?;
        let Some(bytes) = buffer.get(..length).filter(|bytes| !bytes.is_empty()) else {
            return Ok(());
        };
        to.write_all(bytes).await?;
        to.flush().await?;
    }
}

#[cfg(unix)]
mod terminal {
    use futures::SinkExt as _;
    use futures::channel::mpsc::Sender;
    use kube::api::TerminalSize;
    use rustix::termios::{OptionalActions, Termios, tcgetattr, tcgetwinsize, tcsetattr};
    use tokio::signal::unix::{SignalKind, signal};

    /// The terminal in raw mode, which passes on every key as it is typed. Dropping it restores the mode before.
    pub(super) struct RawMode(Termios);

    impl RawMode {
        pub(super) fn enter() -> Option<Self> {
            let before = tcgetattr(std::io::stdin()).ok()?;
            let mut raw = before.clone();
            raw.make_raw();
            tcsetattr(std::io::stdin(), OptionalActions::Now, &raw).ok()?;
            Some(Self(before))
        }
    }

    impl Drop for RawMode {
        fn drop(&mut self) {
            let _ = tcsetattr(std::io::stdin(), OptionalActions::Now, &self.0);
        }
    }

    /// Sends the size of the terminal, now and whenever it changes.
    pub(super) async fn send_sizes(mut to: Sender<TerminalSize>) {
        let Ok(mut changes) = signal(SignalKind::window_change()) else {
            return;
        };
        loop {
            if let Ok(size) = tcgetwinsize(std::io::stdout()) {
                let size = TerminalSize {
                    width: size.ws_col,
                    height: size.ws_row,
                };
                if to.send(size).await.is_err() {
                    return;
                }
            }
            if changes.recv().await.is_none() {
                return;
            }
        }
    }
}

#[cfg(not(unix))]
mod terminal {
    use futures::channel::mpsc::Sender;
    use kube::api::TerminalSize;

    /// Terminals of other systems are not put into raw mode: a line is passed on when it ends.
    pub(super) struct RawMode;

    impl RawMode {
        pub(super) fn enter() -> Option<Self> {
            None
        }
    }

    pub(super) async fn send_sizes(_: Sender<TerminalSize>) {}
}
