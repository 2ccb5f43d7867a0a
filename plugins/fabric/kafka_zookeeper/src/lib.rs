//! Kafka brokers and their `ZooKeeper` ensemble, which only Fabric 1.4 orderers can use.
//!
//! This plugin renders the configuration files of both. The Kafka image's entry point edits its configuration from environment
//! variables, which requires root. The `ZooKeeper` entry point writes a configuration only if none exists. Other image versions
//! therefore work too, if they have the same programs at the same paths.
//!
//! Both can be scaled up while they run. `ensemble` determines the member list, and an added member waits for its turn to join
//! (`join.sh`). The operations in `work` add replicas to topics before `min.insync.replicas` is raised.

mod config;
mod ensemble;
mod topics;
mod work;

use chain_plugin_sdk::descriptor::{Descriptor, Image, Phase};
use chain_plugin_sdk::schema::{self, JsonSchema, SmartDefault, schemars};
use chain_plugin_sdk::{
    CallContext, Change, Delivery, Diagnostics, Plugin, Provisioned, Rendered, RenderedBuilder,
    Subject, Topology, export_plugin, warning,
};
use config::KafkaConfig;
use ensemble::number;
use fabric_service::container::{environment, ports as container_ports, requests};
use fabric_service::descriptor::{disk, kinds, plugin, port};
use fabric_service::facts::{self, Brokers};
use fabric_service::fault::refuse_with;
use fabric_service::{CHAIN, Network, Release, kind, port as ports, role};
use serde::Deserialize;
use serde_json::{Value, json};

pub use crate::work::EnsembleOperation;

/// The name of a broker's container and image.
const KAFKA: &str = "kafka";
/// The name of a `ZooKeeper` member's container and image.
const ZOOKEEPER: &str = "zookeeper";
const KAFKA_DATA: &str = "kafka-data";
const ZOOKEEPER_DATA: &str = "zookeeper-data";
/// A broker's configuration file.
const SERVER_PROPERTIES: &str = "server.properties";
/// A broker's logging configuration file, which sends logs only to standard output.
const LOG4J: &str = "log4j.properties";
/// The ensemble's configuration file.
const ZOO_CFG: &str = "zoo.cfg";
/// The directory for a broker's configuration files.
const KAFKA_FILES: &str = "/etc/hyperledger/kafka";
/// The configuration directory of the `ZooKeeper` image.
const ZOOKEEPER_FILES: &str = "/conf";
/// The script that starts an added member.
const JOIN: &str = "join.sh";
/// The directory for [`JOIN`].
const JOIN_FILES: &str = "/etc/hyperledger/zookeeper";
/// The pattern of a Java heap size.
const HEAP_SIZE: &str = "^[1-9][0-9]*[kKmMgG]$";

#[derive(Debug, SmartDefault, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[allow(clippy::doc_markdown, reason = "the comments are help text")]
struct Options {
    /// maximum message size of a broker; must exceed a channel's absolute block size limit, with room for the envelope
    #[default(config::MAX_MESSAGE_BYTES)]
    #[schemars(range(min = 1_048_576, max = 1_073_741_824))]
    max_message_bytes: u32,
    /// maximum Java heap size of a broker, in -Xmx format
    #[default = "1G"]
    #[schemars(pattern(HEAP_SIZE))]
    kafka_heap: String,
    /// maximum Java heap size of a ZooKeeper server, in -Xmx format
    #[default = "512M"]
    #[schemars(pattern(HEAP_SIZE))]
    zookeeper_heap: String,
}

fn listeners(of: &str) -> Vec<chain_plugin_sdk::descriptor::Port> {
    match of {
        kind::KAFKA => vec![port(ports::KAFKA, 9092, "cluster", "rpc")],
        _ => vec![
            port(ports::ZOOKEEPER, 2181, "cluster", "rpc"),
            port(ports::ZOOKEEPER_QUORUM, 2888, "cluster", "p2p"),
            port(ports::ZOOKEEPER_ELECTION, 3888, "cluster", "p2p"),
        ],
    }
}

/// The plugin that runs Kafka brokers and a `ZooKeeper` ensemble.
#[derive(Debug)]
pub struct KafkaZooKeeper {
    network: Network,
}

impl Plugin for KafkaZooKeeper {
    fn descriptor() -> Descriptor {
        let image = |name: &str, default: &str| Image {
            name: name.to_owned(),
            default: default.to_owned(),
        };
        Descriptor {
            options: schema::of::<Options>(),
            on: [
                (Phase::Provision, kinds(&[CHAIN])),
                (Phase::Render, kinds(&[kind::KAFKA, kind::ZOOKEEPER])),
            ]
            .into(),
            container: KAFKA.to_owned(),
            images: vec![
                image(KAFKA, "hyperledger/fabric-kafka:0.4.22"),
                image(ZOOKEEPER, "hyperledger/fabric-zookeeper:0.4.22"),
            ],
            ports: [listeners(kind::KAFKA), listeners(kind::ZOOKEEPER)].concat(),
            volumes: vec![
                disk(KAFKA_DATA, "20Gi", kind::KAFKA),
                disk(ZOOKEEPER_DATA, "2Gi", kind::ZOOKEEPER),
            ],
            resources: requests("100m", "512Mi"),
            operations: work::operations(),
            permissions: vec![format!("exec:{ZOOKEEPER}")],
            ..plugin(
                "kafka_zookeeper",
                role::KAFKA,
                "brokers: Kafka and ZooKeeper (legacy), for Fabric 1.4 orderers",
                &[Release::V1_4],
            )
        }
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self {
            network: Network::new(topology)?,
        })
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let brokers = self.addresses(kind::KAFKA, ports::KAFKA)?;
        let members = self.network.of_kind(kind::ZOOKEEPER).count();
        if brokers.is_empty() || members == 0 {
            let message = format!(
                "cannot order transactions with {} Kafka brokers and {members} ZooKeeper servers",
                brokers.len()
            );
            let hint = "use at least one of each; 4 brokers and 3 ZooKeeper servers tolerate one failure of each";
            return Err(refuse_with("brokers", "", message, hint));
        }
        Ok(Provisioned {
            notes: self.remarks(at, brokers.len(), members)?,
            ..facts::provisioned(&Brokers { brokers })
        })
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let options: Options = at.options()?;
        let subject = self.network.subject(&at.call.subject)?;
        if subject.kind == kind::KAFKA {
            self.broker(at, &options, subject)
        } else {
            self.member(at, &options, subject)
        }
    }
}

impl KafkaZooKeeper {
    /// Warns if there are too few Kafka brokers or `ZooKeeper` members to tolerate a failure. The hint shows how to add more.
    /// For an existing chain, the hint has an `apply` command.
    fn remarks(
        &self,
        at: &CallContext<'_>,
        brokers: usize,
        members: usize,
    ) -> Result<Diagnostics, Diagnostics> {
        let say = |why: String, hint: String| warning("brokers", "", why).hint(hint);
        let chain = &self.network.topology.chain;
        let lives = at.call.now_ms > self.network.chain()?.born_ms;
        let grow = |flags: &str, how: &str| {
            if lives {
                format!("{how}; to scale up, run: kubectl chain apply {chain} {flags}")
            } else {
                format!("`{flags}`")
            }
        };
        let mut all = Vec::new();
        if brokers < 4 {
            let why = format!(
                "with fewer than 4 Kafka brokers (found {brokers}), you cannot create a channel while a broker is down, \
                 because its topic needs 3 replicas"
            );
            let how = "channels keep working while their topics are replicated to the new brokers";
            all.push(say(why, grow("--kafkas 4", how)));
        }
        if members < 3 {
            let why = format!(
                "a ZooKeeper ensemble of {members} cannot tolerate a failure: more than half of its servers must be running"
            );
            let how = "each new server syncs all data before it votes";
            all.push(say(why, grow("--zookeepers 3", how)));
        }
        let departed = ensemble::departed(&self.network, at.host);
        if !departed.is_empty() {
            let hosts: Vec<&str> = departed.iter().map(|member| member.host.as_str()).collect();
            let why = format!(
                "the ZooKeeper member list still includes {} after removal, so the quorum size is unchanged",
                hosts.join(", ")
            );
            let hint = format!(
                "to update the member list, run: kubectl chain run {} --chain {chain}",
                work::FORGET
            );
            all.push(say(why, hint));
        }
        Ok(all)
    }

    fn addresses(&self, of_kind: &str, port: &str) -> Result<Vec<String>, Diagnostics> {
        self.network
            .of_kind(of_kind)
            .map(|subject| {
                let (host, number) = self.network.address(subject, port)?;
                Ok(format!("{host}:{number}"))
            })
            .collect()
    }

    fn broker(
        &self,
        at: &CallContext<'_>,
        options: &Options,
        here: &Subject,
    ) -> Result<Rendered, Diagnostics> {
        let (host, number) = self.network.address(here, ports::KAFKA)?;
        // Count only the initial brokers, because they determined the replication factor of existing topics. Once the new brokers have
        // the data, each topic gets more replicas through a per-topic setting.
        let copies = ensemble::initial_count(&self.network, kind::KAFKA).clamp(1, topics::COPIES);
        let config = KafkaConfig {
            id: here.ordinal,
            advertised: format!("{host}:{number}"),
            ensemble: self.addresses(kind::ZOOKEEPER, ports::ZOOKEEPER)?,
            copies,
            max_message_bytes: options.max_message_bytes,
        };
        let log4j = format!("-Dlog4j.configuration=file:{KAFKA_FILES}/{LOG4J}");
        let heap = format!("-Xmx{}", options.kafka_heap);
        let container = json!({
            "name": KAFKA,
            "image": at.image(KAFKA),
            "command": ["/opt/kafka/bin/kafka-server-start.sh", format!("{KAFKA_FILES}/{SERVER_PROPERTIES}")],
            "env": environment(&[
                ("KAFKA_HEAP_OPTS", heap.as_str()),
                ("KAFKA_LOG4J_OPTS", log4j.as_str()),
                // Kafka's start scripts always create this directory.
                ("LOG_DIR", "/tmp"),
                // This replaces the scripts' default, which writes a garbage collection log to `LOG_DIR`.
                ("EXTRA_ARGS", "-name kafkaServer"),
            ]),
            "ports": container_ports(&listeners(kind::KAFKA)),
            "startupProbe": probe(ports::KAFKA, 1, 300),
            "readinessProbe": probe(ports::KAFKA, 5, 3),
        });
        // Give a broker time to hand over its partitions before it stops.
        let builder = RenderedBuilder::new()
            .pod(&json!({"spec": {"terminationGracePeriodSeconds": 60}}))
            .file(SERVER_PROPERTIES, config.text())
            .file(LOG4J, config::LOG4J_TEXT)
            .container(&container)
            .volume(KAFKA, config::KAFKA_VOLUME, KAFKA_DATA, "");
        let builder = file(builder, at, KAFKA, KAFKA_FILES, SERVER_PROPERTIES);
        Ok(file(builder, at, KAFKA, KAFKA_FILES, LOG4J).build())
    }

    fn member(
        &self,
        at: &CallContext<'_>,
        options: &Options,
        here: &Subject,
    ) -> Result<Rendered, Diagnostics> {
        let config = ensemble::config(&self.network, at.host)?;
        let heap = format!("-Xmx{}", options.zookeeper_heap);
        let mut container = json!({
            "name": ZOOKEEPER,
            "image": at.image(ZOOKEEPER),
            "env": environment(&[
                // The entry point writes this ID to the volume, unless the volume already has one.
                ("ZOO_MY_ID", number(here).to_string().as_str()),
                ("ZOO_DATA_DIR", config::ZOOKEEPER_VOLUME),
                ("JVMFLAGS", heap.as_str()),
            ]),
            "ports": container_ports(&listeners(kind::ZOOKEEPER)),
            "resources": requests("50m", "256Mi"),
            "startupProbe": probe(ports::ZOOKEEPER, 1, 300),
            "readinessProbe": probe(ports::ZOOKEEPER, 5, 3),
        });
        let mut builder = RenderedBuilder::new().file(ZOO_CFG, config.text());
        if ensemble::was_added_later(&self.network, at.host, here) {
            let script = format!("{JOIN_FILES}/{JOIN}");
            if let Value::Object(container) = &mut container {
                container.insert("args".to_owned(), json!(["bash", script]));
                container.insert("startupProbe".to_owned(), turn_probe(1, 300));
                container.insert("readinessProbe".to_owned(), turn_probe(5, 3));
            }
            let text = pod_script::include!("join.sh");
            builder = file(builder.file(JOIN, text), at, ZOOKEEPER, JOIN_FILES, JOIN);
        }
        let folder = ensemble::folder(at.host, here);
        let builder = builder.container(&container).volume(
            ZOOKEEPER,
            config::ZOOKEEPER_VOLUME,
            ZOOKEEPER_DATA,
            &folder,
        );
        Ok(file(builder, at, ZOOKEEPER, ZOOKEEPER_FILES, ZOO_CFG).build())
    }
}

fn file(
    builder: RenderedBuilder,
    at: &CallContext<'_>,
    container: &str,
    folder: &str,
    name: &str,
) -> RenderedBuilder {
    let path = format!("{folder}/{name}");
    builder.bind(
        container,
        &path,
        at.own(name),
        Delivery::Mounted,
        Change::Roll,
    )
}

/// Returns a probe that checks only whether the port is open. A member must become ready even without a quorum.
/// Its Service routes only to ready pods, and the members must reach each other to form a quorum.
fn probe(port: &str, period: u32, failures: u32) -> Value {
    json!({
        "tcpSocket": {"port": port},
        "periodSeconds": period,
        "failureThreshold": failures,
        "timeoutSeconds": 5,
    })
}

/// Returns the probe for a member that is added to a running ensemble. The probe also succeeds while the member is waiting to join.
/// This prevents a deadlock: the new member waits for the other members to restart, but the host
/// restarts them only when all pods in the group are ready.
fn turn_probe(period: u32, failures: u32) -> Value {
    let test = "[ -e /tmp/waits ] || exec 3<>/dev/tcp/127.0.0.1/2181";
    json!({
        "exec": {"command": ["bash", "-c", test]},
        "periodSeconds": period,
        "failureThreshold": failures,
        "timeoutSeconds": 5,
    })
}

export_plugin!(KafkaZooKeeper, operate = EnsembleOperation);

#[cfg(test)]
mod tests;
