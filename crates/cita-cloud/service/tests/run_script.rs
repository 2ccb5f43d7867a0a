//! Tests the run script with small stand-in services: waiting for dependencies, restarting with them, and forwarding signals.
#![allow(
    clippy::unwrap_used,
    clippy::expect_used,
    clippy::indexing_slicing,
    clippy::panic,
    missing_docs
)]
#![cfg(target_os = "linux")]

#[path = "../../../../tests/support/timing.rs"]
mod timing;

use std::fs;
use std::io::{Seek as _, SeekFrom, Write as _};
use std::net::TcpListener;
use std::os::unix::process::CommandExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, ExitStatus, Stdio};
use std::thread;
use std::time::{Duration, Instant};

use cita_cloud_service::run::SCRIPT;

/// A timeout that is long enough for any step on a busy machine.
const LIMIT: Duration = Duration::from_mins(1);

struct Pod {
    folder: tempfile::TempDir,
    shell: &'static str,
}

impl Pod {
    fn new(shell: &'static str) -> Self {
        let folder = tempfile::tempdir().unwrap();
        fs::write(folder.path().join("run.sh"), SCRIPT).unwrap();
        fs::create_dir(folder.path().join("data")).unwrap();
        Self { folder, shell }
    }

    fn path(&self, name: &str) -> PathBuf {
        self.folder.path().join(name)
    }

    /// Returns whether a service has exited while its script keeps running to restart it.
    fn is_down(&self, name: &str) -> bool {
        let token = fs::read_to_string(self.path("run").join(name)).unwrap_or_default();
        token.split(' ').nth(1) == Some("-")
    }

    /// Waits until a service has started `count` times. Each start appends a line to the file named after the service.
    fn starts(&self, name: &str, count: usize) {
        let file = self.path("data").join(name);
        until("a start", || {
            let lines = fs::read_to_string(&file).unwrap_or_default();
            (lines.matches('\n').count() == count).then_some(())
        });
    }

    /// Starts the script in the data folder. `service` is the shell command to run as the service.
    fn start(&self, name: &str, arguments: &[&str], service: &str) -> Service {
        let errors = self.path(&format!("{name}.err"));
        let child = pod_shell::command(&[self.shell])
            .arg(self.path("run.sh"))
            .args(["--name", name])
            .args(arguments)
            .args(["--", "sh", "-c", service])
            .current_dir(self.path("data"))
            .env("PATH", pod_shell::path_with(&self.folder))
            .env("CHAIN_RUN", self.path("run"))
            .env("CHAIN_PAUSE", "0.2")
            .stdin(Stdio::null())
            .stdout(Stdio::null())
            .stderr(fs::File::create(&errors).unwrap())
            .process_group(0)
            .spawn()
            .unwrap();
        Service { child, errors }
    }
}

struct Service {
    child: Child,
    errors: PathBuf,
}

impl Service {
    fn signal(&self, signal: &str) {
        let id = self.child.id().to_string();
        assert!(
            Command::new("kill")
                .args([signal, &id])
                .status()
                .unwrap()
                .success()
        );
    }

    /// Sends a signal to the script's whole process group.
    fn signal_all(&self, signal: &str) {
        let group = format!("-{}", self.child.id());
        let mut kill = Command::new("kill");
        assert!(
            kill.args([signal, "--", &group])
                .status()
                .unwrap()
                .success()
        );
    }

    /// Sends `SIGKILL` to the whole process group, as when the kernel kills a container.
    fn kill(&mut self) {
        let group = format!("-{}", self.child.id());
        let _ = Command::new("kill")
            .args(["-KILL", "--", &group])
            .stderr(Stdio::null())
            .status();
        self.child.wait().unwrap();
    }

    fn end(&mut self) -> ExitStatus {
        until("the end of a service", || self.child.try_wait().unwrap())
    }

    fn said(&self) -> String {
        fs::read_to_string(&self.errors).unwrap()
    }

    /// Waits until the script's output contains `words`.
    fn says(&self, words: &str) {
        until(words, || self.said().contains(words).then_some(()));
    }

    /// Returns whether the script is still running.
    fn lives(&mut self) -> bool {
        self.child.try_wait().unwrap().is_none()
    }
}

impl Drop for Service {
    fn drop(&mut self) {
        self.kill();
    }
}

fn until<T>(what: &str, found: impl FnMut() -> Option<T>) -> T {
    until_every(Duration::from_millis(50), what, found)
}

/// Like [`until`], but polls more often, for tests that measure time.
fn until_soon<T>(what: &str, found: impl FnMut() -> Option<T>) -> T {
    until_every(Duration::from_millis(2), what, found)
}

fn until_every<T>(pause: Duration, what: &str, mut found: impl FnMut() -> Option<T>) -> T {
    let began = Instant::now();
    loop {
        if let Some(found) = found() {
            return found;
        }
        assert!(began.elapsed() < LIMIT, "waited too long for {what}");
        thread::sleep(pause);
    }
}

fn there(path: &Path) {
    until(&path.display().to_string(), || path.exists().then_some(()));
}

/// Listens on a free port, and returns the listener and the port.
fn listener() -> (TcpListener, u16) {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = listener.local_addr().unwrap().port();
    (listener, port)
}

/// Returns the command of a service that appends a line to `file` at startup and then runs until it is stopped.
fn lasting(file: &str) -> String {
    format!("echo started >>{file}; exec sleep 300")
}

/// Runs a test with `sh`, and in parallel with bash, which is the `sh` of some images.
fn in_every_shell(test: impl Fn(Pod) + Sync) {
    thread::scope(|scope| {
        if !pod_shell::is_busybox() {
            scope.spawn(|| test(Pod::new("bash")));
        }
        test(Pod::new("sh"));
    });
}

#[test]
fn it_starts_when_its_prerequisite_runs_and_listens_and_its_folders_are_there() {
    in_every_shell(|pod| {
        let (socket, port) = listener();
        let after = format!("network:{port}");
        let mut waiting = pod.start(
            "consensus",
            &["--after", &after, "--folder", "logs"],
            &lasting("started"),
        );
        until("a word", || {
            waiting.said().contains("waiting for network").then_some(())
        });
        let network = pod.start("network", &[], "exec sleep 300");
        there(&pod.path("run/network"));
        thread::sleep(Duration::from_millis(700));
        assert!(!pod.path("data/started").exists(), "the folder is missing");
        fs::create_dir(pod.path("data/logs")).unwrap();
        there(&pod.path("data/started"));
        waiting.signal("-TERM");
        assert_eq!(waiting.end().code(), Some(143));
        drop((socket, network));
    });
}

#[test]
fn timed_a_prerequisite_that_ends_takes_its_dependents_with_it_at_once() {
    in_every_shell(|pod| {
        let (_socket, port) = listener();
        let after = format!("executor:{port}");
        let mut executor = pod.start("executor", &[], &lasting("executor"));
        let mut controller = pod.start("controller", &["--after", &after], &lasting("controller"));
        there(&pod.path("data/controller"));
        let began = Instant::now();
        executor.signal("-TERM");
        assert_eq!(executor.end().code(), Some(143));
        assert!(pod.is_down("controller"), "{}", controller.said());
        timing::assert_within(began.elapsed(), Duration::from_secs(5));
        assert!(controller.lives());
    });
}

/// Restarts must happen inside the container, because the kubelet delays a container that exits often by up to five minutes.
#[test]
fn a_dependent_starts_anew_in_its_container_however_often_the_others_die() {
    in_every_shell(|pod| {
        let (_socket, port) = listener();
        let after = format!("storage:{port}");
        let mut controller = pod.start("controller", &["--after", &after], &lasting("controller"));
        for round in 1..=6 {
            let mut storage = pod.start("storage", &[], "exec sleep 300");
            pod.starts("controller", round);
            storage.kill();
            until("its end", || pod.is_down("controller").then_some(()));
        }
        assert!(controller.lives(), "{}", controller.said());
        controller.signal("-TERM");
        assert_eq!(controller.end().code(), Some(143));
    });
}

#[test]
fn a_service_that_worked_and_died_starts_anew_in_its_container_and_its_dependents_with_it() {
    in_every_shell(|pod| {
        let (_socket, port) = listener();
        let after = format!("storage:{port}");
        let service = "echo started >>storage; sleep 11; exit 137";
        let mut storage = pod.start("storage", &[], service);
        let mut controller = pod.start("controller", &["--after", &after], &lasting("controller"));
        pod.starts("storage", 2);
        pod.starts("controller", 2);
        assert!(storage.lives() && controller.lives());
        storage.says("ended with code 137");
    });
}

#[test]
fn timed_a_pod_that_is_stopped_ends_in_the_order_of_its_services() {
    in_every_shell(|pod| {
        let (_socket, port) = listener();
        let after = |name: &str| format!("{name}:{port}");
        let (network, consensus, executor) =
            (after("network"), after("consensus"), after("executor"));
        // This service exits half a second after SIGTERM.
        let slow = |name: &str| {
            format!(
                "trap 'sleep 0.5; echo {name} >>order; exit 0' TERM; echo up >{name}; while :; do sleep 0.1; done"
            )
        };
        let mut all = Vec::new();
        for (name, arguments) in [
            ("network", vec![]),
            ("executor", vec![]),
            ("consensus", vec!["--after", &network]),
            (
                "controller",
                vec![
                    "--after", &network, "--after", &consensus, "--after", &executor,
                ],
            ),
        ] {
            all.push(pod.start(name, &arguments, &slow(name)));
            there(&pod.path(&format!("data/{name}")));
        }
        // This service waits for a dependency that never starts, so it must not delay the shutdown of the others.
        let waiting = pod.start(
            "waiting",
            &["--after", &executor, "--after", "kms:1"],
            "exit 0",
        );
        there(&pod.path("run/executor.d/waiting"));
        let began = Instant::now();
        for service in &all {
            service.signal("-TERM");
        }
        for service in &mut all {
            service.end();
        }
        let took = began.elapsed();
        let order = fs::read_to_string(pod.path("data/order")).unwrap();
        let place = |name: &str| order.lines().position(|line| line == name).unwrap();
        for (first, last) in [
            ("controller", "executor"),
            ("controller", "consensus"),
            ("consensus", "network"),
        ] {
            assert!(place(first) < place(last), "{order}");
        }
        assert_eq!(order.lines().count(), 4, "{order}");
        timing::assert_within(took, Duration::from_secs(6));
        drop(waiting);
    });
}

#[test]
fn a_prerequisite_that_was_killed_and_came_back_is_not_the_same() {
    in_every_shell(|pod| {
        let (_socket, port) = listener();
        let after = format!("network:{port}");
        let mut network = pod.start("network", &[], "exec sleep 300");
        let consensus = pod.start("consensus", &["--after", &after], &lasting("consensus"));
        pod.starts("consensus", 1);
        // Suspend the dependent service, so that it misses the restart and sees only the final state.
        consensus.signal_all("-STOP");
        network.kill();
        let _again = pod.start("network", &[], "exec sleep 300");
        until("the new start", || {
            let token = fs::read_to_string(pod.path("run/network")).unwrap();
            token.starts_with("2 ").then_some(())
        });
        consensus.signal_all("-CONT");
        pod.starts("consensus", 2);
    });
}

#[test]
fn timed_a_prerequisite_whose_container_is_killed_takes_its_dependents_with_it_at_once() {
    in_every_shell(|pod| {
        // Keep the executor's port open, to simulate a service that exits slowly. The script must detect that the process has died although
        // the port is still open.
        let (_socket, port) = listener();
        let after = format!("executor:{port}");
        let mut fastest = Duration::MAX;
        let _controller = pod.start("controller", &["--after", &after], &lasting("up"));
        for (round, pause) in (1..).zip([0, 150, 300, 450, 600]) {
            // A child process of the executor must not be mistaken for the executor.
            let mut executor = pod.start("executor", &[], "sleep 300 & exec sleep 300");
            pod.starts("up", round);
            thread::sleep(Duration::from_millis(pause));
            let began = Instant::now();
            if round % 2 == 1 {
                executor.kill();
            } else {
                // Kill only the script, while its service is still running.
                executor.signal("-KILL");
            }
            until_soon("the end of the controller", || {
                pod.is_down("controller").then_some(())
            });
            fastest = fastest.min(began.elapsed());
        }
        timing::assert_within(fastest, Duration::from_millis(300));
    });
}

#[test]
fn one_that_was_killed_is_waited_for_though_its_port_is_open() {
    in_every_shell(|pod| {
        let (_socket, port) = listener();
        let after = format!("executor:{port}");
        let executor = pod.start("executor", &[], "exec sleep 300");
        there(&pod.path("run/executor"));
        executor.signal_all("-KILL");
        // Wait until the killed process is a zombie. It has not been reaped, so it is still listed in `/proc`, with an empty command line.
        let words = format!("/proc/{}/cmdline", executor.child.id());
        until("its death", || {
            fs::read(&words).unwrap().is_empty().then_some(())
        });
        let controller = pod.start("controller", &["--after", &after], &lasting("up"));
        controller.says("waiting for executor");
        assert!(!pod.path("data/up").exists(), "{}", controller.said());
        let _again = pod.start("executor", &[], "exec sleep 300");
        there(&pod.path("data/up"));
    });
}

#[test]
fn one_that_is_killed_before_its_pipe_is_opened_is_missed_all_the_same() {
    in_every_shell(|pod| {
        let (_socket, port) = listener();
        let after = format!("executor:{port}");
        let mut executor = pod.start("executor", &[], "exec sleep 300");
        there(&pod.path("run/executor"));
        // Hold the pipe open so that it never reaches EOF, like a pipe that has no writer yet.
        let pipe = pod.path("run/executor.alive.1");
        let _writer = fs::File::options()
            .read(true)
            .write(true)
            .open(&pipe)
            .unwrap();
        let controller = pod.start("controller", &["--after", &after], &lasting("up"));
        there(&pod.path("data/up"));
        executor.kill();
        controller.says("executor is gone");
        until("its end", || pod.is_down("controller").then_some(()));
    });
}

#[test]
fn a_port_that_goes_away_ends_it_too() {
    in_every_shell(|pod| {
        let (socket, port) = listener();
        let after = format!("storage:{port}");
        let _storage = pod.start("storage", &[], "exec sleep 300");
        let controller = pod.start("controller", &["--after", &after], &lasting("controller"));
        there(&pod.path("data/controller"));
        drop(socket);
        controller.says("nobody listens");
        until("its end", || pod.is_down("controller").then_some(()));
    });
}

#[test]
fn it_ends_as_its_service_ends() {
    in_every_shell(|pod| {
        assert_eq!(pod.start("kms", &[], "exit 101").end().code(), Some(101));
        let mut polite = pod.start(
            "kms",
            &[],
            "trap 'exit 7' TERM; echo up >up; while :; do sleep 0.1; done",
        );
        there(&pod.path("data/up"));
        polite.signal("-TERM");
        assert_eq!(polite.end().code(), Some(7));
    });
}

#[test]
fn it_refuses_a_volume_without_the_file_and_makes_it_private() {
    use std::os::unix::fs::PermissionsExt as _;
    in_every_shell(|pod| {
        let mut refused = pod.start("kms", &["--file", "kms.db"], "echo >started");
        assert_eq!(refused.end().code(), Some(1));
        assert!(
            refused.said().contains("kms.db is missing"),
            "{}",
            refused.said()
        );
        assert!(!pod.path("data/started").exists());
        let db = pod.path("data/kms.db");
        fs::write(&db, "key").unwrap();
        fs::set_permissions(&db, fs::Permissions::from_mode(0o440)).unwrap();
        let mut kms = pod.start(
            "kms",
            &["--file", "kms.db", "--private", "kms.db"],
            "exit 0",
        );
        assert_eq!(kms.end().code(), Some(0));
        assert_eq!(
            fs::metadata(&db).unwrap().permissions().mode() & 0o777,
            0o600
        );
    });
}

#[test]
fn what_changes_while_the_pod_lives_is_copied_at_every_start() {
    in_every_shell(|pod| {
        let from = pod.path("network-config.toml");
        let fresh = format!("{}:network-config.toml", from.display());
        fs::write(pod.path("data/network-config.toml"), "as the pod began").unwrap();
        for now in ["four peers", "three peers"] {
            fs::write(&from, now).unwrap();
            let copy = "cp network-config.toml seen";
            let mut network = pod.start("network", &["--follow", &fresh], copy);
            assert_eq!(network.end().code(), Some(0));
            assert_eq!(fs::read_to_string(pod.path("data/seen")).unwrap(), now);
        }
        fs::remove_file(&from).unwrap();
        let mut network = pod.start("network", &["--follow", &fresh], "echo >never");
        assert_eq!(network.end().code(), Some(1));
        assert!(network.said().contains("cannot copy"), "{}", network.said());
        assert!(!pod.path("data/never").exists());
    });
}

#[test]
fn a_whole_line_is_left_out_of_the_copy() {
    in_every_shell(|pod| {
        let from = pod.path("peers.toml");
        fs::write(&from, "[\n  \"a.1\"\n  \"a-1\"\n  \"a.1\"0\n]\n").unwrap();
        let fresh = format!("{}:own.toml", from.display());
        let arguments = ["--follow", &fresh, "--without", "  \"a.1\""];
        let mut network = pod.start("network", &arguments, "true");
        assert_eq!(network.end().code(), Some(0));
        let own = fs::read_to_string(pod.path("data/own.toml")).unwrap();
        assert_eq!(own, "[\n  \"a-1\"\n  \"a.1\"0\n]\n");
    });
}

#[test]
fn a_file_that_is_followed_starts_its_service_anew_in_its_container() {
    in_every_shell(|pod| {
        let from = pod.path("config.xml");
        let follow = format!("{}:config/config.xml", from.display());
        // Replace the file atomically, as the kubelet does.
        let change = |text: &str| {
            fs::write(pod.path("new"), text).unwrap();
            fs::rename(pod.path("new"), &from).unwrap();
        };
        fs::create_dir(pod.path("data/config")).unwrap();
        change("three devices");
        // The service overwrites its configuration, as Syncthing does during migration.
        // It writes each line in a single call, so the test never sees a partial line.
        let service = r#"echo "$(cat config/config.xml)" >>seen; echo migrated >config/config.xml; exec sleep 300"#;
        let mut exchange = pod.start("syncthing", &["--follow", &follow], service);
        let seen = || fs::read_to_string(pod.path("data/seen")).unwrap_or_default();
        let lines = |count| {
            until("a start", || {
                (seen().matches('\n').count() == count).then_some(())
            });
        };
        lines(1);
        // Wait for more than two polling intervals.
        thread::sleep(Duration::from_secs(2));
        assert_eq!(seen(), "three devices\n");
        change("four devices");
        lines(2);
        change("three devices");
        lines(3);
        assert_eq!(seen(), "three devices\nfour devices\nthree devices\n");
        assert!(exchange.lives(), "{}", exchange.said());
        exchange.signal("-TERM");
        assert_eq!(exchange.end().code(), Some(143), "{}", exchange.said());
        assert_eq!(seen().lines().count(), 3, "it was told to end");
    });
}

#[test]
fn a_changed_file_restarts_a_service_only_when_its_folder_is_idle() {
    in_every_shell(|pod| {
        let (from, blocks) = (pod.path("peers.toml"), pod.path("data/blocks"));
        let follow = format!("{}:peers.toml", from.display());
        fs::create_dir_all(&blocks).unwrap();
        fs::write(&from, "no peer").unwrap();
        let _network = pod.start(
            "network",
            &["--follow", &follow, "--idle", "blocks"],
            &lasting("starts"),
        );
        there(&pod.path("data/starts"));
        let starts = || {
            fs::read_to_string(pod.path("data/starts"))
                .unwrap()
                .lines()
                .count()
        };
        fs::write(&from, "one peer").unwrap();
        thread::sleep(Duration::from_secs(2));
        assert_eq!(starts(), 1);
        let earlier = std::time::SystemTime::now() - Duration::from_mins(3);
        fs::File::open(&blocks)
            .unwrap()
            .set_modified(earlier)
            .unwrap();
        until("a restart", || (starts() == 2).then_some(()));
    });
}

#[test]
fn a_followed_file_that_is_away_for_a_moment_is_no_change() {
    in_every_shell(|pod| {
        let from = pod.path("config.xml");
        let follow = format!("{}:config.xml", from.display());
        fs::write(&from, "three devices").unwrap();
        let exchange = pod.start("syncthing", &["--follow", &follow], &lasting("starts"));
        there(&pod.path("data/starts"));
        fs::rename(&from, pod.path("away")).unwrap();
        thread::sleep(Duration::from_secs(2));
        fs::rename(pod.path("away"), &from).unwrap();
        thread::sleep(Duration::from_secs(1));
        let starts = fs::read_to_string(pod.path("data/starts")).unwrap();
        assert_eq!(starts, "started\n");
        assert_eq!(exchange.said(), "");
    });
}

#[test]
fn every_start_has_a_token_of_its_own() {
    in_every_shell(|pod| {
        let token = || fs::read_to_string(pod.path("run/storage")).unwrap();
        pod.start("storage", &[], "exit 0").end();
        let first = token();
        pod.start("storage", &[], "exit 0").end();
        assert!(
            first.starts_with("1 ") && token().starts_with("2 "),
            "{first} {}",
            token()
        );
    });
}

#[test]
fn a_log_without_end_is_cut() {
    in_every_shell(|pod| {
        let log = pod.path("data/consensus_service.log");
        let cut = || {
            let trim = ["--trim", "consensus_service.log"];
            pod.start("consensus", &trim, "exit 0").end();
            fs::metadata(&log).unwrap().len() == 0
        };
        fs::write(&log, vec![b'x'; 60 << 20]).unwrap();
        assert!(cut());
        let older = log.with_extension("log.1");
        assert_eq!(fs::metadata(&older).unwrap().len(), 50 << 20);
        // After its log is truncated, the service keeps writing at its old offset, which creates a sparse file. The apparent size of that
        // file must not trigger another truncation.
        let mut writer = fs::File::options().write(true).open(&log).unwrap();
        writer.seek(SeekFrom::Start(60 << 20)).unwrap();
        writer.write_all(b"goes on\n").unwrap();
        assert!(!cut());
        assert_eq!(fs::read(&older).unwrap().first(), Some(&b'x'));
    });
}

#[test]
fn a_service_that_ended_inside_is_ended() {
    in_every_shell(|pod| {
        let log = pod.path("data/raft.log");
        let last = "handle mail failed: `channel closed`\n";
        fs::write(&log, last).unwrap();
        let dead = ["--dead", "raft.log:channel.closed"];
        let service =
            "echo works >>raft.log; sleep 2; echo >lived; cat again >>raft.log; exec sleep 600";
        fs::write(pod.path("data/again"), last).unwrap();
        let consensus = pod.start("consensus", &dead, service);
        consensus.says("it has ended inside");
        assert!(
            pod.path("data/lived").exists(),
            "what an earlier start wrote is not its end"
        );
        consensus.says("is started anew");
    });
}

#[test]
fn a_leader_that_has_one_block_committed_for_ever_is_ended() {
    const STUCK: &str = "raft.log:propose,.hash.:commiting.proposal,.entry.";
    let log = |said: &[(&str, &str)]| -> String {
        let line = |(what, hash): &(&str, &str)| {
            format!("Nov 29 INFO {what}: {hash}, tag: peer_1\nNov 29 INFO a word\n")
        };
        said.iter().map(line).collect()
    };
    let offers = |hash| ("propose, hash", hash);
    let commits = |hash| ("commiting proposal, entry", hash);
    let round = |hash| [offers(hash), commits(hash)];
    // These services are not stuck: one has its proposals rejected, one is a follower, and one makes progress.
    let well = [
        ("refused", log(&[offers("0c"); 9])),
        ("follows", log(&[commits("0c"); 9])),
        (
            "lives",
            log(&["1a", "1b", "1c", "1d", "1e"].map(round).concat()),
        ),
    ];
    in_every_shell(|pod| {
        let mut others = Vec::new();
        for (name, text) in &well {
            fs::write(pod.path(&format!("data/{name}")), text).unwrap();
            let stuck = STUCK.replace("raft", name);
            let service = format!("cat {name} >>{name}.log; exec sleep 600");
            others.push(pod.start(name, &["--stuck", &stuck], &service));
        }
        // Write one proposal and its commit to the log before the service starts. The script must ignore these old lines when it checks for
        // a loop.
        fs::write(pod.path("data/raft.log"), log(&round("0c"))).unwrap();
        let three = [round("0a"), round("0c"), round("0c"), round("0c")].concat();
        fs::write(pod.path("data/three"), log(&three)).unwrap();
        fs::write(pod.path("data/fourth"), log(&round("0c"))).unwrap();
        let service =
            "cat three >>raft.log; sleep 3; echo >lived; cat fourth >>raft.log; exec sleep 600";
        let leader = pod.start("consensus", &["--stuck", STUCK], service);
        leader.says("goes round in a circle");
        assert!(pod.path("data/lived").exists(), "three times is no circle");
        for other in &mut others {
            let ended = other.child.try_wait().unwrap();
            assert!(ended.is_none(), "{}", other.said());
        }
    });
}

#[test]
fn a_script_runs_beside_its_service_and_no_longer() {
    in_every_shell(|pod| {
        // Provide bash, because `--beside` needs it. In production, only images that contain bash use this option.
        std::os::unix::fs::symlink("/bin/bash", pod.path("bash")).unwrap();
        let script = pod.path("wake.sh");
        fs::write(
            &script,
            "echo $$ >beside; [[ -n x ]] && while :; do sleep 0.1; done",
        )
        .unwrap();
        let mut service = pod.start(
            "consensus",
            &["--beside", script.to_str().unwrap()],
            "while [ ! -s beside ]; do sleep 0.1; done; exit 7",
        );
        assert_eq!(service.end().code(), Some(7), "{}", service.said());
        let id = fs::read_to_string(pod.path("data/beside")).unwrap();
        let process = format!("/proc/{}/cmdline", id.trim());
        until("the end of the script", || {
            let words = fs::read_to_string(&process).unwrap_or_default();
            (!words.contains("wake.sh")).then_some(())
        });
    });
}
