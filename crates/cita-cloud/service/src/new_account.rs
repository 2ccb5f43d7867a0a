//! The `account-create` operation, which generates an account before its chain exists.
//!
//! The output folder has the same layout as with CITA-Cloud's own tools: `create_account.py` before 6.7, and `cloud-config new-account`
//! in 6.7 and later. A node's options accept the files unchanged.

use chain_plugin_sdk::descriptor::Operation;
use chain_plugin_sdk::schema::{self, JsonSchema, schemars};
use chain_plugin_sdk::{Blob, Diagnostics, Report, Request, Topology, error};
use cita_cloud_formats::entropy::draw;
use cita_cloud_formats::kms::{Generation, Password};
use cita_cloud_formats::seeded;
use cita_cloud_formats::signature::{address_of_public, public_key};
use cita_cloud_formats::v6::{Account, Family};
use cita_cloud_formats::{kms_db, v6::account::AccountOfScalar};
use serde::Deserialize;

use crate::{Release, kms, v6};

/// The name of the operation.
pub const NAME: &str = "account-create";

/// The number of random bytes in a generated password.
const PASSWORD_BYTES: u32 = 24;

#[derive(Debug, Default, Deserialize, JsonSchema)]
#[serde(default)]
#[allow(clippy::doc_markdown, reason = "the comments are help text")]
struct Arguments {
    /// crypto family: sm (default) for kms_sm and crypto_sm, or eth for kms_eth and crypto_eth
    #[schemars(extend("enum" = ["sm", "eth"]))]
    family: Option<String>,
}

/// Returns the operation's entry for the plugin descriptor.
#[must_use]
pub fn operation() -> Operation {
    Operation {
        name: NAME.to_owned(),
        summary: "generate a node or super admin account in a directory named after its address; before 6.7, `--file` can supply the password".to_owned(),
        args: schema::of::<Arguments>(),
        offline: true,
        ..Operation::default()
    }
}

/// Generates an account in the format of the chain's release, which is read from the topology (`all`). The `usual` argument is the default
/// crypto family.
///
/// Fails if the password is invalid or the random seed is too short.
pub fn create(all: &Topology, what: &Request, usual: Family) -> Result<Report, Diagnostics> {
    let refuse = |code: &str, path: &str, why: String| vec![error(code, path, why)];
    let arguments: Arguments =
        serde_json::from_str(&what.args).map_err(|fault| refuse("args", "", fault.to_string()))?;
    let family = match arguments.family {
        Some(name) => name
            .parse::<Family>()
            .map_err(|fault| refuse("family", "/family", fault.to_string()))?,
        None => usual,
    };
    let mut random = seeded::source(&what.seed);
    let entropy = |fault: &dyn std::fmt::Display| refuse("entropy", "", fault.to_string());
    if all.release == v6::RELEASE {
        let of_scalar: AccountOfScalar = match family {
            Family::Sm => Account::sm,
            Family::Eth => Account::eth,
        };
        let account = Account::generate(&mut random, of_scalar).map_err(|fault| entropy(&fault))?;
        let address = account.address();
        let files = [
            (
                v6::file::PRIVATE_KEY,
                account.private_key().as_bytes().to_vec(),
            ),
            (v6::file::NODE_ADDRESS, address.clone().into_bytes()),
        ];
        return Ok(report(&address, format!("node_address: {address}"), files));
    }
    let password = match what.files.first() {
        None => hex(&random(PASSWORD_BYTES)),
        Some(file) => String::from_utf8(file.bytes.clone())
            .map_err(|_| refuse("password", "", format!("{} is not valid UTF-8", file.name)))?,
    };
    let password =
        Password::parse(&password).map_err(|fault| refuse("password", "", fault.to_string()))?;
    let private = draw(&mut random, |scalar: &[u8; 32]| {
        public_key(family, scalar).map(|_| *scalar)
    })
    .map_err(|fault| entropy(&fault))?;
    let public = public_key(family, &private).unwrap_or([0; 64]);
    let generation = match Release::of(all) {
        Release::V4 => Generation::V4,
        Release::V5 => Generation::V5,
    };
    let database = kms_db::render_of(family, &password, generation, &private, &public)
        .map_err(|fault| entropy(&fault))?;
    let address = format!("0x{}", hex(&address_of_public(family, &public)));
    let files = [
        (kms_db::FILE_NAME, database),
        (kms::KEY_FILE, password.as_str().as_bytes().to_vec()),
        (kms::KEY_ID, kms_db::KEY_ID_FILE.as_bytes().to_vec()),
        (kms::NODE_ADDRESS, address.clone().into_bytes()),
    ];
    // Print the same last line as `kms create`, because scripts parse it.
    let text = format!("key_id:{},address:{address}", kms_db::KEY_ID_FILE);
    Ok(report(&address, text, files))
}

/// Builds a report whose output files are in `folder`.
fn report<const N: usize>(folder: &str, text: String, files: [(&str, Vec<u8>); N]) -> Report {
    let file = |(name, bytes): (&str, Vec<u8>)| Blob {
        name: format!("{folder}/{name}"),
        bytes,
    };
    Report {
        text,
        table: String::new(),
        files: files.into_iter().map(file).collect(),
        notes: Vec::new(),
    }
}

fn hex(bytes: &[u8]) -> String {
    bytes.iter().map(|byte| format!("{byte:02x}")).collect()
}

#[cfg(test)]
mod tests {
    use crate::fixture;
    use chain_plugin_sdk::TestHost;
    use serde_json::json;

    use super::*;

    fn made(release: &str, args: &serde_json::Value, password: Option<&[u8]>) -> Report {
        let mut all = TestHost::topology(&[("chain", "chain")]);
        all.release = release.to_owned();
        let file = password.map(|bytes| Blob {
            name: "key_file".to_owned(),
            bytes: bytes.to_vec(),
        });
        let what = Request {
            files: file.into_iter().collect(),
            seed: vec![7; 32],
            ..fixture::request(NAME, "chain", "kms", args)
        };
        create(&all, &what, Family::Sm).unwrap()
    }

    #[test]
    fn the_folder_is_that_of_create_account_and_its_kms_opens_it() {
        let report = made("v4.0.0", &json!({"family": "eth"}), Some(b"pw\n"));
        let address = report.text.rsplit(':').next().unwrap();
        let names: Vec<String> = ["kms.db", "key_file", "key_id", "node_address"]
            .map(|name| format!("{address}/{name}"))
            .into();
        let told: Vec<&str> = report.files.iter().map(|file| file.name.as_str()).collect();
        assert_eq!(told, names);
        let password = Password::parse("pw").unwrap();
        let database = &report.files[0].bytes;
        let open = |generation| kms_db::open(database, Family::Eth, &password, generation, 1);
        assert!(open(Generation::V4).is_ok() && open(Generation::V5).is_err());
        assert_eq!(report.files[1].bytes, b"pw");
        assert_eq!(report.files[3].bytes, address.as_bytes());
    }

    #[test]
    fn of_6_7_it_is_a_key_as_cloud_config_writes_it() {
        let report = made("6.7", &json!({}), None);
        let key = &report.files[0];
        assert!(key.name.ends_with("/private_key") && key.bytes.len() == 64);
        let (folder, _) = key.name.split_once('/').unwrap();
        assert_eq!(folder.len(), 40);
        assert_eq!(report.files[1].bytes, folder.as_bytes());
    }
}
