//! Helpers for building the descriptors of the Fabric plugins.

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

/// Converts subject kinds to the owned strings that a descriptor needs.
pub fn kinds(kinds: &[&str]) -> Vec<String> {
    kinds.iter().map(|kind| (*kind).to_owned()).collect()
}

/// Declares a stored item, such as a key or a certificate. The plugin stores one such item for each subject of the given kinds.
pub fn kept(name: &str, of_kinds: &[&str], secret: bool) -> KeptSpec {
    KeptSpec {
        name: name.to_owned(),
        kinds: kinds(of_kinds),
        secret,
        ..KeptSpec::default()
    }
}

/// Requests a secret from the `msp` role, so that the plugin can mount it in its container.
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

/// Declares a persistent volume for subjects of one kind.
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

/// The kinds of subjects that have an identity.
pub const IDENTITIES: [&str; 3] = [kind::ORDERER, kind::PEER, kind::USER];
