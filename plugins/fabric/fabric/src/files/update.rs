//! The file of a channel update, and the instructions for its signers.

use chain_plugin_sdk::Blob;
use fabric_channel::policy::MemberSet;
use fabric_channel::update::update_file;
use fabric_proto::Message as _;
use fabric_proto::configuration::ConfigUpdateEnvelope;
use sha2::{Digest as _, Sha256};

use crate::client::journal::hex;
use crate::names::comma_separated;

/// The prefix of a file that only scripts need.
pub const OPTIONAL: &str = "optional/";

/// An update with its signatures, in the format of `peer channel update`.
#[derive(Debug)]
pub struct UpdateFile {
    /// A unique file name. It contains the sequence number of the resulting configuration and a digest of the file.
    /// It ends with `.tx`, so that the pattern `*.pb` in a script matches only the second copy of the file (`alias`).
    pub name: String,
    /// A second name for the same file. This name is the same in every run, so that scripts can rely on it.
    pub alias: String,
    /// The content.
    pub bytes: Vec<u8>,
}

impl UpdateFile {
    /// Creates the file. `sequence` is the sequence of the current configuration. The file names end with the MSP IDs in `signers`.
    pub fn new(
        channel: &str,
        sequence: u64,
        envelope: &ConfigUpdateEnvelope,
        signers: &[String],
    ) -> Self {
        let bytes = update_file(channel, envelope, None).encode_to_vec();
        let suffix: String = signers
            .iter()
            .flat_map(|signer| ["-", signer.as_str()])
            .collect();
        let digest = hex(&Sha256::digest(&bytes));
        Self {
            name: format!(
                "{channel}-config-{}-{digest:.8}{suffix}.tx",
                sequence.saturating_add(1)
            ),
            alias: format!("{channel}-update{suffix}.pb"),
            bytes,
        }
    }

    /// Returns the file under both names.
    pub fn into_blobs(self) -> Vec<Blob> {
        vec![
            Blob {
                name: format!("{OPTIONAL}{}", self.alias),
                bytes: self.bytes.clone(),
            },
            Blob {
                name: self.name,
                bytes: self.bytes,
            },
        ]
    }
}

/// The command that another party runs with a file. `verb` is `sign` or `submit`.
pub fn command(verb: &str, channel: &str, file: &str) -> String {
    format!("kubectl chain run channel-{verb} {channel} --file {file} -n NAMESPACE")
}

/// Describes the next step for an update that this party cannot submit, and names the party that must take that step.
pub fn next_step(channel: &str, file: &str, missing: Option<&MemberSet>) -> String {
    let Some(missing) = missing else {
        return "no set of signatures can authorize this update: one of its modification policies can never be satisfied".to_owned();
    };
    let [sign, submit] = ["sign", "submit"].map(|verb| command(verb, channel, file));
    match missing.first() {
        None => format!(
            "all required signatures are present, but this party has no orderer in the channel; send {file} to a party that has one, which runs:\n  {submit}"
        ),
        Some(last) if missing.len() == 1 => format!(
            "missing signatures from {last}; send {file} to {last}, which reviews the update and then submits it:\n  {sign}\n  {submit}"
        ),
        Some(next) => format!(
            "missing signatures from {}; send {file} to {next}, which signs it and passes it on:\n  {sign}",
            comma_separated(missing)
        ),
    }
}
