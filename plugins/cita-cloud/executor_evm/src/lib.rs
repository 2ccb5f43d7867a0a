//! The `executor_evm` plugin for CITA-Cloud v4.0.0. The EVM stores its state in `data/` in the node's folder.
//!
//! No v4.0.0 image exists. The first tag is v5.0.0, and the April 2021 build was published only as `latest`. Both builds take the same
//! command, ignore `-p`, and listen on 0.0.0.0:50002. They differ in logging: v5.0.0 reads `executor-log4rs.yaml`, while the older
//! build writes to `logs/citacloud-executor.log` unless it gets `--stdout`.

mod current;

use chain_plugin_sdk::descriptor::{Descriptor, Port};
use chain_plugin_sdk::schema::{self, JsonSchema, schemars};
use chain_plugin_sdk::{
    CallContext, Change, Delivery, Diagnostics, Plugin, Provisioned, Rendered, Topology,
    export_plugin,
};
use cita_cloud_formats::service::Service;
use cita_cloud_service::container::{self, ServiceContainer};
use cita_cloud_service::v6::Generations;
use cita_cloud_service::{Grpc, Release, Run, facts};
use serde::{Deserialize, Serialize};

const SERVICE: Service = Service::Executor;

/// The folder in which `RocksDB` stores the EVM state.
const STATE: &str = "data";

/// A session of the plugin for releases before 6.7.
#[derive(Debug)]
pub struct Executor;

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
struct Options {
    /// how to enable container logs: `log4rs` uses executor-log4rs.yaml (v5.0.0 and later), `flag` passes --stdout (builds from
    /// April 2021)
    #[schemars(extend("x-chain-applies-to" = "releases before 6.7"))]
    log_to: LogTo,
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, Default, Serialize, Deserialize, JsonSchema)]
#[serde(rename_all = "lowercase")]
enum LogTo {
    #[default]
    Log4rs,
    Flag,
}

fn port() -> Port {
    container::grpc(SERVICE, "call", "clients", "rpc")
}

impl Plugin for Executor {
    fn descriptor() -> Descriptor {
        Descriptor {
            options: container::options(schema::of::<Options>()),
            ports: vec![port()],
            series: Release::series(),
            resources: container::requests("50m", "64Mi"),
            ..container::descriptor(
                SERVICE,
                "executor_evm",
                "executor: Ethereum Virtual Machine (release v4.0.0 uses the v5.0.0 image, the earliest tag)",
                "citacloud/executor_evm:v5.0.0",
            )
        }
    }

    fn open(_topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self)
    }

    fn provision(&self, _at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        let grpc_port = SERVICE.grpc_port();
        Ok(facts::provisioned(&Grpc { grpc_port }))
    }

    fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let options: Options = at.options()?;
        let command: &[&str] = match options.log_to {
            LogTo::Log4rs => &["executor", "run", "-p", "50002"],
            LogTo::Flag => &["executor", "--stdout", "run", "-p", "50002"],
        };
        let container = ServiceContainer {
            service: SERVICE,
            run: Run::new("executor", command).folder("logs").folder(STATE),
            ports: vec![port()],
        };
        Ok(container
            .rendered(at)?
            .directory(STATE)
            .bind(
                "executor",
                "/data/data",
                at.own(STATE),
                Delivery::SeedStart,
                Change::Roll,
            )
            .build())
    }
}

/// The plugin for all releases.
pub type AnyExecutor = Generations<Executor, current::Executor>;

export_plugin!(AnyExecutor);

#[cfg(test)]
mod tests {
    use super::*;
    use chain_plugin_sdk::serde_json::{Value, from_str, json};
    use chain_plugin_sdk::{Content, TestHost};

    fn command(options: &Value) -> String {
        let host = TestHost::new();
        let call = TestHost::call("node/node0", "executor", options, &[]);
        let rendered = Executor.render(&host.at(&call)).unwrap();
        let pod: Value = from_str(&rendered.fragments[0].body).unwrap();
        let words = pod["spec"]["containers"][0]["command"].as_array().unwrap();
        let words: Vec<&str> = words.iter().map(|word| word.as_str().unwrap()).collect();
        words.join(" ")
    }

    #[test]
    fn an_older_image_is_told_by_flag_to_log_to_its_output() {
        assert!(command(&json!({})).ends_with("-- executor run -p 50002"));
        let told = command(&json!({"logTo": "flag"}));
        assert!(
            told.ends_with("-- executor --stdout run -p 50002"),
            "{told}"
        );
    }

    #[test]
    fn its_state_has_a_folder_before_it_starts() {
        let host = TestHost::new();
        let call = TestHost::call("node/node0", "executor", &json!({}), &[]);
        let rendered = Executor.render(&host.at(&call)).unwrap();
        let folder = rendered
            .files
            .iter()
            .find(|file| file.name == "data")
            .unwrap();
        assert_eq!(folder.content, Content::Directory);
        assert!(rendered.bindings.iter().any(|binding| {
            binding.target == chain_plugin_sdk::Target::Path("/data/data".to_owned())
        }));
    }
}
