//! Code shared by `kms_sm` and `kms_eth`, which store a node's account in a password-protected `kms.db` (v4.0.0 and v5.0.0).
//!
//! For both nodes and accounts, `kms.db` and `key_file` (the password) are stored as secrets. `key_id` and `node_address` are stored as
//! public items.
//!
//! The two releases derive the encryption key differently. With a database of the other release, a KMS would silently sign with a wrong
//! key. So the plugin generates each account for the chain's release, which never changes, and verifies a database before importing it.

pub(crate) mod account;

use chain_plugin_sdk::descriptor::{Descriptor, KeptSpec, Phase, Port};
use chain_plugin_sdk::{
    CallContext, Change, Delivery, Diagnostics, Host, Provisioned, Rendered, Request, Topology,
    error, schema,
};
use cita_cloud_formats::kms::Generation;
use cita_cloud_formats::kms_db;
use cita_cloud_formats::service::Service;
use cita_cloud_formats::v6::Family;
use plugin_pods::descriptor::need;
use serde_json::json;

use crate::admin::rotation;
use crate::admin::{self, AdminOperation, Signer};
use crate::container::{self, ServiceContainer};
use crate::release::Images;
use crate::test_transaction;
use crate::{CHAIN, KmsFacts, Release, Run, app_account, facts, new_account};

const SERVICE: Service = Service::Kms;

/// The name of the item that holds a copy of the super admin's private key, as 64 hex digits. With this copy, the admin operations do not
/// need to read the keys of other accounts.
pub const ADMIN_KEY: &str = "admin_key";
/// The file from which the KMS reads its password.
pub const KEY_FILE: &str = "key_file";
/// The file with the ID of the node's key in the database.
pub const KEY_ID: &str = "key_id";
/// The file with the node's address.
pub const NODE_ADDRESS: &str = "node_address";

/// The properties that distinguish one KMS plugin from another.
#[derive(Debug)]
pub struct Kind {
    /// Name of the plugin.
    pub name: &'static str,
    /// A one-line description of the plugin.
    pub summary: &'static str,
    /// The crypto family of the KMS.
    pub family: Family,
    /// The default container images.
    pub images: Images,
}

/// An instance of the KMS plugin, which handles the host's calls for one chain.
#[derive(Debug)]
pub struct Kms {
    kind: &'static Kind,
    accounts: Vec<String>,
    release: Release,
}

/// Returns the method by which the KMS of this release derives its encryption key from the password.
const fn generation(release: Release) -> Generation {
    match release {
        Release::V4 => Generation::V4,
        Release::V5 => Generation::V5,
    }
}

fn port() -> Port {
    container::grpc(SERVICE, "kms", "pod", "grpc")
}

/// Returns the descriptor of a KMS plugin.
#[must_use]
pub fn descriptor(kind: &Kind) -> Descriptor {
    let kinds = || vec!["account".to_owned(), "node".to_owned()];
    let kept = |name: &str, secret: bool| KeptSpec {
        name: name.to_owned(),
        kinds: kinds(),
        secret,
        ..KeptSpec::default()
    };
    let shared = |name: &str| KeptSpec {
        share: vec![Service::Consensus.name().to_owned()],
        ..kept(name, true)
    };
    let mut descriptor = Descriptor {
        options: container::options(schema::of::<account::Options>()),
        kept: vec![
            // Share the database with the consensus services that sign their votes without calling the KMS.
            shared(kms_db::FILE_NAME),
            shared(KEY_FILE),
            kept(KEY_ID, false),
            kept(NODE_ADDRESS, false),
            KeptSpec {
                kinds: vec!["account".to_owned()],
                ..kept(ADMIN_KEY, true)
            },
        ],
        operations: admin::operations(ADMIN_KEY)
            .into_iter()
            .chain([
                new_account::operation(),
                app_account::operation(),
                test_transaction::operation(),
            ])
            .collect(),
        needs: vec![need(
            Phase::Operate,
            "consensus",
            Phase::Provision,
            "node",
            true,
        )],
        ports: vec![port()],
        resources: container::requests("10m", "16Mi"),
        series: Release::series(),
        images: kind.images.declared(),
        permissions: app_account::permissions(),
        ..container::descriptor(SERVICE, kind.name, kind.summary, kind.images.v4)
    };
    descriptor.kept.extend(app_account::kept());
    let provisioned = [kinds(), vec![CHAIN.to_owned()]].concat();
    descriptor.on.insert(Phase::Provision, provisioned);
    // At level `info`, this KMS logs its password hash, and anyone who can view the namespace can read the logs.
    if let Some(level) = descriptor
        .options
        .pointer_mut("/properties/logLevel/default")
    {
        *level = json!("warn");
    }
    let reason = "before release 6.7, the key is part of a database on the node's volume; in v5.0.0, add a new validator and remove this one";
    descriptor.with_key(
        rotation::KEY,
        &chain_plugin_sdk::rotate::Key::refused(NODE_ADDRESS, reason),
    )
}

impl Kms {
    /// Creates the KMS plugin's state for one chain. `kind` selects `kms_sm` or `kms_eth`.
    #[must_use]
    pub fn open(topology: Topology, kind: &'static Kind) -> Self {
        let release = Release::of(&topology);
        let of_kind = topology
            .subjects
            .into_iter()
            .filter(|subject| subject.kind == "account");
        Self {
            kind,
            accounts: of_kind.map(|subject| subject.id).collect(),
            release,
        }
    }

    /// Creates the account of a node or of the super admin, unless the account exists. Publishes the account's address for other plugins.
    pub fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        if at.call.subject == CHAIN {
            return app_account::provision(at, self.kind.family);
        }
        let is_account = self.accounts.contains(&at.call.subject);
        let (keep, address, key_id) = if let Some(address) = at.kept_text(NODE_ADDRESS) {
            let key_id = at
                .kept_text(KEY_ID)
                .unwrap_or_else(|| kms_db::KEY_ID_FILE.to_owned());
            (Vec::new(), address, key_id)
        } else {
            // Store a copy of the super admin's private key, except in v4.0.0. That release does not verify who signed a settings change,
            // so it needs no copy.
            let keeps_key = is_account && self.release != Release::V4;
            account::create(at, self.kind.family, generation(self.release), keeps_key)?
        };
        let key_id = key_id.parse().map_err(|_| {
            let message = format!("the stored {KEY_ID} of {} is not a number", at.call.subject);
            vec![error("kept", "", message)]
        })?;
        let facts = KmsFacts {
            address,
            key_id,
            grpc_port: (!is_account).then(|| SERVICE.grpc_port()),
        };
        Ok(Provisioned {
            keep,
            ..facts::provisioned(&facts)
        })
    }

    /// Renders a node's KMS container, with its database and password.
    pub fn render(&self, at: &CallContext<'_>) -> Result<Rendered, Diagnostics> {
        let container = ServiceContainer {
            service: SERVICE,
            // Make `kms.db` accessible only to its owner. The file is copied from a mounted Secret to the volume, and would otherwise keep
            // the Secret's file mode.
            run: Run::new("kms", &["kms", "run", "-p", "50005", "-k", "/kms/key_file"])
                .folder("logs")
                .file(kms_db::FILE_NAME)
                .private(kms_db::FILE_NAME),
            ports: vec![port()],
        };
        Ok(container
            .rendered_from(at, &self.kind.images.chosen(at, self.release))?
            .bind(
                "kms",
                "/data/kms.db",
                at.own(kms_db::FILE_NAME),
                Delivery::SeedOnce,
                Change::Roll,
            )
            .bind(
                "kms",
                "/kms/key_file",
                at.own(KEY_FILE),
                Delivery::Mounted,
                Change::Roll,
            )
            .build())
    }
}

/// Starts a super admin operation, `account-create`, or a hook.
pub fn operation(
    all: Topology,
    what: &Request,
    host: &dyn Host,
    family: Family,
) -> Result<AdminOperation, Diagnostics> {
    if what.operation == new_account::NAME {
        return new_account::create(&all, what, family).map(AdminOperation::made);
    }
    if what.operation == app_account::OPERATION {
        return app_account::describe(what, host, family).map(AdminOperation::made);
    }
    if what.operation == test_transaction::NAME {
        return test_transaction::start(all, what, host, family).map(AdminOperation);
    }
    let signer = || Signer::of(what, host, family, ADMIN_KEY);
    if what.operation == rotation::NAME {
        return rotation::start(all, what, host, signer().ok()).map(AdminOperation);
    }
    AdminOperation::start(all, what, host, signer)
}
