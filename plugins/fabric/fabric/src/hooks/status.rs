//! The `status` hook. It reports a node's channel heights, an orderer's consensus status, certificate expiry, and the address that
//! channels list for the node.
//!
//! The hook reads metrics over plain HTTP, because only the metrics show whether an orderer is a consenter. It reads no private keys.

use std::collections::BTreeMap;

use chain_plugin_sdk::async_operation::{StepRunner, join_all};
use chain_plugin_sdk::{
    Diagnostic, Diagnostics, Host, Report, Request, Subject, Topology, error, warning,
};
use fabric_identity::certificate::Certificate;
use fabric_service::facts::{NodeIdentity, OrgIdentity};
use fabric_service::{Network, kind, port, role};
use fabric_transaction::metrics::{Channel, Metrics};
use fabric_transaction::participation::{Relation, State};
use serde_json::{Value, json};

use crate::client::context::fact;
use crate::client::metrics::{fetch_metrics, height};
use crate::config::addresses::known_address;
use crate::config::system_channel::ended_system_channel;
use crate::hooks::identities;

/// The status columns of an orderer.
pub const OF_ORDERERS: [&str; 4] = ["HEIGHTS", "CONSENSUS", "EXPIRES", "ADDRESS"];
/// The status columns of a peer.
pub const OF_PEERS: [&str; 4] = ["HEIGHTS", "LAG", "EXPIRES", "ADDRESS"];

/// A certificate gets a warning this many days before it expires.
pub(super) const WARN_DAYS: i64 = 30;
pub(super) const DAY: i64 = 86_400;

/// The status of one node.
#[derive(Debug)]
pub struct Status {
    subject: Subject,
    org: String,
    /// This party's orderers, whose heights are used to compute a peer's lag.
    orderers: Vec<String>,
    /// The earliest expiry of the node's certificates, in Unix seconds.
    expires_at: Option<i64>,
    /// The earliest expiry of the organization's CA certificates, in Unix seconds.
    ca_expires_at: Option<i64>,
    now: i64,
    /// The address that channels list for the node.
    address: Option<String>,
    /// Additional notes.
    /// They cover the organization's identities that have no pod, such as users, and any address that was changed in the spec.
    others: Diagnostics,
    /// The former system channel, whose stale metrics are ignored.
    ended: Option<String>,
}

impl Status {
    /// Reads the stored facts about the node.
    pub fn gather(all: Topology, what: &Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        let network = Network::new(all)?;
        let subject = network.subject(&what.subject)?.clone();
        let org = network.parent(&subject)?;
        let now = i64::try_from(what.now_ms / 1000).unwrap_or(i64::MAX);
        let mut others = identities::notes(&network, &subject, org, host, now)?;
        let address = known_address(&network, host, &subject);
        others.extend(moved(&network, &subject, address.as_deref()));
        let ca_expires_at = ca_expires_at(host, org);
        let org = org.name.clone();
        let own = network
            .of_kind(kind::ORDERER)
            .filter(|orderer| !orderer.foreign);
        let orderers = own.map(|orderer| orderer.id.clone()).collect();
        let facts = host.facts(&subject.id, role::MSP).into_iter().next();
        let identity: Option<NodeIdentity> =
            facts.and_then(|(_, text)| serde_json::from_str(&text).ok());
        Ok(Self {
            expires_at: identity.and_then(|identity| expires_at(&identity)),
            ca_expires_at,
            now,
            subject,
            org,
            orderers,
            address,
            others,
            ended: ended_system_channel(&network)?,
        })
    }

    /// Fetches the metrics and fills in the columns.
    pub async fn run(self, runner: StepRunner) -> Result<Report, Diagnostics> {
        let is_peer = self.subject.kind == kind::PEER;
        let own = if is_peer {
            port::PEER_OPS
        } else {
            port::ORDERER_OPS
        };
        let others = self.orderers.iter().filter(|_| is_peer);
        let others = others.map(|orderer| fetch_metrics(&runner, orderer, port::ORDERER_OPS));
        // Read the peer first, so that a healthy peer never appears to be ahead of the orderers.
        let mine = fetch_metrics(&runner, &self.subject.id, own).await;
        let others = join_all(others).await;
        let mut notes = Diagnostics::new();
        let mut mine = mine.unwrap_or_else(|why| {
            notes.push(error("status", "", why));
            Metrics::default()
        });
        if let Some(name) = &self.ended {
            mine.channels.remove(name);
        }
        let others: Vec<Metrics> = others.into_iter().filter_map(Result::ok).collect();
        if !is_peer {
            let faults = mine.channels.iter();
            let faults = faults.filter_map(|(name, channel)| ordering_fault(name, channel));
            notes.extend(faults.map(|why| error("status", "", why)));
        }
        let (expires, note) = self.expires();
        notes.extend(note);
        notes.extend(self.others.iter().cloned());
        let heights = row(&mine, |_, channel| {
            height(channel).map(|blocks| blocks.to_string())
        });
        let second = if is_peer {
            row(&mine, |name, channel| Some(lag(name, channel, &others)))
        } else {
            row(&mine, |_, channel| consensus(channel))
        };
        let columns = if is_peer { OF_PEERS } else { OF_ORDERERS };
        let address = self.address.unwrap_or_else(|| "-".to_owned());
        let cells = [heights, second, expires, address];
        let table: serde_json::Map<String, Value> = columns
            .iter()
            .zip(&cells)
            .map(|(column, cell)| ((*column).to_owned(), json!(cell)))
            .collect();
        let words = columns.iter().zip(&cells);
        let words = words.map(|(column, cell)| format!("{}: {cell}", column.to_lowercase()));
        Ok(Report {
            text: words.collect::<Vec<_>>().join("; "),
            table: Value::Object(table).to_string(),
            files: Vec::new(),
            notes,
        })
    }

    fn expires(&self) -> (String, Option<Diagnostic>) {
        let Some(expires_at) = self.expires_at else {
            return ("-".to_owned(), None);
        };
        let days = expires_at.saturating_sub(self.now).div_euclid(DAY);
        let note = (days < WARN_DAYS).then(|| {
            let name = &self.subject.name;
            let short = name.strip_suffix(&format!(".{}", self.org)).unwrap_or(name);
            let when = if days < 0 {
                "has expired".to_owned()
            } else {
                format!("expires in {days} days")
            };
            let message = format!(
                "a certificate of {name} {when}; to renew it, run: kubectl chain run cert-renew {} only={short}",
                self.org
            );
            warning("certificate", "", message)
        });
        // Use the earliest expiry, because the node is trusted only until its CAs expire.
        let first = self
            .ca_expires_at
            .map_or(expires_at, |ca| ca.min(expires_at));
        (
            format!("{}d", first.saturating_sub(self.now).div_euclid(DAY)),
            note,
        )
    }
}

/// Returns a warning if the channels list a different address for an orderer than the spec does.
fn moved(network: &Network, node: &Subject, known: Option<&str>) -> Option<Diagnostic> {
    if node.kind != kind::ORDERER || network.release.system_channel() {
        return None;
    }
    let (host, number) = network.published(node, port::ORDERER).ok()?;
    let wanted = format!("{host}:{number}");
    let known = known.filter(|address| *address != wanted)?;
    let message = format!(
        "the address of {} is {known} in channels, but {wanted} in the spec; to update the channels, run: {}",
        node.name,
        crate::client::hint::command(network, "run address-update")
    );
    Some(warning("address", "", message))
}

/// Returns the earlier expiry of a node's signing and TLS certificates, in Unix seconds.
pub(super) fn expires_at(identity: &NodeIdentity) -> Option<i64> {
    [&identity.certificate, &identity.tls_certificate]
        .into_iter()
        .filter_map(|text| Certificate::parse_pem(text).ok())
        .map(|certificate| certificate.validity().not_after)
        .min()
}

/// Returns when the first CA of an organization expires, in seconds since 1970.
pub(crate) fn ca_expires_at(host: &dyn Host, org: &Subject) -> Option<i64> {
    let identity: OrgIdentity = fact(host, &org.id, role::MSP).ok()??;
    let roots = [&identity.ca_certificate, &identity.tls_ca_certificate];
    let files = roots.into_iter().chain(&identity.intermediates);
    let certificates = files.flat_map(|pem| Certificate::parse_pem_all(pem).unwrap_or_default());
    certificates
        .map(|certificate| certificate.validity().not_after)
        .min()
}

/// Formats a table cell as comma-separated `channel=value` pairs.
fn row(metrics: &Metrics, of: impl Fn(&str, &Channel) -> Option<String>) -> String {
    let parts: BTreeMap<&String, String> = metrics
        .channels
        .iter()
        .filter_map(|(name, channel)| Some((name, of(name, channel)?)))
        .collect();
    let parts: Vec<String> = parts
        .iter()
        .map(|(name, value)| format!("{name}={value}"))
        .collect();
    if parts.is_empty() {
        "-".to_owned()
    } else {
        parts.join(",")
    }
}

/// How many blocks a peer is behind the orderers; negative if it is ahead of them.
fn lag(name: &str, peer: &Channel, orderers: &[Metrics]) -> String {
    let highest = orderers
        .iter()
        .filter_map(|metrics| height(metrics.channels.get(name)?))
        .max();
    match (highest, height(peer)) {
        (Some(highest), Some(height)) => (i128::from(highest) - i128::from(height)).to_string(),
        _ => "?".to_owned(),
    }
}

/// Returns the reason why an orderer does not serve a channel, although it is a consenter there.
/// Problems of the whole channel are left to the `health` hook.
fn ordering_fault(name: &str, channel: &Channel) -> Option<String> {
    let state = channel.status?;
    let is_down = matches!(state, State::Inactive | State::Failed);
    (channel.relation == Some(Relation::Consenter) && is_down)
        .then(|| format!("channel {name} is {}", word(state)))
}

fn word(state: State) -> &'static str {
    match state {
        State::Active => "active",
        State::Onboarding => "onboarding",
        State::Inactive => "inactive",
        State::Failed => "failed",
        State::Unknown => "unknown",
    }
}

fn consensus(channel: &Channel) -> Option<String> {
    let relation = match channel.relation? {
        Relation::Consenter if channel.is_leader == Some(true) => "leader",
        Relation::Consenter => "consenter",
        Relation::Follower => "follower",
        Relation::ConfigTracker => "config-tracker",
        Relation::Other => "other",
    };
    match channel.status {
        Some(State::Active) | None => Some(relation.to_owned()),
        Some(state) => Some(format!("{relation}/{}", word(state))),
    }
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::{Operate as _, Outcome, Response, TestHost, Turn};
    use fabric_service::Release;
    use fabric_service::fixture::{ROLES, Size, topology};

    use super::*;
    use crate::Work;

    /// A certificate generated by cryptogen.
    const PEM: &str = include_str!(
        "../../../../../crates/fabric/identity/tests/fixtures/certs25/peer0.org1-cert.pem"
    );

    fn request(operation: &str, subject: &str, now: i64) -> Request {
        Request {
            operation: operation.to_owned(),
            subject: subject.to_owned(),
            role: "stack".to_owned(),
            instance: "stack".to_owned(),
            options: "{}".to_owned(),
            args: "{}".to_owned(),
            files: Vec::new(),
            now_ms: u64::try_from(now).unwrap() * 1000,
            seed: vec![0; 32],
        }
    }

    /// Runs the hook against fake nodes, and returns its table and notes. Each node answers with its entry in `metrics`.
    /// A node without an entry returns an error.
    fn table(
        operation: &str,
        subject: &str,
        left: i64,
        metrics: &[(&str, &str)],
    ) -> (Value, Vec<String>) {
        let end = Certificate::parse_pem(PEM).unwrap().validity().not_after;
        let facts = json!({"certificate": PEM, "tlsCertificate": PEM});
        let host = TestHost::new().fact(subject, role::MSP, &facts);
        let all = topology(Release::V2_5, Size::default(), &ROLES);
        let mut work = Work::start(all, request(operation, subject, end - left), &host).unwrap();
        let outcome = |step: &chain_plugin_sdk::Step| {
            let found = metrics.iter().find(|(id, _)| *id == step.on);
            let answer = found
                .map(|(_, text)| Response {
                    code: 200,
                    body: text.as_bytes().to_vec(),
                    more: "{}".to_owned(),
                })
                .ok_or(chain_plugin_sdk::Failure {
                    kind: "refused".to_owned(),
                    message: "nobody listens".to_owned(),
                });
            Outcome { at_ms: 0, answer }
        };
        let mut outcomes = Vec::new();
        let report = loop {
            match work.next(outcomes, &host) {
                Turn::Steps(steps) => outcomes = steps.iter().map(outcome).collect(),
                Turn::Done(report) => break report,
                Turn::Failed(errors) => panic!("{errors:?}"),
            }
        };
        let notes = report.notes.into_iter().map(|note| note.message).collect();
        (serde_json::from_str(&report.table).unwrap(), notes)
    }

    const LEADER: &str = "ledger_blockchain_height{channel=\"a\"} 13\nparticipation_consensus_relation{channel=\"a\"} 1\n\
        participation_status{channel=\"a\"} 1\nconsensus_etcdraft_is_leader{channel=\"a\"} 1\n\
        consensus_etcdraft_committed_block_number{channel=\"b\"} 4\nparticipation_consensus_relation{channel=\"b\"} 2\n\
        participation_status{channel=\"b\"} 2\n";

    #[test]
    fn an_orderer_says_whether_it_takes_part() {
        let (cells, notes) = table(
            "orderer-status",
            "orderer/orderer0.orderer",
            40 * DAY,
            &[("orderer/orderer0.orderer", LEADER)],
        );
        assert_eq!(
            cells,
            json!({"HEIGHTS": "a=13,b=5", "CONSENSUS": "a=leader,b=follower/onboarding", "EXPIRES": "40d",
                "ADDRESS": "orderer0.orderer:7050"})
        );
        assert!(notes.is_empty());
    }

    #[test]
    fn a_peer_is_compared_with_the_highest_orderer() {
        let peer = "ledger_blockchain_height{channel=\"a\"} 11\nledger_blockchain_height{channel=\"c\"} 2\n";
        let low = "ledger_blockchain_height{channel=\"a\"} 9\n";
        let (cells, notes) = table(
            "peer-status",
            "peer/peer0.org1",
            2 * DAY + 5,
            &[
                ("peer/peer0.org1", peer),
                ("orderer/orderer0.orderer", LEADER),
                ("orderer/orderer1.orderer", low),
            ],
        );
        assert_eq!(
            cells,
            json!({"HEIGHTS": "a=11,c=2", "LAG": "a=2,c=?", "EXPIRES": "2d", "ADDRESS": "peer0.org1:7051"})
        );
        assert_eq!(
            notes,
            [
                "a certificate of peer0.org1 expires in 2 days; to renew it, run: kubectl chain run cert-renew org1 only=peer0"
            ]
        );
    }

    #[test]
    fn a_channel_that_failed_is_an_error() {
        let failed = "participation_consensus_relation{channel=\"a\"} 1\nparticipation_status{channel=\"a\"} 3\n";
        let orderer = "orderer/orderer0.orderer";
        let (_, notes) = table("orderer-status", orderer, 40 * DAY, &[(orderer, failed)]);
        assert_eq!(notes, ["channel a is failed"]);
    }

    #[test]
    fn a_peer_that_is_ahead_has_a_negative_lag() {
        let metrics = [
            (
                "peer/peer0.org1",
                "ledger_blockchain_height{channel=\"a\"} 20\n",
            ),
            ("orderer/orderer0.orderer", LEADER),
        ];
        let (cells, _) = table("peer-status", "peer/peer0.org1", 40 * DAY, &metrics);
        assert_eq!(cells["LAG"], "a=-7");
    }

    #[test]
    fn a_silent_node_is_no_failure() {
        let (cells, notes) = table("peer-status", "peer/peer0.org1", -1, &[]);
        let expected =
            json!({"HEIGHTS": "-", "LAG": "-", "EXPIRES": "-1d", "ADDRESS": "peer0.org1:7051"});
        assert_eq!(cells, expected);
        assert_eq!(notes.len(), 2, "{notes:?}");
        assert!(
            notes[0].contains("nobody listens") && notes[1].contains("has expired"),
            "{notes:?}"
        );
    }
}
