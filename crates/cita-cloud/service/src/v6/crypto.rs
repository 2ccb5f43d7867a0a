//! Code shared by `crypto_sm` and `crypto_eth`, which provide accounts as files for the other services.
//!
//! The role has no container, because the 6.7 services have their cryptography built in.

use chain_plugin_sdk::descriptor::{Descriptor, KeptSpec, Phase};
use chain_plugin_sdk::rotate::Key;
use chain_plugin_sdk::{CallContext, Diagnostic, Diagnostics, Provisioned, error, schema, warning};
use cita_cloud_formats::v6::Family;
use cita_cloud_formats::v6::account::{Account, AccountOfScalar};
use plugin_pods::descriptor::{need, text_item};

use super::facts::CryptoFacts;
use super::{RELEASE, REPOSITORY, TAG, file, own_key};
use crate::admin;
use crate::kms::ADMIN_KEY;
use crate::test_transaction;
use crate::{CHAIN, STACK, SUPER_ADMIN, app_account, facts, new_account};

/// The name of the role.
pub const ROLE: &str = "crypto";

/// Returns the descriptor of a plugin that generates the accounts of one crypto family.
#[must_use]
pub fn descriptor(name: &str, summary: &str) -> Descriptor {
    let kinds = || vec!["account".to_owned(), "node".to_owned()];
    Descriptor {
        name: name.to_owned(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        summary: summary.to_owned(),
        license: "Apache-2.0".to_owned(),
        stack: STACK.to_owned(),
        role: ROLE.to_owned(),
        series: vec![RELEASE.to_owned()],
        options: schema::of::<own_key::Options>(),
        on: [(Phase::Provision, [kinds(), vec![CHAIN.to_owned()]].concat())].into(),
        kept: [
            KeptSpec {
                name: file::PRIVATE_KEY.to_owned(),
                kinds: kinds(),
                secret: true,
                share: vec!["consensus".to_owned(), "controller".to_owned()],
                ..KeptSpec::default()
            },
            KeptSpec {
                name: file::NODE_ADDRESS.to_owned(),
                kinds: kinds(),
                ..KeptSpec::default()
            },
            KeptSpec {
                name: ADMIN_KEY.to_owned(),
                kinds: vec!["account".to_owned()],
                secret: true,
                ..KeptSpec::default()
            },
        ]
        .into_iter()
        .chain(app_account::kept())
        .collect(),
        permissions: app_account::permissions(),
        needs: vec![need(
            Phase::Operate,
            "consensus",
            Phase::Provision,
            "node",
            false,
        )],
        operations: admin::operations(ADMIN_KEY)
            .into_iter()
            .chain([
                admin::rotation::operation(ADMIN_KEY),
                new_account::operation(),
                app_account::operation(),
                test_transaction::operation(),
            ])
            .collect(),
        ..Descriptor::default()
    }
    .with_key(
        admin::rotation::KEY,
        &Key::coordinated(&[file::PRIVATE_KEY, file::NODE_ADDRESS, ADMIN_KEY]),
    )
}

/// Creates the account of a node or of the super admin, unless the account exists. Publishes the account's address for other plugins.
pub fn provision(
    at: &CallContext<'_>,
    family: Family,
    of_scalar: AccountOfScalar,
) -> Result<Provisioned, Diagnostics> {
    if at.call.subject == CHAIN {
        return app_account::provision(at, family);
    }
    let (keep, address) = if let Some(address) = at.kept_text(file::NODE_ADDRESS) {
        (Vec::new(), address)
    } else {
        let account = match own_key::account(at, of_scalar)? {
            Some(account) => account,
            None => Account::generate(&mut |length| at.host.entropy(length), of_scalar)
                .map_err(|fault| vec![error("entropy", "", fault.to_string())])?,
        };
        let address = account.address();
        let mut keep = vec![
            text_item(file::PRIVATE_KEY, &account.private_key(), true),
            text_item(file::NODE_ADDRESS, &address, false),
        ];
        if at.call.subject == SUPER_ADMIN {
            keep.push(text_item(ADMIN_KEY, &account.private_key(), true));
        }
        (keep, address)
    };
    let family = family.to_string();
    Ok(Provisioned {
        keep,
        ..facts::provisioned(&CryptoFacts { address, family })
    })
}

/// Returns a warning if the node has an `eth` account but uses the plugin's published image. That image is built for the `sm` crypto
/// family. `features` lists the build features that a compatible image needs.
#[must_use]
pub fn image_warning(at: &CallContext<'_>, plugin: &str, features: &str) -> Option<Diagnostic> {
    let role = &at.call.role;
    let image = at.image(role);
    let account: CryptoFacts = at.fact(&at.call.subject, ROLE).ok()?;
    // Also recognize the official images on Docker Hub (`citacloud`), because chains that were created with those images still use them.
    let is_published = [REPOSITORY, "citacloud"]
        .iter()
        .any(|registry| image.ends_with(&format!("{registry}/{plugin}:{TAG}")));
    if account.family != Family::Eth.to_string() || !is_published {
        return None;
    }
    let message = format!("{image} is built for crypto_sm and does not work with crypto_eth");
    let hint = format!(
        "set `--{role}-image` to an image built with `--no-default-features --features {features}`"
    );
    Some(warning("crypto", "", message).hint(hint))
}
