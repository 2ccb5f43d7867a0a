//! Compresses the parts of a volume. A volume is split into parts because tar needs to know the size of each entry in advance. Each
//! part is a complete gzip stream (a "member"). So parts can be processed in parallel, and the concatenated parts form a valid gzip
//! file.

use std::io;

use libdeflater::{CompressionLvl, Compressor, Decompressor};

use chain_engine::encryption::AgeError;

/// The uncompressed size of a new part.
pub const SIZE: usize = 1 << 20;
/// The largest accepted part, compressed or not. Existing backups have parts of slightly more than 4 MiB.
pub(crate) const MAX_SIZE: usize = 16 << 20;
/// The size of the sample that is taken from the middle of a part. The part is compressed only if the sample compresses well.
const SAMPLE: usize = 16 << 10;

/// Compresses a part. Data that hardly shrinks, such as the compressed tables of a database, is stored as it is.
pub(crate) fn compress(data: &[u8]) -> io::Result<Vec<u8>> {
    let middle = data.len() / 2;
    let is_dense = match data.get(middle..middle + SAMPLE) {
        Some(sample) => gzip(sample, 1)?.len() > SAMPLE / 10 * 9,
        None => false,
    };
    gzip(data, i32::from(!is_dense))
}

fn gzip(data: &[u8], level: i32) -> io::Result<Vec<u8>> {
    let mut compressor = Compressor::new(CompressionLvl::new(level).unwrap_or_default());
    let mut packed = vec![0; compressor.gzip_compress_bound(data.len())];
    let length = compressor.gzip_compress(data, &mut packed);
    packed.truncate(length.map_err(io::Error::other)?);
    Ok(packed)
}

/// Decompresses a part, and verifies its length and checksum.
pub(crate) fn decompress(packed: &[u8]) -> Result<Vec<u8>, AgeError> {
    // Read the uncompressed length from the last four bytes of the gzip data.
    let length = packed
        .last_chunk()
        .map(|end| u32::from_le_bytes(*end) as usize);
    let length = length.filter(|length| *length <= MAX_SIZE);
    let mut data = vec![0; length.ok_or(AgeError::Damaged)?];
    match Decompressor::new().gzip_decompress(packed, &mut data) {
        Ok(length) if length == data.len() => Ok(data),
        _ => Err(AgeError::Damaged),
    }
}

#[cfg(test)]
mod tests {
    use std::io::Read as _;

    use flate2::Compression;
    use flate2::read::{GzEncoder, MultiGzDecoder};

    use super::*;

    #[test]
    fn concatenated_parts_are_a_gzip_file() {
        let mut random = vec![0; SIZE];
        getrandom::fill(&mut random).unwrap();
        let parts = [random, vec![7; SIZE], vec![1]];
        let packed = parts.each_ref().map(|part| compress(part).unwrap());
        assert!(packed[0].len() < SIZE + 1024 && packed[1].len() < SIZE / 100);
        let mut whole = Vec::new();
        MultiGzDecoder::new(&packed.concat()[..])
            .read_to_end(&mut whole)
            .unwrap();
        assert!(whole == parts.concat());
        assert_eq!(packed.map(|part| decompress(&part).unwrap()), parts);
    }

    #[test]
    fn the_larger_parts_of_existing_backups_are_read() {
        let (data, mut packed) = (vec![7; (4 << 20) + 65_535], Vec::new());
        GzEncoder::new(&data[..], Compression::fast())
            .read_to_end(&mut packed)
            .unwrap();
        assert!(decompress(&packed).unwrap() == data);
    }

    #[test]
    fn damaged_and_oversized_parts_are_refused() {
        let packed = compress(b"block").unwrap();
        for length in 0..packed.len() {
            assert!(decompress(&packed[..length]).is_err(), "{length}");
        }
        for index in packed.len() - 8..packed.len() {
            let mut damaged = packed.clone();
            damaged[index] ^= 1;
            assert!(decompress(&damaged).is_err(), "{index}");
        }
        assert!(decompress(&compress(&vec![0; MAX_SIZE + 1]).unwrap()).is_err());
    }
}
