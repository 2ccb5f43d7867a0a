//! The test environment of a scenario: one chain, its simulated nodes, and the steps that act on the chain.

mod faults;
pub mod hosts;
mod keys;
pub mod parties;
mod records;
mod remedies;
mod views;

use std::collections::BTreeMap;
use std::sync::atomic::{AtomicU32, Ordering};
use std::sync::{Arc, MutexGuard, PoisonError};
use std::time::{Duration, Instant};

use chain_cluster::Connection;
use rustix::process::Signal;
use tokio::task::JoinHandle;

use super::chains::{Chain, Origin, Stack, kubectl};
use super::command::{Command, Scope};
use super::invariants::{Checked, Transition, require};
use super::nodes::{self, Nodes};
use super::process::{Outcome, Process};
use super::servers::Server;
use super::snapshot::{BAD_IMAGE, Snapshot, is_ready, text};
use super::{PLANE, RUNTIME, TIMEOUT, wait_until};
use crate::support::guests;
use crate::support::hints::suggested;
use crate::support::operator::Operator;

/// A file for `join` that lists one node of another party. The node's private key has the value 1.
const EXTERNAL_NODES: &str = "external_nodes:
- Node_UserIdent: remote
  Node_Acct_Addr: '0x7e5f4552091a69125d5dfcb7b8c2659029395bdf'
  Enode_Url: enode://79be667ef9dcbbac55a06295ce870b07029bfcdb2dce28d959f2815b16f81798\
483ada7726a3c4655da4fbfc0e1108a8fd17b448a68554199c47d08ffb10d4b8@192.0.2.1:30303?discport=0";

pub struct World {
    pub name: String,
    pub user: Operator,
    /// Whether commands run with empty local folders, to simulate a second user of the same chain.
    pub is_teammate: bool,
    pub bucket: Server,
    /// A snapshot of the chain's Kubernetes objects, taken after the last step.
    pub now: Snapshot,
    /// The steps and the output of their commands.
    pub log: String,
    /// How often each command had each result, and how often each failure was injected.
    pub counts: BTreeMap<String, usize>,
    pub chain: &'static Chain,
    nodes: Arc<tokio::sync::Mutex<Nodes>>,
    simulation: JoinHandle<()>,
    unfinished: Vec<Command>,
    /// The nodes that lost their volumes. The list is cleared when `doctor` no longer reports any problem.
    lost: Vec<String>,
    is_outdated: bool,
    started: Instant,
    _fixture: Option<MutexGuard<'static, ()>>,
}

impl World {
    /// Starts a healthy chain.
    pub fn new(chain: &'static Chain) -> Self {
        let mut world = Self::empty(chain, Nodes::new(chain));
        world.create().unwrap();
        world.counts.clear();
        world
    }

    /// Creates the user and the namespace, and starts the simulation.
    fn empty(chain: &'static Chain, nodes: Nodes) -> Self {
        static COUNT: AtomicU32 = AtomicU32::new(0);
        let mut user = RUNTIME.block_on(Operator::new(&PLANE, "scenario"));
        crate::backup::write_keys(&user);
        user.write_file("external_nodes.yaml", EXTERNAL_NODES);
        let (name, fixture) = match &chain.origin {
            Origin::Created(_) | Origin::Joined(_) => {
                (format!("s{}", COUNT.fetch_add(1, Ordering::Relaxed)), None)
            }
            Origin::Released(mutex) => {
                user.admin = RUNTIME
                    .block_on(Connection::open(&PLANE.flags("default")))
                    .unwrap();
                let guard = mutex.lock().unwrap_or_else(PoisonError::into_inner);
                (chain.id.split('-').next().unwrap().to_owned(), Some(guard))
            }
        };
        let nodes = Arc::new(tokio::sync::Mutex::new(nodes));
        Self {
            simulation: RUNTIME.spawn(nodes::follow(
                Arc::clone(&nodes),
                user.admin.clone(),
                name.clone(),
            )),
            name,
            user,
            is_teammate: false,
            bucket: RUNTIME.block_on(Server::bucket()),
            now: Snapshot::default(),
            log: String::new(),
            counts: BTreeMap::new(),
            chain,
            nodes,
            unfinished: Vec::new(),
            lost: Vec::new(),
            is_outdated: chain.renders_differently(),
            started: Instant::now(),
            _fixture: fixture,
        }
    }

    fn create(&mut self) -> Checked {
        if self.chain.stack == Stack::Template {
            let sample = concat!(env!("CARGO_MANIFEST_DIR"), "/sample-plugins/cometbft");
            std::os::unix::fs::symlink(sample, self.user.home.path().join("cometbft")).unwrap();
            self.succeed("plugin install ./cometbft -y")?;
        }
        if self.chain.has_addon() {
            let gateway = concat!(env!("CARGO_MANIFEST_DIR"), "/sample-plugins/gateway");
            std::os::unix::fs::symlink(gateway, self.user.home.path().join("gateway")).unwrap();
            self.succeed("plugin install ./gateway --grant connect")?;
            let mut files = BTreeMap::new();
            guests::collect(gateway.as_ref(), "".as_ref(), &mut files);
            for version in 1..=2 {
                for (path, text) in &files {
                    let text = text.replace("-alpine", &format!("-alpine{version}"));
                    guests::put(
                        &self
                            .user
                            .home
                            .path()
                            .join(format!("gateway{version}/{path}")),
                        text.as_bytes(),
                    );
                }
                self.succeed(&format!("plugin grant ./gateway{version} connect"))?;
            }
        }
        if let Origin::Created(spec) = self.chain.origin {
            self.create_hosts();
            self.user
                .write_file("chain.yaml", &self.chain.file(&self.name, spec));
            self.succeed("create -f chain.yaml --wait")?;
        } else {
            wait_until("the previous copy is deleted", || {
                let left = self.read();
                left.pods.is_empty() && left.claims.is_empty()
            });
            self.chain.load(&self.user);
            if self.chain.is_fabric() {
                self.settle();
                self.succeed("run bring-up")?;
            }
        }
        self.settle();
        require!(
            "progress",
            self.defects().is_empty(),
            "the new chain has defects: {:?}",
            self.defects()
        );
        Ok(())
    }

    /// Runs one step and checks the invariants. Returns the results of the step's commands in the order in which they ended.
    pub fn step(&mut self, step: &str) -> Checked<Vec<Outcome>> {
        self.log += &format!("== {step}\n");
        let (kind, rest) = step.split_once(' ').unwrap_or((step, ""));
        let (point, line) = rest.split_once(' ').unwrap_or((rest, ""));
        let (before, was_halted) = (self.now.clone(), self.is_halted());
        let outcomes = match kind {
            "heal" => return self.heal(),
            "teammate" => {
                self.is_teammate = true;
                let outcomes = self.step(rest);
                self.is_teammate = false;
                return outcomes;
            }
            "linked" => return self.with_hard_links(rest),
            "compare-views" => Vec::new(),
            "set-env" => self.set_variable(point, line),
            "try" => vec![self.run(rest)],
            "kill" => vec![self.signal(point, line, Signal::KILL)],
            "hangup" => vec![self.signal(point, line, Signal::HUP)],
            "hold" => self.overlap(point, line)?,
            "stall" => vec![self.stalled_restart(rest)],
            "migrate" => self.migrate(rest),
            "isolate" | "hold-back" => self.break_node(rest, kind == "isolate"),
            "drain" => self.drain(rest),
            "scale-down" => return self.scale_down(),
            "power-off" => self.lose_host(point, line)?,
            "lose-key" => self.lose_key(point, line)?,
            "lose-records" => return self.lose_records(point, line),
            "move-key" => return self.move_key(point, line),
            "lose-volume" => self.lose_volume(rest),
            "recreate" | "purge-restore" => {
                self.replace(kind == "purge-restore", point, line == "--minimal")?
            }
            _ if self.is_intact()
                && !Command(step.to_owned()).may_fail(&self.now)
                && !self.must_refuse(step) =>
            {
                vec![self.succeed(step)?]
            }
            _ => vec![self.run(step)],
        };
        self.check(&outcomes)?;
        if let [outcome] = &outcomes[..] {
            self.check_halt(outcome, &before, was_halted)?;
        }
        if !self.defects().is_empty() {
            self.diagnose()?;
        }
        if ["isolate", "hold-back", "compare-views"].contains(&kind) {
            self.compare_views()?;
        }
        Ok(outcomes)
    }

    pub fn network(&self) -> Arc<std::sync::Mutex<super::network::Network>> {
        Arc::clone(&self.nodes.blocking_lock().network)
    }

    pub fn read(&self) -> Snapshot {
        RUNTIME.block_on(Snapshot::read(&self.user.admin, &self.name))
    }

    /// Waits for the controllers and the simulated nodes, and updates [`Self::now`].
    pub fn settle(&mut self) {
        wait_until("the pods match their StatefulSets", || {
            assert!(!self.simulation.is_finished(), "the simulation panicked");
            self.now = self.read();
            self.now.is_settled() && self.nodes.blocking_lock().has_seen(&self.now)
        });
        self.network()
            .lock()
            .unwrap()
            .bundles
            .insert(self.chain.party(), self.now.parties.to_string());
        self.nodes.blocking_lock().advance();
    }

    /// Returns the defects that `doctor` must report.
    pub fn defects(&self) -> Vec<String> {
        let (mut defects, nodes) = (self.now.defects(), self.nodes.blocking_lock());
        defects.extend(
            nodes
                .damaged
                .iter()
                .map(|node| format!("{node} lacks its data")),
        );
        let network = nodes.network.lock().unwrap();
        defects.extend(
            network
                .broken()
                .iter()
                .map(|node| format!("{node} takes no part")),
        );
        if !network.has_quorum() {
            defects.push("the network has no quorum".to_owned());
        }
        defects
    }

    /// Returns whether all nodes run, and nothing gives a command a reason to fail.
    fn is_intact(&self) -> bool {
        self.defects().is_empty()
            && self.lost.is_empty()
            && !self.lacks_shared_voter()
            && self.now.nodes().all(|node| !self.now.is_stopped(node))
    }

    fn lacks_shared_voter(&self) -> bool {
        self.chain.is_shared() && !self.network().lock().unwrap().is_complete()
    }

    fn must_refuse(&self, line: &str) -> bool {
        self.is_outdated
            && (Command(line.to_owned()).scope() == Scope::Amendment
                || line.contains("--rebalance"))
    }

    /// Returns whether a command may time out while waiting for a node that will never be ready.
    pub fn expects_timeouts(&self) -> bool {
        !self.now.pods.values().all(is_ready)
            || self.now.revision["spec"].to_string().contains(BAD_IMAGE)
            || !self.lost.is_empty()
            || !self.network().lock().unwrap().broken().is_empty()
    }

    /// Returns how long one command may run. The health check of each BFT orderer has a fixed pause.
    pub fn time_limit(&self) -> Duration {
        let has_pauses = self.chain.is_fabric() && self.chain.is_bft();
        TIMEOUT * if has_pauses { 3 } else { 1 }
    }

    fn count(&mut self, event: &str) {
        *self.counts.entry(event.to_owned()).or_default() += 1;
    }

    pub fn finish(&mut self, process: Process) -> Outcome {
        let outcome = process.finish();
        let result = outcome
            .code
            .map_or("killed".to_owned(), |code| format!("exit {code}"));
        self.count(&format!("{} ({result})", outcome.command.verb()));
        let (time, point) = (
            self.started.elapsed(),
            outcome.points.last().map_or("none", String::as_str),
        );
        self.log += &format!(
            "[{time:.1?}] {}: {result}; last point: {point}\n",
            outcome.command.0
        );
        let is_routine = |line: &str| {
            [" unchanged", " created", " deleted"]
                .iter()
                .any(|end| line.ends_with(end))
        };
        for line in outcome.output.lines().filter(|line| !is_routine(line)) {
            self.log += &format!("    {line}\n");
        }
        outcome
    }

    /// Runs a command without checking the invariants.
    pub fn run(&mut self, line: &str) -> Outcome {
        self.finish(Process::start(self, line, &[]))
    }

    /// Sets an environment variable for a role's container. Like a user, it edits the output of `get` and applies the edited file.
    fn set_variable(&mut self, role: &str, value: &str) -> Vec<Outcome> {
        let (code, file, _) = self.user.output(&format!("get {} -o yaml", self.name));
        if code != Some(0) {
            return Vec::new();
        }
        let mut file: serde_json::Value = serde_yaml::from_str(&file).unwrap();
        file["spec"]["services"][role]["env"] =
            serde_json::json!([{"name": "TRIAL", "value": value}]);
        self.user.write_file("edited.yaml", &file.to_string());
        vec![self.run("apply -f edited.yaml")]
    }

    pub fn succeed(&mut self, line: &str) -> Checked<Outcome> {
        let outcome = self.run(line);
        require!(
            "progress",
            outcome.succeeded(),
            "`{line}` failed on a healthy chain"
        );
        Ok(outcome)
    }

    fn check(&mut self, outcomes: &[Outcome]) -> Checked {
        let before = self.now.clone();
        self.settle();
        let transition = Transition {
            stack: self.chain.stack,
            before: &before,
            after: &self.now,
            outcomes,
            unfinished: &self.unfinished,
            is_outdated: self.is_outdated,
        };
        transition.check()?;
        let quorum_loss = self.network().lock().unwrap().quorum_loss.take();
        if let Some(running) = quorum_loss {
            let mut commands = outcomes
                .iter()
                .map(|outcome| &outcome.command)
                .chain(&self.unfinished);
            require!(
                "quorum",
                commands.any(|command| command.may_break_quorum(self.chain.is_shared())),
                "only {running:?} were running"
            );
        }
        for outcome in outcomes {
            let (command, has_written) = (&outcome.command, !outcome.points.is_empty());
            require!(
                "progress",
                outcome.code != Some(101),
                "`{}` panicked",
                command.0
            );
            require!(
                "scope",
                command.scope() != Scope::Query || !has_written,
                "`{}` wrote {:?}",
                command.0,
                outcome.points
            );
            if has_written && !outcome.succeeded() {
                self.unfinished.push(command.clone());
            }
        }
        self.is_outdated &= before.revision["lock"] == self.now.revision["lock"];
        if self.defects().is_empty() {
            self.unfinished.clear();
        }
        Ok(())
    }
}

impl Drop for World {
    /// Removes the chain, so that a long run does not slow down and a fixture can be loaded again.
    fn drop(&mut self) {
        if std::thread::panicking() {
            eprintln!("{}", self.log);
        }
        self.simulation.abort();
        let kinds = "statefulsets,deployments,pods,pvc,configmaps,secrets,services,pdb,networkpolicies,serviceaccounts,cronjobs";
        let uid = text(&self.now.head["uid"]);
        kubectl(
            &format!("delete {kinds} -A --wait=false -l chain.dev/uid={uid}"),
            String::new(),
        );
        kubectl(
            &format!("delete nodes --wait=false -l scenario={}", self.name),
            String::new(),
        );
    }
}
