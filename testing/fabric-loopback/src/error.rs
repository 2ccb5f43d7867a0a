//! Errors of starting and stopping processes.

use std::path::PathBuf;
use std::time::Duration;

use thiserror::Error;

/// What went wrong.
#[derive(Debug, Error)]
pub enum Error {
    /// The folder of programs lacks one.
    #[error("no program {path}: the folder of Fabric's programs must have it")]
    Program {
        /// Where it should be.
        path: PathBuf,
    },
    /// No listed folder has the release that a test needs.
    #[error("{variable} lists no folder with the programs of Fabric {releases}")]
    MissingRelease {
        /// The environment variable.
        variable: &'static str,
        /// The releases that the test accepts.
        releases: String,
    },
    /// A file or folder could not be read or written.
    #[error("cannot {what} {path}")]
    File {
        /// What was tried.
        what: &'static str,
        /// On what.
        path: PathBuf,
        /// What the system says.
        #[source]
        source: std::io::Error,
    },
    /// A path that is not absolute, or leads out of the root.
    #[error("file {0:?} of a process: expected an absolute path without `..`")]
    Path(String),
    /// A program of the system could not be run.
    #[error("cannot run {tool}")]
    Tool {
        /// Its name.
        tool: &'static str,
        /// What the system says.
        #[source]
        source: std::io::Error,
    },
    /// `sed` failed.
    #[error("the peer's configuration cannot be made: {0}")]
    Configuration(String),
    /// The output of `peer version` has no version.
    #[error("the peer does not say its release, but: {0:?}")]
    Release(String),
    /// Two processes of one name.
    #[error("process {0} is there twice")]
    DuplicateName(String),
    /// There is no process with this name.
    #[error("no process is called {0}")]
    UnknownName(String),
    /// No free addresses were found.
    #[error("no free loopback addresses for {0} processes")]
    Addresses(usize),
    /// A process that ended by itself.
    #[error("{name} ended by itself ({status}); its log ends with:\n{log}")]
    Ended {
        /// Which.
        name: String,
        /// How.
        status: String,
        /// The last lines.
        log: String,
    },
    /// A process that did not get ready, or did not stop, in time.
    #[error("{name} is not {state} after {after:?}; its log ends with:\n{log}")]
    TimedOut {
        /// Which.
        name: String,
        /// What was waited for.
        state: &'static str,
        /// How long.
        after: Duration,
        /// The last lines.
        log: String,
    },
}

/// Gives an error of the file system its path.
pub(crate) fn file(
    what: &'static str,
    path: impl Into<PathBuf>,
) -> impl FnOnce(std::io::Error) -> Error {
    let path = path.into();
    move |source| Error::File { what, path, source }
}
