//! The hooks, which are operations that the host runs automatically.
//! They set up new nodes, channels and chaincodes, and wait for restarted nodes.
//! They also report status, block heights, leaders, and the orderers that a quorum needs.

pub mod backup;
pub mod before_apply;
mod before_restart;
mod clone;
pub mod connect;
pub mod gate;
pub mod health;
pub mod identities;
pub mod metrics;
pub mod observe;
pub mod quorum;
pub mod repair;
pub mod status;
pub mod test_transaction;

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::{Diagnostics, Host, Request, Topology};
use fabric_service::kind;
use serde_json::{Value, json};

use self::before_restart::Leading;
use self::gate::Gate;
use self::observe::Observe;
use self::quorum::Consenters;
use self::status::Status;
use crate::operations::{ADMIN_KEYS, channels::new_peer, secrets_of};

/// The name of the hook that sets up new nodes, channels and chaincodes. The hook does the same as the `bring-up` operation.
pub const AFTER_READY: &str = "after-ready";

fn owned(all: &[&str]) -> Vec<String> {
    all.iter().map(|text| (*text).to_owned()).collect()
}

fn orderer_repair() -> Operation {
    let mut hook = plugin_pods::descriptor::repair(
        repair::OF_ORDERERS,
        "rejoin an orderer that lost its data",
        kind::ORDERER,
        true,
    );
    if let Some(Value::Object(properties)) = hook.args.get_mut("properties") {
        properties.insert(
            "lostNodes".to_owned(),
            json!({"type": "array", "items": {"type": "string"}}),
        );
    }
    hook
}

/// Returns the hook entries for the plugin's descriptor.
pub fn descriptions() -> impl Iterator<Item = Operation> {
    let hook = Operation {
        name: AFTER_READY.to_owned(),
        summary: "bring up new channels, nodes and chaincodes".to_owned(),
        hook: AFTER_READY.to_owned(),
        covers: owned(&[
            kind::ORDERER,
            kind::PEER,
            kind::CHANNEL,
            kind::CHAINCODE,
            kind::SERVER,
            kind::KAFKA,
        ]),
        secrets: owned(ADMIN_KEYS),
        secrets_of: secrets_of(ADMIN_KEYS),
        ..Operation::default()
    };
    let new_peer = Operation {
        name: new_peer::NAME.to_owned(),
        summary: "join a new peer to the channels of its organization".to_owned(),
        kind: kind::PEER.to_owned(),
        hook: new_peer::NAME.to_owned(),
        covers: Vec::new(),
        ..hook.clone()
    };
    let status_hooks = [
        ("orderer-status", kind::ORDERER, &status::OF_ORDERERS),
        ("peer-status", kind::PEER, &status::OF_PEERS),
    ];
    let status_hooks = status_hooks.map(|(name, of_kind, columns)| Operation {
        name: name.to_owned(),
        summary: "report channel heights and certificate expiration".to_owned(),
        kind: of_kind.to_owned(),
        hook: "status".to_owned(),
        columns: owned(columns),
        ..Operation::default()
    });
    let restart_hooks = [
        (
            "orderer-gate",
            kind::ORDERER,
            "gate",
            "wait until a restarted orderer is active in its channels",
        ),
        (
            "peer-gate",
            kind::PEER,
            "gate",
            "wait until a restarted peer has caught up in its channels",
        ),
        (
            before_restart::NAME,
            kind::ORDERER,
            "before-restart",
            "check whether an orderer leads a channel and must restart last",
        ),
    ];
    let restart_hooks = restart_hooks.map(|(name, of_kind, hook, summary)| Operation {
        name: name.to_owned(),
        summary: summary.to_owned(),
        kind: of_kind.to_owned(),
        hook: hook.to_owned(),
        ..Operation::default()
    });
    let voters = plugin_pods::descriptor::quorum(
        quorum::NAME,
        "report the consenters and the quorum of each channel",
        &[kind::ORDERER],
    );
    let voters = Operation {
        secrets: owned(ADMIN_KEYS),
        secrets_of: secrets_of(ADMIN_KEYS),
        exec: owned(&[kind::PEER]),
        ..voters
    };
    let observe = plugin_pods::descriptor::observe(
        "report the channel heights, leaders and connections of each node",
        &[kind::ORDERER, kind::PEER],
    );
    let metrics = plugin_pods::descriptor::metrics(
        "report the heights, leaders and transactions of each channel",
    );
    let backup = plugin_pods::descriptor::backup(
        backup::NAME,
        "report the order in which a backup copies the nodes",
    );
    // These hooks sign requests as the admins, and read the logs of nodes that crash.
    let recovery_hooks = [
        plugin_pods::descriptor::health(
            "check that each channel can commit, and that the nodes agree on its blocks",
        ),
        plugin_pods::descriptor::test("commit a read-only transaction on each channel"),
        chain_plugin_sdk::clone::operation(clone::NAME),
        orderer_repair(),
        plugin_pods::descriptor::repair(
            repair::OF_PEERS,
            "rebuild a peer that lost its data or differs from the orderers",
            kind::PEER,
            true,
        ),
    ];
    let recovery_hooks = recovery_hooks.map(|operation| Operation {
        secrets: owned(ADMIN_KEYS),
        secrets_of: secrets_of(ADMIN_KEYS),
        exec: owned(&[kind::ORDERER, kind::PEER]),
        ..operation
    });
    [
        hook,
        new_peer,
        voters,
        observe,
        metrics,
        backup,
        before_apply::description(),
        connect::description(),
    ]
    .into_iter()
    .chain(recovery_hooks)
    .chain(status_hooks)
    .chain(restart_hooks)
}

/// Starts a hook. Returns `None` if the request is for an operation that users run by name.
pub fn start(
    all: &Topology,
    what: &Request,
    host: &dyn Host,
) -> Result<Option<AsyncOperation>, Diagnostics> {
    let now = what.now_ms;
    let name = what.operation.as_str();
    Ok(Some(if name.ends_with("-status") {
        let status = Status::gather(all.clone(), what, host)?;
        AsyncOperation::new(now, move |runner| status.run(runner))
    } else if name.ends_with(gate::GATE) {
        let gate = Gate::gather(all.clone(), what, host)?;
        AsyncOperation::new(now, move |runner| gate.run(runner))
    } else if name == before_restart::NAME {
        let turn = Leading::of(all, what);
        AsyncOperation::new(now, move |runner| turn.run(runner))
    } else if name == metrics::NAME {
        let report = metrics::metrics(all, host)?;
        AsyncOperation::new(now, |_| async { Ok(report) })
    } else if name == connect::NAME {
        let report = connect::connect(all.clone(), what, host)?;
        AsyncOperation::new(now, |_| async { Ok(report) })
    } else if name == before_apply::NAME {
        before_apply::start(all.clone(), what, host)?
    } else if name == health::NAME {
        health::start(all.clone(), what, host)?
    } else if [repair::OF_ORDERERS, repair::OF_PEERS].contains(&name) {
        repair::start(all.clone(), what, host)?
    } else if name == test_transaction::NAME {
        test_transaction::start(all.clone(), what, host)?
    } else if name == clone::NAME {
        clone::start(all.clone(), what, host)?
    } else if name == backup::NAME {
        let report = backup::rules(all);
        AsyncOperation::new(now, |_| async { Ok(report) })
    } else if name == observe::NAME {
        let observe = Observe::gather(all.clone(), what)?;
        AsyncOperation::new(now, move |runner| observe.run(runner))
    } else if name == quorum::NAME {
        let voters = Consenters::gather(all.clone(), what, host)?;
        AsyncOperation::new(now, move |runner| voters.run(runner))
    } else {
        return Ok(None);
    }))
}
