//! The descriptor of a stack plugin: roles, kinds, volumes, the disruption group, operations.

mod access;
mod profile;

use chain_plugin_sdk::descriptor::{
    Descriptor, Kind, Operation, Phase, Release, Role, Rollout, Volume,
};
use chain_plugin_sdk::schema;
use plugin_pods::descriptor::{observe, with_data_formats};
use quorum_service::container::need;
use quorum_service::{
    CHAIN, CLIENT, CONSENSUS, DATA_VOLUME, EXPLORER, MONITOR, PRIVACY, SOCKET_VOLUME, api_keys,
    facts,
};
use serde_json::{Value, json};

use crate::{backup, connect, gate, health, options, status, test_transaction};

/// The settings that differ between the stacks built from this crate.
#[derive(Debug, Clone, Copy)]
pub struct StackProfile {
    /// The name of the plugin and of its stack.
    pub name: &'static str,
    /// One line for `plugin list`.
    pub summary: &'static str,
    /// The stack's only release.
    pub release: &'static str,
    /// The default client.
    pub client: &'static str,
}

impl StackProfile {
    /// Builds the descriptor of the stack plugin. The default consensus is QBFT.
    pub fn descriptor(&self) -> Descriptor {
        crate::inherited::declare(descriptor(self))
    }
}

fn descriptor(profile: &StackProfile) -> Descriptor {
    // The roles in the order of their containers, each with its default plugin.
    let roles = [
        (PRIVACY, "", "optional"),
        (CLIENT, profile.client, "one"),
        (CONSENSUS, "qbft", "one"),
        (EXPLORER, "", "optional"),
        (MONITOR, "", "optional"),
    ];
    let pods = || {
        let kinds = ["node", EXPLORER, MONITOR];
        kinds.map(str::to_owned).to_vec()
    };
    let mut render = vec![CHAIN.to_owned()];
    render.extend(pods());
    let kind = |name: &str, summary: &str| Kind {
        name: name.to_owned(),
        summary: summary.to_owned(),
        ..Kind::default()
    };
    let volume = |name: &str, size: &str, medium: &str| Volume {
        name: name.to_owned(),
        size: size.to_owned(),
        medium: medium.to_owned(),
        kinds: vec!["node".to_owned()],
    };
    Descriptor {
        name: profile.name.to_owned(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        summary: profile.summary.to_owned(),
        license: "Apache-2.0".to_owned(),
        stack: profile.name.to_owned(),
        series: vec![profile.release.to_owned()],
        options: with_data_formats(
            plugin_pods::access::declare(
                schema::merge([schema::of::<options::Options>(), profile::schema()]),
                access::rules(),
            ),
            &["besu", "goquorum", "tessera", "constellation"],
        ),
        on: [(Phase::Render, render)].into(),
        needs: vec![
            // The render phase needs the client's facts to check which roles the client supports. The converter also needs these facts to
            // export the node list.
            need(Phase::Render, CLIENT, Phase::Provision, "node", true),
            need(Phase::Operate, CLIENT, Phase::Configure, CHAIN, true),
            need(Phase::Operate, CLIENT, Phase::Provision, "node", true),
            need(Phase::Operate, CONSENSUS, Phase::Configure, CHAIN, true),
            need(Phase::Operate, PRIVACY, Phase::Provision, "node", true),
        ],
        permissions: vec![format!("exec:{}", quorum_service::rotation::GOQUORUM)],
        takes: connect::key_requests(),
        labels: vec!["node".to_owned()],
        volumes: vec![
            volume(DATA_VOLUME, "10Gi", "disk"),
            volume(SOCKET_VOLUME, "1Mi", "memory"),
        ],
        operations: vec![
            Operation {
                name: "status".to_owned(),
                summary: "show block height and progress, peers, consensus role and sync status"
                    .to_owned(),
                kind: "node".to_owned(),
                hook: "status".to_owned(),
                columns: status::COLUMNS.map(str::to_owned).into(),
                ..Operation::default()
            },
            observe(
                "show the latest block, its proposer and the peer connections of each node",
                &["node"],
            ),
            Operation {
                name: "endpoints".to_owned(),
                summary: "list the internal and external endpoints of each node".to_owned(),
                args: json!({
                    "type": "object", "additionalProperties": false, "properties": {},
                    "x-chain-addresses": true,
                    "x-chain-columns": ["NODE", "PORT", "INTERNAL", "EXTERNAL"],
                }),
                ..Operation::default()
            },
            gate::operation(),
            health::operation(),
            connect::operation(),
            test_transaction::operation(),
            crate::transaction::operation(),
            backup::operation(),
            chain_plugin_sdk::clone::operation(crate::clone::NAME),
        ],
        releases: [(
            profile.release.to_owned(),
            Release {
                roles: roles.map(role).into(),
            },
        )]
        .into(),
        default_release: profile.release.to_owned(),
        kinds: vec![
            kind(EXPLORER, "the block explorer pod"),
            kind(MONITOR, "the pod that collects metrics"),
            kind(api_keys::KIND, "the holder of an API key"),
        ],
        rollout: vec![Rollout {
            name: "validators".to_owned(),
            kinds: vec!["node".to_owned()],
            max_unavailable: "third".to_owned(),
        }],
        ..Descriptor::default()
    }
}

fn role((name, default, count): (&str, &str, &str)) -> Role {
    let facts = [CHAIN, "node"]
        .into_iter()
        .map(|kind| (kind.to_owned(), facts::schema(name, kind)))
        .filter(|(_, schema)| *schema != Value::Null)
        .collect();
    Role {
        name: name.to_owned(),
        default: default.to_owned(),
        count: count.to_owned(),
        facts,
    }
}
