//! The environment variables of a peer.

use chain_plugin_sdk::{Diagnostics, Subject};
use fabric_identity::certificate::Certificate;
use fabric_service::container::IDENTITY;
use fabric_service::facts::StateDatabase;
use fabric_service::{Network, Release, extra, kind, port};

use crate::DATA;
use crate::chaincode::ChaincodeRuntime;
use crate::options::Options;

/// The longest pause between a peer's attempts to reconnect to the orderers.
/// Fabric's default is one hour, and each pause is 20% longer than the previous pause.
/// With that default, a peer could reconnect late after an outage, by almost half of the outage's duration.
const LONGEST_RECONNECT_PAUSE: &str = "5s";

/// The pause between a peer's attempts to dial the peers that gossip considers dead.
/// A peer forgets the old certificate of another peer only when it dials that peer, and each such dial replaces a working connection.
/// Peers exchange their dead members every 4 seconds. With Fabric's default of 25 seconds, they learn an old certificate from each other
/// faster than they forget it, so gossip keeps disconnecting after a renewal.
const GOSSIP_RECONNECT_PAUSE: &str = "1s";

/// How often a new peer dials an unreachable anchor peer. With the dial timeout of 3 seconds, that takes about an hour, as in Fabric.
const GOSSIP_CONNECTION_ATTEMPTS: &str = "900";

/// The inputs from which a peer's environment is built.
#[derive(Debug)]
pub struct Environment<'a> {
    /// The network that the peer belongs to.
    pub network: &'a Network,
    /// The peer's subject.
    pub peer: &'a Subject,
    /// The peer's organization.
    pub org: &'a Subject,
    /// The organization's MSP ID.
    pub msp_id: &'a str,
    /// The peer's TLS certificate in PEM format, if known.
    pub tls_certificate: Option<&'a str>,
    /// The state database, or `None` for the embedded `LevelDB`.
    pub state: Option<&'a StateDatabase>,
    /// How chaincode runs.
    pub runtime: &'a ChaincodeRuntime,
    /// The user's options.
    pub options: &'a Options,
    /// Whether this chain configures all orderers of its channels. See [`owns_all_orderers`].
    pub owns_all_orderers: bool,
    /// Whether other tools manage some nodes. See [`has_imported_channel`].
    pub has_imported_channel: bool,
}

/// The environment variables that the user may override with the `env` option.
pub const PRESETS: [&str; 8] = [
    "PEER_DELIVERYCLIENT_RECONNECTBACKOFFTHRESHOLD",
    "PEER_GOSSIP_MAXCONNECTIONATTEMPTS",
    "PEER_GOSSIP_MEMBERSHIPTRACKERINTERVAL",
    "PEER_GOSSIP_RECONNECTINTERVAL",
    "PEER_KEEPALIVE_CLIENT_TIMEOUT",
    "PEER_KEEPALIVE_DELIVERYCLIENT_INTERVAL",
    "PEER_KEEPALIVE_DELIVERYCLIENT_TIMEOUT",
    "PEER_KEEPALIVE_MININTERVAL",
];

/// Whether this chain configures all orderers of its channels.
/// Only then may peers send frequent keepalives: by default, an orderer disconnects a peer that sends more than one per minute.
pub fn owns_all_orderers(network: &Network) -> bool {
    !network
        .of_kind(kind::ORDERER)
        .any(|orderer| orderer.foreign)
        && !has_imported_channel(network)
}

/// Whether other tools manage some nodes of a channel. Those nodes probably have Fabric's default settings.
pub fn has_imported_channel(network: &Network) -> bool {
    network.of_kind(kind::CHANNEL).any(|channel| {
        extra::of::<extra::Channel>(channel).is_ok_and(|about| about.block.is_some())
    })
}

impl Environment<'_> {
    /// Returns all variables, in the order in which they are rendered.
    pub fn all(&self) -> Result<Vec<(String, String)>, Diagnostics> {
        let host = extra::of::<extra::Node>(self.peer)?.host;
        let address = format!("{host}:7051");
        let tls = |file: &str| format!("{IDENTITY}/tls/{file}");
        let mut all: Vec<(String, String)> = Vec::new();
        let mut set = |name: &str, value: String| all.push((name.to_owned(), value));
        let logging = self.options.logging.as_deref().unwrap_or("info");
        set("FABRIC_LOGGING_SPEC", logging.to_owned());
        set("CORE_PEER_ID", host);
        set("CORE_PEER_LOCALMSPID", self.msp_id.to_owned());
        set("CORE_PEER_MSPCONFIGPATH", format!("{IDENTITY}/msp"));
        set("CORE_PEER_ADDRESS", address.clone());
        set("CORE_PEER_LISTENADDRESS", "0.0.0.0:7051".to_owned());
        let sibling = self.sibling().map(|(host, port)| format!("{host}:{port}"));
        set(
            "CORE_PEER_GOSSIP_BOOTSTRAP",
            sibling.unwrap_or_else(|| address.clone()),
        );
        // Peers of other organizations, and clients that use discovery, connect to this address.
        let known = Network::outside(self.peer, port::PEER)
            .filter(|(host, _)| self.is_certified(host))
            .map_or(address, |(host, number)| format!("{host}:{number}"));
        set("CORE_PEER_GOSSIP_EXTERNALENDPOINT", known);
        // Update the membership metric every second instead of every five seconds, because health checks wait for it.
        set(
            "CORE_PEER_GOSSIP_MEMBERSHIPTRACKERINTERVAL",
            "1s".to_owned(),
        );
        // Peers with Fabric's default keep passing on old certificates. Beside them, a shorter pause only replaces more connections.
        if !self.has_imported_channel {
            set(
                "CORE_PEER_GOSSIP_RECONNECTINTERVAL",
                GOSSIP_RECONNECT_PAUSE.to_owned(),
            );
            set(
                "CORE_PEER_GOSSIP_MAXCONNECTIONATTEMPTS",
                GOSSIP_CONNECTION_ATTEMPTS.to_owned(),
            );
        }
        set(
            "CORE_PEER_DELIVERYCLIENT_RECONNECTBACKOFFTHRESHOLD",
            LONGEST_RECONNECT_PAUSE.to_owned(),
        );
        set("CORE_PEER_TLS_ENABLED", "true".to_owned());
        set("CORE_PEER_TLS_CERT_FILE", tls("server.crt"));
        set("CORE_PEER_TLS_KEY_FILE", tls("server.key"));
        set("CORE_PEER_TLS_ROOTCERT_FILE", tls("ca.crt"));
        set("CORE_PEER_FILESYSTEMPATH", DATA.to_owned());
        if self.network.release > Release::V1_4 {
            set("CORE_LEDGER_SNAPSHOTS_ROOTDIR", format!("{DATA}/snapshots"));
            // Shorten the keepalive times. A Kubernetes node that loses power closes no connection, and by default a peer then gets no
            // blocks for 80 seconds.
            set("CORE_PEER_KEEPALIVE_MININTERVAL", "5s".to_owned());
            set("CORE_PEER_KEEPALIVE_CLIENT_TIMEOUT", "10s".to_owned());
            set(
                "CORE_PEER_KEEPALIVE_DELIVERYCLIENT_TIMEOUT",
                "10s".to_owned(),
            );
            if self.owns_all_orderers {
                set(
                    "CORE_PEER_KEEPALIVE_DELIVERYCLIENT_INTERVAL",
                    "10s".to_owned(),
                );
            }
        }
        set("CORE_OPERATIONS_LISTENADDRESS", "0.0.0.0:9443".to_owned());
        set("CORE_METRICS_PROVIDER", "prometheus".to_owned());
        if let Some(state) = self.state {
            set("CORE_LEDGER_STATE_STATEDATABASE", state.kind.clone());
            if let Some(address) = &state.address {
                set(
                    "CORE_LEDGER_STATE_COUCHDBCONFIG_COUCHDBADDRESS",
                    address.clone(),
                );
            }
            if let Some(user) = &state.user {
                set("CORE_LEDGER_STATE_COUCHDBCONFIG_USERNAME", user.clone());
            }
        }
        all.extend(self.runtime.variables());
        if self.runtime.uses_docker() {
            let images = self.options.images();
            all.extend(images.map(|(name, image)| (name.to_owned(), image.clone())));
        }
        Ok(all)
    }

    /// Returns whether the peer's certificate covers `host`. A host that was added to the spec later must wait for `cert-renew`,
    /// because TLS connections to it would fail until then.
    fn is_certified(&self, host: &str) -> bool {
        let certificate = self.tls_certificate.map(Certificate::parse_pem);
        certificate.is_none_or(|parsed| parsed.is_ok_and(|certificate| certificate.covers(host)))
    }

    /// The host and port of another peer of the organization, preferably in the same cluster.
    pub fn sibling(&self) -> Option<(String, u16)> {
        let others = || {
            self.network
                .children(&self.org.id, kind::PEER)
                .filter(|peer| peer.id != self.peer.id)
        };
        let near = others().filter(|peer| !peer.foreign && peer.cluster == self.peer.cluster);
        near.chain(others())
            .find_map(|peer| self.network.address(peer, port::PEER).ok())
    }
}
