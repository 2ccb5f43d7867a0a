//! The `consensus_raft` plugin, which orders blocks with Raft. This module covers v4.0.0 and v5.0.0, and the module `current` covers 6.7.
//! In v5.0.0, Raft identifies nodes by address and does not wait for other services.
//!
//! In v4.0.0, nodes are numbered from 0 without gaps, and node 0 is always the first leader. The service registers with the network service
//! only once, so `run.sh` restarts both services together. The service's debug log would grow without limit, so `run.sh` trims it. A voter
//! is ready when it participates in committing blocks (module `readiness`).

use chain_plugin_sdk::descriptor::{Descriptor, Need, Phase, Port};
use chain_plugin_sdk::{
    CallContext, Change, Delivery, Diagnostics, Plugin, Provisioned, Rendered, Subject, Topology,
    export_plugin,
};
use cita_cloud_formats::consensus_config::ConsensusConfig;
use cita_cloud_formats::service::Service;
use cita_cloud_service::container::{self, ServiceContainer};
use cita_cloud_service::release::Images;
use cita_cloud_service::run::VOLUME_PATH;
use cita_cloud_service::v6::Generations;
use cita_cloud_service::{
    Authorities, CHAIN, DATA, Grpc, Nodes, Release, Run, facts, raft_numbers, recorded_validators,
};

pub use crate::operations::Operation;

const SERVICE: Service = Service::Consensus;

mod current;
mod numbers;
mod operations;
mod readiness;
mod voters;
mod wake;

const IMAGES: Images = Images {
    container: "consensus",
    v4: "citacloud/consensus_raft:v4.0.0",
    v5: "citacloud/consensus_raft:v5.0.0",
};

/// The script that prints the v5.0.0 log, and its mount path.
const SHOW_LOG: &str = "show-log.sh";
const SHOW_LOG_PATH: &str = "/opt/cita-cloud/log/show-log.sh";

/// The service's log file, which v4.0.0 never rotates.
const LOG: &str = "logs/consensus_service.log";

/// A session of the plugin for v4.0.0 and v5.0.0.
#[derive(Debug)]
pub struct Consensus {
    nodes: Nodes,
    /// The genesis validators from the `authorities` option.
    authorities: Option<Authorities>,
}

fn port() -> Port {
    container::grpc(SERVICE, "consensus", "pod", "grpc")
}

/// Declares that this plugin's operations need the chain data that the controller plugin publishes. The data contains the number of
/// validators.
fn need_of_chain() -> Need {
    Need {
        phase: Phase::Operate,
        role: "controller".to_owned(),
        from: Phase::Configure,
        kind: Some(CHAIN.to_owned()),
        optional: false,
    }
}

/// Declares that rendering needs the chain data that the controller plugin publishes. The data contains the block interval.
fn need_of_interval() -> Need {
    Need {
        phase: Phase::Render,
        optional: true,
        ..need_of_chain()
    }
}

/// Declares that this plugin's operations need the account addresses that the KMS plugin publishes. v5.0.0 and later identify validators by
/// these addresses.
fn need_of_addresses() -> Need {
    Need {
        phase: Phase::Operate,
        optional: true,
        ..need("kms")
    }
}

/// Declares that rendering needs the account addresses that the KMS plugin publishes. Rendering looks up each node's address in the
/// `authorities` option.
fn need_of_accounts() -> Need {
    Need {
        optional: true,
        ..need("kms")
    }
}

fn need(role: &str) -> Need {
    Need {
        phase: Phase::Render,
        role: role.to_owned(),
        from: Phase::Provision,
        kind: Some("node".to_owned()),
        optional: false,
    }
}

impl Plugin for Consensus {
    fn descriptor() -> Descriptor {
        Descriptor {
            needs: vec![
                need("network"),
                need("controller"),
                need_of_accounts(),
                need_of_chain(),
                need_of_interval(),
                need_of_addresses(),
                recorded_validators::facts_need("kms"),
            ],
            operations: operations::descriptors(),
            ports: vec![port()],
            series: Release::series(),
            images: IMAGES.declared(),
            resources: container::requests("20m", "32Mi"),
            ..container::descriptor(
                SERVICE,
                "consensus_raft",
                "consensus: Raft, for parties that trust each other; requires a majority of the validators",
                IMAGES.v4,
            )
        }
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self {
            authorities: Authorities::of(&topology)?,
            nodes: Nodes::new(topology),
        })
    }

    fn provision(&self, _at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let grpc_port = SERVICE.grpc_port();
        Ok(facts::provisioned(&Grpc { grpc_port }))
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let place = numbers::place(at, self.authorities.as_ref())?;
        let config = ConsensusConfig {
            network_port: facts::grpc_port(at, "network")?,
            controller_port: facts::grpc_port(at, "controller")?,
            node_id: match place {
                Some(place) => place,
                None => raft_numbers::of_node(&self.nodes, &at.call.subject)?,
            },
        };
        let run = Run::new("consensus", &["consensus", "run", "-p", "50001"])
            .after("network", config.network_port)
            .folder("logs");
        if Release::of(&self.nodes.topology) == Release::V5 {
            return self.render_v5(at, run, &config);
        }
        let container = ServiceContainer {
            service: SERVICE,
            run: run
                .trim(LOG)
                // Restart the service if its log shows that the Raft task has panicked. After such a panic, the process keeps running but
                // handles no messages.
                .dead(LOG, "channel.closed")
                // Restart the service if it commits the same block repeatedly. This happens if a controller restarts while its block is
                // being finalized. The controller builds its proposal before it reads the finalized blocks, so it proposes that block
                // forever. Raft commits the block each time, without effect. Restarting the consensus service also restarts the controller,
                // which then proposes the next block.
                .stuck(LOG, "propose,.hash.", "commiting.proposal,.entry.")
                .beside(wake::PATH),
            ports: vec![port()],
        };
        let port = SERVICE.grpc_port();
        let rendered = if self.commits_soon(at, place)? {
            let script =
                readiness::script(&format!("{DATA}/{LOG}"), port, &format!("{DATA}/blocks"));
            readiness::rendered(&container, at, &at.image("consensus"), script)?
        } else {
            container.rendered(at)?
        };
        let wake = wake::script(LOG, port, &config);
        Ok(rendered
            .file(wake::FILE, wake)
            .bind(
                "consensus",
                wake::PATH,
                at.own(wake::FILE),
                Delivery::Mounted,
                Change::Roll,
            )
            .file(ConsensusConfig::FILE_NAME, config.render())
            .bind(
                "consensus",
                "/data/consensus-config.toml",
                at.own(ConsensusConfig::FILE_NAME),
                Delivery::SeedStart,
                Change::Roll,
            )
            .build())
    }
}

impl Consensus {
    /// Renders a v5.0.0 node. That release rotates its own log, needs no wake-up script, and stores its settings on disk.
    fn render_v5(
        &self,
        at: &CallContext<'_>,
        run: Run,
        config: &ConsensusConfig,
    ) -> Result<Rendered, Diagnostics> {
        let container = ServiceContainer {
            service: SERVICE,
            run: run
                .file("node_address")
                // Restart the service if its log shows that a task has panicked. The panic ends only that task, so the process would keep
                // running.
                .dead(LOG, "channel.closed")
                .beside(SHOW_LOG_PATH),
            ports: vec![port()],
        };
        let (log, blocks) = (format!("{DATA}/{LOG}"), format!("{DATA}/blocks"));
        let script = readiness::script_v5(&log, SERVICE.grpc_port(), &blocks, VOLUME_PATH);
        let image = IMAGES.chosen(at, Release::V5);
        Ok(readiness::rendered(&container, at, &image, script)?
            .file(SHOW_LOG, pod_script::include!("show-log.sh"))
            .bind(
                "consensus",
                SHOW_LOG_PATH,
                at.own(SHOW_LOG),
                Delivery::Mounted,
                Change::Roll,
            )
            .file(ConsensusConfig::FILE_NAME, config.render())
            .bind(
                "consensus",
                "/data/consensus-config.toml",
                at.own(ConsensusConfig::FILE_NAME),
                Delivery::SeedStart,
                Change::Roll,
            )
            .build())
    }

    /// Returns whether a node can be expected to commit a block soon after it starts. Returns false if the quorum needs validators of other
    /// parties. Those parties can join only after the local nodes are ready.
    fn commits_soon(&self, at: &CallContext<'_>, place: Option<u32>) -> Result<bool, Diagnostics> {
        if !facts::has_blocks_often(at) {
            return Ok(false);
        }
        match &self.authorities {
            Some(named) => Ok(place.is_some() && numbers::is_enough(at, &self.nodes, named)),
            None => self.votes_from_the_start(&at.call.subject),
        }
    }

    /// Returns whether a node is a genesis validator. No local node is a genesis validator if another party founded the chain. A party
    /// counts as the founder if its nodes have the same creation time as the chain. Parties that joined later do not affect the result.
    fn votes_from_the_start(&self, id: &str) -> Result<bool, Diagnostics> {
        let born_ms = self.nodes.subject(id)?.born_ms;
        let founded = self
            .nodes
            .chain()
            .is_ok_and(|chain| chain.born_ms == born_ms);
        let is_younger = |node: &Subject| !node.foreign || node.born_ms > born_ms;
        Ok(founded && self.nodes.all().all(is_younger))
    }
}

/// The plugin for all releases.
pub type AnyConsensus = Generations<Consensus, current::Consensus>;

export_plugin!(AnyConsensus, operate = Operation);

#[cfg(test)]
mod tests {
    use super::*;
    use chain_plugin_sdk::serde_json::{Value, from_str, json};
    use chain_plugin_sdk::{Content, TestHost};
    use cita_cloud_service::fixture;

    const VECTORS: &str = include_str!("../../../../tests/fixtures/cita-cloud/vectors.json");

    fn node(ordinal: u32) -> Subject {
        Subject {
            parent: Some("chain".to_owned()),
            ordinal,
            namespace: "default".to_owned(),
            workload: Some(format!("statefulset/test-chain-{ordinal}")),
            ..fixture::subject(
                &format!("node/node{ordinal}"),
                "node",
                &format!("node{ordinal}"),
            )
        }
    }

    fn rendered(ordinals: &[u32], of: u32) -> Rendered {
        rendered_of(ordinals.iter().copied().map(node).collect(), of)
    }

    fn rendered_of(subjects: Vec<Subject>, of: u32) -> Rendered {
        let consensus = Consensus::open(fixture::topology(
            "test-chain",
            "cita-cloud",
            "v4.0.0",
            subjects,
        ))
        .unwrap();
        let id = format!("node/node{of}");
        let host = TestHost::new()
            .fact(
                &id,
                "network",
                &json!({"grpcPort": 50000, "p2pPort": 40000}),
            )
            .fact(&id, "controller", &json!({"grpcPort": 50004}));
        let call = TestHost::call(&id, "consensus", &json!({}), &[]);
        consensus.render(&host.at(&call)).unwrap()
    }

    fn config(rendered: &Rendered) -> String {
        let file = rendered
            .files
            .iter()
            .find(|file| file.name == "consensus-config.toml")
            .unwrap();
        let Content::Bytes(bytes) = &file.content else {
            panic!("no bytes")
        };
        String::from_utf8(bytes.clone()).unwrap()
    }

    #[test]
    fn golden_configuration_of_every_node() {
        let vectors: Value = from_str(VECTORS).unwrap();
        let files = &vectors["golden_seed_runner_k8s"]["scenarios"]["local"]["files"];
        for of in 0..3 {
            let path = format!("cita-cloud/test-chain/node{of}/consensus-config.toml");
            assert_eq!(
                Some(config(&rendered(&[0, 1, 2], of)).as_str()),
                files[path].as_str()
            );
        }
    }

    #[test]
    fn a_node_that_votes_is_ready_when_it_takes_part_and_others_when_they_listen() {
        let probe = |born_ms: u64| {
            let mut chain = node(0);
            chain.id = CHAIN.to_owned();
            chain.kind = CHAIN.to_owned();
            let mut late = node(1);
            late.born_ms = born_ms;
            let rendered = rendered_of(vec![chain, node(0), late], 1);
            let pod: Value = from_str(&rendered.fragments[0].body).unwrap();
            let container = &pod["spec"]["containers"][0];
            let listens = "</dev/tcp/127.0.0.1/50001";
            assert_eq!(
                container["startupProbe"]["exec"]["command"],
                json!(["bash", "-c", listens])
            );
            container["readinessProbe"]["exec"]["command"][1].clone()
        };
        assert_eq!(probe(0), readiness::PATH);
        // A node that was added after genesis is not a voter, and receives its blocks through Syncthing. Its readiness probe therefore
        // checks only that the port is open.
        assert_eq!(probe(7), "-c");
    }

    #[test]
    fn a_party_that_joins_later_does_not_change_the_probe_of_a_founder() {
        let probe = |born_ms: u64| {
            let mut chain = node(0);
            chain.id = CHAIN.to_owned();
            chain.kind = CHAIN.to_owned();
            let mut theirs = node(1);
            theirs.id = "node/beta/node0".to_owned();
            theirs.foreign = true;
            theirs.born_ms = born_ms;
            let rendered = rendered_of(vec![chain, node(0), theirs], 0);
            rendered.fragments[0].body.contains(readiness::PATH)
        };
        // The probe stays the same when another party joins later. A change would restart the pods of all founding nodes.
        assert!(probe(7));
        assert!(!probe(0), "that party founded the chain");
    }

    #[test]
    fn a_chain_with_a_block_in_an_hour_is_ready_before_it() {
        let nodes = [("chain", "chain"), ("node", "node/node0")];
        let consensus = Consensus::open(TestHost::topology(&nodes)).unwrap();
        let probe = |interval: u32| {
            let ports = json!({"grpcPort": 50000, "p2pPort": 40000});
            let chain = json!({"chainId": "0x", "blockInterval": interval, "genesisHash": "0x"});
            let host = TestHost::new()
                .fact("node/node0", "network", &ports)
                .fact("node/node0", "controller", &ports)
                .fact(CHAIN, "controller", &chain);
            let call = TestHost::call("node/node0", "consensus", &json!({}), &[]);
            let rendered = consensus.render(&host.at(&call)).unwrap();
            rendered.fragments[0].body.contains(readiness::PATH)
        };
        assert!(probe(6));
        assert!(!probe(3600));
    }

    #[test]
    fn ids_are_without_a_gap_when_an_ordinal_was_given_up() {
        assert!(config(&rendered(&[0, 1, 4], 4)).contains("node_id = 2\n"));
    }

    #[test]
    fn who_joined_another_partys_chain_is_not_counted_from_0() {
        let first = raft_numbers::first_of_party(7);
        let mut joined = node(first);
        joined.id = "node/node0".to_owned();
        let mut founder = node(0);
        founder.id = "node/alpha/node0".to_owned();
        founder.foreign = true;
        let rendered = rendered_of(vec![founder, joined], 0);
        assert!(config(&rendered).contains(&format!("node_id = {first}\n")));
    }

    #[test]
    fn the_raft_of_v5_0_0_needs_no_help_and_its_log_is_shown() {
        let consensus = Consensus::open(Topology {
            release: "v5.0.0".to_owned(),
            ..TestHost::topology(&[("chain", "chain"), ("node", "node/node0")])
        });
        let host = TestHost::new()
            .fact(
                "node/node0",
                "network",
                &json!({"grpcPort": 50000, "p2pPort": 40000}),
            )
            .fact("node/node0", "controller", &json!({"grpcPort": 50004}));
        let images: Vec<(String, String)> = IMAGES
            .declared()
            .into_iter()
            .map(|image| (image.name, image.default))
            .collect();
        let images: Vec<(&str, &str)> = images
            .iter()
            .map(|(name, image)| (name.as_str(), image.as_str()))
            .collect();
        let call = TestHost::call("node/node0", "consensus", &json!({}), &images);
        let rendered = consensus.unwrap().render(&host.at(&call)).unwrap();
        let pod = &rendered.fragments[0].body;
        assert!(pod.contains("consensus_raft:v5.0.0") && pod.contains(SHOW_LOG_PATH));
        assert!(!pod.contains(wake::PATH) && pod.contains(readiness::PATH));
        assert_eq!(config(&rendered), ConsensusConfig::new(0).render());
    }

    #[test]
    fn it_begins_and_ends_with_the_network() {
        let rendered = rendered(&[0], 0);
        assert!(
            rendered.fragments[0]
                .body
                .contains(r#""--after","network:50000""#)
        );
    }
}
