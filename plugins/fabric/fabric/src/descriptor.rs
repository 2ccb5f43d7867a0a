//! The descriptor of the stack: roles, kinds, rollout groups, options and operations.

mod profile;

use std::collections::BTreeMap;

use chain_plugin_sdk::descriptor::{
    Descriptor, Kind, Phase, Release as Roles, Role, Rollout, SecretRequest,
};
use chain_plugin_sdk::folder::{KindPaths, PathKey};
use chain_plugin_sdk::schema;
use fabric_service::descriptor::{kept, kinds, need};
use fabric_service::{CHAIN, Release, STACK, facts, item, kind, role};
use serde_json::{Value, json};

use crate::client::dial;
use crate::convert;
use crate::expand::chaincode_files;
use crate::first_block::NONCE;
use crate::input::key;
use crate::options;
use crate::{hooks, operations};

/// The roles that plugins fill in this stack, in the order of their containers in a pod.
/// Each entry has the role's name, its default plugin, and whether a plugin is required (`one`) or `optional`.
const ROLES: [(&str, &str, &str); 8] = [
    (role::MSP, "msp_native", "one"),
    (role::CA, "", "optional"),
    (role::ORDERER, "orderer_raft", "one"),
    (role::KAFKA, "", "optional"),
    (role::STATE_DB, "goleveldb", "one"),
    (role::PEER, "fabric_peer", "one"),
    (role::CHAINCODE, "ccaas", "one"),
    (role::CLI, "", "optional"),
];

/// Returns the JSON schema of the stack's options.
/// The schema also tells the host which values in chaincode entries are local paths, and that chaincode entries refer to channels.
fn options_schema() -> Value {
    let mut schema = chaincode_files::paths().declare(
        key::CHAINCODES,
        schema::merge([schema::of::<options::Options>(), profile::schema()]),
    );
    let block = KindPaths {
        keys: vec![PathKey::file("block")],
        ..KindPaths::default()
    };
    schema = block.declare(key::CHANNELS, schema);
    schema = plugin_pods::access::declare(schema, crate::policy::access_rules());
    if let Some(keywords) = schema.as_object_mut() {
        keywords.insert(
            "x-chain-refers-to".to_owned(),
            json!({(key::CHAINCODES): kind::CHANNEL}),
        );
    }
    schema = plugin_pods::descriptor::with_data_formats(
        schema,
        &[
            "couchdb",
            "fabric_peer",
            "goleveldb",
            "msp_native",
            "orderer_bft",
            "orderer_kafka",
            "orderer_raft",
            "orderer_solo",
        ],
    );
    if let Some(keywords) = schema.as_object_mut() {
        keywords.insert(
            "x-chain-binary".to_owned(),
            json!({(key::CHANNELS): ["block"]}),
        );
        keywords.insert(
            "x-chain-go".to_owned(),
            json!({(key::CHAINCODES): [chaincode_files::SOURCE]}),
        );
        let scalars = serde_json::json!({(key::CHAINCODES): {
            "json": ["indexes"],
            "text": ["version", "committedVersion", "initArgs", "command", "env", "resources"],
        }});
        keywords.insert("x-chain-scalars".to_owned(), scalars);
        keywords.insert(
            "x-chain-variables-for".to_owned(),
            json!({(key::CHAINCODES): role::CHAINCODE}),
        );
        let definition = json!({
            "version": [], "policy": [], "initRequired": [], "collections": ["collectionsFile"],
        });
        keywords.insert(
            "x-chain-shared-keys".to_owned(),
            json!({(key::CHAINCODES): definition}),
        );
    }
    schema
}

/// Returns the stack's descriptor.
pub fn descriptor() -> Descriptor {
    Descriptor {
        name: STACK.to_owned(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        summary:
            "Hyperledger Fabric: organizations with peers and orderers, channels and chaincode"
                .to_owned(),
        license: "Apache-2.0".to_owned(),
        stack: STACK.to_owned(),
        series: Release::ALL
            .map(|release| release.name().to_owned())
            .to_vec(),
        options: options_schema(),
        on: [
            (Phase::Provision, kinds(&[CHAIN, kind::CHANNEL])),
            (Phase::Configure, kinds(&[CHAIN, kind::CHANNEL])),
            (Phase::Render, rendered()),
        ]
        .into(),
        needs: needs(),
        kept: vec![
            kept(NONCE, &[CHAIN, kind::CHANNEL], false),
            kept(item::IMPORTED, &[kind::CHANNEL], false),
        ],
        takes: [
            (role::MSP, item::KEY),
            (role::MSP, item::TLS_KEY),
            (role::MSP, item::CA_KEY),
            (role::CA, item::CA_PASSWORD),
        ]
        .map(|(role, item)| SecretRequest {
            role: role.to_owned(),
            item: item.to_owned(),
            phases: vec![Phase::Operate],
        })
        .to_vec(),
        operations: operations::descriptions()
            .chain(hooks::descriptions())
            .collect(),
        // `health` and `repair` read the logs of orderers and peers that crash.
        permissions: [dial::CONTAINER, kind::PEER]
            .map(|container| format!("exec:{container}"))
            .into_iter()
            // The option `routeOldAddresses` needs permission to create Services with `externalIPs`.
            .chain(["externalIPs".to_owned()])
            .collect(),
        formats: convert::formats(),
        beside: convert::key_folder::locations(),
        releases: Release::ALL
            .into_iter()
            .map(|release| (release.name().to_owned(), roles(release)))
            .collect(),
        default_release: Release::V2_5.name().to_owned(),
        architectures: [
            "orderer:1.4",
            "peer:1.4",
            "tools:1.4",
            "kafka:",
            "zookeeper:",
        ]
        .map(|image| {
            (
                format!("hyperledger/fabric-{image}"),
                vec!["amd64".to_owned()],
            )
        })
        .into(),
        upgrades: operations::upgrade::STEPS
            .map(|(from, to)| (from.name().to_owned(), vec![to.name().to_owned()]))
            .into(),
        kinds: all_kinds(),
        // The names of these kinds of subjects must be DNS labels.
        // Users are not listed, because user names appear unchanged in certificates and Secrets.
        labels: kinds(&[
            kind::ORG,
            kind::ORDERER,
            kind::PEER,
            kind::CHANNEL,
            kind::CHAINCODE,
        ]),
        // The MSP ID is stored in channel blocks and in chaincode policies.
        fixed: [(kind::ORG.to_owned(), vec!["mspId".to_owned()])].into(),
        rollout: rollout(),
        // Nodes are defined per organization, and all of a party's nodes run in one cluster.
        unused: kinds(&["nodes", "clusters"]),
        ..Descriptor::default()
    }
}

/// Returns the rollout groups. Within each group, the host restarts one pod at a time.
fn rollout() -> Vec<Rollout> {
    let group = |name: &str, members: &[&str]| Rollout {
        name: name.to_owned(),
        kinds: kinds(members),
        max_unavailable: "1".to_owned(),
    };
    vec![
        group("orderers", &[kind::ORDERER]),
        group("peers", &[kind::PEER]),
        group("brokers", &[kind::KAFKA, kind::ZOOKEEPER]),
    ]
}

/// Returns the kinds for which the stack renders objects besides containers, such as Services and policies.
fn rendered() -> Vec<String> {
    kinds(&[
        kind::ORG,
        kind::ORDERER,
        kind::PEER,
        kind::SERVER,
        kind::CA,
        kind::CLI,
        kind::KAFKA,
        kind::ZOOKEEPER,
        kind::DOCKER,
    ])
}

/// Lists the data (facts) that this plugin needs from other plugins, such as certificates. Both genesis blocks and operations use this
/// data.
fn needs() -> Vec<chain_plugin_sdk::descriptor::Need> {
    let wanted = [
        (role::MSP, kind::ORG, false),
        (role::MSP, kind::ORDERER, false),
        (role::MSP, kind::PEER, false),
        (role::MSP, kind::USER, false),
        (role::ORDERER, CHAIN, false),
        (role::KAFKA, CHAIN, true),
        (role::CHAINCODE, CHAIN, true),
    ];
    let mut all = Vec::new();
    for (role, kind, optional) in wanted {
        for phase in [Phase::Configure, Phase::Operate] {
            all.push(need(phase, role, Phase::Provision, kind, optional));
        }
    }
    for of_kind in [kind::ORG, kind::ORDERER] {
        all.push(need(
            Phase::Render,
            role::MSP,
            Phase::Provision,
            of_kind,
            false,
        ));
    }
    all.push(need(
        Phase::Operate,
        role::CA,
        Phase::Provision,
        kind::CA,
        true,
    ));
    for of_kind in [kind::SERVER, kind::CHAINCODE] {
        all.push(need(
            Phase::Operate,
            role::CHAINCODE,
            Phase::Provision,
            of_kind,
            true,
        ));
    }
    all
}

fn all_kinds() -> Vec<Kind> {
    let counted = |name: &str, key: &str, flag: &str, numbered: &str, summary: &str| Kind {
        name: name.to_owned(),
        key: key.to_owned(),
        flag: flag.to_owned(),
        numbered: numbered.to_owned(),
        summary: summary.to_owned(),
        ..Kind::default()
    };
    let made = |name: &str, summary: &str| counted(name, "", "", "", summary);
    let within_orgs = |kind: Kind| Kind {
        within: kind::ORG.to_owned(),
        ..kind
    };
    vec![
        Kind {
            // The number in `--orgs` does not include organizations that have only orderers.
            uncounted: json!({"ordering": true, (key::PEERS): 0}),
            value: "host".to_owned(),
            ..counted(
                kind::ORG,
                key::ORGS,
                "orgs",
                "org{1}",
                "number or names of organizations (default 2); NAME=HOST sets the external host",
            )
        },
        within_orgs(counted(
            kind::ORDERER,
            key::ORDERERS,
            "orderers",
            "orderer{0}",
            "number of orderers in the ordering organization (default 3)",
        )),
        within_orgs(counted(
            kind::PEER,
            key::PEERS,
            "peers",
            "peer{0}",
            "number of peers per organization (default 2)",
        )),
        within_orgs(counted(
            kind::USER,
            key::USERS,
            "users",
            "User{1}",
            "number of users per organization, in addition to Admin (default 1)",
        )),
        counted(
            kind::CHANNEL,
            key::CHANNELS,
            "channel",
            "channel{1}",
            "names of the channels to create",
        ),
        Kind {
            value: "image".to_owned(),
            ..counted(
                kind::CHAINCODE,
                key::CHAINCODES,
                "chaincode",
                "chaincode{1}",
                "chaincodes to deploy, as comma-separated NAME=./FOLDER or NAME=IMAGE pairs",
            )
        },
        counted(
            kind::KAFKA,
            key::KAFKAS,
            "kafkas",
            "",
            "number of Kafka brokers for `orderer_kafka` (default 4)",
        ),
        counted(
            kind::ZOOKEEPER,
            key::ZOOKEEPERS,
            "zookeepers",
            "",
            "number of ZooKeeper servers for the brokers (default 3)",
        ),
        made(kind::SERVER, "the chaincode server of an organization"),
        made(kind::CA, "the CA server of an organization"),
        made(kind::CLI, "the CLI pod of an organization"),
        made(kind::DOCKER, "the Docker daemon of an organization"),
    ]
}

fn roles(release: Release) -> Roles {
    let role = |(name, default, count): (&str, &str, &str)| {
        let default = match (name, release) {
            // Fabric 1.4 has no default chaincode plugin, because its peers run only chaincode that they built themselves.
            (role::CHAINCODE, Release::V1_4) => "",
            _ => default,
        };
        let count = if default.is_empty() {
            "optional"
        } else {
            count
        };
        let facts: BTreeMap<String, Value> = [
            CHAIN,
            kind::ORG,
            kind::ORDERER,
            kind::PEER,
            kind::USER,
            kind::SERVER,
            kind::CHAINCODE,
            kind::CA,
        ]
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
    };
    let roles = ROLES
        .into_iter()
        .filter(|(name, ..)| release == Release::V1_4 || *name != role::KAFKA);
    Roles {
        roles: roles.map(role).collect(),
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A broker that has lost `ZooKeeper` hangs until it is killed, and then restarts from an unclean shutdown.
    #[test]
    fn brokers_stop_before_their_zookeepers() {
        let groups = descriptor().rollout.into_iter();
        let brokers = groups
            .map(|group| group.kinds)
            .find(|kinds| kinds.len() > 1);
        assert_eq!(brokers.unwrap(), [kind::KAFKA, kind::ZOOKEEPER]);
    }
}
