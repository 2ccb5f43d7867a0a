//! The identity of a node: its node key, its account, and the account's keystore file with a password of its own.
//!
//! Both keys may be given by the user; they are checked when the node is created, and never read again. An account whose
//! file has the empty password is encrypted anew under a random one.

use chain_plugin_sdk::{CallContext, Diagnostics, Item};
use quorum_formats::account::{Account, Password};
use quorum_formats::enode::NodeId;
use quorum_formats::keystore::{Keystore, KeystoreError, Seed};
use quorum_formats::node_key::NodeKey;
use quorum_service::container::item;
use quorum_service::fault::{at as fault_at, refuse, refuse_with};
use quorum_service::proposer_order;

use crate::options::{ImportedKeys, Options};

/// The node's private key.
pub const NODE_KEY: &str = "nodekey";
/// Its public half. Public items can be read on later runs, so this one also tells that the keys exist.
pub const NODE_ID: &str = "node-id";
/// The file of the account.
pub const KEYSTORE: &str = "keystore";
/// The account's address.
pub const ACCOUNT: &str = "account-address";
/// The password of the account's file.
pub const PASSWORD: &str = "password";

/// How many node keys are tried for an address with a stable order. About one in three has one.
const MAX_KEY_ATTEMPTS: usize = 64;

/// The public halves.
#[derive(Debug)]
pub struct Identity {
    /// Public key of the node.
    pub node: NodeId,
    /// Address of its account.
    pub account: String,
}

/// The node's identity, and the items to keep when it is created now.
pub fn identity(at: &CallContext<'_>) -> Result<(Vec<Item>, Identity), Diagnostics> {
    if let (Some(node), Some(account)) = (at.kept_text(NODE_ID), at.kept_text(ACCOUNT)) {
        let node = node.parse().map_err(fault_at(NODE_ID, ""))?;
        return Ok((Vec::new(), Identity { node, account }));
    }
    create(at)
}

fn create(at: &CallContext<'_>) -> Result<(Vec<Item>, Identity), Diagnostics> {
    let imported = ImportedKeys::of(at)?;
    let node = match &imported.node_key {
        Some(text) => NodeKey::parse(text).map_err(fault_at("node-key", "/nodeKey"))?,
        None => generate_node_key(at)?,
    };
    let (account, file, password) = if let Some(text) = &imported.account_key {
        import(at, text, imported.password())?
    } else {
        let account = Account::generate(&mut |length| at.host.entropy(length))
            .map_err(fault_at("entropy", ""))?;
        encrypt(at, account)?
    };
    let identity = Identity {
        node: node.id(),
        account: account.address().to_string(),
    };
    let keep = vec![
        item(NODE_KEY, &node.key_file(), true),
        item(NODE_ID, &identity.node.to_string(), false),
        item(KEYSTORE, &file, true),
        item(ACCOUNT, &identity.account, false),
        item(PASSWORD, &password.file(), true),
        quorum_service::funded_account::keys_version(),
    ];
    Ok((keep, identity))
}

/// Generates a node key whose address keeps its place among the validators after a restart; see [`proposer_order`].
fn generate_node_key(at: &CallContext<'_>) -> Result<NodeKey, Diagnostics> {
    let generate = || {
        NodeKey::generate(&mut |length| at.host.entropy(length)).map_err(fault_at("entropy", ""))
    };
    for _ in 1..MAX_KEY_ATTEMPTS {
        let key = generate()?;
        if proposer_order::is_stable(key.address()) {
            return Ok(key);
        }
    }
    generate()
}

/// Encrypts an account into a new file, under a random password.
fn encrypt(
    at: &CallContext<'_>,
    account: Account,
) -> Result<(Account, String, Password), Diagnostics> {
    let options = Options::of(at)?;
    let entropy = &mut |length| at.host.entropy(length);
    let password = Password::generate(entropy).map_err(fault_at("entropy", ""))?;
    let seed = Seed::draw(entropy).map_err(fault_at("entropy", ""))?;
    let file = Keystore::encrypt(account.pair(), &password, options.keystore.into(), &seed)
        .and_then(|keystore| keystore.render())
        .map_err(fault_at("keystore", ""))?;
    Ok((account, file, password))
}

/// Decrypts an account from the file that the user gave.
fn import(
    at: &CallContext<'_>,
    file: &str,
    password: Password,
) -> Result<(Account, String, Password), Diagnostics> {
    let keystore = Keystore::parse(file).map_err(fault_at("account-key", "/accountKey"))?;
    let account = keystore.decrypt(&password).map_err(|fault| match fault {
        KeystoreError::Password => refuse_with(
            "account-key",
            "/accountPassword",
            "cannot decrypt `accountKey` with `accountPassword`",
            "set `accountPasswordFile` to the file that contains the password; the default password is empty",
        ),
        fault => refuse("account-key", "/accountKey", fault.to_string()),
    })?;
    let account = Account::from(account);
    if password == Password::empty() {
        return encrypt(at, account);
    }
    Ok((account, file.to_owned(), password))
}
