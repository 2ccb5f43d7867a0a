//! Renders the pod of an orderer.

use std::collections::BTreeSet;

use chain_plugin_sdk::{CallContext, Change, Delivery, Diagnostics, RenderedBuilder, reference};
use fabric_service::container::{self, IDENTITY, environment, probe};
use fabric_service::facts::{self, OrgIdentity};
use fabric_service::{
    CHAIN, Network, Release, checkpoint, extra, item, kind, lifecycle, port as ports, role,
};
use serde_json::json;

use crate::descriptor::listeners;
use crate::options::PodOptions;
use crate::{CONTAINER, LEDGER};

/// The mount path of the ledger volume. The orderer creates the subdirectories.
const DATA: &str = "/var/hyperledger/production";
/// The port of health checks and metrics.
const OPS_PORT: &str = "8443";
/// The path of the system channel's genesis block, in releases that have a system channel.
const GENESIS: &str = "/etc/hyperledger/genesis/genesis.block";
/// The name of the file that holds additional trusted TLS CA certificates. [`changed_roots`] returns its content.
const ROOTS: &str = "orderer-roots.pem";
const ROOTS_PATH: &str = "/etc/hyperledger/orderers/roots.pem";

/// The volume for the write-ahead log of a consensus protocol. The log is separate from the ledger volume, because the log grows with the
/// number of channels, whereas the ledger grows over time.
#[derive(Debug, Clone, Copy)]
pub struct Log {
    /// The name of the volume. Do not mount it inside the ledger volume, because the container runtime would create the intermediate
    /// directories as root.
    pub volume: &'static str,
    /// The mount path.
    pub path: &'static str,
    /// Whether the volume also stores snapshots.
    pub snapshots: bool,
}

/// The pod settings that differ between orderer plugins.
#[derive(Debug, Default)]
pub struct Pod<'a> {
    /// The releases that the plugin supports.
    pub series: &'a [Release],
    /// The volume for the consensus log, if the protocol needs one.
    pub log: Option<Log>,
    /// Whether orderers connect to each other. If they do, Fabric 1.4 needs an explicitly configured TLS client certificate. Later
    /// releases use the server certificate as the client certificate.
    pub cluster: bool,
    /// Whether an orderer delays its shutdown while other consenters are down. This works only with Raft, because only Raft reports which
    /// consenters are active.
    pub waits_for_consenters: bool,
    /// The HTTP path for probes. Defaults to `/healthz`.
    pub probe_path: Option<&'static str>,
    /// Additional environment variables.
    pub variables: Vec<(String, String)>,
}

impl Pod<'_> {
    /// Generates the pod of one orderer. The call context specifies which orderer.
    pub fn render(
        &self,
        network: &Network,
        at: &CallContext<'_>,
    ) -> Result<RenderedBuilder, Diagnostics> {
        let PodOptions { logging } = at.options()?;
        let orderer = network.subject(&at.call.subject)?;
        let org = network.parent(orderer)?;
        let identity: OrgIdentity = at.fact(&org.id, role::MSP)?;
        let release = network.release;
        let reached: Vec<_> = listeners(self.series)
            .into_iter()
            .filter(|port| port.reach != "pod")
            .collect();
        let probe_path = self.probe_path.unwrap_or("/healthz");
        let startup = if release > Release::V1_4 {
            lifecycle::startup_probe(OPS_PORT, &format!("{DATA}/orderer/chains"), None)
        } else {
            probe(probe_path, ports::ORDERER_OPS, 1, 300)
        };
        let mut variables = self.environment(release, &identity.msp_id, logging);
        let roots = if self.cluster {
            changed_roots(network, at)?
        } else {
            String::new()
        };
        if !roots.is_empty() {
            let name = "ORDERER_GENERAL_CLUSTER_ROOTCAS".to_owned();
            variables.push((name, format!("[{ROOTS_PATH}]")));
        }
        let mut grace_seconds = 30;
        let mut own = json!({
            "name": CONTAINER,
            "image": at.image(CONTAINER),
            "env": environment(&variables),
            "ports": container::ports(&reached),
            "startupProbe": startup,
            "readinessProbe": probe(probe_path, ports::ORDERER_OPS, 5, 3),
            "securityContext": {"readOnlyRootFilesystem": true},
        });
        if release > Release::V1_4 {
            container::linger_after_stop(&mut own, "exec orderer start");
            if let Some(own) = own.as_object_mut().filter(|_| self.waits_for_consenters) {
                let hook = lifecycle::wait_for_consenters(OPS_PORT);
                own.insert("lifecycle".to_owned(), json!({"preStop": hook}));
                grace_seconds += lifecycle::STOP_SECONDS;
            }
        } else if let Some(own) = own.as_object_mut() {
            // For Fabric 1.4, keep the `preStop` hook that earlier versions of this plugin rendered, so that existing pods do not change.
            own.insert(
                "lifecycle".to_owned(),
                json!({"preStop": {"sleep": {"seconds": 6}}}),
            );
        }
        let builder = RenderedBuilder::new()
            .pod(&json!({"spec": {"terminationGracePeriodSeconds": grace_seconds}}))
            .container(&own)
            .volume(CONTAINER, DATA, LEDGER, "");
        let mut builder = checkpoint::declare(builder, release, LEDGER, &checkpoint::ledger());
        if let Some(log) = self.log {
            builder = builder.volume(CONTAINER, log.path, log.volume, "");
            builder =
                checkpoint::declare(builder, release, log.volume, &checkpoint::consensus_log());
        }
        if !roots.is_empty() {
            let (file, path) = (at.own(ROOTS), ROOTS_PATH);
            builder = builder.file(ROOTS, roots);
            builder = builder.bind(CONTAINER, path, file, Delivery::Mounted, Change::Roll);
        }
        let builder = if release.system_channel() {
            let block = reference(role::STACK, CHAIN, item::GENESIS);
            builder.bind(CONTAINER, GENESIS, block, Delivery::Mounted, Change::Roll)
        } else {
            builder
        };
        let administrators = if identity.node_ous {
            Vec::new()
        } else {
            extra::administrators(network, &org.id)?
        };
        Ok(container::identity(
            builder,
            CONTAINER,
            &orderer.id,
            &org.id,
            &identity,
            &administrators,
        ))
    }

    fn environment(
        &self,
        release: Release,
        msp_id: &str,
        logging: Option<String>,
    ) -> Vec<(String, String)> {
        let logging = logging.unwrap_or_else(|| {
            // From Fabric 3.1 on, log only errors from gRPC. Otherwise, the orderer would log every connection.
            let quiet = release >= Release::V3_1;
            if quiet { "info:grpc=error" } else { "info" }.to_owned()
        });
        let tls = |file: &str| format!("{IDENTITY}/tls/{file}");
        let mut all: Vec<(String, String)> = Vec::new();
        let mut set = |name: &str, value: String| all.push((name.to_owned(), value));
        set("FABRIC_LOGGING_SPEC", logging);
        set("ORDERER_GENERAL_LISTENADDRESS", "0.0.0.0".to_owned());
        set("ORDERER_GENERAL_LISTENPORT", "7050".to_owned());
        set("ORDERER_GENERAL_LOCALMSPID", msp_id.to_owned());
        set("ORDERER_GENERAL_LOCALMSPDIR", format!("{IDENTITY}/msp"));
        set("ORDERER_GENERAL_TLS_ENABLED", "true".to_owned());
        set("ORDERER_GENERAL_TLS_CERTIFICATE", tls("server.crt"));
        set("ORDERER_GENERAL_TLS_PRIVATEKEY", tls("server.key"));
        set(
            "ORDERER_GENERAL_TLS_ROOTCAS",
            format!("[{}]", tls("ca.crt")),
        );
        if release.system_channel() {
            set("ORDERER_GENERAL_GENESISMETHOD", "file".to_owned());
            set("ORDERER_GENERAL_GENESISFILE", GENESIS.to_owned());
            if self.cluster {
                set(
                    "ORDERER_GENERAL_CLUSTER_CLIENTCERTIFICATE",
                    tls("server.crt"),
                );
                set(
                    "ORDERER_GENERAL_CLUSTER_CLIENTPRIVATEKEY",
                    tls("server.key"),
                );
            }
        } else {
            if release < Release::V3_1 {
                set("ORDERER_GENERAL_BOOTSTRAPMETHOD", "none".to_owned());
                set("ORDERER_CHANNELPARTICIPATION_ENABLED", "true".to_owned());
            }
            // Allow clients to send a keepalive ping every 5 seconds, because peers send one every 10 seconds.
            set(
                "ORDERER_GENERAL_KEEPALIVE_SERVERMININTERVAL",
                "5s".to_owned(),
            );
            set("ORDERER_ADMIN_LISTENADDRESS", "127.0.0.1:9443".to_owned());
            set("ORDERER_ADMIN_TLS_ENABLED", "false".to_owned());
        }
        set(
            "ORDERER_OPERATIONS_LISTENADDRESS",
            format!("0.0.0.0:{OPS_PORT}"),
        );
        set("ORDERER_METRICS_PROVIDER", "prometheus".to_owned());
        set("ORDERER_FILELEDGER_LOCATION", format!("{DATA}/orderer"));
        if let Some(log) = self.log {
            set("ORDERER_CONSENSUS_WALDIR", format!("{}/wal", log.path));
            if log.snapshots {
                set(
                    "ORDERER_CONSENSUS_SNAPDIR",
                    format!("{}/snapshot", log.path),
                );
            }
        }
        if self.cluster && release > Release::V1_4 {
            // Set the cluster RPC timeout just above the duration of a Raft election, which is up to 10 seconds by default. While the
            // leader is down, a follower holds a transaction until this timeout expires. The Gateway then tries the next orderer, which
            // already knows the new leader.
            set("ORDERER_GENERAL_CLUSTER_RPCTIMEOUT", "11s".to_owned());
        }
        if self.cluster && release >= Release::V3_1 {
            // Limit the delay between reconnection attempts. The leader must reach a restarted orderer before that orderer starts an
            // election. Fabric 2.5 has no such setting.
            set("ORDERER_GENERAL_BACKOFF_MAXDELAY", "1s".to_owned());
        }
        all.extend(self.variables.iter().cloned());
        all
    }
}

/// Returns extra TLS CA certificates for orderers to trust. They come from each ordering organization that has renewed or replaced its TLS
/// CA.
///
/// Normally, orderers trust only the CAs in a channel's config. If such a CA has expired, orderers need the extra certificates to commit
/// the config update that replaces the CA. They also need them to fetch the blocks from before that update.
fn changed_roots(network: &Network, at: &CallContext<'_>) -> Result<String, Diagnostics> {
    let orgs = network
        .of_kind(kind::ORDERER)
        .filter_map(|orderer| orderer.parent.as_ref());
    let mut roots = String::new();
    for org in orgs.collect::<BTreeSet<_>>() {
        let identity: Option<OrgIdentity> = facts::optional(at, org, role::MSP)?;
        let changed = identity.filter(|identity| identity.trusted_tls_cas.is_some());
        roots.extend(changed.map(|identity| identity.tls_roots()));
    }
    Ok(roots)
}

/// Returns the total number of orderers, including those that other parties run. Returns 0 if other parties run all orderers, because the
/// local user then cannot change the number.
pub fn count(network: &Network) -> usize {
    if network
        .of_kind(kind::ORDERER)
        .all(|orderer| orderer.foreign)
    {
        return 0;
    }
    network.of_kind(kind::ORDERER).count()
}
