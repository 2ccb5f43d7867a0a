//! Reads the files that the user passes in flags. Handles byte order marks and UTF-16, because Windows programs often save text that way.

use std::path::Path;

use anyhow::Context as _;
use chain_model::spec::text::decode_unicode;
use chain_signature::{SignatureError, Signer};

/// Returns the text of a file that starts with a byte order mark.
fn marked_text(bytes: &[u8]) -> Option<String> {
    match bytes {
        [0xef, 0xbb, 0xbf, text @ ..] => String::from_utf8(text.to_vec()).ok(),
        [0xff, 0xfe, ..] | [0xfe, 0xff, ..] | [0, 0, 0xfe, 0xff, ..] => {
            decode_unicode(bytes.to_vec()).ok()?.ok()
        }
        _ => None,
    }
}

fn read(path: &Path) -> anyhow::Result<Vec<u8>> {
    std::fs::read(path).with_context(|| format!("cannot read {}", path.display()))
}

/// Reads a text file. An error does not quote the content, which may be secret.
pub(crate) fn text(path: &Path) -> anyhow::Result<String> {
    let bytes = read(path)?;
    let text = marked_text(&bytes).or_else(|| String::from_utf8(bytes).ok());
    text.with_context(|| format!("cannot read {}: save the file as UTF-8", path.display()))
}

/// Reads a file that may be binary. Text becomes UTF-8 without a byte order mark.
pub(crate) fn text_or_binary(path: &Path) -> anyhow::Result<Vec<u8>> {
    let bytes = read(path)?;
    // Treat the file as text only if the decoded content has enough ASCII characters. Binary data can start with a UTF-16 byte order mark
    // by chance, but it then decodes to almost no ASCII.
    let is_text = |text: &String| {
        text.matches(|c: char| c.is_ascii_graphic()).count() * 4 > text.chars().count()
    };
    Ok(marked_text(&bytes)
        .filter(is_text)
        .map_or(bytes, String::into_bytes))
}

/// Reads the value of `--key`, which is either a public key or the path of a public key file.
pub(crate) fn signer(key: &str) -> Result<Signer, SignatureError> {
    let path = Path::new(key);
    let decoded = || Signer::parse(&marked_text(&read(path).ok()?)?).ok();
    Signer::named(key).or_else(|error| path.is_file().then(decoded).flatten().ok_or(error))
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn every_encoding_gives_the_same_text_and_binary_data_stays() {
        const KEY: &str = "RWQf6LRCGA9i53mlYecO4IzT51TGPpvWucNSCh1CBM0QTaLn73Y7GFO3";
        let file = tempfile::NamedTempFile::new().unwrap();
        let (path, marked) = (file.path(), format!("\u{feff}{KEY}\r\n"));
        let utf16 =
            |order: fn(u16) -> [u8; 2]| marked.encode_utf16().flat_map(order).collect::<Vec<_>>();
        for bytes in [
            marked.clone().into_bytes(),
            utf16(u16::to_le_bytes),
            utf16(u16::to_be_bytes),
        ] {
            std::fs::write(path, bytes).unwrap();
            assert_eq!(text(path).unwrap(), format!("{KEY}\r\n"));
            assert_eq!(
                text_or_binary(path).unwrap(),
                format!("{KEY}\r\n").into_bytes()
            );
            assert_eq!(signer(path.to_str().unwrap()).unwrap().to_string(), KEY);
        }
        for binary in [b"\xff\xfe\x01\x9c\x80\x11", b"\x0a\0\x12\0\x01\x1a"] {
            std::fs::write(path, binary).unwrap();
            assert_eq!(text_or_binary(path).unwrap(), binary);
        }
    }
}
