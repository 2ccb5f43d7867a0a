//! Code shared by the plugins of the `fabric` stack.
//!
//! A subject is one part of a network, such as an organization, an orderer, a peer, a user or a chaincode pod. A role is the job of a
//! plugin, such as running peers. This crate does not depend on which plugin implements a role.
//!
//! Plugins exchange data as [`facts`]. [`network`] looks up subjects, and [`extra`] holds the Fabric settings of each subject.

pub mod checkpoint;
pub mod container;
pub mod descriptor;
pub mod extra;
pub mod facts;
pub mod image;
pub mod lifecycle;
pub mod network;
pub mod release;

#[cfg(any(test, feature = "test"))]
pub mod fixture;

pub use network::Network;
pub use plugin_pods::{CHAIN, fault, istio, linkerd, names, operation};
pub use release::Release;

/// The name of the stack.
pub const STACK: &str = "fabric";

/// The names of the plugin roles. A role is a job in a Fabric network, such as running peers. One plugin implements each role.
pub mod role {
    /// The role of the stack plugin, which defines the network as a whole. Other plugins refer to the stack plugin by this name.
    pub const STACK: &str = "stack";
    /// Creates all CAs, certificates and keys.
    pub const MSP: &str = "msp";
    /// Runs a CA server that issues identities while the network is running.
    pub const CA: &str = "ca";
    /// Orders transactions into blocks.
    pub const ORDERER: &str = "orderer";
    /// Runs the Kafka brokers for orderers that use Kafka.
    pub const KAFKA: &str = "kafka";
    /// Provides a peer's state database.
    pub const STATE_DB: &str = "state-db";
    /// Endorses transactions and commits blocks.
    pub const PEER: &str = "peer";
    /// Runs chaincode.
    pub const CHAINCODE: &str = "chaincode";
    /// Runs a pod with Fabric's command-line tools.
    pub const CLI: &str = "cli";
}

/// The kinds of subjects. A subject is one part of a network, such as an organization, a node or a channel.
///
/// Every subject except the chain has a parent. Organizations, channels, Kafka brokers and `ZooKeeper` servers belong to the chain.
/// Orderers, peers, users, chaincode servers, CA servers and Docker daemons belong to their organization. A `cli` pod belongs to the user
/// whose identity it uses. A chaincode belongs to its channel.
pub mod kind {
    /// An organization, such as `org/org1`. Everything that the organization owns is in the organization's namespace.
    pub const ORG: &str = "org";
    /// An orderer: `orderer/orderer0.org`.
    pub const ORDERER: &str = "orderer";
    /// A peer: `peer/peer0.org1`.
    pub const PEER: &str = "peer";
    /// A person or an application: `user/Admin@org1`.
    pub const USER: &str = "user";
    /// A channel: `channel/mychannel`.
    pub const CHANNEL: &str = "channel";
    /// A chaincode in a channel: `chaincode/basic`.
    pub const CHAINCODE: &str = "chaincode";
    /// The chaincode server pod of one organization, such as `server/basic.org1`. A replica of the server, such as
    /// `server/basic--2.org1`, is a child subject of the server.
    pub const SERVER: &str = "server";
    /// An organization's CA server: `ca/ca.org1`.
    pub const CA: &str = "ca";
    /// An organization's command-line pod, such as `cli/cli.org1`. The pod is modeled as a child of a user, such as `user/Admin@org1`,
    /// because it needs that user's private keys. A pod can receive only its own keys and the keys of its ancestors.
    pub const CLI: &str = "cli";
    /// A Kafka broker: `kafka/kafka0`.
    pub const KAFKA: &str = "kafka";
    /// A `ZooKeeper` server for the Kafka brokers: `zookeeper/zookeeper0`.
    pub const ZOOKEEPER: &str = "zookeeper";
    /// The `ZooKeeper` port that followers connect to.
    pub const ZOOKEEPER_QUORUM: &str = "zookeeper-peers";
    /// The `ZooKeeper` port for leader election.
    pub const ZOOKEEPER_ELECTION: &str = "zookeeper-elect";
    /// A Docker daemon for one organization's chaincode: `docker/docker.org1`.
    pub const DOCKER: &str = "docker";
}

/// Port names, which are unique within the stack.
pub mod port {
    /// An orderer's gRPC port, for clients, peers and other orderers.
    pub const ORDERER: &str = "orderer";
    /// An orderer's channel participation API, which listens on the pod's loopback interface.
    pub const ADMIN: &str = "admin";
    /// An orderer's port for health checks and metrics.
    pub const ORDERER_OPS: &str = "orderer-ops";
    /// A peer's gRPC port.
    pub const PEER: &str = "peer";
    /// A peer's port for health checks and metrics.
    pub const PEER_OPS: &str = "peer-ops";
    /// The port on which a peer accepts connections from chaincode. The port is used when a Docker daemon or an external builder starts the
    /// chaincode. A peer does not have this port if chaincode runs as a service, because the peer then connects to the chaincode.
    pub const PEER_CHAINCODE: &str = "peer-chaincode";
    /// The port of a chaincode server.
    pub const CHAINCODE: &str = "chaincode";
    /// A CA server's port.
    pub const CA: &str = "ca";
    /// The `CouchDB` port.
    pub const COUCHDB: &str = "couchdb";
    /// A Kafka broker's port.
    pub const KAFKA: &str = "kafka";
    /// The `ZooKeeper` port for clients. The names of the other `ZooKeeper` ports must start with this name, because the stack plugin
    /// recognizes them by that prefix.
    pub const ZOOKEEPER: &str = "zookeeper";
    /// The `ZooKeeper` port that followers connect to.
    pub const ZOOKEEPER_QUORUM: &str = "zookeeper-peers";
    /// The `ZooKeeper` port for leader election.
    pub const ZOOKEEPER_ELECTION: &str = "zookeeper-elect";
    /// A Docker daemon's port.
    pub const DOCKER: &str = "docker";
}

/// The names of the certificates, private keys and files that the plugins store or generate. Most come from the plugin with the `msp` role.
/// [`container`] defines where they are mounted in a container.
pub mod item {
    /// An organization's CA certificate, as PEM.
    pub const CA_CERT: &str = "ca-cert";
    /// The name prefix of an organization's intermediate CA certificates, which are numbered from the root down.
    pub const INTERMEDIATES: &str = "intermediates/";
    /// The private key of an organization's CA. Secret.
    pub const CA_KEY: &str = "ca-key";
    /// An organization's TLS CA certificate, as PEM.
    pub const TLS_CA_CERT: &str = "tlsca-cert";
    /// The private key of an organization's TLS CA. Secret.
    pub const TLS_CA_KEY: &str = "tlsca-key";
    /// The stored file that holds both the old and the new CA certificate while the CA is being replaced. The file is blank afterward.
    /// Renewing the CA certificate also updates this file.
    pub const TRUSTED_CAS: &str = "trusted-cas";
    /// The stored file that holds both the old and the new TLS CA certificate while the TLS CA is being replaced. It works like
    /// [`TRUSTED_CAS`].
    pub const TRUSTED_TLS_CAS: &str = "trusted-tlscas";
    /// The signing certificate of an orderer, a peer or a user, as PEM.
    pub const CERT: &str = "cert";
    /// The signing key of an orderer, a peer or a user, as PEM. Secret.
    pub const KEY: &str = "key";
    /// The TLS certificate of an orderer, a peer or a user, as PEM.
    pub const TLS_CERT: &str = "tls-cert";
    /// The TLS key of an orderer, a peer or a user, as PEM. Secret.
    pub const TLS_KEY: &str = "tls-key";
    /// The user name of a CA server's first administrator. The plugin with the `ca` role stores this name.
    pub const CA_ADMIN: &str = "admin";
    /// The password of a CA server's first administrator. The plugin with the `ca` role stores it as a secret.
    pub const CA_PASSWORD: &str = "password";
    /// An organization's `NodeOUs` configuration file. The plugin with the `msp` role generates it.
    pub const NODE_OUS: &str = "config.yaml";
    /// An organization's certificate revocation list, as PEM. The stack renders it if the `revocationLists` option is set.
    pub const REVOKED: &str = "crl.pem";
    /// The genesis block of the system channel. The stack generates it for releases that have a system channel.
    pub const GENESIS: &str = "genesis.block";
    /// The genesis block of a channel. The stack generates it.
    pub const BLOCK: &str = "channel.block";
    /// A stored flag which means that another tool created the channel. For such a channel, the stored [`BLOCK`] may be any config block,
    /// not only the genesis block.
    pub const IMPORTED: &str = "imported";
}

/// The names of the things that the `rotate` command can replace, such as a node's keys or an organization's CA.
pub mod rotated {
    /// The signing key and the TLS key of a node or user.
    pub const IDENTITY: &str = "identity";
    /// An organization's signing CA.
    pub const CA: &str = "ca";
    /// An organization's TLS CA.
    pub const TLS_CA: &str = "tls-ca";
    /// The certificates of the signing CA and the TLS CA. Only the certificates are replaced, and the private keys stay the same.
    pub const CA_CERTIFICATES: &str = "ca-certificates";
}
