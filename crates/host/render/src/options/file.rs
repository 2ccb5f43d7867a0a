//! Reads the files that options refer to. A file that is too large causes an error, and is never truncated.

use std::fs::File;
use std::io::{self, Read};

use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use chain_model::spec::UserInput;

/// The maximum file size, which matches the limit of a `ConfigMap` or Secret.
pub(super) const MAX_BYTES: usize = 1 << 20;

/// Reads a text file, so that the spec can store the content instead of the path. Appends a line break if the content has none, because the
/// host uses line breaks to distinguish content from paths.
pub(crate) fn read_text(input: &UserInput<'_>) -> io::Result<String> {
    let bytes = read_limited(File::open(input.path())?, MAX_BYTES)?;
    Ok(with_line_break(chain_model::spec::text::decode(&bytes)?))
}

/// Like [`read_text`], but encodes any bytes as base64.
pub(crate) fn read_base64(input: &UserInput<'_>) -> io::Result<String> {
    let bytes = read_limited(File::open(input.path())?, MAX_BYTES)?;
    Ok(with_line_break(BASE64.encode(bytes)))
}

/// Reads a file, or standard input for `-`.
pub(super) fn read(input: &UserInput<'_>, limit: usize) -> io::Result<Vec<u8>> {
    if input.text() == "-" {
        read_limited(io::stdin(), limit)
    } else {
        read_limited(File::open(input.path())?, limit)
    }
}

pub(super) fn with_line_break(mut text: String) -> String {
    if !text.contains('\n') {
        text.push('\n');
    }
    text
}

pub(super) fn check_size(size: usize, limit: usize) -> io::Result<()> {
    if size > limit {
        let message = format!("the file is larger than {} MiB", limit >> 20);
        return Err(io::Error::other(message));
    }
    Ok(())
}

fn read_limited(source: impl Read, limit: usize) -> io::Result<Vec<u8>> {
    let mut bytes = Vec::new();
    source.take(limit as u64 + 1).read_to_end(&mut bytes)?;
    check_size(bytes.len(), limit)?;
    Ok(bytes)
}
