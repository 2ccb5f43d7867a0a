//! Checks the address against the test vectors, and that only an `eth` KMS can open the database.

use super::*;
use chain_plugin_sdk::TestHost;
use chain_plugin_sdk::serde_json::{Value, from_str, json};
use cita_cloud_formats::kms::{Generation, Password};
use cita_cloud_formats::kms_db::{self, KmsDbError};

const VECTORS: &str = include_str!("../../../../tests/fixtures/cita-cloud/vectors.json");

#[test]
fn its_account_has_the_address_of_the_vectors_and_is_opened_by_its_own_family() {
    let topology = TestHost::topology(&[("chain", "chain"), ("node", "node/node0")]);
    let kms = Kms::open(topology).unwrap();
    let host = TestHost::new();
    // Set the password explicitly, so that no random bytes are used to generate one. The private key is then the first bytes from the test
    // host's random source.
    let call = TestHost::call("node/node0", "kms", &json!({"password": "own"}), &[]);
    let born = kms.provision(&host.at(&call)).unwrap();
    let facts: Value = from_str(&born.facts).unwrap();
    let vectors: Value = from_str(VECTORS).unwrap();
    let cases = vectors["identity"]["cases"].as_array().unwrap();
    let case = cases
        .iter()
        .find(|entry| entry["name"] == "counting")
        .unwrap();
    let address = case["eth"]["address"].as_str().unwrap();
    let expected = format!("0x{}", address.trim_start_matches("0x"));
    assert_eq!(facts["address"], expected);

    let password = Password::parse("own").unwrap();
    let database = born.keep.iter().find(|item| item.name == "kms.db").unwrap();
    let open = |family| kms_db::open(&database.bytes, family, &password, Generation::V4, 1);
    assert!(open(Family::Eth).is_ok());
    let refused = KmsDbError::Family("eth".to_owned(), Family::Sm);
    assert_eq!(open(Family::Sm).unwrap_err(), refused);
}
