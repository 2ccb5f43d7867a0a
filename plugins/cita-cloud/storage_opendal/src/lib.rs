//! The `storage_opendal` plugin for CITA-Cloud 6.7. Its tiers are a memory cache, `RocksDB` in the node's folder, and an object store.
//!
//! With an object store, a node keeps its last 90,000 blocks locally and reads older blocks from the store. All nodes of a chain take
//! turns writing to the same location. The store's secret is stored once per chain.

mod cloud;

use chain_plugin_sdk::descriptor::{Descriptor, KeptSpec, Phase, Port};
use chain_plugin_sdk::serde_json::json;
use chain_plugin_sdk::{
    CallContext, Diagnostic, Diagnostics, Plugin, Provisioned, Rendered, Topology, export_plugin,
    schema, warning,
};
use cita_cloud_formats::service::Service;
use cita_cloud_service::CHAIN;
use cita_cloud_service::v6::TAG;
use cita_cloud_service::v6::container::{self, CONFIG_PATH, ServiceContainer};
use cita_cloud_service::v6::facts::{ServiceFacts, log_config, metrics_port};

use crate::cloud::Options;

const SERVICE: Service = Service::Storage;

/// The `config.toml` section for the object store.
const CLOUD_SECTION: &str = "storage_opendal.cloud_storage";

/// An instance of the `storage_opendal` plugin, which handles the host's calls for one chain.
#[derive(Debug)]
pub struct Storage {
    chain: String,
}

fn port() -> Port {
    cita_cloud_service::container::grpc(SERVICE, "storage", "pod", "grpc")
}

impl Plugin for Storage {
    fn descriptor() -> Descriptor {
        let kept = |name: &str, secret: bool| KeptSpec {
            name: name.to_owned(),
            kinds: vec![CHAIN.to_owned()],
            secret,
            ..KeptSpec::default()
        };
        let mut descriptor = Descriptor {
            options: container::options(schema::of::<cloud::Options>()),
            kept: vec![kept(cloud::PASSWORD, true), kept(cloud::KEY_ID, false)],
            ports: vec![port()],
            resources: cita_cloud_service::container::requests("50m", "128Mi"),
            ..container::descriptor(
                SERVICE,
                "storage_opendal",
                "storage: RocksDB in the node's volume, with an optional object store for old blocks",
                "storage_opendal",
            )
        };
        let both = vec![CHAIN.to_owned(), "node".to_owned()];
        descriptor.on.insert(Phase::Provision, both);
        descriptor
    }

    fn open(topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self {
            chain: topology.chain,
        })
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let options = Options::of(at)?;
        if at.call.subject == CHAIN {
            return Ok(Provisioned {
                keep: options.password(at)?,
                facts: "{}".to_owned(),
                notes: exporter_warning(at, &options).into_iter().collect(),
            });
        }
        let section = json!({
            "cloud_storage": options.table(&self.chain),
            "domain": "",
            "enable_metrics": true,
            "exporter": {
                "base_path": options.exporter.clone().unwrap_or_default(),
                "chain_name": self.chain,
            },
            "log_config": log_config(at, SERVICE)?,
            "metrics_port": metrics_port(SERVICE),
            "storage_port": SERVICE.grpc_port(),
        });
        Ok(ServiceFacts::new(SERVICE, "storage_opendal", section).provisioned())
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let options = Options::of(at)?;
        let command = ["storage", "run", "-c", CONFIG_PATH];
        let container = ServiceContainer::new(SERVICE, &command, vec![port()]);
        let Some(place) = options.place(&self.chain) else {
            return Ok(container.rendered(at).build());
        };
        let password = at.own_of(CHAIN, cloud::PASSWORD);
        let rendered = container.insert(CLOUD_SECTION, password).rendered(at);
        Ok(rendered.claim(place).build())
    }
}

/// Returns a warning if the `exporter` option is used with the default image tag. That image is too old to support the option.
fn exporter_warning(at: &CallContext<'_>, options: &Options) -> Option<Diagnostic> {
    let image = at.image(SERVICE.name());
    if options.exporter.is_none() || !image.ends_with(&format!(":{TAG}")) {
        return None;
    }
    let message = format!("{image} cannot export blocks and silently ignores the exporter option");
    let hint = "set `--storage-image` to a v6.7.4 image";
    Some(warning("exporter", "/exporter", message).hint(hint))
}

export_plugin!(Storage);

#[cfg(test)]
mod tests;
