//! The chains from which scenarios start.

use std::collections::BTreeSet;
use std::sync::Mutex;

use chain_cluster::object_api::ApiKind;
use fabric_service::Release;
use serde_json::json;

use super::RUNTIME;
use super::snapshot::{items, label, text, unpack};
use crate::backup::PUBLIC;
use crate::support::operator::Operator;

#[derive(Clone, Copy, PartialEq, Eq)]
pub enum Stack {
    /// Besu or GoQuorum with QBFT.
    Qbft,
    /// GoQuorum with Raft.
    Raft,
    Fabric(Release),
    Cita,
    /// The template stack `sample-plugins/cometbft`.
    Template,
}

pub enum Origin {
    /// A chain that the scenario creates with the `create` command. The value is the YAML text of the fields in the chain's `spec`.
    Created(&'static str),
    /// A chain that an earlier release created, loaded from `tests/fixtures/released`. Its names and namespaces are fixed, so a
    /// scenario holds the mutex while it uses the chain.
    Released(Mutex<()>),
    /// A chain created by `join` with these flags. The chain's ID is the name of its party.
    Joined(&'static str),
}

pub struct Chain {
    pub id: &'static str,
    pub stack: Stack,
    pub origin: Origin,
    /// The names of the nodes, separated by spaces.
    pub nodes: &'static str,
}

const THREE: &str = "node0 node1 node2";
const FOUR: &str = "node0 node1 node2 node3";

#[rustfmt::skip]
pub static CHAINS: [Chain; 9] = [
    created("besu", Stack::Qbft, FOUR, "stack: evm, nodes: 4"),
    created("goquorum", Stack::Qbft, "node0 node1 node2 node3 gateway", concat!(
        "stack: quorum, nodes: 4, services: {consensus: {plugin: qbft}}, ",
        "addons: [{name: gateway, plugin: gateway}]")),
    created("raft", Stack::Raft, THREE, "stack: quorum, nodes: 3, services: {consensus: {plugin: raft}}, options: {profile: production}"),
    created("fabric", Stack::Fabric(Release::V2_5), "peer0.org1 peer1.org1 orderer0.orderer orderer1.orderer orderer2.orderer",
        "stack: fabric, orgs: 1, peers: 2, orderers: 3, channels: [{name: ch}], options: {namespaces: one}"),
    created("cita", Stack::Cita, THREE, "release: '6.7', nodes: 3, expose: {type: ClusterIP}"),
    released("qr-22a52ba", Stack::Raft, THREE),
    released("ev-3021653", Stack::Qbft, FOUR),
    released("c67-3021653", Stack::Cita, THREE),
    released("fb3-889bc2a", Stack::Fabric(Release::V3_1),
        "peer0.a889bc2a peer0.b889bc2a orderer0.o889bc2a orderer1.o889bc2a orderer2.o889bc2a orderer3.o889bc2a"),
];

pub static TEMPLATE: Chain = created("cometbft", Stack::Template, FOUR, "stack: cometbft");

/// A Fabric chain whose primary namespace holds only its state. `{name}` stands for the chain's name.
#[rustfmt::skip]
pub static FABRIC_APART: Chain = created("fabric-apart", Stack::Fabric(Release::V2_5), "peer0.org1 peer1.org1 orderer0.orderer orderer1.orderer orderer2.orderer", concat!(
    "stack: fabric, peers: 2, orderers: 3, channels: [{name: ch}], ",
    "orgs: [{name: org1, namespace: {name}-org1}, {name: orderer, namespace: {name}-orderer, ordering: true, peers: 0}]"));

/// A chain from before Besu changed the encoding of its messages.
#[rustfmt::skip]
pub static OLD_BESU: Chain = created("besu-24", Stack::Qbft, FOUR, "stack: evm, nodes: 4, services: {client: {image: 'hyperledger/besu:24.12.1'}}");

/// Networks with several parties. Each network has one chain per party. The first chain belongs to the party alpha, and that chain's ID is
/// also the name of the network.
pub static NETWORKS: [&[Chain]; 3] = [&GOQUORUM_PARTIES, &FABRIC_PARTIES, &BESU_PARTIES];

/// A GoQuorum network in which no party has a quorum alone.
#[rustfmt::skip]
static GOQUORUM_PARTIES: [Chain; 3] = [
    created("goquorum-parties", Stack::Qbft, "node0 node1", "stack: quorum, nodes: 2, services: {consensus: {plugin: qbft}}, expose: {type: NodePort}"),
    joined("beta", Stack::Qbft, "node0", "--nodes 1 --consensus qbft --expose-type NodePort"),
    joined("gamma", Stack::Qbft, "node0", "--nodes 1 --consensus qbft --expose-type NodePort --expose-peers-only"),
];

/// A Fabric network in which alpha has all orderers.
#[rustfmt::skip]
static FABRIC_PARTIES: [Chain; 2] = [
    created("fabric-parties", Stack::Fabric(Release::V2_5), "peer0.org1 orderer0.orderer orderer1.orderer orderer2.orderer",
        "stack: fabric, orgs: 1, peers: 1, orderers: 3, channels: [{name: ch}], options: {namespaces: one}"),
    joined("beta", Stack::Fabric(Release::V2_5), "peer0.org3 peer1.org3", "--orgs org3 --peers 2 --channel ch --namespaces one"),
];

/// A Besu network in which alpha can commit without beta.
#[rustfmt::skip]
static BESU_PARTIES: [Chain; 2] = [
    created("besu-parties", Stack::Qbft, THREE, "stack: evm, nodes: 3, expose: {type: NodePort}"),
    joined("beta", Stack::Qbft, "node0", "--nodes 1 --expose-type NodePort"),
];

const fn joined(id: &'static str, stack: Stack, nodes: &'static str, flags: &'static str) -> Chain {
    Chain {
        id,
        stack,
        origin: Origin::Joined(flags),
        nodes,
    }
}

pub const fn created(
    id: &'static str,
    stack: Stack,
    nodes: &'static str,
    spec: &'static str,
) -> Chain {
    let origin = Origin::Created(spec);
    Chain {
        id,
        stack,
        origin,
        nodes,
    }
}

const fn released(id: &'static str, stack: Stack, nodes: &'static str) -> Chain {
    let origin = Origin::Released(Mutex::new(()));
    Chain {
        id,
        stack,
        origin,
        nodes,
    }
}

impl Chain {
    pub fn find(id: &str) -> &'static Self {
        let found = CHAINS
            .iter()
            .chain(NETWORKS.map(|parties| &parties[0]))
            .chain([&TEMPLATE, &OLD_BESU, &FABRIC_APART])
            .find(|chain| chain.id == id);
        found.unwrap_or_else(|| panic!("unknown chain `{id}`"))
    }

    /// Returns the chains of the parties that join this chain.
    pub fn partners(&self) -> &'static [Self] {
        let network = NETWORKS
            .into_iter()
            .find(|parties| parties[0].id == self.id);
        network.map_or(&[], |parties| &parties[1..])
    }

    pub fn party(&self) -> &'static str {
        if matches!(self.origin, Origin::Joined(_)) {
            self.id
        } else {
            "alpha"
        }
    }

    pub fn is_shared(&self) -> bool {
        self.party() != "alpha" || !self.partners().is_empty()
    }

    /// Returns the name of a node in the whole network: `node0` for alpha, and `beta/node0` for beta.
    pub fn member(&self, node: &str) -> String {
        match self.party() {
            "alpha" => node.to_owned(),
            party => format!("{party}/{node}"),
        }
    }

    pub fn is_fabric(&self) -> bool {
        matches!(self.stack, Stack::Fabric(_))
    }

    pub fn is_bft(&self) -> bool {
        matches!(
            self.stack,
            Stack::Qbft | Stack::Template | Stack::Fabric(Release::V3_1)
        )
    }

    pub fn has_addon(&self) -> bool {
        self.nodes.contains("gateway")
    }

    pub fn has_schedules(&self) -> bool {
        matches!(self.origin, Origin::Created(_))
    }

    /// Returns whether the current plugins render different pods than the plugins of the release that created the chain.
    pub fn renders_differently(&self) -> bool {
        matches!(self.origin, Origin::Released(_))
    }

    /// Returns the text of `chain.yaml`. The schedules never fire, so the `run-schedule` step simulates their pods.
    pub fn file(&self, name: &str, spec: &str) -> String {
        let schedule = |task: &str, settings| json!({"cron": "0 0 29 2 *", "image": "chain:1", task: settings});
        let mut schedules = json!({});
        if self.has_schedules() {
            let backup =
                json!({"url": "s3://backups", "recipients": [PUBLIC], "copyImage": "busybox"});
            schedules["backup"] = schedule("backup", backup);
            if self.is_fabric() {
                schedules["renew"] = schedule("renew", json!({"daysBefore": 30}));
            }
        }
        let spec = spec.replace("{name}", name);
        let placement = json!({"nodeSelector": {"scenario": name}, "tolerations": [{"key": "scenario", "value": name}]});
        format!(
            "metadata: {{name: {name}}}\nspec: {{{spec}, placement: {placement}, schedules: {schedules}}}"
        )
    }

    /// Writes the objects of an earlier release as that release did: records with POST, and the rest with server-side apply.
    pub fn load(&self, user: &Operator) {
        let objects =
            unpack(&std::fs::read(format!("tests/fixtures/released/{}.json.gz", self.id)).unwrap());
        let namespaces: BTreeSet<&str> = items(&objects)
            .map(|object| text(&object["metadata"]["namespace"]))
            .collect();
        let apply = |objects: Vec<_>| {
            let list = json!({"apiVersion": "v1", "kind": "List", "items": objects});
            kubectl(
                "apply --server-side --field-manager=kubectl-chain --validate=false -f -",
                list.to_string(),
            );
        };
        let namespace =
            |name| json!({"apiVersion": "v1", "kind": "Namespace", "metadata": {"name": name}});
        apply(namespaces.into_iter().map(namespace).collect());
        let (manifests, records): (Vec<_>, _) = items(&objects)
            .cloned()
            .partition(|object| label(object, "record").is_empty());
        for record in &records {
            let kind = ApiKind::known("", text(&record["kind"])).unwrap();
            let namespace = text(&record["metadata"]["namespace"]);
            RUNTIME
                .block_on(user.admin.create(&kind, namespace, record))
                .unwrap();
        }
        apply(manifests);
    }
}

/// Runs kubectl as the admin of the scenarios' control plane.
pub fn kubectl(arguments: &str, stdin: String) {
    kubectl_output(arguments, stdin);
}

/// Like [`kubectl`], and returns the output.
pub fn kubectl_output(arguments: &str, stdin: String) -> Vec<u8> {
    let mut command = assert_cmd::Command::new("kubectl");
    command
        .env("KUBECONFIG", &super::PLANE.kubeconfig)
        .timeout(super::TIMEOUT);
    command
        .args(arguments.split(' '))
        .write_stdin(stdin)
        .assert()
        .success()
        .get_output()
        .stdout
        .clone()
}
