//! A multi-party network, in which each party has a separate `Network` with its own cluster and state.

use chain_rehearsal::{Blob, Diagnostics, Report};
use fabric_rehearsal::driver::{Faults, run};
use fabric_rehearsal::ledger::Ledger;
use fabric_rehearsal::network::{Network, Orderers, Spec};
use fabric_service::Release;
use serde_json::{Value, json};

pub const CHANNEL: &str = "channel/mychannel";
pub const BASIC: &str = "chaincode/basic";

/// The `chain.yaml` settings that all parties share.
#[derive(Debug, Clone)]
pub struct File {
    pub release: Release,
    pub version: &'static str,
    pub policy: &'static str,
    /// Whether nodes have an external address.
    pub hosts: bool,
}

impl Default for File {
    fn default() -> Self {
        Self {
            release: Release::V2_5,
            version: "1.0",
            policy: "",
            hosts: false,
        }
    }
}

impl File {
    /// Returns the network as one party sees it. The `away` argument lists the organizations that belong to other parties. All parties use
    /// the same random seed, so their keys and certificates match.
    pub fn home(&self, away: &[&str]) -> Network {
        let mut basic = json!({"name": "basic", "image": "registry.example/basic:1.0", "version": self.version});
        if !self.policy.is_empty() {
            basic["policy"] = json!(self.policy);
        }
        let mut kinds = json!({
            "orderers": 1, "orgs": 2, "peers": 1, "channels": [{"name": "mychannel"}], "chaincodes": [basic],
        });
        if self.hosts {
            let org = |name: &str| {
                let peer = json!({"name": "peer0", "host": format!("{name}.example:443")});
                json!({"name": name, "peers": [peer]})
            };
            kinds["orgs"] = json!([org("org1"), org("org2")]);
            kinds["orderers"] = json!([{"name": "orderer0", "host": "orderer0.example:443"}]);
        }
        let mut network = Network::new(Spec::new(self.release, Orderers::Raft, &kinds)).unwrap();
        for subject in &mut network.topology.subjects {
            let org = subject.parent.clone().unwrap_or_default();
            subject.foreign = away.contains(&subject.id.as_str()) || away.contains(&org.as_str());
            for endpoint in &mut subject.endpoints {
                if subject.foreign && endpoint.outside.is_none() {
                    let outside = format!("{}.example:{}", endpoint.service, endpoint.number);
                    endpoint.outside = Some(outside);
                }
            }
        }
        network
    }

    /// Returns both parties' networks. The first party owns the orderers and `org1`, and the second owns `org2`.
    pub fn homes(&self) -> [Network; 2] {
        [
            self.home(&["org/org2"]),
            self.home(&["org/orderer", "org/org1"]),
        ]
    }

    /// Like [`Self::parties`], but in two clusters, so neither party resolves the other's Service names.
    pub fn apart(&self) -> Parties {
        let mut parties = self.parties();
        for (party, home) in ["one", "two"].into_iter().zip(&parties.homes) {
            for node in home
                .topology
                .subjects
                .iter()
                .filter(|subject| !subject.foreign)
            {
                if node.workload.is_some() {
                    let ledger = &mut parties.ledger;
                    ledger.belongs_to(party, &node.id, &node.namespace);
                }
            }
        }
        parties
    }

    /// Returns both parties in their initial state.
    pub fn parties(&self) -> Parties {
        Parties::of(self.homes().into())
    }
}

/// The parties, and one shared ledger that simulates all their nodes.
#[derive(Clone)]
pub struct Parties {
    pub homes: Vec<Network>,
    pub ledger: Ledger,
}

impl Parties {
    pub fn of(homes: Vec<Network>) -> Self {
        let mut ledger = Ledger::new(&homes[0]).unwrap();
        for home in &homes {
            ledger.start(home).unwrap();
        }
        Self { homes, ledger }
    }

    /// Runs an operation as one party, with injected failures.
    pub fn run_with_faults(
        &mut self,
        party: usize,
        operation: &str,
        subject: &str,
        args: &Value,
        files: &[Blob],
        faults: &Faults,
    ) -> Result<Report, Diagnostics> {
        let home = &mut self.homes[party];
        home.now_ms = self.ledger.clock_ms();
        run(
            home,
            &mut self.ledger,
            operation,
            subject,
            args,
            files,
            faults,
        )
    }

    /// Runs an operation as one party, without injected failures.
    pub fn run_operation(
        &mut self,
        party: usize,
        operation: &str,
        subject: &str,
        args: &Value,
        files: &[Blob],
    ) -> Result<Report, Diagnostics> {
        self.run_with_faults(party, operation, subject, args, files, &Faults::none())
    }

    /// Joins the nodes of all parties to the channel.
    pub fn all_join(&mut self) {
        for party in 0..self.homes.len() {
            let report = self.run_operation(party, "channel-join", CHANNEL, &json!({}), &[]);
            report.unwrap();
        }
        for peer in self.ledger.peers.values() {
            assert!(peer.channels.contains_key("mychannel"));
        }
    }
}
