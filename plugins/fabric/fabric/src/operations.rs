//! The operations that users run with `kubectl chain run NAME`. [`OPERATIONS`] lists each operation and its function.
//!
//! Every operation queries the current state before it changes anything, so it can be interrupted at any point and run again. Each
//! organization's Admin signs its messages. The Admin's key is read only with the user's consent, and never appears in a report.

pub mod amend;
pub mod bring_up;
mod catalog;
pub mod chaincodes;
pub mod channels;
pub mod identities;
pub mod ordering;
pub mod spec;
mod transaction;
pub mod upgrade;

use std::future::Future;

use chain_plugin_sdk::async_operation::AsyncOperation;
use chain_plugin_sdk::descriptor::Operation as Description;
use chain_plugin_sdk::{Diagnostics, Host, Report, Request, Topology};
use fabric_service::descriptor::kinds;
use fabric_service::fault::refuse;
use fabric_service::{Network, item, kind};
use serde_json::Value;

use self::catalog::OPERATIONS;
use self::chaincodes::{chaincode, endorse, legacy, steps};
use self::channels::{addresses, new_peer};
use self::identities::{profile, register, rotate};
use crate::client::context::OperationContext;
use crate::client::dial;
use crate::config::roster::Roster;
use crate::hooks::AFTER_READY;
use chain_plugin_sdk::descriptor::Changes;

/// The operation that joins all channels and deploys all chaincodes of the spec.
pub const BRING_UP: &str = "bring-up";

/// An entry in the table of operations.
struct Operation {
    name: &'static str,
    summary: &'static str,
    /// What the operation changes. `None` for a query or an application transaction.
    changes: Option<Changes>,
    /// The kind of subject that the operation works on, or empty for the whole chain.
    kind: &'static str,
    args: fn() -> Value,
    secrets: &'static [&'static str],
    start: fn(Start<'_>) -> Result<AsyncOperation, Diagnostics>,
}

/// The secrets that an operation needs to sign as an admin.
pub const ADMIN_KEYS: &[&str] = &[item::KEY];

/// Returns the part of the chain whose secrets an operation may read.
/// This is always the whole chain, because the admin users belong to organizations, not to the
/// channel or node that the operation works on.
pub fn secrets_of(secrets: &[&str]) -> String {
    if secrets.is_empty() {
        String::new()
    } else {
        "chain".to_owned()
    }
}

/// Returns the operation entries for the plugin's descriptor.
pub fn descriptions() -> impl Iterator<Item = Description> {
    OPERATIONS
        .iter()
        .map(|operation| {
            Description {
                name: operation.name.to_owned(),
                summary: operation.summary.to_owned(),
                kind: operation.kind.to_owned(),
                args: (operation.args)(),
                secrets: operation
                    .secrets
                    .iter()
                    .map(|secret| (*secret).to_owned())
                    .collect(),
                secrets_of: secrets_of(operation.secrets),
                exec: match operation.name {
                    addresses::NAME => kinds(&[dial::CONTAINER]),
                    BRING_UP => kinds(&[dial::CONTAINER, kind::PEER]),
                    "channel-join" | "channel-add-org" | "channel-submit" | "orderer-remove"
                    | "consenter-remove" => kinds(&[kind::PEER]),
                    _ => Vec::new(),
                },
                ..Description::default()
            }
            .changing(operation.changes)
        })
        .chain([rotate::description()])
}

/// Starts an operation.
pub fn start(all: Topology, what: Request, host: &dyn Host) -> Result<AsyncOperation, Diagnostics> {
    let name = match what.operation.as_str() {
        AFTER_READY => BRING_UP,
        name @ (rotate::NAME | new_peer::NAME) => {
            let is_rotation = name == rotate::NAME;
            let start = Start {
                network: Network::new(all)?,
                signs: true,
                what,
                host,
            };
            return if is_rotation {
                rotate::start(start)
            } else {
                start.run(|run| async move { new_peer::join(run.context, &run.what.subject).await })
            };
        }
        name => name,
    };
    let Some(operation) = OPERATIONS.iter().find(|operation| operation.name == name) else {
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

/// The inputs of an operation. Once the operation runs, it calls the host only to run steps.
pub struct Start<'a> {
    /// The topology of the network.
    pub network: Network,
    /// The request, with its subject, arguments and files.
    pub what: Request,
    /// Whether the operation reads the admins' private keys.
    pub signs: bool,
    /// The host, which provides facts and keys.
    pub host: &'a dyn Host,
}

/// The state of a running operation that calls the network's nodes.
pub struct Run {
    context: OperationContext,
    roster: Roster,
    /// The request, with its subject, arguments and files.
    what: Request,
    args: Value,
}

impl Start<'_> {
    /// Gathers the context, and starts `work` as an operation that calls nodes.
    pub fn run<W>(self, work: impl FnOnce(Run) -> W) -> Result<AsyncOperation, Diagnostics>
    where
        W: Future<Output = Result<Report, Diagnostics>> + 'static,
    {
        let roster = Roster::gather(&self.network, &self.what, self.host)?;
        let mut context =
            OperationContext::gather(self.network, &self.what, self.host, self.signs)?;
        let what = self.what;
        context.writes_files = ![AFTER_READY, BRING_UP].contains(&what.operation.as_str());
        Ok(AsyncOperation::new(what.now_ms, move |runner| {
            Box::pin(work(Run {
                context: context.with_runner(runner),
                roster,
                args: serde_json::from_str(&what.args).unwrap_or_default(),
                what,
            }))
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
    /// Returns whether chaincodes use the Fabric 1.4 lifecycle.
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
        // This command also accepts the endorsement files that other parties send back, so the user can finish with the same command.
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
        steps::commit(&self.context, &self.what.subject, &self.args).await
    }

    async fn endorse(self) -> Result<Report, Diagnostics> {
        if self.is_legacy() {
            return Err(legacy::not_in_legacy(&self.what.operation));
        }
        endorse::endorse(&self.context, &self.what.subject, &self.what.files).await
    }
}
