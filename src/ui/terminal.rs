//! Connects the standard streams of this process to a command in a container.
//!
//! Without a terminal, such as in a pipe, standard input is forwarded to the command, and its output is streamed back.

use std::io::IsTerminal as _;

use futures::future::LocalBoxFuture;
use kube::api::AttachedProcess;
use tokio::io::{AsyncRead, AsyncWrite, AsyncWriteExt as _};

use super::Printer;
use chain_engine::operate::{Streams, Terminal};

/// The standard streams of this process.
pub struct Stdio<'a> {
    /// The printer, whose buffered data is flushed before the command's output.
    pub printer: &'a Printer,
    /// The streams to attach to the command.
    pub streams: Streams,
}

impl<'a> Stdio<'a> {
    /// Passes standard input on, and allocates a TTY if the user has a terminal.
    pub(crate) fn interactive(printer: &'a Printer) -> Self {
        let tty = std::io::stdin().is_terminal() && std::io::stdout().is_terminal();
        let streams = Streams { stdin: true, tty };
        Self { printer, streams }
    }
}

impl Terminal for Stdio<'_> {
    fn streams(&self) -> Streams {
        self.streams
    }

    fn relay<'a>(
        &'a self,
        process: &'a mut AttachedProcess,
    ) -> LocalBoxFuture<'a, std::io::Result<()>> {
        Box::pin(async move {
            self.printer.flush()?;
            let (input, output, errors) = (process.stdin(), process.stdout(), process.stderr());
            let size = process.terminal_size().filter(|_| self.streams.tty);
            let _raw = self.streams.tty.then(tty::RawMode::enter).flatten();
            let feed = tokio::spawn(async move {
                if let Some(mut input) = input {
                    // If the command ends first, further input is discarded.
                    let _ = tokio::io::copy(&mut tokio::io::stdin(), &mut input).await;
                    let _ = input.shutdown().await;
                }
            });
            let resize = tokio::spawn(async move {
                if let Some(size) = size {
                    tty::send_sizes(size).await;
                }
            });
            let copied = tokio::try_join!(
                async {
                    copy_and_flush(output, tokio::io::stdout())
                        .await
                        .map_err(super::printer::of_stdout)
                },
                copy_and_flush(errors, tokio::io::stderr())
            );
            feed.abort();
            resize.abort();
            copied.map(drop)
        })
    }
}

/// Copies a stream and flushes after each read, so that output appears immediately.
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
mod tty {
    use futures::SinkExt as _;
    use futures::channel::mpsc::Sender;
    use kube::api::TerminalSize;
    use rustix::termios::{OptionalActions, Termios, tcgetattr, tcgetwinsize, tcsetattr};
    use tokio::signal::unix::{SignalKind, signal};

    /// Keeps the terminal in raw mode, which forwards each key as it is typed. Restores the previous mode on drop.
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

    /// Sends the terminal size immediately, and again whenever it changes.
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
mod tty {
    use futures::channel::mpsc::Sender;
    use kube::api::TerminalSize;

    /// Raw mode is not supported on other platforms, so input is forwarded line by line.
    pub(super) struct RawMode;

    impl RawMode {
        pub(super) fn enter() -> Option<Self> {
            None
        }
    }

    pub(super) async fn send_sizes(_: Sender<TerminalSize>) {}
}
