//! The name, arguments and entry point of each operation.

use chain_plugin_sdk::descriptor::Changes;
use fabric_service::{item, kind};
use serde_json::{Value, json};

use super::{
    ADMIN_KEYS, BRING_UP, Operation, Run, amend, chaincodes::disable, chaincodes::invoke,
    chaincodes::legacy, chaincodes::steps, channels::addresses, channels::channel, channels::fetch,
    channels::members, channels::removed_orgs, channels::signing, channels::snapshot,
    channels::update, identities::profile, identities::register, identities::renew,
    identities::revoke, ordering::consenter_remove, ordering::migrate, ordering::orderer_remove,
    ordering::orderers, transaction, upgrade,
};
use crate::config::quorum;

/// The secrets that an operation needs to act as the admin of a CA server.
const CA_PASSWORD: &[&str] = &[item::CA_PASSWORD];
const NO_SECRETS: &[&str] = &[];

/// The operations that users run by name.
pub(super) const OPERATIONS: &[Operation] = &[
    Operation {
        name: BRING_UP,
        summary: "join all channels and deploy all chaincodes in the spec",
        changes: Some(Changes::Network),
        kind: "",
        args: no_args,
        secrets: ADMIN_KEYS,
        start: |start| start.run(Run::bring_up),
    },
    Operation {
        name: "channel-create",
        summary: "create a channel and join its nodes to it",
        changes: Some(Changes::Spec),
        kind: "",
        args: amend::channel_args,
        secrets: NO_SECRETS,
        start: |start| {
            start.run(|run| async move { amend::channel_create(&run.context, &run.args).await })
        },
    },
    Operation {
        name: "channel-join",
        summary: "join the orderers and peers of a channel's organizations to the channel",
        changes: Some(Changes::Network),
        kind: kind::CHANNEL,
        args: no_args,
        secrets: ADMIN_KEYS,
        start: |start| {
            start.run(|run| async move { channel::join(&run.context, &run.what.subject).await })
        },
    },
    Operation {
        name: snapshot::NAME,
        summary: "join a peer to a channel from a ledger snapshot",
        changes: Some(Changes::Network),
        kind: kind::CHANNEL,
        args: snapshot::args,
        secrets: ADMIN_KEYS,
        start: |start| {
            start.run(|run| async move {
                snapshot::join(&run.context, &run.what.subject, &run.args).await
            })
        },
    },
    Operation {
        name: "channel-list",
        summary: "list the channels of each orderer and peer, with block heights",
        changes: None,
        kind: "",
        args: channel_list_args,
        secrets: ADMIN_KEYS,
        start: |start| start.run(|run| async move { channel::list(&run.context).await }),
    },
    Operation {
        name: "channel-fetch",
        summary: "save a block of a channel to a file",
        changes: None,
        kind: kind::CHANNEL,
        args: fetch::args,
        secrets: ADMIN_KEYS,
        start: |start| {
            start.run(|run| async move {
                fetch::fetch(&run.context, &run.what.subject, &run.args).await
            })
        },
    },
    Operation {
        name: "channel-update",
        summary: "change a channel's batch settings, capabilities, policies or maintenance mode",
        changes: Some(Changes::Network),
        kind: kind::CHANNEL,
        args: update::args,
        secrets: ADMIN_KEYS,
        start: |start| {
            start.run(|run| async move {
                update::update(&run.context, &run.what.subject, &run.args).await
            })
        },
    },
    Operation {
        name: "channel-add-org",
        summary: "add an organization to a channel",
        changes: Some(Changes::Spec),
        kind: kind::CHANNEL,
        args: members::args,
        secrets: ADMIN_KEYS,
        start: |start| {
            start.run(|run| async move {
                members::add(
                    &run.context,
                    &run.roster,
                    &run.what.subject,
                    &run.args,
                    &run.what.files,
                )
                .await
            })
        },
    },
    Operation {
        name: "channel-remove-org",
        summary: "remove an organization from a channel",
        changes: Some(Changes::Spec),
        kind: kind::CHANNEL,
        args: removed_orgs::args,
        secrets: ADMIN_KEYS,
        start: removed_orgs::start,
    },
    Operation {
        name: "channel-sign",
        summary: "show and sign a channel update from a file",
        changes: None,
        kind: kind::CHANNEL,
        args: no_args,
        secrets: ADMIN_KEYS,
        start: |start| {
            start.run(|run| async move {
                signing::sign(&run.context, &run.what.subject, &run.what.files).await
            })
        },
    },
    Operation {
        name: "channel-submit",
        summary: "submit a signed channel update or signed transactions from files",
        changes: Some(Changes::Network),
        kind: kind::CHANNEL,
        args: quorum::args,
        secrets: ADMIN_KEYS,
        start: |start| {
            start.run(|run| async move {
                signing::submit_files(&run.context, &run.what.subject, &run.what.files, &run.args)
                    .await
            })
        },
    },
    Operation {
        name: "anchor-set",
        summary: "set the anchor peers of an organization",
        changes: Some(Changes::Network),
        kind: kind::CHANNEL,
        args: members::anchor_args,
        secrets: ADMIN_KEYS,
        start: |start| {
            start.run(|run| async move {
                members::anchor_set(&run.context, &run.what.subject, &run.args).await
            })
        },
    },
    Operation {
        name: addresses::NAME,
        summary: "update this party's node addresses in all channels to match the spec",
        changes: Some(Changes::Network),
        kind: "",
        args: no_args,
        secrets: ADMIN_KEYS,
        start: |start| {
            let states = addresses::orderer_states(&start.network, start.host);
            start.run(
                |run| async move { addresses::update(&run.context, &run.roster, states).await },
            )
        },
    },
    Operation {
        name: "chaincode-deploy",
        summary: "install, approve and commit a chaincode for this party's organizations",
        changes: Some(Changes::Network),
        kind: kind::CHAINCODE,
        args: legacy::args,
        secrets: ADMIN_KEYS,
        start: |start| start.run(Run::deploy),
    },
    Operation {
        name: "chaincode-package",
        summary: "save a chaincode package to a file and print its ID",
        changes: None,
        kind: kind::CHAINCODE,
        args: legacy::args,
        secrets: NO_SECRETS,
        start: |start| start.run(|run| async move { run.package() }),
    },
    Operation {
        name: "chaincode-install",
        summary: "install a chaincode on the peers that do not have it",
        changes: Some(Changes::Network),
        kind: kind::CHAINCODE,
        args: legacy::args,
        secrets: ADMIN_KEYS,
        start: |start| start.run(Run::install),
    },
    Operation {
        name: "chaincode-approve",
        summary: "approve a chaincode definition for this party's organizations",
        changes: Some(Changes::Network),
        kind: kind::CHAINCODE,
        args: no_args,
        secrets: ADMIN_KEYS,
        start: |start| start.run(Run::approve),
    },
    Operation {
        name: "chaincode-commit",
        summary: "commit a chaincode definition that has enough approvals",
        changes: Some(Changes::Network),
        kind: kind::CHAINCODE,
        args: steps::commit_args,
        secrets: ADMIN_KEYS,
        start: |start| start.run(Run::commit),
    },
    Operation {
        name: "chaincode-endorse",
        summary: "show and endorse a transaction from a file",
        changes: None,
        kind: kind::CHANNEL,
        args: no_args,
        secrets: ADMIN_KEYS,
        start: |start| start.run(Run::endorse),
    },
    Operation {
        name: "chaincode-upgrade",
        summary: "change the version, image or policy of a chaincode",
        changes: Some(Changes::Spec),
        kind: kind::CHAINCODE,
        args: steps::upgrade_args,
        secrets: ADMIN_KEYS,
        start: |start| start.run(Run::upgrade),
    },
    Operation {
        name: disable::NAME,
        summary: "stop endorsing a chaincode that is not in the spec",
        changes: Some(Changes::Network),
        kind: kind::CHANNEL,
        args: disable::args,
        secrets: ADMIN_KEYS,
        start: |start| {
            start.run(|run| async move {
                disable::run(&run.context, &run.what.subject, &run.args).await
            })
        },
    },
    Operation {
        name: "chaincode-invoke",
        summary: "send a transaction to a chaincode and wait until it is committed",
        changes: None,
        kind: kind::CHAINCODE,
        args: invoke::args,
        secrets: ADMIN_KEYS,
        start: |start| {
            start.run(|run| async move {
                invoke::invoke(&run.context, &run.what.subject, &run.args).await
            })
        },
    },
    Operation {
        name: "chaincode-query",
        summary: "query a chaincode without sending a transaction",
        changes: None,
        kind: kind::CHAINCODE,
        args: invoke::args,
        secrets: ADMIN_KEYS,
        start: |start| {
            start.run(|run| async move {
                invoke::query(&run.context, &run.what.subject, &run.args).await
            })
        },
    },
    Operation {
        name: transaction::NAME,
        summary: "show what happened to a transaction, and what to do",
        changes: None,
        kind: "",
        args: transaction::args,
        secrets: ADMIN_KEYS,
        start: |start| {
            start.run(|run| async move { transaction::run(&run.context, &run.args).await })
        },
    },
    Operation {
        name: "org-definition",
        summary: "save an organization's definition to a file, so that other parties can add it to a channel",
        changes: None,
        kind: kind::ORG,
        args: no_args,
        secrets: NO_SECRETS,
        start: |start| {
            start.run(|run| async move {
                members::export_definition(&run.context, &run.roster, &run.what.subject)
            })
        },
    },
    Operation {
        name: "orderer-add",
        summary: "start an orderer and add it as a consenter to all channels (Raft, BFT)",
        changes: Some(Changes::Spec),
        kind: "",
        args: orderers::args,
        secrets: ADMIN_KEYS,
        start: |start| {
            start
                .run(|run| async move { orderers::add(&run.context, &run.roster, &run.args).await })
        },
    },
    Operation {
        name: "orderer-remove",
        summary: "remove an orderer from all channels and stop it (Raft, BFT)",
        changes: Some(Changes::Spec),
        kind: kind::ORDERER,
        args: quorum::args,
        secrets: ADMIN_KEYS,
        start: |start| {
            start.run(|run| async move {
                orderer_remove::remove(run.context, &run.roster, &run.what.subject, &run.args).await
            })
        },
    },
    Operation {
        name: "consenter-remove",
        summary: "remove a consenter whose orderer no longer exists from all channels (Raft, BFT)",
        changes: Some(Changes::Network),
        kind: "",
        args: consenter_remove::args,
        secrets: ADMIN_KEYS,
        start: |start| {
            start.run(|run| async move { consenter_remove::remove(&run.context, &run.args).await })
        },
    },
    Operation {
        name: migrate::NAME,
        summary: "migrate all channels from Raft to BFT, or from Kafka to Raft in 1.4",
        changes: Some(Changes::Spec),
        kind: "",
        args: migrate::args,
        secrets: ADMIN_KEYS,
        start: |start| {
            start.run(
                |run| async move { migrate::migrate(run.context, &run.roster, &run.args).await },
            )
        },
    },
    Operation {
        name: upgrade::NAME,
        summary: "upgrade to the next release: nodes one at a time, then channel capabilities",
        changes: Some(Changes::Spec),
        kind: "",
        args: upgrade::args,
        secrets: ADMIN_KEYS,
        start: |start| {
            start.run(
                |run| async move { upgrade::upgrade(run.context, &run.roster, &run.args).await },
            )
        },
    },
    Operation {
        name: "identity-issue",
        summary: "issue an identity to a user or application",
        changes: Some(Changes::Spec),
        kind: "",
        args: amend::identity_args,
        secrets: NO_SECRETS,
        start: |start| {
            start.run(|run| async move { amend::identity_issue(&run.context, &run.args).await })
        },
    },
    Operation {
        name: register::NAME,
        summary: "register a user or application with an organization's CA server",
        changes: Some(Changes::Network),
        kind: "",
        args: register::args,
        secrets: CA_PASSWORD,
        start: |start| start.register(),
    },
    Operation {
        name: revoke::NAME,
        summary: "revoke a user or peer in all channels of its organization",
        changes: Some(Changes::Network),
        kind: "",
        args: revoke::args,
        secrets: &[item::KEY, item::CA_KEY, item::CA_PASSWORD],
        start: revoke::start,
    },
    Operation {
        name: profile::NAME,
        summary: "save a connection profile with addresses and certificates for an organization's clients",
        changes: None,
        kind: kind::ORG,
        args: profile::args,
        secrets: NO_SECRETS,
        start: |start| start.connection_profile(),
    },
    Operation {
        name: "cert-renew",
        summary: "renew node and user certificates with the same keys, even after they expire",
        changes: Some(Changes::Spec),
        kind: "",
        args: renew::args,
        secrets: NO_SECRETS,
        start: |start| {
            let renewal = renew::Renewal::gather(&start.network, &start.what, start.host)?;
            start.run(|run| async move { renewal.run(&run.context).await })
        },
    },
];

fn no_args() -> Value {
    json!({"type": "object", "additionalProperties": false, "properties": {}})
}

fn channel_list_args() -> Value {
    json!({
        "type": "object", "additionalProperties": false, "properties": {},
        "x-chain-columns": ["CHANNEL", "NODE", "HEIGHT", "ROLE", "STATUS"],
    })
}
