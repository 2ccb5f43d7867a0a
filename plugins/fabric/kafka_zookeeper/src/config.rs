//! Renders the configuration files of Kafka brokers and the `ZooKeeper` ensemble.

use std::fmt::Write as _;

use serde::{Deserialize, Serialize};

/// The default message size limit. 99 MiB exceeds the maximum block size of 98 MiB in Fabric's samples.
pub const MAX_MESSAGE_BYTES: u32 = 99 * 1024 * 1024;

/// The mount path of a broker's volume. The data is in a subdirectory, because a broker refuses to start if its data directory contains
/// anything but partitions, such as `lost+found`.
pub const KAFKA_VOLUME: &str = "/var/kafka";

/// The mount path of a `ZooKeeper` member's volume.
pub const ZOOKEEPER_VOLUME: &str = "/data";

/// The log4j configuration, which logs `INFO` and above to standard output.
pub const LOG4J_TEXT: &str = "log4j.rootLogger=INFO, stdout
log4j.appender.stdout=org.apache.log4j.ConsoleAppender
log4j.appender.stdout.layout=org.apache.log4j.PatternLayout
log4j.appender.stdout.layout.ConversionPattern=[%d] %p %m (%c)%n
";

/// The configuration of a broker.
#[derive(Debug)]
pub struct KafkaConfig {
    /// The `broker.id`, which never changes.
    pub id: u32,
    /// The `host:port` that the broker advertises to orderers and other brokers.
    pub advertised: String,
    /// The `host:port` of each `ZooKeeper` member.
    pub ensemble: Vec<String>,
    /// The default replication factor of topics.
    pub copies: usize,
    /// The maximum message size, in bytes.
    pub max_message_bytes: u32,
}

impl KafkaConfig {
    /// Returns `server.properties`. Orderers read a topic from the beginning, so messages must never expire, and an acknowledged
    /// message must never be lost.
    pub fn text(&self) -> String {
        // A write is acknowledged once all replicas but one have it.
        let in_sync = self.copies.saturating_sub(1).max(1);
        let Self {
            id,
            advertised,
            copies,
            max_message_bytes,
            ..
        } = self;
        let ensemble = self.ensemble.join(",");
        format!(
            "broker.id={id}
listeners=PLAINTEXT://0.0.0.0:9092
advertised.listeners=PLAINTEXT://{advertised}
log.dirs={KAFKA_VOLUME}/logs
zookeeper.connect={ensemble}
zookeeper.connection.timeout.ms=30000
default.replication.factor={copies}
offsets.topic.replication.factor={copies}
min.insync.replicas={in_sync}
unclean.leader.election.enable=false
log.retention.ms=-1
message.max.bytes={max_message_bytes}
replica.fetch.max.bytes={max_message_bytes}
"
        )
    }
}

/// A member of the `ZooKeeper` ensemble.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub struct Member {
    /// The member's ID, starting at one.
    pub id: u32,
    /// The host that the other members connect to.
    pub host: String,
}

/// The number of ticks that a member may take to connect and synchronize.
const INIT_LIMIT: usize = 10;

/// The configuration of the ensemble, which all members share.
#[derive(Debug)]
pub struct ZooKeeperConfig {
    /// The member list.
    pub members: Vec<Member>,
    /// Whether members were added after the ensemble was created. If so, the value of `initLimit` is derived from the number of members.
    /// Other members can then tell which list a server uses, because the `conf` command shows `initLimit` but not the member list.
    pub has_grown: bool,
}

impl ZooKeeperConfig {
    /// Returns the value of `initLimit`.
    pub fn init_limit(&self) -> usize {
        let more = if self.has_grown {
            self.members.len()
        } else {
            0
        };
        INIT_LIMIT.saturating_add(more)
    }

    /// Returns `zoo.cfg`. A member listens on all interfaces, because its own host name resolves to its Service's address, which it
    /// cannot bind.
    pub fn text(&self) -> String {
        let init_limit = self.init_limit();
        let mut text = format!(
            "tickTime=2000
initLimit={init_limit}
syncLimit=5
dataDir={ZOOKEEPER_VOLUME}
clientPort=2181
autopurge.snapRetainCount=3
autopurge.purgeInterval=1
quorumListenOnAllIPs=true
"
        );
        for Member { id, host } in &self.members {
            let _ = writeln!(text, "server.{id}={host}:2888:3888");
        }
        text
    }
}
