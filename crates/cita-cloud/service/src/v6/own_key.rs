//! Imports a node's existing account from the `privateKey` option of the `crypto` role. The option has the same format as the `private_key`
//! file of `cloud-config`.

use chain_plugin_sdk::schema::{JsonSchema, schemars};
use chain_plugin_sdk::{CallContext, Diagnostics, error};
use cita_cloud_formats::v6::Account;
use cita_cloud_formats::v6::account::{AccountOfScalar, parse_private_key};
use serde::Deserialize;

use crate::SUPER_ADMIN;
use crate::kms::account::decoded;

/// The magic bytes at the start of every `SQLite` database.
const SQLITE: &[u8] = b"SQLite format 3\0";

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(rename_all = "camelCase", default)]
#[allow(clippy::doc_markdown, reason = "the comments are help text")]
pub(crate) struct Options {
    /// per node: the private_key file of an existing account, 64 hex digits (default: generated)
    #[schemars(extend("contentEncoding" = "base64", "x-chain-secret" = true))]
    private_key: Option<String>,
    /// per node: the account's node_address file, used to check that the key belongs to the chain's crypto family
    #[schemars(extend("format" = "file"))]
    #[schemars(extend("x-chain-applies-to" = "new nodes"))]
    node_address: Option<String>,
}

/// Returns the account that the user provided for the current subject, if any. The option never applies to the super admin.
pub fn account(
    at: &CallContext<'_>,
    of_scalar: AccountOfScalar,
) -> Result<Option<Account>, Diagnostics> {
    let options: Options = at.options()?;
    let Some(text) = options
        .private_key
        .filter(|_| at.call.subject != SUPER_ADMIN)
    else {
        return Ok(None);
    };
    let refuse = |why: &str| {
        let message = format!("invalid private key for {}: {why}", at.call.subject);
        vec![error("private-key", "/privateKey", message)]
    };
    // First try to parse the text as a hex key, which is how an inline key arrives. If that fails, decode the text as base64, which is how
    // a file arrives.
    let scalar = if let Some(scalar) = parse_private_key(&text) {
        scalar
    } else {
        let bytes = decoded(&text).unwrap_or_default();
        if bytes.starts_with(SQLITE) {
            let why = "the file is a kms.db from an earlier release; release 6.7 requires a private_key file with 64 hex digits";
            return Err(refuse(why));
        }
        let file = std::str::from_utf8(&bytes).ok();
        file.and_then(parse_private_key)
            .ok_or_else(|| refuse("expected a private_key file with 64 hex digits"))?
    };
    let account = of_scalar(&scalar).map_err(|fault| refuse(&fault.to_string()))?;
    if let Some(known) = options.node_address.as_deref().map(str::trim)
        && !known
            .trim_start_matches("0x")
            .eq_ignore_ascii_case(&account.address())
    {
        // Do not print the file's content, because the user may have passed the key file by mistake.
        let message = format!(
            "the private key of {} has the address {} with this crypto plugin, which does not match its node_address",
            at.call.subject,
            account.address()
        );
        let hint = "select the crypto plugin that the account was created for: `--crypto crypto_eth` or `--crypto crypto_sm`";
        return Err(vec![
            error("private-key", "/nodeAddress", message).hint(hint),
        ]);
    }
    Ok(Some(account))
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::TestHost;
    use serde_json::json;

    use super::*;

    fn given(subject: &str, key: &str) -> Result<Option<String>, String> {
        let call = TestHost::call(subject, "crypto", &json!({"privateKey": key}), &[]);
        let account = account(&TestHost::new().at(&call), Account::sm);
        let told = account.map(|found| found.map(|account| account.address()));
        told.map_err(|mut faults| faults.remove(0).message)
    }

    #[test]
    fn a_key_is_read_as_a_file_or_as_it_was_typed() {
        let address = "38b8de2a4c0760ce288e5d88bf4d6c6b3b2ce0a0";
        let typed = "01".repeat(32);
        // The same key with a newline, in base64.
        let file = "MDEwMTAx".repeat(10) + "MDEwMQo=";
        for key in [&typed, &file] {
            assert_eq!(given("node/a", key).unwrap().as_deref(), Some(address));
        }
        assert_eq!(given(SUPER_ADMIN, &typed).unwrap(), None);
    }

    #[test]
    fn an_account_of_the_other_crypto_is_known_by_its_address() {
        let options = json!({"privateKey": "01".repeat(32), "nodeAddress": "38b8de2a4c0760ce288e5d88bf4d6c6b3b2ce0a0\n"});
        let call = TestHost::call("node/a", "crypto", &options, &[]);
        assert!(account(&TestHost::new().at(&call), Account::sm).is_ok());
        let faults = account(&TestHost::new().at(&call), Account::eth).unwrap_err();
        assert_eq!(faults[0].path, "/nodeAddress");
    }

    #[test]
    fn an_account_of_another_generation_is_refused_by_its_name() {
        // "SQLite format 3\0" in base64.
        let said = given("node/a", "U1FMaXRlIGZvcm1hdCAzAA==").unwrap_err();
        assert!(said.contains("kms.db"), "{said}");
        assert!(given("node/a", &"ff".repeat(32)).is_err());
        assert!(given("node/a", "AAAA").is_err());
    }
}
