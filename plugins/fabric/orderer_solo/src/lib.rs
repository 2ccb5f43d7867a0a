//! A single orderer without consensus, for testing. Only Fabric 1.4 supports it.

use std::collections::BTreeMap;

use chain_plugin_sdk::descriptor::Descriptor;
use chain_plugin_sdk::{
    CallContext, Diagnostics, Plugin, Provisioned, Rendered, Topology, export_plugin,
};
use fabric_orderer::{Pod, descriptor, pod};
use fabric_service::fault::refuse_with;
use fabric_service::{Network, Release, facts, facts::Ordering};
use serde_json::json;

/// The releases that support solo orderers.
const SERIES: [Release; 1] = [Release::V1_4];

/// The plugin that runs a solo orderer.
#[derive(Debug)]
pub struct Solo {
    network: Network,
}

impl Plugin for Solo {
    fn descriptor() -> Descriptor {
        descriptor::descriptor(
            "orderer_solo",
            "orderer: solo (legacy), a single orderer for testing",
            &SERIES,
            json!({}),
        )
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self {
            network: Network::new(topology)?,
        })
    }

    fn provision(&self, _at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let orderers = pod::count(&self.network);
        if orderers > 1 {
            let message = format!(
                "solo supports only one orderer, found {orderers} orderers: each would create its own blocks"
            );
            let hint = "use one orderer, or `--orderer orderer_raft`";
            return Err(refuse_with("orderers", "", message, hint));
        }
        Ok(facts::provisioned(&Ordering {
            kind: "solo".to_owned(),
            settings: BTreeMap::new(),
            consenters: false,
        }))
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let pod = Pod {
            series: &SERIES,
            ..Pod::default()
        };
        Ok(pod.render(&self.network, at)?.build())
    }
}

export_plugin!(Solo);

#[cfg(test)]
mod tests;
