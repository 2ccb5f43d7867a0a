//! The parties of one network. Each has its own namespace and home folder, and they exchange only bundles.

use std::collections::BTreeMap;

use serde_json::Value;

use super::World;
use super::remedies::MAX_REMEDIES;
use crate::scenarios::chains::{Chain, Origin, kubectl_output};
use crate::scenarios::invariants::{Checked, require};
use crate::scenarios::network::Network;
use crate::scenarios::process::Process;
use crate::scenarios::snapshot::{entries, items, text};
use crate::scenarios::wait_until;

/// The IP address that parties publish together with their NodePorts. The test never connects to this address.
const HOST: &str = "192.0.2.1";

pub struct Parties {
    worlds: Vec<World>,
    /// The index of the party that ran the last step. That party holds the scenario's log.
    active: usize,
}

impl Parties {
    /// Starts a healthy network. Most chains have one party.
    pub fn new(chain: &'static Chain) -> Self {
        let mut parties = Self {
            worlds: vec![World::new(chain)],
            active: 0,
        };
        if chain.is_shared() {
            parties.admit(chain).unwrap();
        }
        parties
    }

    pub fn log(&self) -> String {
        self.worlds[self.active].log.clone()
    }

    pub fn counts(&self) -> BTreeMap<String, usize> {
        let mut counts = BTreeMap::new();
        for (event, count) in self.worlds.iter().flat_map(|world| &world.counts) {
            *counts.entry(event.clone()).or_default() += count;
        }
        counts
    }

    fn names(&self) -> Vec<&'static str> {
        self.worlds
            .iter()
            .map(|world| world.chain.party())
            .collect()
    }

    fn party(&mut self, name: &str) -> &mut World {
        let index = self
            .names()
            .iter()
            .position(|party| *party == name)
            .expect("unknown party");
        if index != self.active {
            let log = std::mem::take(&mut self.worlds[self.active].log);
            self.worlds[index].log = format!("{log}-- {name}\n");
            self.active = index;
        }
        &mut self.worlds[index]
    }

    fn admit(&mut self, chain: &'static Chain) -> Checked {
        let reach = if chain.is_fabric() {
            "--reach cluster".to_owned()
        } else {
            format!("--host {HOST}")
        };
        let export = |party: &str| format!("export --party {party} {reach} > bundle.yaml");
        let bundle = self.export("alpha", &export("alpha"))?;
        for partner in chain.partners() {
            let Origin::Joined(flags) = partner.origin else {
                panic!("{} does not join", partner.id);
            };
            let nodes = self.worlds[0].nodes.blocking_lock().of_other_party(partner);
            self.worlds.push(World::empty(partner, nodes));
            let world = self.party(partner.id);
            world.user.write_file("alpha.yaml", &bundle);
            world.succeed(&format!("join -f alpha.yaml {flags}"))?;
            world.settle();
        }
        for partner in chain.partners() {
            self.send_bundle(partner.id, &export(partner.id))?;
            if chain.is_fabric() {
                self.party("alpha")
                    .succeed("run channel-add-org ch org=org3")?;
                self.party(partner.id).succeed("run bring-up")?;
            } else {
                self.party("alpha")
                    .succeed(&format!("run add-validator {}-node0", partner.id))?;
            }
        }
        for world in &mut self.worlds {
            world.settle();
            world.counts.clear();
        }
        Ok(())
    }

    /// Runs `export ... > FILE`, and returns the bundle.
    fn export(&mut self, party: &str, line: &str) -> Checked<String> {
        let world = self.party(party);
        world.succeed(line)?;
        let file = world
            .user
            .home
            .path()
            .join(line.rsplit(' ').next().unwrap());
        Ok(std::fs::read_to_string(file).unwrap())
    }

    fn send_bundle(&mut self, sender: &str, export: &str) -> Checked {
        let bundle = self.export(sender, export)?;
        for name in self.names().into_iter().filter(|name| *name != sender) {
            let world = self.party(name);
            let own_ids = |world: &World| {
                world
                    .now
                    .subjects()
                    .map(|(id, _)| id.clone())
                    .collect::<Vec<_>>()
            };
            let before = own_ids(world);
            world.user.write_file("received.yaml", &bundle);
            let outcome = world.succeed("join -f received.yaml")?;
            world.check(&[outcome])?;
            require!(
                "scope",
                own_ids(world) == before,
                "the bundle of {sender} changed the nodes of {name}"
            );
        }
        Ok(())
    }

    /// Runs one step. A step has the form `PARTY STEP`, except for `heal`, which applies to all parties. If the network has only one party,
    /// the party's name is omitted.
    pub fn step(&mut self, step: &str) -> Checked {
        if let [world] = self.worlds.as_mut_slice() {
            return world.step(step).map(drop);
        }
        let words: Vec<&str> = step.splitn(3, ' ').collect();
        match words[..] {
            ["heal"] => self.heal()?,
            [party, "rotation", node] => self.rotate(party, node)?,
            [party, "move"] => self.move_all(party)?,
            [party, "cut", other] => self.during_cut(party, other)?,
            [party, "rewind"] => self.rewind(party, None)?,
            [party, "rewind", absent] => self.rewind(party, Some(absent))?,
            [party, "during-backup", other] => self.during_backup(party, other)?,
            _ => {
                let (party, step) = step.split_once(' ').expect("expected `PARTY STEP`");
                self.party(party).step(step)?;
            }
        }
        self.check_addresses()
    }

    /// Checks that the peer-to-peer ports in the bundles that parties have received are still open.
    fn check_addresses(&self) -> Checked {
        let services = kubectl_output("get services -A -o json", String::new());
        let services: Value = serde_json::from_slice(&services).unwrap();
        let ports = items(&services["items"]).flat_map(|service| items(&service["spec"]["ports"]));
        let open: Vec<String> = ports.map(|port| format!(":{}", port["nodePort"])).collect();
        for (party, bundle) in self
            .worlds
            .iter()
            .flat_map(|world| entries(&world.now.parties))
        {
            let endpoints =
                items(&bundle["subjects"]).flat_map(|subject| items(&subject["endpoints"]));
            for endpoint in endpoints.filter(|endpoint| endpoint["port"] == "p2p") {
                let address = text(&endpoint["address"]).to_owned();
                require!(
                    "addresses",
                    open.iter().any(|port| address.ends_with(port)),
                    "{party} no longer listens at {address}"
                );
            }
        }
        Ok(())
    }

    /// For each party, runs `doctor` and the commands that it suggests.
    fn heal(&mut self) -> Checked {
        let mut names = self.names();
        // Repair damaged parties first. Another party can depend on their nodes, and cannot repair them.
        names.sort_by_key(|name| {
            self.worlds
                .iter()
                .any(|world| world.chain.party() == *name && world.now.defects().is_empty())
        });
        names
            .into_iter()
            .try_for_each(|name| self.party(name).step("heal").map(drop))
    }

    /// Runs the fixes that `doctor` suggests for each party, and starts all stopped nodes.
    fn start_all(&mut self) -> Checked {
        if self.worlds.iter().all(World::is_intact) {
            return Ok(());
        }
        self.heal()?;
        self.names()
            .into_iter()
            .try_for_each(|name| self.party(name).step("start --all").map(drop))
    }

    /// Changes the simulated network directly, without a command. If this change causes a loss of quorum, the test does not report an
    /// invariant violation.
    fn disturb(&mut self, change: impl FnOnce(&mut Network)) {
        let network = self.worlds[0].network();
        let mut network = network.lock().unwrap();
        change(&mut network);
        network.advance();
        network.quorum_loss = None;
    }

    /// Moves every party to a new host. Then sends only the bundle of one party (`first`). That bundle must be enough to reconnect all
    /// nodes, without a restart.
    fn move_all(&mut self, first: &str) -> Checked {
        self.start_all()?;
        let mut names = self.names();
        names.sort_by_key(|name| *name != first);
        let generation = self.counts().get("move").copied().unwrap_or_default();
        self.party(first).count("move");
        let host = |name: &str| format!("{name}{generation}.example");
        self.disturb(|network| {
            network.hosts = names.iter().map(|name| (*name, host(name))).collect();
        });
        let is_complete =
            |parties: &Self| parties.worlds[0].network().lock().unwrap().is_complete();
        require!(
            "addresses",
            !is_complete(self),
            "nodes are connected without an address"
        );
        let pods = |parties: &Self| {
            let pods = parties
                .worlds
                .iter()
                .flat_map(|world| world.now.pods.values());
            pods.map(|pod| pod["metadata"]["uid"].clone())
                .collect::<Vec<_>>()
        };
        let before = pods(self);
        for name in names {
            self.send_bundle(name, &format!("export --host {} > bundle.yaml", host(name)))?;
            require!(
                "addresses",
                is_complete(self),
                "the bundle of {name} has not connected the nodes"
            );
        }
        require!(
            "scope",
            pods(self) == before,
            "a new address has restarted a node"
        );
        Ok(())
    }

    /// Disconnects one party (`party`) from the network, and runs a step of another party in the meantime. The `other` argument has the
    /// form `PARTY COMMAND`.
    fn during_cut(&mut self, party: &str, other: &str) -> Checked {
        self.start_all()?;
        self.disturb(|network| network.cut = Some(party.to_owned()));
        let (other, line) = other.split_once(' ').unwrap();
        let output = self.party(other).run("doctor").output;
        require!(
            "diagnosis",
            output.contains(&format!("{party}-node0")),
            "`doctor` of {other} does not name the nodes of {party}"
        );
        self.party(other).step(&format!("try {line}"))?;
        self.disturb(|network| network.cut = None);
        self.heal()
    }

    /// Runs a step of another party while the backup of one party (`party`) has paused a node. The `other` argument has the form
    /// `PARTY COMMAND`.
    fn during_backup(&mut self, party: &str, other: &str) -> Checked {
        let (other, line) = other.split_once(' ').unwrap();
        let mut backup = Process::start(
            self.party(party),
            "backup",
            &[("CHAIN_HOLD_AT", "1,after,POST,pod/")],
        );
        if backup.reaches_hold_point() {
            self.party(other).count("overlap");
            self.party(other).step(&format!("try {line}"))?;
        }
        let world = self.party(party);
        let outcome = world.finish(backup);
        world.check(&[outcome])
    }

    /// Rotates a key with only the commands that `rotate` prints.
    fn rotate(&mut self, party: &str, node: &str) -> Checked {
        self.start_all()?;
        let mut is_reported = false;
        for attempt in 1.. {
            let outcome = self
                .party(party)
                .step(&format!("try rotate {node}"))?
                .remove(0);
            is_reported |= outcome.output.contains("need a new bundle");
            self.follow(party, &outcome.output)?;
            if outcome.succeeded() {
                break;
            }
            require!(
                "remedies",
                attempt < MAX_REMEDIES,
                "the rotation does not finish"
            );
        }
        require!(
            "diagnosis",
            is_reported,
            "nothing asked for a bundle with the new key"
        );
        let network = self.worlds[0].network();
        require!(
            "keys",
            network.lock().unwrap().is_complete(),
            "a key without a connected node can vote"
        );
        Ok(())
    }

    /// Follows the instructions that a command printed for one party. Sends a bundle if the output asks for one. Runs the operations that
    /// the output requests from the other parties.
    fn follow(&mut self, party: &str, output: &str) -> Checked {
        let hints = output
            .lines()
            .filter_map(|line| line.split_once(": kubectl chain "));
        if let Some((_, export)) = hints.clone().find(|(_, line)| line.starts_with("export ")) {
            self.send_bundle(party, export)?;
        }
        for (request, line) in
            hints.filter(|(request, line)| request.contains("ask ") && line.starts_with("run "))
        {
            // Remove the `--chain` flag and what follows it, because each party has its own name for the chain.
            let line = line.split(" --chain ").next().unwrap();
            for name in self
                .names()
                .into_iter()
                .filter(|name| request.contains(name))
            {
                self.party(name).step(line)?;
            }
        }
        Ok(())
    }

    /// Restores a backup that lacks the newest blocks. If `absent` names another party, that party is stopped during the restore. If
    /// `restore` refuses to start the nodes, tries other ways to start them, and then restores a current backup.
    fn rewind(&mut self, party: &str, absent: Option<&str>) -> Checked {
        self.start_all()?;
        let others = self
            .worlds
            .iter()
            .filter(|world| world.chain.party() != party);
        let ids = others.flat_map(|world| world.now.subjects().map(|(id, _)| id.clone()));
        let other_peers: Vec<String> = ids.filter(|id| id.starts_with("peer/")).collect();

        let world = self.party(party);
        let network = world.network();
        world.step("backup -o old.age")?;
        let (height, old) = (network.lock().unwrap().ledger.height, world.fabric_ledger());
        world.step("test")?;
        world.step("backup")?;
        let current = world.fabric_ledger();
        let nodes: Vec<String> = world
            .now
            .nodes()
            .map(|node| world.chain.member(node))
            .collect();
        if let Some(absent) = absent {
            self.party(absent).step("stop --all")?;
        }

        let world = self.party(party);
        world.purge()?;
        network.lock().unwrap().ledger.stuck =
            nodes.iter().map(|node| (node.clone(), height)).collect();
        network.lock().unwrap().behind = nodes.into_iter().collect();
        if let Some((fabric, old)) = world.nodes.blocking_lock().fabric.as_ref().zip(old) {
            fabric.ledger().restore(
                &old,
                &other_peers.iter().map(String::as_str).collect::<Vec<_>>(),
            );
        }
        let may_refuse = absent.is_some() || current.is_some();
        let restore = if may_refuse {
            world.run("restore old.age --timeout 10s")
        } else {
            world.succeed("restore old.age")?
        };
        if !restore.succeeded() {
            world.count("refused restore");
            for line in [
                "start --all --timeout 3s",
                "apply --timeout 3s",
                "doctor --fix",
            ] {
                world.run(line);
            }
        }
        world.settle();
        require!(
            "fork",
            !network.lock().unwrap().has_forked,
            "the restored voters of {party} formed a quorum without the newest blocks"
        );

        if !restore.succeeded() {
            world.purge()?;
            network.lock().unwrap().ledger.stuck.clear();
            network.lock().unwrap().behind.clear();
            if let Some((fabric, current)) =
                world.nodes.blocking_lock().fabric.as_ref().zip(current)
            {
                let mut ledger = fabric.ledger();
                (ledger.chains, ledger.peers) = (current.chains, current.peers);
            }
        }
        if let Some(absent) = absent {
            self.party(absent).run("start --all --timeout 3s");
            self.party(absent).settle();
        }
        if !restore.succeeded() {
            self.party(party).succeed("restore")?;
        }
        self.party(party).settle();
        Ok(())
    }
}

impl World {
    fn fabric_ledger(&self) -> Option<fabric_rehearsal::ledger::Ledger> {
        self.nodes
            .blocking_lock()
            .fabric
            .as_ref()
            .map(|fabric| fabric.ledger().clone())
    }

    /// Deletes the chain with its data. Only a deletion with `--allow-quorum-loss` may halt the network.
    fn purge(&mut self) -> Checked {
        let is_forced = !self.run("delete --purge").succeeded();
        if is_forced {
            self.succeed("delete --purge --allow-quorum-loss")?;
        }
        wait_until("the chain is deleted", || {
            let left = self.read();
            left.pods.is_empty()
                && left.claims.is_empty()
                && self.nodes.blocking_lock().has_seen(&left)
        });
        let loss = self.network().lock().unwrap().quorum_loss.take();
        require!(
            "quorum",
            is_forced || loss.is_none(),
            "`delete` left only {loss:?}"
        );
        Ok(())
    }
}

#[test]
fn a_fabric_party_keeps_its_keys_until_it_has_left_the_channel() {
    use chain_rehearsal::TextAssertions as _;

    let mut parties = Parties::new(Chain::find("fabric-parties"));
    let purge = |parties: &mut Parties| parties.party("beta").run("delete --purge");
    let refusal = purge(&mut parties).output;
    refusal.assert_contains("the Admins policy of channel ch needs Org3MSP");
    refusal.assert_contains("`kubectl chain run channel-remove-org ch org=Org3MSP -n NAMESPACE`");
    // Delete beta's pods. The purge must still be refused, based on the channel members that the chain has recorded.
    parties.party("beta").succeed("delete").unwrap();
    purge(&mut parties).output.assert_contains("needs Org3MSP");
    parties.party("beta").succeed("create --wait").unwrap();

    let alpha = parties.party("alpha");
    alpha.run("run channel-remove-org ch org=Org3MSP");
    let files = std::fs::read_dir(alpha.user.home.path()).unwrap();
    let mut files = files.map(|entry| entry.unwrap().path());
    let update = files
        .find(|path| path.extension().is_some_and(|extension| extension == "tx"))
        .unwrap();
    let submit = format!("run channel-submit ch --file {}", update.display());
    parties.party("beta").succeed(&submit).unwrap();
    assert!(purge(&mut parties).succeeded());
}

#[test]
fn slow_the_network_follows_new_addresses_and_survives_a_cut_link() {
    let mut parties = Parties::new(Chain::find("goquorum-parties"));
    for step in ["beta move", "gamma cut beta stop node0"] {
        parties
            .step(step)
            .unwrap_or_else(|error| panic!("{error:?}\n{}", parties.log()));
    }
}
