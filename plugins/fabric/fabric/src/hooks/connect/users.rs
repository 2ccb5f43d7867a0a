//! Selects the identities that `connect` returns. Only users qualify, so a node's key is never read.

use chain_plugin_sdk::{Diagnostic, Diagnostics, Host, Subject, reference, warning};
use fabric_service::facts::NodeIdentity;
use fabric_service::fault::{refuse, refuse_with};
use fabric_service::{Network, extra, item, kind, role};

use crate::client::context::required_fact;
use crate::config::revoked::{RevokedIdentities, remembered};

/// The maximum number of names for shell completion.
const MAX_COMPLETIONS: usize = 1000;

/// The maximum number of names in an error.
const MAX_LISTED: usize = 10;

/// The PEM files of a user's MSP folder.
pub struct Identity {
    /// The user's certificate.
    pub certificate: String,
    /// The user's key, if credentials were requested.
    pub key: Option<String>,
    /// The administrator's certificate, which an MSP without node OUs must list.
    pub admin_certificate: Option<String>,
}

fn own_users(network: &Network) -> impl Iterator<Item = &Subject> {
    network.of_kind(kind::USER).filter(|user| !user.foreign)
}

/// The names that `--user` accepts.
pub fn names(network: &Network) -> Vec<String> {
    let users = own_users(network).take(MAX_COMPLETIONS);
    users.map(|user| user.name.clone()).collect()
}

/// Finds the users in a comma-separated list. Without a list, returns the first client of an organization with peers, if any.
pub fn select<'a>(
    network: &'a Network,
    list: Option<&str>,
) -> Result<Vec<&'a Subject>, Diagnostics> {
    let Some(list) = list else {
        for user in own_users(network) {
            if extra::of::<extra::User>(user)?.role == "client"
                && extra::of::<extra::Org>(network.parent(user)?)?.application
            {
                return Ok(vec![user]);
            }
        }
        return Ok(Vec::new());
    };
    let find = |name: &str| own_users(network).find(|user| user.name == name);
    // Try the whole text as one name first, because a user's name can contain a comma.
    if let Some(user) = find(list) {
        return Ok(vec![user]);
    }
    list.split(',')
        .map(|name| find(name).ok_or_else(|| unknown_user(network, name)))
        .collect()
}

fn unknown_user(network: &Network, name: &str) -> Diagnostics {
    let mut available = names(network);
    if available.len() > MAX_LISTED {
        available.truncate(MAX_LISTED);
        available.push("...".to_owned());
    }
    let hint = format!("available users: {}", available.join(", "));
    refuse_with("user", "", format!("user {name:?} not found"), hint)
}

/// Reads a user's signing key.
pub fn key(host: &dyn Host, user: &Subject) -> Result<String, Diagnostics> {
    let bytes = host.kept(&reference(role::MSP, &user.id, item::KEY));
    let key = bytes.and_then(|bytes| String::from_utf8(bytes).ok());
    key.ok_or_else(|| refuse("key", "", format!("cannot read the key of {}", user.name)))
}

/// Combines a user's key with the certificates that belong in the user's MSP folder.
pub fn identity(
    network: &Network,
    host: &dyn Host,
    user: &Subject,
    key: Option<String>,
) -> Result<Identity, Diagnostics> {
    let certificate = |id: &str| {
        required_fact::<NodeIdentity>(host, id, role::MSP).map(|facts| facts.certificate)
    };
    let org = network.parent(user)?;
    let admins = if extra::of::<extra::Org>(org)?.node_ous {
        Vec::new()
    } else {
        extra::administrators(network, &org.id)?
    };
    Ok(Identity {
        certificate: certificate(&user.id)?,
        key,
        admin_certificate: admins.first().copied().map(certificate).transpose()?,
    })
}

/// Warns if an application gets no identity, or a revoked identity.
///
/// If the default user is revoked, `connect` does not fall back to the next user.
/// A fallback would put a valid key into the Secret of the application that was meant to be locked out.
pub fn notes(
    network: &Network,
    host: &dyn Host,
    users: &[&Subject],
    credentials: bool,
) -> Result<Vec<Diagnostic>, Diagnostics> {
    let mut notes = Vec::new();
    if users.is_empty() && credentials {
        let message = "no identity was selected, because the chain has only administrators";
        let hint =
            "add a user with the operation identity-issue, or name an administrator with --user";
        notes.push(warning("user", "", message).hint(hint));
    }
    for user in users {
        let revoked: RevokedIdentities = remembered(host, &network.parent(user)?.id);
        if revoked.who().contains(user.name.as_str()) {
            let message = format!("{} is revoked, so peers reject its requests", user.name);
            notes.push(warning("user", "", message).hint("select another user with --user"));
        }
    }
    Ok(notes)
}
