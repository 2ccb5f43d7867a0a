//! A model of brokers and `ZooKeeper` members that answers the commands that operations run in their containers.
//!
//! A topic with fewer in-sync replicas than `min.insync.replicas` rejects writes, and the model records when that happens.

use std::collections::{BTreeMap, BTreeSet};
use std::fmt::Write as _;

use chain_plugin_sdk::{
    Act, Exec, Failure, Operate as _, Outcome, Report, Request, Response, Step, Turn,
};
use plugin_pods::fixture::request as request_for;

use super::*;

/// How far the model's clock advances per turn, in milliseconds.
const TURN: u64 = 10;

/// A topic, which always has exactly one partition.
#[derive(Debug, Clone, Default, PartialEq, Eq)]
pub struct Topic {
    pub replicas: Vec<u32>,
    pub in_sync: BTreeSet<u32>,
    /// The target brokers of a running reassignment, and the number of turns that it still takes.
    pub gets: Option<(Vec<u32>, u32)>,
    /// The topic's own `min.insync.replicas`, if set.
    pub min: Option<usize>,
}

/// The state that a member reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub enum Shown {
    Absent,
    Silent,
    /// The member is serving and reports this `initLimit`. A standalone member reports none.
    Serves(Option<usize>),
}

/// The state of all brokers, members and topics.
#[derive(Debug, Clone)]
pub struct Pods {
    pub topology: Topology,
    pub state: BTreeMap<String, String>,
    pub members: BTreeMap<String, Shown>,
    /// Hosts that still respond although they are not in the topology.
    pub strangers: BTreeSet<String>,
    /// The member list in the members' configuration files.
    pub list: Vec<u32>,
    pub brokers: BTreeSet<u32>,
    pub topics: BTreeMap<String, Topic>,
    /// The `min.insync.replicas` in the brokers' configuration file.
    pub min: usize,
    /// The topics that rejected writes at some point.
    pub refused: BTreeSet<String>,
    /// Whether new replicas never catch up.
    pub is_slow: bool,
    pub amended: Vec<String>,
    pub now: u64,
    /// The number of steps after which the process is killed.
    pub lives: usize,
    /// Whether the user may execute commands in pods.
    pub may_exec: bool,
}

impl Pods {
    /// Creates a model in which all members serve, each topic has the given replicas, and the brokers have their rendered
    /// configuration.
    pub fn of(topology: Topology, topics: &[(&str, &[u32])]) -> Self {
        let session = KafkaZooKeeper::open(topology.clone()).unwrap();
        let call = TestHost::call("kafka/kafka0", role::KAFKA, &json!({}), &IMAGES);
        let rendered = session.render(&TestHost::new().at(&call)).unwrap();
        let told = text(&rendered, SERVER_PROPERTIES);
        let mut told = told
            .lines()
            .filter_map(|line| line.strip_prefix("min.insync.replicas="));
        let of = |kind: &str| {
            let all = topology
                .subjects
                .iter()
                .filter(|subject| subject.kind == kind);
            all.cloned().collect::<Vec<Subject>>()
        };
        let topic = |brokers: &[u32]| Topic {
            replicas: brokers.to_vec(),
            in_sync: brokers.iter().copied().collect(),
            ..Topic::default()
        };
        let members = of(kind::ZOOKEEPER);
        Self {
            state: BTreeMap::new(),
            list: members.iter().map(number).collect(),
            members: members
                .into_iter()
                .map(|member| (member.id, Shown::Serves(Some(10))))
                .collect(),
            strangers: BTreeSet::new(),
            brokers: of(kind::KAFKA)
                .iter()
                .map(|broker| broker.ordinal)
                .collect(),
            topics: topics
                .iter()
                .map(|(name, brokers)| ((*name).to_owned(), topic(brokers)))
                .collect(),
            min: told.next().unwrap().parse().unwrap(),
            refused: BTreeSet::new(),
            is_slow: false,
            amended: Vec::new(),
            now: fixture::BORN,
            lives: usize::MAX,
            may_exec: true,
            topology,
        }
    }

    /// Records the topics that currently reject writes.
    pub fn look(&mut self) {
        for (name, topic) in &self.topics {
            let min = topic.min.unwrap_or(self.min);
            let up = topic.in_sync.intersection(&self.brokers).count();
            if up < min {
                self.refused.insert(name.clone());
            }
        }
    }

    /// Advances the running reassignments by one turn.
    fn pass(&mut self) {
        for topic in self.topics.values_mut().filter(|_| !self.is_slow) {
            match topic.gets.take() {
                Some((brokers, 0)) => {
                    topic.in_sync = brokers.iter().copied().collect();
                    topic.replicas = brokers;
                }
                Some((brokers, left)) => topic.gets = Some((brokers, left - 1)),
                None => {}
            }
        }
        self.look();
    }

    fn describe(&self) -> String {
        let mut said = format!("default: {}\n", self.min);
        let list = |all: Vec<u32>| {
            let all: Vec<String> = all.iter().map(ToString::to_string).collect();
            all.join(",")
        };
        for (name, topic) in &self.topics {
            let own = topic
                .min
                .map(|count| format!("min.insync.replicas={count},retention.ms=-1"));
            let mut replicas = topic.replicas.clone();
            // During a reassignment, Kafka lists both the old and the new replicas.
            let more = topic
                .gets
                .iter()
                .flat_map(|reassignment| &reassignment.0)
                .copied();
            replicas.extend(more.filter(|broker| !topic.replicas.contains(broker)));
            let in_sync: Vec<u32> = topic.in_sync.intersection(&self.brokers).copied().collect();
            let leader = in_sync
                .first()
                .map_or("none".to_owned(), ToString::to_string);
            write!(
                said,
                "Topic:{name}\tPartitionCount:1\tReplicationFactor:{}\tConfigs:{}\n\tTopic: {name}\tPartition: 0\tLeader: {leader}\tReplicas: {}\tIsr: {}\n",
                replicas.len(),
                own.unwrap_or_default(),
                list(replicas),
                list(in_sync)
            )
            .unwrap();
        }
        said
    }

    fn reassign(&mut self, file: &[u8]) -> String {
        if self.topics.values().any(|topic| topic.gets.is_some()) {
            return "There is an existing assignment running.\n".to_owned();
        }
        let file: Value = serde_json::from_slice(file).unwrap();
        for part in file["partitions"].as_array().unwrap() {
            let brokers: Vec<u32> = serde_json::from_value(part["replicas"].clone()).unwrap();
            if brokers.iter().any(|broker| !self.brokers.contains(broker)) {
                return "Partitions reassignment failed due to The proposed assignment contains non-existent brokerIDs\n".to_owned();
            }
            let topic = self
                .topics
                .get_mut(part["topic"].as_str().unwrap())
                .unwrap();
            topic.gets = Some((brokers, 2));
        }
        "Current partition replica assignment\n\n{}\n\nSuccessfully started reassignment of partitions.\n".to_owned()
    }

    fn exec(&mut self, on: &str, exec: &Exec) -> Result<(i32, String), Failure> {
        let failure = |kind: &str| Failure {
            kind: kind.to_owned(),
            message: format!("{on}: {kind}"),
        };
        if !self.may_exec {
            return Err(failure("forbidden"));
        }
        let script = exec.command[2].as_str();
        let args = &exec.command[4..];
        if exec.container == ZOOKEEPER {
            let shown = self.members.get(on).copied().unwrap_or(Shown::Absent);
            if shown == Shown::Absent {
                return Err(failure("not-found"));
            }
            if script.contains("grep ^server") {
                let list = self.list.iter().map(|id| {
                    let n = id - 1;
                    format!("server.{id}=demo-zookeeper{n}.home:2888:3888\n")
                });
                return Ok((0, list.collect()));
            }
            if script.contains("echo \"$host\"") {
                let mut hosts = args.iter().filter(|host| self.strangers.contains(*host));
                return Ok((0, hosts.next().cloned().unwrap_or_default()));
            }
            assert!(script.contains("srvr conf"), "{script}");
            return Ok(match shown {
                Shown::Serves(None) => (0, "Mode: standalone\nserverId=0\n".to_owned()),
                Shown::Serves(Some(limit)) => (
                    0,
                    format!("Mode: follower\nserverId=1\ninitLimit={limit}\nsyncLimit=5\n"),
                ),
                _ => (
                    0,
                    "This ZooKeeper instance is not currently serving requests\n".to_owned(),
                ),
            });
        }
        let id: u32 = on.trim_start_matches("kafka/kafka").parse().unwrap();
        if !self.brokers.contains(&id) {
            return Err(failure("not-found"));
        }
        if script == "true" {
            return Ok((0, String::new()));
        }
        assert!(args[0].starts_with("demo-zookeeper0.home:2181"), "{args:?}");
        if script.contains("--describe") {
            return Ok((0, self.describe()));
        }
        if script.contains("--execute") {
            return Ok((0, self.reassign(&exec.stdin)));
        }
        assert!(script.contains("--alter"), "{script}");
        for name in &args[2..] {
            self.topics.get_mut(name).unwrap().min = Some(args[1].parse().unwrap());
        }
        self.look();
        Ok((0, String::new()))
    }

    fn act(&mut self, step: &Step) -> Result<Response, Failure> {
        let (code, body) = match &step.act {
            Act::Exec(exec) => self.exec(&step.on, exec)?,
            Act::Sleep(ms) => {
                self.now += u64::from(*ms);
                self.pass();
                (0, String::new())
            }
            Act::Remember(state) => {
                self.state.insert(step.on.clone(), state.clone());
                (0, String::new())
            }
            Act::Amend(patch) => {
                self.amended.push(patch.clone());
                (0, String::new())
            }
            other => panic!("{other:?}"),
        };
        Ok(Response {
            code,
            body: body.into_bytes(),
            more: "{}".to_owned(),
        })
    }

    /// Runs an operation to completion. Returns `None` if the process is killed first.
    pub fn life(&mut self, operation: &str, subject: &str) -> Option<Result<Report, Diagnostics>> {
        let host = self
            .state
            .iter()
            .fold(TestHost::new(), |host, (id, stored)| {
                host.state(id, &serde_json::from_str(stored).unwrap())
            });
        let request = Request {
            now_ms: self.now,
            seed: vec![0; 32],
            ..request_for(operation, subject, role::KAFKA, &json!({}))
        };
        let mut work = match EnsembleOperation::start(self.topology.clone(), request, &host) {
            Ok(work) => work,
            Err(faults) => return Some(Err(faults)),
        };
        let mut outcomes = Vec::new();
        loop {
            match work.next(std::mem::take(&mut outcomes), &host) {
                Turn::Done(report) => return Some(Ok(report)),
                Turn::Failed(faults) => return Some(Err(faults)),
                Turn::Steps(steps) => {
                    for step in &steps {
                        self.lives = self.lives.checked_sub(1)?;
                        self.now += TURN;
                        let answer = self.act(step);
                        outcomes.push(Outcome {
                            at_ms: self.now,
                            answer,
                        });
                    }
                }
            }
        }
    }

    /// Like [`Self::life`], but the process is never killed.
    pub fn run(&mut self, operation: &str, subject: &str) -> Result<Report, Diagnostics> {
        self.lives = usize::MAX;
        self.life(operation, subject).unwrap()
    }
}
