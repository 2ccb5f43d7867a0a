//! The command of a service's container: the run script, which starts the service after those that it depends on, and restarts
//! it with them.
//!
//! The script is a file that the stack renders once for the chain and every service mounts. It explains itself why it is
//! needed. Each method of [`Run`] is named after the script's option that it sets.

use chain_plugin_sdk::{Change, Delivery, RenderedBuilder, reference};

use crate::{CHAIN, STACK_ROLE};

/// The text of the script.
pub const SCRIPT: &str = include_str!("run.sh");

/// Name of the file under which the stack renders it, about the chain.
pub const FILE: &str = "run.sh";

/// Where it appears in every container.
pub const PATH: &str = "/opt/cita-cloud/run.sh";

/// The volume in memory through which the scripts of a pod know of each other; the stack declares it.
pub const VOLUME: &str = "run";

/// Where that volume is mounted.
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

    /// Starts the service after `name` listens on `port`, and restarts it with `name`.
    #[must_use]
    pub fn after(self, name: &str, port: u16) -> Self {
        self.argument("--after", format!("{name}:{port}"))
    }

    /// Waits with the start until a folder exists.
    #[must_use]
    pub fn folder(self, folder: &str) -> Self {
        self.argument("--folder", folder.to_owned())
    }

    /// Refuses to start when a file is missing or empty.
    #[must_use]
    pub fn file(self, file: &str) -> Self {
        self.argument("--file", file.to_owned())
    }

    /// Makes a file readable and writable for its owner only, before the start.
    #[must_use]
    pub fn private(self, file: &str) -> Self {
        self.argument("--private", file.to_owned())
    }

    /// Delays the restart of [`Run::follow`] until a folder has not changed for a minute.
    #[must_use]
    pub fn idle(self, folder: &str) -> Self {
        self.argument("--idle", folder.to_owned())
    }

    /// Copies a file into the node's folder before each start, and restarts the service in its container when the file changes.
    #[must_use]
    pub fn follow(self, from: &str, file: &str) -> Self {
        self.argument("--follow", format!("{from}:{file}"))
    }

    /// Leaves a line out of the files that are copied.
    #[must_use]
    pub fn without(self, line: &str) -> Self {
        self.argument("--without", line.to_owned())
    }

    /// Keeps a file, to which the service appends without end, below 50 MB.
    #[must_use]
    pub fn trim(self, file: &str) -> Self {
        self.argument("--trim", file.to_owned())
    }

    /// Restarts the service when its log contains `words`, a pattern of grep without blanks: it has failed inside, although its
    /// process still runs.
    #[must_use]
    pub fn dead(self, log: &str, words: &str) -> Self {
        self.argument("--dead", format!("{log}:{words}"))
    }

    /// Restarts the service when it repeats itself: its log has both of two messages four times, followed by the same word each
    /// time and by no other. The messages are patterns of sed without blanks. The log is that of [`Run::dead`] if both are set.
    #[must_use]
    pub fn stuck(self, log: &str, first: &str, second: &str) -> Self {
        self.argument("--stuck", format!("{log}:{first}:{second}"))
    }

    /// Runs a script in bash beside the service, for as long as that runs.
    #[must_use]
    pub fn beside(self, script: &str) -> Self {
        self.argument("--beside", script.to_owned())
    }

    fn argument(mut self, flag: &str, value: String) -> Self {
        self.arguments.extend([flag.to_owned(), value]);
        self
    }

    /// The container's command.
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
