//! A node's identity: its node key, its account, and the account's keystore file and password.
//!
//! The user may provide both keys. They are validated when the node is created, and never read again. A keystore with an empty password
//! is re-encrypted with a random password.

use chain_plugin_sdk::{CallContext, Diagnostic, Diagnostics, Item, warning};
use quorum_formats::account::{Account, Password};
use quorum_formats::enode::NodeId;
use quorum_formats::keystore::{Keystore, KeystoreError, Seed};
use quorum_formats::node_key::NodeKey;
use quorum_service::container::item;
use quorum_service::external_key::ExternalKey;
use quorum_service::fault::{at as fault_at, refuse, refuse_with};
use quorum_service::{CONSENSUS, Nodes, proposer_order};

use crate::options::{ImportedKeys, Options};

/// The name of the item that holds the node's private key.
pub const NODE_KEY: &str = "nodekey";
/// The name of the item that holds the node's public key. Later runs can read this item because it is public. They use it to detect that
/// the node's keys exist.
pub const NODE_ID: &str = "node-id";
/// The name of the item that holds the account's keystore file.
pub const KEYSTORE: &str = "keystore";
/// The name of the item that holds the account's address.
pub const ACCOUNT: &str = "account-address";
/// The name of the item that holds the keystore's password.
pub const PASSWORD: &str = quorum_service::contract::PASSWORD;

/// The maximum number of attempts to generate a suitable node key. A key is suitable if a restart does not change the position of its
/// address in the block proposer order. About one key in three is suitable.
const MAX_KEY_ATTEMPTS: usize = 64;

/// The public parts of a node's identity.
#[derive(Debug)]
pub struct Identity {
    /// The node's public key.
    pub node: NodeId,
    /// The address of the node's account.
    pub account: String,
}

/// Returns the node's public key and account address. For a new node, also returns the keys and passwords that the host must store.
pub fn identity(
    at: &CallContext<'_>,
    external: Option<&ExternalKey>,
) -> Result<(Vec<Item>, Identity), Diagnostics> {
    if let (Some(node), Some(account)) = (at.kept_text(NODE_ID), at.kept_text(ACCOUNT)) {
        let node = node.parse().map_err(fault_at(NODE_ID, ""))?;
        return Ok((Vec::new(), Identity { node, account }));
    }
    create(at, external)
}

fn create(
    at: &CallContext<'_>,
    external: Option<&ExternalKey>,
) -> Result<(Vec<Item>, Identity), Diagnostics> {
    let imported = ImportedKeys::of(at)?;
    let (node, key_file) = if let Some(key) = external {
        (key.id, None)
    } else {
        let key = match &imported.node_key {
            Some(text) => NodeKey::parse(text).map_err(fault_at("node-key", "/nodeKey"))?,
            None => generate_node_key(at)?,
        };
        (key.id(), Some(item(NODE_KEY, &key.key_file(), true)))
    };
    let (account, file, password) = if let Some(text) = &imported.account_key {
        import(at, text, imported.password())?
    } else {
        let account = Account::generate(&mut |length| at.host.entropy(length))
            .map_err(fault_at("entropy", ""))?;
        encrypt(at, account)?
    };
    let identity = Identity {
        node,
        account: account.address().to_string(),
    };
    let others = [
        item(NODE_ID, &identity.node.to_string(), false),
        item(KEYSTORE, &file, true),
        item(ACCOUNT, &identity.account, false),
        item(PASSWORD, &password.file(), true),
        quorum_service::funded_account::keys_version(false),
    ];
    Ok((key_file.into_iter().chain(others).collect(), identity))
}

/// Warns if the address of an external key can make QBFT validators disagree on their order; see [`proposer_order`].
pub fn order_warning(nodes: &Nodes, at: &CallContext<'_>, key: &ExternalKey) -> Option<Diagnostic> {
    let is_qbft = nodes.extra.service(CONSENSUS)?.plugin == "qbft";
    (is_qbft && !proposer_order::is_stable(key.id.address())).then(|| {
        let (name, address) = (nodes.name(&at.call.subject), key.id.address());
        let message = format!("GoQuorum may reject the proposals of {name} after a restart, because of its address {address}");
        warning("node-key", "/publicKey", message).hint("prefer a key whose address has no capital letter in its first five digits")
    })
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

/// Encrypts an account into a new keystore file with a random password.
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

/// Decrypts an account from the keystore file that the user provided.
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
