//! `executor_evm` for release 6.7, which reads its port and other settings from `config.toml`.

use chain_plugin_sdk::descriptor::{Descriptor, Need, Phase};
use chain_plugin_sdk::serde_json::json;
use chain_plugin_sdk::{CallContext, Diagnostics, Plugin, Provisioned, Rendered, Topology};
use cita_cloud_service::Nodes;
use cita_cloud_service::v6::container::{self, CONFIG_PATH, ServiceContainer};
use cita_cloud_service::v6::crypto;
use cita_cloud_service::v6::facts::{ServiceFacts, log_config, metrics_port};

use crate::{SERVICE, port};

/// The plugin's implementation for release 6.7.
#[derive(Debug)]
pub struct Executor {
    /// The ID of the first node. Chain-wide warnings are reported only for this node.
    first: Option<String>,
}

impl Plugin for Executor {
    fn descriptor() -> Descriptor {
        Descriptor {
            needs: vec![Need {
                phase: Phase::Render,
                role: crypto::ROLE.to_owned(),
                from: Phase::Provision,
                kind: Some("node".to_owned()),
                optional: false,
            }],
            ..container::descriptor(SERVICE, "executor_evm", "", "executor_evm")
        }
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        let first = Nodes::new(topology)
            .own()
            .next()
            .map(|node| node.id.clone());
        Ok(Self { first })
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let section = json!({
            "domain": "",
            "enable_metrics": true,
            "executor_port": SERVICE.grpc_port(),
            "log_config": log_config(at, SERVICE)?,
            "metrics_port": metrics_port(SERVICE),
        });
        Ok(ServiceFacts::new(SERVICE, "executor_evm", section).provisioned())
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let command = ["executor", "run", "-c", CONFIG_PATH];
        let container = ServiceContainer::new(SERVICE, &command, vec![port()]);
        let mut rendered = container.rendered(at).build();
        if self.first.as_ref() == Some(&at.call.subject) {
            // Warn if an `eth` chain uses the published executor image, which is built for `sm`. The executor hashes each block header
            // itself, and exits if the controller's hash differs.
            let features = "secp256k1,sha3hash,hashlib-keccak";
            rendered
                .notes
                .extend(crypto::image_warning(at, "executor_evm", features));
        }
        Ok(rendered)
    }
}
