//! Errors from starting and stopping processes.

use std::path::PathBuf;
use std::time::Duration;

use thiserror::Error;

/// A failure to prepare, start or stop a process.
#[derive(Debug, Error)]
pub enum Error {
    /// A program is missing from the folder of Fabric binaries.
    #[error("no program {path}: the folder of Fabric's programs must have it")]
    Program {
        /// The expected path of the program.
        path: PathBuf,
    },
    /// No listed folder has the release that a test needs.
    #[error("{variable} lists no folder with the programs of Fabric {releases}")]
    MissingRelease {
        /// The name of the environment variable that lists the folders of Fabric binaries.
        variable: &'static str,
        /// The releases that the test accepts.
        releases: String,
    },
    /// A file or folder could not be read or written.
    #[error("cannot {what} {path}")]
    File {
        /// The operation that failed, such as `read`.
        what: &'static str,
        /// The path of the file or folder.
        path: PathBuf,
        /// The underlying I/O error.
        #[source]
        source: std::io::Error,
    },
    /// A path is not absolute, or escapes the root directory.
    #[error("file {0:?} of a process: expected an absolute path without `..`")]
    Path(String),
    /// A system tool could not be run.
    #[error("cannot run {tool}")]
    Tool {
        /// The name of the tool.
        tool: &'static str,
        /// The underlying I/O error.
        #[source]
        source: std::io::Error,
    },
    /// `sed` failed.
    #[error("the peer's configuration cannot be made: {0}")]
    Configuration(String),
    /// The output of `peer version` has no version.
    #[error("the peer does not say its release, but: {0:?}")]
    Release(String),
    /// Two processes have the same name.
    #[error("process {0} is there twice")]
    DuplicateName(String),
    /// There is no process with this name.
    #[error("no process is called {0}")]
    UnknownName(String),
    /// No free addresses were found.
    #[error("no free loopback addresses for {0} processes")]
    Addresses(usize),
    /// A process exited unexpectedly.
    #[error("{name} ended by itself ({status}); its log ends with:\n{log}")]
    Ended {
        /// The name of the process.
        name: String,
        /// The exit status.
        status: String,
        /// The last lines of the log.
        log: String,
    },
    /// A process did not become ready, or did not stop, in time.
    #[error("{name} is not {state} after {after:?}; its log ends with:\n{log}")]
    TimedOut {
        /// The name of the process.
        name: String,
        /// The state that the process did not reach before the timeout.
        state: &'static str,
        /// The timeout.
        after: Duration,
        /// The last lines of the log.
        log: String,
    },
}

/// Returns a closure that wraps an I/O error with the operation and the path.
pub(crate) fn file(
    what: &'static str,
    path: impl Into<PathBuf>,
) -> impl FnOnce(std::io::Error) -> Error {
    let path = path.into();
    move |source| Error::File { what, path, source }
}
