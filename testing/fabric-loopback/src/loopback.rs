//! Starts, stops and restarts the processes of a network.

use std::collections::BTreeMap;
use std::fmt::Write as _;
use std::fs::{self, File, OpenOptions};
use std::net::{Ipv4Addr, TcpListener};
use std::os::unix::fs::MetadataExt as _;
use std::path::{Path, PathBuf};
use std::process::{Child, Command, Stdio};
use std::sync::atomic::{AtomicU32, Ordering};
use std::thread::sleep;
use std::time::{Duration, Instant};

use crate::error::{Error, file};
use crate::process::{Kind, Process};
use crate::programs::Programs;
use crate::{health, root};

/// How long a process may take to become ready or to stop. The limit is generous because test machines are busy.
const READY_TIMEOUT: Duration = Duration::from_secs(120);
/// Time between two checks.
const POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Lines of a log that an error quotes.
const LOG_TAIL_LINES: usize = 25;

/// Starts the program in its own root, with the system's `/dev` and `/proc`. `$0` is the root, `$1` the
/// program, the rest are its arguments. The shell is replaced by `exec`, so the process id does not change.
const CHROOT_SCRIPT: &str = r#"mount --rbind /dev "$0/dev"
mount --rbind /proc "$0/proc"
mount --bind "$1" "$0/usr/local/bin/program"
root=$0
shift
exec chroot "$root" /usr/local/bin/program "$@""#;

/// One process of the network.
#[derive(Debug)]
pub struct Node {
    /// The name of the process.
    pub name: String,
    /// The program that the process runs.
    pub kind: Kind,
    /// The loopback address at which the process listens on its default ports.
    pub address: Ipv4Addr,
    /// The folder that contains the root file system and the log.
    pub folder: PathBuf,
    program: PathBuf,
    env: BTreeMap<String, String>,
    child: Option<Child>,
}

impl Node {
    /// Returns the path of the root file system. A test may read its files, and change them before a restart.
    pub fn root(&self) -> PathBuf {
        self.folder.join("root")
    }

    /// Returns the output of the process so far.
    pub fn log(&self) -> String {
        fs::read(self.folder.join("log"))
            .map(|bytes| String::from_utf8_lossy(&bytes).into_owned())
            .unwrap_or_default()
    }

    fn tail(&self) -> String {
        let log = self.log();
        let lines: Vec<&str> = log.lines().collect();
        let from = lines.len().saturating_sub(LOG_TAIL_LINES);
        lines.get(from..).unwrap_or_default().join("\n")
    }

    fn spawn(&mut self) -> Result<(), Error> {
        let path = self.folder.join("log");
        let log: File = OpenOptions::new()
            .create(true)
            .append(true)
            .open(&path)
            .map_err(file("open", &path))?;
        let errors = log.try_clone().map_err(file("open", &path))?;
        let mut command = Command::new("unshare");
        // Check whether the test runs as root. Any other user needs a Linux user namespace to start the process as root.
        let is_root = fs::metadata("/proc/self").is_ok_and(|process| process.uid() == 0);
        command.args(if is_root { &["--mount"][..] } else { &["-rm"] });
        command.args(["--", "sh", "-ec", CHROOT_SCRIPT]);
        command.arg(self.root()).arg(&self.program);
        command.args(self.kind.arguments());
        let path = std::env::var_os("PATH").unwrap_or_default();
        let child = command
            .env_clear()
            .env("PATH", path)
            .envs(&self.env)
            .stdin(Stdio::null())
            .stdout(log)
            .stderr(errors)
            .spawn();
        let child = child.map_err(|source| Error::Tool {
            tool: "unshare",
            source,
        })?;
        self.child = Some(child);
        Ok(())
    }

    /// Returns the exit status, or `None` if the process is still running.
    fn ended(&mut self) -> Option<String> {
        match &mut self.child {
            None => Some("it was stopped".to_owned()),
            Some(child) => match child.try_wait() {
                Ok(status) => status.map(|status| status.to_string()),
                Err(error) => Some(error.to_string()),
            },
        }
    }

    fn wait_ready(&mut self) -> Result<(), Error> {
        let start = Instant::now();
        let ports = health::ports(self.kind, self.address, &self.env);
        while !health::is_ready(self.kind, self.address, &ports) {
            if let Some(status) = self.ended() {
                return Err(Error::Ended {
                    name: self.name.clone(),
                    status,
                    log: self.tail(),
                });
            }
            self.check_timeout(start, "ready")?;
            sleep(POLL_INTERVAL);
        }
        Ok(())
    }

    fn check_timeout(&self, start: Instant, state: &'static str) -> Result<(), Error> {
        if start.elapsed() < READY_TIMEOUT {
            return Ok(());
        }
        Err(Error::TimedOut {
            name: self.name.clone(),
            state,
            after: READY_TIMEOUT,
            log: self.tail(),
        })
    }

    fn signal(&self, signal: &str) -> Result<(), Error> {
        let Some(child) = &self.child else {
            return Ok(());
        };
        Command::new("kill")
            .args([signal, &child.id().to_string()])
            .stderr(Stdio::null())
            .status()
            .map(drop)
            .map_err(|source| Error::Tool {
                tool: "kill",
                source,
            })
    }

    fn stop(&mut self, signal: &str) -> Result<(), Error> {
        self.signal(signal)?;
        let start = Instant::now();
        while self.ended().is_none() {
            self.check_timeout(start, "stopped")?;
            sleep(POLL_INTERVAL);
        }
        self.child = None;
        Ok(())
    }
}

/// A set of running processes, which are killed on drop.
#[derive(Debug)]
pub struct Loopback {
    folder: PathBuf,
    nodes: Vec<Node>,
}

impl Loopback {
    /// Starts all processes in parallel and waits until each is ready.
    ///
    /// Two processes may run the same program, but their names must differ. If a process exits, the error includes the end of its log.
    pub fn start(programs: &Programs, processes: Vec<Process>) -> Result<Self, Error> {
        let network = addresses(&processes)?;
        let mut addresses_by_name: BTreeMap<&str, Ipv4Addr> = BTreeMap::new();
        for (process, address) in processes.iter().zip(&network) {
            if addresses_by_name.insert(&process.name, *address).is_some() {
                return Err(Error::DuplicateName(process.name.clone()));
            }
        }
        // If a later step fails, dropping `loopback` kills all processes and removes the folder.
        let mut loopback = Self {
            folder: folder()?,
            nodes: Vec::new(),
        };
        for process in &processes {
            let node = loopback.prepare(programs, process, &addresses_by_name)?;
            loopback.nodes.push(node);
        }
        for node in &mut loopback.nodes {
            node.spawn()?;
        }
        for node in &mut loopback.nodes {
            node.wait_ready()?;
        }
        Ok(loopback)
    }

    fn prepare(
        &self,
        programs: &Programs,
        process: &Process,
        addresses_by_name: &BTreeMap<&str, Ipv4Addr>,
    ) -> Result<Node, Error> {
        let unknown = |name: &String| Error::UnknownName(name.clone());
        let address = *addresses_by_name
            .get(process.name.as_str())
            .ok_or_else(|| unknown(&process.name))?;
        let mut hosts = format!("{address} localhost\n");
        for (name, to) in &process.hosts {
            let to = addresses_by_name
                .get(to.as_str())
                .ok_or_else(|| unknown(to))?;
            let _ = writeln!(hosts, "{to} {name}");
        }
        let folder = self.folder.join(&process.name);
        root::make(&folder.join("root"), programs, process, &hosts)?;
        let mut env: BTreeMap<String, String> = process
            .env
            .iter()
            .map(|(name, value)| (name.clone(), root::localized(value, address)))
            .collect();
        // Set `FABRIC_CFG_PATH` to the same default value as in the container image.
        env.entry("FABRIC_CFG_PATH".to_owned())
            .or_insert_with(|| "/etc/hyperledger/fabric".to_owned());
        Ok(Node {
            name: process.name.clone(),
            kind: process.kind,
            address,
            folder,
            program: programs.program(process.kind)?,
            env,
            child: None,
        })
    }

    /// Returns all processes, in the order given to [`Self::start`].
    pub fn nodes(&self) -> &[Node] {
        &self.nodes
    }

    /// Returns the process named `name`. Fails if there is no such process.
    pub fn node(&self, name: &str) -> Result<&Node, Error> {
        let found = self.nodes.iter().find(|node| node.name == name);
        found.ok_or_else(|| Error::UnknownName(name.to_owned()))
    }

    fn node_mut(&mut self, name: &str) -> Result<&mut Node, Error> {
        let found = self.nodes.iter_mut().find(|node| node.name == name);
        found.ok_or_else(|| Error::UnknownName(name.to_owned()))
    }

    /// Returns whether a process is running, so that tests can detect a crash. Fails if the name is unknown.
    pub fn is_running(&mut self, name: &str) -> Result<bool, Error> {
        Ok(self.node_mut(name)?.ended().is_none())
    }

    /// Stops a process with `SIGTERM`, as deleting a pod does. Fails if the process does not exit in time.
    pub fn stop(&mut self, name: &str) -> Result<(), Error> {
        self.node_mut(name)?.stop("-TERM")
    }

    /// Kills a process with `SIGKILL`, to simulate the loss of its host. Fails if the process does not exit in time.
    pub fn kill(&mut self, name: &str) -> Result<(), Error> {
        self.node_mut(name)?.stop("-KILL")
    }

    /// Restarts a stopped process with its existing files. Fails if the process exits or is not ready in time.
    pub fn restart(&mut self, name: &str) -> Result<(), Error> {
        let node = self.node_mut(name)?;
        node.spawn()?;
        node.wait_ready()
    }

    /// Writes a file at the absolute `path` in the root file system of a process.
    /// Unless the process rereads the file, the change takes effect at the next start.
    pub fn write(&self, name: &str, path: &str, bytes: &[u8]) -> Result<(), Error> {
        root::write(&root::inside(&self.node(name)?.root(), path)?, bytes)
    }

    /// Returns the folder that holds the files of all processes. It is removed on drop, unless the test fails.
    pub fn folder(&self) -> &Path {
        &self.folder
    }
}

impl Drop for Loopback {
    #[expect(
        clippy::print_stderr,
        reason = "who reads a failed test wants the logs"
    )]
    fn drop(&mut self) {
        for node in &mut self.nodes {
            if let Some(child) = &mut node.child {
                let _ = child.kill();
                let _ = child.wait();
            }
        }
        if std::thread::panicking() {
            eprintln!("logs and files of the processes: {}", self.folder.display());
        } else {
            let _ = fs::remove_dir_all(&self.folder);
        }
    }
}

/// Creates a temporary folder for the files of a network.
fn folder() -> Result<PathBuf, Error> {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    let name = format!(
        "fabric-loopback-{}-{}",
        std::process::id(),
        NEXT.fetch_add(1, Ordering::Relaxed)
    );
    let path = std::env::temp_dir().join(name);
    if path.exists() {
        // Remove the existing folder. An earlier process with the same PID left it behind.
        fs::remove_dir_all(&path).map_err(file("remove", &path))?;
    }
    fs::create_dir_all(&path).map_err(file("make", &path))?;
    Ok(path)
}

/// Picks an address for each process, in a subnet where all required ports are free. Other tests may run in parallel.
fn addresses(processes: &[Process]) -> Result<Vec<Ipv4Addr>, Error> {
    static NEXT: AtomicU32 = AtomicU32::new(0);
    let none = || Error::Addresses(processes.len());
    let last = u8::try_from(processes.len()).map_err(|_| none())?;
    for _ in 0..200 {
        let number = std::process::id().wrapping_mul(7) + NEXT.fetch_add(1, Ordering::Relaxed);
        // Use 127.1.0.x to 127.200.255.x, and leave 127.0.0.x to other programs.
        let [.., high, low] = (number % (200 * 256) + 256).to_be_bytes();
        let all: Vec<Ipv4Addr> = (1..=last)
            .map(|host| Ipv4Addr::new(127, high, low, host))
            .collect();
        let free = processes.iter().zip(&all).all(|(process, address)| {
            let ports = [Some(process.kind.port()), process.kind.operations()];
            ports
                .into_iter()
                .flatten()
                .all(|port| TcpListener::bind((*address, port)).is_ok())
        });
        if free {
            return Ok(all);
        }
    }
    Err(none())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn each_network_has_addresses_of_its_own() {
        let processes = [
            Process::new("orderer0", Kind::Orderer),
            Process::new("peer0", Kind::Peer),
        ];
        let one = addresses(&processes).unwrap();
        let held = TcpListener::bind((one[1], 9443)).unwrap();
        let other = addresses(&processes).unwrap();
        drop(held);
        assert_eq!(one.len(), 2);
        assert_ne!(one[0], one[1]);
        assert!(one.iter().all(|address| !other.contains(address)));
    }

    #[test]
    fn a_missing_program_is_named() {
        let programs = Programs::at("/nonexistent");
        let fault = Loopback::start(&programs, vec![Process::new("kv", Kind::Chaincode)]);
        let text = fault.unwrap_err().to_string();
        assert!(text.contains("/nonexistent/chaincode"), "{text}");
    }

    #[test]
    fn names_lead_to_processes_that_are_there() {
        let programs = Programs::at("/nonexistent");
        let mut process = Process::new("kv", Kind::Chaincode);
        process.hosts.insert("peer0".into(), "peer0.org1".into());
        let fault = Loopback::start(&programs, vec![process.clone()]).unwrap_err();
        assert!(matches!(fault, Error::UnknownName(name) if name == "peer0.org1"));
        process.hosts.clear();
        let fault = Loopback::start(&programs, vec![process.clone(), process]).unwrap_err();
        assert!(matches!(fault, Error::DuplicateName(_)));
    }
}
