//! Builds the command of a service's container. The command runs the wrapper script `run.sh`. The script starts the service after its
//! dependencies, and restarts the service whenever a dependency restarts.
//!
//! The stack plugin renders the script once per chain, and every service mounts it. The comments in `run.sh` explain why it is needed. Each
//! method of [`Run`] is named after the script option that it sets.

use chain_plugin_sdk::{Change, Delivery, RenderedBuilder, reference};

use crate::{CHAIN, STACK_ROLE};

/// The text of the script.
pub const SCRIPT: &str = pod_script::include!("run.sh");

/// The file name of the run script. The stack plugin renders one copy for the whole chain.
pub const FILE: &str = "run.sh";

/// The mount path of the script in every container.
pub const PATH: &str = "/opt/cita-cloud/run.sh";

/// The name of an in-memory volume that all containers of a pod share. Their `run.sh` scripts use it to coordinate starts and restarts. The
/// stack plugin declares the volume.
pub const VOLUME: &str = "run";

/// The mount path of [`VOLUME`].
pub const VOLUME_PATH: &str = "/run/chain";

/// The command line of the run script for one service.
#[derive(Debug, Clone, PartialEq, Eq)]
pub struct Run {
    name: String,
    arguments: Vec<String>,
    command: Vec<String>,
}

impl Run {
    /// Runs `command` as the service `name`.
    #[must_use]
    pub fn new(name: &str, command: &[&str]) -> Self {
        Self {
            name: name.to_owned(),
            arguments: Vec::new(),
            command: command.iter().map(|word| (*word).to_owned()).collect(),
        }
    }

    /// Adds a dependency on another service (`name`). This service starts only after the dependency listens on `port`, and restarts
    /// whenever the dependency restarts.
    #[must_use]
    pub fn after(self, name: &str, port: u16) -> Self {
        self.argument("--after", format!("{name}:{port}"))
    }

    /// Delays the start until `folder` exists.
    #[must_use]
    pub fn folder(self, folder: &str) -> Self {
        self.argument("--folder", folder.to_owned())
    }

    /// Refuses to start when a file is missing or empty.
    #[must_use]
    pub fn file(self, file: &str) -> Self {
        self.argument("--file", file.to_owned())
    }

    /// Makes a file readable and writable only by its owner before the service starts.
    #[must_use]
    pub fn private(self, file: &str) -> Self {
        self.argument("--private", file.to_owned())
    }

    /// Postpones a restart after a file change (see [`Run::follow`]) until the given folder has been unchanged for one minute.
    #[must_use]
    pub fn idle(self, folder: &str) -> Self {
        self.argument("--idle", folder.to_owned())
    }

    /// Copies a file into the node's folder before each start, and restarts the service in its container when the file changes.
    #[must_use]
    pub fn follow(self, from: &str, file: &str) -> Self {
        self.argument("--follow", format!("{from}:{file}"))
    }

    /// Omits `line` from the files that [`Run::follow`] copies.
    #[must_use]
    pub fn without(self, line: &str) -> Self {
        self.argument("--without", line.to_owned())
    }

    /// Limits the size of a file to 50 MB, for logs that the service never rotates.
    #[must_use]
    pub fn trim(self, file: &str) -> Self {
        self.argument("--trim", file.to_owned())
    }

    /// Restarts the service when its log matches `words`, a `grep` pattern without spaces.
    /// Use it for internal failures after which the process keeps running.
    #[must_use]
    pub fn dead(self, log: &str, words: &str) -> Self {
        self.argument("--dead", format!("{log}:{words}"))
    }

    /// Restarts the service when its log shows that it is stuck in a loop. `first` and `second` are `sed` patterns without spaces, and each
    /// matches a log message. The service counts as stuck if both messages appear four times, always followed by the same word, such as a
    /// block hash. If [`Run::dead`] is also set, both checks read the log file that was passed to that method.
    #[must_use]
    pub fn stuck(self, log: &str, first: &str, second: &str) -> Self {
        self.argument("--stuck", format!("{log}:{first}:{second}"))
    }

    /// Runs a Bash script in the background for as long as the service runs.
    #[must_use]
    pub fn beside(self, script: &str) -> Self {
        self.argument("--beside", script.to_owned())
    }

    fn argument(mut self, flag: &str, value: String) -> Self {
        self.arguments.extend([flag.to_owned(), value]);
        self
    }

    /// Returns the container's command.
    #[must_use]
    pub fn command(&self) -> Vec<String> {
        let head = ["sh", PATH, "--name", &self.name].map(str::to_owned);
        let mut all: Vec<String> = head.into();
        all.extend(self.arguments.iter().cloned());
        all.push("--".to_owned());
        all.extend(self.command.iter().cloned());
        all
    }
}

/// Binds the script and its volume into a container.
#[must_use]
pub fn bind_script(builder: RenderedBuilder, container: &str) -> RenderedBuilder {
    builder.volume(container, VOLUME_PATH, VOLUME, "").bind(
        container,
        PATH,
        reference(STACK_ROLE, CHAIN, FILE),
        Delivery::Mounted,
        Change::Roll,
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn the_command_is_what_the_script_reads() {
        let run = Run::new("consensus", &["consensus", "run", "-p", "50001"])
            .after("network", 50000)
            .folder("logs");
        assert_eq!(
            run.command().join(" "),
            "sh /opt/cita-cloud/run.sh --name consensus --after network:50000 --folder logs -- consensus run -p 50001"
        );
    }
}
