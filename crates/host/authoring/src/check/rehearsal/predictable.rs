//! Finds predictable secrets. The check creates the same chain with two different random seeds, and reports each secret that is equal in
//! both chains.
//!
//! Anyone who has the plugin could compute such a secret. Public items and user-supplied secrets are allowed to be equal.

use std::collections::BTreeMap;

use chain_model::state::Vault;
use chain_render::Resolved;
use chain_render::resolve::service_key;

/// The hint for a predictable secret.
pub const HINT: &str = "generate the secret from `entropy` in `provision`; if the value is the same for every chain, declare it with `secret: false`";

/// Identifies a secret item by service key, subject and item name.
type Place = (String, String, String);

/// Compares the generated secrets of two chains that used different random seeds (`vaults` and `others`). For each secret that is equal in
/// both, returns the service key and an error message.
pub fn find(resolved: &Resolved, vaults: &[Vault], others: &[Vault]) -> Vec<(String, String)> {
    common_secrets(vaults, others)
        .into_iter()
        .filter(|((service, ..), _)| !uses_given_secrets(resolved, service))
        .map(|((service, subject, name), is_zero)| {
            let what = if is_zero {
                "is all zeros"
            } else {
                "is the same in a chain with different entropy"
            };
            let message = format!("the secret `{name}` for {subject} {what}, so it is predictable");
            (service, message)
        })
        .collect()
}

/// Returns the secrets that are equal in both lists, each with whether it is all zeros.
fn common_secrets(vaults: &[Vault], others: &[Vault]) -> Vec<(Place, bool)> {
    let others = secrets(others);
    secrets(vaults)
        .into_iter()
        .filter(|(place, bytes)| others.get(place) == Some(bytes))
        .map(|(place, bytes)| {
            let is_zero = !bytes.is_empty() && bytes.iter().all(|byte| *byte == 0);
            (place, is_zero)
        })
        .collect()
}

fn secrets(vaults: &[Vault]) -> BTreeMap<Place, &[u8]> {
    let mut all = BTreeMap::new();
    for vault in vaults {
        for ((role, instance, name), item) in vault.items.iter().filter(|(_, item)| item.secret) {
            let place = (
                service_key(role, instance),
                vault.subject.clone(),
                name.clone(),
            );
            all.insert(place, item.bytes.as_slice());
        }
    }
    all
}

/// Returns whether a service may use secrets from the chain file. The file may supply the secrets to the service itself, or to another role
/// that shares secrets with the service.
fn uses_given_secrets(resolved: &Resolved, service: &str) -> bool {
    let services = || resolved.all().chain(resolved.overrides.values());
    let is_given =
        |role: &str| services().any(|other| other.role == role && !other.options.secret.is_empty());
    services()
        .filter(|candidate| candidate.key() == service)
        .any(|matching| {
            let mut takes = matching.plugin.descriptor.takes.iter();
            is_given(&matching.role) || takes.any(|take| is_given(&take.role))
        })
}

#[cfg(test)]
mod tests {
    use super::*;
    use chain_model::state::KeptItem;

    fn vault(items: &[(&str, &[u8], bool)]) -> Vault {
        let items = items.iter().map(|(name, bytes, secret)| {
            let item = KeptItem {
                bytes: bytes.to_vec(),
                secret: *secret,
                media: String::new(),
            };
            (
                ("kms".to_owned(), "kms".to_owned(), (*name).to_owned()),
                item,
            )
        });
        Vault {
            chain_uid: "uid".to_owned(),
            subject: "node/node0".to_owned(),
            version: 1,
            items: items.collect(),
        }
    }

    #[test]
    fn only_secrets_that_stay_the_same_are_found() {
        let one = vault(&[
            ("algorithm", b"sm2", false),
            ("key", b"first", true),
            ("password", b"admin", true),
            ("seed", &[0; 32], true),
        ]);
        let other = vault(&[
            ("algorithm", b"sm2", false),
            ("key", b"second", true),
            ("password", b"admin", true),
            ("seed", &[0; 32], true),
        ]);
        let place = |name: &str| ("kms".to_owned(), "node/node0".to_owned(), name.to_owned());
        assert_eq!(
            common_secrets(&[one], &[other]),
            [(place("password"), false), (place("seed"), true)]
        );
    }
}
