//! Detects whether the tar archive of a volume is truncated. Earlier releases could write a truncated archive to a backup without reporting
//! an error.
//!
//! The `tar` crate cannot be used for this check. Its reader pulls bytes from a source, but here the bytes arrive in chunks. It also
//! accepts an archive that is cut off between two entries.

use tar::Header;

const BLOCK: usize = 512;
/// The position of the "is extended" flag in a tar block that belongs to the map of a GNU sparse file. If the flag is set, the map
/// continues in the next block.
const IS_EXTENDED: usize = 504;

/// Tracks the headers of one tar archive, to detect its end.
#[derive(Default)]
pub(super) struct TarEnd {
    /// A buffer for the next tar header, which may arrive in several chunks.
    block: Vec<u8>,
    /// The number of data bytes that remain in the current tar entry.
    left: u64,
    in_sparse_map: bool,
    /// True after the archive's end marker has been read. Also true after a header that this check cannot interpret, so that such an
    /// archive is not reported as truncated.
    pub is_reached: bool,
}

impl TarEnd {
    /// Reads the next bytes of the archive.
    pub fn feed(&mut self, mut data: &[u8]) {
        while !self.is_reached && !data.is_empty() {
            if !self.in_sparse_map {
                let skipped = usize::try_from(self.left)
                    .unwrap_or(usize::MAX)
                    .min(data.len());
                self.left -= skipped as u64;
                data = data.split_at(skipped).1;
            }
            let (start, rest) = data.split_at(data.len().min(BLOCK - self.block.len()));
            self.block.extend_from_slice(start);
            data = rest;
            if self.block.len() == BLOCK {
                self.read_block();
                self.block.clear();
            }
        }
    }

    fn read_block(&mut self) {
        if self.in_sparse_map {
            self.in_sparse_map = self.block.get(IS_EXTENDED) == Some(&1);
            return;
        }
        let header = Header::from_byte_slice(&self.block);
        let kind = header.entry_type();
        let size = header
            .entry_size()
            .ok()
            .and_then(|size| size.checked_next_multiple_of(BLOCK as u64));
        self.left = size.unwrap_or_default();
        self.in_sparse_map =
            kind.is_gnu_sparse() && header.as_gnu().is_some_and(tar::GnuHeader::is_extended);
        // Stop checking at the end marker, or at a header without a valid size. Also stop at a pax header, because it can override the size
        // of the next entry.
        self.is_reached =
            self.block.first() == Some(&0) || size.is_none() || kind.is_pax_local_extensions();
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_padding_of_an_archive_may_be_missing() {
        let mut builder = tar::Builder::new(Vec::new());
        for name in ["a", "b"] {
            let mut header = Header::new_gnu();
            header.set_size(2000);
            builder
                .append_data(&mut header, name, &[0_u8; 2000][..])
                .unwrap();
        }
        let archive = builder.into_inner().unwrap();
        for length in [100, 2048, 2560, 5120, 5631, 5632, 6144] {
            let mut end = TarEnd::default();
            for chunk in archive[..length].chunks(300) {
                end.feed(chunk);
            }
            assert_eq!(end.is_reached, length >= 5632, "{length}");
        }
    }
}
