//! The API keys of published JSON-RPC. Each named client is a subject with its own key. The nodes get only the digests of the keys.

use chain_plugin_sdk::descriptor::{Descriptor, KeptSpec, Phase};
use chain_plugin_sdk::rotate::Key;
use chain_plugin_sdk::{CallContext, Diagnostics, Provisioned, Subject};
use sha2::{Digest as _, Sha256};

use crate::container::item;
use crate::fault::refuse;
use crate::{Nodes, STACK_ROLE, facts};

/// The subject kind of a client.
pub const KIND: &str = "rpc-client";

/// The name of the secret item with a client's key.
pub const KEY: &str = "api-key";

/// The name of the public item with the key's SHA-256 digest. A key is random, so its digest reveals nothing.
const DIGEST: &str = "api-key-digest";

const KEY_BYTES: u32 = 32;

/// Declares the keys in the descriptor of the plugin that runs the RPC proxy.
pub fn declare(mut descriptor: Descriptor) -> Descriptor {
    let kinds = descriptor.on.entry(Phase::Provision).or_default();
    kinds.push(KIND.to_owned());
    for (name, secret) in [(KEY, true), (DIGEST, false)] {
        let is_shared = secret && !descriptor.role.is_empty();
        descriptor.kept.push(KeptSpec {
            name: name.to_owned(),
            kinds: vec![KIND.to_owned()],
            secret,
            share: Vec::from_iter(is_shared.then(|| STACK_ROLE.to_owned())),
            ..KeptSpec::default()
        });
    }
    descriptor.with_key(KEY, &Key::new(&[KEY, DIGEST]))
}

/// Returns this party's clients.
pub fn clients(nodes: &Nodes) -> impl Iterator<Item = &Subject> {
    let subjects = nodes.topology.subjects.iter();
    subjects.filter(|subject| subject.kind == KIND && !subject.foreign)
}

/// Generates the key of a new client. Returns `None` if the call is about another subject.
pub fn provision(nodes: &Nodes, at: &CallContext<'_>) -> Option<Provisioned> {
    let subject = nodes.subject(&at.call.subject).ok()?;
    let mut provisioned =
        (subject.kind == KIND).then(|| facts::provisioned(&serde_json::json!({})))?;
    if at.kept(DIGEST).is_none() {
        let key = hex::encode(at.host.entropy(KEY_BYTES));
        let digest = hex::encode(Sha256::digest(&key));
        provisioned.keep = vec![item(KEY, &key, true), item(DIGEST, &digest, false)];
    }
    Some(provisioned)
}

/// Returns the digests of all valid keys, one per line.
pub fn digests(nodes: &Nodes, at: &CallContext<'_>) -> Result<String, Diagnostics> {
    let lines = clients(nodes).map(|client| {
        let digest = at.host.kept(&at.own_of(&client.id, DIGEST));
        let digest =
            digest.ok_or_else(|| refuse(KEY, "", format!("{} has no key", client.name)))?;
        Ok(format!("{}\n", String::from_utf8_lossy(&digest)))
    });
    lines.collect()
}
