//! The output streams: data goes to stdout, and everything else to stderr.
//!
//! Data goes through one locked buffer, so lines from different tasks never interleave. A reader that closes the pipe (`| head`) is not
//! a failure: writes return `BrokenPipe`, commands propagate the error, and `main` detects it with [`is_broken_pipe`].

use std::collections::BTreeSet;
use std::error::Error;
use std::io::{self, BufWriter, IsTerminal, Write};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

use chain_diagnostic::{Diagnose, Diagnostic, with_causes};
use chain_model::redact::known::{self, Author};
use indicatif::MultiProgress;

use super::color::ColorChoice;
use super::diagnostic::{Level, Message, plain};
use super::program;

/// A handle to a command's output streams. Clones are cheap and share the streams.
#[derive(Clone)]
pub struct Printer {
    shared: Arc<Shared>,
}

struct Shared {
    out: Mutex<BufWriter<Box<dyn Write + Send>>>,
    err: Mutex<Box<dyn Write + Send>>,
    out_terminal: bool,
    err_terminal: bool,
    out_color: bool,
    err_color: bool,
    /// The live progress lines on stderr, which are hidden while other output is printed.
    live: Arc<Mutex<Option<MultiProgress>>>,
    /// See [`Printer::is_first`].
    shown: Mutex<BTreeSet<String>>,
}

/// The stderr of a printer.
struct ErrorStream(Printer);

impl Write for ErrorStream {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        lock(&self.0.shared.err).write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        lock(&self.0.shared.err).flush()
    }
}

/// The stdout of a printer.
struct DataStream(Printer);

impl Write for DataStream {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        lock(&self.0.shared.out).write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

/// Marks the broken pipe of the process's stdout, so that it differs from a broken connection.
#[derive(Debug, thiserror::Error, Diagnose)]
#[error("standard output is closed")]
struct StdoutClosed;

/// Adds [`StdoutClosed`] to a broken pipe.
pub(super) fn of_stdout(error: io::Error) -> io::Error {
    match error.kind() {
        kind @ io::ErrorKind::BrokenPipe => io::Error::new(kind, StdoutClosed),
        _ => error,
    }
}

/// The process's stdout.
struct Stdout(io::Stdout);

impl Write for Stdout {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes).map_err(of_stdout)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush().map_err(of_stdout)
    }
}

/// Locks a mutex and ignores poisoning, which is safe because the mutex only protects output.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

impl Printer {
    /// Creates a printer for the process's stdout and stderr.
    pub fn new(color: ColorChoice) -> Self {
        let (out, err) = (io::stdout(), io::stderr());
        let (out_terminal, err_terminal) = (out.is_terminal(), err.is_terminal());
        let no_color = ColorChoice::no_color_in_environment();
        Self::with_streams(
            Box::new(Stdout(out)),
            Box::new(err),
            (out_terminal, color.decide(out_terminal, no_color)),
            (err_terminal, color.decide(err_terminal, no_color)),
        )
    }

    /// Creates a printer that discards all output, for background work.
    pub fn silent() -> Self {
        let none = || Box::new(io::sink());
        Self::with_streams(none(), none(), (false, false), (false, false))
    }

    /// Creates an in-memory printer for tests. If `terminal` is set, both streams act as terminals and use color.
    pub fn capture(terminal: bool) -> (Self, Capture) {
        let capture = Capture::default();
        let (out, err) = (Box::new(capture.out.clone()), Box::new(capture.err.clone()));
        (
            Self::with_streams(out, err, (terminal, terminal), (terminal, terminal)),
            capture,
        )
    }

    /// Returns a printer that sends all output to stderr, including data. This keeps stdout free for a JSON or YAML document.
    #[must_use]
    pub(crate) fn redirected_to_stderr(&self) -> Self {
        let stream = || Box::new(ErrorStream(self.clone()));
        let mode = (self.shared.err_terminal, self.shared.err_color);
        let mut redirected = Self::with_streams(stream(), stream(), mode, mode);
        // Both printers write to the same terminal, so each must clear the live lines of the other.
        if let Some(shared) = Arc::get_mut(&mut redirected.shared) {
            shared.live = Arc::clone(&self.shared.live);
        }
        redirected
    }

    /// Returns true the first time it is called with this text, and false afterward. Use it to print a notice only once, even if a command
    /// computes the notice several times.
    pub fn is_first(&self, text: &str) -> bool {
        lock(&self.shared.shown).insert(text.to_owned())
    }

    fn with_streams(
        out: Box<dyn Write + Send>,
        err: Box<dyn Write + Send>,
        (out_terminal, out_color): (bool, bool),
        (err_terminal, err_color): (bool, bool),
    ) -> Self {
        Self {
            shared: Arc::new(Shared {
                out: Mutex::new(BufWriter::with_capacity(64 * 1024, out)),
                err: Mutex::new(err),
                out_terminal,
                err_terminal,
                out_color,
                err_color,
                live: Arc::default(),
                shown: Mutex::default(),
            }),
        }
    }

    /// Writes raw data to stdout. The data may stay buffered until [`Printer::flush`] is called or the printer is dropped.
    pub fn data(&self, bytes: &[u8]) -> io::Result<()> {
        lock(&self.shared.out).write_all(bytes)
    }

    /// Returns a writer for [`Self::data`].
    pub(crate) fn data_stream(&self) -> impl Write + Send + 'static {
        DataStream(self.clone())
    }

    /// Calls `write` with stdout locked, so that no other task's output can interleave.
    pub fn pieces<E>(&self, write: impl FnOnce(&mut dyn Write) -> Result<(), E>) -> Result<(), E> {
        write(&mut *lock(&self.shared.out))
    }

    /// Writes several parts to stdout under one lock, so that no other task's output can interleave.
    pub(crate) fn data_parts(&self, parts: &[&[u8]]) -> io::Result<()> {
        let mut out = lock(&self.shared.out);
        parts.iter().try_for_each(|part| out.write_all(part))
    }

    /// Writes a status line, such as `statefulset.apps/test-chain-0 created`, and flushes it. Untrusted text in the line is escaped.
    pub fn line(&self, text: impl Into<Diagnostic>) -> io::Result<()> {
        self.document(&plain(text))
    }

    /// Writes data that the user has requested, such as JSON, unchanged and with a final newline.
    pub(crate) fn document(&self, text: &str) -> io::Result<()> {
        self.without_live_lines(|| {
            let mut out = lock(&self.shared.out);
            out.write_all(text.as_bytes())?;
            out.write_all(b"\n")?;
            out.flush()
        })
    }

    /// Flushes stdout.
    pub fn flush(&self) -> io::Result<()> {
        self.without_live_lines(|| lock(&self.shared.out).flush())
    }

    /// Flushes stdout, and then writes one line to stderr. Substitutes the program's invoked name into the text. Ignores write errors.
    /// Untrusted text is escaped, and secrets are removed.
    pub fn note(&self, text: impl Into<Diagnostic>) {
        self.styled_note(&plain(text));
    }

    /// Like [`Self::note`], for text with colors. The caller must have escaped the untrusted parts.
    pub(crate) fn styled_note(&self, text: &str) {
        let text = program::localized(text);
        self.without_live_lines(|| {
            let _ = lock(&self.shared.out).flush();
            let mut err = lock(&self.shared.err);
            let _ = err.write_all(format!("{text}\n").as_bytes());
            let _ = err.flush();
        });
    }

    /// Writes a diagnostic log line to stderr. It does not lock stdout, which the caller may hold.
    pub fn log(&self, line: &str) {
        let line = known::hide(line, Author::Host);
        self.without_live_lines(|| {
            let _ = lock(&self.shared.err).write_all(format!("{line}\n").as_bytes());
        });
    }

    /// Prints `error: …`, `warning: …` or `info: …` to stderr, with the message's location and hint.
    pub fn message(&self, message: &Message) {
        self.styled_note(&message.render(self.shared.err_color));
    }

    /// Prints a warning.
    pub fn warning(&self, text: impl Into<Diagnostic>) {
        self.message(&Message::new(Level::Warning, text));
    }

    /// Prints an error with its causes. This is the final output of a failing command.
    pub fn error(&self, error: &(dyn Error + 'static)) {
        self.message(&Message::new(Level::Error, with_causes(error)));
    }

    /// Returns whether stdout is a terminal, in which case untrusted data must be sanitized.
    pub(crate) fn out_is_terminal(&self) -> bool {
        self.shared.out_terminal
    }

    /// Returns whether both stdin and stdout are terminals, so that a remote command can be attached to them.
    pub(crate) fn in_and_out_are_terminals(&self) -> bool {
        self.shared.out_terminal && io::stdin().is_terminal()
    }

    /// Returns whether stderr is a terminal, which can show live progress.
    pub(crate) fn err_is_terminal(&self) -> bool {
        self.shared.err_terminal
    }

    /// Returns whether stdout may use color.
    pub(crate) fn out_color(&self) -> bool {
        self.shared.out_color
    }

    /// Returns whether stderr may use color.
    pub(crate) fn err_color(&self) -> bool {
        self.shared.err_color
    }

    pub(super) fn set_live(&self, live: Option<MultiProgress>) {
        *lock(&self.shared.live) = live;
    }

    /// Runs `print` with the live progress lines hidden.
    fn without_live_lines<R>(&self, print: impl FnOnce() -> R) -> R {
        let live = lock(&self.shared.live).clone();
        match live {
            Some(live) => live.suspend(print),
            None => print(),
        }
    }
}

/// The output of an in-memory printer.
#[derive(Debug, Clone, Default)]
pub struct Capture {
    out: Memory,
    err: Memory,
}

impl Capture {
    /// Returns the stdout output so far. Flush the printer first.
    pub fn out(&self) -> String {
        self.out.text()
    }

    /// Returns the stderr output so far.
    pub fn err(&self) -> String {
        self.err.text()
    }
}

#[derive(Debug, Clone, Default)]
struct Memory(Arc<Mutex<Vec<u8>>>);

impl Memory {
    fn text(&self) -> String {
        String::from_utf8_lossy(&lock(&self.0)).into_owned()
    }
}

impl Write for Memory {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        lock(&self.0).extend_from_slice(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Returns whether the error or one of its causes is a broken pipe on stdout. The program then exits with code 0.
pub fn is_broken_pipe(error: &(dyn Error + 'static)) -> bool {
    let mut next = Some(error);
    while let Some(error) = next {
        if error
            .downcast_ref::<io::Error>()
            .and_then(io::Error::get_ref)
            .is_some_and(<dyn Error + Send + Sync>::is::<StdoutClosed>)
        {
            return true;
        }
        next = error.source();
    }
    false
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn data_and_notes_go_their_ways() {
        let (printer, seen) = Printer::capture(false);
        printer.data(b"raw \xff\n").unwrap();
        printer.note("--- a note ---");
        printer.warning("mind\u{1b}[2J this");
        printer.line("pod/x created").unwrap();
        assert_eq!(seen.out(), "raw \u{fffd}\npod/x created\n");
        assert_eq!(seen.err(), "--- a note ---\nwarning: mind this\n");
    }

    #[test]
    fn a_broken_pipe_is_found_below_other_errors() {
        #[derive(Debug, thiserror::Error, Diagnose)]
        #[error("cannot write the list")]
        struct Outer(#[source] io::Error);
        let pipe = Outer(of_stdout(io::ErrorKind::BrokenPipe.into()));
        assert!(is_broken_pipe(&pipe));
        let connection = Outer(io::ErrorKind::BrokenPipe.into());
        assert!(!is_broken_pipe(&connection));
    }
}
