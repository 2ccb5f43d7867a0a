//! The account with which applications sign transactions. This module also adds that account to the output of the `connect` hook.
//!
//! The account is separate from the accounts of the nodes and of the super admin. Its private key is not mounted into any pod. CITA-Cloud
//! charges no fees, so the account needs no entry in the genesis block.

use chain_plugin_sdk::connect::{Answer, Arguments, Variable};
use chain_plugin_sdk::descriptor::{KeptSpec, Operation};
use chain_plugin_sdk::{
    CallContext, Diagnostic, Diagnostics, Host, Provisioned, Ref, Report, Request, Severity,
    warning,
};
use cita_cloud_formats::genesis::Genesis;
use cita_cloud_formats::v6::{Account, Family};
use plugin_pods::descriptor::{connect, text_item};
use plugin_pods::fault::{at as fault_at, refuse};
use plugin_pods::operation::report;
use serde_json::json;

use crate::kms::{ADMIN_KEY, NODE_ADDRESS};
use crate::{CHAIN, SUPER_ADMIN, recorded_validators};

/// The name of the operation that returns the account. It cannot be `connect`, because the stack plugin uses that name for the operation
/// that returns the endpoints.
pub const OPERATION: &str = "connect-account";

/// The name of the chain's secret item that holds the private key, as 64 hex digits.
const KEY: &str = "app_key";

/// The name of the chain's public item that holds the address, as 40 hex digits.
const ADDRESS: &str = "app_address";

/// An account that the user can select with `--user`. The fields say where its address and private key are stored.
struct User {
    name: &'static str,
    subject: &'static str,
    address: &'static str,
    key: &'static str,
}

const APP: User = User {
    name: "app",
    subject: CHAIN,
    address: ADDRESS,
    key: KEY,
};

const ADMIN: User = User {
    name: "super-admin",
    subject: SUPER_ADMIN,
    address: NODE_ADDRESS,
    key: ADMIN_KEY,
};

/// Returns the permissions that allow the `connect` hook to set the account's environment variables, such as `CITA_CLOUD_ADDRESS`. A plugin
/// that is derived from this plugin inherits the permissions.
#[must_use]
pub fn permissions() -> Vec<String> {
    ["ADDRESS", "CRYPTO", "PRIVATE_KEY"]
        .map(|name| format!("env:CITA_CLOUD_{name}"))
        .into()
}

/// Declares the two values that the host stores for the application account: the private key and the address. The result goes into the
/// `kept` field of the plugin descriptor.
#[must_use]
pub fn kept() -> [KeptSpec; 2] {
    [(KEY, true), (ADDRESS, false)].map(|(name, secret)| KeptSpec {
        name: name.to_owned(),
        kinds: vec![CHAIN.to_owned()],
        secret,
        ..KeptSpec::default()
    })
}

/// Returns the entry for the descriptor's `operations` field.
#[must_use]
pub fn operation() -> Operation {
    Operation {
        name: OPERATION.to_owned(),
        secrets: vec![KEY.to_owned(), ADMIN_KEY.to_owned()],
        ..connect("show the crypto family and the account for applications")
    }
}

/// Handles the `provision` call for the chain. Generates the account only for a new chain, so that existing chains get no new Secret.
///
/// Fails if the host provides no entropy.
pub fn provision(at: &CallContext<'_>, family: Family) -> Result<Provisioned, Diagnostics> {
    let mut provisioned = recorded_validators::provision(at);
    let genesis = at.host.kept(&Ref {
        role: "controller".to_owned(),
        instance: "controller".to_owned(),
        subject: CHAIN.to_owned(),
        name: Genesis::FILE_NAME.to_owned(),
    });
    if genesis.is_none() && at.kept(ADDRESS).is_none() {
        let of_scalar = match family {
            Family::Sm => Account::sm,
            Family::Eth => Account::eth,
        };
        let account = Account::generate(&mut |length| at.host.entropy(length), of_scalar)
            .map_err(fault_at("entropy", ""))?;
        provisioned.keep = vec![
            text_item(KEY, &account.private_key(), true),
            text_item(ADDRESS, &account.address(), false),
        ];
    }
    Ok(provisioned)
}

/// Returns the crypto family and the account.
///
/// Fails if the requested account does not exist, or if its private key is not stored.
pub fn describe(request: &Request, host: &dyn Host, family: Family) -> Result<Report, Diagnostics> {
    let args: Arguments = serde_json::from_str(&request.args).map_err(fault_at("args", ""))?;
    let hex_item = |user: &User, name: &str| {
        let bytes = host.kept(&Ref {
            role: request.role.clone(),
            instance: request.instance.clone(),
            subject: user.subject.to_owned(),
            name: name.to_owned(),
        });
        let text = String::from_utf8(bytes?).ok()?;
        Some(format!("0x{}", text.trim_start_matches("0x")))
    };
    let accounts: Vec<(&User, String)> = [&APP, &ADMIN]
        .into_iter()
        .filter_map(|user| Some((user, hex_item(user, user.address)?)))
        .collect();
    let names = accounts.iter().map(|(user, _)| user.name.to_owned());
    let mut answer = Answer {
        variables: vec![Variable::new("CITA_CLOUD_CRYPTO", family.to_string())],
        users: names.collect(),
        ..Answer::default()
    };
    let name = args.user.as_deref().unwrap_or(APP.name);
    let Some((user, address)) = accounts.iter().find(|(user, _)| user.name == name) else {
        if args.user.is_some() {
            let message = match answer.users.join(", ").as_str() {
                "" => format!("user {name} does not exist: the chain stores no accounts"),
                users => format!("user {name} does not exist; users: {users}"),
            };
            return Err(refuse("user", "", message));
        }
        let message = "the chain has no application account; any key can send transactions, \
            and `kubectl chain account create` generates one";
        let note = Diagnostic {
            severity: Severity::Info,
            ..warning("account", "", message)
        };
        return Ok(report("", &json!(answer), vec![note]));
    };
    let variables = &mut answer.variables;
    variables.push(Variable::new("CITA_CLOUD_ADDRESS", address));
    if args.credentials {
        // Fail if the private key is not stored as text. For example, v4.0.0 stores the super admin's key only inside a `kms.db` file.
        let message = format!("the chain does not store the private key of {name} as text");
        let key = hex_item(user, user.key).ok_or_else(|| refuse("user", "", message))?;
        variables.push(Variable::private("CITA_CLOUD_PRIVATE_KEY", key));
    }
    Ok(report("", &json!(answer), Vec::new()))
}

#[cfg(test)]
mod tests {
    use chain_plugin_sdk::{Item, TestHost};
    use serde_json::Value;

    use super::*;
    use crate::fixture;

    fn new_items(host: &TestHost) -> Vec<Item> {
        let call = TestHost::call(CHAIN, "crypto", &json!({}), &[]);
        provision(&host.at(&call), Family::Eth).unwrap().keep
    }

    fn values(args: &Value) -> Result<Vec<String>, Diagnostics> {
        let account = |key, address, digit: &str| {
            let (secret, public) = (digit.repeat(64), digit.repeat(40));
            [
                text_item(key, &secret, true),
                text_item(address, &public, false),
            ]
        };
        let host = TestHost::new()
            .kept(CHAIN, "crypto", &account(KEY, ADDRESS, "a"))
            .kept(
                SUPER_ADMIN,
                "crypto",
                &account(ADMIN_KEY, NODE_ADDRESS, "b"),
            );
        let request = fixture::request(OPERATION, CHAIN, "crypto", args);
        let table = describe(&request, &host, Family::Sm)?.table;
        let answer: Answer = serde_json::from_str(&table).unwrap();
        let variables = answer.variables.into_iter();
        Ok(variables.map(|variable| variable.value).collect())
    }

    #[test]
    fn only_a_new_chain_gets_an_account() {
        let items = new_items(&TestHost::new());
        let text = |index: usize| std::str::from_utf8(&items[index].bytes).unwrap();
        let scalar = cita_cloud_formats::v6::account::parse_private_key(text(0)).unwrap();
        assert_eq!(Account::eth(&scalar).unwrap().address(), text(1));
        assert!(new_items(&TestHost::new().kept(CHAIN, "crypto", &items[1..])).is_empty());
        let genesis = [text_item(Genesis::FILE_NAME, "", false)];
        assert!(new_items(&TestHost::new().kept(CHAIN, "controller", &genesis)).is_empty());
    }

    #[test]
    fn the_admin_key_is_returned_only_by_name() {
        let hex = |digit: &str, count| format!("0x{}", digit.repeat(count));
        let sm = || "sm".to_owned();
        assert_eq!(values(&json!({})).unwrap(), [sm(), hex("a", 40)]);
        let app = values(&json!({"credentials": true})).unwrap();
        assert_eq!(app, [sm(), hex("a", 40), hex("a", 64)]);
        let admin = values(&json!({"credentials": true, "user": "super-admin"})).unwrap();
        assert_eq!(admin, [sm(), hex("b", 40), hex("b", 64)]);
        let unknown = values(&json!({"user": "node0"})).unwrap_err();
        assert_eq!(
            unknown[0].message,
            "user node0 does not exist; users: app, super-admin"
        );
    }
}
