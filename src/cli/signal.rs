//! Handles Ctrl-C and SIGTERM for commands that must clean up before they exit.

use chain_engine::Interrupt;

use crate::ui::Printer;

/// The exit code that shells use for a process that was ended by Ctrl-C.
const INTERRUPTED: i32 = 130;

/// Returns a token that the first signal triggers, with the note `cleanup`. The second signal prints `consequence` and exits.
pub fn listen(printer: &Printer, cleanup: &'static str, consequence: &'static str) -> Interrupt {
    let interrupt = Interrupt::default();
    let (printer, token) = (printer.clone(), interrupt.clone());
    tokio::spawn(async move {
        signal().await;
        printer.note(&format!("interrupted: {cleanup}"));
        token.trigger();
        signal().await;
        printer.note(&format!("interrupted again: {consequence}"));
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

#[cfg(not(unix))]
async fn signal() {
    let _ = tokio::signal::ctrl_c().await;
}
