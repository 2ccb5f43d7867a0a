//! Splits large JSON into compressed parts, each stored in an immutable `ConfigMap`.
//!
//! The JSON is split before compression, so the boundaries do not depend on the compressor's version, and even an incompressible part
//! fits in one object. The decompressed size is limited, to guard against decompression bombs.

use std::io::{Read as _, Write as _};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use flate2::Compression;
use flate2::read::GzDecoder;
use flate2::write::GzEncoder;
use serde_json::Value;

use chain_model::state::StoreError;

/// Bytes of JSON per part.
const PART_SIZE: usize = 700 * 1000;
/// The maximum size of an object's data in bytes, summed over all keys.
pub(crate) const OBJECT_LIMIT: usize = 1_048_576;
/// The maximum size of decompressed data, in bytes.
const MAX_DECOMPRESSED: u64 = 64 << 20;

/// The key in `binaryData` that holds a part.
pub(crate) const PART_KEY: &str = "part.json.gz";

/// Compresses `bytes` deterministically.
pub(crate) fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut encoder = GzEncoder::new(Vec::new(), Compression::default());
    // Writing to memory cannot fail.
    let _ = encoder.write_all(bytes);
    encoder.finish().unwrap_or_default()
}

/// Decompresses `bytes`. Fails if the result exceeds [`MAX_DECOMPRESSED`].
pub(crate) fn gunzip(what: &str, bytes: &[u8]) -> Result<Vec<u8>, StoreError> {
    let damaged = |why: String| StoreError::Damaged {
        what: what.to_owned(),
        why,
    };
    let mut out = Vec::new();
    GzDecoder::new(bytes)
        .take(MAX_DECOMPRESSED + 1)
        .read_to_end(&mut out)
        .map_err(|error| damaged(error.to_string()))?;
    if out.len() as u64 > MAX_DECOMPRESSED {
        return Err(damaged(format!(
            "the decompressed data exceeds {MAX_DECOMPRESSED} bytes"
        )));
    }
    Ok(out)
}

/// Splits JSON into one or more parts, each compressed and base64-encoded.
pub(crate) fn split(json: &[u8]) -> Vec<String> {
    if json.is_empty() {
        return vec![BASE64.encode(gzip(json))];
    }
    chain_process::parallel::map(json.chunks(PART_SIZE), 1, |chunk| {
        BASE64.encode(gzip(chunk))
    })
}

/// Decodes and decompresses the part in a `ConfigMap`.
pub(crate) fn decode_part(what: &str, part: &Value) -> Result<Vec<u8>, StoreError> {
    let text = part
        .get("binaryData")
        .and_then(|d| d.get(PART_KEY))
        .and_then(Value::as_str)
        .ok_or_else(|| StoreError::Damaged {
            what: what.to_owned(),
            why: format!("{PART_KEY} is missing"),
        })?;
    let compressed = BASE64.decode(text).map_err(|_| StoreError::Damaged {
        what: what.to_owned(),
        why: format!("{PART_KEY} is not valid base64"),
    })?;
    gunzip(what, &compressed)
}

#[cfg(test)]
mod tests {
    use super::*;
    use serde_json::json;

    #[test]
    fn what_is_cut_is_put_together_again() {
        let json: Vec<u8> = (0..2_000_000_u32)
            .flat_map(|n| n.to_string().into_bytes())
            .take(1_500_000)
            .collect();
        let parts = split(&json);
        assert_eq!(parts.len(), 3);
        let mut whole = Vec::new();
        for part in &parts {
            assert!(part.len() < OBJECT_LIMIT);
            let object = json!({"binaryData": {PART_KEY: part}});
            whole.extend(decode_part("x", &object).unwrap());
        }
        assert_eq!(whole, json);
    }

    #[test]
    fn a_bomb_is_refused() {
        let bomb = gzip(&vec![0_u8; 65 << 20]);
        assert!(bomb.len() < 100_000);
        let error = gunzip("head", &bomb).unwrap_err().to_string();
        assert!(error.contains("exceeds"), "{error}");
    }
}
