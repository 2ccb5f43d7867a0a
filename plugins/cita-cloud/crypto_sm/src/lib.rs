//! The `crypto_sm` plugin for CITA-Cloud 6.7, which provides SM2 accounts for the nodes and the super admin.
//!
//! The services use this crypto family when they are built with default features.

use chain_plugin_sdk::descriptor::Descriptor;
use chain_plugin_sdk::{
    CallContext, Diagnostics, Host, Operate, Outcome, Plugin, Provisioned, Request, Topology, Turn,
    export_plugin,
};
use cita_cloud_formats::v6::{Account, Family};
use cita_cloud_service::admin::AdminOperation;
use cita_cloud_service::{kms, v6::crypto};

/// An instance of the `crypto_sm` plugin, which handles the host's calls for one chain.
#[derive(Debug)]
pub struct Crypto;

impl Plugin for Crypto {
    fn descriptor() -> Descriptor {
        crypto::descriptor(
            "crypto_sm",
            "crypto: the Chinese standards SM2 and SM3, which the published images use",
        )
    }

    fn warm() {
        // Derive a throwaway key to precompute the elliptic curve's base point table. Later key derivations reuse the table.
        std::hint::black_box(Account::sm(&[1; 32])).ok();
    }

    fn open(_topology: Topology) -> Result<Self, Diagnostics> {
        Ok(Self)
    }

    fn provision(&self, at: &CallContext<'_>) -> Result<Provisioned, Diagnostics> {
        crypto::provision(at, Family::Sm, Account::sm)
    }
}

/// A running operation, such as a change that the super admin signs.
#[derive(Debug)]
pub struct Operation(AdminOperation);

impl Operate for Operation {
    fn start(all: Topology, what: Request, host: &dyn Host) -> Result<Self, Diagnostics> {
        kms::operation(all, &what, host, Family::Sm).map(Self)
    }

    fn next(&mut self, outcomes: Vec<Outcome>, _host: &dyn Host) -> Turn {
        self.0.next(outcomes)
    }
}

export_plugin!(Crypto, operate = Operation);

#[cfg(test)]
mod tests {
    use super::*;
    use chain_plugin_sdk::TestHost;
    use chain_plugin_sdk::serde_json::{Value, from_str, json};

    const VECTORS: &str = include_str!("../../../../tests/fixtures/cita-cloud/vectors.json");

    #[test]
    fn an_account_is_born_once_with_the_address_of_the_vectors() {
        let vectors: Value = from_str(VECTORS).unwrap();
        let cases = vectors["identity"]["cases"].as_array().unwrap();
        // Select the test vector named `counting`. Its private key equals the first bytes from the test host's deterministic random source.
        let case = cases
            .iter()
            .find(|case| case["name"] == "counting")
            .unwrap();
        let call = TestHost::call("node/node0", "crypto", &json!({}), &[]);
        let host = TestHost::new();
        let born = Crypto.provision(&host.at(&call)).unwrap();
        let facts: Value = from_str(&born.facts).unwrap();
        assert_eq!(
            facts,
            json!({"address": case["sm"]["address"], "family": "sm"})
        );
        assert_eq!(
            born.keep[0].bytes,
            case["private_key"].as_str().unwrap().as_bytes()
        );
        assert!(born.keep[0].secret && !born.keep[1].secret);

        let host = TestHost::new().kept("node/node0", "crypto", &born.keep[1..]);
        let again = Crypto.provision(&host.at(&call)).unwrap();
        assert_eq!((again.keep.len(), again.facts), (0, born.facts));
    }
}
