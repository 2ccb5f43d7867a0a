//! Generates test scenarios from random seeds, and runs them. Shrinks each failing scenario to a shorter sequence of steps.

use std::collections::BTreeMap;
use std::io::Write as _;
use std::panic::{AssertUnwindSafe, catch_unwind};
use std::sync::Mutex;
use std::time::Instant;

use sha2::{Digest as _, Sha256};

use super::chains::{CHAINS, Chain, FABRIC_APART, NETWORKS, OLD_BESU, Stack, TEMPLATE};
use super::invariants::Violation;
use super::world::parties::Parties;

/// A step that the generator can choose: its weight, a filter that selects the applicable chains, and its template. [`Generator::expand`]
/// replaces the template's placeholders.
type Choice = (usize, fn(&Chain) -> bool, &'static str);

const ALL: fn(&Chain) -> bool = |_| true;
const CREATED: fn(&Chain) -> bool =
    |chain| matches!(chain.origin, super::chains::Origin::Created(_));
const FABRIC: fn(&Chain) -> bool = Chain::is_fabric;
const QBFT: fn(&Chain) -> bool = |chain| chain.stack == Stack::Qbft;
/// Selects the chains in which a step can break connections between nodes. Fabric is excluded, because its simulated nodes always reach
/// each other.
const BREAKS: fn(&Chain) -> bool = |chain| !chain.is_fabric();
/// Selects the chains that can change their validators. Template stacks and the simulated CITA-Cloud nodes cannot.
const VOTES: fn(&Chain) -> bool = |chain| !matches!(chain.stack, Stack::Cita | Stack::Template);

#[rustfmt::skip]
const STEPS: &[Choice] = &[
    (30, ALL, "{command}"),
    (14, ALL, "kill {point} {command}"),
    (3, ALL, "kill {1-3},after,POST,pod/ backup"),
    (2, ALL, "hangup {point} backup"),
    (2, ALL, "linked kill {point} backup"),
    (1, ALL, "linked hold {point} backup / {command}"),
    (8, ALL, "hold {point} {command} / {command}"),
    (2, ALL, "hold {1-3},after,POST,pod/ backup / {command}"),
    (2, ALL, "hold {point} {command} / {query}"),
    (3, ALL, "hold {1-4},after {command} / {takeover} --force-unlock"),
    (3, FABRIC, "hold input run identity-issue name=guest{1-99} org={org} / scale {size}"),
    (6, ALL, "set image {role}=example/neverready:{tag}"),
    (2, ALL, "kill {point} set image {role}=example/neverready:{tag}"),
    (2, ALL, "kill {2-14} scale {size}; heal; scale {size}"),
    (4, VOTES, "kill {6-40} rotate {voter}; {command}"),
    (4, ALL, "stall {node}"),
    (3, BREAKS, "isolate {voter}; {command}"),
    (2, BREAKS, "hold-back {voter}; {command}"),
    (1, ALL, "compare-views"),
    (1, ALL, "set-env {role} {1-3}"),
    (4, ALL, "lose-volume {node}"),
    (2, ALL, "lose-volume {node}; kill {point} repair {same-node}"),
    (3, CREATED, "drain {node}"),
    (2, CREATED, "drain {node}; kill {point} restart --rebalance"),
    (3, CREATED, "power-off {point} {node}"),
    (2, CREATED, "scale-down"),
    (8, Chain::has_addon, "teammate {operation}"),
    (2, ALL, "migrate create"),
    (2, ALL, "recreate {1-80}"),
    (1, ALL, "purge-restore {1-160}"),
    (1, ALL, "purge-restore {1-160} --minimal"),
    (12, ALL, "heal"),
];

/// The commands that change a chain. `command.rs` defines what each may change.
#[rustfmt::skip]
const COMMANDS: &[Choice] = &[
    (2, ALL, "create"),
    (3, ALL, "apply"),
    (1, ALL, "apply {size}"),
    (3, ALL, "scale {size}"),
    (3, ALL, "set image {role}=example/good{1-3}:{tag}"),
    (2, ALL, "rollback"),
    (5, ALL, "stop {node}"),
    (1, ALL, "stop --all"),
    (2, ALL, "start {same-node}"),
    (3, ALL, "start --all"),
    (3, ALL, "restart {node}"),
    (1, ALL, "restart --all"),
    (2, ALL, "restart --rebalance"),
    (2, ALL, "backup"),
    (1, ALL, "backup --minimal"),
    (1, ALL, "backup --consistent"),
    (2, ALL, "repair {same-node}"),
    (2, ALL, "doctor --fix"),
    (2, Chain::has_schedules, "run-schedule backup"),
    (1, |chain| chain.has_schedules() && chain.is_fabric(), "run-schedule renew"),
    (3, FABRIC, "run identity-issue name=guest{1-99} org={org}"),
    (2, FABRIC, "run cert-renew {org}"),
    (2, FABRIC, "rotate User1@{org}"),
    (1, FABRIC, "rotate peer0.{org}"),
    (3, VOTES, "rotate {voter}"),
    (1, QBFT, "run add-validator {voter}"),
    (2, Chain::has_addon, "rotate gateway"),
    (2, FABRIC, "run channel-update ch batchTimeout={1-5}s"),
    (1, |chain| chain.stack != Stack::Cita, "connect --secret app{1-2}"),
    (3, |chain| chain.id == "goquorum", "join --party other -f external_nodes.yaml"),
    (2, |chain| chain.id == "goquorum", "join --remove other"),
    (3, Chain::has_addon, "apply --addon ./gateway{1-2} --accept-plugin gateway"),
    (2, QBFT, "run add-validator node4"),
    (1, QBFT, "run remove-validator node4"),
];

/// Random seeds from this value on generate networks with several parties.
const FIRST_SHARED_SEED: usize = 1_000_000;
/// Random seeds from this value on generate chains with a template stack.
const FIRST_TEMPLATE_SEED: usize = 2_000_000;

/// Random seeds from this value on generate scenarios that upgrade Besu to a version with the new message encoding.
const FIRST_UPGRADE_SEED: usize = 3_000_000;

/// The upgrade steps. Many of these upgrades are refused, but none may halt the chain.
#[rustfmt::skip]
const UPGRADE_STEPS: &[Choice] = &[
    (4, ALL, "try {upgrade}"),
    (8, ALL, "kill {2-60} {upgrade}"),
    (2, ALL, "hold {2-60} {upgrade} / {query}"),
    (2, ALL, "try stop {node}"),
    (1, ALL, "try restart {node}"),
    (1, ALL, "try scale {size}"),
    (1, ALL, "try rollback"),
    (1, ALL, "try backup"),
    (2, ALL, "try apply"),
    (2, ALL, "heal"),
];

/// Random seeds from this value on generate scenarios that delete key Secrets, or move private keys to an external store.
const FIRST_KEY_SEED: usize = 4_000_000;

const KEY_STEPS: &[Choice] = &[
    (3, ALL, "heal; start --all; lose-key {1-6} {node}"),
    (
        2,
        VOTES,
        "try rotate {voter}; heal; start --all; lose-key {1-6} {same-node}",
    ),
    (
        6,
        |chain| CREATED(chain) && matches!(chain.stack, Stack::Qbft | Stack::Raft),
        "heal; start --all; move-key {1-24} {voter}",
    ),
    (2, ALL, "{command}"),
];

/// Random seeds from this value on generate scenarios that delete the chain's records. Even seeds use [`FABRIC_APART`].
const FIRST_RECORD_SEED: usize = 5_000_000;

#[rustfmt::skip]
const RECORD_STEPS: &[Choice] = &[
    (3, ALL, "lose-records state {point} {recovery}"),
    (4, |chain| chain.id == FABRIC_APART.id, "lose-records namespace {point} {recovery}"),
    (2, ALL, "lose-records key {point} {recovery}"),
    (2, ALL, "{command}"),
];

/// The steps for a network with several parties. The placeholders `{party}` and `{other}` each select a party. Each later placeholder in a
/// step refers to the party that was selected last.
#[rustfmt::skip]
const SHARED_STEPS: &[Choice] = &[
    (10, ALL, "{party} {disruption}"),
    (8, ALL, "{party} stop {node}; {other} {disruption}"),
    (3, ALL, "{party} try stop --all; {other} try {disruption}; heal"),
    (6, ALL, "{party} kill {point} {disruption}; {other} try {disruption}"),
    (5, ALL, "{party} during-backup {other} {disruption}"),
    (2, ALL, "{party} set image {role}=example/neverready:{tag}; {other} try {disruption}; heal"),
    (2, ALL, "{party} rollback"),
    (2, ALL, "{party} start --all"),
    (2, ALL, "alpha run-schedule backup"),
    (2, QBFT, "{party} try apply --expose-type ClusterIP"),
    (2, QBFT, "{party} lose-volume {node}; {other} {disruption}; heal"),
    (3, QBFT, "{party} rotation {node}"),
    (2, QBFT, "{party} rewind"),
    (2, FABRIC, "alpha rewind"),
    (2, ALL, "alpha rewind beta"),
    (4, ALL, "heal"),
    (3, QBFT, "{party} move"),
    (3, QBFT, "{party} cut {other} {disruption}"),
];

/// The commands that take a node down.
const DISRUPTIONS: &[Choice] = &[
    (3, ALL, "stop {node}"),
    (2, ALL, "restart {node}"),
    (1, ALL, "restart --all"),
    (2, ALL, "backup"),
    (2, ALL, "set image {role}=example/good{1-3}:{tag}"),
];

const QUERIES: &[Choice] = &[
    (1, ALL, "status"),
    (1, ALL, "test"),
    (1, ALL, "apply --dry-run=server"),
    (2, FABRIC, "run channel-list"),
    (2, |chain| !chain.is_fabric(), "run status node0"),
];

struct Generator {
    /// The chain of the first party.
    first: &'static Chain,
    /// The chain of the party that runs the step that is being generated.
    chain: &'static Chain,
    /// The random state. It is a hash chain, so that a seed gives the same steps on every platform and with every version of the
    /// dependencies.
    state: [u8; 32],
    last_node: &'static str,
}

impl Generator {
    fn below(&mut self, limit: usize) -> usize {
        self.state = Sha256::digest(self.state).into();
        usize::from(u16::from_be_bytes([self.state[0], self.state[1]])) % limit
    }

    fn one_of(&mut self, templates: &[&str]) -> String {
        let index = self.below(templates.len());
        self.expand(templates[index])
    }

    fn choose(&mut self, choices: &[Choice]) -> String {
        let choices = choices.iter().filter(|(_, applies, _)| applies(self.chain));
        let templates: Vec<&str> = choices
            .flat_map(|(weight, _, template)| vec![*template; *weight])
            .collect();
        self.one_of(&templates)
    }

    fn expand(&mut self, template: &str) -> String {
        let Some((start, rest)) = template.split_once('{') else {
            return template.to_owned();
        };
        let (placeholder, rest) = rest.split_once('}').unwrap();
        let nodes: Vec<&str> = self.chain.nodes.split(' ').collect();
        let (role, size) = match self.chain.stack {
            Stack::Qbft => ("client", "--nodes {4-5}"),
            Stack::Raft => ("client", "--nodes {3-4}"),
            Stack::Cita => ("controller", "--nodes {3-4}"),
            Stack::Template => ("stack", "--nodes {4-5}"),
            Stack::Fabric(_) => ("peer", "--peers {2-3}"),
        };
        let value = match placeholder {
            "command" => self.choose(COMMANDS),
            "disruption" => self.choose(DISRUPTIONS),
            "party" | "other" => {
                let mut parties: Vec<_> =
                    self.first.partners().iter().chain([self.first]).collect();
                parties.retain(|party| placeholder == "party" || party.id != self.chain.id);
                self.chain = parties[self.below(parties.len())];
                self.chain.party().to_owned()
            }
            "query" => self.choose(QUERIES),
            "upgrade" => {
                let tag =
                    self.one_of(&["25.12.0", "26.5.0", "26.8.0", "26.8.0", "26.11.2", "latest"]);
                format!("set image client=hyperledger/besu:{tag}")
            }
            "operation" => self.one_of(&[
                "stop {node}",
                "start --all",
                "restart {node}",
                "backup",
                "repair {same-node}",
                "apply --accept-plugin gateway",
            ]),
            "recovery" => self.one_of(&["backup", "restore", "create"]),
            "takeover" => self.one_of(&["apply", "doctor --fix", "restart {node}", "stop {node}"]),
            // Prefer low crash point numbers. Most commands have few points at which they can be crashed, and only some commands have many.
            "point" => self.one_of(&["{1-6}", "{2-10}", "{4-20}", "{8-50}"]),
            "node" => {
                self.last_node = nodes[self.below(nodes.len())];
                self.last_node.to_owned()
            }
            "voter" => {
                self.last_node = nodes[if self.chain.is_fabric() { 2 } else { 0 } + self.below(2)];
                self.last_node.to_owned()
            }
            "same-node" => self.last_node.to_owned(),
            "org" => nodes[0].replace("peer0.", ""),
            "role" => role.to_owned(),
            // Use a real version number as the image tag, because the GoQuorum plugin reads the client's version from the tag.
            "tag" if self.chain.stack == Stack::Raft || self.first.id.starts_with("goquorum") => {
                "24.4.1".to_owned()
            }
            "tag" => "test".to_owned(),
            "size" => self.expand(size),
            range => {
                let (low, high) = range.split_once('-').unwrap();
                let [low, high] = [low, high].map(|bound| bound.parse::<usize>().unwrap());
                (low + self.below(high - low + 1)).to_string()
            }
        };
        format!("{start}{value}{}", self.expand(rest))
    }
}

#[derive(Clone)]
struct Scenario {
    chain: &'static Chain,
    steps: Vec<String>,
}

struct Report {
    /// The number of steps that ran, including a step that failed.
    steps: usize,
    violation: Option<Violation>,
    log: String,
    counts: BTreeMap<String, usize>,
}

impl Scenario {
    fn generate(seed: usize, length: usize) -> Self {
        let mut chain = &CHAINS[seed % CHAINS.len()];
        // Two out of three times, replace the Fabric BFT chain with the default Fabric chain. BFT scenarios are slow, because the health
        // check of each BFT orderer has a long fixed pause.
        if chain.is_fabric() && chain.is_bft() && !(seed / CHAINS.len()).is_multiple_of(3) {
            chain = Chain::find("fabric");
        }
        let (mut choices, mut length) = (STEPS, length);
        if seed >= FIRST_RECORD_SEED {
            (choices, length) = (RECORD_STEPS, length.div_ceil(2).max(2));
            if seed.is_multiple_of(2) {
                chain = &FABRIC_APART;
            }
        } else if seed >= FIRST_KEY_SEED {
            (choices, length) = (KEY_STEPS, length.div_ceil(2).max(2));
        } else if seed >= FIRST_UPGRADE_SEED {
            (choices, chain) = (UPGRADE_STEPS, &OLD_BESU);
        } else if seed >= FIRST_TEMPLATE_SEED {
            chain = &TEMPLATE;
        } else if let Some(index) = seed.checked_sub(FIRST_SHARED_SEED) {
            // Halve the length, because most entries in `SHARED_STEPS` expand to several steps.
            (choices, length) = (SHARED_STEPS, length.div_ceil(2).max(2));
            chain = &NETWORKS[index % NETWORKS.len()][0];
        }
        let mut generator = Generator {
            first: chain,
            chain,
            state: Sha256::digest(seed.to_string()).into(),
            last_node: chain.nodes.split(' ').next().unwrap(),
        };
        let steps: Vec<String> = (1..length).map(|_| generator.choose(choices)).collect();
        Self::parse(&format!("{}: {}; heal", chain.id, steps.join("; ")))
    }

    fn parse(text: &str) -> Self {
        let (chain, steps) = text.split_once(':').expect("expected `CHAIN: STEP; STEP`");
        Self {
            chain: Chain::find(chain.trim()),
            steps: steps
                .split(';')
                .map(|step| step.trim().to_owned())
                .collect(),
        }
    }

    fn replay(&self) -> String {
        format!(
            "CHAIN_TEST_REPLAY='{}: {}'",
            self.chain.id,
            self.steps.join("; ")
        )
    }

    fn run(&self) -> Report {
        let (mut steps, mut world) = (0, None);
        let result = catch_unwind(AssertUnwindSafe(|| {
            let world = world.insert(Parties::new(self.chain));
            self.steps.iter().find_map(|step| {
                steps += 1;
                world.step(step).err()
            })
        }));
        let message = "the test panicked".to_owned();
        let violation = result.unwrap_or(Some(Violation {
            rule: "harness",
            message,
        }));
        let (log, counts) = world
            .map(|world| (world.log(), world.counts()))
            .unwrap_or_default();
        Report {
            steps,
            violation,
            log,
            counts,
        }
    }

    /// Shrinks a failing sequence of steps. Tries to remove groups of steps, from large groups to small ones. Keeps a removal if the
    /// remaining steps still violate the same rule. Never removes the failing step.
    fn reduce(&mut self, rule: &str) {
        let mut size = self.steps.len().saturating_sub(1);
        while size > 0 {
            let mut start = 0;
            while start + size < self.steps.len() {
                let mut shorter = self.clone();
                shorter.steps.drain(start..start + size);
                let report = shorter.run();
                if report
                    .violation
                    .is_some_and(|violation| violation.rule == rule)
                {
                    shorter.steps.truncate(report.steps);
                    *self = shorter;
                } else {
                    start += size;
                }
            }
            size /= 2;
        }
    }
}

fn setting(name: &str) -> Option<String> {
    std::env::var(format!("CHAIN_TEST_{name}")).ok()
}

/// Prints immediately, even if the test passes.
#[allow(
    clippy::disallowed_methods,
    reason = "the test runner would capture `eprintln!`"
)]
fn print(text: &str) {
    writeln!(std::io::stderr().lock(), "{text}").unwrap();
}

/// Returns the scenarios that the environment selects, with their titles.
fn selected() -> Vec<(String, Scenario)> {
    if let Some(lines) = setting("REPLAY") {
        return lines
            .lines()
            .map(|line| ("replay".to_owned(), Scenario::parse(line)))
            .collect();
    }
    let length = setting("STEPS").map_or(8, |steps| steps.parse().unwrap());
    let seeds =
        setting("SEEDS").unwrap_or("35,1000030,1,6,2000000,3000000,4000000,5000000".to_owned());
    let seeds = seeds.split(',').flat_map(|range| {
        let (first, last) = range.split_once('-').unwrap_or((range, range));
        first.parse().unwrap()..=last.parse().unwrap()
    });
    seeds
        .map(|seed| (format!("seed {seed}"), Scenario::generate(seed, length)))
        .collect()
}

fn run_and_print(title: &str, mut scenario: Scenario) -> Report {
    let (started, is_replay) = (Instant::now(), setting("REPLAY").is_some());
    let report = scenario.run();
    if is_replay || report.violation.is_some() {
        print(&report.log);
    }
    let summary = format!(
        "{title} ({}): {} steps in {:.0?}",
        scenario.chain.id,
        report.steps,
        started.elapsed()
    );
    let Some(Violation { rule, message }) = &report.violation else {
        print(&summary);
        return report;
    };
    scenario.steps.truncate(report.steps);
    print(&format!(
        "{summary}: FAILED [{rule}] {message}\n  {}",
        scenario.replay()
    ));
    if setting("REDUCE").map_or(!is_replay, |value| value != "0") {
        scenario.reduce(rule);
        print(&format!("{title} reduced:\n  {}", scenario.replay()));
    }
    report
}

#[test]
fn slow_generated_scenarios_keep_the_invariants() {
    let queue = Mutex::new(selected().into_iter());
    let work = || {
        let scenarios = std::iter::from_fn(|| queue.lock().unwrap().next());
        scenarios
            .map(|(title, scenario)| run_and_print(&title, scenario))
            .collect::<Vec<_>>()
    };
    let jobs = setting("JOBS").map_or(4, |jobs| jobs.parse().unwrap());
    let reports: Vec<Report> = std::thread::scope(|scope| {
        let workers: Vec<_> = (0..jobs).map(|_| scope.spawn(work)).collect();
        workers
            .into_iter()
            .flat_map(|worker| worker.join().unwrap())
            .collect()
    });
    let mut counts = BTreeMap::<&str, usize>::new();
    for (event, count) in reports.iter().flat_map(|report| &report.counts) {
        *counts.entry(event).or_default() += count;
    }
    let steps: usize = reports.iter().map(|report| report.steps).sum();
    print(&format!(
        "{steps} steps in {} scenarios: {counts:?}",
        reports.len()
    ));
    let failed: Vec<_> = reports
        .iter()
        .filter(|report| report.violation.is_some())
        .collect();
    for report in &failed {
        let last_step = report.log.rsplit("\n== ").next().unwrap();
        eprintln!("{:?} in the step {last_step}", report.violation);
    }
    assert!(
        steps > 0 && failed.is_empty(),
        "{} scenarios failed; their seeds and steps are printed above",
        failed.len()
    );
}
