//! What users run by name: `kubectl chain run NAME`. [`ALL`] says what each is, and which function does it.
//!
//! Every operation queries the present state before it changes something, so it may be stopped anywhere and started
//! again. Messages are signed by the Admin of their organisation; its key is read only with the user's consent, and is
//! part of no report.

pub mod addresses;
pub mod admission;
pub mod amend;
pub mod bring_up;
pub mod chaincode;
pub mod channel;
pub mod consenter_remove;
pub mod current_peers;
pub mod disable;
pub mod endorse;
pub mod fetch;
pub mod imported;
pub mod inherited;
pub mod invoke;
pub mod legacy;
pub mod members;
pub mod migrate;
pub mod new_servers;
pub mod old_servers;
pub mod orderer_join;
pub mod orderers;
pub mod profile;
pub mod register;
pub mod removed_orgs;
pub mod renew;
pub mod revoke;
pub mod rotate;
mod shared_ordering;
pub mod signing;
pub mod snapshot;
pub mod spec;
pub mod steps;
pub mod system_channel;
pub mod transactions;
pub mod undefined;
pub mod update;
pub mod upgrade;

use std::future::Future;

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::descriptor::Operation as Description;
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Topology};
use fabric_service::descriptor::kinds;
use fabric_service::fault::refuse;
use fabric_service::{Network, item, kind};
use serde_json::{Value, json};

use crate::client::context::OperationContext;
use crate::client::dial;
use crate::config::roster::Roster;
use crate::files::receipts::Receipts;
use crate::hooks::AFTER_READY;
use chain_plugin_sdk::descriptor::Changes;

/// The operation that joins all channels and deploys all chaincodes of the spec.
pub const BRING_UP: &str = "bring-up";

/// One operation.
struct Operation {
    name: &'static str,
    summary: &'static str,
    /// `None` for a query or an application transaction.
    changes: Option<Changes>,
    /// Kind of the subject that it works on; empty for the whole chain.
    kind: &'static str,
    args: fn() -> Value,
    secrets: &'static [&'static str],
    start: fn(Start<'_>) -> Result<AsyncOperation, Diagnostics>,
}

/// Secrets of an operation that signs as administrators.
pub const ADMIN_KEYS: &[&str] = &[item::KEY];
/// Secrets of an operation that registers as the administrator of a CA server.
const CA_PASSWORD: &[&str] = &[item::CA_PASSWORD];
/// Secrets of an operation that reads no key.
const NO_SECRETS: &[&str] = &[];

/// The operations that are run by name.
const OPERATIONS: &[Operation] = &[
    Operation {
        name: BRING_UP,
        summary: "join all channels and deploy all chaincodes in the spec",
        changes: Some(Changes::Network),
        kind: "",
        args: no_args,
        secrets: ADMIN_KEYS,
        start: |it| it.run(Run::bring_up),
    },
    Operation {
        name: "channel-create",
        summary: "create a channel and join its nodes to it",
        changes: Some(Changes::Spec),
        kind: "",
        args: amend::channel_args,
        secrets: NO_SECRETS,
        start: |it| it.run(|it| async move { amend::channel_create(&it.context, &it.args).await }),
    },
    Operation {
        name: "channel-join",
        summary: "join the orderers and peers of a channel's organizations to the channel",
        changes: Some(Changes::Network),
        kind: kind::CHANNEL,
        args: no_args,
        secrets: ADMIN_KEYS,
        start: |it| it.run(|it| async move { channel::join(&it.context, &it.what.subject).await }),
    },
    Operation {
        name: snapshot::NAME,
        summary: "join a peer to a channel from a ledger snapshot",
        changes: Some(Changes::Network),
        kind: kind::CHANNEL,
        args: snapshot::args,
        secrets: ADMIN_KEYS,
        start: |it| {
            it.run(
                |it| async move { snapshot::join(&it.context, &it.what.subject, &it.args).await },
            )
        },
    },
    Operation {
        name: "channel-list",
        summary: "list the channels of each orderer and peer, with block heights",
        changes: None,
        kind: "",
        args: channel_list_args,
        secrets: ADMIN_KEYS,
        start: |it| it.run(|it| async move { channel::list(&it.context).await }),
    },
    Operation {
        name: "channel-fetch",
        summary: "save a block of a channel to a file",
        changes: None,
        kind: kind::CHANNEL,
        args: fetch::args,
        secrets: ADMIN_KEYS,
        start: |it| {
            it.run(|it| async move { fetch::fetch(&it.context, &it.what.subject, &it.args).await })
        },
    },
    Operation {
        name: "channel-update",
        summary: "change a channel's batch settings, capabilities, policies or maintenance mode",
        changes: Some(Changes::Network),
        kind: kind::CHANNEL,
        args: update::args,
        secrets: ADMIN_KEYS,
        start: |it| {
            it.run(
                |it| async move { update::update(&it.context, &it.what.subject, &it.args).await },
            )
        },
    },
    Operation {
        name: "channel-add-org",
        summary: "add an organization to a channel",
        changes: Some(Changes::Spec),
        kind: kind::CHANNEL,
        args: members::args,
        secrets: ADMIN_KEYS,
        start: |it| {
            it.run(|it| async move {
                members::add(
                    &it.context,
                    &it.roster,
                    &it.what.subject,
                    &it.args,
                    &it.what.files,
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
        start: |it| {
            it.run(|it| async move {
                signing::sign(&it.context, &it.what.subject, &it.what.files).await
            })
        },
    },
    Operation {
        name: "channel-submit",
        summary: "submit a signed channel update or signed transactions from files",
        changes: Some(Changes::Network),
        kind: kind::CHANNEL,
        args: no_args,
        secrets: ADMIN_KEYS,
        start: |it| {
            it.run(|it| async move {
                signing::submit_files(&it.context, &it.what.subject, &it.what.files).await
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
        start: |it| {
            it.run(|it| async move {
                members::anchor_set(&it.context, &it.what.subject, &it.args).await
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
        start: |it| {
            let states = addresses::orderer_states(&it.network, it.host);
            it.run(|it| async move { addresses::update(&it.context, &it.roster, states).await })
        },
    },
    Operation {
        name: "chaincode-deploy",
        summary: "install, approve and commit a chaincode for this party's organizations",
        changes: Some(Changes::Network),
        kind: kind::CHAINCODE,
        args: legacy::args,
        secrets: ADMIN_KEYS,
        start: |it| it.run(Run::deploy),
    },
    Operation {
        name: "chaincode-package",
        summary: "save a chaincode package to a file and print its ID",
        changes: None,
        kind: kind::CHAINCODE,
        args: legacy::args,
        secrets: NO_SECRETS,
        start: |it| it.run(|it| async move { it.package() }),
    },
    Operation {
        name: "chaincode-install",
        summary: "install a chaincode on the peers that do not have it",
        changes: Some(Changes::Network),
        kind: kind::CHAINCODE,
        args: legacy::args,
        secrets: ADMIN_KEYS,
        start: |it| it.run(Run::install),
    },
    Operation {
        name: "chaincode-approve",
        summary: "approve a chaincode definition for this party's organizations",
        changes: Some(Changes::Network),
        kind: kind::CHAINCODE,
        args: no_args,
        secrets: ADMIN_KEYS,
        start: |it| it.run(Run::approve),
    },
    Operation {
        name: "chaincode-commit",
        summary: "commit a chaincode definition that has enough approvals",
        changes: Some(Changes::Network),
        kind: kind::CHAINCODE,
        args: no_args,
        secrets: ADMIN_KEYS,
        start: |it| it.run(Run::commit),
    },
    Operation {
        name: "chaincode-endorse",
        summary: "show and endorse a transaction from a file",
        changes: None,
        kind: kind::CHANNEL,
        args: no_args,
        secrets: ADMIN_KEYS,
        start: |it| it.run(Run::endorse),
    },
    Operation {
        name: "chaincode-upgrade",
        summary: "change the version, image or policy of a chaincode",
        changes: Some(Changes::Spec),
        kind: kind::CHAINCODE,
        args: steps::upgrade_args,
        secrets: ADMIN_KEYS,
        start: |it| it.run(Run::upgrade),
    },
    Operation {
        name: disable::NAME,
        summary: "stop endorsing a chaincode that is not in the spec",
        changes: Some(Changes::Network),
        kind: kind::CHANNEL,
        args: disable::args,
        secrets: ADMIN_KEYS,
        start: |it| {
            it.run(|it| async move { disable::run(&it.context, &it.what.subject, &it.args).await })
        },
    },
    Operation {
        name: "chaincode-invoke",
        summary: "send a transaction to a chaincode and wait until it is committed",
        changes: None,
        kind: kind::CHAINCODE,
        args: invoke::args,
        secrets: ADMIN_KEYS,
        start: |it| {
            it.run(
                |it| async move { invoke::invoke(&it.context, &it.what.subject, &it.args).await },
            )
        },
    },
    Operation {
        name: "chaincode-query",
        summary: "query a chaincode without sending a transaction",
        changes: None,
        kind: kind::CHAINCODE,
        args: invoke::args,
        secrets: ADMIN_KEYS,
        start: |it| {
            it.run(|it| async move { invoke::query(&it.context, &it.what.subject, &it.args).await })
        },
    },
    Operation {
        name: "org-definition",
        summary: "save an organization's definition to a file, so that other parties can add it to a channel",
        changes: None,
        kind: kind::ORG,
        args: no_args,
        secrets: NO_SECRETS,
        start: |it| {
            it.run(|it| async move {
                members::export_definition(&it.context, &it.roster, &it.what.subject)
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
        start: |it| {
            it.run(|it| async move { orderers::add(&it.context, &it.roster, &it.args).await })
        },
    },
    Operation {
        name: "orderer-remove",
        summary: "remove an orderer from all channels and stop it (Raft, BFT)",
        changes: Some(Changes::Spec),
        kind: kind::ORDERER,
        args: orderers::removal_args,
        secrets: ADMIN_KEYS,
        start: |it| {
            it.run(|it| async move {
                orderers::remove(it.context, &it.roster, &it.what.subject, &it.args).await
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
        start: |it| {
            it.run(|it| async move { consenter_remove::remove(&it.context, &it.args).await })
        },
    },
    Operation {
        name: migrate::NAME,
        summary: "migrate all channels from Raft to BFT, or from Kafka to Raft in 1.4",
        changes: Some(Changes::Spec),
        kind: "",
        args: migrate::args,
        secrets: ADMIN_KEYS,
        start: |it| {
            it.run(|it| async move { migrate::migrate(it.context, &it.roster, &it.args).await })
        },
    },
    Operation {
        name: upgrade::NAME,
        summary: "upgrade to the next release: nodes one at a time, then channel capabilities",
        changes: Some(Changes::Spec),
        kind: "",
        args: upgrade::args,
        secrets: ADMIN_KEYS,
        start: |it| {
            it.run(|it| async move { upgrade::upgrade(it.context, &it.roster, &it.args).await })
        },
    },
    Operation {
        name: "identity-issue",
        summary: "issue an identity to a user or application",
        changes: Some(Changes::Spec),
        kind: "",
        args: amend::identity_args,
        secrets: NO_SECRETS,
        start: |it| it.run(|it| async move { amend::identity_issue(&it.context, &it.args).await }),
    },
    Operation {
        name: register::NAME,
        summary: "register a user or application with an organization's CA server",
        changes: Some(Changes::Network),
        kind: "",
        args: register::args,
        secrets: CA_PASSWORD,
        start: |it| it.register(),
    },
    Operation {
        name: revoke::NAME,
        summary: "revoke a user or peer in all channels of its organization",
        changes: Some(Changes::Network),
        kind: "",
        args: revoke::args,
        secrets: revoke::SECRETS,
        start: revoke::start,
    },
    Operation {
        name: profile::NAME,
        summary: "save a connection profile with addresses and certificates for an organization's clients",
        changes: None,
        kind: kind::ORG,
        args: profile::args,
        secrets: NO_SECRETS,
        start: |it| it.connection_profile(),
    },
    Operation {
        name: "cert-renew",
        summary: "renew node and user certificates with the same keys, even after they expire",
        changes: Some(Changes::Spec),
        kind: "",
        args: renew::args,
        secrets: NO_SECRETS,
        start: |it| {
            let renewal = renew::Renewal::gather(&it.network, &it.what, it.host)?;
            it.run(|it| async move { renewal.run(&it.context).await })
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

/// Whose secrets an operation reads: those of the whole chain, since administrators are no children of channels or
/// nodes.
pub fn secrets_of(secrets: &[&str]) -> String {
    if secrets.is_empty() {
        String::new()
    } else {
        "chain".to_owned()
    }
}

/// The operations as the plugin's descriptor lists them.
pub fn descriptions() -> impl Iterator<Item = Description> {
    OPERATIONS
        .iter()
        .map(|it| {
            Description {
                name: it.name.to_owned(),
                summary: it.summary.to_owned(),
                kind: it.kind.to_owned(),
                args: (it.args)(),
                secrets: it.secrets.iter().map(|it| (*it).to_owned()).collect(),
                secrets_of: secrets_of(it.secrets),
                exec: match it.name {
                    addresses::NAME => kinds(&[dial::CONTAINER]),
                    BRING_UP => kinds(&[dial::CONTAINER, kind::PEER]),
                    "channel-join" | "channel-add-org" => kinds(&[kind::PEER]),
                    _ => Vec::new(),
                },
                ..Description::default()
            }
            .changing(it.changes)
        })
        .chain([rotate::description()])
}

/// Starts an operation.
pub fn start(all: Topology, what: Request, host: &dyn Host) -> Result<AsyncOperation, Diagnostics> {
    let name = match what.operation.as_str() {
        AFTER_READY => BRING_UP,
        rotate::NAME => {
            return rotate::start(Start {
                network: Network::new(all)?,
                signs: true,
                what,
                host,
            });
        }
        name => name,
    };
    let Some(operation) = OPERATIONS.iter().find(|it| it.name == name) else {
        let message = format!("unknown operation {}", what.operation);
        return Err(refuse("operation", "", message));
    };
    (operation.start)(Start {
        network: Network::new(all)?,
        signs: operation.secrets.contains(&item::KEY),
        what,
        host,
    })
}

/// What an operation starts with. Once it runs, it asks the host for nothing but steps.
pub struct Start<'a> {
    /// The network.
    pub network: Network,
    /// The request.
    pub what: Request,
    /// Whether keys of administrators are read.
    pub signs: bool,
    /// The host, which has facts and keys.
    pub host: &'a dyn Host,
}

/// An operation that works with the nodes of the network.
pub struct Run {
    context: OperationContext,
    roster: Roster,
    /// The request: subject, arguments and files.
    what: Request,
    args: Value,
}

impl Start<'_> {
    /// Starts an operation that works with nodes.
    pub fn run<W>(self, work: impl FnOnce(Run) -> W) -> Result<AsyncOperation, Diagnostics>
    where
        W: Future<Output = Result<Report, Diagnostics>> + 'static,
    {
        let roster = Roster::gather(&self.network, &self.what, self.host)?;
        let mut context =
            OperationContext::gather(self.network, &self.what, self.host, self.signs)?;
        let what = self.what;
        let receipts = Receipts::default();
        if ![AFTER_READY, BRING_UP].contains(&what.operation.as_str()) {
            context.receipts = Some(Receipts::clone(&receipts));
        }
        Ok(AsyncOperation::new(what.now_ms, move |runner| {
            let work = Box::pin(work(Run {
                context: context.with_runner(runner),
                roster,
                args: serde_json::from_str(&what.args).unwrap_or_default(),
                what,
            }));
            async move {
                let mut report = work.await?;
                // A later update of a channel makes the earlier file outdated.
                for file in receipts.take().into_iter().rev() {
                    if report.files.iter().all(|other| other.name != file.name) {
                        report.files.push(file);
                    }
                }
                Ok(report)
            }
        }))
    }

    fn register(self) -> Result<AsyncOperation, Diagnostics> {
        let session = register::CaSession::gather(&self.network, &self.what, self.host)?;
        Ok(AsyncOperation::new(self.what.now_ms, move |runner| {
            session.register(runner)
        }))
    }

    fn connection_profile(self) -> Result<AsyncOperation, Diagnostics> {
        let profile = profile::make(&self.network, &self.what, self.host)?;
        Ok(AsyncOperation::new(self.what.now_ms, move |_| async {
            Ok(profile)
        }))
    }
}

impl Run {
    /// Whether chaincodes have the life cycle of 1.4.
    fn is_legacy(&self) -> bool {
        self.context.network.release.system_channel()
    }

    async fn bring_up(self) -> Result<Report, Diagnostics> {
        let caller = if self.what.operation == AFTER_READY {
            bring_up::Caller::Hook
        } else {
            bring_up::Caller::User
        };
        bring_up::bring_up(self.context, &self.roster, caller).await
    }

    async fn deploy(self) -> Result<Report, Diagnostics> {
        let (context, on, files) = (&self.context, &self.what.subject, &self.what.files);
        if self.is_legacy() {
            return legacy::deploy_one(context, on, &self.args, files).await;
        }
        // A user who started with this command may give it the files that come back from other parties.
        if !files.is_empty() {
            return self.endorse_files().await;
        }
        chaincode::deploy_one(context, on).await
    }

    async fn endorse_files(&self) -> Result<Report, Diagnostics> {
        let chaincode = self.context.chaincode(&self.what.subject)?;
        endorse::endorse(&self.context, &chaincode.about.channel, &self.what.files).await
    }

    async fn install(self) -> Result<Report, Diagnostics> {
        let (context, on) = (&self.context, &self.what.subject);
        if self.is_legacy() {
            return legacy::install(context, on, &self.args, &self.what.files).await;
        }
        steps::install(context, on).await
    }

    fn package(&self) -> Result<Report, Diagnostics> {
        let (context, on) = (&self.context, &self.what.subject);
        if self.is_legacy() {
            return legacy::package(context, on, &self.args, &self.what.files);
        }
        steps::package(context, on)
    }

    async fn upgrade(self) -> Result<Report, Diagnostics> {
        let (context, on) = (&self.context, &self.what.subject);
        if self.is_legacy() {
            return legacy::upgrade(context, on, &self.args, &self.what.files).await;
        }
        steps::upgrade(context, on, &self.args).await
    }

    async fn approve(self) -> Result<Report, Diagnostics> {
        if self.is_legacy() {
            return Err(legacy::not_in_legacy(&self.what.operation));
        }
        steps::approve(&self.context, &self.what.subject).await
    }

    async fn commit(self) -> Result<Report, Diagnostics> {
        if self.is_legacy() {
            return Err(legacy::not_in_legacy(&self.what.operation));
        }
        if !self.what.files.is_empty() {
            return self.endorse_files().await;
        }
        steps::commit(&self.context, &self.what.subject).await
    }

    async fn endorse(self) -> Result<Report, Diagnostics> {
        if self.is_legacy() {
            return Err(legacy::not_in_legacy(&self.what.operation));
        }
        endorse::endorse(&self.context, &self.what.subject, &self.what.files).await
    }
}
