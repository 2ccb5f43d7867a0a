//! Runs the user's command, and passes signals on to it.

use std::ffi::{OsStr, OsString};
use std::io;
use std::process::{Command, ExitStatus};
use std::time::Duration;

use chain_plugin_sdk::connect::Variable;

pub(super) use self::platform::Signals;
use crate::commands::Exit;

/// How often to check whether the child process has exited. Only the polling task reaps the child, so a signal is never sent to a reused
/// process ID.
const POLL_INTERVAL: Duration = Duration::from_millis(20);

/// Runs a command with these additional variables until it ends.
///
/// If the command fails, returns an [`Exit`] error. Its exit code is the same as a shell would report.
pub(super) async fn run(
    program: &OsStr,
    args: &[OsString],
    variables: &[Variable],
    signals: &mut Signals,
) -> anyhow::Result<()> {
    let variables = variables
        .iter()
        .map(|variable| (&variable.name, &variable.value));
    // Look up the program with `which`. `Command` finds only `.exe` files on PATH, but `npm` and `npx` are `.cmd` files.
    #[cfg(windows)]
    let program = &which::which(program).unwrap_or_else(|_| program.into());
    let spawned = Command::new(program).args(args).envs(variables).spawn();
    let mut child = spawned.map_err(|error| Exit {
        code: match error.kind() {
            io::ErrorKind::NotFound => 127,
            _ => 126,
        },
        message: format!("error: cannot run {}: {error}", program.display()),
    })?;
    loop {
        match child.try_wait()? {
            Some(status) if status.success() => return Ok(()),
            Some(status) => return Err(exit(status).into()),
            None => {}
        }
        if let Ok(signal) = tokio::time::timeout(POLL_INTERVAL, signals.next()).await {
            platform::pass_on(signal, &child);
        }
    }
}

fn exit(status: ExitStatus) -> Exit {
    #[cfg(unix)]
    let signaled =
        std::os::unix::process::ExitStatusExt::signal(&status).map(|signal| 128 + signal);
    #[cfg(not(unix))]
    let signaled = None;
    let code = status.code().or(signaled).unwrap_or(1);
    Exit {
        code: u8::try_from(code).unwrap_or(1),
        message: format!("command terminated with exit code {code}"),
    }
}

#[cfg(unix)]
mod platform {
    use std::io;
    use std::process::Child;
    use std::task::Poll;

    use rustix::process::{Pid, Signal, getpgrp, kill_process};
    use tokio::signal::unix::{self, SignalKind};

    /// The signals that ask a process to end.
    pub struct Signals(Vec<(Signal, unix::Signal)>);

    impl Signals {
        /// Catches the signals from now on.
        pub fn listen() -> io::Result<Self> {
            let catch =
                |signal: Signal| Ok((signal, unix::signal(SignalKind::from_raw(signal.as_raw()))?));
            let signals = [Signal::INT, Signal::QUIT, Signal::TERM, Signal::HUP];
            let caught: io::Result<_> = signals.into_iter().map(catch).collect();
            caught.map(Self)
        }

        /// Waits for the next signal.
        pub async fn next(&mut self) -> Signal {
            std::future::poll_fn(|context| {
                for (signal, stream) in &mut self.0 {
                    if stream.poll_recv(context).is_ready() {
                        return Poll::Ready(*signal);
                    }
                }
                Poll::Pending
            })
            .await
        }
    }

    pub(crate) fn pass_on(signal: Signal, child: &Child) {
        // Do not forward a signal from the keyboard. The terminal has already sent it to the whole foreground process group, and many
        // programs treat a second Ctrl-C as "quit now".
        let is_from_keyboard = [Signal::INT, Signal::QUIT].contains(&signal) && is_in_foreground();
        if !is_from_keyboard {
            // The command may have ended already.
            let _ = kill_process(Pid::from_child(child), signal);
        }
    }

    fn is_in_foreground() -> bool {
        let terminal = std::fs::File::open("/dev/tty");
        terminal.is_ok_and(|terminal| rustix::termios::tcgetpgrp(terminal) == Ok(getpgrp()))
    }
}

#[cfg(not(unix))]
mod platform {
    use std::io;
    use std::process::Child;

    /// Listens for Ctrl-C on Windows.
    pub struct Signals(tokio::signal::windows::CtrlC);

    impl Signals {
        /// Catches Ctrl-C from now on.
        pub fn listen() -> io::Result<Self> {
            tokio::signal::windows::ctrl_c().map(Self)
        }

        /// Waits for the next Ctrl-C.
        pub async fn next(&mut self) {
            self.0.recv().await;
        }
    }

    /// Does nothing: the console sends Ctrl-C to all of its processes.
    pub(crate) fn pass_on((): (), _: &Child) {}
}
