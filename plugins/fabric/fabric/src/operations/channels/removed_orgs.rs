//! Lets `channel-remove-org` sign on behalf of organizations that are no longer in the spec.
//! This is needed in a channel with two members, where a majority requires the signature of the removed organization too.

use chain_plugin_sdk::Diagnostics;
use chain_plugin_sdk::async_operation::AsyncOperation;
use fabric_identity::identity::Identity;
use fabric_identity::key::PrivateKey;
use fabric_service::{item, kind};
use serde_json::Value;

use crate::client::blocks;
use crate::client::context::Org;
use crate::config::membership::Membership;
use crate::operations::{Start, channels::members};
use crate::removed::{Removed, user_item};

/// Returns the argument schema of `channel-remove-org`. The schema also asks the host for the private keys of organizations that were
/// removed from the spec.
pub fn args() -> Value {
    let mut schema = members::args();
    if let Some(keywords) = schema.as_object_mut() {
        keywords.insert("x-chain-removed".to_owned(), true.into());
    }
    schema
}

/// Starts `channel-remove-org`.
pub fn start(start: Start<'_>) -> Result<AsyncOperation, Diagnostics> {
    let mut admins = Vec::new();
    for (user, certificate) in Removed::of(&start.network).certificates(start.host) {
        if let Some(org) = user.strip_prefix("Admin@") {
            let key = user_item(start.host, &user, item::KEY)
                .and_then(|key| PrivateKey::parse_pem(&key).ok());
            admins.push((format!("{}/{org}", kind::ORG), certificate, key));
        }
    }
    start.run(|mut run| async move {
        let context = &mut run.context;
        if !admins.is_empty() {
            let config =
                blocks::configuration(context, context.channel(&run.what.subject)?).await?;
            let membership = Membership::of(&config.group, context.now_ms());
            for (id, certificate, key) in admins {
                if let Some(msp_id) = membership.removed_org(context, &certificate) {
                    let admin = key.and_then(|key| Identity::new(&msp_id, &certificate, key).ok());
                    context.orgs.push(Org {
                        tls_ca: Vec::new(),
                        id,
                        msp_id,
                        admin,
                        peers: Vec::new(),
                        orderers: Vec::new(),
                    });
                }
            }
        }
        members::remove(context, &run.what.subject, &run.args).await
    })
}
