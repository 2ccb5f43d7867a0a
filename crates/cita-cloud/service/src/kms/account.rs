//! Generates or imports an account, with its password and database.

use std::fmt::Write as _;

use chain_plugin_sdk::schema::{JsonSchema, schemars};
use chain_plugin_sdk::{CallContext, Diagnostics, Item, error};
use cita_cloud_formats::entropy::draw;
use cita_cloud_formats::kms::{Generation, Password};
use cita_cloud_formats::kms_db::{self, KmsDbError};
use cita_cloud_formats::signature::{address_of_public, public_key};
use cita_cloud_formats::v6::Family;
use serde::Deserialize;

use super::{ADMIN_KEY, KEY_FILE, KEY_ID, NODE_ADDRESS};

/// The number of random bytes in a generated password.
const PASSWORD_BYTES: u32 = 24;

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
pub struct Options {
    /// password for the KMS databases of all new nodes and accounts; trailing whitespace is removed (default: a random password for
    /// each)
    #[schemars(extend("x-chain-fixed" = true, "x-chain-secret" = true))]
    password: Option<String>,
    /// per node: an existing kms.db to import, together with its password; the node uses the first key (default: generated)
    #[schemars(extend("contentEncoding" = "base64", "x-chain-secret" = true))]
    database: Option<String>,
}

/// Creates a KMS account. `family` selects the cryptography, and `generation` selects how the KMS derives its encryption key. Returns the
/// files to store, the address and the key ID. If `keeps_key` is true, the files include the unencrypted private key, so that operations
/// can sign with it.
pub fn create(
    at: &CallContext<'_>,
    family: Family,
    generation: Generation,
    keeps_key: bool,
) -> Result<(Vec<Item>, String, String), Diagnostics> {
    let options: Options = at.options()?;
    let brings_own = options.database.is_some();
    let password = match options.password {
        Some(text) => Password::parse(&text).map_err(|fault| {
            let hint =
                "write the password file with `echo -n` or `printf`, or omit the option to generate a password";
            vec![error("password", "/password", fault.to_string()).hint(hint)]
        })?,
        None if brings_own => {
            let message = "the imported KMS database requires its password";
            let hint = "next to `databaseFile`, set `passwordFile` to the account's key_file";
            return Err(vec![error("password", "/password", message).hint(hint)]);
        }
        None => random_password(at)?,
    };
    let entropy = |fault: &dyn std::fmt::Display| vec![error("entropy", "", fault.to_string())];
    let (private, public, database) = if let Some(encoded) = options.database {
        let refuse = |fault: KmsDbError| {
            let message = format!(
                "cannot import the KMS database of {}: {fault}",
                at.call.subject
            );
            vec![error("database", "/database", message)]
        };
        let database = decoded(&encoded).ok_or_else(|| refuse(KmsDbError::NoDatabase))?;
        let opened = kms_db::open(&database, family, &password, generation, kms_db::KEY_ID);
        let private = *opened.map_err(refuse)?;
        let public = public_key(family, &private).ok_or_else(|| refuse(KmsDbError::NoDatabase))?;
        (private, public, database)
    } else {
        let (private, public) = draw(
            &mut |length| at.host.entropy(length),
            |scalar: &[u8; 32]| public_key(family, scalar).map(|public| (*scalar, public)),
        )
        .map_err(|fault| entropy(&fault))?;
        let database = kms_db::render_of(family, &password, generation, &private, &public);
        (private, public, database.map_err(|fault| entropy(&fault))?)
    };
    let address = format!("0x{}", hex(&address_of_public(family, &public)));
    let item = |name: &str, bytes: Vec<u8>, secret: bool, media: &str| Item {
        name: name.to_owned(),
        bytes,
        secret,
        media: media.to_owned(),
    };
    let text = "text/plain";
    let mut keep = vec![
        item(kms_db::FILE_NAME, database, true, "application/vnd.sqlite3"),
        item(KEY_FILE, password.as_str().as_bytes().to_vec(), true, text),
        item(KEY_ID, kms_db::KEY_ID_FILE.as_bytes().to_vec(), false, text),
        item(NODE_ADDRESS, address.as_bytes().to_vec(), false, text),
    ];
    if keeps_key {
        keep.push(item(ADMIN_KEY, hex(&private).into_bytes(), true, text));
    }
    Ok((keep, address, kms_db::KEY_ID_FILE.to_owned()))
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().fold(String::new(), |mut text, byte| {
        // Ignore the result, because writing to a `String` cannot fail.
        let _ = write!(text, "{byte:02x}");
        text
    })
}

/// Generates a password of 192 random bits, in hex.
fn random_password(at: &CallContext<'_>) -> Result<Password, Diagnostics> {
    let drawn = at.host.entropy(PASSWORD_BYTES);
    if drawn.len() != PASSWORD_BYTES as usize {
        return Err(vec![error(
            "entropy",
            "",
            format!(
                "the host returned {} random bytes, expected {PASSWORD_BYTES}",
                drawn.len()
            ),
        )]);
    }
    Password::parse(&hex(&drawn))
        .map_err(|fault| vec![error("password", "/password", fault.to_string())])
}

/// Decodes standard base64. Returns `None` if the text is invalid.
pub fn decoded(text: &str) -> Option<Vec<u8>> {
    let mut bytes = Vec::with_capacity(text.len() / 4 * 3);
    let (mut held, mut bits) = (0_u32, 0_u32);
    for byte in text.bytes().filter(|byte| !byte.is_ascii_whitespace()) {
        let value = match byte {
            b'A'..=b'Z' => byte - b'A',
            b'a'..=b'z' => byte - b'a' + 26,
            b'0'..=b'9' => byte - b'0' + 52,
            b'+' => 62,
            b'/' => 63,
            b'=' => continue,
            _ => return None,
        };
        held = (held << 6) | u32::from(value);
        bits += 6;
        if bits >= 8 {
            bits -= 8;
            bytes.push(u8::try_from((held >> bits) & 0xff).ok()?);
            held &= (1 << bits) - 1;
        }
    }
    Some(bytes)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn base64_is_read_with_line_ends_and_without() {
        assert_eq!(decoded("AP8H").unwrap(), [0, 255, 7]);
        assert_eq!(decoded("AP8H\nAA==\n").unwrap(), [0, 255, 7, 0]);
        assert_eq!(decoded("AP*H"), None);
    }
}
