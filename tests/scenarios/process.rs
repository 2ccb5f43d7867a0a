//! Runs the binary under test.

use std::fs::File;
use std::os::unix::fs::OpenOptionsExt as _;
use std::process::{Child, Stdio};
use std::time::{Duration, Instant};

use rustix::fs::OFlags;
use rustix::process::{Pid, Signal, kill_process};

use super::PLANE;
use super::command::Command;
use super::snapshot::BAD_IMAGE;
use super::world::World;

/// The result of a command.
#[derive(Clone)]
pub struct Outcome {
    pub command: Command,
    /// `None` if the process was killed.
    pub code: Option<i32>,
    /// Stdout and stderr.
    pub output: String,
    /// The points at which a test could have crashed the process, in the order in which the process passed them.
    pub points: Vec<String>,
}

impl Outcome {
    pub fn succeeded(&self) -> bool {
        self.code == Some(0)
    }
}

/// A running command. Dropping it kills the process.
pub struct Process {
    command: Command,
    child: Child,
    folder: tempfile::TempDir,
    limit: Duration,
    /// The pipe that provides the command's input file. A test can pause the command by not writing to this pipe.
    input: Option<File>,
}

/// Returns the flags that the test adds to a scenario's command. A command that `doctor` suggested runs as printed, and gets only a
/// confirmation flag and a timeout.
fn implied_flags(world: &World, command: &Command, timeout: &str) -> String {
    let is_remedy = command.has("-n");
    let (name, namespace) = (&world.name, &world.user.admin.namespace);
    let mut flags = match command.words()[..] {
        ["repair", ..] if is_remedy && !command.has("-y") => "-y".to_owned(),
        _ if is_remedy => String::new(),
        ["restore", "old.age", ..] => "-i key.txt --image busybox".to_owned(),
        ["export", ..] => name.clone(),
        ["join", ..] => format!("--chain {name}"),
        ["restore", ..] => "backup.age -i key.txt --image busybox".to_owned(),
        ["backup", "-o", ..] => format!("{name} -R backup.pub --image busybox"),
        ["backup", ..] => format!("{name} -o backup.age -R backup.pub --image busybox"),
        ["repair", ..] => format!("--chain {name} -y --image busybox"),
        ["delete", ..] => format!("{name} -y"),
        ["run-schedule", schedule, ..] => {
            format!(
                "--chain {name} --pod job --as system:serviceaccount:{namespace}:{name}-{schedule}"
            )
        }
        ["plugin", ..] | [_, "-f", ..] => String::new(),
        _ => format!("--chain {name}"),
    };
    // A user at a terminal would get this question.
    let is_answered = command.0.contains("--old-defaults");
    if command.verb() == "apply" && world.chain.renders_differently() && !is_answered {
        flags += " --old-defaults close";
    }
    let waiting =
        "create apply scale set rollback stop start restart backup restore repair rotate test";
    if waiting.split(' ').any(|verb| verb == command.verb()) && !command.has("--timeout") {
        flags += &format!(" --timeout {timeout}");
    }
    if is_remedy {
        flags
    } else {
        format!("{flags} -n {namespace}")
    }
}

impl Process {
    pub fn start(world: &World, line: &str, variables: &[(&str, &str)]) -> Self {
        let (line, redirection) = line.split_once(" > ").unwrap_or((line, ""));
        let command = Command(line.to_owned());
        let is_doomed =
            line.contains(BAD_IMAGE) || (world.expects_timeouts() && !command.has("-n"));
        let flags = implied_flags(world, &command, if is_doomed { "3s" } else { "60s" });
        let folder = tempfile::tempdir().unwrap();
        let output = File::create(folder.path().join("output")).unwrap();
        let binary = std::env::var("CHAIN_TEST_BINARY");
        let mut program = std::process::Command::new(
            binary
                .as_deref()
                .unwrap_or(env!("CARGO_BIN_EXE_kubectl-chain")),
        );
        program
            .args(command.words())
            .args(flags.split_whitespace())
            .current_dir(world.user.home.path())
            .env_clear()
            .env("HOME", world.user.home.path())
            .env(
                "XDG_CACHE_HOME",
                concat!(env!("CARGO_TARGET_TMPDIR"), "/scenarios-cache"),
            )
            .env("KUBECONFIG", &PLANE.kubeconfig)
            .env("RES_OPTIONS", "attempts:0")
            .env("CHAIN_TEST_TURN_MS", "0")
            .env(
                "AWS_ENDPOINT_URL",
                format!("http://127.0.0.1:{}", world.bucket.port),
            )
            .env("AWS_ACCESS_KEY_ID", "test")
            .env("AWS_SECRET_ACCESS_KEY", "test")
            .env("AWS_EC2_METADATA_DISABLED", "true")
            .env("CHAIN_CRASH_COUNT", folder.path().join("points"))
            .env("CHAIN_HOLD_FILE", folder.path().join("held"))
            .envs(variables.iter().copied())
            .stdin(Stdio::null())
            .stdout(output.try_clone().unwrap())
            .stderr(output);
        if !redirection.is_empty() {
            program.stdout(File::create(world.user.home.path().join(redirection)).unwrap());
        }
        if world.is_teammate || command.verb() == "run-schedule" {
            program.env("HOME", folder.path());
        }
        if variables.contains(&("CHAIN_HOLD_AT", "input")) {
            let pipe = folder.path().join("input");
            assert_cmd::Command::new("mkfifo")
                .arg(&pipe)
                .assert()
                .success();
            program.arg("--file").arg(pipe);
        }
        Self {
            // Use a short time limit if the command is expected to fail. `run` has no `--timeout` flag, and would wait minutes for a broken
            // node.
            limit: if is_doomed && !["doctor", "repair", "status"].contains(&command.verb()) {
                Duration::from_secs(20)
            } else {
                world.time_limit()
            },
            command,
            child: program.spawn().unwrap(),
            folder,
            input: None,
        }
    }

    fn read(&self, file: &str) -> String {
        std::fs::read_to_string(self.folder.path().join(file)).unwrap_or_default()
    }

    pub fn points(&self) -> Vec<String> {
        self.read("points").lines().map(str::to_owned).collect()
    }

    /// Waits until the condition holds, and then returns true. Returns false if the process ends first. Kills the process if it takes too
    /// long.
    fn runs_until(&mut self, condition: impl Fn(&mut Self) -> bool) -> bool {
        let started = Instant::now();
        while self.child.try_wait().unwrap().is_none() {
            if condition(self) {
                return true;
            }
            if started.elapsed() > self.limit {
                self.child.kill().unwrap();
            }
            std::thread::sleep(Duration::from_millis(10));
        }
        false
    }

    pub fn reaches_hold_point(&mut self) -> bool {
        self.runs_until(|process| {
            // Opening the pipe without blocking succeeds only once the command has opened it for reading.
            let mut options = File::options();
            options
                .write(true)
                .custom_flags(OFlags::NONBLOCK.bits().cast_signed());
            process.input = options.open(process.folder.path().join("input")).ok();
            process.input.is_some() || process.folder.path().join("held").exists()
        })
    }

    pub fn prints(&mut self, text: &str) -> bool {
        self.runs_until(|process| process.read("output").contains(text))
    }

    pub fn signal(&self, signal: Signal) {
        kill_process(Pid::from_child(&self.child), signal).unwrap();
    }

    /// Resumes the process if the test has paused it, and waits until it exits.
    pub fn finish(mut self) -> Outcome {
        self.input = None;
        let _ = std::fs::remove_file(self.folder.path().join("held"));
        self.runs_until(|_| false);
        let code = self.child.wait().unwrap().code();
        Outcome {
            command: self.command.clone(),
            code: code.filter(|code| *code != chain_process::crash::EXIT_CODE),
            output: self.read("output"),
            points: self.points(),
        }
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
