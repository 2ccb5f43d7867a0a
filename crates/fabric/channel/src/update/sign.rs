//! Signs config updates, and builds the envelope that submits them.

use fabric_proto::common::{Envelope, SignatureHeader, Timestamp};
use fabric_proto::configuration::{ConfigSignature, ConfigUpdate, ConfigUpdateEnvelope};
use fabric_proto::msp::SerializedIdentity;
use fabric_proto::{Message, Signer};

use super::{UpdateError, payload};
use crate::block::layer;

fn header(signer: &dyn Signer, nonce: &[u8]) -> Vec<u8> {
    SignatureHeader {
        creator: signer.creator(),
        nonce: nonce.to_vec(),
    }
    .encode_to_vec()
}

/// Adds a signature to an update. The signer must not have used `nonce` before.
///
/// The signature covers the signature header, followed by the encoded update.
pub fn sign_update(envelope: &mut ConfigUpdateEnvelope, signer: &dyn Signer, nonce: &[u8]) {
    let signature_header = header(signer, nonce);
    let message = [signature_header.as_slice(), &envelope.config_update].concat();
    envelope.signatures.push(ConfigSignature {
        signature: signer.sign(&message),
        signature_header,
    });
}

/// Builds the envelope that submits an update to an orderer. Fails if the update cannot be decoded.
///
/// The signer must satisfy the channel's `Writers` policy. Orderers reject a timestamp that is more than 15 minutes off their clock.
pub fn submission_envelope(
    envelope: &ConfigUpdateEnvelope,
    signer: &dyn Signer,
    nonce: &[u8],
    timestamp: Timestamp,
) -> Result<Envelope, UpdateError> {
    let update: ConfigUpdate = layer("ConfigUpdate", &envelope.config_update)?;
    let payload = payload(
        &update.channel_id,
        envelope,
        Some(timestamp),
        header(signer, nonce),
    )
    .encode_to_vec();
    Ok(Envelope {
        signature: signer.sign(&payload),
        payload,
    })
}

/// Merges the signatures from several copies of the same update. Keeps the first signature of each creator, in file order.
pub fn merge(files: &[ConfigUpdateEnvelope]) -> Result<ConfigUpdateEnvelope, UpdateError> {
    let mut merged = ConfigUpdateEnvelope {
        config_update: files
            .first()
            .ok_or(UpdateError::Nothing)?
            .config_update
            .clone(),
        signatures: Vec::new(),
    };
    let mut creators = Vec::new();
    for (index, file) in files.iter().enumerate() {
        if file.config_update != merged.config_update {
            return Err(UpdateError::Different { index });
        }
        for signature in &file.signatures {
            let header: SignatureHeader = layer("SignatureHeader", &signature.signature_header)?;
            if !creators.contains(&header.creator) {
                creators.push(header.creator);
                merged.signatures.push(signature.clone());
            }
        }
    }
    Ok(merged)
}

/// Returns the identities that signed an update, in order. Does not verify the signatures.
pub fn signers(envelope: &ConfigUpdateEnvelope) -> Result<Vec<SerializedIdentity>, UpdateError> {
    envelope
        .signatures
        .iter()
        .map(|signature| {
            let header: SignatureHeader = layer("SignatureHeader", &signature.signature_header)?;
            Ok(layer("SerializedIdentity", &header.creator)?)
        })
        .collect()
}
