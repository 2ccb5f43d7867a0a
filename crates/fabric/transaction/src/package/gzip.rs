//! Reads and writes gzip (RFC 1952).
//!
//! The writer is hand-written because the ID of a package is a hash of these bytes. They must not change with the version
//! of a compressor.

use std::io::Read as _;

use flate2::bufread::GzDecoder;

use super::PackageError;

/// The maximum length of a stored block, whose length field has 16 bits.
const STORED: usize = 65535;

/// Wraps `data` in gzip without compression, using stored blocks (RFC 1951, 3.2.4). The header has no time, file name or operating
/// system.
pub(super) fn store(data: &[u8]) -> Vec<u8> {
    let mut out = Vec::with_capacity(data.len() + data.len() / STORED * 5 + 32);
    out.extend_from_slice(&[0x1f, 0x8b, 8, 0, 0, 0, 0, 0, 0, 255]);
    let blocks = data.len().div_ceil(STORED).max(1);
    for number in 1..=blocks {
        let from = (number - 1) * STORED;
        let block = data
            .get(from..data.len().min(from + STORED))
            .unwrap_or_default();
        out.push(u8::from(number == blocks));
        let length = u16::try_from(block.len()).unwrap_or(u16::MAX);
        out.extend_from_slice(&length.to_le_bytes());
        out.extend_from_slice(&(!length).to_le_bytes());
        out.extend_from_slice(block);
    }
    out.extend_from_slice(&crc32fast::hash(data).to_le_bytes());
    out.extend_from_slice(&isize_field(data.len()).to_le_bytes());
    out
}

/// Returns the length modulo 2^32, for the `ISIZE` field of the trailer.
fn isize_field(length: usize) -> u32 {
    u32::try_from(length as u64 & 0xffff_ffff).unwrap_or_default()
}

/// Decompresses all gzip members (concatenated streams) in `bytes`. Fails as soon as the output exceeds `limit` bytes.
pub(super) fn unpack(
    part: &'static str,
    mut bytes: &[u8],
    limit: usize,
) -> Result<Vec<u8>, PackageError> {
    let mut out = Vec::new();
    loop {
        let remaining = (limit - out.len()) as u64;
        GzDecoder::new(&mut bytes)
            .take(remaining.saturating_add(1))
            .read_to_end(&mut out)
            .map_err(|reason| PackageError::Gzip { part, reason })?;
        if out.len() > limit {
            return Err(PackageError::TooLarge { part, limit });
        }
        // Stop if only zero bytes remain. Some archivers pad the gzip stream with zeros. `MultiGzDecoder` is not used because it rejects
        // this padding.
        if bytes.iter().all(|byte| *byte == 0) {
            return Ok(out);
        }
    }
}
