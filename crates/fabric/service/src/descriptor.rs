//! Helpers for building a Fabric plugin's descriptor, which declares the plugin's name, role, volumes and stored keys.

use chain_plugin_sdk::descriptor::{Descriptor, KeptSpec, SecretRequest, Volume};
pub use plugin_pods::container::port;
pub use plugin_pods::descriptor::{need, text_item};

use crate::{Release, STACK, item, kind, role};

/// Creates a base descriptor with the plugin's name, role, summary and supported releases.
pub fn plugin(name: &str, role: &str, summary: &str, series: &[Release]) -> Descriptor {
    Descriptor {
        name: name.to_owned(),
        version: env!("CARGO_PKG_VERSION").to_owned(),
        summary: summary.to_owned(),
        license: "Apache-2.0".to_owned(),
        stack: STACK.to_owned(),
        role: role.to_owned(),
        series: series
            .iter()
            .map(|release| release.name().to_owned())
            .collect(),
        ..Descriptor::default()
    }
}

/// Copies a list of subject kinds, such as `peer` and `orderer`, into a `Vec<String>` for a plugin descriptor.
pub fn kinds(kinds: &[&str]) -> Vec<String> {
    kinds.iter().map(|kind| (*kind).to_owned()).collect()
}

/// Declares a value that the plugin stores between runs, such as a private key or a certificate. Each subject of the given kinds, such as
/// each peer, gets its own value.
pub fn kept(name: &str, of_kinds: &[&str], secret: bool) -> KeptSpec {
    KeptSpec {
        name: name.to_owned(),
        kinds: kinds(of_kinds),
        secret,
        ..KeptSpec::default()
    }
}

/// Declares that this plugin needs a secret, such as a private key, from the plugin that has the `msp` role. This plugin can then mount the
/// secret in its container.
pub fn take(item: &str) -> SecretRequest {
    SecretRequest {
        role: role::MSP.to_owned(),
        item: item.to_owned(),
        phases: Vec::new(),
    }
}

/// Requests the signing key and the TLS key, which [`container::identity`](crate::container::identity) mounts.
pub fn takes_identity() -> Vec<SecretRequest> {
    vec![take(item::KEY), take(item::TLS_KEY)]
}

/// Declares a persistent volume for each subject of the given kind, such as each peer.
pub fn disk(name: &str, size: &str, of_kind: &str) -> Volume {
    Volume {
        name: name.to_owned(),
        size: size.to_owned(),
        medium: String::new(),
        kinds: kinds(&[of_kind]),
    }
}

/// Declares a scratch volume, which is empty whenever the pod starts.
pub fn scratch(name: &str, size: &str, of_kind: &str) -> Volume {
    Volume {
        medium: "scratch".to_owned(),
        ..disk(name, size, of_kind)
    }
}

/// The kinds of subjects that have their own certificates and private keys: orderers, peers and users.
pub const IDENTITIES: [&str; 3] = [kind::ORDERER, kind::PEER, kind::USER];
