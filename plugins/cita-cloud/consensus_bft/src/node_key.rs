//! The key with which a node signs votes. It is the node's account key, extracted once from the KMS database.

use chain_plugin_sdk::{CallContext, Diagnostics, Item, error, reference};
use cita_cloud_formats::kms::{Generation, Password};
use cita_cloud_formats::kms_db;
use cita_cloud_formats::v6::Family;
use cita_cloud_service::{KmsFacts, facts, kms};
use plugin_pods::descriptor::text_item;

/// The name of the secret item that holds the service's key file. The file contains `0x` and 64 hex digits.
pub const FILE: &str = "node_key";

/// The name under which the signing key's address is stored. Later runs cannot read the stored private key. They check for this address to
/// find out whether the key already exists.
pub const ADDRESS: &str = "node_key_address";

/// Returns the signing key and its address, which the host stores for a new node. Returns an empty list if the node already has a signing
/// key.
pub fn kept(at: &CallContext<'_>) -> Result<Vec<Item>, Diagnostics> {
    if at.kept_text(ADDRESS).is_some() {
        return Ok(Vec::new());
    }
    let node = &at.call.subject;
    let refuse = |why: String| {
        let message = format!("{node} has no signing key that consensus_bft can use: {why}");
        let hint = "consensus_bft requires SM2 keys of release v5.0.0; use `--kms kms_sm`";
        vec![error("node-key", "", message).hint(hint)]
    };
    let taken = |name: &str| {
        let bytes = at.host.kept(&reference("kms", node, name));
        bytes.ok_or_else(|| refuse(format!("the KMS has no stored {name}")))
    };
    let database = taken(kms_db::FILE_NAME)?;
    let password = String::from_utf8(taken(kms::KEY_FILE)?)
        .map_err(|_| refuse("the KMS password is not valid UTF-8".to_owned()))?;
    let password = Password::parse(&password).map_err(|fault| refuse(fault.to_string()))?;
    let key = kms_db::open(
        &database,
        Family::Sm,
        &password,
        Generation::V5,
        kms_db::KEY_ID,
    )
    .map_err(|fault| refuse(fault.to_string()))?;
    let account: KmsFacts = facts::of(at, "kms")?;
    let digits: String = key.iter().map(|byte| format!("{byte:02x}")).collect();
    Ok(vec![
        text_item(FILE, &format!("0x{digits}"), true),
        text_item(ADDRESS, &account.address, false),
    ])
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::TestHost;
    use chain_plugin_sdk::serde_json::json;
    use cita_cloud_formats::signature::public_key;

    use super::*;

    const NODE: &str = "node/node0";

    /// Returns a test host that stores one KMS account of the given crypto family. Every byte of the account's private key is 1.
    fn host(family: Family) -> TestHost {
        let password = Password::parse("pw").unwrap();
        let scalar = [1; 32];
        let public = public_key(family, &scalar).unwrap();
        let database =
            kms_db::render_of(family, &password, Generation::V5, &scalar, &public).unwrap();
        let database = Item {
            bytes: database,
            ..text_item(kms_db::FILE_NAME, "", true)
        };
        let items = [database, text_item(kms::KEY_FILE, "pw", true)];
        let account = json!({"address": "0x38b8", "keyId": 1, "grpcPort": 50005});
        TestHost::new()
            .kept(NODE, "kms", &items)
            .fact(NODE, "kms", &account)
    }

    #[test]
    fn the_key_is_that_of_the_account_and_is_taken_once() {
        let call = TestHost::call(NODE, "consensus", &json!({}), &[]);
        let host = host(Family::Sm);
        let born = kept(&host.at(&call)).unwrap();
        assert_eq!(born[0].bytes, format!("0x{}", "01".repeat(32)).as_bytes());
        assert!(born[0].secret && !born[1].secret);
        let later = host.kept(NODE, "consensus", &born[1..]);
        assert!(kept(&later.at(&call)).unwrap().is_empty());
    }

    #[test]
    fn a_key_of_another_family_is_refused() {
        let call = TestHost::call(NODE, "consensus", &json!({}), &[]);
        let fault = kept(&host(Family::Eth).at(&call)).unwrap_err().remove(0);
        assert!(fault.message.contains("family eth"), "{}", fault.message);
        assert!(fault.hint.unwrap().contains("kms_sm"));
    }
}
