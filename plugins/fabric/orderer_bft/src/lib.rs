//! Orderers that use `SmartBFT` consensus, which works while fewer than a third of them are faulty or malicious.
//!
//! A channel identifies each consenter by its signing identity and its TLS certificate. Every block is signed by a quorum of
//! consenters.

mod settings;

use chain_plugin_sdk::descriptor::Descriptor;
use chain_plugin_sdk::{
    CallContext, Diagnostic, Diagnostics, Plugin, Provisioned, Rendered, Topology, export_plugin,
    warning,
};
use fabric_orderer::{Log, Pod, descriptor, options, pod};
use fabric_service::descriptor::disk;
use fabric_service::{Network, Release, facts, facts::Ordering, kind};
use settings::Options;

/// The releases that support BFT.
const SERIES: [Release; 1] = [Release::V3_1];
/// The volume for the write-ahead log. BFT needs no snapshots, because the newest block holds the consensus state.
const LOG: Log = Log {
    volume: "bft",
    path: "/var/hyperledger/smartbft",
    snapshots: false,
};

/// Warns if there are fewer than four orderers, which cannot tolerate any failure.
fn orderer_count_warning(orderers: usize) -> Option<Diagnostic> {
    if orderers == 0 || orderers >= 4 {
        return None;
    }
    let plural = if orderers == 1 { "" } else { "s" };
    let why = format!(
        "{orderers} BFT orderer{plural} cannot tolerate any failure: at least 4 are needed to tolerate one"
    );
    Some(warning("orderers", "", why).hint("use 4 orderers, or 7 to tolerate two failures"))
}

/// The plugin that runs BFT orderers.
#[derive(Debug)]
pub struct Bft {
    network: Network,
}

impl Plugin for Bft {
    fn descriptor() -> Descriptor {
        let mut all = descriptor::descriptor(
            "orderer_bft",
            "orderers: SmartBFT, which works while fewer than a third of the orderers are faulty or malicious",
            &SERIES,
            options::for_new_channels::<Options>(),
        );
        all.volumes.push(disk(LOG.volume, "2Gi", kind::ORDERER));
        all
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self {
            network: Network::new(topology)?,
        })
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let options: Options = at.options()?;
        options.check()?;
        let ordering = Ordering {
            kind: "BFT".to_owned(),
            settings: options.settings(),
            consenters: true,
        };
        Ok(Provisioned {
            notes: orderer_count_warning(pod::count(&self.network))
                .into_iter()
                .collect(),
            ..facts::provisioned(&ordering)
        })
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let pod = Pod {
            series: &SERIES,
            log: Some(LOG),
            cluster: true,
            ..Pod::default()
        };
        Ok(pod.render(&self.network, at)?.build())
    }
}

export_plugin!(Bft);

#[cfg(test)]
mod tests;
