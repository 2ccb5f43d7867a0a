//! The stack's descriptor: its roles, kinds, volumes, rollout group and container.

mod access;
mod profile;

use chain_plugin_sdk::descriptor::{
    Descriptor, Image, Kind, Need, Operation, Phase, Release, Role, Rollout, Volume,
};
use chain_plugin_sdk::schema;
use chain_plugin_sdk::serde_json::Value;
use cita_cloud_formats::syncthing::config::SYNC_PORT;
use cita_cloud_service::{
    CHAIN, RELEASE, Release as Older, STACK, STACK_ROLE, container, facts, gate, run, v6,
};
use plugin_pods::descriptor::{health, kept_by_node, metrics, need, observe, with_data_formats};

use crate::roles::{CURRENT_ROLES, DATA_FORMATS, ROLES};
use crate::{connect, convert, made, options, status, sync, tools};

/// Returns the stack's descriptor.
pub fn descriptor() -> Descriptor {
    let own = |kind: &str| Need {
        phase: Phase::Render,
        role: STACK_ROLE.to_owned(),
        from: Phase::Provision,
        kind: Some(kind.to_owned()),
        optional: false,
    };
    Descriptor {
        name: "cita_cloud".to_owned(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        summary: "CITA-Cloud: one pod per node, one container per microservice".to_owned(),
        license: "Apache-2.0".to_owned(),
        stack: STACK.to_owned(),
        series: Older::ALL
            .map(Older::name)
            .into_iter()
            .chain([v6::RELEASE])
            .map(str::to_owned)
            .collect(),
        options: with_data_formats(
            schema::merge([
                plugin_pods::access::declare(schema::of::<options::Options>(), access::rules()),
                schema::of::<crate::device::Options>(),
                profile::schema(),
            ]),
            DATA_FORMATS,
        ),
        on: [
            (Phase::Provision, vec!["node".to_owned()]),
            (Phase::Render, vec!["chain".to_owned(), "node".to_owned()]),
        ]
        .into(),
        needs: [
            own("node"),
            of_chain(Phase::Render),
            of_chain(Phase::Operate),
            // Operations need the node addresses, because a block identifies its proposer by address. The KMS publishes the address in
            // older releases, and the consensus plugin publishes it in 6.7.
            need(Phase::Operate, "kms", Phase::Provision, "node", true),
            need(Phase::Operate, "consensus", Phase::Provision, "node", true),
        ]
        .into_iter()
        .chain(v6::CONFIGURED_ROLES.map(sections_of))
        .collect(),
        kept: vec![
            kept_by_node(sync::CERTIFICATE, false),
            kept_by_node(sync::KEY, true),
            kept_by_node(sync::DEVICE_ID, false),
        ],
        container: sync::CONTAINER.to_owned(),
        images: [Image {
            name: sync::CONTAINER.to_owned(),
            default: sync::IMAGE.to_owned(),
        }]
        .into_iter()
        .chain(tools::images())
        .collect(),
        architectures: ["citacloud", cita_cloud_service::v6::REPOSITORY]
            .map(|repository| (format!("{repository}/"), vec!["amd64".to_owned()]))
            .into(),
        ports: vec![
            container::port(sync::PORT, SYNC_PORT, "peers", "p2p"),
            sync::api_port(),
        ],
        volumes: vec![
            Volume {
                name: container::VOLUME.to_owned(),
                size: "10Gi".to_owned(),
                kinds: vec!["node".to_owned()],
                ..Volume::default()
            },
            Volume {
                name: run::VOLUME.to_owned(),
                size: "1Mi".to_owned(),
                medium: "memory".to_owned(),
                kinds: vec!["node".to_owned()],
            },
        ],
        resources: container::requests("50m", "96Mi"),
        operations: [
            status(),
            catch_up(),
            check_options(),
            connect::operation(),
            health("check that the chain produces blocks and that all nodes follow it"),
            metrics(crate::metrics::SUMMARY),
            observe(
                "show each node's latest block, its proposer, and peer connections",
                &["node"],
            ),
        ]
        .into_iter()
        .chain(made::operations())
        .collect(),
        formats: convert::formats(),
        labels: vec!["node".to_owned()],
        releases: [
            (
                RELEASE.to_owned(),
                Release {
                    roles: ROLES.map(|entry| role(entry, facts::schema)).into(),
                },
            ),
            (
                Older::V5.name().to_owned(),
                Release {
                    roles: ROLES.map(|entry| role(entry, facts::schema)).into(),
                },
            ),
            (
                v6::RELEASE.to_owned(),
                Release {
                    roles: CURRENT_ROLES
                        .map(|entry| role(entry, v6::facts::schema))
                        .into(),
                },
            ),
        ]
        .into(),
        default_release: RELEASE.to_owned(),
        kinds: vec![Kind {
            name: "account".to_owned(),
            summary: "the super admin's account, unless the superAdmin option is set".to_owned(),
            ..Kind::default()
        }],
        rollout: vec![Rollout {
            name: "validators".to_owned(),
            kinds: vec!["node".to_owned()],
            max_unavailable: "minority".to_owned(),
        }],
        ..Descriptor::default()
    }
}

/// Declares a dependency on the controller's facts about the chain.
fn of_chain(phase: Phase) -> Need {
    Need {
        phase,
        role: "controller".to_owned(),
        from: Phase::Configure,
        kind: Some(CHAIN.to_owned()),
        optional: true,
    }
}

/// Declares that the stack plugin needs the `config.toml` sections from the plugin in `role`, such as `storage`. Only release 6.7 has these
/// sections.
fn sections_of(role: &str) -> Need {
    Need {
        phase: Phase::Render,
        role: role.to_owned(),
        from: Phase::Provision,
        kind: Some("node".to_owned()),
        optional: true,
    }
}

fn role((name, default): (&str, &str), schema: fn(&str, &str) -> Value) -> Role {
    let facts = ["account", "chain", "node"]
        .into_iter()
        .map(|kind| (kind.to_owned(), schema(name, kind)))
        .filter(|(_, schema)| *schema != Value::Null)
        .collect();
    Role {
        name: name.to_owned(),
        default: default.to_owned(),
        count: "one".to_owned(),
        facts,
    }
}

fn catch_up() -> Operation {
    Operation {
        name: gate::NAME.to_owned(),
        summary: "wait until a restarted node has a new block".to_owned(),
        kind: "node".to_owned(),
        hook: "gate".to_owned(),
        ..Operation::default()
    }
}

fn check_options() -> Operation {
    Operation {
        name: crate::operations::CHECK_OPTIONS.to_owned(),
        summary: "check that changed options keep the Services of the chain".to_owned(),
        hook: "before-change".to_owned(),
        offline: true,
        ..Operation::default()
    }
}

fn status() -> Operation {
    Operation {
        name: "status".to_owned(),
        summary: "show the block height and whether it is advancing".to_owned(),
        kind: "node".to_owned(),
        hook: "status".to_owned(),
        exec: vec!["controller".to_owned()],
        columns: status::COLUMNS.map(str::to_owned).into(),
        ..Operation::default()
    }
}
