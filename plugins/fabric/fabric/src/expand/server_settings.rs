//! Validates the server settings in a chaincode's entry: source, TLS, port, command, resources and environment variables.

use chain_plugin_sdk::Diagnostics;
use fabric_service::extra::Chaincode;
use fabric_service::fault::refuse_with;

/// The environment variable with a server's listen address, and the default port.
const ADDRESS: &str = "CHAINCODE_SERVER_ADDRESS";
const DEFAULT_PORT: u16 = 9999;

/// The environment variables that the chaincode plugin sets itself.
const OWN: [&str; 8] = [
    "CHAINCODE_ID",
    ADDRESS,
    "CHAINCODE_TLS_CERT",
    "CHAINCODE_TLS_DISABLED",
    "CHAINCODE_TLS_KEY",
    "CORE_CHAINCODE_ID_NAME",
    "CORE_CHAINCODE_TLS_CERT_FILE",
    "CORE_CHAINCODE_TLS_KEY_FILE",
];

/// Rejects server settings on chaincode that does not run as a server, and invalid environment variable names.
pub fn check(about: &Chaincode, is_served: bool, path: &str) -> Result<(), Diagnostics> {
    let name = &about.name;
    let settings = [
        ("source", about.source.is_some()),
        ("tls", about.tls),
        ("env", !about.env.is_empty() || !about.secret_env.is_empty()),
        ("resources", about.resources.is_some()),
        ("port", about.port.is_some()),
        ("command", !about.command.is_empty()),
    ];
    if !is_served && let Some((key, _)) = settings.into_iter().find(|(_, is_set)| *is_set) {
        let message =
            format!("chaincode {name}: `{key}` applies only to chaincode that runs as a server");
        let hint = "set `services: {chaincode: ccaas}`, or remove the setting";
        return Err(refuse_with(key, &format!("{path}/{key}"), message, hint));
    }
    if about.port == Some(0) {
        let message = format!("chaincode {name}: `port` must be a number from 1 to 65535");
        let hint = "set the port on which the image listens, or remove `port`";
        return Err(refuse_with("port", &format!("{path}/port"), message, hint));
    }
    if about.source.is_some() && !about.command.is_empty() {
        let message = format!("chaincode {name}: `command` applies only to an `image`");
        let hint = "remove `command`; Node.js source is started with `npm start`";
        return Err(refuse_with(
            "command",
            &format!("{path}/command"),
            message,
            hint,
        ));
    }
    // Node.js listens only on IPv4 with the default address.
    let with_ipv6 = format!("[::]:{}", about.port.unwrap_or(DEFAULT_PORT));
    let is_ipv6_address =
        |(name, value): &(&String, &String)| *name == ADDRESS && **value == with_ipv6;
    let plain = about
        .env
        .iter()
        .filter(|variable| !is_ipv6_address(variable));
    for variable in plain.map(|(name, _)| name).chain(about.secret_env.keys()) {
        let fits = |c: char| c.is_ascii_alphanumeric() || c == '_';
        let is_name = variable.chars().all(fits)
            && variable.starts_with(|c: char| c.is_ascii_alphabetic() || c == '_');
        let (why, hint) = if !is_name {
            (
                "is not a valid environment variable name",
                "use letters, digits and `_`, and do not start with a digit",
            )
        } else if OWN.contains(&variable.as_str()) {
            ("is set by this plugin", "remove the variable from `env`")
        } else {
            continue;
        };
        let message = format!("chaincode {name}: {variable:?} {why}");
        return Err(refuse_with("env", &format!("{path}/env"), message, hint));
    }
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn variables_have_names_of_their_own_and_a_server_that_reads_them() {
        let about = |tls: bool, variable: &str| Chaincode {
            tls,
            env: [(variable.to_owned(), "x".to_owned())].into(),
            ..Chaincode::default()
        };
        assert!(check(&about(true, "LOG_LEVEL"), true, "").is_ok());
        assert!(check(&Chaincode::default(), false, "").is_ok());
        for (address, is_accepted) in [("[::]:9999", true), ("[::]:1", false)] {
            let env = [(ADDRESS.to_owned(), address.to_owned())].into();
            assert_eq!(
                check(
                    &Chaincode {
                        env,
                        ..Chaincode::default()
                    },
                    true,
                    ""
                )
                .is_ok(),
                is_accepted
            );
        }
        for (about, is_served, word) in [
            (
                about(false, "LOG_LEVEL"),
                false,
                "`env` applies only to chaincode",
            ),
            (
                about(true, "LOG_LEVEL"),
                false,
                "`tls` applies only to chaincode",
            ),
            (
                about(false, "1ST"),
                true,
                "is not a valid environment variable name",
            ),
            (about(false, "CHAINCODE_ID"), true, "is set by this plugin"),
        ] {
            let fault = check(&about, is_served, "").unwrap_err();
            assert!(fault[0].message.contains(word), "{fault:?}");
        }
    }
}
