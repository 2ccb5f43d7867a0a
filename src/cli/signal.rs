//! Handles Ctrl-C, SIGTERM and SIGHUP for commands that must clean up before they exit.

use chain_engine::Interrupt;

use crate::ui::Printer;

/// The exit code that shells use for a process that was ended by Ctrl-C.
const INTERRUPTED: i32 = 130;

/// Starts listening for signals, and returns a cancellation token. The first signal triggers the token and prints the message `cleanup`.
/// The second signal prints the message `consequence` and exits the process.
pub fn listen(printer: &Printer, cleanup: &'static str, consequence: &'static str) -> Interrupt {
    let interrupt = Interrupt::default();
    let (printer, token) = (printer.clone(), interrupt.clone());
    tokio::spawn(async move {
        // Listen for SIGHUP only as the first signal, because a closing terminal may send it twice.
        tokio::select! {
            () = signal() => {}
            Some(()) = hangup() => {}
        }
        printer.note(format!("interrupted: {cleanup}"));
        token.trigger();
        signal().await;
        printer.note(format!("interrupted again: {consequence}"));
        std::process::exit(INTERRUPTED);
    });
    interrupt
}

#[cfg(unix)]
async fn signal() {
    use tokio::signal::unix::{SignalKind, signal};
    let Ok(mut terminate) = signal(SignalKind::terminate()) else {
        let _ = tokio::signal::ctrl_c().await;
        return;
    };
    tokio::select! {
        _ = tokio::signal::ctrl_c() => {}
        _ = terminate.recv() => {}
    }
}

/// Waits for SIGHUP. Returns `None` if the signal is ignored, as under `nohup`.
#[cfg(unix)]
#[allow(unsafe_code)]
async fn hangup() -> Option<()> {
    use tokio::signal::unix::{SignalKind, signal};
    // SAFETY: all zeros are a valid `sigaction`. With a null action, the call only writes the current action to that value.
    let handler = unsafe {
        let mut current: libc::sigaction = std::mem::zeroed();
        libc::sigaction(libc::SIGHUP, std::ptr::null(), &raw mut current);
        current.sa_sigaction
    };
    if handler == libc::SIG_IGN {
        return None;
    }
    signal(SignalKind::hangup()).ok()?.recv().await
}

#[cfg(not(unix))]
async fn hangup() -> Option<()> {
    None
}

#[cfg(not(unix))]
async fn signal() {
    let _ = tokio::signal::ctrl_c().await;
}
